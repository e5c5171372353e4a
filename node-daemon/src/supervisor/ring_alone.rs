//! Messaging as a daemon of its own, which is corosync's part: ring, votes, and services for other programs. The
//! rest of a node can attach to it, and stop again while it goes on.

use std::io::{self, Read};
use std::os::unix::net::UnixStream;
use std::sync::mpsc::{Receiver, channel};
use std::thread;
use std::time::Duration;

use cluster_configuration::NodeSettings;
use cluster_configuration::sbd::Sbd;
use cluster_messages::SubsystemId;
use cluster_node::wiring::priority;
use cluster_subsystems::messaging::driver::{RingLoop, SupervisorRequest};
use cluster_subsystems::transport::clock::Clock;
use cluster_subsystems::transport::{Mail, Mailboxes, socket};
use rustix::process::{Signal, kill_process};

use super::instance::{self, Instance};
use super::{PANIC, boot_mark, children, notify, status, stop_envelope};
use crate::logging;
use crate::signals::StopSignals;

/// How often to check whether the supervisor has exited.
const POLL: Duration = Duration::from_millis(20);

/// Runs messaging until it is stopped. With `wait_for_node`, a node that runs its own messaging is no error.
pub(super) fn run(node: &NodeSettings, wait_for_node: bool) -> io::Result<u8> {
    cluster_subsystems::transport::make_private(&node.state)?;
    let instance = Instance::claim_messaging(&node.state)?;
    if let Ok(other) = UnixStream::connect(socket::socket(&node.state)) {
        if !wait_for_node {
            return Err(instance::in_use(&node.state));
        }
        outlast(other);
    }
    instance.wait_for_subsystems(&node.state)?;
    let is_diskless = || Sbd::in_use(&node.ipc).is_some_and(|sbd| sbd.disks().is_empty());
    let was_diskless = is_diskless();
    let code = serve(node)?;
    let runtime = cluster_configuration::directories::runtime(&node.state, &node.ipc);
    children::write_status(&node.state, &runtime, true, SubsystemId::Messaging, code);
    // systemd stops sbd together with this unit, and sbd then disarms the watchdog on which the other nodes rely.
    if code == 0 && (was_diskless || is_diskless()) && boot_mark(node).is_set() {
        log::error!("messaging: stopped without a clean shutdown of the resources; self-fencing");
        return Ok(PANIC);
    }
    Ok(code)
}

/// Blocks until the messaging at the other end exits.
fn outlast(mut other: UnixStream) {
    log::info!("messaging: the running node has its own messaging; taking over when that exits");
    notify("READY=1");
    // It sends nothing on a connection that has not named a subsystem.
    let _ = other.read_to_end(&mut Vec::new());
}

fn serve(node: &NodeSettings) -> io::Result<u8> {
    let signals = StopSignals::catch()?;
    let ring = RingLoop::start(node, Clock::start()).map_err(io::Error::other)?;
    let ring = ring.with_checks(cluster_admin::preflight::RELOAD);
    if !ring.serves_programs() {
        let text = "failed to open the corosync IPC sockets; is corosync already running?";
        return Err(io::Error::new(io::ErrorKind::AddrInUse, text));
    }
    let mailboxes = Mailboxes::new(node.id);
    mailboxes.open_messaging(ring.mailbox());
    let (stop, stops) = channel();
    let (own, mailbox) = (node.clone(), ring.mailbox());
    thread::Builder::new().name("stop".to_owned()).spawn(move || {
        stop_supervisor(&own, &stops);
        mailbox.put(Mail::Envelope(Box::new(stop_envelope(own.id, SubsystemId::Messaging))));
    })?;
    // A second request finds nobody waiting.
    let stop = move || stop.send(()).unwrap_or_default();
    signals.forward(stop.clone())?;
    let follows = node.clone();
    logging::on_hangup(move || logging::follow(&follows))?;
    notify("READY=1");
    log::info!(
        "supervisor: node {} ({}) started messaging and quorum, without the resource manager",
        node.name,
        node.id
    );
    // The others take a node for dead that does not get to answer for the token timeout.
    priority::take(SubsystemId::Messaging, node);
    let state = node.state.clone();
    let tell = move |request| match (request, instance::supervisor(&state)) {
        (SupervisorRequest::FollowLog, Ok(supervisor)) => signal(supervisor, Signal::HUP),
        (SupervisorRequest::GiveUp, Ok(supervisor)) => signal(supervisor, Signal::TERM),
        (SupervisorRequest::FollowLog | SupervisorRequest::GiveUp, Err(_)) => {}
        (SupervisorRequest::ShutDown, _) => stop(),
    };
    let ending = ring.telling(Box::new(tell)).run(&mailboxes).map_err(io::Error::other)?;
    notify("STOPPING=1");
    Ok(status(ending))
}

/// Waits for a stop request, then shuts down the rest of the node, which needs messaging to move its resources.
fn stop_supervisor(node: &NodeSettings, stops: &Receiver<()>) {
    let _ = stops.recv();
    let Ok(supervisor) = instance::supervisor(&node.state) else { return };
    log::info!("messaging: stopping the resource manager first");
    signal(supervisor, Signal::TERM);
    while instance::supervisor(&node.state).is_ok_and(|running| running == supervisor) {
        thread::sleep(POLL);
    }
}

fn signal(supervisor: rustix::process::Pid, signal: Signal) {
    if let Err(error) = kill_process(supervisor, signal) {
        log::error!("messaging: failed to signal the supervisor: {error}");
    }
}
