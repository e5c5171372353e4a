//! `attrd_updater`: transient node attributes.

use std::ffi::OsString;

use cib_model::Document;
use clap::{ArgMatches, Command};
use cluster_cli::{local_node, source};
use cluster_client::Error;
use cluster_client::attributes::{Task, Update};
use cluster_configuration::dialect;

use super::command_line::{flag, given, last_given, long_value, text, tool, value};
use super::exit;
use super::output::Output;

const COMMANDS: [&str; 6] = ["update", "update-both", "update-delay", "query", "delete", "refresh"];

pub fn command() -> Command {
    tool("attrd_updater", "Query and update transient node attributes")
        .arg(value("name", 'n', "The attribute's name"))
        .arg(value("pattern", 'P', "Regular expression that selects attributes by name"))
        .arg(value("update", 'U', "Set the attribute").short_alias('v'))
        .arg(value("update-both", 'B', "Set the attribute and its dampening"))
        .arg(flag("update-delay", 'Y', "Set the attribute's dampening"))
        .arg(flag("query", 'Q', "Print the attribute's value"))
        .arg(flag("delete", 'D', "Unset the attribute"))
        .arg(flag("refresh", 'R', "Write all attributes to the CIB again"))
        .arg(value("delay", 'd', "Seconds to wait for further changes before writing"))
        .arg(value("set", 's', "Id of the attribute set"))
        .arg(value("node", 'N', "Node to act on (default: the local node)"))
        .arg(flag("all", 'A', "With --query: show the value on all nodes"))
        .arg(value("lifetime", 'l', "Accepted for compatibility").short_alias('S').hide(true))
        .arg(flag("private", 'p', "Never write the attribute to the CIB"))
        .arg(value("wait", 'W', "Wait for the change to take effect: no, local or cluster"))
        .arg(flag("utilization", 'z', "Act on a utilization attribute"))
        .arg(flag("quiet", 'q', "Say less").hide(true))
        .arg(long_value("uuid", "Accepted for compatibility").hide(true))
}

/// Runs the tool with these arguments and returns its exit code.
pub fn run(arguments: &[OsString]) -> u8 {
    let (matches, mut out) = match Output::begin(command(), arguments) {
        Ok(begun) => begun,
        Err(code) => return code,
    };
    let command = last_given(&matches, &COMMANDS).unwrap_or("query");
    let code = match check(&matches, command) {
        Ok(()) => execute(&matches, command, &mut out),
        Err(text) => {
            out.error(format!("attrd_updater: {text}"));
            exit::USAGE
        }
    };
    out.finish(code)
}

/// Checks the command line.
fn check(matches: &ArgMatches, command: &str) -> Result<(), String> {
    let (name, pattern) = (text(matches, "name"), text(matches, "pattern"));
    if name.is_some() && pattern.is_some() {
        return Err("Error: --name and --pattern cannot be used at the same time".to_owned());
    }
    if pattern.is_some() && matches!(command, "query" | "refresh") {
        return Err("Error: pattern can only be used with delete or update".to_owned());
    }
    if name.is_none() && pattern.is_none() && command != "refresh" {
        return Err("Command requires --name or --pattern argument".to_owned());
    }
    let wait = text(matches, "wait");
    if !matches!(wait, None | Some("no" | "local" | "cluster")) {
        return Err("--wait= must be one of 'no', 'local', 'cluster'".to_owned());
    }
    match text(matches, "lifetime") {
        None | Some("nodes" | "forever" | "status" | "reboot") => Ok(()),
        Some(other) => Err(format!("Unknown value for --lifetime: {other}")),
    }
}

fn execute(matches: &ArgMatches, command: &str, out: &mut Output) -> u8 {
    if let Err(code) = source::require_local("attrd_updater") {
        return code;
    }
    let cluster = local_node::cluster("attrd_updater");
    let node = text(matches, "node").filter(|node| !matches!(*node, "auto" | "localhost"));
    let node = node.map(str::to_owned).or_else(local_node::of_agent);
    let name = text(matches, "name").or_else(|| text(matches, "pattern")).unwrap_or_default();
    let has_value = matches!(command, "update" | "update-both");
    let value = has_value.then(|| text(matches, command)).flatten();
    let done = if command == "query" {
        let node = node.as_deref().or(Some("localhost")).filter(|_| !given(matches, "all"));
        cluster.transient_entries(name, node).map(|values| print(name, values, out))
    } else {
        let update = Update {
            task: match command {
                "update-both" => Task::Both,
                "update-delay" => Task::Dampening,
                "refresh" => Task::Rewrite,
                _ => Task::Value,
            },
            name: text(matches, "name"),
            pattern: text(matches, "pattern"),
            value,
            node: node.as_deref(),
            remote: false,
            set: text(matches, "set"),
            utilization: given(matches, "utilization"),
            dampening: text(matches, "delay"),
            private: given(matches, "private"),
            sync_point: text(matches, "wait").filter(|wait| *wait != "no"),
        };
        cluster.update_transient(&update).map(|()| exit::OK)
    };
    done.unwrap_or_else(|error: Error| {
        let value = value.unwrap_or("(null)");
        out.error(format!("attrd_updater: Could not update {name}={value}: {error}"));
        exit::of_error(&error)
    })
}

fn print(name: &str, mut values: Vec<(String, Option<String>)>, out: &mut Output) -> u8 {
    values.retain(|(_, value)| value.is_some() || dialect::is_2_1());
    for (host, value) in &values {
        let value = value.as_deref().unwrap_or_default();
        out.line(format!("name=\"{name}\" host=\"{host}\" value=\"{value}\""));
        let mut element = Document::new("attribute");
        let root = element.root_id();
        for (key, text) in [("name", name), ("value", value), ("host", host)] {
            element.set_attribute(root, key, text);
        }
        out.element(element.root());
    }
    if !values.is_empty() {
        return exit::OK;
    }
    out.error(format!("attrd_updater: Could not query value of {name}: attribute does not exist"));
    exit::CONFIGURATION
}
