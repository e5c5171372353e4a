//! Runs all subsystems as threads of one process. If one fails, the process exits and the service manager restarts it.

use std::collections::BTreeSet;
use std::io;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::thread;

use cluster_configuration::sbd::Sbd;
use cluster_mailbox::{Ending, Room};

use super::instance::{self, Instance};
use super::watchdog::{self, Guard};
use super::{
    DISCONNECTED, News, ORDER, PANIC, boot_mark, notify, patience, send_news, status,
    stop_envelope, watch_signals,
};
use crate::logging;
use crate::wiring::event_loop::EventLoop;
use crate::wiring::ring::{RingLoop, Wish};
use crate::wiring::{
    Clock, Mailboxes, NodeSettings, Outbox, attribute_snapshot, definitions, precedence, rooms,
};

/// Starts messaging and its socket in this process. What messaging cannot do itself it tells.
pub(super) fn start_ring(
    node: &NodeSettings,
    clock: Clock,
    news: &Sender<News>,
    tell: Box<dyn Fn(Wish) + Send>,
) -> io::Result<Arc<Mailboxes>> {
    cluster_transport::make_private(&node.state)?;
    let ring = RingLoop::start(node, clock)
        .map_err(|error| io::Error::other(error.to_string()))?
        .with_checks(cluster_operations::check::RELOAD)
        .telling(tell);
    attribute_snapshot::discard(node);
    definitions::discard(node);
    let mailboxes = Mailboxes::new(node.id);
    mailboxes.open_messaging(ring.mailbox());
    let (sender, own) = (news.clone(), mailboxes.clone());
    let settings = node.clone();
    thread::Builder::new().name("messaging".to_owned()).spawn(move || {
        // The others take a node for dead that does not get to answer for the token time-out.
        precedence::take(Room::Messaging, &settings);
        let ending = ring.run(&own).unwrap_or_else(|error| {
            log::error!("messaging: exiting after a fatal error: {error}");
            Ending::Failed
        });
        send_news(&sender, News::Ended(Room::Messaging, ending));
    })?;
    Ok(mailboxes)
}

fn start_room(
    room: Room,
    node: &NodeSettings,
    clock: Clock,
    mailboxes: &Arc<Mailboxes>,
    news: &Sender<News>,
) -> io::Result<()> {
    let inside = EventLoop::new()?;
    mailboxes.open(room, inside.mailbox());
    let (node, mailboxes, sender) = (node.clone(), mailboxes.clone(), news.clone());
    thread::Builder::new().name(room.name().to_owned()).spawn(move || {
        let ending = rooms::run(room, &node, clock, &*mailboxes, inside).unwrap_or_else(|error| {
            log::error!("{room}: exiting after an error: {error}");
            Ending::Failed
        });
        mailboxes.close(room);
        send_news(&sender, News::Ended(room, ending));
    })?;
    Ok(())
}

/// Runs a node until it is told to stop, or a subsystem fails.
pub(super) fn run(node: &NodeSettings, sbd: Option<&Sbd>) -> io::Result<u8> {
    cluster_transport::make_private(&node.state)?;
    let (instance, running) = Instance::claim(&node.state)?;
    if instance::messaging(&node.state)?.is_some() {
        return Err(instance::in_use(&node.state));
    }
    if running {
        instance.wait_for_subsystems(&node.state)?;
    }
    let clock = Clock::start();
    let (sender, receiver) = channel();
    let for_orders = sender.clone();
    let tell = move |wish| match wish {
        Wish::FollowLog => {} // it is the same process
        Wish::ShutDown => send_news(&for_orders, News::Stop),
    };
    let mailboxes = start_ring(node, clock, &sender, Box::new(tell))?;
    let mut guard = None;
    for room in ORDER {
        if room == Room::Controller {
            let (own, open) = (mailboxes.clone(), mailboxes.clone());
            sbd.map_or(Ok(()), |sbd| super::sbd::await_ping(sbd, node, &receiver))?;
            guard = Some(watchdog::guard(node, sbd, false, sender.clone(), |mailbox| {
                open.open(Room::Watchdog, mailbox);
                Ok(own)
            })?);
        }
        start_room(room, node, clock, &mailboxes, &sender)?;
    }
    let for_signals = sender.clone();
    watch_signals(move || send_news(&for_signals, News::Stop))?;
    let follows = node.clone();
    logging::on_hangup(move || logging::follow(&follows))?;
    notify("READY=1");
    log::info!("supervisor: node {} ({}) started", node.name, node.id);
    let code = watch(node, &mailboxes, &receiver, guard);
    notify("STOPPING=1");
    Ok(code)
}

fn watch(
    node: &NodeSettings,
    mailboxes: &Arc<Mailboxes>,
    receiver: &Receiver<News>,
    guard: Option<Guard>,
) -> u8 {
    let mut stopping = false;
    loop {
        match receiver.recv() {
            Ok(News::HangUp | News::Hangs(_)) => {}
            Ok(News::Stop) => {
                stopping = true;
                log::info!("Node was shut down by a signal");
                mailboxes.post(stop_envelope(node.id, Room::Controller));
            }
            Ok(News::Ended(Room::Controller, Ending::Done)) => {
                if !guard.is_none_or(Guard::release) {
                    return PANIC;
                }
                return stop_rest(node, mailboxes, receiver);
            }
            Ok(News::Ended(Room::Messaging, _)) => return DISCONNECTED,
            Ok(News::Ended(room, ending)) => {
                log::error!(
                    "supervisor: {room} exited ({ending:?}); stopping cluster services on this node"
                );
                if let Some(guard) = guard.filter(|_| ending == Ending::Fatal) {
                    guard.retire();
                }
                return if stopping && ending == Ending::Done { 0 } else { status(ending).max(1) };
            }
            Err(_) => return 1,
        }
    }
}

/// Stops what is left after the controller, in order.
fn stop_rest(node: &NodeSettings, mailboxes: &Arc<Mailboxes>, receiver: &Receiver<News>) -> u8 {
    let mut ended = BTreeSet::from([Room::Controller]);
    let rest = ORDER.into_iter().rev().skip(1).chain([Room::Messaging]);
    for room in rest {
        if !ended.contains(&room) {
            mailboxes.post(stop_envelope(node.id, room));
        }
        while !ended.contains(&room) {
            match receiver.recv_timeout(patience(room)) {
                Ok(News::Ended(other, _)) => drop(ended.insert(other)),
                Ok(News::Stop | News::HangUp | News::Hangs(_)) => {}
                Err(_) => {
                    log::error!("supervisor: timeout waiting for {room} to exit during shutdown");
                    return 1;
                }
            }
        }
    }
    boot_mark(node).clear();
    log::info!("supervisor: all subsystems stopped");
    0
}
