//! `crm_verify`: checks a configuration.

use std::collections::HashSet;
use std::ffi::OsString;
use std::path::Path;

use cib_model::{Document, schema, validate};
use clap::{Arg, ArgAction, ArgMatches, Command};
use cluster_admin::installed::InstalledAgents;
use cluster_cli::host::Native;
use cluster_cli::source;
use cluster_cli::source::{Source, cause};
use cluster_infrastructure::Environment;
use policy_engine::explain::advice::Topic;
use policy_engine::lint::{Code, Suppression, lint_all};
use policy_engine::report::monitor::monitor;
use policy_engine::report::status::Display;
use policy_engine::{Level, Message, Options, plan};
use understudy_policy::votes::VotesArguments;

use super::command_line::{flag, given, text, tool, value};
use super::exit;
use super::output::{Output, escape};

/// Findings that are printed; the others are counted.
const MOST_FINDINGS: usize = 100;
/// Characters that are printed of each end of a finding that quotes a long value.
const END_OF_FINDING: usize = 500;

pub fn command() -> Command {
    tool("crm_verify", "Check a configuration for errors")
        .arg(flag("live-check", 'L', "Check the running cluster's configuration"))
        .arg(value("xml-file", 'x', "Check the configuration in a file"))
        .arg(flag("xml-pipe", 'p', "Check the configuration on standard input"))
        .arg(value("xml-text", 'X', "Check the configuration in the argument"))
        .arg(value("save-xml", 'S', "Save the checked XML to a file"))
        .arg(flag("quiet", 'q', "Say less"))
        .arg(
            Arg::new("advice")
                .long("advice")
                .action(ArgAction::SetTrue)
                .help("Also report probable mistakes, such as misspelt names; reads the metadata of the installed agents"),
        )
}

/// Runs the tool with these arguments and returns its exit code.
pub fn run(arguments: &[OsString]) -> u8 {
    let (matches, mut out) = match Output::begin(command(), arguments) {
        Ok(begun) => begun,
        Err(code) => return code,
    };
    let code = execute(&matches, &mut out);
    out.finish(code)
}

fn input(matches: &ArgMatches, out: &mut Output) -> Result<Document, u8> {
    let unparsable = |out: &mut Output, reason: String| {
        out.error("crm_verify: Verification failed: Unable to parse CIB XML");
        out.error(format!("crm_verify: {reason}"));
        exit::CONFIGURATION
    };
    let bytes = if given(matches, "live-check") {
        let whole = Source::open("crm_verify").and_then(|mut source| source.whole());
        return whole.map_err(|failure| {
            out.error(format!("crm_verify: CIB query failed: {}", failure.text()));
            failure.exit()
        });
    } else if let Some(path) = text(matches, "xml-file") {
        source::read(Path::new(path))
            .map_err(|error| unparsable(out, format!("{path}: {}", cause(&error))))?
    } else if given(matches, "xml-pipe") {
        source::read(Path::new("-")).map_err(|error| unparsable(out, cause(&error)))?
    } else if let Some(text) = text(matches, "xml-text") {
        text.as_bytes().to_vec()
    } else {
        out.error("crm_verify: No input specified");
        return Err(exit::ERROR);
    };
    cluster_policy::input::cib::parse(bytes).map_err(|error| unparsable(out, error.to_string()))
}

/// What is wrong, worst first counted.
#[derive(Default)]
struct Findings {
    errors: Vec<String>,
    invalid: bool,
    bad: bool,
}

impl Findings {
    fn add(&mut self, message: &Message) {
        match message.level {
            Level::Error => {
                self.invalid = true;
                self.errors.push(format!("error: {}", message.text));
            }
            Level::Warning => {
                self.bad = true;
                self.errors.push(format!("warning: {}", message.text));
            }
            _ => {}
        }
    }
}

fn execute(matches: &ArgMatches, out: &mut Output) -> u8 {
    let mut document = match input(matches, out) {
        Ok(document) => document,
        Err(code) => return code,
    };
    if let Some(path) = text(matches, "save-xml")
        && let Err(error) = std::fs::write(path, document.to_xml())
    {
        out.error(format!("crm_verify: Could not save to {path}: {error}"));
        return exit::CANNOT_CREATE;
    }
    let verbosity = i32::from(matches.get_count("verbose")) - i32::from(matches.get_count("quiet"));
    let mut findings = Findings::default();
    if document.root().name() == "cib" {
        let conforms = check(&mut document, &mut findings);
        if given(matches, "advice") && conforms {
            advise(&document, given(matches, "live-check") && source::file().is_none(), out);
        }
    } else {
        let name = document.root().name();
        findings.invalid = true;
        findings
            .errors
            .push(format!("error: Input is not a CIB (outermost element is {name} not cib)"));
    }
    if !findings.invalid && !findings.bad {
        return exit::OK;
    }
    if findings.errors.len() > MOST_FINDINGS {
        let more = findings.errors.drain(MOST_FINDINGS..).len();
        findings.errors.push(format!("and {more} more; only the first {MOST_FINDINGS} are shown"));
    }
    if findings.invalid {
        findings.errors.push("error: CIB did not pass schema validation".to_owned());
    }
    if verbosity > 0 || out.is_xml() {
        for text in &findings.errors {
            out.error(shortened(text));
        }
    }
    if !given(matches, "quiet") {
        let what = if findings.invalid { "invalid" } else { "may need attention" };
        let more = if verbosity > 0 || out.is_xml() { "" } else { " (-V may provide more detail)" };
        out.error(format!("Configuration {what}{more}"));
    }
    exit::CONFIGURATION
}

/// Returns whether the document conforms to its schema.
fn check(document: &mut Document, findings: &mut Findings) -> bool {
    let had_status = document.root().child("status").is_some();
    if !had_status {
        let root = document.root_id();
        document.append_element(root, "status");
    }
    match schema::claimed(document) {
        Ok(claimed) => {
            for finding in validate::validate(document, claimed) {
                findings.invalid = true;
                findings.errors.push(format!("error: {finding}"));
            }
        }
        Err(error) => {
            findings.invalid = true;
            findings.errors.push(format!("error: {error}"));
            return false;
        }
    }
    if let Err(error) = schema::upgrade(document) {
        findings.invalid = true;
        findings.errors.push(format!("error: {error}"));
        return false;
    }
    let conforms = !findings.invalid;
    let schedule = |document: &Document| match had_status {
        true => plan(document, source::now(), &Options::default()).messages,
        false => monitor(document, source::now(), &Display::monitor()).messages,
    };
    let mut messages = schedule(document);
    // A warning about the state of the cluster, such as lost quorum, is no fault of the configuration.
    if messages.iter().any(|message| message.level == Level::Warning) {
        let lasting: HashSet<String> =
            schedule(&without_state(document)).into_iter().map(|message| message.text).collect();
        messages.retain(|m| m.level != Level::Warning || lasting.contains(&m.text));
    }
    for message in &messages {
        findings.add(message);
    }
    conforms
}

/// The configuration in a quorate cluster that has recorded nothing.
fn without_state(cib: &Document) -> Document {
    let mut bare = Document::new("cib");
    let root = bare.root_id();
    for (name, value) in cib.root().attributes().chain([("have-quorum", "1")]) {
        bare.set_attribute(root, name, value);
    }
    if let Some(configuration) = cib.root().child("configuration") {
        bare.copy_subtree(root, configuration);
    }
    bare.append_element(root, "status");
    bare
}

fn shortened(finding: &str) -> String {
    let places = || finding.char_indices().map(|(at, _)| at);
    match (places().nth(END_OF_FINDING), places().nth_back(END_OF_FINDING)) {
        (Some(from), Some(to)) if from < to => {
            format!("{}[{} bytes left out]{}", &finding[..from], to - from, &finding[to..])
        }
        _ => finding.to_owned(),
    }
}

/// Prints the lint findings. The exit status does not depend on them.
fn advise(document: &Document, is_live: bool, out: &mut Output) {
    let agents = InstalledAgents::default();
    let environment = VotesArguments::default().complete(&Native, Environment::default(), document);
    let assumptions = environment.unwrap_or_default().assumptions();
    let ring =
        if is_live { cluster_cli::commands::status::local_ring_addresses() } else { Vec::new() };
    let findings = lint_all(document, source::now(), &assumptions, &agents, &ring);
    let (findings, _) = Suppression::split(findings, document, &[]);
    // The scheduler's messages are the ordinary output of this tool.
    for finding in findings.iter().filter(|finding| finding.code != Code::Scheduler) {
        let (code, text) = (finding.code, shortened(&finding.message));
        out.line(format!("advice: {text}"));
        let topic = Topic::of(code).map_or(code.to_string(), |t| format!("{t:?}").to_lowercase());
        out.xml(&format!(
            "  <advice topic=\"{topic}\" code=\"{code}\">{}</advice>\n",
            escape(&text)
        ));
    }
}
