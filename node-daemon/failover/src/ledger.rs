//! The ledger, the replicated state that all members share: the CIB, the pending actions, and the tenures and claims.
//! No I/O.
//!
//! A durable cluster stores the ledger and its changes as CBOR, and may include daemons of release 0.2.0. So no field
//! or variant may be added or renamed, and a change must keep its effect: new rules belong where it is proposed.

use std::collections::{BTreeMap, BTreeSet};

use cib_model::status::{self, Failure, Recorded};
use cib_model::{Document, Element, Score};
use cluster_member::durable::StateMachine;
use cluster_member::{NodeId, State};
use cluster_tenure::{Holder, Refusal, Request, Requires, Stamp, Table, Ticket};
use lrm::agent::AgentSpec;
use lrm::executor::OperationResult;
use lrm::history::{self, HistoryContext, HistoryEntry};
use lrm::operation::ResourceId;
use policy_engine::transition::FEATURE_SET;
use serde::{Deserialize, Serialize};

use crate::claims::{self, holder, node_id};
use crate::order::{Order, Work};
use crate::report::{Ending, is_failure, is_ignored};
use crate::{ConfigureError, attributes, now, shutdown};

/// Begins each snapshot. Members of different formats would apply changes differently, so one that cannot read the
/// snapshot exits. Format 1 has the CIB's XML in this place, and fails to parse this text.
const FORMAT: &str = "cluster-failover state, format 2";

/// Names a transition by who planned it, and from which version of the ledger.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Basis {
    pub leader: u32,
    pub version: u64,
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum Change {
    /// The sender is a member. `start` tells one of its processes from the next.
    Join {
        start: u64,
    },
    Lose {
        node: u32,
    },
    /// The leader derives the request from the configuration, since rules in that depend on its clock.
    Order(Basis, Box<Order>, Option<Request>),
    Report(Ending),
    /// Replaces the configuration, if it is still at `epoch`.
    Configure {
        #[serde(with = "as_xml")]
        cib: Document,
        names: BTreeMap<u32, String>,
        epoch: Option<u64>,
    },
    /// Forgets a resource's failures and history on all nodes.
    CleanUp(String),
    /// Ends the transition, so that the leader plans again.
    Replan,
}

/// A change with its sender, and the sender's time in seconds since 1970.
#[derive(Serialize, Deserialize)]
pub(crate) struct Command {
    from: u32,
    at: i64,
    change: Change,
}

impl Command {
    pub fn new(from: u32, change: Change) -> Command {
        Command { from, at: now().epoch(), change }
    }
}

/// An order without a result.
#[derive(Serialize, Deserialize)]
pub(crate) struct Pending {
    pub order: Order,
    began: Stamp,
    /// The tenure that a fence order ends.
    ticket: Option<Ticket>,
}

#[derive(Serialize, Deserialize)]
pub(crate) struct Ledger {
    #[serde(with = "as_xml")]
    pub cib: Document,
    pub names: BTreeMap<u32, String>,
    /// The version of the replicated cluster state, which increases with each change that takes effect.
    pub version: u64,
    /// The version of the configuration, which increases with each configuration change.
    pub epoch: u64,
    tenures: Table,
    /// Nodes that have joined, and were neither lost nor fenced since.
    up: BTreeSet<u32>,
    /// The process of each node whose operations the CIB's history describes.
    processes: BTreeMap<u32, u64>,
    /// The pending actions, each keyed by the version of the replicated state that issuing it produced.
    pub orders: BTreeMap<u64, Pending>,
    /// The keys of the latest transition's actions that were refused permission to run.
    pub refused: BTreeSet<String>,
    /// The number of failed fencing attempts since a node last joined or was fenced.
    pub failed_fencings: usize,
    /// The transition under way, until something happens that it has not planned.
    transition: Option<Basis>,
}

impl Ledger {
    pub fn new(cib: Document, names: BTreeMap<u32, String>) -> Ledger {
        Ledger {
            cib,
            names,
            version: 0,
            epoch: 0,
            tenures: Table::default(),
            up: BTreeSet::new(),
            processes: BTreeMap::new(),
            orders: BTreeMap::new(),
            refused: BTreeSet::new(),
            failed_fencings: 0,
            transition: None,
        }
    }

    /// Whether the node may be running the resource.
    pub fn holds(&self, node: u32, resource: &str) -> bool {
        self.claims_of(node).any(|claimed| claimed == resource)
    }

    pub fn claims_of(&self, node: u32) -> impl Iterator<Item = &str> {
        let own = self.tenures.claims().filter(move |(by, _)| **by == holder(node));
        own.map(|(_, claim)| claim.resource.as_str())
    }

    pub fn orders_of(&self, node: u32) -> impl Iterator<Item = &Order> {
        self.orders.values().map(|pending| &pending.order).filter(move |order| order.node == node)
    }

    /// Whether the node was fenced or has left cleanly.
    pub fn is_down(&self, node: u32) -> bool {
        self.tenures.state(node_id(node)).has_ended()
    }

    /// Whether a pending fence order would end the node's current tenure.
    pub fn is_being_fenced(&self, node: u32) -> bool {
        let ticket = Some(self.tenures.ticket(holder(node)));
        self.orders.values().any(|pending| pending.ticket == ticket)
    }

    /// Whether actions of the transition identified by `basis` are accepted: it must be the transition in progress, or
    /// be calculated from the current version of the state.
    pub fn accepts(&self, basis: Basis) -> bool {
        self.version == basis.version || self.transition == Some(basis)
    }

    /// The nodes that are up, ascending.
    pub fn up(&self) -> impl Iterator<Item = u32> {
        self.up.iter().copied()
    }

    /// Whether `node` is up, and joined with the daemon process that `start` identifies rather than an earlier one.
    pub fn has_joined(&self, node: u32, start: u64) -> bool {
        self.up.contains(&node) && self.processes.get(&node) == Some(&start)
    }

    /// Whether a node has joined and was not fenced since, so that it may be running resources.
    pub fn may_be_active(&self, node: u32) -> bool {
        self.processes.contains_key(&node)
    }

    /// Whether any node that is up still has a pending action.
    pub fn is_busy(&self) -> bool {
        self.orders.values().any(|pending| self.up.contains(&pending.order.node))
    }

    fn configured(&self) -> Vec<cluster_tenure::NodeId> {
        self.names.keys().copied().map(node_id).collect()
    }

    /// Id and name of a node, as the status section has them.
    fn named(&self, node: u32) -> (String, String) {
        (node.to_string(), self.names.get(&node).cloned().unwrap_or_default())
    }

    /// Only an administrator's change is refused with a reason; other changes that come too late are dropped.
    pub fn change(&mut self, from: u32, at: i64, change: Change) -> Result<(), ConfigureError> {
        match change {
            Change::Join { start } if self.names.contains_key(&from) => self.join(from, start, at),
            Change::Lose { node } => self.lose(node),
            Change::Order(basis, order, request) if self.accepts(basis) => {
                self.order(basis, *order, request, at);
            }
            Change::Report(ending) if self.may_be_active(from) && self.is_news(from, &ending) => {
                self.end(from, ending, at);
                self.tenures.finish_migrations(&self.configured());
            }
            Change::Configure { cib, names, epoch } => self.configure(cib, names, epoch)?,
            Change::CleanUp(resource) => self.clean_up(&resource)?,
            Change::Replan => self.transition = None,
            Change::Join { .. } | Change::Order(..) | Change::Report(_) => return Ok(()),
        }
        self.version += 1;
        Ok(())
    }

    /// Whether a node's report would change the replicated state. False for an attribute that already has the reported
    /// value, as when each monitor sets the same promotion score.
    pub fn is_news(&self, node: u32, ending: &Ending) -> bool {
        let Ending::Attribute { name, value } = ending else { return true };
        attributes::get(&self.cib, node, name) != value.as_deref()
    }

    pub fn configure(
        &mut self,
        mut cib: Document,
        names: BTreeMap<u32, String>,
        epoch: Option<u64>,
    ) -> Result<(), ConfigureError> {
        if epoch.is_some_and(|epoch| epoch != self.epoch) {
            return Err(ConfigureError::Conflict);
        }
        for (node, name) in &self.names {
            if self.may_be_active(*node) && names.get(node) != Some(name) {
                return Err(ConfigureError::NodeInUse(name.clone()));
            }
        }
        let states = self.cib.root().children_named("status").flat_map(|status| status.children());
        let is_kept = |state: &Element<'_>| {
            let node = state.xml_id().and_then(|id| id.parse().ok());
            node.is_some_and(|node| names.get(&node) == self.names.get(&node))
        };
        let status = cib.root().child("status").map(Element::id);
        let status = status.unwrap_or_else(|| cib.append_element(cib.root_id(), "status"));
        states.filter(is_kept).for_each(|state| _ = cib.copy_subtree(status, state));
        (self.cib, self.names, self.transition) = (cib, names, None);
        self.epoch += 1;
        Ok(())
    }

    fn clean_up(&mut self, resource: &str) -> Result<(), ConfigureError> {
        let section = self.cib.root().child("configuration").and_then(|c| c.child("resources"));
        let mut configured = section.into_iter().flat_map(|section| section.descendants());
        let members = configured.find(|one| one.xml_id() == Some(resource)).into_iter();
        let members = members.flat_map(|top| top.descendants().chain([top]));
        let primitives: BTreeSet<&str> =
            members.filter(|one| one.name() == "primitive").filter_map(Element::xml_id).collect();
        if primitives.is_empty() {
            return Err(ConfigureError::Invalid(format!("there is no resource {resource}")));
        }
        // The instances of a unique clone are recorded as `ID:NUMBER`.
        let is_meant = |id: &&str| id.split(':').next().is_some_and(|id| primitives.contains(id));
        let histories = self.cib.elements().filter(|one| one.name() == "lrm_resource");
        let recorded = histories.filter_map(Element::xml_id).filter(is_meant);
        let ids: BTreeSet<String> = recorded.chain(primitives.clone()).map(str::to_owned).collect();
        // The history of a lost node is what has its resources recovered.
        for node in self.up.iter().map(u32::to_string) {
            for id in &ids {
                status::clear_failures(&mut self.cib, &node, id);
                status::forget_resource(&mut self.cib, &node, id);
            }
        }
        self.transition = None;
        Ok(())
    }

    fn join(&mut self, node: u32, start: u64, at: i64) {
        if self.processes.get(&node) != Some(&start) {
            // A new process runs no monitors. Without history everything is probed there again.
            self.forget_process(node);
        }
        let (id, name) = self.named(node);
        status::node_is_up(&mut self.cib, &id, &name, at);
        self.tenures.open(node_id(node));
        self.processes.insert(node, start);
        self.up.insert(node);
        self.failed_fencings = 0;
        self.transition = None;
    }

    fn lose(&mut self, node: u32) {
        self.transition = None;
        if !self.up.remove(&node) {
            return;
        }
        let (id, name) = self.named(node);
        status::node_is_gone(&mut self.cib, &id, &name);
        // Another node takes over; this one would fence the target again on its return.
        self.orders.retain(|_, pending| pending.order.node != node || pending.ticket.is_none());
    }

    /// Drops a node's history and orders. Its claims are not affected.
    fn forget_process(&mut self, node: u32) {
        let (id, name) = self.named(node);
        status::node_was_fenced(&mut self.cib, &id, &name);
        self.processes.remove(&node);
        if self.up.remove(&node) {
            // The transition must not take the orders that are dropped here for done.
            self.transition = None;
        }
        self.orders.retain(|_, pending| pending.order.node != node);
    }

    fn order(&mut self, basis: Basis, order: Order, request: Option<Request>, at: i64) {
        if self.transition.replace(basis) != Some(basis) {
            self.refused.clear();
        }
        if let Some(request) = request {
            let members: Vec<_> = self.up().map(node_id).collect();
            if let Err(refusal) = self.tenures.request(&request, &self.configured(), &members) {
                log::warn!("failover: refused to {order} on node {}: {refusal}", order.node);
                self.refused.insert(order.key);
                return self.resolve(refusal, request.requires);
            }
        }
        if let Work::Run { resource, request, .. } = &order.work
            && !request.interval.recurs()
        {
            let pending = history::pending_entry(request, at, &self.context(order.node));
            self.record(order.node, &resource.id, &resource.agent, pending.as_slice());
        }
        let ticket = match order.work {
            Work::Fence { target, .. } => Some(self.tenures.ticket(holder(target))),
            _ => None,
        };
        self.orders
            .insert(self.version + 1, Pending { order, began: self.tenures.stamp(), ticket });
    }

    /// Makes the next transition probe a holder that is up. The CIB already shows an absent one as due for fencing.
    fn resolve(&mut self, refusal: Refusal, requires: Requires) {
        let Refusal::Held { holder: Holder::Node(node), claim } = refusal else { return };
        if self.up.contains(&node.get()) {
            status::forget_resource(&mut self.cib, &node.to_string(), &claim.resource);
        } else if requires == Requires::Nothing {
            // The lost source of a migration, which would block its target's claim until a fencing that is not required.
            self.tenures.revoke(&Holder::Node(node), &claim, self.tenures.stamp());
            self.tenures.finish_migrations(&self.configured());
        }
    }

    fn close(&mut self, key: &str) -> Option<Pending> {
        let number = *self.orders.iter().find(|(_, pending)| pending.order.key == key)?.0;
        self.orders.remove(&number)
    }

    fn end(&mut self, node: u32, ending: Ending, at: i64) {
        let id = node.to_string();
        match ending {
            Ending::Ran(result) => self.ran(node, &result, at),
            Ending::Cancelled(operation) => {
                status::forget_operation(&mut self.cib, &id, &operation.to_string());
            }
            Ending::Attribute { name, value } => {
                attributes::set(&mut self.cib, node, &name, value.as_deref());
                self.transition = None;
            }
            Ending::NotFenced { key, .. } => {
                self.close(&key);
                self.failed_fencings += 1;
                self.transition = None;
            }
            Ending::Done { key } => {
                match self.close(&key).map(|done| (done.order.work, done.ticket)) {
                    Some((Work::Fence { target, .. }, Some(ticket))) => {
                        if self.tenures.fenced(&ticket) {
                            if shutdown::is_exit(&key) {
                                log::info!("failover: node {target} has left cleanly");
                            } else {
                                log::info!("failover: node {node} has fenced node {target}");
                            }
                            self.forget_process(target);
                        }
                        self.failed_fencings = 0;
                    }
                    Some((Work::Cancel(operation), _)) => {
                        status::forget_operation(&mut self.cib, &id, &operation.to_string());
                    }
                    Some((Work::ClearFailures(resource), _)) => {
                        status::clear_failures(&mut self.cib, &id, resource.as_str())
                    }
                    Some((Work::DeleteHistory(resource), _)) => {
                        status::forget_resource(&mut self.cib, &id, resource.as_str())
                    }
                    _ => {}
                }
            }
        }
    }

    fn ran(&mut self, node: u32, result: &OperationResult, at: i64) {
        let (pending, failed) = (self.close(&result.user_data), is_failure(result));
        if let Some(pending) = &pending {
            claims::record(&mut self.tenures, node, pending.began, result);
        }
        let work = pending.map(|pending| pending.order.work);
        if failed || work.is_none() {
            self.transition = None;
        }
        let operation = result.action.as_str();
        if history::is_recordable(operation) {
            let entries = history::entries(result, &self.context(node));
            self.record(node, &result.resource, &result.agent, &entries);
        }
        let counts = result.interval.recurs()
            || matches!(operation, "start" | "stop" | "promote" | "demote");
        if failed && counts && !is_ignored(result) {
            let bans = matches!(work, Some(Work::Run { failure_bans: true, .. }));
            let failure = Failure {
                resource: result.resource.as_str(),
                operation,
                interval: result.interval.as_millis(),
                at,
                weight: if bans { Score::INFINITY } else { Score::new(1) },
            };
            let (id, name) = self.named(node);
            status::count_failure(&mut self.cib, &id, &name, &failure);
        }
    }

    fn context(&self, node: u32) -> HistoryContext<'_> {
        let node = self.names.get(&node).map_or("", String::as_str);
        HistoryContext { node, origin: "failover", feature_set: FEATURE_SET, metadata: None }
    }

    fn record(
        &mut self,
        node: u32,
        resource: &ResourceId,
        agent: &AgentSpec,
        entries: &[HistoryEntry],
    ) {
        let (id, name) = self.named(node);
        let class = &agent.standard().to_string();
        let resource = Recorded {
            id: resource.as_str(),
            class,
            provider: agent.provider(),
            agent: agent.kind(),
        };
        for entry in entries {
            let attributes: Vec<(&str, &str)> = entry.attributes().collect();
            status::operation(&mut self.cib, &id, &name, &resource, attributes);
        }
    }
}

impl StateMachine for Ledger {
    type Command = Command;
    type Output = Result<(), ConfigureError>;

    fn apply(&mut self, Command { from, at, change }: Command) -> Self::Output {
        self.change(from, at, change)
    }
}

impl State for Ledger {
    fn apply(&mut self, from: NodeId, change: &[u8]) {
        match postcard::from_bytes(change) {
            Ok(Command { at, change, .. }) => drop(self.change(from.get(), at, change)),
            Err(error) => log::error!(
                "failover: ignoring an undecodable state change from node {from}: {error}"
            ),
        }
    }

    fn snapshot(&self) -> Vec<u8> {
        postcard::to_stdvec(&(FORMAT, self)).unwrap_or_default()
    }

    fn restore(&mut self, snapshot: &[u8]) {
        let restored = match postcard::take_from_bytes::<&str>(snapshot) {
            Ok((FORMAT, state)) => postcard::from_bytes(state).map_err(|error| error.to_string()),
            _ => Err("the other members run an incompatible release".to_owned()),
        };
        match restored {
            Ok(ledger) => *self = ledger,
            Err(error) => {
                log::error!("failover: failed to read the cluster's state: {error}");
                // Without its own name the next turn fails, so the node never acts on an old state.
                self.names.clear();
            }
        }
    }
}

mod as_xml {
    use cib_model::Document;
    use serde::{Deserialize, Deserializer, Serializer, de};

    pub fn serialize<S: Serializer>(cib: &Document, to: S) -> Result<S::Ok, S::Error> {
        to.serialize_str(&cib.root().to_xml_compact())
    }

    pub fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<Document, D::Error> {
        Document::parse(&String::deserialize(from)?).map_err(de::Error::custom)
    }
}

#[cfg(test)]
mod scenarios;

#[cfg(test)]
mod tests;
