//! Merges, retains and discards a replica's state when the membership or quorum changes.

use cluster_types::NodeId;

use super::{Output, Replica};
use crate::claim::{Holder, Refusal, Requires};
use crate::message::{Change, Content, Message, ViewId};
use crate::rule::Rule;
use crate::table::{Entry, Stamp, State, Ticket};

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(super) struct View {
    pub id: ViewId,
    pub members: Vec<NodeId>,
    /// Members whose table has not arrived.
    awaited: Vec<NodeId>,
    /// Whether a message delivered now is known to have reached all members.
    pub is_stable: bool,
    /// A member has been current in this view, so the merged table misses no grant.
    is_informed: bool,
    /// That member was current before this view, so all members know it.
    are_all_informed: bool,
}

impl View {
    pub fn is_merged(&self) -> bool {
        self.awaited.is_empty()
    }
}

impl Replica {
    /// Reports a new membership; call it at the point where the change is delivered in the message order. `ring` is the
    /// ring sequence number and must increase on each node, even across restarts. With an unchanged `ring`, members may
    /// only be added. The new membership counts as inquorate until [`Replica::set_quorate`] is called.
    pub fn install(&mut self, ring: u64, members: &[NodeId]) {
        let mut members = members.to_vec();
        members.push(self.me);
        members.sort_unstable();
        members.dedup();
        let start = Stamp { ring, members: members.len() as u32, change: 0 };
        let id = ViewId { start, lowest: members[0] };
        if self.view.as_ref().is_some_and(|view| view.id == id) {
            return;
        }
        self.suspend();
        self.refuse_open_requests();
        self.restate_arrivals(&members);
        self.note_departures(&members);
        self.carry_remote_claims();
        (self.table.clock, self.epoch, self.sent, self.is_quorate) = (start, start, 0, false);
        if !self.is_current && Rule::ForgetInNewView.applies() {
            self.forget(&[self.me]);
        }
        let is_sent = |holder: &Holder| match holder {
            Holder::Node(node) if members.contains(node) => *node == self.me,
            _ => Rule::Merge.applies(),
        };
        let entries = self.table.entries.iter().filter(|(holder, _)| is_sent(holder));
        let entries = entries.map(|(holder, entry)| (holder.clone(), entry.clone())).collect();
        let content = Content::Hello { is_current: self.is_current, entries };
        self.outputs.push_back(Output::Send(Message { view: id, content }));
        let awaited = members.clone();
        self.view = Some(View {
            id,
            members,
            awaited,
            is_stable: true,
            is_informed: false,
            are_all_informed: false,
        });
    }

    /// Reports that a membership change has begun, so messages delivered from now on may not have reached all members.
    pub fn suspend(&mut self) {
        if let Some(view) = self.view.as_mut().filter(|_| Rule::Stable.applies()) {
            view.is_stable = false;
        }
        // The other members may deliver the close although this one does not.
        let is_closing = self.pending.iter().any(|change| matches!(change, Change::Close { .. }));
        if is_closing && Rule::PendingCloseEndsCurrent.applies() {
            (self.is_current, self.is_assumed_current) = (false, false);
        }
    }

    /// Reports whether the current membership has quorum. A member that gains quorum broadcasts the fact. If no member
    /// [is up to date](Replica::is_current), fencing [tickets](crate::Ticket) taken before that broadcast is delivered
    /// become invalid.
    pub fn set_quorate(&mut self, is_quorate: bool) {
        if is_quorate && !self.is_quorate && !self.is_current {
            self.pending.push_back(Change::Quorate);
        }
        self.is_quorate = is_quorate;
        self.check_current();
    }

    pub(super) fn has_quorum(&self) -> bool {
        self.is_quorate
            && !(self.pending.contains(&Change::Quorate) && Rule::ConfirmQuorum.applies())
    }

    /// Another partition may have had quorum until now.
    pub(super) fn begin_epoch(&mut self) {
        self.table.clock.change += 1;
        self.epoch = self.table.clock;
        if !self.is_informed() && Rule::ForgetWithQuorum.applies() {
            let members = self.members().to_vec();
            self.forget(&members);
        } else if self.view.as_ref().is_some_and(|view| !view.are_all_informed) {
            self.repeat_departures();
        }
    }

    /// An old ticket still clears the claims, as it does on members that are informed.
    pub(super) fn apply_fenced(&mut self, ticket: &Ticket) {
        // The node may have rebooted before the fence agent returned.
        self.interrupted.retain(|node, _| Holder::Node(*node) != ticket.holder);
        let is_old = ticket.epoch < self.epoch && !self.is_informed();
        let is_void = matches!(ticket.holder, Holder::Node(node)
            if is_old && !self.members().contains(&node) && !self.table.state(node).has_ended());
        if !self.table.fenced(ticket) {
            return;
        }
        self.note_fencing(ticket);
        if is_void && Rule::ForgetTickets.applies() {
            self.table.entries.entry(ticket.holder.clone()).or_default().state = State::Unknown;
        }
    }

    pub(super) fn is_informed(&self) -> bool {
        self.view.as_ref().is_some_and(|view| view.is_informed)
    }

    /// Changes the list of configured nodes.
    pub fn set_nodes(&mut self, nodes: &[NodeId]) {
        if self.nodes == nodes {
            return;
        }
        // A current replica has seen every grant, and none went to a node without an entry.
        for node in nodes.iter().filter(|node| self.is_current && !self.nodes.contains(node)) {
            let closed = Entry { state: State::Closed, ..Entry::default() };
            self.table.entries.entry(Holder::Node(*node)).or_insert(closed);
        }
        self.nodes = nodes.to_vec();
        self.check_current();
    }

    pub(super) fn hello(&mut self, from: NodeId, is_current: bool, entries: Vec<(Holder, Entry)>) {
        let was_open = self.state(from) == State::Open;
        let Some(view) = self.view.as_mut().filter(|view| view.awaited.contains(&from)) else {
            return;
        };
        view.awaited.retain(|node| *node != from);
        view.is_informed |= is_current;
        view.are_all_informed |= is_current;
        for (holder, mut entry) in entries {
            match holder {
                // A member knows best what it runs.
                Holder::Node(node) if node == from => {
                    entry.version = view.id.start;
                    if entry.tenure == Stamp::default() {
                        entry.tenure = view.id.start;
                    }
                    // A restarted node has the stamp of its first view, in which it may have been alone.
                    let known = self.table.entries.get(&holder).map(|known| known.tenure);
                    if entry.tenure.change == 0 && known != Some(entry.tenure) {
                        self.interrupted.extend(was_open.then_some((node, entry.tenure)));
                    }
                    self.table.entries.insert(holder, entry);
                }
                Holder::Node(node) if view.members.contains(&node) => {}
                _ => self.table.merge(holder, entry),
            }
        }
        if view.is_merged() {
            self.renew_remote_claims();
            self.report_forgotten();
            self.table.release_stopped_guests();
            self.finish_migrations();
        }
    }

    pub(super) fn check_current(&mut self) {
        self.note_quorum();
        let is_open = self.table.state(self.me) == State::Open;
        if !is_open && Rule::CloseEndsCurrent.applies() {
            (self.is_current, self.is_assumed_current) = (false, false);
        }
        if is_open
            && !self.is_current
            && self.is_merged()
            && (self.has_quorum() || self.is_informed() && !Rule::CurrentNeedsQuorum.applies())
            && self.table.check_barrier(Requires::Fencing, &self.nodes, self.members()).is_ok()
            && let Some(view) = &mut self.view
        {
            (self.is_current, view.is_informed) = (true, true);
        }
    }

    /// A node whose tenure had ended may have begun another, unseen.
    fn forget(&mut self, except: &[NodeId]) {
        for (holder, entry) in &mut self.table.entries {
            if entry.state.has_ended()
                && matches!(holder, Holder::Node(node) if except.binary_search(node).is_err())
            {
                entry.state = State::Unknown;
            }
        }
    }

    /// A request was decided on for the membership that has just ended.
    fn refuse_open_requests(&mut self) {
        for change in std::mem::take(&mut self.pending) {
            match change {
                Change::Request { id, .. } => {
                    self.outputs.push_back(Output::Refused(id, Refusal::MembershipChanged));
                }
                Change::Accept { .. } | Change::Decline { .. } | Change::Quorate => {}
                fact => self.pending.push_back(fact),
            }
        }
        for (id, grant) in std::mem::take(&mut self.unaccepted) {
            self.withdraw(id, grant, Refusal::MembershipChanged);
        }
    }
}
