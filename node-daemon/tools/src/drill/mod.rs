//! `drill`: checks whether failover would work, without moving anything.

mod ask;
pub(crate) mod inspect;
pub(crate) mod store;
mod text;

use std::io::{self, Write};
use std::process::ExitCode;
use std::time::Duration;

use cib_model::{Document, acl, schema};
use clap::Args;
use cluster_client::Place;
use cluster_client::cib::{Cib, with_schema};
use cluster_configuration::program;
use cluster_drill::{Drill, Report, Start, Verdict};
use cluster_messaging::report_socket;

use self::ask::Asker;
pub(crate) use self::ask::installed;
pub use self::inspect::check;
pub(crate) use self::store::last_result;
use crate::arguments::{StateDirectory, duration_in};
use crate::source;

/// Options of `drill`.
#[derive(Debug, Clone, Args)]
pub struct Arguments {
    /// Print the result as one line of JSON
    #[arg(long)]
    json: bool,
    /// Print the result of the last drill instead of running one
    #[arg(long, conflicts_with_all = ["skip", "timeout"])]
    last: bool,
    /// Do not check this primitive, and report it as unknown; may be repeated
    #[arg(long, value_name = "RESOURCE")]
    skip: Vec<String>,
    /// Time that one run of an agent may take, instead of the configured timeouts
    #[arg(long, value_name = "DURATION", value_parser = duration_in(Duration::from_secs(1)..=Duration::from_secs(120)))]
    timeout: Option<Duration>,
    #[command(flatten)]
    state: StateDirectory,
}

/// The exit status if there is no result.
const NO_RESULT: u8 = crate::status::USAGE;

/// Prints the result. The exit status is that of a monitoring plugin.
pub fn run(arguments: &Arguments) -> ExitCode {
    let report = if arguments.last { stored(arguments) } else { drill(arguments) };
    let printed = report.and_then(|report| match print(&report, arguments.json) {
        Err(error) if error.kind() != io::ErrorKind::BrokenPipe => {
            Err(format!("failed to write the result: {error}"))
        }
        _ => Ok(report.verdict),
    });
    ExitCode::from(match printed {
        Ok(Verdict::Ok | Verdict::Unknown) => 0,
        Ok(Verdict::AtRisk) => 1,
        Ok(Verdict::WouldFail | Verdict::CannotFence) => 2,
        Err(reason) => {
            eprintln!("{} drill: {reason}", program::name());
            NO_RESULT
        }
    })
}

fn print(report: &Report, as_json: bool) -> io::Result<()> {
    let text = if as_json { serde_json::to_string(report)? } else { text::render(report) };
    writeln!(io::stdout(), "{text}")
}

fn stored(arguments: &Arguments) -> Result<Report, String> {
    let file = last_result(&arguments.state);
    let report = cluster_drill::load(&file)
        .map_err(|error| format!("failed to read {}: {error}", file.display()))?;
    report.ok_or_else(|| "this node has no result of an earlier drill".to_owned())
}

fn drill(arguments: &Arguments) -> Result<Report, String> {
    let ring = report_socket::look(&arguments.state).map_err(|error| match error.kind() {
        io::ErrorKind::PermissionDenied => "permission denied; run this command as root".to_owned(),
        _ => format!("no node answers in {}: {error}", arguments.state.display()),
    })?;
    let members = &ring.ring.as_ref().ok_or("the membership is changing; try again")?.members;
    let members = ring.nodes.iter().filter(|node| members.contains(&node.node));
    let local = members.clone().find(|node| node.node == ring.node).map_or("", |node| &node.name);
    let members: Vec<&str> = members.map(|node| node.name.as_str()).collect();
    if !ring.quorate {
        return Err(
            "this node has no quorum, so it cannot predict what the cluster would do".into()
        );
    }

    let (cib, now) = (live_cib()?, source::now());
    let asker = Asker::new(&arguments.state, arguments.timeout);
    let hosts = asker.hosts(&members);
    if let Some(Err(cause)) = hosts.get(local) {
        return Err(format!("this node failed to answer: {}", ask::reason(cause)));
    }
    let votes = crate::votes::of_report(&ring);
    let drill = Drill::new(
        &Start { cib: &cib, now, node: local, skipped: &arguments.skip, votes: votes.as_ref() },
        hosts,
    )?;
    let report = drill.judge(&asker.answers(&drill), &live_cib()?);
    for (node, cause) in asker.store(&members, &report, acl::is_enabled(&cib, now))? {
        eprintln!("{} drill: failed to store the result on {node}: {cause}", program::name());
    }
    Ok(report)
}

fn live_cib() -> Result<Document, String> {
    let failed = |error: &dyn std::fmt::Display| format!("failed to read the CIB: {error}");
    let cib = Cib::connect(&Place::from_environment(), "drill").and_then(|mut cib| cib.query());
    let mut cib = with_schema(cib.map_err(|error| failed(&error))?);
    schema::upgrade(&mut cib).map_err(|error| failed(&error))?;
    Ok(cib)
}
