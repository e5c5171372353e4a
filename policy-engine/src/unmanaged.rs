//! The resources and nodes that the cluster leaves to the administrator. The DC records them, and probes them before it
//! manages them again.

use std::collections::BTreeSet;

use cib_model::records::{Record, Records, Scope, Unprobed};
use cib_model::settings::{ClusterOption, MetaAttribute, NodeAttribute, Settings};
use cib_model::{DateTime, Document, Element};

use crate::cluster::{Cluster, input};
use crate::start_rules::upgraded_configuration;

/// What is unmanaged or in maintenance.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Unmanaged {
    /// The ids of primitives, without instance numbers.
    pub resources: BTreeSet<String>,
    /// The names of nodes.
    pub nodes: BTreeSet<String>,
}

impl Unmanaged {
    /// Reads the settings of a CIB, or of its `configuration` element.
    pub fn at(cib: &Document, now: DateTime) -> Unmanaged {
        let configuration = cib.root().child("configuration").unwrap_or(cib.root());
        let states = || cib.root().children_named("status").flat_map(Element::children);
        let names = [
            ClusterOption::MaintenanceMode.name(),
            MetaAttribute::Maintenance.name(),
            MetaAttribute::IsManaged.name(),
        ];
        let transient = states().filter_map(|state| state.child("transient_attributes"));
        // Most clusters have none of these settings, and are spared the reading of their resources.
        let mut elements = transient.chain([configuration]).flat_map(Element::descendants);
        if !elements.any(|pair| pair.attribute("name").is_some_and(|name| names.contains(&name))) {
            return Unmanaged::default();
        }
        let document = upgraded_configuration(cib);
        let generated = input::generate(&document);
        let cluster = Cluster::read_configuration(&document, &generated, now);
        let resources =
            cluster.resources.iter().filter(|it| it.is_primitive() && !it.flags.managed);
        let settings = Settings::at(cib, now);
        let nodes = cluster.nodes.iter().map(|node| node.name.to_string());
        Unmanaged {
            resources: resources.map(|it| it.base_id.to_string()).collect(),
            nodes: nodes.filter(|it| settings.node(it).flag(NodeAttribute::Maintenance)).collect(),
        }
    }

    /// What the DC has recorded, and not probed since.
    pub fn recorded(cib: &Document) -> Unmanaged {
        let list = |scope| {
            Unprobed::read(cib).filter(|it| it.scope == scope).flat_map(|it| it.names).collect()
        };
        Unmanaged { resources: list(Scope::Resources), nodes: list(Scope::Nodes) }
    }

    /// The records that [`Unmanaged::recorded`] reads.
    pub fn records(&self) -> Records {
        let lists = [(Scope::Resources, &self.resources), (Scope::Nodes, &self.nodes)].into_iter();
        let lists = lists.filter(|(_, names)| !names.is_empty());
        Records::of(lists.map(|(scope, names)| Unprobed { scope, names: names.clone() }))
    }

    /// Adds the resources and nodes of `other`.
    pub fn add(&mut self, other: Unmanaged) {
        self.resources.extend(other.resources);
        self.nodes.extend(other.nodes);
    }

    /// The resources and nodes that `other` lacks.
    pub fn without(&self, other: &Unmanaged) -> Unmanaged {
        Unmanaged {
            resources: &self.resources - &other.resources,
            nodes: &self.nodes - &other.nodes,
        }
    }

    /// Whether it has no resource and no node.
    pub fn is_empty(&self) -> bool {
        self.resources.is_empty() && self.nodes.is_empty()
    }
}

/// Whether the DC has yet to probe something that has become managed.
pub fn awaits_probes(cib: &Document, now: DateTime) -> bool {
    let recorded = Unmanaged::recorded(cib);
    !recorded.is_empty() && !recorded.without(&Unmanaged::at(cib, now)).is_empty()
}
