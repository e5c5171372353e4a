//! Incidents of nodes: loss, shutdown, fencing, and the exit of a subsystem.

use std::collections::BTreeMap;

use super::blackouts::Blackout;
use super::cases::Cases;
use super::loss::Loss;
use super::timeline::Timeline;
use super::triggers::failure_cause;
use crate::event::{Decision, Event, PlannedFencing, RingId, Trigger};
use crate::report::{Cause, NodeEnd, Unavailable};

/// How long after a node's return the DC may still be reacting to its absence.
const AFTERMATH_MS: i64 = 30_000;
/// What happens this long before the last node goes down, or after the nodes return, is part of a blackout.
pub(super) const BLACKOUT_MS: i64 = 300_000;

/// A node's latest case.
pub(super) struct NodeState {
    pub case: usize,
    phase: Phase,
    /// The outage of its membership.
    outage: Option<usize>,
    /// A quorate partition has continued without it, so its own actions no longer count.
    pub is_excluded: bool,
    fencing: Fencing,
    /// The whole cluster was down, so no other node may be there to record its return.
    may_return_alone: bool,
    /// The last ring whose quorum is in the case.
    shown: RingId,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Phase {
    /// Still a member, and about to shut down or be fenced.
    Leaving,
    Away,
    /// A member again, but subsystems may still exit as a consequence.
    Back,
    Over,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Fencing {
    NotRequested,
    Pending,
    Failed,
    Done,
}

impl NodeState {
    fn is_open(&self) -> bool {
        matches!(self.phase, Phase::Leaving | Phase::Away) || self.fencing == Fencing::Pending
    }
}

impl Cases {
    fn open_node(&mut self, node: &str, cause: Cause, index: usize, phase: Phase) -> usize {
        let case = self.open(cause, index);
        self.assign_node(node, case, phase, None);
        case
    }

    fn assign_node(&mut self, node: &str, case: usize, phase: Phase, outage: Option<usize>) {
        self.all[case].nodes.push(node.to_owned());
        let (fencing, shown) = (Fencing::NotRequested, RingId::default());
        let state = NodeState {
            case,
            phase,
            outage,
            is_excluded: false,
            may_return_alone: false,
            fencing,
            shown,
        };
        self.nodes.insert(node.to_owned(), state);
    }

    /// Opens the case of a blackout, which takes over the nodes' recent cases. `index` is the last entry before it.
    pub(super) fn cluster_down(
        &mut self,
        timeline: &Timeline<'_>,
        index: usize,
        blackout: &Blackout<'_>,
    ) {
        let since = timeline.blackouts.range(..index).next_back().map_or(0, |(last, _)| last + 1);
        let down_ms = (since..=index).map(|entry| timeline.time(entry)).max().unwrap_or(0);
        let is_recent = |step: &usize| {
            *step >= since && down_ms.saturating_sub(timeline.time(*step)) < BLACKOUT_MS
        };
        let fencer = |node: &str| {
            self.last_fencer(timeline, node).filter(is_recent).map(|step| &*timeline[step].node)
        };
        let mut nodes: BTreeMap<NodeEnd, Vec<String>> = BTreeMap::new();
        for (&node, &end) in &blackout.ends {
            let is_mutual = |peer: &str| {
                peer != node
                    && fencer(peer) == Some(node)
                    && blackout.ends.get(peer) != Some(&NodeEnd::Shutdown)
            };
            let is_fenced = |state: &NodeState| state.is_open() && state.fencing == Fencing::Done;
            let end = match end {
                NodeEnd::Shutdown => end,
                _ if fencer(node).is_some_and(is_mutual) => NodeEnd::FencedEachOther,
                _ if self.nodes.get(node).is_some_and(is_fenced) => NodeEnd::Fenced,
                _ => end,
            };
            nodes.entry(end).or_default().push(node.to_owned());
        }
        let case = self.open(Cause::ClusterDown { nodes }, index);
        let first_outage = self.outages.len();
        for node in blackout.ends.keys() {
            let earlier = self.nodes.get(*node).filter(|state| state.is_open());
            let steps = earlier.iter().flat_map(|state| &self.all[state.case].steps);
            let steps: Vec<usize> = steps.copied().filter(is_recent).collect();
            let outage = earlier.and_then(|state| state.outage);
            if outage.is_none() || !steps.is_empty() {
                self.all[case].steps.extend(steps);
                self.all[case].outages.extend(outage);
                self.assign_node(node, case, Phase::Away, outage);
                self.begin_absence(node, down_ms);
            }
        }
        for state in self.nodes.values_mut() {
            (state.is_excluded, state.may_return_alone) = (false, true);
        }
        self.all_resources_lost(case, blackout, down_ms);
        for outage in &mut self.outages[first_outage..] {
            outage.is_upper_bound = blackout.ends.get(&*outage.node) != Some(&NodeEnd::Shutdown);
        }
    }

    /// The entry in which a fence agent was started against an absent node, unless it is known to have failed.
    fn last_fencer(&self, timeline: &Timeline<'_>, node: &str) -> Option<usize> {
        let state = self.nodes.get(node).filter(|state| state.is_open())?;
        self.all[state.case].steps.iter().rev().find_map(|step| match &timeline[*step].event {
            Event::FenceAgentStarted { target, .. } if target == node => Some(Some(*step)),
            Event::FenceAgentFailed { .. } | Event::Fenced { ok: false, .. } => Some(None),
            _ => None,
        })?
    }

    /// Adds an entry to a node's open case, or opens one with this cause.
    fn node_step(&mut self, node: &str, index: usize, cause: Cause) -> &mut NodeState {
        let case = match self.nodes.get(node) {
            Some(state) if state.is_open() => state.case,
            _ => self.open_node(node, cause, index, Phase::Leaving),
        };
        self.all[case].steps.insert(index);
        self.nodes.get_mut(node).expect("found or opened")
    }

    pub(super) fn node_lost(&mut self, index: usize, loss: Loss) {
        let Loss { node, ring, began_ms, is_quorate, cause, evidence } = loss;
        if !self.nodes.get(&node).is_some_and(NodeState::is_open) {
            self.open_node(&node, cause.clone(), index, Phase::Away);
        }
        let state = self.node_step(&node, ring, cause);
        (state.phase, state.is_excluded) = (Phase::Away, is_quorate);
        let case = state.case;
        self.all[case].steps.extend(evidence);
        self.begin_absence(&node, began_ms);
    }

    /// A node that rejoins only to be fenced has one outage, until its last return.
    fn begin_absence(&mut self, node: &str, began_ms: i64) {
        let Some(state) = self.nodes.get(node) else { return };
        let (case, outage) = (state.case, state.outage);
        let outage =
            outage.unwrap_or_else(|| self.begin_outage(case, Unavailable::Node, node, began_ms));
        self.outages[outage].end = None;
        self.nodes.entry(node.to_owned()).and_modify(|state| state.outage = Some(outage));
    }

    /// A node's latest case, unless it was over long before the entry at an index, and so cannot explain it.
    pub(super) fn current(
        &self,
        timeline: &Timeline<'_>,
        index: usize,
        node: &str,
    ) -> Option<&NodeState> {
        let is_recent =
            |last: &usize| timeline.time(index).saturating_sub(timeline.time(*last)) < AFTERMATH_MS;
        self.nodes.get(node).filter(|state| {
            state.is_open() || self.all[state.case].steps.last().is_some_and(is_recent)
        })
    }

    /// When the node's latest absence began.
    pub(super) fn absent_since(&self, node: &str) -> Option<i64> {
        Some(self.outages[self.nodes.get(node)?.outage?].began_ms)
    }

    pub(super) fn fencing_planned(
        &mut self,
        timeline: &Timeline<'_>,
        index: usize,
        decision: &Decision,
        fencing: &PlannedFencing,
    ) {
        let node = &fencing.node;
        let has_left = decision.triggers.contains(&Trigger::NodeLeft { node: node.clone() });
        let continues = self.current(timeline, index, node).is_some_and(|state| {
            state.is_open()
                || state.fencing == Fencing::Failed
                || has_left && state.fencing != Fencing::Done
        });
        if !continues {
            let failure = decision.triggers.iter().rev().find_map(|trigger| match trigger {
                // A remote node has the name of its connection resource.
                Trigger::Failure { resource, node: on, action }
                    if on == node || resource == node =>
                {
                    failure_cause(timeline, index, resource, on, action)
                }
                Trigger::Attribute { node: on, name } if on == node && name == "terminate" => {
                    Some((index, Cause::Attribute { node: node.clone(), name: name.clone() }))
                }
                _ => None,
            });
            self.open_fenced(node, index, failure);
        }
        let Some(state) = self.nodes.get_mut(node) else { return };
        state.fencing = Fencing::Pending;
        let case = state.case;
        self.all[case].steps.insert(index);
        let began_ms = self.absent_since(node).unwrap_or(timeline.time(index));
        self.resources_lost(case, fencing, began_ms);
    }

    /// Opens the case of a member that is fenced, because of a failure if one is known.
    fn open_fenced(&mut self, node: &str, index: usize, failure: Option<(usize, Cause)>) {
        let (root, cause) = failure.unwrap_or((index, Cause::Unknown { candidates: Vec::new() }));
        let case = self.open_node(node, cause, index, Phase::Leaving);
        self.all[case].steps.insert(root);
    }

    pub(super) fn node_event(&mut self, timeline: &Timeline<'_>, index: usize) {
        let me = &timeline[index].node;
        let unknown = || Cause::Unknown { candidates: Vec::new() };
        match &timeline[index].event {
            Event::ShutdownRequested { node }
                if !self.nodes.get(node).is_some_and(NodeState::is_open) =>
            {
                self.node_step(node, index, Cause::Shutdown { node: node.clone() });
            }
            Event::TerminateRequested { node } => {
                let case = self.node_step(node, index, unknown()).case;
                if !self.all[case].cause.is_known() {
                    self.all[case].cause =
                        Cause::Attribute { node: node.clone(), name: "terminate".to_owned() };
                }
            }
            Event::FenceRequested { target, client } => {
                let cause = client.clone().map_or_else(unknown, |client| Cause::FenceRequest {
                    node: target.clone(),
                    client,
                    origin: me.clone(),
                });
                self.node_step(target, index, cause).fencing = Fencing::Pending;
            }
            Event::FenceAgentStarted { target, .. } => {
                self.node_step(target, index, unknown());
            }
            Event::FenceAgentFailed { target, .. } | Event::FenceDelayed { target, .. } => {
                if let Some(case) = self.current(timeline, index, target).map(|state| state.case) {
                    self.all[case].steps.insert(index);
                }
            }
            Event::Fenced { target, ok, .. } => self.fenced(timeline, index, target, *ok),
            Event::SubsystemExited { subsystem } => self.subsystem_exited(index, me, subsystem),
            Event::Quorum { quorate, members } => self.quorum(timeline, index, *quorate, members),
            Event::Started { .. } | Event::Stopped | Event::Keepalives { .. } => {
                if let Some(state) = self.nodes.get(me).filter(|state| state.is_open()) {
                    self.all[state.case].steps.insert(index);
                    self.note_reset(timeline, index, state.case);
                }
            }
            Event::Steady { .. } => {
                if let Some(state) =
                    self.nodes.get_mut(me).filter(|state| state.phase == Phase::Back)
                {
                    state.phase = Phase::Over;
                }
            }
            _ => {}
        }
    }

    /// A node that returns before the others have quorum is not fenced, so only its boot shows what it has lost.
    fn note_reset(&mut self, timeline: &Timeline<'_>, index: usize, case: usize) {
        let Some((suspension, reason)) = timeline.suspension_before_boot(index) else { return };
        let node = &timeline[index].node;
        // The reset is more recent than the stops for lack of quorum, which are incidents of their own.
        self.all[case].opened = index;
        self.all[case].steps.insert(suspension);
        self.all[case].resets.insert(node.clone(), reason.to_owned());
        let began_ms = self.absent_since(node).unwrap_or(timeline.time(suspension));
        self.lost_in_reset(case, node, began_ms);
    }

    fn fenced(&mut self, timeline: &Timeline<'_>, index: usize, node: &str, ok: bool) {
        // Several requests share one fencing, and all fail when the node returns.
        if let Some(state) = self.current(timeline, index, node)
            && !ok
            && !state.is_open()
            && state.fencing == Fencing::Failed
        {
            let case = state.case;
            self.all[case].steps.insert(index);
            return;
        }
        // Both halves of a two-node cluster have quorum. The one that fences the other carries on.
        if let Some(winner) = self.nodes.get_mut(&timeline[index].node).filter(|_| ok) {
            winner.is_excluded = false;
        }
        let state = self.node_step(node, index, Cause::Unknown { candidates: Vec::new() });
        let was =
            std::mem::replace(&mut state.fencing, if ok { Fencing::Done } else { Fencing::Failed });
        let case = state.case;
        match (ok, state.phase) {
            (true, Phase::Away) => {}
            (true, _) => {
                state.phase = Phase::Away;
                self.begin_absence(node, timeline.time(index));
            }
            (false, Phase::Leaving) => state.phase = Phase::Over,
            (false, _) => {}
        }
        // The requester's record is missing, so the fencing itself may be what halted the node.
        let cause = &mut self.all[case].cause;
        if ok && was == Fencing::NotRequested && matches!(cause, Cause::Halted { .. }) {
            *cause = Cause::Unknown { candidates: Vec::new() };
        }
    }

    fn subsystem_exited(&mut self, index: usize, node: &str, subsystem: &str) {
        let case = match self.nodes.get(node) {
            Some(state)
                if state.is_open()
                    && matches!(self.all[state.case].cause, Cause::Shutdown { .. }) =>
            {
                return;
            }
            Some(state) if state.is_open() || state.phase == Phase::Back => state.case,
            _ => {
                let cause = Cause::SubsystemExited {
                    node: node.to_owned(),
                    subsystem: subsystem.to_owned(),
                };
                self.open_node(node, cause, index, Phase::Back)
            }
        };
        self.all[case].steps.insert(index);
    }

    fn quorum(&mut self, timeline: &Timeline<'_>, index: usize, quorate: bool, members: &[String]) {
        let entry = &timeline[index];
        let mut returned = Vec::new();
        for (node, state) in self.nodes.iter_mut().filter(|(_, state)| state.phase == Phase::Away) {
            let is_witness = entry.node != *node || quorate && state.may_return_alone;
            if members.contains(node) && is_witness && (quorate || !state.is_excluded) {
                returned.push(node.clone());
            } else if !quorate
                && std::mem::replace(&mut state.shown, entry.position.ring) != entry.position.ring
            {
                // A node that has just started is alone at first, which is no news.
                let steps = &mut self.all[state.case].steps;
                let is_start =
                    |step: &usize| matches!(timeline[*step].event, Event::Started { .. });
                if !steps.iter().any(is_start) {
                    steps.insert(index);
                }
            }
        }
        returned.iter().for_each(|node| self.node_returned(node, index));
    }

    pub(super) fn node_returned(&mut self, node: &str, index: usize) {
        let Some(state) = self.nodes.get_mut(node).filter(|state| state.phase == Phase::Away)
        else {
            return;
        };
        (state.phase, state.is_excluded) = (Phase::Back, false);
        self.all[state.case].steps.insert(index);
        if let Some(outage) = state.outage {
            self.outages[outage].end = Some(index);
        }
    }
}
