//! Delivery of messages from the ring to local subsystems.

use cluster_messages::{GroupView, NodeId, Now, Parcel, Sealed, Stable, SubsystemId, Target};
use cluster_types::log;
use cpg::group::{ClientId, Event, View};
use cpg::node::NodeEvent;
use quorum::votes;

use super::fragments::whole;
use super::orders::KILL;
use super::{Connection, Messaging, Speaker, TENURES, calls, releases, reloading, task_lease};

impl Messaging {
    /// Handles an event from the CPG node.
    pub fn event(&mut self, now: Now, event: NodeEvent) {
        self.recorder.set_wall_clock(now);
        self.tenures.now = now;
        match event {
            NodeEvent::Client(client, Event::Message(message)) => {
                let Some(speaker) = self.speaker(client) else { return };
                let sender = NodeId::from(message.sender.node);
                match speaker {
                    Speaker::Votes if message.payload.starts_with(KILL) => {
                        if message.payload[KILL.len()..] == self.me.get().to_be_bytes() {
                            self.killed_by = Some(sender);
                        }
                    }
                    Speaker::Votes if self.names.hear(sender, &message.payload) => self.name(),
                    Speaker::Votes => {
                        let (from, bytes) = (sender.into(), message.payload.to_vec());
                        self.vote(now, votes::Input::Message { from, bytes });
                    }
                    TENURES if message.payload.first() == Some(&reloading::MARK) => {
                        self.reloads.received(
                            now,
                            sender,
                            &message.payload[1..],
                            &mut self.tenures,
                        );
                    }
                    TENURES if message.payload.first() == Some(&calls::MARK) => {
                        self.call_received(sender, &message.payload[1..]);
                    }
                    TENURES if self.ring_events_message(sender, &message.payload) => {}
                    TENURES if message.payload.first() == Some(&releases::MARK) => {
                        self.release_announced(sender, &message.payload[1..]);
                    }
                    TENURES if message.payload.first() == Some(&task_lease::MARK) => {
                        self.task_leases.announced(now.elapsed, sender, &message.payload[1..]);
                    }
                    TENURES => {
                        self.ask_release(sender);
                        self.tenure_received(sender, &message.payload);
                    }
                    Speaker::Subsystem(subsystem) => {
                        let arrived = self.received(subsystem, sender, &message.payload);
                        let own = sender == self.me && message.sender.process == speaker.process();
                        if own && subsystem == SubsystemId::Cib {
                            self.unstable.push_back(arrived);
                        }
                    }
                }
            }
            NodeEvent::Client(client, Event::Stable(pieces)) => {
                let Some(Speaker::Subsystem(subsystem)) = self.speaker(client) else { return };
                let pieces = pieces.min(self.unstable.len());
                let whole = self.unstable.drain(..pieces).filter(|last| *last).count() as u64;
                if whole > 0 {
                    self.tell(subsystem, Stable(whole));
                }
            }
            NodeEvent::Client(client, Event::View(view)) => {
                if let Some(Speaker::Subsystem(subsystem)) = self.speaker(client) {
                    self.view(subsystem, &view);
                }
            }
            NodeEvent::Configuration(configuration) => self.configuration(now, configuration),
            NodeEvent::Trouble(trouble) => log::warn!("{trouble}"),
            _ => {}
        }
    }

    fn speaker(&self, client: ClientId) -> Option<Speaker> {
        let open = Connection::Open(client);
        self.connections.iter().find(|(_, other)| **other == open).map(|(speaker, _)| *speaker)
    }

    /// Whether a subsystem of this node gets what is whole now.
    fn received(&mut self, subsystem: SubsystemId, sender: NodeId, chunk: &[u8]) -> bool {
        // Most of what a large cluster says is for one node.
        let addressee = whole(chunk).and_then(Sealed::addressee);
        if matches!(addressee, Some(Target::Node(node, _)) if node != self.me) {
            return false;
        }
        let Some(bytes) = self.fragments.accept(subsystem, sender, chunk) else { return false };
        match Sealed::read(&bytes) {
            Ok(sealed) => {
                let mine = match sealed.to {
                    Target::All(_) => true,
                    Target::Node(node, _) => node == self.me,
                    Target::Here(_) => false,
                };
                // Nobody speaks for another node.
                let honest = sealed.from.node == sender && sealed.to.subsystem() == subsystem;
                if mine && honest {
                    let to = Target::Here(subsystem);
                    self.parcels.push_back(Parcel::Sealed(Sealed { to, ..sealed }));
                }
                mine && honest
            }
            Err(error) => {
                log::warn!(
                    "messaging: dropping an invalid message from node {sender} to {subsystem}: {error}"
                );
                false
            }
        }
    }

    fn view(&mut self, subsystem: SubsystemId, view: &View) {
        let mut members: Vec<NodeId> =
            view.members.iter().map(|member| member.node.into()).collect();
        members.dedup();
        let nodes = |list: &[(cpg::Member, cpg::group::ChangeReason)]| {
            let mut nodes: Vec<NodeId> =
                list.iter().map(|(member, _)| member.node.into()).collect();
            nodes.sort_unstable();
            nodes.dedup();
            nodes
        };
        let (joined, left) = (nodes(&view.joined), nodes(&view.left));
        for node in &left {
            self.fragments.forget(subsystem, *node);
        }
        if subsystem == SubsystemId::Messaging {
            self.calls.members_changed(&members);
            return self.tenure_group_changed(members);
        }
        self.announce_exits(subsystem, view);
        self.tell(subsystem, GroupView { subsystem, members, joined, left });
    }
}
