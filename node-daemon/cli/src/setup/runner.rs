//! Starts and stops a new node: as systemd units, or else as background processes.

use std::ffi::OsStr;
use std::fs::File;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use cluster_admin::files::at;
use cluster_admin::systemd;
use cluster_admin::systemd::{MESSAGING_UNIT, REMOTE_UNIT, UNIT};
use cluster_client::control::{Control, Order};
use cluster_client::{Cluster, NodeState, Status};
use cluster_ipc::Place;

use super::host::Host;
use super::{Error, Event, FileError, wait_for};

/// For messaging to start or to stop.
const MESSAGING_TIMEOUT: Duration = Duration::from_secs(90);
/// For the DC to accept the node, which it does only between transitions.
const ONLINE_TIMEOUT: Duration = Duration::from_secs(300);

/// Whether the units can be started.
pub(crate) fn check(host: &Host) -> Result<(), Error> {
    if !host.has_systemd {
        return Ok(());
    }
    if systemd::run(&["cat", UNIT, MESSAGING_UNIT]).is_err() {
        return Err(Error::NotInstalled);
    }
    if systemd::runs(REMOTE_UNIT) {
        return Err(Error::RemoteNode);
    }
    Ok(())
}

/// Starts membership and quorum, unless they run. No resource can start yet.
pub(crate) fn start_messaging(host: &Host) -> Result<(), Error> {
    if Control::at(&host.state).status().is_ok() {
        return Ok(());
    }
    let mut process = start(host, MESSAGING_UNIT, &["--messaging-only"])?;
    let started = wait_for(MESSAGING_TIMEOUT, || match Control::at(&host.state).status() {
        Ok(_) => Some(true),
        Err(_) => has_exited(&mut process).then_some(false),
    });
    let failure = || Error::NotStarted { log: log_of(host) };
    started.filter(|started| *started).map(drop).ok_or_else(failure)
}

pub(crate) fn stop_messaging(host: &Host) -> Result<(), Error> {
    if host.has_systemd {
        return systemd::run(&["stop", MESSAGING_UNIT]).map_err(Error::Systemd);
    }
    // It fails if messaging does not run, and may get no answer if it does.
    let _ = Control::at(&host.state).order(&Order::ShutDown);
    let lock = File::open(host.state.join("messaging.lock")).ok();
    let is_stopped = || lock.as_ref().is_none_or(|lock| lock.try_lock_shared().is_ok());
    wait_for(MESSAGING_TIMEOUT, || is_stopped().then_some(()))
        .ok_or_else(|| Error::NotStopped { log: log_of(host) })
}

/// Makes the node start at boot.
pub(crate) fn enable(host: &Host, report: &mut dyn FnMut(Event)) -> Result<(), Error> {
    if !host.has_systemd {
        report(Event::NoSystemd);
        return Ok(());
    }
    systemd::run(&["enable", MESSAGING_UNIT, UNIT]).map_err(Error::Systemd)
}

pub(crate) fn place(host: &Host) -> Place {
    host.ipc_directory.clone().map_or(Place::Namespace, Place::Directory)
}

/// Starts the resource manager, and waits until the node is online in a partition with quorum.
pub(crate) fn start_node(host: &Host, name: &str) -> Result<Status, Error> {
    let cluster = Cluster::at(place(host));
    let mut process = if cluster.status().is_ok() { None } else { start(host, UNIT, &[])? };
    let is_online = |status: &Status| {
        status.has_quorum() && status.node(name).is_some_and(|node| node.state == NodeState::Online)
    };
    let online = wait_for(ONLINE_TIMEOUT, || match cluster.wait_until(ONLINE_TIMEOUT, is_online) {
        Ok(status) => Some(Some(status)),
        Err(_) => has_exited(&mut process).then_some(None),
    });
    online.flatten().ok_or_else(|| Error::NotOnline { node: name.to_owned(), log: log_of(host) })
}

/// Returns the process, if it is not systemd's.
fn start(host: &Host, unit: &str, options: &[&str]) -> Result<Option<Child>, Error> {
    if host.has_systemd {
        let started = systemd::run(&["start", unit]);
        return started.map(|()| None).map_err(Error::Systemd);
    }
    let log = log_file(host);
    let mut arguments: Vec<&OsStr> = ["run", "--name", &host.node].map(OsStr::new).into();
    let paths = [("--config", &host.directory), ("--state", &host.state), ("--log-file", &log)];
    let ipc = host.ipc_directory.as_ref().map(|path| ("--ipc-directory", path));
    arguments.extend(
        paths.into_iter().chain(ipc).flat_map(|(flag, path)| [flag.as_ref(), path.as_os_str()]),
    );
    arguments.extend(options.iter().map(OsStr::new));
    Ok(Some(detach(&arguments, &log)?))
}

fn has_exited(process: &mut Option<Child>) -> bool {
    process.as_mut().is_some_and(|child| !matches!(child.try_wait(), Ok(None)))
}

fn log_file(host: &Host) -> PathBuf {
    host.state.join("node.log")
}

fn log_of(host: &Host) -> String {
    match host.has_systemd {
        true => "`journalctl -u 'understudy*'`".to_owned(),
        false => log_file(host).display().to_string(),
    }
}

/// Runs this program in the background, out of reach of the terminal's signals.
pub(crate) fn detach(arguments: &[&OsStr], log: &Path) -> Result<Child, FileError> {
    let errors = File::options().create(true).append(true).open(log).map_err(at(log))?;
    let program = own_path()?;
    let mut command = Command::new(&program);
    command.args(arguments).current_dir("/").process_group(0);
    command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(errors).spawn().map_err(at(&program))
}

pub(crate) fn own_path() -> Result<PathBuf, FileError> {
    std::env::current_exe().map_err(at(Path::new("/proc/self/exe")))
}
