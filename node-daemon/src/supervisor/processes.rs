//! Runs each subsystem in its own process, which isolates crashes.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::os::unix::net::UnixStream;
use std::path::Path;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::time::{Duration, Instant};
use std::{env, io, thread};

use cluster_configuration::NodeSettings;
use cluster_configuration::sbd::Sbd;
use cluster_ipc::Place;
use cluster_messages::{Ending, SubsystemId};
use cluster_node::wiring::event_loop::EventLoop;
use cluster_node::wiring::{attribute_snapshot, definitions, priority, subsystems};
use cluster_subsystems::messaging::driver::SupervisorRequest;
use cluster_subsystems::transport::clock::Clock;
use cluster_subsystems::transport::connection::Connection;
use cluster_subsystems::transport::{Mail, Mailboxes, socket};
use rustix::process::{Signal, kill_process};

use super::children::Children;
use super::instance::{self, Instance, Presence};
use super::restarts::{MAX_RESTARTS, Restarts};
use super::threads::start_ring;
use super::watchdog::{self, Guard};
use super::{
    DISCONNECTED, FATAL, News, ORDER, PANIC, PlaceArguments, boot_mark, failed_start, heartbeat,
    notify, sbd, send_news, stop_envelope, wait_limit,
};
use crate::logging;
use crate::signals::StopSignals;

/// How long a subsystem may take to begin.
const BEGIN: Duration = Duration::from_secs(10);

/// Subsystems that start together, before the controller. Each may ask those of earlier waves at once.
const WAVES: [&[SubsystemId]; 4] = [
    &[SubsystemId::Cib, SubsystemId::Scheduler],
    &[SubsystemId::Fencer, SubsystemId::Attributes],
    &[SubsystemId::Executor],
    &[SubsystemId::Clients],
];

/// Runs one subsystem in this process.
pub(super) fn run_one(
    subsystem: SubsystemId,
    node: &NodeSettings,
    supervisor: Option<u32>,
) -> io::Result<Ending> {
    let follows = node.clone();
    logging::on_hangup(move || logging::follow(&follows))?;
    cluster_subsystems::transport::make_private(&node.state)?;
    let _presence = Presence::take(&node.state)?;
    // The next one knows of those that run, but not of one that has only begun.
    if supervisor.is_some_and(|supervisor| std::os::unix::process::parent_id() != supervisor) {
        return Err(io::Error::other("the supervisor has already exited"));
    }
    let clock = Clock::start();
    if subsystem == SubsystemId::Messaging {
        return run_messaging(node, clock);
    }
    let (incoming, outbox) = Connection::open(&node.state, subsystem)?.split()?;
    let inside = EventLoop::new()?.listening(incoming)?;
    let (id, own) = (node.id, inside.mailbox());
    StopSignals::catch()?.forward(move || {
        own.put(Mail::Envelope(Box::new(stop_envelope(id, subsystem))));
    })?;
    let ending = subsystems::run(subsystem, node, clock, &*outbox, inside)?;
    // What was sent last must be on its way before the process ends.
    thread::sleep(Duration::from_millis(20));
    Ok(ending)
}

fn run_messaging(node: &NodeSettings, clock: Clock) -> io::Result<Ending> {
    let (sender, receiver) = channel();
    let state = node.state.clone();
    let tell = move |request| {
        let signal = match request {
            SupervisorRequest::FollowLog => Signal::HUP,
            SupervisorRequest::ShutDown | SupervisorRequest::GiveUp => Signal::TERM,
        };
        let told = instance::supervisor(&state)
            .and_then(|supervisor| Ok(kill_process(supervisor, signal)?));
        if let Err(error) = told {
            log::error!("messaging: failed to notify the supervisor: {error}");
        }
    };
    let for_signals = sender.clone();
    StopSignals::catch()?.forward(move || send_news(&for_signals, News::Stop))?;
    let mailboxes = start_ring(node, clock, &sender, Box::new(tell))?;
    loop {
        match receiver.recv() {
            Ok(News::Stop) => stop_messaging(node, &mailboxes),
            Ok(News::HangUp | News::Hangs(_) | News::Abort) => {}
            Ok(News::Ended(_, ending)) => return Ok(ending),
            Err(_) => return Ok(Ending::Failed),
        }
    }
}

fn stop_messaging(node: &NodeSettings, mailboxes: &Mailboxes) {
    mailboxes.put(
        SubsystemId::Messaging,
        Mail::Envelope(Box::new(stop_envelope(node.id, SubsystemId::Messaging))),
    );
}

/// Those that cannot go on when a subsystem has failed, because it forgot what they told it.
fn dependants(subsystem: SubsystemId) -> &'static [SubsystemId] {
    match subsystem {
        SubsystemId::Cib => {
            &[SubsystemId::Controller, SubsystemId::Attributes, SubsystemId::Fencer]
        }
        SubsystemId::Executor => &[SubsystemId::Controller],
        _ => &[],
    }
}

/// Runs a node until it is told to stop.
pub(super) fn run(
    node: &NodeSettings,
    places: &PlaceArguments,
    sbd: Option<&Sbd>,
) -> io::Result<u8> {
    priority::take(SubsystemId::Supervisor, node);
    cluster_subsystems::transport::make_private(&node.state)?;
    let (sender, receiver) = channel();
    let line = places.command_line();
    // Several nodes on one machine are no classic cluster: its daemons may start beside them.
    let is_classic = node.ipc == Place::Namespace;
    let runtime = cluster_configuration::directories::runtime(&node.state, &node.ipc);
    let mut children = Children::new(&node.state, runtime, line, is_classic, sender.clone())?;
    children.export(super::ADDRESSES, &node.resolved_names());
    sbd.into_iter().flat_map(Sbd::variables).for_each(|(name, value)| children.export(name, value));
    let (instance, running) = Instance::claim(&node.state)?;
    let taken_over = running && children.take_over()?;
    if running && !taken_over {
        instance.wait_for_subsystems(&node.state)?;
    }
    let code = match start(node, sbd, &mut children, (sender, &receiver), taken_over) {
        Ok(guard) => watch(node, &mut children, &receiver, guard),
        Err(error) => {
            if !boot_mark(node).is_set() {
                children.release_messaging();
            }
            Err(error)
        }
    };
    // After a failure this includes a messaging daemon: the other nodes fence one that leaves the ring at once.
    children.kill_all();
    notify("STOPPING=1");
    code
}

/// Starts what does not run yet.
fn start(
    node: &NodeSettings,
    sbd: Option<&Sbd>,
    children: &mut Children,
    (sender, receiver): (Sender<News>, &Receiver<News>),
    taken_over: bool,
) -> io::Result<Guard> {
    let for_signals = sender.clone();
    StopSignals::catch()?.forward(move || send_news(&for_signals, News::Stop))?;
    if !taken_over {
        start_servers(node, children, receiver)?;
        sbd.map_or(Ok(()), |sbd| sbd::await_ping(sbd, node, receiver))?;
    }
    let guard = watchdog::guard(node, sbd, taken_over, sender.clone(), |mailbox| {
        Connection::open(&node.state, SubsystemId::Watchdog)?.wire(mailbox)
    })?;
    if !taken_over {
        children.start(SubsystemId::Controller)?;
        // The watchdog is armed, so news must stay queued for `watch`.
        wait_for(&children.marker(SubsystemId::Controller), || false)?;
    }
    heartbeat::watch(node, sender.clone())?;
    logging::on_hangup(move || send_news(&sender, News::HangUp))?;
    notify("READY=1");
    log::info!("supervisor: node {} ({}) started", node.name, node.id);
    Ok(guard)
}

/// Starts everything but the controller, so no resource starts yet.
fn start_servers(
    node: &NodeSettings,
    children: &mut Children,
    news: &Receiver<News>,
) -> io::Result<()> {
    if children.attach_messaging()? {
        attribute_snapshot::discard(node);
        definitions::discard_remote(node);
    } else {
        let _ = std::fs::remove_file(socket::socket(&node.state));
        children.start(SubsystemId::Messaging)?;
        begun(news, &socket::socket(&node.state), is_listening)?;
    }
    for wave in WAVES {
        wave.iter().try_for_each(|subsystem| children.start(*subsystem))?;
        for subsystem in wave {
            begun(news, &children.marker(*subsystem), Path::exists)?;
        }
    }
    Ok(())
}

/// A socket's file exists before the socket accepts connections.
fn is_listening(socket: &Path) -> bool {
    UnixStream::connect(socket).is_ok()
}

/// Waits until a process has made a file ready. Fails if a process exits first; that one has logged the reason.
fn begun(news: &Receiver<News>, path: &Path, is_ready: fn(&Path) -> bool) -> io::Result<()> {
    let end = Instant::now() + BEGIN;
    while !is_ready(path) {
        match news.recv_timeout(Duration::from_millis(1)) {
            Ok(News::Ended(subsystem, ending)) => return Err(failed_start(subsystem, ending)),
            Ok(News::Stop) => return Err(io::ErrorKind::Interrupted.into()),
            _ if Instant::now() > end => {
                return Err(io::Error::other(format!(
                    "timeout waiting for {} to appear",
                    path.display()
                )));
            }
            _ => {}
        }
    }
    Ok(())
}

/// Waits for the marker file of a started process, unless `is_cancelled`.
fn wait_for(path: &Path, mut is_cancelled: impl FnMut() -> bool) -> io::Result<()> {
    let end = Instant::now() + BEGIN;
    while !path.exists() && !is_cancelled() {
        if Instant::now() > end {
            return Err(io::Error::other(format!(
                "timeout waiting for {} to appear",
                path.display()
            )));
        }
        thread::sleep(Duration::from_millis(1));
    }
    Ok(())
}

fn watch(
    node: &NodeSettings,
    children: &mut Children,
    receiver: &Receiver<News>,
    guard: Guard,
) -> io::Result<u8> {
    let mut stopping = false;
    let (began, mut restarts) = (Instant::now(), BTreeMap::<SubsystemId, Restarts>::new());
    let mut deferred = VecDeque::new();
    loop {
        let Some(news) = deferred.pop_front().or_else(|| receiver.recv().ok()) else {
            return Ok(1);
        };
        match news {
            News::Stop => {
                stopping = true;
                log::info!("Node was shut down by a signal");
                children.signal(SubsystemId::Controller, Signal::TERM);
            }
            News::HangUp => {
                logging::follow(node);
                for subsystem in children.subsystems() {
                    children.signal(subsystem, Signal::HUP);
                }
            }
            News::Hangs(subsystem) => {
                log::error!("supervisor: {subsystem} is unresponsive to health checks; killing it");
                children.signal(subsystem, Signal::KILL);
            }
            News::Ended(SubsystemId::Controller, Ending::Done) => {
                if !guard.release() {
                    return Ok(PANIC);
                }
                for news in deferred {
                    if let News::Ended(subsystem, _) = news {
                        children.forget(subsystem);
                    }
                }
                let code = stop_rest(children, receiver);
                if code == 0 {
                    boot_mark(node).clear();
                }
                return Ok(code);
            }
            News::Ended(subsystem, Ending::Failed) if !stopping && fails_fast() => {
                log::error!("supervisor: {subsystem} has failed, and PCMK_fail_fast is set");
                return Ok(PANIC);
            }
            News::Ended(SubsystemId::Messaging, _) | News::Abort => return Ok(DISCONNECTED),
            News::Ended(subsystem, Ending::Fatal) => {
                log::error!("supervisor: shutting down because {subsystem} had a fatal failure");
                guard.retire();
                return Ok(FATAL);
            }
            News::Ended(subsystem, Ending::Panic) => {
                log::error!(
                    "supervisor: {subsystem} requested self-fencing of this host; killing all subsystems"
                );
                return Ok(PANIC);
            }
            News::Ended(subsystem, _) => {
                children.forget(subsystem);
                let Some(pause) = restarts.entry(subsystem).or_default().add(began.elapsed())
                else {
                    log::error!(
                        "supervisor: {subsystem} has failed more than {MAX_RESTARTS} times in an hour; stopping cluster services on this node"
                    );
                    return Ok(1);
                };
                for dependant in dependants(subsystem) {
                    children.signal(*dependant, Signal::KILL);
                }
                log::warn!("supervisor: restarting {subsystem}");
                thread::sleep(pause);
                let there = children.marker(subsystem);
                let _ = std::fs::remove_file(&there);
                children.start(subsystem)?;
                // A subsystem also exits when it loses messaging, and that exit may be noticed first.
                let started = wait_for(&there, || {
                    deferred.extend(receiver.try_iter());
                    deferred.iter().any(|news| matches!(news, News::Ended(other, _) if [subsystem, SubsystemId::Messaging].contains(other)))
                });
                if let Err(error) = started {
                    log::warn!("supervisor: {subsystem} is slow to start: {error}");
                }
                if stopping && subsystem == SubsystemId::Controller {
                    // The former one was told to move everything away.
                    children.signal(subsystem, Signal::TERM);
                }
            }
        }
    }
}

/// Whether the machine is to go down with any subsystem that fails.
fn fails_fast() -> bool {
    cib_model::scalar::is_true(env::var("PCMK_fail_fast").ok().as_deref())
}

/// Stops what is left after the controller, in order.
fn stop_rest(children: &mut Children, receiver: &Receiver<News>) -> u8 {
    let mut ended = BTreeSet::new();
    children.forget(SubsystemId::Controller);
    children.release_messaging();
    let running = children.subsystems();
    let rest = ORDER.into_iter().rev().chain([SubsystemId::Messaging]);
    for subsystem in rest.filter(|subsystem| running.contains(subsystem)) {
        children.signal(subsystem, Signal::TERM);
        while !ended.contains(&subsystem) {
            match receiver.recv_timeout(wait_limit(subsystem)) {
                Ok(News::Ended(other, _)) => {
                    children.forget(other);
                    ended.insert(other);
                }
                Ok(_) => {}
                Err(_) => {
                    log::error!(
                        "supervisor: timeout waiting for {subsystem} to exit during shutdown"
                    );
                    return 1;
                }
            }
        }
    }
    log::info!("supervisor: all subsystems stopped");
    0
}

#[cfg(test)]
mod tests {
    use std::os::unix::net::UnixListener;

    use super::*;

    #[test]
    fn the_start_waits_while_the_socket_exists_but_refuses_connections() {
        let folder = tempfile::tempdir().unwrap();
        let [listening, refusing] = ["listening", "refusing"].map(|name| folder.path().join(name));
        let _listener = UnixListener::bind(&listening).unwrap();
        std::fs::write(&refusing, "").unwrap();
        let (sender, news) = channel();
        sender.send(News::Stop).unwrap();
        begun(&news, &listening, is_listening).unwrap();
        let error = begun(&news, &refusing, is_listening).unwrap_err();
        assert_eq!(error.kind(), io::ErrorKind::Interrupted);
    }
}
