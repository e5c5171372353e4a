//! `status`: the health of the cluster on one screen, for people and for monitoring.

mod collect;
mod screen;

use std::io::{self, IsTerminal, Write};
use std::ops::RangeInclusive;
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

use clap::Args;
use cluster_policy::health::{Assessment, Health, assess};
use crossterm::terminal::{self, Clear, ClearType};
use crossterm::{cursor, queue};
use policy_engine::lint::Suppression;

pub(crate) use self::collect::live_facts_with;
use self::screen::Size;
use crate::arguments::{StateDirectory, duration_in};

/// Options of `status`.
#[derive(Debug, Clone, Args)]
pub struct Arguments {
    /// A CIB, policy file or report to assess instead of the running cluster; `-` is standard input
    #[arg(conflicts_with = "state")]
    file: Option<PathBuf>,
    /// List all findings, even if they do not fit on one screen
    #[arg(long, short)]
    all: bool,
    /// Accept a finding about the configuration, besides those that the CIB suppresses
    #[arg(long, value_name = "CODE:SUBJECT")]
    suppress: Vec<Suppression>,
    /// Print the assessment with all findings as one line of JSON
    #[arg(long)]
    json: bool,
    /// Repeat the check until interrupted; without a terminal, print only when the result changes
    #[arg(long, short)]
    watch: bool,
    /// Time between two checks of --watch
    #[arg(long, value_name = "DURATION", default_value = "2s", value_parser = duration_in(TIMES), requires = "watch")]
    interval: Duration,
    /// Time to wait for the node's daemons
    #[arg(long, value_name = "DURATION", default_value = "8s", value_parser = duration_in(TIMES))]
    timeout: Duration,
    /// The node is meant to run without a resource manager
    #[arg(long, conflicts_with = "file")]
    messaging_only: bool,
    /// The node's corosync.conf, or its directory
    #[arg(long, value_name = "PATH", default_value = "/etc/corosync", conflicts_with = "file")]
    config: PathBuf,
    #[command(flatten)]
    state: StateDirectory,
}

const TIMES: RangeInclusive<Duration> = Duration::from_millis(100)..=Duration::from_secs(86_400);

/// The exit status for a wrong command line. Monitoring would read the usual 2 as an outage.
pub const USAGE: u8 = Health::Unknown as u8;

/// Prints the status. The exit status is that of a monitoring plugin.
pub fn run(arguments: &Arguments) -> ExitCode {
    let mut previous = None;
    loop {
        let assessment = assess(&collect::facts(arguments));
        let code = ExitCode::from(assessment.health as u8);
        match print(arguments, &assessment, previous.as_ref()) {
            Ok(()) if arguments.watch => previous = Some(assessment),
            Ok(()) => return code,
            Err(error) if error.kind() == io::ErrorKind::BrokenPipe => return code,
            Err(error) => {
                let program = cluster_configuration::program::name();
                eprintln!("{program} status: failed to write the result: {error}");
                return ExitCode::from(Health::Unknown as u8);
            }
        }
        std::thread::sleep(arguments.interval);
    }
}

fn print(
    arguments: &Arguments,
    assessment: &Assessment,
    previous: Option<&Assessment>,
) -> io::Result<()> {
    let is_screen = io::stdout().is_terminal() && !arguments.json;
    if previous == Some(assessment) && !is_screen {
        return Ok(());
    }
    if arguments.json {
        return writeln!(io::stdout(), "{}", serde_json::to_string(assessment)?);
    }
    let window = is_screen.then(terminal::size).and_then(Result::ok);
    let mut size = window.map_or(Size::DEFAULT, |(columns, rows)| Size::of(columns, rows));
    if arguments.all {
        size.rows = usize::MAX;
    }
    if arguments.watch && is_screen {
        queue!(io::stdout(), cursor::MoveTo(0, 0), Clear(ClearType::FromCursorDown))?;
    } else if previous.is_some() {
        writeln!(io::stdout())?;
    }
    // This stream drops the colours without a terminal, or with NO_COLOR.
    let mut out = anstream::stdout().lock();
    out.write_all(screen::render(assessment, size).as_bytes())?;
    out.flush()
}
