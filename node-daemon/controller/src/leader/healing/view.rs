//! The CIB of one review, and what the scheduler would do with it. Costly parts are computed on first use.

use std::cell::{Cell, OnceCell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use cib_model::settings::Settings;
use cib_model::{DateTime, Document};
use cluster_census::{Failure, failures};
use policy_engine::status::{Instance, NodeState, Resource, Status};
use policy_engine::transition::Transition;
use policy_engine::{Options, plan_live, related_resources};

use crate::leader::run::{base, fence_target, node, task};
use crate::task::Task;

/// An action that changes what runs where.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Change {
    pub verb: Verb,
    /// The primitive, or the node that is fenced.
    pub subject: String,
    pub node: String,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Verb {
    Fence,
    Demote,
    Stop,
    /// Also the arrival of a live migration.
    Start,
    Promote,
}

impl Verb {
    pub fn disturbs(self) -> bool {
        matches!(self, Verb::Fence | Verb::Demote | Verb::Stop)
    }
}

pub(super) struct View<'c> {
    pub cib: &'c Document,
    pub date: DateTime,
    /// On the monotonic clock.
    pub now: Duration,
    pub settings: Settings<'c>,
    /// By primitive, operation and interval. A resource that fails on every node has many equal failures.
    on_fail: RefCell<BTreeMap<[&'c str; 3], String>>,
    /// In the order of their primitives.
    pub failures: Vec<Failure<'c>>,
    status: OnceCell<Status>,
    scheduled: OnceCell<BTreeSet<Change>>,
    sets: OnceCell<BTreeMap<String, usize>>,
    next_review: Cell<Option<Duration>>,
}

impl<'c> View<'c> {
    pub fn new(cib: &'c Document, date: DateTime, now: Duration) -> View<'c> {
        let (status, scheduled, sets, next_review, on_fail) = Default::default();
        let (settings, mut failures) = (Settings::at(cib, date), Vec::from_iter(failures(cib)));
        failures.sort_by_key(|failure| failure.primitive);
        View { cib, date, now, settings, failures, status, scheduled, sets, next_review, on_fail }
    }

    /// Whether this time has come. If not, there will be a review then.
    pub fn is_past(&self, time: Duration) -> bool {
        if time > self.now {
            self.review_in(time - self.now);
        }
        time <= self.now
    }

    pub fn review_in(&self, pause: Duration) {
        self.postpone(self.next_review().map_or(pause, |earlier| earlier.min(pause)));
    }

    /// Replaces all earlier requests for a review.
    pub fn postpone(&self, pause: Duration) {
        self.next_review.set(Some(pause));
    }

    pub fn next_review(&self) -> Option<Duration> {
        self.next_review.get()
    }

    /// In seconds since 1970.
    pub fn epoch_in(&self, pause: Duration) -> i64 {
        self.date.epoch().saturating_add_unsigned(pause.as_secs())
    }

    pub fn status(&self) -> &Status {
        self.status.get_or_init(|| Status::of_current(self.cib, self.date))
    }

    pub fn instances(&self, id: &str) -> impl Iterator<Item = &Instance> + Clone + use<'_> {
        self.status().resource(id).into_iter().flat_map(Resource::instances)
    }

    pub fn is_online(&self, node: &str) -> bool {
        self.status().node(node).is_some_and(|node| node.state == NodeState::Online)
    }

    /// The number of the set of resources that are linked with this one, if it is configured.
    pub fn set_of(&self, id: &str) -> Option<usize> {
        self.sets.get_or_init(|| related_resources(self.cib, self.date)).get(id).copied()
    }

    /// Whether maintenance or standby hides a move of `id` to this node, which would happen when that ends.
    pub fn is_frozen(&self, id: &str, node: &str) -> bool {
        let mut unmanaged = self.status().instances().filter(|instance| !instance.managed);
        self.status().node(node).is_some_and(|node| node.standby || node.maintenance)
            || unmanaged.any(|instance| self.set_of(&instance.primitive) == self.set_of(id))
    }

    pub fn attribute(&self, failure: &Failure<'_>, name: &str) -> &'c str {
        self.cib.element(failure.element).attribute(name).unwrap_or_default()
    }

    /// The configured `on-fail` of the operation that has failed.
    pub fn on_fail(&self, failure: &Failure<'c>) -> String {
        let key @ [id, operation, interval] = [
            failure.primitive,
            self.attribute(failure, "operation"),
            self.attribute(failure, "interval"),
        ];
        let read = || {
            let values = self.settings.operation(
                id,
                operation,
                Duration::from_millis(interval.parse().unwrap_or(0)),
            );
            values.get("on-fail").unwrap_or_default().to_ascii_lowercase()
        };
        self.on_fail.borrow_mut().entry(key).or_insert_with(read).clone()
    }

    pub fn failures_of(&self, id: &str) -> &[Failure<'c>] {
        let rest =
            &self.failures[self.failures.partition_point(|failure| failure.primitive < id)..];
        &rest[..rest.partition_point(|failure| failure.primitive == id)]
    }

    pub fn scheduled(&self) -> &BTreeSet<Change> {
        self.scheduled.get_or_init(|| self.changes(self.cib))
    }

    pub fn transition(&self, cib: &Document) -> Transition {
        plan_live(cib, self.date, &Options::default()).transition
    }

    pub fn changes(&self, cib: &Document) -> BTreeSet<Change> {
        let transition = self.transition(cib);
        let changes = transition.synapses().iter().map(|step| &step.action).filter_map(|action| {
            let verb = match task(action) {
                Task::Fence => Verb::Fence,
                Task::Demote => Verb::Demote,
                Task::Stop => Verb::Stop,
                Task::Start | Task::MigrateFrom => Verb::Start,
                Task::Promote => Verb::Promote,
                _ => return None,
            };
            let subject = base(action).or(fence_target(action))?.to_owned();
            Some(Change { verb, subject, node: node(&action.head)?.to_owned() })
        });
        changes.collect()
    }
}
