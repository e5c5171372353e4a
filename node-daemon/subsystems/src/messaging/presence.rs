//! Notifies subsystems when others exit or start, so that nobody waits for a process that is gone.

use cluster_messages::{Room, ToAttributes, ToClients};
use cpg::group::{ChangeReason, View};

use super::Messaging;

/// The subsystems that answer requests of clients.
const SERVERS: [Room; 5] =
    [Room::Cib, Room::Attributes, Room::Fencer, Room::Controller, Room::Executor];

impl Messaging {
    /// A subsystem has attached or detached.
    pub(super) fn announce_presence(&mut self, room: Room) {
        if !self.attached.contains(&Room::Clients) {
            return;
        }
        for server in SERVERS.into_iter().filter(|server| room == *server || room == Room::Clients)
        {
            let notice = if self.attached.contains(&server) {
                ToClients::SubsystemUp(server)
            } else {
                ToClients::SubsystemDown(server)
            };
            self.notify(notice);
        }
    }

    /// Lets the attribute manager distinguish a peer's restart from the loss of its node.
    pub(super) fn announce_exits(&mut self, room: Room, view: &View) {
        let exited = view.left.iter().filter(|(_, reason)| *reason == ChangeReason::ProcessDown);
        let nodes: Vec<_> = exited.map(|(member, _)| member.node.into()).collect();
        if room == Room::Attributes && !nodes.is_empty() {
            self.notify(ToAttributes::PeersExited(nodes));
        }
    }
}
