//! `crm_failcount`: how often a resource has failed on a node.

use std::ffi::OsString;

use cib_model::scalar::parse_interval_ms;
use cib_model::{Document, Score};
use clap::Command;
use cluster_cli::local_node;
use cluster_cli::source::Source;
use regex::Regex;

use super::command_line::{flag, given, last_given, text, tool, value};
use super::output::Output;
use super::{command_line, crm_attribute, crm_resource, exit};

pub fn command() -> Command {
    tool("crm_failcount", "Query or delete the fail counts of a resource")
        .arg(flag("query", 'G', "Show how often the resource has failed"))
        .arg(flag("delete", 'D', "Clear the resource's fail count"))
        .arg(value("resource", 'r', "The resource"))
        .arg(value("operation", 'n', "Only failures of this operation"))
        .arg(value("interval", 'I', "Only failures of the operation with this interval"))
        .arg(value("node", 'N', "Node to act on (default: the local node)").short_alias('U'))
        .arg(flag("quiet", 'q', "Print the value only").short_alias('Q'))
        .arg(value("update", 'v', "Accepted for compatibility: 0 is --delete").hide(true))
        .arg(value("lifetime", 'l', "Accepted for compatibility").hide(true))
        .arg(value("id", 'i', "Accepted for compatibility").hide(true))
}

/// Runs the tool with these arguments and returns its exit code.
pub fn run(arguments: &[OsString]) -> u8 {
    let (matches, mut out) = match Output::begin(command(), arguments) {
        Ok(begun) => begun,
        Err(code) => return code,
    };
    out.quiet = given(&matches, "quiet");
    let command = match last_given(&matches, &["query", "delete", "update"]) {
        Some("update") if text(&matches, "update") == Some("0") => Some("delete"),
        Some("update") => {
            eprintln!("crm_failcount: a fail count can only be set to 0; see crm_resource --fail");
            last_given(&matches, &["query", "delete"])
        }
        other => other,
    };
    let Some(command) = command else {
        eprintln!("crm_failcount: must specify a command: --query or --delete");
        return exit::USAGE;
    };
    let Some(resource) = text(&matches, "resource") else {
        eprintln!("crm_failcount: resource name required");
        return exit::USAGE;
    };
    let node = match command_line::text(&matches, "node") {
        Some(node) => node.to_owned(),
        None if cluster_cli::source::file().is_some() => {
            local_node::of_agent().unwrap_or_else(local_node::host_name)
        }
        None => match local_node::name("crm_failcount") {
            Ok(node) => node,
            Err(error) => {
                eprintln!("crm_failcount: {error}");
                return exit::of_connection(&error);
            }
        },
    };
    let operation = text(&matches, "operation");
    let interval = text(&matches, "interval");
    if command == "delete" {
        let mut line: Vec<OsString> =
            ["crm_resource", "--cleanup", "-N", &node, "-r", resource].map(OsString::from).into();
        for (option, value) in [("-n", operation), ("-I", interval.filter(|_| operation.is_some()))]
        {
            line.extend(value.into_iter().flat_map(|value| [option.into(), value.into()]));
        }
        line.extend(out.quiet.then(|| "-Q".into()));
        return crm_resource::run(&line);
    }
    let milliseconds = match interval.map(parse_interval_ms).transpose() {
        Ok(interval) => interval.unwrap_or(0),
        Err(error) => {
            eprintln!("crm_failcount: {error}");
            return exit::USAGE;
        }
    };
    let code = query(resource, operation.map(|name| (name, milliseconds)), &node, &mut out);
    out.finish(code)
}

/// Adds up what there is, as the cluster does.
fn query(resource: &str, operation: Option<(&str, u64)>, node: &str, out: &mut Output) -> u8 {
    let name = match operation {
        Some((operation, interval)) => format!("fail-count-{resource}#{operation}_{interval}"),
        None => format!("fail-count-{resource}"),
    };
    let counts = Source::open("crm_failcount").and_then(|mut source| {
        let id = crm_attribute::node_id(&mut source, node)?;
        Ok((id, source.whole()?))
    });
    let (id, cib) = match counts {
        Ok((Some((id, _)), cib)) => (id, cib),
        Ok((None, _)) => {
            out.error(format!("crm_failcount: Could not map name={node} to a UUID"));
            return exit::NO_SUCH;
        }
        Err(failure) => {
            out.error(format!("crm_failcount: Could not read the CIB: {}", failure.text()));
            return failure.exit();
        }
    };
    let total = total(&cib, &id, &name, operation.is_some());
    if out.quiet {
        out.line(total.to_string());
    } else {
        out.line(format!("scope=status  name={name} value={total}"));
    }
    let mut element = Document::new("attribute");
    let root = element.root_id();
    for (key, text) in [("name", name.as_str()), ("value", &total.to_string())] {
        element.set_attribute(root, key, text);
    }
    out.element(element.root());
    exit::OK
}

fn total(cib: &Document, node: &str, name: &str, whole: bool) -> Score {
    let end = if whole { "$" } else { "#.+_[0-9]+$" };
    let Ok(pattern) = Regex::new(&format!("^{}{end}", regex::escape(name))) else {
        return Score::ZERO;
    };
    let status = cib.root().child("status");
    let states = status.into_iter().flat_map(|status| status.children_named("node_state"));
    states
        .filter(|state| state.xml_id() == Some(node))
        .filter_map(|state| state.child("transient_attributes"))
        .flat_map(|attributes| attributes.descendants())
        .filter(|e| e.attribute("name").is_some_and(|name| pattern.is_match(name)))
        .filter_map(|pair| Score::parse(pair.attribute("value")?).ok())
        .sum()
}
