//! Starts and stops a new node: as systemd units, or else as background processes.

use std::ffi::OsStr;
use std::fs::File;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use cluster_client::{Cluster, NodeState, Status};
use cluster_configuration::orders::{Order, give};
use cluster_configuration::program;
use cluster_ipc::Place;
use cluster_messaging::report_socket::look;

use super::files::at;
use super::host::Host;
use super::wait_for;
use crate::install::{MESSAGING_UNIT, REMOTE_UNIT, UNIT, systemd};

/// For messaging to start or to stop.
const MESSAGING_TIMEOUT: Duration = Duration::from_secs(90);
/// For the DC to accept the node, which it does only between transitions.
const ONLINE_TIMEOUT: Duration = Duration::from_secs(300);

/// Whether the units can be started.
pub(super) fn check(host: &Host) -> Result<(), String> {
    if !host.has_systemd {
        return Ok(());
    }
    if systemd::run(&["cat", UNIT, MESSAGING_UNIT]).is_err() {
        let program = program::name();
        return Err(format!("the systemd units are missing; run `{program} install` first"));
    }
    if systemd::runs(REMOTE_UNIT) {
        return Err(format!("this host is a remote node; stop and disable {REMOTE_UNIT} first"));
    }
    Ok(())
}

/// Starts membership and quorum, unless they run. No resource can start yet.
pub(super) fn start_messaging(host: &Host) -> Result<(), String> {
    if look(&host.state).is_ok() {
        return Ok(());
    }
    let mut process = start(host, MESSAGING_UNIT, &["--messaging-only"])?;
    let started = wait_for(MESSAGING_TIMEOUT, || match look(&host.state) {
        Ok(_) => Some(true),
        Err(_) => has_exited(&mut process).then_some(false),
    });
    let failure = || format!("messaging did not start; see {}", log_of(host));
    started.filter(|started| *started).map(drop).ok_or_else(failure)
}

pub(super) fn stop_messaging(host: &Host) -> Result<(), String> {
    if host.has_systemd {
        return systemd::run(&["stop", MESSAGING_UNIT]).map_err(|error| error.to_string());
    }
    // It fails if messaging does not run, and may get no answer if it does.
    let _ = give(&host.state, &Order::ShutDown);
    let lock = File::open(host.state.join("messaging.lock")).ok();
    let has_ended = || lock.as_ref().is_none_or(|lock| lock.try_lock_shared().is_ok());
    wait_for(MESSAGING_TIMEOUT, || has_ended().then_some(()))
        .ok_or_else(|| format!("messaging did not stop; see {}", log_of(host)))
}

/// Makes the node start at boot.
pub(super) fn enable(host: &Host) -> Result<(), String> {
    if !host.has_systemd {
        let program = program::name();
        eprintln!("Warning: without systemd, start the node after each boot with `{program} run`");
        return Ok(());
    }
    systemd::run(&["enable", UNIT]).map_err(|error| error.to_string())
}

/// Starts the resource manager, and waits until the node is online in a partition with quorum.
pub(super) fn start_node(host: &Host, name: &str) -> Result<Status, String> {
    let cluster =
        Cluster::at(host.ipc_directory.clone().map_or(Place::Namespace, Place::Directory));
    let mut process = if cluster.status().is_ok() { None } else { start(host, UNIT, &[])? };
    let is_online = |status: &Status| {
        status.has_quorum() && status.node(name).is_some_and(|node| node.state == NodeState::Online)
    };
    let online = wait_for(ONLINE_TIMEOUT, || match cluster.wait_until(ONLINE_TIMEOUT, is_online) {
        Ok(status) => Some(Some(status)),
        Err(_) => has_exited(&mut process).then_some(None),
    });
    online.flatten().ok_or_else(|| {
        let (program, log) = (program::name(), log_of(host));
        format!("node {name} is configured, but is not online; see `{program} status` and {log}")
    })
}

/// Returns the process, if it is not systemd's.
fn start(host: &Host, unit: &str, options: &[&str]) -> Result<Option<Child>, String> {
    if host.has_systemd {
        let started = systemd::run(&["start", unit]);
        return started.map(|()| None).map_err(|error| format!("{error}; see {}", log_of(host)));
    }
    let log = log_file(host);
    let mut words: Vec<&OsStr> = ["run", "--name", &host.node].map(OsStr::new).into();
    let paths = [("--config", &host.directory), ("--state", &host.state), ("--log-file", &log)];
    let ipc = host.ipc_directory.as_ref().map(|path| ("--ipc-directory", path));
    words.extend(
        paths.into_iter().chain(ipc).flat_map(|(flag, path)| [flag.as_ref(), path.as_os_str()]),
    );
    words.extend(options.iter().map(OsStr::new));
    detach(&words, &log).map(Some)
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
pub(super) fn detach(words: &[&OsStr], log: &Path) -> Result<Child, String> {
    let errors = File::options().create(true).append(true).open(log).map_err(at(log))?;
    let program = own_path()?;
    let mut command = Command::new(&program);
    command.args(words).current_dir("/").process_group(0);
    command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(errors).spawn().map_err(at(&program))
}

pub(super) fn own_path() -> Result<PathBuf, String> {
    std::env::current_exe().map_err(|error| format!("cannot find this program's file: {error}"))
}
