//! Lets a confirmation, fencing or clean shutdown from before quorum count.
//!
//! A replica that is not current resets ended tenures to unknown, because the node may have run elsewhere since. This
//! module ends them again where that is impossible. If the members are a majority, the node would have needed one of
//! them; if all absent nodes were off together, it would have had to join or fence them. Either way a member would know
//! of a later tenure, unless it has restarted since. So each member reports when it entered the last view that it has
//! forgotten.

use std::collections::BTreeMap;
use std::time::Duration;

use cluster_types::NodeId;

use super::{Output, Replica};
use crate::claim::Holder;
use crate::message::{Change, Content, Message};
use crate::rule::Rule;
use crate::table::{Stamp, State, Ticket};

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
enum Cause {
    Shutdown,
    Fencing,
    Confirmation,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
struct Departure {
    tenure: Stamp,
    /// The node ran nothing at some moment after this time.
    since: Duration,
    cause: Cause,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub(super) struct Departures {
    now: Duration,
    view_began: Duration,
    /// See [`Replica::set_forgotten`].
    forgotten: Option<Duration>,
    /// The same of the other members.
    reports: BTreeMap<NodeId, Duration>,
    known: BTreeMap<NodeId, Departure>,
}

impl Replica {
    /// Sets the wall clock, before [`Replica::install`] and [`Replica::confirm`].
    pub fn set_time(&mut self, now: Duration) {
        self.departures.now = now;
    }

    /// Sets the wall-clock time at which this node last entered a view before this replica was created; zero if never.
    /// Without it, nothing that other members learnt before quorum counts.
    pub fn set_forgotten(&mut self, last_view: Duration) {
        self.departures.forgotten = Some(last_view);
    }

    /// Follows [`Replica::fenced`] if an administrator has confirmed that the node is off, and so are the absent nodes
    /// that were confirmed before it.
    pub fn confirm(&mut self, ticket: &Ticket) {
        if let Holder::Node(node) = ticket.holder {
            let (tenure, since) = (ticket.tenure, self.departures.now);
            self.departures
                .known
                .insert(node, Departure { tenure, since, cause: Cause::Confirmation });
        }
    }

    /// The nodes whose confirmation from before quorum does not count, once that is decided.
    pub fn discarded_confirmations(&self) -> Vec<NodeId> {
        let is_decided = self.is_idle()
            && self.has_quorum()
            && (self.is_informed()
                || self
                    .members()
                    .iter()
                    .all(|it| *it == self.me || self.departures.reports.contains_key(it)));
        let confirmed = self
            .departures
            .known
            .iter()
            .filter(|(_, it)| is_decided && it.cause == Cause::Confirmation);
        confirmed
            .map(|(node, _)| *node)
            .filter(|node| !self.table.state(*node).has_ended())
            .collect()
    }

    fn departed(&mut self, node: NodeId, cause: Cause) {
        let tenure = self.table.ticket(Holder::Node(node)).tenure;
        let Departures { known, view_began, forgotten, .. } = &mut self.departures;
        if forgotten.is_some() && known.get(&node).is_none_or(|it| it.tenure != tenure) {
            known.insert(node, Departure { tenure, since: *view_began, cause });
        }
    }

    pub(super) fn note_fencing(&mut self, ticket: &Ticket) {
        if let Holder::Node(node) = ticket.holder
            && self.view.as_ref().is_some_and(|view| view.id.start <= ticket.epoch)
        {
            self.departed(node, Cause::Fencing);
        }
    }

    /// Called before the view changes to `members`.
    pub(super) fn note_departures(&mut self, members: &[NodeId]) {
        let old = self.view.as_ref().filter(|view| view.is_merged());
        for node in old.map(|view| view.members.clone()).unwrap_or_default() {
            if !members.contains(&node)
                && self.state(node) == State::Closed
                && self.table.is_idle(node)
            {
                self.departed(node, Cause::Shutdown);
            }
        }
        let Departures { known, reports, view_began, now, .. } = &mut self.departures;
        // They were checked against the old view.
        self.pending.retain(
            |it| !matches!(it, Change::Vouch { node, is_open: false } if known.contains_key(node)),
        );
        known.retain(|node, _| !members.contains(node));
        reports.clear();
        *view_began = *now;
    }

    fn absent(&self) -> impl Iterator<Item = &NodeId> {
        self.nodes.iter().filter(|node| !self.members().contains(node))
    }

    /// Called when the view has merged.
    pub(super) fn report_forgotten(&mut self) {
        if let (Some(view), Some(forgotten)) = (&self.view, self.departures.forgotten)
            && !self.is_informed()
            && view.members.len() > 1
            && self.absent().next().is_some()
        {
            let content = Content::Forgotten(forgotten);
            self.outputs.push_back(Output::Send(Message { view: view.id, content }));
        }
    }

    pub(super) fn forgotten_reported(&mut self, from: NodeId, last_view: Duration) {
        self.departures.reports.insert(from, last_view);
    }

    pub(super) fn restate_departures(&mut self) {
        for (node, change) in self.valid_departures(|node| !self.table.state(node).has_ended()) {
            let is_same = |other: &Change| match other {
                Change::Fenced(ticket) => ticket.holder == Holder::Node(node),
                _ => *other == change,
            };
            if !self.pending.iter().any(is_same) {
                self.pending.push_back(change);
            }
        }
    }

    /// For members that gain quorum after this one has become current, and so forget what it keeps.
    pub(super) fn repeat_departures(&mut self) {
        for (_, change) in self.valid_departures(|_| true) {
            self.submit(change);
        }
    }

    fn valid_departures(&self, is_wanted: impl Fn(NodeId) -> bool) -> Vec<(NodeId, Change)> {
        let known = self.departures.known.iter();
        let valid = known.filter(|(node, it)| is_wanted(**node) && self.still_holds(**node, it));
        let change = |(&node, &Departure { tenure, cause, .. })| match cause {
            Cause::Shutdown => {
                self.table.is_idle(node).then_some((node, Change::Vouch { node, is_open: false }))
            }
            Cause::Fencing | Cause::Confirmation => Some((
                node,
                Change::Fenced(Ticket { holder: Holder::Node(node), tenure, epoch: self.epoch }),
            )),
        };
        valid.filter_map(change).collect()
    }

    fn still_holds(&self, node: NodeId, departure: &Departure) -> bool {
        let is_confirmed = |node: &NodeId| {
            let departure = self.departures.known.get(node);
            departure
                .is_some_and(|it| it.cause == Cause::Confirmation && self.is_unrefuted(*node, it))
        };
        let would_be_noticed = || {
            2 * self.absent().count() < self.nodes.len()
                || self.absent().all(|other| {
                    is_confirmed(other)
                        || *other == node
                            && self.nodes.len() == 2
                            && departure.cause == Cause::Fencing
                })
                || !Rule::DepartureNeedsWitness.applies()
        };
        self.is_merged()
            && !self.members().contains(&node)
            && self.is_unrefuted(node, departure)
            && (self.is_informed() || would_be_noticed())
    }

    /// Whether no member knows, or may have forgotten, a later tenure of the node.
    fn is_unrefuted(&self, node: NodeId, departure: &Departure) -> bool {
        let remembers = |member: &NodeId| {
            *member == self.me
                || self.departures.reports.get(member).is_some_and(|at| *at < departure.since)
                || !Rule::WitnessesRemember.applies()
        };
        self.table.ticket(Holder::Node(node)).tenure == departure.tenure
            && (self.is_informed() || self.members().iter().all(remembers))
    }
}
