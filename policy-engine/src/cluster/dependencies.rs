//! Which primitives restart or move with each other. All instances of a clone count as one primitive.

use std::collections::{BTreeMap, BTreeSet};

use cib_model::Score;
use cib_model::agents::AgentKind;

use super::Cluster;
use super::constraint::{Kind, Ordered, Ordering};
use super::demand::Demand;
use super::resource::Variant;
use super::situation::Situation;
use crate::model::ids::ResourceId;
use crate::model::role::Role;
use crate::model::task::Task;

pub(crate) type Primitives<'c> = BTreeSet<&'c str>;

/// What one primitive is to another.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Relation {
    StartsAfter,
    /// An ordering that is not mandatory.
    MayStartAfter,
    /// The reverse of both.
    Precedes,
    /// Their actions may not overlap, or are ordered in another way.
    TakesTurnsWith,
    MustRunWith,
    /// The reverse of `MustRunWith`.
    Hosts,
    MayFollow,
    MayEvade,
    /// Either end of a negative colocation.
    Rivals,
}

pub(crate) struct Dependencies<'c> {
    /// The primitives within each resource.
    parts: Vec<Primitives<'c>>,
    edges: BTreeMap<(&'c str, Relation), Primitives<'c>>,
    kinds: BTreeMap<&'c str, AgentKind>,
}

impl<'c> Dependencies<'c> {
    /// `cluster` must have its constraints.
    pub fn of(cluster: &'c Cluster<'_>) -> Self {
        let leaves =
            (0..cluster.resources.len()).map(|index| cluster.leaves(index.into()).into_iter());
        let parts = leaves
            .map(|leaves| leaves.map(|leaf| &*cluster.resource(leaf).base_id).collect())
            .collect();
        let mut all = Dependencies { parts, edges: BTreeMap::new(), kinds: BTreeMap::new() };
        for (index, resource) in cluster.resources.iter().enumerate() {
            let kind = if resource.class == "ocf" {
                AgentKind::of(resource.agent)
            } else {
                AgentKind::Service
            };
            all.kinds.insert(&resource.base_id, kind);
            if let Some(launcher) = resource.launcher {
                all.start_after(index.into(), Relation::StartsAfter, launcher);
            }
            let Variant::Group(group) = &resource.variant else { continue };
            for pair in resource.children.windows(2) {
                if group.ordered {
                    all.start_after(pair[1], Relation::StartsAfter, pair[0]);
                }
                // A failure bans a cloned group as a whole.
                let pulls = cluster.resource(pair[1]).flags.critical || resource.instance.is_some();
                if group.colocated {
                    all.colocate(pair[1], pair[0], Score::INFINITY, pulls);
                }
            }
        }
        for colocation in &cluster.colocations {
            let is_cloned = cluster.resource(cluster.top(colocation.primary)).is_clone();
            let pulls =
                colocation.influence && (!is_cloned || colocation.primary_role == Role::Promoted);
            all.colocate(colocation.dependent, colocation.primary, colocation.score, pulls);
        }
        for demand in &cluster.demands {
            if let Demand::Ordering(ordering) = demand {
                all.order(ordering);
            }
        }
        all
    }

    fn add(&mut self, subject: ResourceId, relation: Relation, object: ResourceId) {
        for object in &self.parts[object.index()] {
            self.edges.entry((object, relation)).or_default().extend(&self.parts[subject.index()]);
        }
    }

    fn add_mutual(&mut self, one: ResourceId, relation: Relation, other: ResourceId) {
        self.add(one, relation, other);
        self.add(other, relation, one);
    }

    fn start_after(&mut self, then: ResourceId, relation: Relation, first: ResourceId) {
        self.add(then, relation, first);
        self.add(first, Relation::Precedes, then);
    }

    fn colocate(&mut self, dependent: ResourceId, primary: ResourceId, score: Score, pulls: bool) {
        let relation = if score < Score::ZERO { Relation::MayEvade } else { Relation::MayFollow };
        self.add(dependent, relation, primary);
        if pulls {
            self.add(primary, relation, dependent);
        }
        if score < Score::ZERO {
            self.add_mutual(dependent, Relation::Rivals, primary);
        }
        if score == Score::INFINITY {
            self.add(dependent, Relation::MustRunWith, primary);
            self.add(primary, Relation::Hosts, dependent);
        }
    }

    fn order(&mut self, ordering: &Ordering<'_>) {
        let mut order = |kind, (first, before), (then, after)| {
            let activates = |task| matches!(task, Task::Start | Task::Promote);
            if activates(before) && activates(after) {
                let is_mandatory = kind == Kind::Mandatory;
                let relation =
                    if is_mandatory { Relation::StartsAfter } else { Relation::MayStartAfter };
                self.start_after(then, relation, first);
            }
            if kind == Kind::Serialize || !(activates(before) && activates(after)) {
                self.add_mutual(then, Relation::TakesTurnsWith, first);
            }
        };
        let sets = match &ordering.ordered {
            Ordered::Pair { first, then, .. } => return order(ordering.kind, *first, *then),
            Ordered::Sets(sets) => sets,
        };
        for (index, set) in sets.iter().enumerate() {
            for pair in set.members.windows(2).filter(|_| set.sequential) {
                order(set.kind, (pair[0], set.task), (pair[1], set.task));
            }
            let Some(next) = sets.get(index + 1) else { continue };
            // Any one member may be enough.
            let kind = if set.require_all || ordering.kind == Kind::Serialize {
                ordering.kind
            } else {
                Kind::Optional
            };
            for first in &set.members {
                next.members
                    .iter()
                    .for_each(|then| order(kind, (*first, set.task), (*then, next.task)));
            }
        }
    }

    fn closure(
        &self,
        first: impl IntoIterator<Item = &'c str>,
        relations: &[Relation],
    ) -> Primitives<'c> {
        let (mut found, mut open) = (Primitives::new(), Vec::from_iter(first));
        while let Some(id) = open.pop() {
            if found.insert(id) {
                open.extend(
                    relations
                        .iter()
                        .filter_map(|relation| self.edges.get(&(id, *relation)))
                        .flatten(),
                );
            }
        }
        found
    }

    /// The primitives that are ordered directly after this one.
    pub fn followers(&self, id: &'c str) -> impl Iterator<Item = &'c str> {
        let relations = [Relation::StartsAfter, Relation::MayStartAfter].into_iter();
        relations.filter_map(move |relation| self.edges.get(&(id, relation))).flatten().copied()
    }

    /// The primitive, and those that its restart interrupts.
    pub fn restarted_with(&self, id: &'c str) -> Primitives<'c> {
        self.closure([id], &[Relation::StartsAfter])
    }

    /// The primitive, and those that cannot run without it.
    pub fn dependents(&self, id: &'c str) -> Primitives<'c> {
        self.closure([id], &[Relation::StartsAfter, Relation::MustRunWith])
    }

    /// The primitive, and those that have to be on its node.
    pub fn companions(&self, id: &'c str) -> Primitives<'c> {
        self.closure([id], &[Relation::MustRunWith])
    }

    /// The primitive, and those on whose node it has to be.
    pub fn hosts(&self, id: &'c str) -> Primitives<'c> {
        self.closure([id], &[Relation::Hosts])
    }

    /// The primitive, and those that it starts after or has to run with.
    pub fn needs(&self, id: &'c str) -> Primitives<'c> {
        self.closure([id], &[Relation::Precedes, Relation::Hosts])
    }

    /// The primitives that avoid its node, or whose node it avoids.
    pub fn rivals(&self, id: &'c str) -> Primitives<'c> {
        let hosts = self.hosts(id).into_iter();
        hosts
            .filter_map(|host| self.edges.get(&(host, Relation::Rivals)))
            .flatten()
            .copied()
            .collect()
    }

    /// The primitive, and those whose actions must not overlap with its own.
    pub fn serialized_with(&self, id: &'c str) -> Primitives<'c> {
        self.closure([id], &[Relation::TakesTurnsWith])
    }

    /// The primitive, and those that follow it to a node.
    pub fn placed_with(&self, id: &'c str) -> Primitives<'c> {
        self.closure([id], &[Relation::MayFollow])
    }

    /// The primitive, and those that its move may interrupt.
    pub fn moved_with(&self, id: &'c str) -> Primitives<'c> {
        self.closure(
            self.closure([id], &[Relation::MayFollow, Relation::MayEvade]),
            &[Relation::StartsAfter],
        )
    }

    pub fn is_service(&self, id: &str) -> bool {
        self.kinds.get(id).is_none_or(|kind| *kind == AgentKind::Service)
    }

    /// Whether this is an address, file system or volume on which services depend, and all of those are down. The clients
    /// of a service also depend on an address that follows it.
    pub fn is_idle(&self, id: &'c str, is_down: impl Fn(&str) -> bool) -> bool {
        if self.is_service(id) {
            return false;
        }
        let hosts = self.edges.get(&(id, Relation::Hosts)).filter(|_| self.kinds[id].is_address());
        let users = self.dependents(id).into_iter().chain(hosts.into_iter().flatten().copied());
        let mut services = users.filter(|user| self.is_service(user)).peekable();
        services.peek().is_some() && services.all(is_down)
    }
}
