//! The leader's current transition, and which of its actions are ready. No I/O.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use cib_model::DateTime;
use cib_model::scalar::parse_interval_ms;
use cib_model::settings::ClusterOption;
use lrm::agent::AgentSpec;
use lrm::operation::{Action, Interval, OpKey, Parameters, Request, Resource, ResourceId};
use policy_engine::transition::executor::{Driver, Outcome, Progress, TransitionExecutor};
use policy_engine::transition::{ActionKind, ClusterTask, FenceTask, GraphAction, Transition};
use policy_engine::{StartRules, start_rules};

use crate::claims;
use crate::ledger::{Basis, Change, Ledger};
use crate::order::{Order, OrderKind, Work};
use crate::removals::Removals;

/// Orders under way at a time, unless `batch-limit` is lower; well below the changes that a replica queues.
pub(crate) const MOST_ORDERS: usize = 64;
/// The same in the transition keys of all leaders, since they number transitions by the ledger's version.
const EXECUTOR: &str = "00000000-0000-0000-0000-000000000000";

type Refusal = Box<dyn std::error::Error>;

pub(crate) struct Run {
    pub basis: Basis,
    executor: TransitionExecutor,
    /// Ids of the actions under way, by transition key.
    awaited: BTreeMap<String, u32>,
    /// Resources whose history this transition has deleted, as it does when their agent changes.
    deleted: BTreeSet<ResourceId>,
    /// Read for the first order that needs a claim.
    rules: Option<StartRules>,
}

impl Run {
    pub fn new(basis: Basis, transition: Transition) -> Run {
        let limit = transition.attribute("batch-limit").and_then(|text| text.parse().ok());
        let mut executor = TransitionExecutor::new(transition);
        executor.set_batch_limit(
            limit.filter(|limit| (1..MOST_ORDERS).contains(limit)).unwrap_or(MOST_ORDERS),
        );
        Run { basis, executor, awaited: BTreeMap::new(), deleted: BTreeSet::new(), rules: None }
    }

    /// Whether the transition has no action left to issue or to wait for, as of the last [`Run::advance`].
    pub fn is_complete(&self) -> bool {
        self.awaited.is_empty()
    }

    /// Returns the transition's actions that are ready to be issued. `ledger`, the replicated state, must already
    /// include all actions issued earlier and must still accept this transition; an action that is no longer pending
    /// there has then succeeded or been refused.
    pub fn advance(
        &mut self,
        ledger: &Ledger,
        detached: &BTreeSet<u32>,
        removals: &Removals,
        now: DateTime,
    ) -> Vec<Change> {
        self.awaited.retain(|key, action| {
            let is_open = ledger.orders.values().any(|pending| pending.order.key == *key);
            // A refusal blocks only the actions that depend on it, so the fencing that resolves it still runs.
            if !is_open && !ledger.refused.contains(key) {
                self.executor.confirm(*action, false);
            }
            is_open
        });
        let option = |name| self.executor.transition().attribute(name).unwrap_or_default();
        let mut steps = Steps {
            ledger,
            detached,
            removals,
            transition: transition_number(self.basis.version),
            fencing_timeout: Duration::from_millis(
                parse_interval_ms(option(ClusterOption::FencingTimeout.name())).unwrap_or(60_000),
            ),
            failed_start_bans: option("failed-start-offset") != "1",
            awaited: &mut self.awaited,
            deleted: &mut self.deleted,
            orders: Vec::new(),
        };
        while self.executor.pass(&mut steps) == Progress::Active {}
        let with_claim = |order: Order| {
            let rules = &mut self.rules;
            let request = claims::needed(&order, &ledger.names, || {
                rules.get_or_insert_with(|| start_rules(&ledger.cib, now))
            });
            Change::Order(self.basis, Box::new(order), request)
        };
        steps.orders.into_iter().map(with_claim).collect()
    }
}

struct Steps<'s> {
    ledger: &'s Ledger,
    detached: &'s BTreeSet<u32>,
    removals: &'s Removals,
    transition: i32,
    fencing_timeout: Duration,
    failed_start_bans: bool,
    awaited: &'s mut BTreeMap<String, u32>,
    deleted: &'s mut BTreeSet<ResourceId>,
    orders: Vec<Order>,
}

impl Driver for Steps<'_> {
    fn allowed(&mut self, action: &GraphAction) -> bool {
        let is_held_back =
            action.resource.as_ref().is_some_and(|it| self.removals.holds_back(&it.id));
        // The probe of a renamed resource would find the old one, and its monitor would then fail.
        !(is_held_back && matches!(&*action.head.operation, "start" | "monitor"))
    }

    fn fire(&mut self, action: &GraphAction) -> Outcome {
        if action.head.kind == ActionKind::Pseudo {
            return Outcome::Confirmed;
        }
        match self.order(action) {
            // Any other order ends the node's detachment, so that it is recorded as lost.
            Ok(order) if self.detached.contains(&order.node) && changes_no_role(order.kind()) => {
                Outcome::Confirmed
            }
            Ok(order) => {
                match &order.work {
                    // The deletion for one instance of an anonymous clone does not wait for the stops of the others.
                    Work::DeleteHistory(id) if self.ledger.holds(order.node, id.as_str()) => {
                        return Outcome::Confirmed;
                    }
                    Work::DeleteHistory(id) => _ = self.deleted.insert(id.clone()),
                    // Left to the next transition, which probes first.
                    Work::Run { request, .. }
                        if request.action.is("start")
                            && self.deleted.contains(&request.resource) =>
                    {
                        return Outcome::Started;
                    }
                    _ => {}
                }
                self.awaited.insert(order.key.clone(), action.head.id);
                self.orders.push(order);
                Outcome::Started
            }
            Err(reason) => {
                log::error!(
                    "failover: cannot execute action {}: {reason}",
                    action.head.operation_key
                );
                Outcome::Refused
            }
        }
    }
}

impl Steps<'_> {
    fn order(&self, action: &GraphAction) -> Result<Order, Refusal> {
        let key = action.key(self.transition, EXECUTOR).to_string();
        let (name, id) = action.head.node.as_deref().ok_or("it names no node")?;
        let target = id.parse().ok().filter(|id| self.ledger.names.contains_key(id));
        let target = target.ok_or("it names an unknown node")?;
        let (node, work) = match action.cluster_task() {
            Some(ClusterTask::Fence(task @ (FenceTask::Reboot | FenceTask::Off))) => {
                let (name, timeout) = (name.clone(), self.fencing_timeout);
                (self.fencer_of(target)?, Work::Fence { target, name, task, timeout })
            }
            Some(ClusterTask::ClearFailures) => (target, Work::ClearFailures(resource(action)?.id)),
            Some(ClusterTask::DeleteHistory) => (target, Work::DeleteHistory(resource(action)?.id)),
            Some(task) => return Err(format!("{task:?} needs node-daemon").into()),
            None => (target, operation(action, &key, self.failed_start_bans)?),
        };
        Ok(Order { key, node, work })
    }

    /// Each failure passes the task to the next node, which may have other devices.
    fn fencer_of(&self, target: u32) -> Result<u32, Refusal> {
        let can_fence = |node: &u32| *node != target && !self.detached.contains(node);
        let others: Vec<u32> = self.ledger.up().filter(can_fence).collect();
        let turn = self.ledger.failed_fencings.checked_rem(others.len());
        Ok(others[turn.ok_or("no other node is up")?])
    }
}

fn operation(step: &GraphAction, key: &str, failed_start_bans: bool) -> Result<Work, Refusal> {
    let resource = resource(step)?;
    let interval = Interval::from_millis(step.interval().as_millis().try_into()?);
    Ok(match &*step.head.operation {
        "delete" => Work::DeleteHistory(resource.id),
        "cancel" => {
            let action =
                Action::new(step.attributes.get("CRM_meta_operation").unwrap_or("monitor"))?;
            Work::Cancel(OpKey { resource: resource.id, action, interval })
        }
        name => {
            let params = step.params.iter().map(|(name, value)| (&**name, &**value));
            let request = Request::once(resource.id.clone(), Action::new(name)?, step.timeout())
                .every(interval)
                .with(Parameters::from_pairs(step.attributes.iter().chain(params))?);
            Work::Run {
                resource,
                request: Request { user_data: key.into(), changes_only: true, ..request },
                failure_bans: name == "stop" || (name == "start" && failed_start_bans),
            }
        }
    })
}

/// The number of the transition that is planned at this version of the ledger.
pub(crate) fn transition_number(version: u64) -> i32 {
    (version % (1 << 31)) as i32
}

/// The order for an action, if that is a probe.
pub(crate) fn probe(action: &GraphAction, version: u64) -> Option<Order> {
    let key = action.key(transition_number(version), EXECUTOR).to_string();
    let node = action.head.node.as_deref()?.1.parse().ok()?;
    let work = operation(action, &key, false).ok()?;
    Some(Order { key, node, work }).filter(|order| order.kind() == OrderKind::Probe)
}

fn changes_no_role(kind: OrderKind<'_>) -> bool {
    use OrderKind::{Action, Cancel, ClearFailures, DeleteHistory, Monitor, Probe};
    matches!(
        kind,
        Probe | Monitor(_) | Cancel(_) | ClearFailures | DeleteHistory | Action("notify")
    )
}

fn resource(action: &GraphAction) -> Result<Resource, Refusal> {
    let named = action.resource.as_ref().ok_or("it names no resource")?;
    let agent = AgentSpec::new(&named.class, named.provider.as_deref(), &named.agent)?;
    Ok(Resource { id: ResourceId::new(&named.id)?, agent: Arc::new(agent), drop_recurring: true })
}
