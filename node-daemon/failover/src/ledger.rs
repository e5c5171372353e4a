//! The state that all members share: the CIB, who is up, and the orders under way. No I/O.

use std::collections::BTreeMap;

use cib_model::status::{self, Failure, Recorded};
use cib_model::{Document, Score};
use cluster_member::{NodeId, State};
use lrm::agent::AgentSpec;
use lrm::executor::OperationResult;
use lrm::history::{self, HistoryContext, HistoryEntry};
use lrm::operation::ResourceId;
use policy_engine::transition::FEATURE_SET;
use serde::{Deserialize, Serialize};

use crate::order::{Ending, Order, Work, is_failure};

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
    Order(Basis, Box<Order>),
    Report(Ending),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Presence {
    pub start: u64,
    pub is_up: bool,
}

#[derive(Serialize, Deserialize)]
pub(crate) struct Ledger {
    #[serde(with = "as_xml")]
    pub cib: Document,
    pub names: BTreeMap<u32, String>,
    /// Grows with each change that takes effect.
    pub version: u64,
    /// Nodes that have joined and were not fenced since.
    pub nodes: BTreeMap<u32, Presence>,
    /// Orders without a result, by the version that they made.
    pub orders: BTreeMap<u64, Order>,
    /// Failures of fencing since a node last joined or was fenced.
    pub failed_fencings: usize,
    /// The transition under way, until something happens that it has not planned.
    transition: Option<Basis>,
}

impl Ledger {
    pub fn new(cib: Document, names: BTreeMap<u32, String>) -> Ledger {
        let (nodes, orders) = Default::default();
        Ledger { cib, names, version: 0, nodes, orders, failed_fencings: 0, transition: None }
    }

    /// Whether orders of a transition are accepted.
    pub fn accepts(&self, basis: Basis) -> bool {
        self.version == basis.version || self.transition == Some(basis)
    }

    /// The nodes that are up, ascending.
    pub fn up(&self) -> impl Iterator<Item = u32> {
        self.nodes.iter().filter(|(_, node)| node.is_up).map(|(id, _)| *id)
    }

    /// Whether a node that is up has yet to finish an order.
    pub fn is_busy(&self) -> bool {
        self.orders.values().any(|order| self.up().any(|node| node == order.node))
    }

    /// Id and name of a node, as the status section has them.
    fn named(&self, node: u32) -> (String, String) {
        (node.to_string(), self.names.get(&node).cloned().unwrap_or_default())
    }

    /// `at` is the sender's time in seconds since 1970.
    fn change(&mut self, from: u32, at: i64, change: Change) {
        match change {
            Change::Join { start } => self.join(from, start, at),
            Change::Lose { node } => self.lose(node),
            Change::Order(basis, order) if self.accepts(basis) => self.order(basis, *order, at),
            Change::Report(ending) if self.nodes.contains_key(&from) => self.end(from, ending, at),
            Change::Order(..) | Change::Report(_) => return,
        }
        self.version += 1;
    }

    fn join(&mut self, node: u32, start: u64, at: i64) {
        if self.nodes.get(&node).is_none_or(|known| known.start != start) {
            // A new process runs no monitors. Without history everything is probed there again.
            self.erase(node);
        }
        let (id, name) = self.named(node);
        status::node_is_up(&mut self.cib, &id, &name, at);
        self.nodes.insert(node, Presence { start, is_up: true });
        self.failed_fencings = 0;
        self.transition = None;
    }

    fn lose(&mut self, node: u32) {
        self.transition = None;
        let Some(presence) = self.nodes.get_mut(&node) else { return };
        presence.is_up = false;
        let (id, name) = self.named(node);
        status::node_is_gone(&mut self.cib, &id, &name);
        // Its late word that a node is fenced could come when that node runs services again.
        self.orders
            .retain(|_, order| order.node != node || !matches!(order.work, Work::Fence { .. }));
    }

    fn erase(&mut self, node: u32) {
        let (id, name) = self.named(node);
        status::node_was_fenced(&mut self.cib, &id, &name);
        if self.nodes.remove(&node).is_some_and(|known| known.is_up) {
            // The transition must not take the orders that are dropped here for done.
            self.transition = None;
        }
        self.orders.retain(|_, order| order.node != node);
    }

    fn order(&mut self, basis: Basis, order: Order, at: i64) {
        if let Work::Run { resource, request, .. } = &order.work
            && !request.interval.recurs()
        {
            let pending = history::pending_entry(request, at, &self.context(order.node));
            self.record(order.node, &resource.id, &resource.agent, pending.as_slice());
        }
        self.transition = Some(basis);
        self.orders.insert(self.version + 1, order);
    }

    fn close(&mut self, key: &str) -> Option<Work> {
        let number = *self.orders.iter().find(|(_, order)| order.key == key)?.0;
        self.orders.remove(&number).map(|order| order.work)
    }

    fn end(&mut self, node: u32, ending: Ending, at: i64) {
        let id = node.to_string();
        match ending {
            Ending::Ran(result) => self.ran(node, &result, at),
            Ending::Cancelled(operation) => {
                status::forget_operation(&mut self.cib, &id, &operation.to_string());
            }
            Ending::NotFenced { key, .. } => {
                self.close(&key);
                self.failed_fencings += 1;
                self.transition = None;
            }
            Ending::Done { key } => match self.close(&key) {
                Some(Work::Fence { target, .. }) => {
                    self.erase(target);
                    self.failed_fencings = 0;
                }
                Some(Work::ClearFailures(resource)) => {
                    status::clear_failures(&mut self.cib, &id, resource.as_str())
                }
                Some(Work::DeleteHistory(resource)) => {
                    status::forget_resource(&mut self.cib, &id, resource.as_str())
                }
                Some(Work::Cancel(_) | Work::Run { .. }) | None => {}
            },
        }
    }

    fn ran(&mut self, node: u32, result: &OperationResult, at: i64) {
        let (work, failed) = (self.close(&result.user_data), is_failure(result));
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
        if failed && counts && result.parameters.get("CRM_meta_on_fail") != Some("ignore") {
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

impl State for Ledger {
    fn apply(&mut self, from: NodeId, change: &[u8]) {
        match postcard::from_bytes(change) {
            Ok((at, change)) => self.change(from.get(), at, change),
            Err(error) => log::error!("failover: a change from node {from}: {error}"),
        }
    }

    fn snapshot(&self) -> Vec<u8> {
        postcard::to_stdvec(self).unwrap_or_default()
    }

    fn restore(&mut self, snapshot: &[u8]) {
        match postcard::from_bytes(snapshot) {
            Ok(ledger) => *self = ledger,
            Err(error) => {
                log::error!("failover: the state of the others: {error}");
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
mod tests {
    use std::time::Duration;

    use policy_engine::transition::FenceTask;

    use super::*;

    fn three_up() -> Ledger {
        let names = (1..=3).map(|id| (id, format!("node{id}"))).collect();
        let mut ledger = Ledger::new(Document::new("cib"), names);
        (1..=3).for_each(|node| ledger.change(node, 1, Change::Join { start: 1 }));
        ledger
    }

    /// Node 2 is to fence node 3.
    fn order_fencing(ledger: &mut Ledger, basis: Basis) {
        let work = Work::Fence {
            target: 3,
            name: "node3".into(),
            task: FenceTask::Off,
            timeout: Duration::ZERO,
        };
        let order = Order { key: "key".into(), node: 2, work };
        ledger.change(basis.leader, 1, Change::Order(basis, Box::new(order)));
    }

    #[test]
    fn of_two_leaders_that_planned_from_one_version_the_first_counts() {
        let mut ledger = three_up();
        for leader in [1, 2, 1] {
            order_fencing(&mut ledger, Basis { leader, version: 3 });
        }
        assert_eq!(ledger.orders.len(), 2);
    }

    #[test]
    fn an_order_that_was_planned_before_a_node_came_back_is_dropped() {
        let mut ledger = three_up();
        ledger.change(3, 1, Change::Join { start: 2 });
        order_fencing(&mut ledger, Basis { leader: 1, version: 3 });
        assert!(ledger.orders.is_empty());
    }

    #[test]
    fn a_late_report_of_a_lost_node_marks_nobody_as_fenced() {
        let mut ledger = three_up();
        order_fencing(&mut ledger, Basis { leader: 1, version: 3 });
        ledger.change(1, 1, Change::Lose { node: 2 });
        ledger.change(2, 1, Change::Report(Ending::Done { key: "key".into() }));
        assert!(ledger.up().eq([1, 3]));
    }

    #[test]
    fn a_member_that_joins_learns_the_orders_under_way() {
        let (mut ledger, mut joiner) = (three_up(), three_up());
        order_fencing(&mut ledger, Basis { leader: 1, version: 3 });
        joiner.restore(&ledger.snapshot());
        assert!(joiner.is_busy());
    }
}
