//! The cluster as one review sees it, and what the scheduler would do with it.

use std::cell::OnceCell;
use std::collections::{BTreeMap, BTreeSet};

use cib_model::Document;
use cib_model::configuration::trial;
use cib_model::settings::{MetaAttribute, Settings};
use cib_text::without_number;

use super::{Failure, FailureAttribute, Moment, Occasion, Step, failure_attributes, failures};
use crate::cluster::dependencies::Dependencies;
use crate::cluster::node::Node;
use crate::cluster::resource::Resource;
use crate::cluster::{Cluster, Switches, input};
use crate::model::role::Role;
use crate::plan::{Options, plan};
use crate::related;
use crate::transition::GraphAction;

/// An action that changes what runs where.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Change {
    pub verb: Verb,
    /// The primitive, or the node that goes down.
    pub subject: String,
    pub node: String,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Verb {
    Fence,
    ShutDown,
    Demote,
    Stop,
    Start,
    Promote,
}

impl Change {
    pub fn of(action: &GraphAction) -> Option<Change> {
        let node = &action.head.node.as_deref()?.0;
        let primitive = action.resource.as_ref().map(|resource| without_number(&resource.id));
        let (verb, subject) = match &*action.head.operation {
            "stonith" if action.attributes.get("CRM_meta_stonith_action") != Some("on") => {
                (Verb::Fence, &**node)
            }
            "do_shutdown" => (Verb::ShutDown, &**node),
            "demote" => (Verb::Demote, primitive?),
            "stop" => (Verb::Stop, primitive?),
            "start" | "migrate_from" => (Verb::Start, primitive?),
            "promote" => (Verb::Promote, primitive?),
            _ => return None,
        };
        Some(Change { verb, subject: subject.to_owned(), node: node.clone() })
    }

    pub fn activates(&self) -> bool {
        matches!(self.verb, Verb::Start | Verb::Promote)
    }
}

/// The failures of one primitive on one node.
#[derive(Default)]
pub(super) struct Failures<'c> {
    pub entries: Vec<Failure<'c>>,
    pub attributes: Vec<FailureAttribute<'c>>,
}

pub(super) struct View<'c> {
    pub cib: &'c Document,
    pub now: Moment<'c>,
    pub cluster: &'c Cluster<'c>,
    pub settings: Settings<'c>,
    pub dependencies: Dependencies<'c>,
    /// By primitive and node.
    pub failures: BTreeMap<&'c str, BTreeMap<&'c str, Failures<'c>>>,
    primitives: BTreeMap<&'c str, Vec<&'c Resource<'c>>>,
    sets: BTreeMap<String, usize>,
    scheduled: OnceCell<BTreeSet<Change>>,
}

impl<'c> View<'c> {
    /// Does nothing with a CIB that the scheduler refuses too.
    pub fn with(cib: &Document, now: Moment<'_>, read: impl FnOnce(&View<'_>)) {
        let mut cib = cib.clone();
        if cib_model::schema::upgrade(&mut cib).is_err() {
            return;
        }
        let (generated, switches) =
            (input::generate(&cib), Switches { live: true, ..Switches::default() });
        let cluster = &Cluster::read(&cib, &generated, now.date, switches).with_constraints();
        let mut view = View {
            cib: &cib,
            now,
            cluster,
            settings: Settings::at(&cib, now.date),
            dependencies: Dependencies::of(cluster),
            failures: BTreeMap::new(),
            primitives: BTreeMap::new(),
            sets: related::sets(cluster),
            scheduled: OnceCell::new(),
        };
        for resource in &cluster.resources {
            if resource.is_primitive() && !(resource.flags.removed && resource.active_on.is_empty())
            {
                view.primitives.entry(&resource.base_id).or_default().push(resource);
            }
        }
        for entry in failures(&cib) {
            view.failures
                .entry(entry.primitive)
                .or_default()
                .entry(entry.node)
                .or_default()
                .entries
                .push(entry);
        }
        for count in failure_attributes(&cib) {
            view.failures
                .entry(count.primitive)
                .or_default()
                .entry(count.node)
                .or_default()
                .attributes
                .push(count);
        }
        view.failures.retain(|id, _| view.primitives.contains_key(id));
        read(&view);
    }

    pub fn primitive(&self, id: &str) -> Option<&'c str> {
        self.primitives.get_key_value(id).map(|(id, _)| *id)
    }

    pub fn instances(&self, id: &str) -> impl Iterator<Item = &'c Resource<'c>> + use<'_, 'c> {
        self.primitives.get(id).into_iter().flatten().copied()
    }

    /// The instances that are active on a node, or have an action in flight there.
    pub fn instances_on(
        &self,
        id: &str,
        node: &str,
    ) -> impl Iterator<Item = &'c Resource<'c>> + use<'_, 'c> {
        let node = self.cluster.find_node(None, Some(node));
        self.instances(id).filter(move |instance| {
            node.is_some_and(|node| {
                instance.active_on.contains(&node)
                    || instance.pending.is_some_and(|action| action.node == node)
            })
        })
    }

    pub fn online_node(&self, name: &str) -> Option<&'c Node<'c>> {
        Some(self.cluster.node(self.cluster.find_node(None, Some(name))?))
            .filter(|node| node.online && !node.unclean)
    }

    pub fn failures_of(
        &self,
        id: &str,
    ) -> impl Iterator<Item = (&'c str, &Failures<'c>)> + use<'_, 'c> {
        self.failures.get(id).into_iter().flatten().map(|(node, failures)| (*node, failures))
    }

    pub fn entries_of(&self, id: &str) -> impl Iterator<Item = &Failure<'c>> + use<'_, 'c> {
        self.failures_of(id).flat_map(|(_, failures)| &failures.entries)
    }

    pub fn runs(&self, instance: &Resource<'_>) -> bool {
        self.cluster.runs_well(instance)
    }

    /// Whether it belongs to a promotable clone, and is not promoted.
    pub fn is_replica(&self, instance: &Resource<'_>) -> bool {
        let mut outer =
            std::iter::successors(instance.parent, |id| self.cluster.resource(*id).parent);
        instance.current_role != Role::Promoted
            && outer.any(|id| {
                self.cluster.resource(id).is_clone() && self.cluster.resource(id).flags.promotable
            })
    }

    pub fn is_disabled(&self, id: &str) -> bool {
        self.instances(id).any(|instance| {
            instance.meta(MetaAttribute::TargetRole).and_then(Role::parse) == Some(Role::Stopped)
        })
    }

    /// Whether a second copy would do harm.
    pub fn is_exclusive(&self, id: &str) -> bool {
        self.instances(id).any(|part| {
            part.flags.unique && !part.flags.fence_device && !part.flags.remote_connection
        })
    }

    /// Whether an instance runs, and is promoted if it can be.
    pub fn is_up(&self, id: &str) -> bool {
        self.instances(id).any(|instance| self.runs(instance) && !self.is_replica(instance))
    }

    /// Whether anybody may notice its stop. An unmanaged service may be running by hand.
    pub fn serves(&self, id: &str) -> bool {
        let is_down = |id: &str| {
            self.instances(id).all(|instance| {
                !self.runs(instance) && (instance.flags.managed || instance.flags.blocked)
            })
        };
        self.instances(id).any(|instance| self.runs(instance) && !instance.flags.fence_device)
            && self.primitive(id).is_some_and(|id| !self.dependencies.is_idle(id, is_down))
    }

    /// Whether a move of the primitive may interrupt another one that serves.
    pub fn is_tied(&self, id: &'c str) -> bool {
        let own = self.dependencies.dependents(id);
        self.dependencies.moved_with(id).difference(&own).any(|other| self.serves(other))
    }

    pub fn is_harm(&self, change: &Change) -> bool {
        change.verb == Verb::Fence || !change.activates() && self.serves(&change.subject)
    }

    pub fn are_related(&self, one: &str, other: &str) -> bool {
        self.sets.get(one).is_some_and(|set| self.sets.get(other) == Some(set))
    }

    pub fn related(&self, id: &str) -> impl Iterator<Item = &'c str> {
        self.primitives.keys().copied().filter(move |other| self.are_related(id, other))
    }

    /// The failures during a trial decide it, so none may be cleared.
    pub fn is_on_trial(&self) -> bool {
        self.cib.root().child("configuration").and_then(trial::deadline).is_some()
    }

    pub fn in_flight(&self) -> impl Iterator<Item = &String> {
        let in_flight = match self.now.occasion {
            Occasion::Routine { in_flight } => Some(in_flight),
            Occasion::BeforeScheduling => None,
        };
        in_flight.into_iter().flatten()
    }

    /// Whether the primitive, something that it needs or something that may move with it has an action in flight or due.
    /// The `retried` ones count only if it depends on them or they on it, since their actions may never end.
    pub fn is_busy(&self, id: &'c str, retried: &BTreeSet<String>) -> bool {
        let mut near = self.dependencies.moved_with(id);
        near.retain(|other| !retried.contains(*other));
        near.extend(&self.dependencies.needs(id) | &self.dependencies.dependents(id));
        self.in_flight().any(|other| near.contains(&**other))
            || self.scheduled().iter().any(|change| near.contains(&*change.subject))
    }

    pub fn scheduled(&self) -> &BTreeSet<Change> {
        self.scheduled.get_or_init(|| self.changes_after(&[]))
    }

    pub fn changes_after(&self, steps: &[Step]) -> BTreeSet<Change> {
        let mut cib = self.cib.clone();
        super::apply(steps, &mut cib);
        let transition = plan(&cib, self.now.date, &Options::live()).transition;
        transition.synapses().iter().filter_map(|synapse| Change::of(&synapse.action)).collect()
    }
}
