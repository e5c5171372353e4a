//! `simulate`: the front end of the offline simulator.

mod arguments;
pub mod input;
mod profile;
mod structured;

pub use arguments::{ABOUT, Arguments, Format};

use std::io::{IsTerminal, Write};
use std::path::Path;
use std::process::ExitCode;

use cib_model::{DateTime, Document};
use cluster_policy::target::Target;
use cluster_policy::time::now;
use policy_engine::Options;
use policy_engine::simulate::{End, Injections, Request, SimulationReport, unmatched_operations};

use crate::file::{Form, warn_of_masks};
use crate::host::Host;
use crate::{cib_file, exit};
use input::{InputError, cause};

/// The program name and message style of a run.
#[derive(Debug, Clone, Copy)]
pub struct Voice {
    /// Name in messages.
    pub tool: &'static str,
    /// Suppresses the messages that Pacemaker's `crm_simulate` does not print.
    pub classic: bool,
}

impl Voice {
    /// For a subcommand of the host's binary. It leaks the name, once for each process, so that `Voice` can be `Copy`.
    pub fn of(host: &dyn Host, command: &str) -> Voice {
        Voice { tool: format!("{} {command}", host.program()).leak(), classic: false }
    }
}

/// Runs the simulation and prints its result.
pub fn run(host: &dyn Host, voice: Voice, arguments: &Arguments) -> ExitCode {
    match execute(host, voice, arguments) {
        Ok(code) => ExitCode::from(code),
        Err(failure) => {
            if let Some(text) = failure.text {
                eprintln!("{text}");
            }
            ExitCode::from(failure.code)
        }
    }
}

/// An error that aborts a run.
struct Failure {
    code: u8,
    text: Option<String>,
}

impl Failure {
    fn new(code: u8, text: impl Into<String>) -> Failure {
        Failure { code, text: Some(text.into()) }
    }
}

impl Voice {
    /// `crm_simulate` gives Pacemaker's result for every input.
    fn simulate(self, cib: Document, request: &Request) -> SimulationReport {
        use policy_engine::simulate::{replay, run};
        if self.classic { run(cib, request) } else { replay(cib, request) }
    }

    /// A failure that `crm_simulate` reports by its exit code only.
    fn quietly(self, code: u8, text: String) -> Failure {
        Failure { code, text: (!self.classic).then_some(text) }
    }

    fn input(self, error: InputError) -> Failure {
        Failure { code: error.exit_code(), text: error.text(self) }
    }
}

/// Scripts that are written for `crm_simulate --xml-file` may compare both streams with its output.
fn note_caveats(arguments: &Arguments, cib: &Document) {
    if arguments.quiet || arguments.xml_file.is_some() && !std::io::stderr().is_terminal() {
        return;
    }
    if cib.root().child("status").and_then(|it| it.child("node_state")).is_none() {
        eprintln!(
            "note: this CIB has no status, so no node is up; `cibadmin --query` saves one that has"
        );
    }
    warn_of_masks(cib);
    let target = Target::of(cib);
    let ignored = target
        .findings(cib)
        .into_iter()
        .map(|it| it.message + ", but this simulation uses the CIB as it is");
    ignored.chain(target.caveat()).for_each(|note| eprintln!("note: {note}"));
}

fn execute(host: &dyn Host, voice: Voice, arguments: &Arguments) -> Result<u8, Failure> {
    let tool = voice.tool;
    if arguments.input.is_some() && arguments.xml_file.is_some() {
        let text = format!("{tool}: Two inputs: name the CIB once, with or without --xml-file");
        return Err(Failure::new(exit::USAGE, text));
    }
    if let Some(directory) = &arguments.profile {
        return profile::run(host, voice, directory, arguments.repeat, now())
            .map_err(|text| voice.quietly(exit::NO_SUCH, text));
    }
    let date = match &arguments.set_datetime {
        None => None,
        Some(text) => match DateTime::parse(text, now()) {
            Ok(date) => Some((text.clone(), date)),
            // Pacemaker's crm_simulate falls back to the clock.
            Err(_) if voice.classic => Some((text.clone(), now())),
            Err(error) => {
                let text = format!("{tool}: Invalid value for --set-datetime: {error}");
                return Err(Failure::new(exit::USAGE, text));
            }
        },
    };
    let failure = |error| voice.input(error);
    let mut warn = |line: &str| eprintln!("{line}");
    let document = if arguments.live() {
        let document = input::read_live(host, voice).map_err(failure)?;
        input::complete(voice, document, &mut warn).map_err(failure)?
    } else {
        let path = arguments.file().unwrap_or(Path::new("-"));
        let file = input::open(voice, path).map_err(failure)?;
        if arguments.in_place && file.form != Form::Xml && path != Path::new("-") {
            let form = file.form.name();
            let text = format!("{tool}: --in-place would overwrite the {form}; use --save-output");
            return Err(Failure::new(exit::USAGE, text));
        }
        input::load(host, voice, path, file).map_err(failure)?.0
    };
    let mut request = request(arguments, date);
    // Events on the running cluster ask what would follow, as they do with a file.
    request.simulate |=
        !voice.classic && arguments.live() && arguments.has_no_task() && request.injections.any();
    if !voice.classic {
        warn_of_unmatched(voice, arguments, &document, &request);
        note_caveats(arguments, &document);
    }
    if !arguments.explain.is_empty() {
        return explain(voice, arguments, document, &request);
    }
    let report = voice.simulate(document, &request);
    let finished = finish(host, voice, arguments, &report);
    // The process exits now, and dropping a large report is slow.
    std::mem::forget(report);
    finished
}

/// `crm_simulate` goes on without an operation that it cannot match, so this is only a warning.
fn warn_of_unmatched(voice: Voice, a: &Arguments, document: &Document, request: &Request) {
    let now = request.evaluation_time(document);
    for (option, specs) in [("--op-fail", &a.op_fail), ("--op-inject", &a.op_inject)] {
        let on_new_node =
            |spec: &&String| a.node_up.iter().any(|n| spec.contains(&format!("@{n}=")));
        let specs: Vec<String> = specs.iter().filter(|spec| !on_new_node(spec)).cloned().collect();
        for mistake in unmatched_operations(document, now, &specs) {
            eprintln!("{}: warning: {option} {mistake}", voice.tool);
        }
    }
}

fn request(a: &Arguments, date: Option<(String, DateTime)>) -> Request {
    Request {
        run: a.run || a.save_graph.is_some() || a.save_dotfile.is_some(),
        simulate: a.simulate || a.in_place || !a.op_fail.is_empty() || a.is_bare(),
        show_attributes: a.show_attrs,
        show_failcounts: a.show_failcounts,
        show_scores: a.show_scores,
        show_utilization: a.show_utilization,
        quiet: a.quiet,
        transition: a.save_graph.is_some(),
        dot: a.save_dotfile.is_some(),
        all_actions: a.all_actions,
        dot_numbers: a.verbose > 0,
        sanitized: !a.live(),
        date,
        now: Some(now()),
        injections: Injections {
            quorum: a.quorum.clone(),
            watchdog: a.watchdog.clone(),
            node_up: a.node_up.clone(),
            node_down: a.node_down.clone(),
            node_fail: a.node_fail.clone(),
            ticket_grant: a.ticket_grant.clone(),
            ticket_revoke: a.ticket_revoke.clone(),
            ticket_standby: a.ticket_standby.clone(),
            ticket_activate: a.ticket_activate.clone(),
            operations: a.op_inject.clone(),
        },
        op_fail: a.op_fail.clone(),
        data: matches!(a.output_as, Format::Xml | Format::Json),
    }
}

/// Prints explanations of the plan that follows the synthetic events, and nothing else.
fn explain(
    voice: Voice,
    a: &Arguments,
    document: Document,
    request: &Request,
) -> Result<u8, Failure> {
    let tool = voice.tool;
    let inject = Request { run: false, simulate: false, quiet: true, ..request.clone() };
    let report = voice.simulate(document, &inject);
    for line in &report.errors {
        eprintln!("{line}");
    }
    if let End::Inconsistent(text) = report.end {
        return Err(Failure::new(exit::SOFTWARE, format!("{tool}: {text}")));
    }
    let Some(document) = report.artifacts.input else {
        return Ok(0);
    };
    let live = !voice.classic && policy_engine::is_native(&document);
    let options =
        Options { live, explain: true, sanitized: request.sanitized, ..Options::default() };
    let plan = policy_engine::plan(&document, request.evaluation_time(&document), &options);
    let mut out = String::new();
    for id in &a.explain {
        let answer = plan
            .explain(id)
            .map_err(|error| Failure::new(exit::NO_SUCH, format!("{tool}: {error}")))?;
        if !out.is_empty() {
            out.push('\n');
        }
        match a.output_as {
            Format::Json => {
                let json = serde_json::to_string_pretty(&answer)
                    .map_err(|error| Failure::new(exit::ERROR, format!("{tool}: {error}")))?;
                out.push_str(&json);
                out.push('\n');
            }
            _ => out.push_str(&answer.to_string()),
        }
    }
    let destination = a.output_to.as_deref().unwrap_or(Path::new("-"));
    write_file(destination, &out).map_err(|reason| {
        let text = format!("{tool}: Could not write '{}': {reason}", destination.display());
        Failure::new(exit::CANNOT_CREATE, text)
    })?;
    Ok(0)
}

/// Prints the result and saves the artifacts.
fn finish(
    host: &dyn Host,
    voice: Voice,
    a: &Arguments,
    report: &SimulationReport,
) -> Result<u8, Failure> {
    let tool = voice.tool;
    let text = match a.output_as {
        Format::Text => report.text.clone(),
        Format::Xml => structured::xml(tool, a, report),
        Format::Json => structured::json(report),
        Format::None => String::new(),
    };
    let destination = a.output_to.as_deref().unwrap_or(Path::new("-"));
    write_file(destination, &text).map_err(|reason| {
        Failure::new(
            exit::CANNOT_CREATE,
            format!("{tool}: Could not write '{}': {}", destination.display(), cause(&reason)),
        )
    })?;
    if !matches!(a.output_as, Format::Xml) {
        report.errors.iter().for_each(|line| eprintln!("{line}"));
    }
    let saved = &report.artifacts;
    let create = |path: &Path, text: String, is_input: bool| {
        let content =
            if is_input { cib_file::compressed_like(path, text) } else { Ok(text.into()) };
        content.and_then(|content| write_file(path, content)).map_err(|reason| {
            let code = if reason.kind() == std::io::ErrorKind::NotFound {
                exit::NO_SUCH
            } else {
                exit::CANNOT_CREATE
            };
            let text = format!("{tool}: Could not create '{}': {}", path.display(), cause(&reason));
            Failure::new(code, text)
        })
    };
    if let (Some(path), Some(document)) = (&a.save_input, &saved.input) {
        create(path, document.to_xml(), false)?;
    }
    // `CIB_file` is changed in place, but a live CIB is not.
    let stand_in = if a.live() { host.cib_file() } else { None };
    let input = stand_in.as_deref().or(a.file()).filter(|_| a.in_place);
    if let (Some(path), Some(document)) = (input.or(a.save_output.as_deref()), &saved.output) {
        create(path, document.to_xml(), input.is_some())?;
    }
    let artifact = |path: &Path, content: &str| {
        write_file(path, content).map_err(|reason| {
            let text = format!("{tool}: Could not write '{}': {}", path.display(), cause(&reason));
            voice.quietly(exit::IO, text)
        })
    };
    if let (Some(path), Some(transition)) = (&a.save_graph, &saved.transition) {
        artifact(path, &transition.to_xml())?;
    }
    if let (Some(path), Some(dot)) = (&a.save_dotfile, &saved.dot) {
        artifact(path, dot)?;
    }
    match &report.end {
        End::Ok => Ok(0),
        End::InvalidTransition => Ok(exit::ERROR),
        End::Inconsistent(text) => Err(Failure::new(exit::SOFTWARE, format!("{tool}: {text}"))),
    }
}

/// Writes a file; `-` is standard output.
fn write_file(path: &Path, content: impl AsRef<[u8]>) -> std::io::Result<()> {
    if path == Path::new("-") {
        return std::io::stdout().write_all(content.as_ref());
    }
    crate::file::check_output(path)?;
    std::fs::write(path, content)
}
