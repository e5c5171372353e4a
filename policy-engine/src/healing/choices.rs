//! The ways to clear the failures of a primitive, and which of them do no harm.

use std::collections::BTreeSet;

use super::Step;
use super::cleanup::{self, Cleanup, is_clearable};
use super::view::{Change, Verb, View};
use crate::cluster::dependencies::Primitives;
use crate::cluster::options::PlacementStrategy;

/// How often one review runs the scheduler to find the choices that do harm.
const ROUNDS: usize = 3;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Choice<'c> {
    /// Retry it on these nodes, among which the scheduler chooses.
    RetryAnywhere(Vec<&'c str>),
    RetryOn(&'c str),
    /// Let its failures on a node expire.
    Forget(&'c str),
}

impl<'c> Choice<'c> {
    pub fn nodes(&self) -> &[&'c str] {
        match self {
            Choice::RetryAnywhere(nodes) => nodes,
            Choice::RetryOn(node) | Choice::Forget(node) => std::slice::from_ref(node),
        }
    }

    pub fn is_retry(&self) -> bool {
        !matches!(self, Choice::Forget(_))
    }
}

pub(super) struct Proposal<'c> {
    pub id: &'c str,
    pub choice: Choice<'c>,
    pub cleanup: Cleanup,
    /// The primitives that may start or move with it.
    reach: Primitives<'c>,
}

impl<'c> Proposal<'c> {
    pub fn new(view: &View<'c>, id: &'c str, choice: Choice<'c>) -> Proposal<'c> {
        let cleanup = match choice {
            Choice::Forget(node) => {
                Cleanup { allowed: [(id.to_owned(), node.to_owned())].into(), ..Cleanup::default() }
            }
            _ => cleanup::retry(view, id, choice.nodes()),
        };
        Proposal { id, choice, cleanup, reach: view.dependencies.moved_with(id) }
    }

    /// Whether one scheduler run can judge both. It could not tell which of two nodes has moved a common neighbour.
    pub fn goes_with(&self, other: &Proposal<'_>) -> bool {
        match (&self.choice, &other.choice) {
            (one, other) if one.is_retry() != other.is_retry() => false,
            (Choice::RetryAnywhere(_), _) | (_, Choice::RetryAnywhere(_)) => true,
            (own, theirs) => own == theirs || self.reach.is_disjoint(&other.reach),
        }
    }
}

fn has_failure_timeout(view: &View<'_>, id: &str) -> bool {
    view.instances(id).any(|instance| instance.failure_timeout_ms > 0)
}

/// While a clone is up, an administrator's `failure-timeout` decides when its other instances return.
pub(super) fn is_missing(view: &View<'_>, id: &str) -> bool {
    let lacks_instance = || {
        view.instances(id).any(|instance| !view.runs(instance)) && !has_failure_timeout(view, id)
    };
    !view.is_disabled(id) && (!view.is_up(id) || lacks_instance())
}

/// Whether the scheduler may take the primitive from node to node as its starts fail. Only the first start is tried on a
/// copy of the CIB, so no move may be able to interrupt a service.
fn may_roam<'c>(view: &View<'c>, id: &'c str) -> bool {
    let cluster = view.cluster;
    // Placement gives it only the capacity that is left, unless a part of its group runs.
    let may_displace = cluster.options.placement_strategy != PlacementStrategy::Default
        && view.dependencies.moved_with(id).iter().any(|other| view.is_up(other));
    // These would only repeat their login to the same host.
    let logs_in = view
        .instances(id)
        .any(|instance| instance.flags.fence_device || instance.flags.remote_connection);
    let is_cloned = view.instances(id).any(|instance| instance.instance.is_some());
    is_cloned || !(logs_in || may_displace || view.is_tied(id))
}

/// The choices for a primitive, best first. `turn` selects the node that a retry on a single node begins with.
pub(super) fn all<'c>(
    view: &View<'c>,
    id: &'c str,
    turn: usize,
    has_expired: bool,
) -> Vec<Choice<'c>> {
    // Maintenance or standby would hide a move until it ends.
    let is_usable =
        |node| view.online_node(node).is_some_and(|node| !node.standby && !node.maintenance);
    let failed =
        || view.failures_of(id).filter(|(node, _)| is_usable(node) && is_clearable(view, id, node));
    let is_free = |node: &&str| {
        !view.is_up(id) || view.instances_on(id, node).all(|instance| instance.flags.unique)
    };
    let mut nodes = Vec::from_iter(failed().map(|(node, _)| node).filter(is_free));
    let mut choices = Vec::new();
    if is_missing(view, id) && !nodes.is_empty() {
        // The other members of its group may have failed on other nodes.
        let all = view.cluster.nodes.iter().map(|node| &*node.name);
        let all = all.filter(|node| nodes.contains(node) || !view.is_up(id) && is_usable(node));
        choices.extend(may_roam(view, id).then(|| Choice::RetryAnywhere(all.collect())));
        let first = turn % nodes.len();
        nodes.rotate_left(first);
        let hosts = Vec::from_iter(
            view.dependencies.hosts(id).into_iter().filter(|host| view.serves(host)),
        );
        nodes.sort_by_key(|node| {
            hosts.iter().any(|host| view.instances_on(host, node).next().is_none())
        });
        choices.extend(nodes.into_iter().map(Choice::RetryOn));
    }
    let is_managed =
        || view.related(id).flat_map(|other| view.instances(other)).all(|part| part.flags.managed);
    if has_expired && view.is_up(id) && !has_failure_timeout(view, id) && is_managed() {
        let expired = failed().filter(|(_, failures)| {
            // Without this ban, its next failed start would take its neighbours to that node.
            let protects = view.is_tied(id)
                && failures.attributes.iter().any(|count| count.name.ends_with("#start_0"));
            !protects
                && (!failures.attributes.is_empty()
                    || failures.entries.iter().any(|entry| entry.counts && !entry.is_hard))
        });
        choices.extend(expired.map(|(node, _)| Choice::Forget(node)));
    }
    choices
}

/// A proposal that is in neither list is still undecided.
#[derive(Default)]
pub(super) struct Selection<'c> {
    pub accepted: Vec<Proposal<'c>>,
    /// Those that execute the accepted proposals.
    pub steps: Vec<Step>,
    /// Each primitive with the harm that its choice would do, if it is not merely useless.
    pub rejected: Vec<(&'c str, Option<String>)>,
}

/// Tries all proposals on one copy of the CIB, and again without those that were to blame for something.
pub(super) fn select<'c>(view: &View<'c>, mut open: Vec<Proposal<'c>>) -> Selection<'c> {
    let mut selection = Selection::default();
    for _ in 0..ROUNDS {
        if open.is_empty() {
            break;
        }
        let mut all = Cleanup::default();
        open.iter().for_each(|proposal| all.add(&proposal.cleanup));
        let steps = all.steps(view);
        let rejected = objections(view, &open, &view.changes_after(&steps));
        if rejected.is_empty() {
            return Selection { accepted: open, steps, ..selection };
        }
        open.retain(|proposal| rejected.iter().all(|(id, _)| *id != proposal.id));
        selection.rejected.extend(rejected);
    }
    selection
}

fn objections<'c>(
    view: &View<'c>,
    open: &[Proposal<'c>],
    changes: &BTreeSet<Change>,
) -> Vec<(&'c str, Option<String>)> {
    let caused = Vec::from_iter(changes.difference(view.scheduled()));
    let activates = |proposal: &Proposal<'_>, node: Option<&str>| {
        caused.iter().any(|change| {
            change.activates()
                && proposal.reach.contains(&*change.subject)
                && node.is_none_or(|node| node == change.node)
        })
    };
    let is_retry = open.iter().any(|proposal| proposal.choice.is_retry());
    let unwanted = caused.iter().copied().filter(|change| {
        view.is_harm(change)
            || !is_retry && !view.instances(&change.subject).all(|part| part.flags.fence_device)
    });
    let averted = view.scheduled().difference(changes).filter(|change| change.verb == Verb::Fence);
    let mut found = Vec::<(&str, Option<String>)>::new();
    let mut blamed = Vec::from_iter(unwanted.chain(averted));
    blamed.sort_by_key(|change| !view.is_harm(change));
    for change @ Change { verb, subject, node } in blamed {
        // Without a constraint between them, it has taken the other's capacity.
        let tests: [&dyn Fn(&Proposal<'_>) -> bool; 4] = [
            &|it| it.reach.contains(&**subject),
            &|it| view.are_related(it.id, subject) && activates(it, Some(node)),
            &|it| view.are_related(it.id, subject),
            &|_| true,
        ];
        let closest = tests.into_iter().find(|test| open.iter().any(test));
        let verb = if *verb == Verb::Fence { "fence" } else { "interrupt" };
        for proposal in open.iter().filter(|it| closest.is_some_and(|test| test(it))) {
            if found.iter().all(|(id, _)| *id != proposal.id) {
                let nodes = proposal.choice.nodes().join(", ");
                let harm = (view.is_harm(change) && changes.contains(change))
                    .then(|| format!("allowing it on {nodes} again would {verb} {subject}"));
                found.push((proposal.id, harm));
            }
        }
    }
    // Another's harm may be what keeps it down.
    if found.is_empty() && is_retry {
        found.extend(open.iter().filter(|it| !activates(it, None)).map(|it| (it.id, None)));
    }
    found
}
