//! The state of the DC's current transition: its progress, and the actions in flight on each node.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use cib_model::scalar::parse_interval_ms;
use cib_text::without_number;
use cluster_messages::is_connection;
use cluster_messages::mutation::{Mutation, planted};
use cluster_types::Timers;
use policy_engine::StartRules;
use policy_engine::transition::executor::{Driver, Outcome, TransitionExecutor};
use policy_engine::transition::{
    ActionKind, ActionRef, GraphAction, Synapse, Transition, TransitionKey,
};

use super::unrecovered::States;
use crate::task::Task;

/// A transition being carried out.
pub(super) struct Run {
    pub executor: TransitionExecutor,
    pub id: i32,
    /// The key of the only action, if that was found in flight at a join.
    pub adopted: Option<TransitionKey>,
    /// The states to save when the fencing of these nodes succeeds.
    pub unrecovered: States,
    /// The nodes with a saved state whose loss this transition was scheduled for.
    pub recovers: Vec<String>,
    pub network_delay: Duration,
    pub fencing_timeout: Duration,
    pub failed_start_offset: Option<String>,
    pub failed_stop_offset: Option<String>,
    /// The location of the saved scheduler input.
    pub source: Option<String>,
    recheck_by: Option<i64>,
    /// The maximum number of actions in flight; 0 for no limit.
    pub batch: usize,
    pub over: bool,
    /// The actions that were in flight when the last node left, or that give way. They count against no limit.
    pub before_loss: BTreeSet<u32>,
    /// Whether an action has completed since this was last reset.
    pub has_advanced: bool,

    pub jobs: Jobs,
    /// Actions in flight that put no load on any node.
    pub idle: BTreeSet<u32>,
    /// The nodes that started actions, such as fencing or shutdown, will take down: the action's task and the node's
    /// CIB id.
    pub downed: Vec<(Task, String)>,
    /// Pending cancellations: the action number by operation key and node.
    pub cancels: BTreeMap<(String, String), u32>,
    /// The hosts through which actions were sent to remote nodes, by action number.
    pub routed: BTreeMap<u32, String>,
    /// Notifications that count as in flight, but wait for the connection to their remote node.
    pub deferred: BTreeSet<u32>,
    pub shutdown: bool,
    /// Whether the DC calculates another transition after this one, even if this one completes successfully.
    pub is_followed: bool,
    /// The fencing actions pending in the fencer: the action number and target node, by request id.
    pub fences: BTreeMap<u64, (u32, String)>,
    /// Successful fencing actions that wait until the messaging subsystem has recorded their target as fenced: the
    /// action number and target node, by the id of that confirmation request.
    pub closing: BTreeMap<u64, (u32, String)>,
    /// The rules that decide when a resource may be started on a node, and whether the transition was scheduled with
    /// quorum.
    pub rules: Option<(Arc<StartRules>, bool)>,
    /// The resources whose actions have [waived](cluster_tenure::terms::Terms::waived) terms.
    pub waived: BTreeSet<String>,
    /// The deadlines of the actions in flight, by action number.
    pub deadlines: Timers<u32>,
    /// Where the synapse of an action is, by its number.
    positions: BTreeMap<u32, usize>,
}

impl Run {
    pub fn new(transition: Transition, source: Option<String>) -> Run {
        let time = |name: &str| {
            let text = transition.attribute(name)?;
            parse_interval_ms(text).ok().map(Duration::from_millis)
        };
        let text = |name: &str| transition.attribute(name).map(str::to_owned);
        let network_delay = time("cluster-delay").unwrap_or(Duration::from_secs(60));
        Run {
            id: transition.attribute("transition_id").and_then(|id| id.parse().ok()).unwrap_or(0),
            adopted: None,
            recovers: Vec::new(),
            unrecovered: States::new(),
            network_delay,
            fencing_timeout: time("fencing-timeout")
                .or(time("stonith-timeout"))
                .unwrap_or(network_delay),
            failed_start_offset: text("failed-start-offset"),
            failed_stop_offset: text("failed-stop-offset"),
            source,
            recheck_by: transition.attribute("recheck-by").and_then(|at| at.parse().ok()),
            batch: transition.attribute("batch-limit").and_then(|l| l.parse().ok()).unwrap_or(0),
            over: false,
            before_loss: BTreeSet::new(),
            has_advanced: false,
            jobs: BTreeMap::new(),
            idle: BTreeSet::new(),
            downed: Vec::new(),
            cancels: BTreeMap::new(),
            routed: BTreeMap::new(),
            deferred: BTreeSet::new(),
            shutdown: false,
            fences: BTreeMap::new(),
            closing: BTreeMap::new(),
            rules: None,
            waived: BTreeSet::new(),
            is_followed: false,
            deadlines: Timers::default(),
            positions: transition
                .synapses()
                .iter()
                .map(|step| step.action.head.id)
                .zip(0..)
                .collect(),
            executor: TransitionExecutor::new(transition),
        }
    }

    /// Frees the graph of a finished transition, because the probe actions of a large cluster take tens of megabytes.
    pub fn forget_steps(&mut self) {
        self.executor = TransitionExecutor::new(Transition::default());
        self.positions.clear();
    }

    /// Whether the transition has finished.
    pub fn is_over(&self) -> bool {
        self.over
    }

    /// Whether a key refers to this transition, given this controller's UUID.
    pub fn has_key(&self, uuid: &str, key: &TransitionKey) -> bool {
        self.adopted
            .as_ref()
            .map_or(key.uuid == uuid && key.transition == self.id, |own| own == key)
    }

    pub fn recheck_by(&self) -> Option<i64> {
        self.recheck_by
    }

    /// The action with this number in the current transition.
    pub fn action(&self, number: u32) -> Option<&GraphAction> {
        Some(&self.executor.transition().synapses()[*self.positions.get(&number)?].action)
    }

    /// Whether `action` starts an instance of a promotable clone that this transition also promotes. The agent's start
    /// may change the promotion scores.
    pub fn precedes_promotion(&self, action: &GraphAction) -> bool {
        let promotes = |synapse: &Synapse| {
            task(&synapse.action) == Task::Promote && base(&synapse.action) == base(action)
        };
        task(action) == Task::Start
            && action.attributes.get("CRM_meta_promoted_max").is_some()
            && self.executor.transition().synapses().iter().any(promotes)
    }

    /// The task, such as fencing or shutdown, of a started action that takes down the node with this CIB id.
    pub fn takes_down(&self, xml_id: &str) -> Option<Task> {
        self.downed.iter().find(|(_, id)| id == xml_id).map(|(task, _)| *task)
    }

    /// The limit on all actions in flight, given the limit `burdening` on actions that put load on a node; 0 for no
    /// limit. Actions that only wait for a node to boot or for a fence device do not count against `burdening`.
    pub fn batch_limit(&self, burdening: usize) -> usize {
        match (burdening, self.batch) {
            (0, _) => 0,
            (burdening, 0) => burdening + self.idle.len(),
            (burdening, wanted) => wanted.min(burdening + self.idle.len()),
        }
    }

    /// Whether the connection to a remote node is starting.
    pub fn is_connecting(&self, node: &str) -> bool {
        let mut in_flight = self.idle.iter().filter_map(|number| self.action(*number));
        in_flight.any(|action| task(action) == Task::Start && connection(action) == Some(node))
    }

    pub fn is_aborted(&self) -> bool {
        self.executor.completion().1.is_some()
    }

    pub fn is_fencing(&self) -> bool {
        !self.fences.is_empty() || !self.closing.is_empty()
    }

    /// Returns false if the action was not in flight.
    pub fn confirm(&mut self, number: u32, failed: bool) -> bool {
        let was_in_flight = self.executor.confirm(number, failed);
        if was_in_flight {
            self.release_job(number);
        }
        was_in_flight
    }

    pub fn release_job(&mut self, number: u32) {
        self.has_advanced = true;
        self.deadlines.cancel(&number);
        self.idle.remove(&number);
        self.deferred.remove(&number);
        let Some(action) = self.action(number).cloned() else { return };
        for node in job_nodes(&action) {
            if let Some((jobs, migrations)) = self.jobs.get_mut(&node) {
                *jobs = jobs.saturating_sub(1);
                *migrations = migrations.saturating_sub(u32::from(is_migration(&action)));
            }
        }
    }
}

pub(super) fn task(action: &GraphAction) -> Task {
    Task::named(&action.head.operation)
}

/// The name that all instances of a resource share.
pub(super) fn base(action: &GraphAction) -> Option<&str> {
    action.resource.as_ref().map(|resource| without_number(&resource.id))
}

/// The name of the node that an action is for.
pub(super) fn node(action: &ActionRef) -> Option<&str> {
    action.node.as_deref().map(|(name, _)| name.as_str())
}

/// The node that an action fences with a device. `None` for unfencing.
pub(crate) fn fence_target(action: &GraphAction) -> Option<&str> {
    let fences = action.head.kind == ActionKind::Cluster
        && action.attributes.get("CRM_meta_stonith_action").is_some_and(|verb| verb != "on");
    node(&action.head).filter(|_| fences)
}

/// The resource that gets a post-stop notification from an action.
pub(super) fn notified_of_stop(action: &GraphAction) -> Option<&str> {
    base(action).filter(|_| {
        task(action) == Task::Notify
            && action.attributes.get("CRM_meta_notify_type") == Some("post")
            && action.attributes.get("CRM_meta_notify_operation") == Some("stop")
    })
}

pub(super) fn is_probe(action: &GraphAction) -> bool {
    let interval = action.attributes.get("CRM_meta_interval").unwrap_or("0");
    action.head.kind == ActionKind::Resource && task(action) == Task::Monitor && interval == "0"
}

pub(super) fn is_same_instance(one: &GraphAction, other: &GraphAction) -> bool {
    (base(one), node(&one.head)) == (base(other), node(&other.head))
}

/// The scheduler repeats a pending action that is still wanted.
pub(super) fn repeats(action: &GraphAction, pending: &GraphAction) -> bool {
    task(action) == task(pending) && is_same_instance(action, pending)
}

fn is_migration(action: &GraphAction) -> bool {
    matches!(task(action), Task::MigrateTo | Task::MigrateFrom)
}

/// Whether an action is over only when its result is there.
pub(super) fn is_awaited(action: &GraphAction) -> bool {
    !action.attributes.get("CRM_meta_op_no_wait").is_some_and(crate::options::is_true)
}

/// The Pacemaker Remote node whose connection an action is of.
pub(super) fn connection(action: &GraphAction) -> Option<&str> {
    let resource = action.resource.as_ref()?;
    is_connection(&resource.class, resource.provider.as_deref(), &resource.agent)
        .then_some(&resource.id)
}

/// Whether all there is to an action is to wait: for the fencer, a fence device or a Pacemaker Remote node. The start of
/// a management board that has lost power takes its whole timeout, just when its node's resources need recovery.
/// An operation on a task starts no process either.
fn burdens_nobody(action: &GraphAction) -> bool {
    let is_device = action.resource.as_ref().is_some_and(|resource| resource.class == "stonith");
    action.head.kind != ActionKind::Resource
        || connection(action).is_some()
        || super::tasks::is_of_task(action)
        || is_device && task(action) == Task::Start
}

/// Nodes on which an action counts as a job.
fn job_nodes(action: &GraphAction) -> Vec<String> {
    if burdens_nobody(action) {
        return Vec::new();
    }
    if let Some(router) = &action.head.router_node {
        return vec![router.clone()];
    }
    if is_migration(action) {
        return ["CRM_meta_migrate_source", "CRM_meta_migrate_target"]
            .iter()
            .filter_map(|name| action.attributes.get(name).map(str::to_owned))
            .collect();
    }
    action.head.node.iter().map(|node| node.0.clone()).collect()
}

/// The number of actions in flight per node, and how many of them are migrations.
type Jobs = BTreeMap<String, (u32, u32)>;

fn add_job(jobs: &mut Jobs, action: &GraphAction) {
    for node in job_nodes(action) {
        let (jobs, migrations) = jobs.entry(node).or_default();
        *jobs += 1;
        *migrations += u32::from(is_migration(action));
    }
}

/// Which primitives go first when the limits on concurrent actions are reached.
#[derive(Default)]
pub(super) struct Ranks {
    /// Those that were active on the lost nodes.
    pub displaced: BTreeSet<String>,
    /// Those that a retry is acting on.
    pub retried: BTreeSet<String>,
}

impl Ranks {
    const COUNT: usize = 3;

    fn of(&self, action: &GraphAction) -> usize {
        match base(action).filter(|_| !is_migration(action)) {
            Some(id) if self.retried.contains(id) => 2,
            Some(id) if self.displaced.contains(id) => 0,
            _ => 1,
        }
    }
}

/// The actions of all transitions that count against the limits during a failover: those that began after the loss. An
/// action competes only with those of its own rank or a better one.
pub(super) struct Budget<'b> {
    ranks: &'b Ranks,
    /// For each rank, its competitors by node, and their number in the whole cluster.
    competitors: [(Jobs, usize); Ranks::COUNT],
}

impl<'b> Budget<'b> {
    pub fn new<'r>(runs: impl Iterator<Item = &'r Run>, ranks: &'b Ranks) -> Self {
        let mut budget = Budget { ranks, competitors: Default::default() };
        for run in runs {
            for action in run.executor.in_flight() {
                if !run.before_loss.contains(&action.head.id) || is_migration(action) {
                    budget.add(action);
                }
            }
        }
        budget
    }

    fn add(&mut self, action: &GraphAction) {
        for (jobs, total) in &mut self.competitors[self.ranks.of(action)..] {
            add_job(jobs, action);
            *total += usize::from(!burdens_nobody(action));
        }
    }
}

/// Collects what is to be started; whether it may is decided with the limits.
pub(super) struct Collector<'c, 'b> {
    /// With the limit on actions in the whole cluster, or 0.
    pub failover: Option<(&'c mut Budget<'b>, usize)>,
    /// The limits on concurrent actions by node name, and the default limit for nodes that are not listed.
    pub limits: &'c (BTreeMap<String, u32>, u32),
    pub migration_limit: Option<u32>,
    pub jobs: &'c mut Jobs,
    pub idle: &'c mut BTreeSet<u32>,
    /// See [`Run::before_loss`].
    pub exempt: &'c BTreeSet<u32>,
    pub fired: Vec<GraphAction>,
    /// The number of ready actions that were held back by a concurrency limit.
    pub held: u32,
    pub local: &'c str,
    pub shutdown: &'c mut bool,
}

impl Driver for Collector<'_, '_> {
    fn allowed(&mut self, action: &GraphAction) -> bool {
        let (jobs, must_wait) = match &self.failover {
            Some((budget, batch)) => {
                let (jobs, total) = &budget.competitors[budget.ranks.of(action)];
                (jobs, *batch > 0 && total >= batch)
            }
            None => (&*self.jobs, false),
        };
        let allowed = job_nodes(action).iter().all(|node| {
            let (jobs, migrations) = jobs.get(node).copied().unwrap_or_default();
            let migrating =
                is_migration(action) && self.migration_limit.is_some_and(|l| migrations >= l);
            jobs < self.limits.0.get(node).copied().unwrap_or(self.limits.1)
                && !migrating
                && !must_wait
        });
        self.held += u32::from(!allowed);
        allowed
    }

    fn is_waiting(&self) -> bool {
        self.held > 0
    }

    fn fire(&mut self, action: &GraphAction) -> Outcome {
        let head = &action.head;
        if head.kind == ActionKind::Pseudo {
            if matches!(task(action), Task::Fence | Task::Maintain) {
                self.fired.push(action.clone());
            }
            return Outcome::Confirmed;
        }
        let here =
            head.node.as_deref().is_some_and(|(name, _)| name.eq_ignore_ascii_case(self.local));
        if head.kind == ActionKind::Cluster && task(action) == Task::ShutDown && here {
            *self.shutdown = true;
            return Outcome::Confirmed;
        }
        let waits = is_awaited(action)
            && !(planted(Mutation::ConfirmWhenSent) && task(action) == Task::Stop);
        if waits && burdens_nobody(action) {
            self.idle.insert(head.id);
        }
        if waits {
            add_job(self.jobs, action);
            if let Some((budget, _)) = &mut self.failover
                && !self.exempt.contains(&head.id)
            {
                budget.add(action);
            }
        }
        self.fired.push(action.clone());
        if waits { Outcome::Started } else { Outcome::Confirmed }
    }
}

#[cfg(test)]
mod tests {
    use cib_model::{DateTime, Document};
    use policy_engine::transition::executor::Progress;
    use policy_engine::{Options, plan};

    use super::*;

    const CIB: &str = r#"<cib validate-with="pacemaker-4.0" have-quorum="1" dc-uuid="1"><configuration>
      <crm_config><cluster_property_set id="o">
        <nvpair id="o1" name="fencing-enabled" value="false"/>
        <nvpair id="o2" name="enable-startup-probes" value="false"/>
      </cluster_property_set></crm_config>
      <nodes><node id="1" uname="a"/></nodes>
      <resources>
        <primitive id="machine" class="ocf" provider="pacemaker" type="remote"/>
        <primitive id="x" class="ocf" provider="pacemaker" type="Dummy"/>
        <primitive id="y" class="ocf" provider="pacemaker" type="Dummy"/>
      </resources><constraints>
        <rsc_location id="lx" rsc="x" node="machine" score="-INFINITY"/>
        <rsc_location id="ly" rsc="y" node="machine" score="-INFINITY"/>
      </constraints></configuration><status>
      <node_state id="1" uname="a" in_ccm="true" crmd="online" join="member" expected="member"/>
      </status></cib>"#;

    /// Keys of what is fired when so many steps may burden the nodes, and each node may have one job.
    fn fired(run: &mut Run, burdening: usize) -> Vec<String> {
        let (limits, mut fired) = ((BTreeMap::new(), 1), Vec::new());
        loop {
            run.executor.set_batch_limit(run.batch_limit(burdening));
            let mut collector = Collector {
                limits: &limits,
                failover: None,
                migration_limit: None,
                jobs: &mut run.jobs,
                idle: &mut run.idle,
                exempt: &run.before_loss,
                fired: Vec::new(),
                held: 0,
                local: "a",
                shutdown: &mut run.shutdown,
            };
            let progress = run.executor.pass(&mut collector);
            fired
                .extend(collector.fired.iter().map(|action| action.head.operation_key.to_string()));
            if progress != Progress::Active {
                return fired;
            }
        }
    }

    #[test]
    fn fencing_does_not_wait_for_its_turn() {
        let cib = CIB
            .replace(r#""fencing-enabled" value="false""#, r#""fencing-enabled" value="true""#)
            .replace("</nodes>", "<node id='2' uname='unseen'/></nodes>")
            .replace("<resources>", "<resources><primitive id='F' class='stonith' type='fence_x'/>")
            .replace(r#"probes" value="false""#, r#"probes" value="true""#);
        let (document, now) =
            (Document::parse(&cib).unwrap(), DateTime::from_epoch(1_790_000_000, 0));
        let mut transition = plan(&document, now, &Options::default()).transition;
        let fences = |transition| {
            fired(&mut Run::new(transition, None), 1).contains(&"stonith-unseen-reboot".to_owned())
        };
        assert!(!fences(transition.clone()));
        crate::leader::passes::precautions::fence_first(&mut transition);
        assert!(fences(transition));
    }

    #[test]
    fn the_start_of_a_fence_device_does_not_count_against_the_limits() {
        let cib = CIB.replace(
            "<resources>",
            "<resources><primitive id='F' class='stonith' type='fence_x'/>",
        );
        let (document, now) =
            (Document::parse(&cib).unwrap(), DateTime::from_epoch(1_790_000_000, 0));
        let mut run = Run::new(plan(&document, now, &Options::default()).transition, None);
        assert_eq!(fired(&mut run, 1), ["F_start_0", "machine_start_0", "x_start_0"]);
    }

    #[test]
    fn waiting_for_a_machine_takes_no_place_of_what_is_to_be_started() {
        let document = Document::parse(CIB).unwrap();
        let now = DateTime::from_epoch(1_790_000_000, 0);
        let mut run = Run::new(plan(&document, now, &Options::default()).transition, None);
        assert_eq!(fired(&mut run, 1), ["machine_start_0", "x_start_0"]);
        let mut heads = run.executor.transition().synapses().iter().map(|step| &step.action.head);
        let x = heads.find(|head| &*head.operation_key == "x_start_0").unwrap().id;
        assert!(run.executor.confirm(x, false));
        run.release_job(x);
        assert_eq!(fired(&mut run, 1), ["y_start_0"]);
    }
}
