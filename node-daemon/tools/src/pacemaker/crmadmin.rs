//! `crmadmin`: the designated controller, states of controllers, nodes.

use std::ffi::OsString;
use std::time::Duration;

use cib_model::Document;
use cib_model::settings::MetaAttribute;
use clap::{Arg, ArgAction, ArgMatches, Command};
use cluster_cli::local_node;
use cluster_cli::source::Source;
use cluster_client::controller::{Request, payload};
use cluster_client::supervisor::Supervisor;
use cluster_client::{ClientError, Place};

use super::command_line::{flag, last_given, text, tool, value};
use super::output::Output;
use super::{command_line, exit};

/// No DC is elected yet.
const NO_DC: u8 = 113;

pub fn command() -> Command {
    tool("crmadmin", "Query and manage the Pacemaker controller")
        .arg(value("status", 'S', "Show the state of a node's controller"))
        .arg(flag("pacemakerd", 'P', "Show the state of the local supervisor"))
        .arg(flag("dc_lookup", 'D', "Show the designated controller"))
        .arg(
            Arg::new("nodes")
                .long("nodes")
                .short('N')
                .num_args(0..=1)
                .action(ArgAction::Append)
                .value_name("TYPE")
                .help("Show nodes: all, or of some types: cluster, guest, remote"),
        )
        .arg(value("ipc-name", 'i', "With --pacemakerd: IPC client name"))
        .arg(value("timeout", 't', "Timeout"))
        .arg(flag("quiet", 'q', "Print only the essential value"))
        .arg(flag("bash-export", 'B', "Show nodes as shell variables"))
}

/// Runs the tool with these arguments and returns its exit code.
pub fn run(arguments: &[OsString]) -> u8 {
    let (matches, mut out) = match Output::begin(command(), arguments) {
        Ok(begun) => begun,
        Err(code) => return code,
    };
    out.quiet = command_line::given(&matches, "quiet");
    let wait_limit = text(&matches, "timeout")
        .and_then(|text| cib_model::scalar::parse_interval_ms(text).ok())
        .filter(|ms| *ms > 0)
        .map_or(cluster_client::TIMEOUT, Duration::from_millis);
    let command = last_given(&matches, &["status", "pacemakerd", "dc_lookup", "nodes"]);
    if command.is_some_and(|command| command != "nodes")
        && let Err(code) = cluster_cli::source::require_local("crmadmin")
    {
        return out.finish(code);
    }
    let done = match command {
        Some("nodes") => Ok(nodes(&matches, &mut out)),
        Some("pacemakerd") => supervisor(&matches, &mut out),
        Some("dc_lookup") => dc(wait_limit, &mut out),
        Some(_) => status(text(&matches, "status").unwrap_or_default(), wait_limit, &mut out),
        None => {
            out.error("crmadmin: Must specify a command option; see --help");
            return out.finish(exit::USAGE);
        }
    };
    let code = done.unwrap_or_else(|error| {
        out.error(format!("error: Could not connect: {error}"));
        exit::of_connection(&error)
    });
    out.finish(code)
}

fn dc(wait_limit: Duration, out: &mut Output) -> Result<u8, ClientError> {
    let mut controller = local_node::controller("crmadmin")?.with_wait_limit(wait_limit);
    let Some(dc) = controller.dc()? else {
        out.line("Designated Controller is: not yet elected");
        return Ok(NO_DC);
    };
    if out.quiet {
        out.line(&dc);
    } else {
        out.line(format!("Designated Controller is: {dc}"));
    }
    element(out, "dc", &[("node_name", &dc)]);
    Ok(exit::OK)
}

fn status(host: &str, wait_limit: Duration, out: &mut Output) -> Result<u8, ClientError> {
    let mut controller = local_node::controller("crmadmin")?.with_wait_limit(wait_limit);
    let request = Request { system: "crmd", host: Some(host), ..Request::default() };
    let answer = controller.ask("ping", &request)?;
    let payload = payload(&answer);
    let text = |name| payload.and_then(|ping| ping.attribute(name)).unwrap_or_default();
    let node = answer.root().attribute("src").unwrap_or(host);
    let (state, result) = (text("crmd_state"), text("result"));
    if out.quiet {
        out.line(state);
    } else {
        out.line(format!("Controller on {node} in state {state}: {result}"));
    }
    element(out, "crmd", &[("node_name", node), ("state", state), ("result", result)]);
    Ok(exit::OK)
}

/// Pings the supervisor; returns its state and the time of that state.
///
/// # Errors
/// When it does not answer.
pub fn ping_supervisor(program: &str) -> Result<(String, i64), ClientError> {
    Supervisor::connect(&Place::from_environment(), program)?.state()
}

/// A state of the supervisor in words.
pub fn friendly(state: &str) -> &str {
    match state {
        "init" => "Initializing pacemaker",
        "starting_daemons" => "Pacemaker daemons are starting",
        "wait_for_ping" => "Waiting for startup trigger from SBD",
        "running" => "Pacemaker is running",
        "shutting_down" => "Pacemaker daemons are shutting down",
        "shutdown_complete" => "Pacemaker daemons are shut down (reporting to SBD)",
        "remote" => "pacemaker-remoted is running (on a Pacemaker Remote node)",
        other => other,
    }
}

fn supervisor(matches: &ArgMatches, out: &mut Output) -> Result<u8, ClientError> {
    let (state, at) = ping_supervisor(text(matches, "ipc-name").unwrap_or("crmadmin"))?;
    let date = policy_engine::report::tables::date(at, cluster_cli::source::now());
    if out.quiet {
        out.line(&state);
    } else {
        out.line(format!("Status of pacemakerd: '{}' (last updated {date})", friendly(&state)));
    }
    element(
        out,
        "pacemakerd",
        &[("sys_from", "pacemakerd"), ("state", &state), ("last_updated", &date)],
    );
    Ok(exit::OK)
}

fn element(out: &mut Output, name: &str, attributes: &[(&str, &str)]) {
    let mut element = Document::new(name);
    let root = element.root_id();
    for (key, value) in attributes {
        element.set_attribute(root, key, value);
    }
    out.element(element.root());
}

fn nodes(matches: &ArgMatches, out: &mut Output) -> u8 {
    let cib = match Source::open("crmadmin").and_then(|mut source| source.whole()) {
        Ok(cib) => cib,
        Err(failure) => {
            out.error(format!("crmadmin: {}", failure.text()));
            return failure.exit();
        }
    };
    let bash = command_line::given(matches, "bash-export");
    let kinds: Vec<&str> =
        text(matches, "nodes").map(|t| t.split(',').collect()).unwrap_or_default();
    let wanted = |kind| kinds.is_empty() || kinds.contains(&"all") || kinds.contains(&kind);
    let mut list = Document::new("nodes");
    for (kind, name, id) in configured(&cib).into_iter().filter(|(kind, ..)| wanted(*kind)) {
        match (bash, out.quiet) {
            (true, _) => out.line(format!("export {name}={id}")),
            (_, true) => out.line(name),
            _ => out.line(format!("{kind} node: {name} ({id})")),
        }
        let root = list.root_id();
        let node = list.append_element(root, "node");
        for (key, value) in [("type", kind), ("name", name), ("id", id)] {
            list.set_attribute(node, key, value);
        }
    }
    if list.root().children().next().is_none() {
        out.line("No nodes configured");
    }
    out.element(list.root());
    exit::OK
}

/// Kind, name and id of all nodes that are configured: members, guests, then remote ones.
fn configured(cib: &Document) -> Vec<(&'static str, &str, &str)> {
    let Some(configuration) = cib.root().child("configuration") else { return Vec::new() };
    let members = configuration.child("nodes").into_iter().flat_map(|n| n.children_named("node"));
    let members = members.filter(|node| node.attribute("type") != Some("remote")).map(|node| {
        let id = node.attribute("id").unwrap_or_default();
        ("cluster", node.attribute("uname").unwrap_or(id), id)
    });
    let resources = || configuration.child("resources").into_iter().flat_map(|r| r.descendants());
    let guests = resources().filter(|e| {
        let of_resource = e.parent().is_some_and(|parent| parent.name() == "meta_attributes");
        of_resource && e.attribute("name") == Some(MetaAttribute::RemoteNode.name())
    });
    let guests = guests.filter_map(|pair| pair.attribute("value")).map(|n| ("guest", n, n));
    let remotes = resources().filter(|e| {
        let agent = ["class", "provider", "type"].map(|key| e.attribute(key));
        e.name() == "primitive" && agent == [Some("ocf"), Some("pacemaker"), Some("remote")]
    });
    let remotes = remotes.filter_map(|e| e.xml_id()).map(|id| ("remote", id, id));
    members.chain(guests).chain(remotes).collect()
}
