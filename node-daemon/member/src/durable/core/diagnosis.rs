//! Derives a Raft node's status, including why it cannot make progress, and emits events when that status changes.

use std::collections::BTreeMap;
use std::time::Duration;

use super::Core;
use crate::durable::roster::Change;
use crate::durable::{Error, Event, FencingToken, NodeStatus, Role, Stall, StateMachine, Status};

const MAX_EVENTS: usize = 1024;
const MAX_WARNINGS: usize = 64;
const WARNING_INTERVAL: Duration = Duration::from_secs(60);

/// What the events so far have reported.
#[derive(Default)]
pub(super) struct Reported {
    status: Status,
    token: Option<FencingToken>,
    stalled_since: Option<Duration>,
    stall: Option<Stall>,
    has_compared_lists: bool,
    /// When each recent warning was given.
    warnings: BTreeMap<String, Duration>,
    missed: u64,
}

impl<S: StateMachine> Core<S> {
    /// The node's view of the cluster, as of the last call to [`Core::process`].
    pub fn status(&self) -> &Status {
        &self.reported.status
    }

    pub fn next_event(&mut self) -> Option<Event> {
        match std::mem::take(&mut self.reported.missed) {
            0 => self.events.pop_front(),
            missed => Some(Event::Missed(missed)),
        }
    }

    fn emit(&mut self, event: Event) {
        let is_fault = matches!(event, Event::Stalled(_) | Event::Warning(_));
        log::log!(if is_fault { log::Level::Warn } else { log::Level::Info }, "member: {event}");
        if self.events.len() == MAX_EVENTS {
            self.events.pop_front();
            self.reported.missed += 1;
        }
        self.events.push_back(event);
    }

    /// Emits a warning event. Identical warnings are emitted at most once a minute.
    pub fn warn(&mut self, text: String) {
        let recent = &mut self.reported.warnings;
        recent.retain(|_, at| self.now < *at + WARNING_INTERVAL);
        if recent.len() < MAX_WARNINGS && !recent.contains_key(&text) {
            recent.insert(text.clone(), self.now);
            self.emit(Event::Warning(text));
        }
    }

    fn nodes(&self) -> Vec<NodeStatus> {
        let roster = self.roster();
        let members = roster.members.iter().map(|(id, member)| (id.node(), member.address));
        let wanted = roster.wanted.iter().map(|(node, wanted)| (*node, wanted.address));
        let addresses: BTreeMap<_, _> = members.chain(wanted).collect();
        let node = |(id, address)| {
            let mut own = roster.members.keys().filter(|member| member.node() == id);
            let reachable = own.any(|member| self.is_reachable(*member));
            Some(NodeStatus { id, address, role: roster.role(id)?, reachable })
        };
        addresses.into_iter().filter_map(node).collect()
    }

    fn stall(&self) -> Option<Stall> {
        if self.was_removed() {
            return Some(Stall::Removed);
        }
        if self.applied() == 0 {
            return Some(self.why_not_joined());
        }
        if self.leader().is_some() {
            return None;
        }
        let voters = || self.roster().voters();
        let missing = voters().filter(|voter| !self.is_reachable(*voter));
        let mut missing: Vec<u32> = missing.map(|voter| voter.node()).collect();
        missing.sort_unstable();
        let has_quorum = 2 * missing.len() < voters().count();
        Some(if has_quorum { Stall::NoLeader } else { Stall::NoQuorum(missing) })
    }

    fn why_not_joined(&self) -> Stall {
        let me = self.me.node();
        let reports = self.peers.values().map(|peer| &peer.hello);
        if let Some(latest) = reports.filter(|one| one.applied > 0).max_by_key(|one| one.applied) {
            return if latest.members.contains(&self.me) {
                Stall::CatchingUp(me)
            } else if latest.members.iter().any(|member| member.node() == me) {
                Stall::NotReplaced(me)
            } else {
                Stall::NotAdded(me)
            };
        }
        let listed = &self.settings.listed;
        if let Some(stall) = self.peers.iter().find_map(|(id, peer)| self.mismatch(id.node(), peer))
        {
            return stall;
        }
        let has_address = |node| {
            let instance = if node == me { Some(self.me) } else { self.peer(node).map(|it| it.0) };
            instance.is_some_and(|instance| !self.announced(instance).is_empty())
        };
        let missing: Vec<u32> =
            listed.iter().map(|it| it.0).filter(|node| !has_address(*node)).collect();
        if missing.is_empty() { Stall::NoLeader } else { Stall::Bootstrapping(missing) }
    }

    /// Why a request has timed out. `change` is a membership change that was accepted but is incomplete.
    pub(super) fn explain_timeout(&self, change: Option<Change>) -> Stall {
        let roster = self.roster();
        self.stall().unwrap_or_else(|| match change {
            Some(Change::Add(node, _) | Change::Replace(node, _)) => {
                let instance = roster.wanted.get(&node).and_then(|wanted| wanted.instance);
                match instance.filter(|instance| self.is_reachable(*instance)) {
                    Some(_) => Stall::CatchingUp(node),
                    None => Stall::AwaitingNode(node),
                }
            }
            Some(Change::Remove(node))
                if roster.voters().any(|id| id.node() == node && !self.has_quorum_without(id)) =>
            {
                Stall::RemovalUnsafe(node)
            }
            _ => Stall::Slow,
        })
    }

    pub(super) fn report(&mut self) {
        let leader = self.leader().map(|leader| leader.node());
        let status =
            Status { leader, applied: self.applied(), nodes: self.nodes(), stall: self.stall() };
        let token = self.lease().and_then(|lease| lease.token_at(self.now));
        let old_token = std::mem::replace(&mut self.reported.token, token);
        if old_token.is_some() && token != old_token {
            self.emit(Event::Deposed);
        }
        if status.nodes != self.reported.status.nodes {
            self.emit(Event::NodesChanged(status.nodes.clone()));
        }
        if leader != self.reported.status.leader {
            self.emit(Event::LeaderChanged(leader));
        }
        if let Some(token) = token.filter(|_| token != old_token) {
            self.emit(Event::Elected(token));
        }
        self.report_stall(status.stall.as_ref());
        if status.stall.is_none() {
            self.report_other_lists(&status.nodes);
        }
        self.reported.status = status;
    }

    /// The last report of a node that has failed.
    pub fn report_failure(&mut self, error: &Error) {
        if self.reported.token.take().is_some() {
            self.emit(Event::Deposed);
        }
        self.reported.status.stop(Some(error));
    }

    fn report_stall(&mut self, stall: Option<&Stall>) {
        let Some(stall) = stall else {
            self.reported.stalled_since = None;
            if self.reported.stall.take().is_some() {
                self.emit(Event::Resumed);
            }
            return;
        };
        // An election is over sooner.
        let due = *self.reported.stalled_since.get_or_insert(self.now) + self.settings.timeout * 2;
        let is_due = self.now >= due || *stall == Stall::Removed;
        if is_due && self.reported.stall.as_ref() != Some(stall) {
            self.reported.stall = Some(stall.clone());
            self.emit(Event::Stalled(stall.clone()));
        }
    }

    /// The ids in `Cluster` only create the cluster, so an edit of them must not pass in silence.
    fn report_other_lists(&mut self, nodes: &[NodeStatus]) {
        if self.reported.has_compared_lists || self.applied() < self.leader_applied() {
            return;
        }
        self.reported.has_compared_lists = true;
        let stored = nodes.iter().filter(|node| node.role != Role::Leaving);
        if stored.clone().map(|node| node.id).ne(self.settings.listed.iter().map(|node| node.0)) {
            let list: Vec<_> =
                stored.map(|node| format!("{} at {}", node.id, node.address)).collect();
            self.warn(format!(
                "the configured node list is ignored because the cluster has other nodes ({}); \
                 update the list, or use add_node and remove_node",
                list.join(", ")
            ));
        }
    }

    fn leader_applied(&self) -> u64 {
        match self.leader() {
            Some(leader) if leader == self.me => self.raft.raft.raft_log.last_index(),
            leader => leader
                .and_then(|leader| self.peers.get(&leader))
                .map_or(u64::MAX, |peer| peer.hello.applied),
        }
    }
}
