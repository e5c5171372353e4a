//! The part of `cluster-failover`'s state machine that decides its configuration. State and commands are CBOR, and
//! other fields are skipped.
//!
//! The log also holds refused changes. A change is refused if its epoch is stale, or if it removes or renames a node
//! that may be active. A node is active from its join until its fencing, and a clean shutdown is stored as a fencing.

use std::collections::{BTreeMap, BTreeSet};

use serde::Deserialize;
use serde::de::{DeserializeOwned, IgnoredAny};

use super::Error;

#[derive(Deserialize)]
pub(super) struct Ledger {
    pub cib: String,
    pub names: BTreeMap<u32, String>,
    pub epoch: u64,
    tenures: Tenures,
    /// The nodes that have joined, and were neither lost nor fenced since.
    up: BTreeSet<u32>,
    /// The process of each node that may be active.
    processes: BTreeMap<u32, u64>,
    orders: BTreeMap<u64, Pending>,
    #[serde(skip)]
    fencings: Vec<Fencing>,
    /// The time of the last change after the snapshot, in seconds since 1970.
    #[serde(skip)]
    pub configured_at: i64,
}

#[derive(Deserialize)]
struct Tenures {
    entries: BTreeMap<Holder, Tenure>,
}

#[derive(Deserialize, PartialEq, Eq, PartialOrd, Ord)]
enum Holder {
    Node(u32),
}

/// Changes with each join of its node.
#[derive(Deserialize, Default, PartialEq)]
struct Tenure {
    tenure: BTreeMap<String, u64>,
}

#[derive(Deserialize)]
struct Pending {
    order: Order,
    /// The tenure that a fencing is to end.
    ticket: Option<Tenure>,
}

#[derive(Deserialize)]
struct Order {
    key: String,
    node: u32,
    work: Work,
}

#[derive(Deserialize)]
enum Work {
    Run(IgnoredAny),
    Cancel(IgnoredAny),
    ClearFailures(IgnoredAny),
    DeleteHistory(IgnoredAny),
    Fence { target: u32 },
}

/// A pending fencing of a node that has not joined again since.
struct Fencing {
    key: String,
    executor: u32,
    target: u32,
}

impl Order {
    fn into_fencing(self) -> Option<Fencing> {
        let Work::Fence { target } = self.work else { return None };
        Some(Fencing { key: self.key, executor: self.node, target })
    }
}

#[derive(Deserialize)]
struct Command {
    from: u32,
    at: i64,
    change: Change,
}

#[derive(Deserialize)]
enum Change {
    Join { start: u64 },
    Lose { node: u32 },
    Order(IgnoredAny, Order, IgnoredAny),
    Report(Report),
    Configure { cib: String, names: BTreeMap<u32, String>, epoch: Option<u64> },
    CleanUp(IgnoredAny),
    Replan,
}

#[derive(Deserialize)]
enum Report {
    Ran(IgnoredAny),
    Cancelled(IgnoredAny),
    Done { key: String },
    NotFenced { key: String },
    Attribute(IgnoredAny),
}

fn decode<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, Error> {
    ciborium::from_reader(bytes).map_err(|error| {
        Error::OtherProgram(match error {
            ciborium::de::Error::Semantic(_, reason) => reason,
            _ => "invalid CBOR".to_owned(),
        })
    })
}

impl Ledger {
    pub fn decode(snapshot: &[u8]) -> Result<Ledger, Error> {
        let mut ledger: Ledger = decode(snapshot)?;
        for Pending { order, ticket } in std::mem::take(&mut ledger.orders).into_values() {
            let is_current = |fencing: &Fencing| {
                let now = ledger.tenures.entries.get(&Holder::Node(fencing.target));
                now.is_none_or(|now| Some(now) == ticket.as_ref())
            };
            ledger.fencings.extend(order.into_fencing().filter(is_current));
        }
        Ok(ledger)
    }

    pub fn active_nodes(&self) -> impl Iterator<Item = &str> {
        self.processes.keys().filter_map(|node| self.names.get(node)).map(String::as_str)
    }

    pub fn apply(&mut self, command: &[u8]) -> Result<(), Error> {
        decode(command).map(|command| self.change(command))
    }

    fn change(&mut self, Command { from, at, change }: Command) {
        match change {
            Change::Join { start } if self.names.contains_key(&from) => {
                if self.processes.get(&from) != Some(&start) {
                    self.forget(from);
                }
                self.processes.insert(from, start);
                self.up.insert(from);
                self.fencings.retain(|fencing| fencing.target != from);
            }
            Change::Lose { node } if self.up.remove(&node) => {
                self.fencings.retain(|fencing| fencing.executor != node);
            }
            // The daemon dropped outdated orders. They do no harm here, because no node reported a result for them.
            Change::Order(_, order, _) => self.fencings.extend(order.into_fencing()),
            Change::Report(Report::Done { key }) => {
                if let Some(target) = self.close(from, &key) {
                    self.forget(target);
                }
            }
            Change::Report(Report::NotFenced { key }) => _ = self.close(from, &key),
            Change::Configure { cib, names, epoch } => {
                let is_kept = |node| names.get(node) == self.names.get(node);
                if epoch.is_none_or(|it| it == self.epoch) && self.processes.keys().all(is_kept) {
                    (self.cib, self.names, self.configured_at) = (cib, names, at);
                    self.epoch = self.epoch.saturating_add(1);
                }
            }
            _ => {}
        }
    }

    /// Removes the fencing that `node` has reported on, and returns its target.
    fn close(&mut self, node: u32, key: &str) -> Option<u32> {
        let is_meant = |fencing: &mut Fencing| fencing.executor == node && fencing.key == key;
        let closed = self.fencings.extract_if(.., is_meant).last()?;
        self.processes.contains_key(&node).then_some(closed.target)
    }

    fn forget(&mut self, node: u32) {
        self.processes.remove(&node);
        self.up.remove(&node);
        self.fencings.retain(|fencing| fencing.executor != node);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Whether node 3 can be removed after node 2 was to fence it, and then these changes from these nodes followed.
    fn is_removable(changes: Vec<(u32, Change)>) -> bool {
        let names = |count| BTreeMap::from_iter((1..=count).map(|id| (id, format!("node{id}"))));
        let (cib, epoch, up, processes, orders, fencings, configured_at) = Default::default();
        let tenures = Tenures { entries: BTreeMap::new() };
        let mut ledger = Ledger {
            names: names(3),
            cib,
            epoch,
            tenures,
            up,
            processes,
            orders,
            fencings,
            configured_at,
        };
        let order = Order { key: "key".into(), node: 2, work: Work::Fence { target: 3 } };
        let removal = Change::Configure { cib: String::new(), names: names(2), epoch: None };
        let joins = (1..=3).map(|node| (node, Change::Join { start: 1 }));
        let all = joins.chain([(1, Change::Order(IgnoredAny, order, IgnoredAny))]);
        for (from, change) in all.chain(changes).chain([(1, removal)]) {
            ledger.change(Command { from, at: 0, change });
        }
        ledger.names == names(2)
    }

    #[test]
    fn a_late_fencing_result_leaves_its_target_active() {
        let done = || (2, Change::Report(Report::Done { key: "key".into() }));
        assert!(is_removable(vec![done()]));
        assert!(is_removable(vec![(2, Change::Join { start: 1 }), done()]));
        assert!(!is_removable(vec![done(), (3, Change::Join { start: 2 })]));
        for earlier in [
            (3, Change::Join { start: 1 }),
            (2, Change::Join { start: 2 }),
            (1, Change::Lose { node: 2 }),
            (2, Change::Report(Report::NotFenced { key: "key".into() })),
        ] {
            assert!(!is_removable(vec![earlier, done()]));
        }
    }
}
