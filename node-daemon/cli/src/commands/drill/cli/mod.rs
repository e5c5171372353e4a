//! `drill`: checks whether failover would work, without moving anything.

mod text;

use std::io::{self, Write};
use std::process::ExitCode;
use std::time::Duration;

use clap::Args;
use cluster_configuration::{command_name, program};
use cluster_policy::drill::{Report, Verdict};
use understudy_policy::change::{ChangeArguments, Failure, Kind};

use crate::arguments::{StateDirectory, duration_in};
use crate::commands::drill;
use crate::commands::drill::{Event, Options};
use crate::commands::roll::cli::prove_fencing;

/// Options of `drill`.
#[derive(Debug, Clone, Args)]
#[command(
    mut_arg("json", |it| it.help("Print the result as JSON")),
    mut_arg("dry_run", |it| it.requires("fence").help("With --fence: show the tests, and run none"))
)]
pub struct Arguments {
    #[command(flatten)]
    change: ChangeArguments,
    /// Print the result of the last drill instead of running one
    #[arg(long, conflicts_with_all = ["skip", "timeout"])]
    last: bool,
    /// Do not check this primitive, and report it as unknown; may be repeated
    #[arg(long, value_name = "RESOURCE")]
    skip: Vec<String>,
    /// Time that one run of an agent may take, instead of the configured timeouts
    #[arg(long, value_name = "DURATION", value_parser = duration_in(Duration::from_secs(1)..=Duration::from_secs(120)))]
    timeout: Option<Duration>,
    /// Prove fencing: drain one node after the other, and really fence it by each device and by its watchdog
    #[arg(long, conflicts_with_all = ["last", "skip", "timeout"])]
    fence: bool,
    /// With --fence: test only these nodes
    #[arg(long, value_name = "NODE", value_delimiter = ',', requires = "fence")]
    node: Vec<String>,
    /// With --fence: let these resources be down while a node is drained
    #[arg(long, value_name = "RESOURCE", value_delimiter = ',', requires = "fence")]
    allow_stop: Vec<String>,
    /// With --fence: do not ask for confirmation
    #[arg(long, short, requires = "fence")]
    yes: bool,
    #[command(flatten)]
    state: StateDirectory,
}

/// The exit status if there is no result.
const NO_RESULT: u8 = crate::commands::status::cli::USAGE;

/// Prints the result. The exit status is that of a monitoring plugin.
pub fn run(arguments: &Arguments) -> ExitCode {
    let Arguments { ref state, ref skip, timeout, .. } = *arguments;
    if arguments.fence {
        let Arguments { node, allow_stop, yes, change, .. } = arguments;
        return change.run(command_name!("drill"), |out| {
            let result = prove_fencing(state, node, allow_stop, *yes, out);
            let is_refused = result.as_ref().is_err_and(|it| it.kind == Some(Kind::Refused));
            if !is_refused && !change.dry_run {
                // `status` shows the stored result. After a failed test, the cluster may be unable to answer.
                let _ = drill::drill(&Options { state, skip, timeout }, &mut drop);
            }
            result.map_err(|it| Failure { status: if is_refused { NO_RESULT } else { 2 }, ..it })
        });
    }
    let warn = |text: String| eprintln!("{} drill: {text}", program::name());
    let report = match arguments.last {
        true => drill::last(state),
        false => drill::drill(&Options { state, skip, timeout }, &mut |event| {
            let Event::ResultNotStored { node, reason } = event;
            warn(format!("failed to store the result on {node}: {reason}"));
        }),
    };
    let Ok(report) = report.inspect_err(|error| warn(error.to_string())) else {
        return ExitCode::from(NO_RESULT);
    };
    ExitCode::from(match (print(&report, arguments.change.json), report.verdict) {
        (Err(error), _) if error.kind() != io::ErrorKind::BrokenPipe => {
            warn(format!("failed to write the result: {error}"));
            NO_RESULT
        }
        (_, Verdict::Ok | Verdict::Unknown) => 0,
        (_, Verdict::AtRisk) => 1,
        (_, Verdict::WouldFail | Verdict::CannotFence) => 2,
    })
}

/// The hidden subcommand: reads a job from standard input, and prints its answer.
pub fn check() -> ExitCode {
    let served = drill::inspect::serve(io::stdin()).and_then(|it| io::stdout().write_all(&it));
    // The error may quote a secret, and the executor would log it.
    served.map_or(ExitCode::FAILURE, |()| ExitCode::SUCCESS)
}

fn print(report: &Report, as_json: bool) -> io::Result<()> {
    let text = if as_json { serde_json::to_string(report)? } else { text::render(report) };
    writeln!(io::stdout(), "{text}")
}
