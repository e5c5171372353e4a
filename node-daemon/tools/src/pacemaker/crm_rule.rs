//! `crm_rule`: whether a rule that depends on time is in effect.

use std::ffi::OsString;
use std::path::Path;

use cib_model::document::References;
use cib_model::rule::{NextChange, Outcome, Rule, RuleInput};
use cib_model::{DateTime, Document, Element};
use clap::{ArgMatches, Command};
use cluster_cli::source;
use cluster_cli::source::Source;

use super::command_line::{flag, given, text, tool, value};
use super::output::Output;
use super::{exit, iso8601};

pub fn command() -> Command {
    tool("crm_rule", "Show whether rules of the configuration are in effect")
        .arg(flag("check", 'c', "Check whether a rule is in effect"))
        .arg(value("rule", 'r', "Id of the rule; may be given several times"))
        .arg(value("date", 'd', "Evaluate at this date and time (default: now)"))
        .arg(value("xml-text", 'X', "XML to use instead of the live CIB; - reads standard input"))
}

/// Runs the tool with these arguments and returns its exit code.
pub fn run(arguments: &[OsString]) -> u8 {
    let (matches, mut out) = match Output::begin(command(), arguments) {
        Ok(begun) => begun,
        Err(code) => return code,
    };
    let code = execute(&matches, &mut out).unwrap_or_else(|code| code);
    out.finish(code)
}

fn execute(matches: &ArgMatches, out: &mut Output) -> Result<u8, u8> {
    let rules: Vec<&String> = matches.get_many("rule").into_iter().flatten().collect();
    if !given(matches, "check") {
        out.error("crm_rule: No mode operation given");
        return Err(exit::USAGE);
    }
    if rules.is_empty() {
        out.error("crm_rule: --check requires use of --rule=");
        return Err(exit::USAGE);
    }
    let now = source::now();
    let at = match text(matches, "date") {
        None => now,
        Some(text) => iso8601::read(text, now).map_err(|_| {
            out.error(format!("crm_rule: Invalid date specified: '{text}'"));
            exit::DATA
        })?,
    };
    let document = input(matches, out)?;
    let mut code = exit::OK;
    for rule in rules {
        code = check(&document, rule, at, out);
    }
    Ok(code)
}

fn input(matches: &ArgMatches, out: &mut Output) -> Result<Document, u8> {
    let (text, from) = match text(matches, "xml-text") {
        None => {
            let whole = Source::open("crm_rule").and_then(|mut source| source.whole());
            return whole.map_err(|failure| {
                out.error(format!("crm_rule: Could not read the CIB: {}", failure.text()));
                failure.exit()
            });
        }
        Some("-") => {
            (source::read(Path::new("-")).unwrap_or_default(), "input from STDIN".to_owned())
        }
        Some(text) => (text.as_bytes().to_vec(), format!("input string: {text}")),
    };
    Document::parse_bytes(&text).map_err(|error| {
        out.error(format!("crm_rule: Couldn't parse {from}"));
        log::debug!("{error}");
        exit::DATA
    })
}

fn check(document: &Document, id: &str, at: DateTime, out: &mut Output) -> u8 {
    let (code, told) = match judge(document, id, at) {
        Ok(Judgement::InEffect) => (exit::OK, format!("Rule {id} is still in effect")),
        Ok(Judgement::Satisfied) => (exit::OK, format!("Rule {id} satisfies conditions")),
        Ok(Judgement::Expired) => (exit::EXPIRED, format!("Rule {id} is expired")),
        Ok(Judgement::Early) => (exit::NOT_YET, format!("Rule {id} has not yet taken effect")),
        Err((code, reason)) => {
            out.error(format!("Could not determine whether rule {id} is in effect: {reason}"));
            (code, String::new())
        }
    };
    if !told.is_empty() {
        out.line(told);
    }
    let mut element = Document::new("rule-check");
    let root = element.root_id();
    element.set_attribute(root, "rule-id", id);
    element.set_attribute(root, "rc", &code.to_string());
    out.element(element.root());
    code
}

/// How a rule stands to a moment.
enum Judgement {
    InEffect,
    Satisfied,
    Expired,
    Early,
}

fn judge(document: &Document, id: &str, at: DateTime) -> Result<Judgement, (u8, String)> {
    let unsupported = |reason: &str| (exit::UNSUPPORTED, reason.to_owned());
    let is_it = |e: &Element<'_>| e.name() == "rule" && e.xml_id() == Some(id);
    let mut found = document.root().descendants().filter(is_it);
    let Some(rule) = found.next() else { return Err((exit::NO_SUCH, "Rule not found".to_owned())) };
    if found.next().is_some() {
        return Err((exit::MULTIPLE, "There is more than one rule with this id".to_owned()));
    }
    let mut dates = rule.descendants().filter(|e| e.name() == "date_expression");
    let date = dates.next().ok_or_else(|| unsupported("Rule does not have a date expression"))?;
    if dates.next().is_some() {
        return Err(unsupported("Rule has more than one date expression"));
    }
    let spec = date.child("date_spec").filter(|_| date.attribute("operation") == Some("date_spec"));
    let is_plain =
        |spec: Element<'_>| spec.attribute("years").is_some() && spec.attribute("moon").is_none();
    if spec.is_some_and(|spec| !is_plain(spec)) {
        return Err(unsupported(
            "Rule must either not use date_spec, or use date_spec with years= but not moon=",
        ));
    }
    // Other conditions of the rule depend on more than time.
    let mut alone = Document::new("rule");
    let root = alone.root_id();
    alone.set_attribute(root, "id", id);
    alone.copy_subtree(root, date);
    let references = References::new(&alone);
    let malformed = |error: &dyn std::fmt::Display| (exit::CONFIGURATION, error.to_string());
    let rule = Rule::read(alone.root(), &references, at).map_err(|error| malformed(&error))?;
    if let Some(problem) = rule.first_problem() {
        return Err(malformed(problem));
    }
    match rule.outcome_of_single(&RuleInput::at(at), &mut NextChange::default()) {
        Some(Outcome::Pass) if spec.is_some() => Ok(Judgement::Satisfied),
        Some(Outcome::Pass) => Ok(Judgement::InEffect),
        Some(Outcome::BeforeRange) => Ok(Judgement::Early),
        Some(Outcome::AfterRange) => Ok(Judgement::Expired),
        _ => Err(malformed(&"the date expression is neither before, in nor after its range")),
    }
}
