//! The supervisor's part where sbd runs. sbd feeds the watchdog and checks the node's health; the node waits for it
//! at the start.

use std::io;
use std::sync::mpsc::Receiver;
use std::time::{Duration, Instant};

use cluster_client::supervisor::Supervisor;
use cluster_configuration::sbd::{Sbd, StartSync};
use cluster_types::log;
use rustix::process::{Pid, Signal, kill_process};

use super::{News, failed_start};
use crate::wiring::NodeSettings;

/// How long to wait for a ping that has to come. Less than systemd's start timeout.
const REQUIRED_PING: Duration = Duration::from_secs(60);
/// The same for a ping that may come. sbd restarts its watcher within 5 s, and that tries every second.
const OPTIONAL_PING: Duration = Duration::from_secs(10);
const POLL: Duration = Duration::from_millis(50);

/// Waits until sbd has pinged the node, so that no resource starts before sbd watches it.
///
/// # Errors
/// If a required ping does not come, or if a subsystem exits or the node is stopped meanwhile.
pub fn await_ping(sbd: &Sbd, node: &NodeSettings, news: &Receiver<News>) -> io::Result<()> {
    let limit = match sbd.start_sync() {
        StartSync::Required => REQUIRED_PING,
        StartSync::Optional => OPTIONAL_PING,
        StartSync::Off => return Ok(()),
    };
    let deadline = Instant::now() + limit;
    while Instant::now() < deadline {
        let state = Supervisor::connect(&node.ipc, "supervisor").and_then(|mut own| own.state());
        if state.is_ok_and(|(state, _)| state != "wait_for_ping") {
            return Ok(());
        }
        match news.recv_timeout(POLL) {
            Ok(News::Ended(subsystem, ending)) => return Err(failed_start(subsystem, ending)),
            Ok(News::Stop | News::Abort) => return Err(io::ErrorKind::Interrupted.into()),
            _ => {}
        }
    }
    let text = format!("sbd has not contacted this node within {} s", limit.as_secs());
    if sbd.start_sync() == StartSync::Required {
        return Err(io::Error::other(format!("{text}, and SBD_SYNC_RESOURCE_STARTUP is set")));
    }
    log::warn!("supervisor: {text}; starting without SBD_SYNC_RESOURCE_STARTUP");
    Ok(())
}

/// Kills sbd, so that its watchdog resets the host.
pub(super) fn kill(sbd: &Sbd) {
    let pid = sbd.pid().and_then(|pid| Pid::from_raw(pid.try_into().ok()?));
    if let Some(Err(error)) = pid.map(|pid| kill_process(pid, Signal::KILL)) {
        log::error!("supervisor: failed to kill sbd: {error}");
    }
}
