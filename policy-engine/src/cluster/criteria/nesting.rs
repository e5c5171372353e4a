//! Implicit colocations and bans for resources inside a group, a bundle or a guest node.

use crate::cluster::Cluster;
use crate::cluster::constraint::Colocation;
use crate::cluster::node::Node;
use crate::cluster::resource::{Replica, Variant};
use crate::model::ids::ResourceId;
use crate::model::score_trace::Cause;
use cib_model::Score;

/// Score with which the connection of a bundle prefers the host of its container.
const NEAR_CONTAINER: i32 = 10_000;

pub(in crate::cluster) fn apply(cluster: &mut Cluster<'_>) {
    for top in cluster.order.clone() {
        apply_to(cluster, top);
    }
}

fn apply_to(cluster: &mut Cluster<'_>, r: ResourceId) {
    let children = cluster.resource(r).children.clone();
    match cluster.resource(r).variant.clone() {
        Variant::Primitive => primitive(cluster, r),
        Variant::Group(group) => {
            for (i, member) in children.iter().copied().enumerate() {
                apply_to(cluster, member);
                if group.colocated && i > 0 {
                    let influence = cluster.resource(member).flags.critical;
                    let with = Colocation::implicit(
                        "#group-members",
                        member,
                        children[i - 1],
                        Score::INFINITY,
                    );
                    cluster.add_colocation(Colocation { influence, ..with });
                }
            }
        }
        Variant::Clone(_) => children.into_iter().for_each(|instance| apply_to(cluster, instance)),
        Variant::Bundle(bundle) => {
            bundle.replicas.iter().for_each(|parts| replica(cluster, parts));
            if let Some(inner) = bundle.inner {
                apply_to(cluster, inner);
            }
        }
    }
}

fn replica(cluster: &mut Cluster<'_>, replica: &Replica) {
    primitive(cluster, replica.container);
    if let Some(ip) = replica.ip {
        primitive(cluster, ip);
        let id = "#ip-with-container";
        cluster.add_colocation(Colocation::implicit(id, ip, replica.container, Score::INFINITY));
    }
    if let Some(connection) = replica.connection {
        primitive(cluster, connection);
    }
}

/// Keeps fence devices, connections and the launchers of guests off Pacemaker Remote nodes, and a
/// launched resource with its launcher or on its guest node.
fn primitive(cluster: &mut Cluster<'_>, r: ResourceId) {
    let flags = cluster.resource(r).flags;
    if !flags.managed {
        return;
    }
    if flags.fence_device || flags.remote_connection {
        ban(cluster, r, |node| node.connection.is_some());
    }
    let Some(launcher) = cluster.resource(r).launcher else { return };
    if let Some(connection) = cluster.enclosing_connection(r) {
        return ban(cluster, r, |node| node.connection != Some(connection));
    }
    if flags.remote_connection && !flags.in_bundle {
        ban(cluster, launcher, |node| node.connection.is_some());
    }
    let loose = flags.remote_connection && flags.in_bundle;
    let score = if loose { Score::from(NEAR_CONTAINER) } else { Score::INFINITY };
    cluster.add_colocation(Colocation::implicit("#resource-with-container", r, launcher, score));
}

fn ban(cluster: &mut Cluster<'_>, r: ResourceId, banned: impl Fn(&Node<'_>) -> bool) {
    for (node, entry) in cluster.resources[r.index()].table.iter_mut() {
        if banned(&cluster.nodes[node.index()]) {
            let before = std::mem::replace(&mut entry.score, Score::MINUS_INFINITY);
            cluster.trace.note(r, node, Some(before), entry.score, Cause::Nesting);
        }
    }
}

impl Cluster<'_> {
    /// The Pacemaker Remote connection of the guest node that resource `r` runs in, if any. The container resource of
    /// `r` is either that connection or the resource that starts the guest node.
    pub fn enclosing_connection(&self, r: ResourceId) -> Option<ResourceId> {
        let is_connection = |r: &ResourceId| self.resource(*r).flags.remote_connection;
        let launcher = self.resource(r).launcher.filter(|_| !is_connection(&r))?;
        [launcher].iter().chain(&self.resource(launcher).launched).copied().find(is_connection)
    }
}
