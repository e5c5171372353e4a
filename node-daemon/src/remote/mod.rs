//! A Pacemaker Remote node: it runs resources for a cluster without being a ring member.
//!
//! [`node`] is the state machine: cluster nodes control the executor, local clients are proxied to the cluster through
//! them, and a shutdown waits until the cluster has stopped this node's resources. Its `driver` runs it on sockets and
//! processes. In a container it may be PID 1 (`first_process`).

mod arguments;
mod first_process;
mod sbd;
pub use cluster_subsystems::remote_node as node;

pub use arguments::RemoteArguments;

use std::ffi::OsString;
use std::io;
use std::process::ExitCode;

use clap::{CommandFactory, Parser};
use cluster_admin::preflight::{Environment, Findings, variables};
use cluster_ipc::Place;
use cluster_node::wiring::subsystems::{alert_user, journal};
use cluster_subsystems::executor::RealExecutor;
use cluster_subsystems::transport::clock::Clock;
use cluster_subsystems::transport::make_private;
use cpg::configuration::Facility;
use lrm::driver::DriverConfig;

use self::node::driver::{Driver, Settings};
use crate::logging::{self, Given};
use crate::memory::{self, Hold};
use crate::signals::{StopSignals, survive_diagnostic_signals};

/// The link name under which the program is this daemon; older configurations have underscores.
pub const LINK_NAMES: [&str; 2] = ["pacemaker-remoted", "pacemaker_remoted"];

#[derive(Debug, Parser)]
#[command(version, disable_version_flag = true)]
#[command(about = "Run this host as a Pacemaker Remote node")]
struct Called {
    /// Print version
    #[arg(short = '$', long, action = clap::ArgAction::Version)]
    version: Option<bool>,
    #[command(flatten)]
    arguments: RemoteArguments,
}

/// The options of `pacemaker-remoted`.
pub fn command() -> clap::Command {
    Called::command()
}

/// Entry point when the binary is invoked as `pacemaker-remoted`.
pub fn main_as_daemon(args: &[OsString]) -> ExitCode {
    run(&Called::parse_from(args).arguments)
}

/// Runs the remote node until it is shut down.
pub fn run(arguments: &RemoteArguments) -> ExitCode {
    survive_diagnostic_signals();
    if first_process::is_first() {
        return first_process::run().unwrap_or_else(|error| {
            eprintln!("pacemaker-remoted: {error}");
            ExitCode::from(71)
        });
    }
    let environment = Environment::of_process();
    let held = memory::hold(Hold::Program);
    if let Err(error) = start_log(arguments, &environment) {
        eprintln!("pacemaker-remoted: {error}");
        return ExitCode::from(74);
    }
    memory::tell(held, true);
    let mut findings = Findings::default();
    variables::check(&environment, variables::Daemon::Remote, &mut findings);
    findings.warnings().iter().for_each(|warning| log::warn!("{warning}"));
    let ended = serve(arguments);
    let code = match ended {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            log::error!("remote: exiting after an error: {error}");
            let in_use = error.kind() == io::ErrorKind::AddrInUse;
            ExitCode::from(if in_use { crate::supervisor::FATAL } else { 1 })
        }
    };
    logging::flush();
    code
}

fn serve(arguments: &RemoteArguments) -> io::Result<()> {
    let key = arguments.read_key().map_err(io::Error::other)?;
    let clock = Clock::start();

    make_private(&arguments.state)?;
    let place = arguments.place();
    let scratch = match &place {
        Place::Namespace => "/run/resource-agents".into(),
        Place::Directory(_) => arguments.state.join("agents"),
    };
    let mut environment = arguments.environment();
    if place != Place::Namespace {
        environment.push(("HA_RSCTMP".to_owned(), Some(scratch.clone().into_os_string())));
    }
    let config = DriverConfig {
        paths: lrm::driver::AgentPaths::below(arguments.ocf_root.clone()),
        environment,
        journal: Some(journal(&arguments.state, &place)),
        agent_directory: Some(scratch),
        secrets: Some(arguments.state.join("secrets")),
        alert_user: alert_user(),
        ..DriverConfig::default()
    };
    let local = RealExecutor::new(config, clock.began())?.with_unit_gate(place == Place::Namespace);
    let start_state = arguments.start_state.clone().filter(|state| state != "default");
    let settings = Settings {
        key,
        place,
        address: arguments.address,
        port: arguments.port,
        start_state,
        clock: Box::new(move || clock.now()),
        watchdog_timeout: sbd::watchdog_timeout,
    };
    let driver = Driver::new(local, settings)?;
    let waker = driver.stopper()?;
    StopSignals::catch()?.forward(move || {
        if let Err(error) = waker.wake() {
            log::error!("remote: failed to wake the event loop for shutdown: {error}");
        }
    })?;
    driver.run()
}

fn start_log(arguments: &RemoteArguments, environment: &Environment) -> io::Result<()> {
    let facility = environment.get("PCMK_logfacility");
    let given = Given {
        level: arguments.level(),
        file: arguments.log_file().map(Into::into),
        facility: facility.and_then(Facility::from_name),
    };
    logging::start(given, "remote", None)?;
    let (state, to_syslog) = (arguments.state.clone(), facility != Some("none"));
    logging::configure_remote(&state, to_syslog);
    logging::on_hangup(move || logging::configure_remote(&state, to_syslog))
}
