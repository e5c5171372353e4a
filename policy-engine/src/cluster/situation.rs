//! Queries about nodes and resources whose answer depends on the scheduler stage.
//!
//! For example, a remote node is offline in the input, online once its connection is assigned, and unclean if an action
//! shows that it is unreachable. A stage never modifies an earlier stage's result: it answers from its own decisions
//! and otherwise delegates to the previous stage.

use crate::cluster::node::{Node, Presence};
use crate::cluster::resource::{Migration, Resource, Variant};
use crate::cluster::{Cluster, Leaves};
use crate::model::ids::{NodeId, ResourceId};
use crate::model::role::Role;
use crate::model::table::{NodeTable, ProbeMode};
use cib_model::Score;
use cib_model::settings::MetaAttribute;

/// Selects whether node attributes are read from a guest node's current host or its newly assigned host.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum HostKind {
    /// The node on which the guest's VM or container is currently active; the first if there are several.
    Current,
    /// The node that the guest's VM or container is assigned to.
    Assigned,
}

/// A view of node and resource state at one scheduler stage. Logic that several stages share is written against this
/// trait.
pub(crate) trait Situation<'d> {
    /// The cluster as read from the CIB, before any scheduling decisions.
    fn cluster(&self) -> &Cluster<'d>;
    fn presence(&self, node: NodeId) -> Presence;
    /// Top-level resources in scheduling order.
    fn order(&self) -> &[ResourceId];
    /// The members of a group, instances of a clone or components of a bundle, in order.
    fn children(&self, id: ResourceId) -> &[ResourceId];
    fn table(&self, id: ResourceId) -> &NodeTable;
    fn priority(&self, id: ResourceId) -> Score;
    fn is_managed(&self, id: ResourceId) -> bool;
    /// Whether the resource has failed and needs recovery.
    fn has_failed(&self, id: ResourceId) -> bool;
    fn current_role(&self, id: ResourceId) -> Role;
    fn next_role(&self, id: ResourceId) -> Role;
    /// The node on which a primitive is to run.
    fn assigned(&self, id: ResourceId) -> Option<NodeId>;
    fn partial_migration(&self, id: ResourceId) -> Option<Migration>;

    /// A node as read from the CIB, before any scheduling decisions.
    fn node(&self, id: NodeId) -> &Node<'d> {
        self.cluster().node(id)
    }

    /// A resource as read from the CIB, before any scheduling decisions.
    fn resource(&self, id: ResourceId) -> &Resource<'d> {
        self.cluster().resource(id)
    }

    /// The primitives within a resource in depth-first order; for a primitive, the resource itself.
    fn leaves(&self, id: ResourceId) -> Leaves {
        let mut out = Leaves::new();
        collect_leaves(self, id, &mut out);
        out
    }

    /// The node that counts as the resource's current location. This is the source of a partial migration, if there is
    /// one. Otherwise it is the first active node, preferring one that is online and clean if the resource does not
    /// require fencing.
    fn current_node(&self, id: ResourceId) -> Option<NodeId> {
        self.current_node_and_counts(id).0
    }

    /// [`Situation::current_node`], the number of active nodes, and the number of those online and
    /// clean.
    fn current_node_and_counts(&self, id: ResourceId) -> (Option<NodeId>, usize, usize) {
        let r = self.resource(id);
        let mut union = Vec::new();
        let (active, fencing): (&[NodeId], bool) = match &r.variant {
            Variant::Bundle(b) => {
                if let [only] = b.replicas.as_slice() {
                    return self.current_node_and_counts(only.container);
                }
                let mut fencing = false;
                for replica in &b.replicas {
                    let c = self.resource(replica.container);
                    fencing |= c.requires.fencing && !c.active_on.is_empty();
                    for n in &c.active_on {
                        if !union.contains(n) {
                            union.push(*n);
                        }
                    }
                }
                (&union, fencing)
            }
            _ => (&r.active_on, r.requires.fencing),
        };
        let clean = |n: NodeId| self.presence(n).is_sound();
        let clean_count = active.iter().filter(|n| clean(**n)).count();
        let chosen = match self.partial_migration(id).map(|migration| migration.source) {
            Some(source) if active.contains(&source) => Some(source),
            _ if fencing => active.first().copied(),
            _ => active.iter().copied().find(|n| clean(*n)).or_else(|| active.first().copied()),
        };
        (chosen, active.len(), clean_count)
    }

    /// The current role of a primitive, or the highest current role among the members of a group, clone or bundle.
    fn current_role_of(&self, id: ResourceId) -> Role {
        let r = self.resource(id);
        if r.is_primitive() {
            return self.current_role(id);
        }
        r.children.iter().map(|c| self.current_role_of(*c)).max().unwrap_or(Role::Unknown)
    }

    /// The next role of a primitive, or the highest next role among the members of a group, clone or bundle.
    fn next_role_of(&self, id: ResourceId) -> Role {
        let r = self.resource(id);
        if r.is_primitive() {
            return self.next_role(id);
        }
        r.children.iter().map(|c| self.next_role_of(*c)).max().unwrap_or(Role::Unknown)
    }

    /// The node that a resource, or all of its members, is assigned to; `None` if its members are on different nodes.
    fn assigned_node(&self, id: ResourceId) -> Option<NodeId> {
        let r = self.resource(id);
        if r.children.is_empty() {
            return self.assigned(id);
        }
        let mut found = None;
        for leaf in self.leaves(id) {
            if let Some(assigned) = self.assigned(leaf) {
                match found {
                    None => found = Some(assigned),
                    Some(node) if node == assigned => {}
                    Some(_) => return None,
                }
            }
        }
        found
    }

    /// Looks up a node attribute for a resource. On a guest node, reads the host's attribute instead if the resource
    /// has `container-attribute-target=host`.
    fn node_attribute<'s>(
        &'s self,
        node: NodeId,
        name: &str,
        for_resource: Option<(ResourceId, HostKind)>,
    ) -> Option<&'s str>
    where
        'd: 's,
    {
        let host_wanted = for_resource.filter(|(r, _)| {
            let target = self.resource(*r).meta(MetaAttribute::ContainerAttributeTarget);
            target.is_some_and(|t| t.eq_ignore_ascii_case("host"))
        });
        let from = match host_wanted {
            Some((_, kind)) if self.cluster().is_guest(node) => {
                let launcher = self.cluster().launcher_of(node)?;
                match kind {
                    HostKind::Current => *self.resource(launcher).active_on.first()?,
                    HostKind::Assigned => self.assigned(launcher)?,
                }
            }
            _ => node,
        };
        self.node(from).attributes.get(name).map(|v| &**v)
    }

    /// Whether a primitive is to be probed on a node: it can run there, has no history there, and no setting forbids it.
    fn needs_probe(&self, id: ResourceId, node: NodeId) -> bool {
        let (cluster, r, n) = (self.cluster(), self.resource(id), self.node(node));
        let launches_guest =
            || r.launched.iter().any(|l| self.resource(*l).flags.remote_connection);
        if n.is_pacemaker_remote()
            && (r.flags.fence_device
                || (cluster.is_guest(node) && launches_guest())
                || r.flags.remote_connection)
        {
            return false;
        }
        if !cluster.options.startup_probes
            || (r.launcher.is_some() && !r.flags.remote_connection)
            || r.flags.removed
            || r.known_on.contains(node)
        {
            return false;
        }
        self.is_discoverable(id, node)
    }

    /// Whether `resource-discovery` lets the cluster probe for a primitive on a node.
    fn is_discoverable(&self, id: ResourceId, node: NodeId) -> bool {
        let (cluster, r, n) = (self.cluster(), self.resource(id), self.node(node));
        let mode = self.table(id).get(node).map(|entry| entry.probe);
        if r.flags.exclusive_discovery || self.resource(cluster.top(id)).flags.exclusive_discovery {
            return mode == Some(ProbeMode::Exclusive);
        }
        mode.unwrap_or(n.probe) != ProbeMode::Never
    }

    /// The node that hosts a bundle's container, if `id` is a bundle connection that uses its host's address.
    fn address_host(&self, id: ResourceId) -> Option<NodeId> {
        let r = self.resource(id);
        let container = r.launcher.filter(|_| r.address_from_host)?;
        self.assigned_node(container).or_else(|| self.current_node(container))
    }
}

fn collect_leaves<'d>(at: &(impl Situation<'d> + ?Sized), id: ResourceId, out: &mut Leaves) {
    if at.resource(id).is_primitive() {
        out.push(id);
        return;
    }
    for child in at.children(id) {
        collect_leaves(at, *child, out);
    }
}

impl<'d> Situation<'d> for Cluster<'d> {
    fn cluster(&self) -> &Cluster<'d> {
        self
    }

    fn presence(&self, node: NodeId) -> Presence {
        self.node(node).presence()
    }

    fn order(&self) -> &[ResourceId] {
        &self.order
    }

    fn children(&self, id: ResourceId) -> &[ResourceId] {
        &self.resource(id).children
    }

    fn table(&self, id: ResourceId) -> &NodeTable {
        &self.resource(id).table
    }

    fn priority(&self, id: ResourceId) -> Score {
        self.resource(id).priority
    }

    fn is_managed(&self, id: ResourceId) -> bool {
        self.resource(id).flags.managed
    }

    fn has_failed(&self, id: ResourceId) -> bool {
        self.resource(id).flags.failed
    }

    fn current_role(&self, id: ResourceId) -> Role {
        self.resource(id).current_role
    }

    fn next_role(&self, id: ResourceId) -> Role {
        self.resource(id).next_role
    }

    fn assigned(&self, _: ResourceId) -> Option<NodeId> {
        None
    }

    fn partial_migration(&self, id: ResourceId) -> Option<Migration> {
        self.resource(id).partial_migration
    }
}
