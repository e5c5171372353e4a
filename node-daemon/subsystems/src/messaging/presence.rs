//! Notifies subsystems when others exit or start, so that nobody waits for a process that is gone.

use cluster_messages::{SubsystemId, ToAttributes, ToClients};
use cpg::group::{ChangeReason, View};

use super::Messaging;

/// The subsystems that answer requests of clients.
const SERVERS: [SubsystemId; 5] = [
    SubsystemId::Cib,
    SubsystemId::Attributes,
    SubsystemId::Fencer,
    SubsystemId::Controller,
    SubsystemId::Executor,
];

impl Messaging {
    /// A subsystem has attached or detached.
    pub(super) fn announce_presence(&mut self, subsystem: SubsystemId) {
        if !self.attached.contains(&SubsystemId::Clients) {
            return;
        }
        for server in SERVERS
            .into_iter()
            .filter(|server| subsystem == *server || subsystem == SubsystemId::Clients)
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
    pub(super) fn announce_exits(&mut self, subsystem: SubsystemId, view: &View) {
        let exited = view.left.iter().filter(|(_, reason)| *reason == ChangeReason::ProcessDown);
        let nodes: Vec<_> = exited.map(|(member, _)| member.node.into()).collect();
        if subsystem == SubsystemId::Attributes && !nodes.is_empty() {
            self.notify(ToAttributes::PeersExited(nodes));
        }
    }
}
