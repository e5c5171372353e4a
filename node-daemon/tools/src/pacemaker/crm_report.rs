//! `report` and `crm_report`: collect the data needed to troubleshoot a cluster into one archive.

use std::ffi::OsString;
use std::path::PathBuf;

use anstream::println;
use cib_model::DateTime;
use clap::{Arg, ArgMatches, Command};
use cluster_cli::commands::report;
use cluster_cli::commands::report::{Error, Event, Options, Selection};
use cluster_cli::source;

use crate::pacemaker::command_line::{flag, given, long_value, text, tool, value};
use crate::pacemaker::{command_line, exit};

pub fn command() -> Command {
    tool("crm_report", "Collect logs, configuration and state from a cluster for troubleshooting")
        .arg(value(
            "from",
            'f',
            "Required: start of the period, such as \"2026-02-03 04:05\", or 2h for two hours ago",
        ))
        .arg(value("to", 't', "End of the period to collect (default: now)"))
        .arg(value("nodes", 'n', "Nodes to collect from (default: all cluster nodes)"))
        .arg(flag("single-node", 'S', "Collect from the local node only"))
        .arg(value("logfile", 'l', "Log file to collect in addition to those in corosync.conf"))
        .arg(value(
            "pattern",
            'p',
            "Names of parameters whose values are masked, besides those of usual secrets",
        ))
        .arg(value(
            "rsh",
            'e',
            "Remote shell for nodes that an encrypted ring does not reach (default: ssh -T)",
        ))
        .arg(value("user", 'u', "User for the remote shell (default: root)"))
        .arg(flag("as-directory", 'd', "Create a directory instead of an archive"))
        .arg(long_value("dest", "Name of the archive, without the extension"))
        .arg(long_value("state", "State directory of the node, if not the default"))
        .arg(long_value("config", "Directory of corosync.conf, if not the default"))
        .arg(Arg::new("name").num_args(0..=1).value_name("DEST").help("The same as --dest"))
}

/// Runs the tool with these arguments and returns its exit code.
pub fn run(arguments: &[OsString]) -> u8 {
    let matches = match command_line::parse(command(), arguments) {
        Ok(matches) => matches,
        Err(code) => return code,
    };
    let mut code = exit::OK;
    let mut on_event = |event| {
        print_event(event);
        code = exit::ERROR;
    };
    match collect(&matches, &mut on_event) {
        Ok(path) => {
            println!("Collected results are available in {}", path.display());
            println!(
                "The report may contain secrets that were not masked: review it before sharing."
            );
            code
        }
        Err((code, text)) => {
            eprintln!("crm_report: {text}");
            code
        }
    }
}

type Failed = (u8, String);

fn seconds(matches: &ArgMatches, option: &str) -> Result<Option<i64>, Failed> {
    let (Some(text), now) = (text(matches, option), source::now()) else { return Ok(None) };
    let time = match (DateTime::parse(text, now), cluster_cli::arguments::duration(text)) {
        (_, Ok(ago)) if text.ends_with(char::is_alphabetic) => {
            now.epoch().saturating_sub_unsigned(ago.as_secs())
        }
        (Ok(date), _) => date.epoch(),
        (Err(error), _) => return Err((exit::USAGE, format!("--{option}: {error}"))),
    };
    Ok(Some(time.max(0)))
}

fn collect(matches: &ArgMatches, on_event: &mut dyn FnMut(Event)) -> Result<PathBuf, Failed> {
    let from = seconds(matches, "from")?.ok_or_else(|| {
        (exit::USAGE, "--from is required: give a time before the problem began".to_owned())
    })?;
    let all = |option| matches.get_many::<String>(option).into_iter().flatten().cloned().collect();
    let nodes = matches
        .get_many::<String>("nodes")
        .map(|lists| lists.flat_map(|list| list.split_whitespace()).map(str::to_owned).collect());
    let name = matches.get_one::<String>("name").map(String::as_str).or(text(matches, "dest"));
    let dated = jiff::ZonedDateTime::now().strftime("pcmk-%a-%d-%b-%Y-%H%M%S").to_string();
    let options = Options {
        selection: Selection {
            from,
            to: seconds(matches, "to")?,
            logs: all("logfile"),
            patterns: all("pattern"),
        },
        nodes: given(matches, "single-node").then(Vec::new).or(nodes),
        cib: source::Source::open("crm_report").and_then(|mut source| source.whole()).ok(),
        state: text(matches, "state"),
        config: text(matches, "config"),
        rsh: text(matches, "rsh"),
        user: text(matches, "user").unwrap_or("root"),
        destination: name.unwrap_or(&dated),
        as_directory: given(matches, "as-directory"),
    };
    report::create(&options, on_event).map_err(|error| match error {
        Error::Pattern(_) => (exit::USAGE, error.to_string()),
        _ => (exit::CANNOT_CREATE, error.to_string()),
    })
}

fn print_event(event: Event) {
    let failure = match event {
        Event::RecordUnreadable(error) => format!("copy the record of events: {error}"),
        Event::NotCollected { node, error } => format!("collect from {node}: {error}"),
    };
    eprintln!("crm_report: failed to {failure}; its data is missing from the report");
}
