//! Resource placement in a simulated cluster.

use crate::cluster::Cluster;
use crate::cluster::situation::Situation;
use crate::model::ids::NodeId;
use crate::model::role::Role as Recorded;
use crate::status::Role;
use serde::Serialize;
use std::collections::BTreeMap;

/// Where an instance is active, and in which role.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[non_exhaustive]
pub struct Place {
    /// The name of the node.
    pub node: String,
    /// Never [`Role::Stopped`].
    pub role: Role,
}

impl Place {
    /// Whether the instance has the promoted role.
    pub fn is_promoted(&self) -> bool {
        self.role == Role::Promoted
    }
}

/// A node whose active resources need more than its capacity.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Overload {
    /// The name of the node.
    pub node: String,
    /// The name of the utilization attribute, such as `memory`.
    pub attribute: String,
    /// The node's capacity for this attribute.
    pub capacity: i64,
    /// The total that the node's active resources need.
    pub needed: i64,
}

/// The placement of all resources at one point in a simulation.
#[doc(alias = "placement")]
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Places {
    /// The active instances on online nodes, by resource id. The instances of an anonymous clone share one id. An
    /// inactive resource has an empty list.
    pub running: BTreeMap<String, Vec<Place>>,
    /// Resources that may still be active on a node that is lost and was not fenced.
    pub uncertain: BTreeMap<String, Vec<String>>,
    /// The nodes that are over capacity, regardless of `placement-strategy`. A node without utilization attributes has
    /// no limit.
    pub overloaded: Vec<Overload>,
    /// The online nodes, including remote and guest nodes.
    pub up: Vec<String>,
    /// The nodes that are lost, and were not fenced.
    #[serde(skip)]
    pub unclean: Vec<String>,
}

impl Places {
    /// Nodes on which a resource is active.
    pub fn nodes_of(&self, resource: &str) -> Vec<&str> {
        let places = self.running.get(resource).map_or(&[][..], Vec::as_slice);
        places.iter().map(|p| p.node.as_str()).collect()
    }

    /// Looks at an unpacked cluster.
    pub(crate) fn of(cluster: &Cluster<'_>) -> Places {
        let mut out = Places::default();
        let mut loads: Vec<BTreeMap<&str, i64>> = vec![BTreeMap::new(); cluster.nodes.len()];
        for top in &cluster.order {
            for leaf in cluster.leaves(*top) {
                let r = cluster.resource(leaf);
                let places = out.running.entry(r.printable_id().to_owned()).or_default();
                for node in &r.active_on {
                    let n = cluster.node(*node);
                    if !cluster.presence(*node).is_sound() {
                        let lost = out.uncertain.entry(r.printable_id().to_owned()).or_default();
                        lost.push(n.name.to_string());
                        continue;
                    }
                    let role = match r.current_role {
                        Recorded::Promoted => Role::Promoted,
                        Recorded::Unpromoted => Role::Unpromoted,
                        _ => Role::Started,
                    };
                    places.push(Place { node: n.name.to_string(), role });
                    for (name, value) in &r.utilization {
                        *loads[node.index()].entry(name).or_default() += amount(value);
                    }
                }
                places.sort();
            }
        }
        for node in &cluster.node_order {
            out.look_at(cluster, *node, &loads[node.index()]);
        }
        out
    }

    fn look_at(&mut self, cluster: &Cluster<'_>, node: NodeId, load: &BTreeMap<&str, i64>) {
        let n = cluster.node(node);
        if cluster.presence(node).is_sound() {
            self.up.push(n.name.to_string());
        } else if n.unclean {
            self.unclean.push(n.name.to_string());
        }
        for (name, needed) in load {
            if n.utilization.is_empty() {
                continue;
            }
            let capacity = n.utilization.get(*name).map_or(0, |c| amount(c));
            if *needed > capacity {
                self.overloaded.push(Overload {
                    node: n.name.to_string(),
                    attribute: (*name).to_owned(),
                    capacity,
                    needed: *needed,
                });
            }
        }
    }
}

fn amount(text: &str) -> i64 {
    cib_model::scalar::parse_integer(text).unwrap_or(0)
}
