//! `crm_node`: nodes as the controller knows them.

use std::ffi::OsString;

use cib_model::Document;
use clap::{ArgMatches, Command};
use cluster_cli::commands::ring::removal;
use cluster_cli::local_node;
use cluster_cli::source::Source;
use cluster_client::controller::{Request, payload};
use cluster_client::{ClientError, Place};
use cluster_configuration::dialect;

use super::command_line::{flag, given, last_given, text, tool, value};
use super::exit;
use super::output::Output;

/// The exit status of Pacemaker 2.1 for `--quorum` without quorum.
const NO_QUORUM: u8 = 106;

const COMMANDS: [&str; 7] =
    ["name", "cluster-id", "quorum", "list", "partition", "name-for-id", "remove"];

pub fn command() -> Command {
    tool("crm_node", "Show information about the cluster's nodes")
        .arg(flag("name", 'n', "Show the name of the local node"))
        .arg(flag("cluster-id", 'i', "Show the id of the local node"))
        .arg(flag("quorum", 'q', "Print 1 if this partition has quorum, otherwise 0"))
        .arg(flag("list", 'l', "List all nodes"))
        .arg(flag("partition", 'p', "List the names of this partition's nodes"))
        .arg(value("name-for-id", 'N', "Show the name of the node with this id"))
        .arg(value("remove", 'R', "Remove a stopped node from the CIB and the cluster's caches"))
        .arg(flag("quiet", 'Q', "Say less"))
        .arg(flag("force", 'f', "Confirm a dangerous command"))
}

/// Runs the tool with these arguments and returns its exit code.
pub fn run(arguments: &[OsString]) -> u8 {
    let (matches, mut out) = match Output::begin(command(), arguments) {
        Ok(begun) => begun,
        Err(code) => return code,
    };
    let Some(command) = last_given(&matches, &COMMANDS) else {
        out.error("crm_node: Must specify a command; see --help");
        return out.finish(exit::USAGE);
    };
    let code = execute(command, &matches, &mut out).unwrap_or_else(|error| {
        out.error(format!("crm_node: Could not connect to controller: {error}"));
        exit::of_connection(&error)
    });
    out.finish(code)
}

fn execute(command: &str, matches: &ArgMatches, out: &mut Output) -> Result<u8, ClientError> {
    if command == "name"
        && let Some(name) = local_node::of_agent()
    {
        out.line(name);
        return Ok(exit::OK);
    }
    if command == "remove" && !given(matches, "force") {
        out.error("The supplied command is considered dangerous.  To prevent accidental destruction of the cluster, the --force flag is required in order to proceed.");
        return Ok(exit::USAGE);
    }
    if let Err(code) = cluster_cli::source::require_local("crm_node") {
        return Ok(code);
    }
    let mut controller = local_node::controller("crm_node")?;
    let ask = Request { system: "crmd", ..Request::default() };
    match command {
        "list" | "partition" => {
            let answer = controller.ask("list-nodes", &ask)?;
            list(command, &answer, out);
            Ok(exit::OK)
        }
        "remove" => {
            let name = text(matches, "remove").unwrap_or_default();
            removal::purge_peer_caches(&mut controller, name)?;
            Ok(remove(name, out))
        }
        _ => {
            let id = text(matches, "name-for-id").filter(|_| command == "name-for-id");
            let by_id = id.map(|id| ("id", id));
            let answer =
                controller.ask("node-info", &Request { attributes: by_id.as_slice(), ..ask })?;
            Ok(info(command, &answer, out))
        }
    }
}

fn list(command: &str, answer: &Document, out: &mut Output) {
    let Some(nodes) = payload(answer) else { return };
    let text =
        |node: cib_model::Element<'_>, name| node.attribute(name).unwrap_or_default().to_owned();
    let mut members = Vec::new();
    for node in nodes.children_named("node") {
        let (id, name, state) = (text(node, "id"), text(node, "uname"), text(node, "in_ccm"));
        if command == "list" {
            out.line(format!("{id} {name} {state}"));
        }
        if state == "member" {
            members.push(name);
        }
    }
    if command == "partition" {
        // The classic tool ends the line with a space.
        out.line(members.iter().map(|name| format!("{name} ")).collect::<String>());
    }
    out.element(nodes);
}

fn info(command: &str, answer: &Document, out: &mut Output) -> u8 {
    let Some(node) = payload(answer) else { return exit::PROTOCOL };
    out.element(node);
    let shown = match command {
        "quorum" => {
            let quorum = node.attribute("have-quorum").and_then(cib_model::scalar::parse_boolean);
            Some(if quorum == Some(true) { "1" } else { "0" })
        }
        "cluster-id" => node.attribute("id"),
        _ => node.attribute("uname"),
    };
    match shown {
        Some(shown) => {
            out.line(shown);
            if (command, shown) == ("quorum", "0") && dialect::is_2_1() {
                NO_QUORUM
            } else {
                exit::OK
            }
        }
        None => {
            out.error("Node is not known to cluster");
            exit::NO_HOST
        }
    }
}

/// Removes a node from what the other daemons keep.
fn remove(name: &str, out: &mut Output) -> u8 {
    if let Err(error) = removal::purge_attributes(&Place::from_environment(), name) {
        out.error(format!("crm_node: Could not remove {name} from the attribute manager: {error}"));
        return exit::of_connection(&error);
    }
    let mut source = match Source::open("crm_node") {
        Ok(source) => source,
        Err(failure) => return failure.exit(),
    };
    for edit in removal::deletions(name) {
        if let Err(failure) = source.call(edit.operation, &edit.call()) {
            out.error(format!(
                "crm_node: Could not remove {name} from the CIB: {}",
                failure.text()
            ));
            return failure.exit();
        }
    }
    exit::OK
}
