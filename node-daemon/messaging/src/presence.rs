//! Notifies subsystems when others exit or start, so that nobody waits for a process that is gone.

use cluster_mailbox::{Extension, Room};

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
                Extension::SubsystemUp(server)
            } else {
                Extension::SubsystemDown(server)
            };
            self.tell(Room::Clients, notice);
        }
    }
}
