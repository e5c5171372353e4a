//! The supervisor: it starts and monitors a node's subsystems, restarts them when they fail, and shuts them down
//! cleanly.

mod arguments;
mod children;
mod heartbeat;
mod processes;
mod restarts;
mod ring_alone;

pub use arguments::{PlaceArguments, RunArguments, RunCommand, SubsystemArguments};

pub use cluster_node::supervisor::{DISCONNECTED, FATAL, ORDER, PANIC};

use std::ffi::CString;
use std::io;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use cluster_admin::preflight;
use cluster_admin::preflight::Environment;
use cluster_configuration::NodeSettings;
use cluster_configuration::sbd::Sbd;
use cluster_configuration::settings::Places;
use cluster_ipc::Place;
use cluster_messages::SubsystemId;
use cluster_node::supervisor::threads::{self, Threads};
use cluster_node::supervisor::watchdog::{self, ResetTimer};
use cluster_node::supervisor::{
    News, boot_mark, failed_start, instance, sbd, send_news, status, stop_envelope, take_down,
    wait_limit,
};

use crate::logging;
use crate::memory::{self, Hold};
use crate::signals::{StopSignals, survive_diagnostic_signals};

/// The variable that passes [`NodeSettings::resolved_names`] to the subsystems, so that their restart needs no DNS.
const ADDRESSES: &str = "UNDERSTUDY_RESOLVED_NAMES";

/// Tells the service manager, if there is one, how things are.
fn notify(state: &str) {
    if let Err(error) = cluster_configuration::service_manager::notify(state) {
        log::warn!("supervisor: failed to notify systemd: {error}");
    }
}

/// Runs a node until it is shut down.
pub fn run(arguments: &RunArguments) -> ExitCode {
    run_command(&RunCommand { arguments: arguments.clone(), wait_for_node: false })
}

/// The same with all options of the command line.
pub fn run_command(command: &RunCommand) -> ExitCode {
    survive_diagnostic_signals();
    take_name();
    let arguments = &command.arguments;
    let is_all = arguments.single_process || arguments.messaging_only;
    let held = memory::hold(if is_all { Hold::Program } else { Hold::Used });
    if let Err(error) = start_log(&arguments.places, None) {
        eprintln!("{}: {error}", cluster_configuration::program::name());
        return ExitCode::from(74);
    }
    memory::tell(held, is_all);
    let code = run_logged(command);
    logging::flush();
    code
}

/// Starts the log as the command line says.
fn start_log(places: &PlaceArguments, subsystem: Option<&str>) -> io::Result<()> {
    logging::start(
        places.given_for_log(),
        places.name.as_deref().unwrap_or("understudy"),
        subsystem,
    )
}

/// The configuration, with the log following it. `addresses` are those that the supervisor has resolved.
fn read_settings(places: &Places, addresses: Option<&str>) -> Result<NodeSettings, String> {
    let quick = addresses.and_then(|known| NodeSettings::read_resolved(places, known).ok());
    let node = quick.map_or_else(|| NodeSettings::read_when_ready(places), Ok);
    let node = node.map_err(|error| preflight::with_next_step(&error))?;
    logging::add_detail(&node);
    logging::configure_at_start(&node.cluster().logging);
    Ok(node)
}

fn run_logged(command: &RunCommand) -> ExitCode {
    let arguments = &command.arguments;
    let places = &arguments.places.places();
    let node = match read_settings(places, None) {
        Ok(node) => node,
        Err(error) => {
            log::error!("{error}");
            return ExitCode::from(78);
        }
    };
    let check =
        if arguments.messaging_only { preflight::check_messaging } else { preflight::check_start };
    let findings = check(&node, &Environment::of_process());
    findings.warnings().iter().for_each(|warning| log::warn!("{warning}"));
    findings.errors().iter().for_each(|error| log::error!("{error}"));
    if !findings.errors().is_empty() {
        return ExitCode::from(78);
    }
    let ended = if arguments.messaging_only {
        ring_alone::run(&node, command.wait_for_node)
    } else {
        cluster_configuration::dialect::initialize(&node.state);
        run_node(node.clone(), arguments)
    };
    match ended {
        Ok(code) => {
            if code == PANIC {
                take_down(&node);
            }
            ExitCode::from(code)
        }
        Err(error) if error.kind() == io::ErrorKind::Interrupted => {
            log::info!("supervisor: stopped during the start");
            ExitCode::SUCCESS
        }
        Err(error) => {
            log::error!("supervisor: exiting after an error: {error}");
            // Starting it again would not help.
            let for_good = [io::ErrorKind::AddrInUse, io::ErrorKind::Unsupported];
            ExitCode::from(if for_good.contains(&error.kind()) { FATAL } else { 1 })
        }
    }
}

/// Runs all subsystems, with sbd's watchdog as theirs where sbd is in use.
fn run_node(mut node: NodeSettings, arguments: &RunArguments) -> io::Result<u8> {
    let mut places = arguments.places.clone();
    let sbd = Sbd::in_use(&node.ipc);
    if let Some(sbd) = &sbd {
        if sbd.pid().is_none() {
            let text =
                "sbd is enabled but does not run; start the node with systemctl, which starts sbd";
            return Err(io::Error::new(io::ErrorKind::Unsupported, text));
        }
        let watchdog = sbd.watchdog();
        places.watchdog = Some(watchdog.device.clone());
        places.watchdog_timeout = watchdog.timeout;
        node.watchdog = Some(watchdog);
        let timer = ResetTimer::of(&node);
        if !boot_mark(&node).is_set() {
            timer.cancel();
        }
        timer.enforce(&node, sbd)?;
    }
    if arguments.single_process {
        run_threads(&node, sbd.as_ref())
    } else {
        processes::run(&node, &places, sbd.as_ref())
    }
}

/// Runs all subsystems in this process. If one fails, the process exits and the service manager restarts it.
fn run_threads(node: &NodeSettings, sbd: Option<&Sbd>) -> io::Result<u8> {
    let _instance = threads::claim(&node.state)?;
    let signals = StopSignals::catch()?;
    let threads = Threads::start(node, sbd)?;
    let news = threads.news();
    signals.forward(move || {
        log::info!("Node was shut down by a signal");
        send_news(&news, News::Stop);
    })?;
    let follows = node.clone();
    logging::on_hangup(move || logging::follow(&follows))?;
    notify("READY=1");
    let code = threads.run().map_or_else(|failure| failure.status, |()| 0);
    notify("STOPPING=1");
    Ok(code)
}

/// Runs one subsystem of a node.
pub fn run_subsystem(arguments: &SubsystemArguments) -> ExitCode {
    let Some(subsystem) = SubsystemId::from_name(&arguments.subsystem) else {
        eprintln!("node-daemon: unknown subsystem '{}'", arguments.subsystem);
        return ExitCode::from(64);
    };
    survive_diagnostic_signals();
    take_name();
    let places = arguments.places.places();
    let is_first = subsystem == SubsystemId::Messaging;
    let held = memory::hold(if is_first { Hold::Program } else { Hold::Used });
    if let Err(error) = start_log(&arguments.places, Some(&arguments.subsystem)) {
        eprintln!("node-daemon: {error}");
        return ExitCode::from(74);
    }
    memory::tell(held, is_first);
    let code = run_subsystem_logged(subsystem, arguments, &places);
    logging::flush();
    code
}

/// Has the system list this process under the name that it was given, as it does with one started by its path.
fn take_name() {
    let own = std::env::args_os().next().map(PathBuf::from);
    let name = own.as_deref().and_then(Path::file_name).map(|name| name.as_encoded_bytes());
    if let Some(name) = name.and_then(|name| CString::new(name).ok())
        && let Err(error) = rustix::thread::set_name(&name)
    {
        eprintln!("node-daemon: {error}");
    }
}

fn run_subsystem_logged(
    subsystem: SubsystemId,
    arguments: &SubsystemArguments,
    places: &Places,
) -> ExitCode {
    let addresses = std::env::var(ADDRESSES).ok().filter(|_| subsystem != SubsystemId::Messaging);
    let ended =
        read_settings(places, addresses.as_deref()).map_err(io::Error::other).and_then(|node| {
            if let Some(sbd) = node.watchdog.as_ref().and_then(|_| Sbd::in_use(&node.ipc)) {
                ResetTimer::of(&node).enforce(&node, &sbd)?;
            }
            processes::run_one(subsystem, &node, arguments.supervisor)
        });
    let status = match ended {
        Ok(ending) => status(ending),
        Err(error) => {
            log::error!("{subsystem}: exiting after an error: {error}");
            1
        }
    };
    let place = places.ipc_directory.clone().map_or(Place::Namespace, Place::Directory);
    let runtime = cluster_configuration::directories::runtime(&places.state, &place);
    let is_orphan = arguments.supervisor != Some(std::os::unix::process::parent_id());
    children::write_status(&places.state, &runtime, is_orphan, subsystem, status);
    ExitCode::from(status)
}
