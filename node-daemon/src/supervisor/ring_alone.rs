//! A node that is nothing but messaging: ring, votes, and the services of corosync for other programs.

use std::io;

use cluster_mailbox::Room;

use super::instance::Instance;
use super::{notify, status, stop_envelope, watch_signals};
use crate::logging;
use crate::wiring::ring::{RingLoop, Wish};
use crate::wiring::{Clock, Mail, Mailboxes, NodeSettings, precedence};

/// Runs it until it is told to stop.
pub(super) fn run(node: &NodeSettings) -> io::Result<u8> {
    cluster_transport::make_private(&node.state)?;
    let (instance, running) = Instance::claim(&node.state)?;
    if running {
        instance.wait_for_subsystems(&node.state)?;
    }
    let ring = RingLoop::start(node, Clock::start()).map_err(io::Error::other)?;
    if !ring.serves_programs() {
        let text = "something else serves the programs that are written for corosync; is it corosync itself?";
        return Err(io::Error::new(io::ErrorKind::AddrInUse, text));
    }
    let (id, mailbox) = (node.id, ring.mailbox());
    let stop = move || {
        mailbox.put(Mail::Envelope(Box::new(stop_envelope(id, Room::Messaging))));
    };
    let mailboxes = Mailboxes::new(id);
    mailboxes.open_messaging(ring.mailbox());
    watch_signals(stop.clone())?;
    let follows = node.clone();
    logging::on_hangup(move || logging::follow(&follows))?;
    notify("READY=1");
    log::info!("supervisor: node {} ({id}) runs, with messaging alone", node.name);
    // The others take a node for dead that does not get to answer for the token time-out.
    precedence::take(Room::Messaging, node);
    let tell = move |wish| match wish {
        Wish::FollowLog => {} // it is the same process
        Wish::ShutDown => stop(),
    };
    let ending = ring.telling(Box::new(tell)).run(&mailboxes).map_err(io::Error::other)?;
    notify("STOPPING=1");
    Ok(status(ending))
}
