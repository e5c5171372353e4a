//! The quorum state of each membership, and how long that state remains valid.

use bytes::Bytes;
use cluster_messages::{NodeId, Now};
use cluster_types::log;
use cpg::node::Node;
use cpg::protocol::{Configuration, ConfigurationKind};
use quorum::notice::{Notice, Severity};
use quorum::votes;

use super::orders::FIRST_ASKER;
use super::{MAX_WAITING, Messaging, reload};

impl Messaging {
    /// Checks whether the membership is still valid; also call this before each event. Events queued before a process
    /// stall may be read much later, and the quorum state of an outdated membership must not be delivered.
    pub fn look(&mut self, node: &Node, time: cpg::Time) {
        self.watch_ring(node, time);
        let protocol = node.protocol();
        let holds = protocol.token_deadline().is_some_and(|until| until > time);
        self.present = protocol.ring().filter(|_| holds).map(|(ring, _)| ring.sequence);
        if self.membership.settled && !holds {
            self.membership.settled = false;
            self.tell_all();
        }
    }

    /// A verdict ends with the token of its ring: others may form one without this node meanwhile.
    pub(super) fn has_lost_its_ring(&self, node: &Node) -> bool {
        self.membership.settled && node.protocol().token_deadline().is_none()
    }

    /// Takes over the names that were told, and settles what waited for them.
    pub(super) fn name(&mut self) {
        self.names.complete(&mut self.configured);
        self.membership.configured.clone_from(&self.configured);
        self.membership.settled |= self.has_verdict();
        self.tell_all();
    }

    /// Whether the verdict is that of the present ring, and all in it have a name.
    fn has_verdict(&self) -> bool {
        let ring = self.votes.ring().map(|ring| ring.sequence);
        let holds = !self.votes.is_synchronising() && self.present == ring;
        holds && self.names.awaited(&self.membership.members).is_none()
    }

    pub(super) fn configuration(&mut self, now: Now, configuration: Configuration) {
        let ids = |nodes: &[cpg::NodeId]| -> Vec<quorum::NodeId> {
            nodes.iter().map(|node| NodeId::from(*node).into()).collect()
        };
        self.record_ring(&configuration);
        self.lease.departed.extend(&configuration.left);
        self.expect_releases(&configuration);
        self.tenure_ring_changed(&configuration);
        self.reloads.ring_changed(now, &configuration, &mut self.tenures);
        match configuration.kind {
            ConfigurationKind::Transitional => {
                self.together = ids(&configuration.members);
                // Before the groups hear who is gone: until the votes have spoken nothing is certain.
                self.membership.settled = false;
                self.tell_all();
            }
            ConfigurationKind::Regular => {
                if !configuration.joined.is_empty() {
                    let greeting = self.names.greet(now.elapsed);
                    self.ballots.extend(greeting.map(Bytes::from));
                }
                for node in &configuration.joined {
                    *self.joins.entry(NodeId::from(*node)).or_default() += 1;
                }
                let ring = quorum::RingId {
                    sequence: configuration.ring.sequence,
                    representative: NodeId::from(configuration.ring.representative).into(),
                };
                let together = std::mem::take(&mut self.together);
                match votes::View::new(ring, ids(&configuration.members), together) {
                    Ok(view) => self.vote(now, votes::Input::View(view)),
                    Err(error) => log::error!(
                        "messaging: ignoring an invalid membership for the quorum calculation: {error}"
                    ),
                }
            }
        }
    }

    pub(super) fn vote(&mut self, now: Now, input: votes::Input) {
        self.votes.handle(now.elapsed, input);
        self.carry_out(now);
        self.serve_device(now);
    }

    /// Passes the quorum device's pending requests to the quorum service.
    pub(super) fn serve_device(&mut self, now: Now) {
        while let Some(request) =
            self.device.as_mut().and_then(|device| device.next_request(now.elapsed, &self.votes))
        {
            self.votes.handle(now.elapsed, request);
            self.carry_out(now);
        }
        self.votes_changed |= !self.votes.is_synchronising();
    }

    /// Carries out what the votes want done.
    fn carry_out(&mut self, now: Now) {
        while let Some(output) = self.votes.poll_output() {
            if let Some(rulings) = &mut self.rulings
                && let votes::Output::Members { .. }
                | votes::Output::Verdict { .. }
                | votes::Output::ExpectedVotes(_) = &output
            {
                rulings.push_back(output.clone());
            }
            match output {
                votes::Output::Multicast(bytes) => {
                    // The oldest words are about rings that are over.
                    if self.ballots.len() >= MAX_WAITING {
                        self.ballots.pop_front();
                    }
                    self.ballots.push_back(bytes.into());
                }
                votes::Output::Persist(value) => {
                    if let Err(error) = self.store.save(&value) {
                        log::error!("messaging: failed to persist quorum state: {error}");
                        self.failed.get_or_insert(error);
                        return;
                    }
                }
                votes::Output::Verdict { quorate, ring, members, nodes } => {
                    if let Some(device) = &mut self.device {
                        device.verdict(now.elapsed, quorate, nodes);
                    }
                    self.membership.quorate = quorate;
                    self.membership.sequence = ring.map_or(0, |ring| ring.sequence);
                    self.membership.members = members.into_iter().map(NodeId::from).collect();
                    self.membership.settled = self.has_verdict();
                    if self.membership.settled {
                        let nodes: Vec<u32> =
                            self.membership.members.iter().map(|n| n.get()).collect();
                        let can = if quorate { "quorate" } else { "not quorate" };
                        log::info!(
                            "messaging: ring {} of nodes {nodes:?}, {can}",
                            self.membership.sequence
                        );
                    }
                    if !self.votes.is_synchronising() {
                        self.refuse_members_without_gate();
                        let members = self.membership.members.iter().copied().collect();
                        self.reload_input(now, reload::Input::Members(members));
                    }
                    self.tell_all();
                }
                votes::Output::Notice(notice) => log_notice(&notice),
                votes::Output::Synchronising { ring, members } => {
                    if let Some(device) = &mut self.device {
                        device.synchronising(now.elapsed, ring, members);
                    }
                }
                votes::Output::Reply { token, result } if token >= FIRST_ASKER => {
                    self.replies.push_back((token - FIRST_ASKER, result));
                }
                votes::Output::Reply { token, result } => {
                    if let Some(device) = &mut self.device {
                        device.reply(now.elapsed, token, result);
                    }
                }
                votes::Output::Members { .. }
                | votes::Output::ExpectedVotes(_)
                | votes::Output::ExtraInfo { .. } => {}
            }
        }
    }
}

/// In the reference's words, which operators look for; some take several lines.
fn log_notice(notice: &Notice) {
    let level = match notice.severity() {
        Severity::Critical => log::Level::Error,
        Severity::Warning => log::Level::Warn,
        Severity::Notice | Severity::Info => log::Level::Info,
    };
    // The targets are the names under which `corosync.conf` configures the log.
    let target = match notice {
        Notice::Primary
        | Notice::NonPrimary
        | Notice::Members(_)
        | Notice::SyncMembers(_)
        | Notice::SyncJoined(_)
        | Notice::SyncLeft(_) => "quorum",
        _ => "quorum::votes",
    };
    for line in notice.to_string().lines() {
        log::log!(target: target, level, "{line}");
    }
}
