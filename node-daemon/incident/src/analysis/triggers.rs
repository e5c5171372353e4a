//! From the triggers of a DC's decision to its cause. If several independent ones coincide, the cause is not known.

use super::cases::Cases;
use super::timeline::Timeline;
use crate::event::{ConfigurationChange, Edit, Event, Trigger};
use crate::report::Cause;

enum Candidate {
    Case(usize),
    /// A cause without a case yet, and its entry if it has one.
    New(Option<usize>, Cause),
}

/// The latest failure of an operation before an index.
pub(super) fn failure_cause(
    timeline: &Timeline<'_>,
    before: usize,
    resource: &str,
    node: &str,
    action: &str,
) -> Option<(usize, Cause)> {
    timeline.before(before).find_map(|(index, entry)| match &entry.event {
        Event::Operation(found)
            if (&*found.resource, &*found.node, &*found.action) == (resource, node, action) =>
        {
            Some((index, Cause::of_failure(found)?))
        }
        _ => None,
    })
}

/// Whether a trigger merely follows from another one in the list.
fn is_consequence(trigger: &Trigger, all: &[Trigger]) -> bool {
    all.iter().any(|other| match (trigger, other) {
        (Trigger::NodeLeft { .. }, Trigger::QuorumLost) => true,
        (
            Trigger::Attribute { node, .. } | Trigger::Cleanup { node },
            Trigger::NodeJoined { node: joined },
        ) => node == joined,
        // Agents adjust promotion scores in response to everything else.
        (Trigger::Attribute { name, .. }, other) => {
            name.starts_with("master-") && !matches!(other, Trigger::Attribute { .. })
        }
        _ => false,
    })
}

/// A roll's updates of its own record move nothing. Its latest change of standby also explains a node's return, and
/// the attributes that agents set during the switchover.
fn reduce_to_roll(candidates: &mut Vec<Candidate>) {
    let mut roll = None;
    candidates.retain(|candidate| {
        let Candidate::New(root, Cause::Configuration(change)) = candidate else { return true };
        let Some(edits) = change.edits_of_roll() else { return true };
        if !edits.is_empty() {
            let change = ConfigurationChange { edits, ..change.clone() };
            roll = Some(Candidate::New(*root, Cause::Configuration(change)));
        }
        false
    });
    let Some(roll) = roll else { return };
    // A value is recorded only for an administrator's settings, such as standby.
    let is_setting = |edit: &Edit| edit.detail.as_ref().is_some_and(|text| text.contains('='));
    candidates.retain(|candidate| match candidate {
        Candidate::New(_, Cause::Attribute { .. } | Cause::NodeJoined { .. }) => false,
        Candidate::New(_, Cause::Configuration(change)) => {
            change.client != "crm_attribute" || change.edits.iter().any(is_setting)
        }
        _ => true,
    });
    candidates.push(roll);
}

impl Cases {
    /// The case that led to the decision at an index.
    pub(super) fn case_of_decision(&mut self, timeline: &Timeline<'_>, index: usize) -> usize {
        if let Some(case) = self.by_root.get(&index) {
            return *case;
        }
        let mut candidates = self.candidates(timeline, index);
        let case = match (candidates.pop(), candidates.is_empty()) {
            (Some(Candidate::Case(case)), true) => case,
            (Some(Candidate::New(root, cause)), true) => {
                self.rooted_at(root.unwrap_or(index), cause)
            }
            (last, _) => {
                let cause = |candidate| match candidate {
                    Candidate::Case(case) => self.all[case].cause.clone(),
                    Candidate::New(_, cause) => cause,
                };
                let candidates = candidates.into_iter().chain(last).map(cause).collect();
                self.rooted_at(index, Cause::Unknown { candidates })
            }
        };
        self.by_root.insert(index, case);
        case
    }

    fn candidates(&self, timeline: &Timeline<'_>, index: usize) -> Vec<Candidate> {
        let Event::Decision(decision) = &timeline[index].event else { return Vec::new() };
        let triggers = &decision.triggers;
        let mut candidates = Vec::new();
        for trigger in triggers.iter().filter(|trigger| !is_consequence(trigger, triggers)) {
            let found = self.resolve(timeline, index, trigger);
            // A trigger whose entry is missing still makes the others uncertain.
            let unknown = found
                .is_empty()
                .then(|| Candidate::New(None, Cause::Unknown { candidates: Vec::new() }));
            for candidate in found.into_iter().chain(unknown) {
                let is_same = |known: &Candidate| matches!((known, &candidate), (Candidate::Case(one), Candidate::Case(other)) if one == other);
                if !candidates.iter().any(is_same) {
                    candidates.push(candidate);
                }
            }
        }
        reduce_to_roll(&mut candidates);
        candidates
    }

    fn resolve(&self, timeline: &Timeline<'_>, index: usize, trigger: &Trigger) -> Vec<Candidate> {
        let plain = |cause| vec![Candidate::New(None, cause)];
        match trigger.clone() {
            Trigger::NodeLeft { node } | Trigger::Shutdown { node } | Trigger::Fenced { node } => {
                self.current(timeline, index, &node)
                    .map(|state| Candidate::Case(state.case))
                    .into_iter()
                    .collect()
            }
            Trigger::Failure { resource, node, action } => {
                let failure = failure_cause(timeline, index, &resource, &node, &action);
                failure.map(|(root, cause)| Candidate::New(Some(root), cause)).into_iter().collect()
            }
            Trigger::Configuration { version } => changes_since(timeline, index, version),
            Trigger::NodeJoined { node } => match self.current(timeline, index, &node) {
                Some(state) if matches!(self.all[state.case].cause, Cause::ClusterDown { .. }) => {
                    vec![Candidate::Case(state.case)]
                }
                _ => plain(Cause::NodeJoined { node }),
            },
            Trigger::QuorumLost => plain(Cause::QuorumLost),
            Trigger::Attribute { node, name } => plain(Cause::Attribute { node, name }),
            Trigger::Cleanup { node } => plain(Cause::Cleanup { node }),
            Trigger::Ticket { tickets } => {
                plain(Cause::Ticket { tickets: Vec::from_iter(tickets) })
            }
            Trigger::Other => Vec::new(),
        }
    }
}

/// The changes from a version on that the DC had applied before a decision; none if the first is no longer recorded.
fn changes_since(timeline: &Timeline<'_>, decision: usize, version: [i64; 2]) -> Vec<Candidate> {
    let mut changes = Vec::new();
    for (index, entry) in
        timeline.before(decision).filter(|(_, entry)| entry.node == timeline[decision].node)
    {
        let Event::ConfigurationChanged(change) = &entry.event else { continue };
        if change.version < version {
            break;
        }
        changes.insert(0, Candidate::New(Some(index), Cause::Configuration(change.clone())));
        if change.version == version {
            return changes;
        }
    }
    Vec::new()
}
