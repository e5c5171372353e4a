//! Determines the nodes on which a primitive, group, clone or bundle is active, for checking expectations.

use crate::cluster::Cluster;
use crate::cluster::situation::Situation;
use crate::model::ids::ResourceId;
use crate::model::impact::Damage;
use crate::simulate::{Place, Places};
use std::collections::{BTreeMap, BTreeSet};

/// A resource that an expectation names.
#[derive(Debug)]
pub(super) struct Subject {
    pub id: String,
    /// The primitives that must run.
    members: Vec<Member>,
    promotable: bool,
    /// For each node of a bundle, the container that is that node.
    containers: BTreeMap<String, String>,
}

/// A configured primitive.
#[derive(Debug)]
struct Member {
    id: String,
    /// The names under which places list its instances.
    instances: BTreeSet<String>,
}

/// The resources with this id: one, or all instances of something cloned.
pub(super) fn instances(cluster: &Cluster<'_>, id: &str) -> Vec<ResourceId> {
    let all = cluster.resources.iter().enumerate();
    let named = all.filter(|(_, r)| !r.flags.removed && (r.base_id == id || *r.id == *id));
    named.map(|(index, _)| ResourceId::from(index)).collect()
}

impl Subject {
    pub fn find(cluster: &Cluster<'_>, id: &str) -> Result<Subject, String> {
        let named = instances(cluster, id);
        let first = *named.first().ok_or_else(|| cluster.no_such_resource(id))?;
        let name = |r: ResourceId| cluster.resource(r).printable_id().to_owned();
        let mut subject = Subject {
            id: id.to_owned(),
            members: Vec::new(),
            promotable: false,
            containers: BTreeMap::new(),
        };
        let bundle = cluster.resource(cluster.outermost(first)).as_bundle();
        let replicas = || bundle.into_iter().flat_map(|bundle| &bundle.replicas);
        for replica in replicas() {
            let node = replica.node.map(|node| cluster.node(node).name.to_string());
            subject.containers.extend(node.map(|node| (node, name(replica.container))));
        }
        let parts = match cluster.resource(first).as_bundle().map(|bundle| bundle.inner) {
            Some(Some(inner)) => vec![inner],
            Some(None) => {
                let instances = replicas().map(|replica| name(replica.container)).collect();
                subject.members.push(Member { id: id.to_owned(), instances });
                Vec::new()
            }
            None => named,
        };
        for leaf in parts.iter().flat_map(|part| cluster.leaves(*part)) {
            subject.promotable |= cluster.resource(cluster.top(leaf)).flags.promotable;
            subject.add(&cluster.resource(leaf).base_id, name(leaf));
        }
        if subject.members.is_empty() {
            return Err(format!("{id} has no members"));
        }
        Ok(subject)
    }

    /// Counts what runs in a guest node as running on the guest's host, with which it fails.
    pub fn on_hosts(mut self, cluster: &Cluster<'_>) -> Subject {
        self.containers.extend(cluster.nodes.iter().filter_map(|node| {
            let launcher = cluster.resource(cluster.resource(node.connection?).launcher?);
            Some((node.name.to_string(), launcher.printable_id().to_owned()))
        }));
        self
    }

    fn add(&mut self, id: &str, instance: String) {
        match self.members.iter_mut().find(|member| member.id == id) {
            Some(member) => drop(member.instances.insert(instance)),
            None => self.members.push(Member { id: id.to_owned(), instances: [instance].into() }),
        }
    }

    /// If the resource does not count as running, returns the id of the member responsible and a description of that
    /// member's state.
    pub fn missing(&self, places: &Places, damage: &Damage) -> Option<(&str, &'static str)> {
        self.members.iter().find_map(|member| {
            let working = || {
                member.instances.iter().flat_map(|id| {
                    let all = places.running.get(id).into_iter().flatten();
                    all.filter(move |place| !damage.is_broken(id, &place.node))
                })
            };
            let lacks = match working().next() {
                None => "does not run",
                Some(_) if self.promotable && !working().any(is_promoted) => "is not promoted",
                Some(_) => return None,
            };
            Some((member.id.as_str(), lacks))
        })
    }

    /// The names under which places list its instances.
    pub fn instances(&self) -> impl Iterator<Item = &str> {
        self.members.iter().flat_map(|member| &member.instances).map(String::as_str)
    }

    /// The nodes on which any instance of the resource is active.
    pub fn nodes<'p>(&self, places: &'p Places) -> BTreeSet<&'p str> {
        self.nodes_where(places, |_| true)
    }

    /// The nodes on which the resource is active; for a promotable clone, only the nodes of promoted instances.
    pub fn serving<'p>(&self, places: &'p Places) -> BTreeSet<&'p str> {
        self.nodes_where(places, |place| !self.promotable || is_promoted(place))
    }

    fn nodes_where<'p>(
        &self,
        places: &'p Places,
        counts: impl Fn(&Place) -> bool,
    ) -> BTreeSet<&'p str> {
        let host = |place: &'p Place| {
            let container = self.containers.get(&place.node).and_then(|id| places.running.get(id));
            container.and_then(|active| active.first()).unwrap_or(place).node.as_str()
        };
        let all = self.members.iter().flat_map(|member| member.places(places));
        all.filter(|place| counts(place)).map(host).collect()
    }
}

impl Member {
    fn places<'p>(&self, places: &'p Places) -> impl Iterator<Item = &'p Place> {
        self.instances.iter().filter_map(|id| places.running.get(id)).flatten()
    }
}

fn is_promoted(place: &Place) -> bool {
    place.is_promoted()
}
