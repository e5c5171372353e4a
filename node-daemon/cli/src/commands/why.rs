//! `why`: the last incident of a node or resource, from the records of all nodes.

use std::io;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use anstream::println;
use cib_model::settings::Settings;
use clap::Args;
use cluster_client::control::{Control, Error, Failure};
use cluster_incident::event::Event;
use cluster_incident::exchange::{Record, Records};
use cluster_incident::report::{Incident, Report};
use cluster_incident::{analysis, files};
use cluster_policy::input::Input;

use crate::arguments::StateDirectory;

/// Options of `why`.
#[derive(Debug, Clone, Args)]
pub struct Arguments {
    /// Name of a node, or id of a resource, group, clone or bundle; without it, the whole cluster
    #[arg(value_name = "NODE|RESOURCE")]
    subject: Option<String>,
    /// Show this many incidents, the latest first (default: 1 with a name, 3 without)
    #[arg(long, short = 'n', value_name = "COUNT")]
    last: Option<std::num::NonZeroUsize>,
    /// Print JSON instead of text
    #[arg(long)]
    json: bool,
    /// Read the records in the archive or folder of a report instead of asking the cluster
    #[arg(long, value_name = "REPORT", conflicts_with = "state")]
    report: Option<PathBuf>,
    #[command(flatten)]
    state: StateDirectory,
}

/// Prints the report. Fails only if no record can be read.
pub fn run(arguments: &Arguments) -> ExitCode {
    let records = match &arguments.report {
        Some(report) => read_report(report),
        None => read_cluster(&arguments.state),
    };
    let subject = arguments.subject.as_deref().unwrap_or_default();
    let count = arguments.last.map_or(if subject.is_empty() { 3 } else { 1 }, usize::from);
    let report = records.map(|records| analysis::explain(&records, subject, count));
    let printed = report.and_then(|report| {
        if arguments.json {
            println!("{}", serde_json::to_string_pretty(&report)?);
        } else {
            // Clients choose their own names.
            let log = |incident: &Incident| match arguments.report {
                None => unit_log(&arguments.state, incident).unwrap_or_default(),
                Some(_) => Vec::new(),
            };
            lines(&report, log)
                .iter()
                .for_each(|line| println!("{}", line.replace(char::is_control, "?")));
        }
        // A missing record may know the name.
        Ok(report.is_known || !report.missing.is_empty())
    });
    match printed {
        Ok(is_known) => ExitCode::from(u8::from(!is_known)),
        Err(error) => {
            eprintln!("node-daemon why: {error}");
            ExitCode::FAILURE
        }
    }
}

pub(crate) fn read_cluster(state: &Path) -> io::Result<Records> {
    let error = match Control::at(state).events() {
        Ok(records) => return Ok(records),
        Err(error) => error,
    };
    let is_denied = matches!(error, Error::Failed(Failure::PermissionDenied));
    let Some(record) = (!is_denied).then(|| read_node(state)).flatten() else {
        return Err(io::Error::other(error));
    };
    eprintln!("node-daemon why: {error}; reading only its own record from disk");
    Ok(Records::from_stored(vec![record]))
}

fn read_report(report: &Path) -> io::Result<Records> {
    let failure = |error| io::Error::other(format!("failed to read {}: {error}", report.display()));
    let (records, warnings) = match cluster_policy::input::open(report) {
        Ok(Input::Report(report)) => (report.records, report.warnings),
        Err(cluster_policy::input::Error::NoCib { records, warnings }) => (records, warnings),
        Ok(_) => (None, Vec::new()),
        Err(error) => return Err(failure(error.to_string())),
    };
    warnings.iter().for_each(|warning| eprintln!("node-daemon why: {warning}"));
    records.ok_or_else(|| failure("it has no NODE/events directory with a record; use `understudy history`, which explains its scheduler inputs".to_owned()))
}

fn read_node(directory: &Path) -> Option<Record> {
    let (streams, errors) = files::read(&directory.join(files::DIRECTORY));
    errors.iter().for_each(|error| eprintln!("node-daemon why: {error}"));
    Record::from_stored(&streams)
}

/// The log of the unit that failed last in an incident, if any did.
fn unit_log(state: &Path, incident: &Incident) -> Option<Vec<String>> {
    let (step, operation) = incident.timeline.iter().rev().find_map(|step| match &step.event {
        Event::Operation(operation) if operation.failure.is_some() => Some((step, operation)),
        _ => None,
    })?;
    let status = cluster_client::Cluster::local().status().ok()?;
    let agent = Settings::unconditional(status.cib()).agent(&operation.resource)?;
    let (node, kind) = (&operation.node, (agent.class == "systemd").then_some(agent.agent)?);
    let log = crate::unit_log::read(state, node, kind, incident.began_ms + step.offset_ms);
    Some(match log {
        Ok(log) if log.is_empty() => log,
        Ok(log) => {
            let title = format!("Log of {kind} on {node}, up to its last failure:");
            [title].into_iter().chain(log.iter().map(|line| format!("  {line}"))).collect()
        }
        Err(error) => vec![format!("Log of {kind}: {error}; run `journalctl -u {kind}` on {node}")],
    })
}

fn lines(report: &Report, log: impl Fn(&Incident) -> Vec<String>) -> Vec<String> {
    let subject = if report.subject.is_empty() { "the cluster" } else { &report.subject };
    let mut lines: Vec<String> = report
        .incidents
        .iter()
        .flat_map(|incident| incident_lines(incident, log(incident)))
        .collect();
    if !report.is_known {
        lines.push(format!("No record mentions a node or resource named {subject}."));
    } else if report.incidents.is_empty() {
        lines.push(format!("No incident of {subject} is recorded."));
    }
    if report.earlier_incidents > 0 {
        lines.push(format!(
            "Earlier incidents: {} (show them with --last)",
            report.earlier_incidents
        ));
    }
    for refused in &report.refusals {
        let (advice, command) = refused.remedy(cluster_configuration::program::name());
        lines.push(format!("Still blocked: {refused}"));
        lines.push(format!("  {advice}: {}", command.join(" ")));
    }
    let none = if report.near_misses.is_empty() { " none" } else { "" };
    lines.push(format!("Near misses (more than half of a timeout):{none}"));
    lines.extend(report.near_misses.iter().map(|miss| format!("  {miss}")));
    lines.push(format!("Records read: {}", report.records.join(", ")));
    lines.extend(report.missing.iter().map(|missing| format!("Record missing: {missing}")));
    lines
}

fn incident_lines(incident: &Incident, log: Vec<String>) -> Vec<String> {
    let began = jiff::Timestamp::from_millisecond(incident.began_ms).unwrap_or_default();
    let began = began.to_zoned_datetime(jiff::tz::TimeZone::system()).strftime("%F %T %Z");
    let mut lines = vec![format!("Incident at {began}"), format!("Cause: {}", incident.summary)];
    if incident.occurrences > 1 && incident.cause.is_known() {
        lines.push(format!("Repeated: this cause is recorded {} times", incident.occurrences));
    }
    lines.extend(incident.fencing.iter().map(|note| format!("Fencing: {note}")));
    lines.extend(incident.outages.iter().map(|outage| format!("Outage: {outage}")));
    lines.push("Timeline:".to_owned());
    for step in incident.folded_timeline() {
        lines.push(format!("  {:+9.3} s  {}", step.offset_ms as f64 / 1000.0, step.text));
    }
    lines.extend(log);
    lines.push(String::new());
    lines
}
