//! Probes again what an administrator may have started or stopped by hand during maintenance. No I/O.
//!
//! The ledger has no command for that, so every node notes in memory what was unmanaged, and until when. The history
//! shows which probes are still due. None of it is erased, so the scheduler never plans without it.

use std::collections::{BTreeMap, BTreeSet};

use cib_model::elements::TransitionKeyRef;
use cib_model::status::forget_resource;
use cib_model::{Document, Element};
use policy_engine::status::Status;
use policy_engine::{Options, plan};

use crate::ledger::Ledger;
use crate::removals::primitive;
use crate::run::{MOST_ORDERS, probe, transition_number};
use crate::{Order, attributes, maintenance, now};

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Scope {
    /// All resources on this node.
    Node(u32),
    /// This primitive on all nodes.
    Primitive(String),
}

#[derive(Default)]
pub(crate) struct Reprobe {
    /// The ledger's version at the last update.
    version: u64,
    /// The epoch and the nodes' transient `maintenance` that `unmanaged` was derived from.
    derived_from: Option<(u64, Vec<Option<String>>)>,
    has_date_rules: bool,
    unmanaged: BTreeSet<Scope>,
    /// What is managed again, with the last version at which it was not.
    resumed: BTreeMap<Scope, u64>,
}

fn unmanaged(cib: &Document) -> BTreeSet<Scope> {
    let status = Status::of_current(cib, now());
    let nodes = status.nodes().iter().filter(|node| node.maintenance);
    let instances = status.instances().filter(|instance| !instance.managed && !instance.blocked);
    nodes
        .filter_map(|node| node.id.parse().ok().map(Scope::Node))
        .chain(instances.map(|instance| Scope::Primitive(instance.primitive.clone())))
        .collect()
}

/// Whether a probe or a change of role was planned at `version` or later.
fn is_known_since(history: Element<'_>, version: u64) -> bool {
    let once = history.children().filter(|operation| operation.attribute("interval") == Some("0"));
    once.filter_map(|operation| TransitionKeyRef::parse(operation.attribute("transition-key")?))
        .any(|key| key.transition >= transition_number(version).into())
}

impl Reprobe {
    pub fn update(&mut self, ledger: &Ledger) {
        if self.derived_from.is_some() && self.version == ledger.version {
            return;
        }
        let attribute = |node: &u32| attributes::get(&ledger.cib, *node, maintenance::ATTRIBUTE);
        let attributes = ledger.names.keys().map(|node| attribute(node).map(str::to_owned));
        let source = Some((ledger.epoch, attributes.collect()));
        if self.derived_from != source {
            self.derived_from = source;
            self.has_date_rules = ledger.cib.elements().any(|it| it.name() == "date_expression");
            self.derive(ledger);
        }
        self.version = ledger.version;
    }

    fn derive(&mut self, ledger: &Ledger) {
        let before = std::mem::replace(&mut self.unmanaged, unmanaged(&ledger.cib));
        let ended = before.difference(&self.unmanaged);
        self.resumed.extend(ended.map(|scope| (scope.clone(), self.version)));
    }

    /// The probes that must complete before the next transition.
    pub fn due(&mut self, ledger: &Ledger, detached: &BTreeSet<u32>) -> Vec<Order> {
        self.update(ledger);
        if self.has_date_rules || !self.unmanaged.is_empty() {
            self.derive(ledger);
        }
        if self.resumed.is_empty() {
            return Vec::new();
        }
        let (mut cib, mut outdated) = (ledger.cib.clone(), BTreeSet::new());
        for node in ledger.up().filter(|node| !detached.contains(node)) {
            for history in attributes::histories(&ledger.cib, node) {
                let id = history.xml_id().unwrap_or_default();
                let scopes = [Scope::Node(node), Scope::Primitive(primitive(id).to_owned())];
                let mut versions = scopes.iter().filter_map(|scope| self.resumed.get(scope));
                if versions.any(|version| !is_known_since(history, *version)) {
                    forget_resource(&mut cib, &node.to_string(), id);
                    outdated.insert((node, id));
                }
            }
        }
        // The scheduler knows each probe's parameters, and where the configuration forbids one.
        let transition = plan(&cib, now(), &Options::default()).transition;
        let actions = transition.synapses().iter().map(|synapse| &synapse.action);
        let probes: Vec<Order> = actions
            .filter_map(|action| probe(action, ledger.version))
            .filter(|order| order.resource().is_some_and(|id| outdated.contains(&(order.node, id))))
            .take(MOST_ORDERS)
            .collect();
        if probes.is_empty() {
            self.resumed.clear();
        }
        probes
    }
}
