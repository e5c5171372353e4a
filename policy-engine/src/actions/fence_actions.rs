//! The actions that fence and unfence nodes.

use crate::actions::Graph;
use crate::actions::flags::Event;
use crate::actions::order::Order;
use crate::cluster::fencing::can_fence;
use crate::cluster::node::NodeKind;
use crate::cluster::situation::Situation;
use crate::cluster::unfencing::DeviceDigests;
use crate::model::ids::{ActionId, NodeId, ResourceId};
use crate::model::notes::{Level, Notes};
use crate::model::task::Task;
use cib_model::settings::ClusterOption;
use std::borrow::Cow;

impl<'d> Graph<'_, 'd> {
    /// The fencing or unfencing action of a node; a new one is optional. `op` defaults to the option
    /// `fencing-action`.
    pub(super) fn fencing_action(&mut self, node: NodeId, op: Option<&str>) -> ActionId {
        self.fencing_with(node, op, |graph, notes| DeviceDigests::of(graph, node, notes))
    }

    /// The unfencing action of a node; a new one lists the devices in the order of an earlier stage.
    pub(super) fn unfencing_as(&mut self, at: &impl Situation<'d>, node: NodeId) -> ActionId {
        self.fencing_with(node, Some("on"), |_, notes| DeviceDigests::of(at, node, notes))
    }

    /// As [`Graph::fencing_action`], and required if the node can be fenced.
    pub(super) fn require_fencing(
        &mut self,
        node: NodeId,
        op: Option<&str>,
        reason: impl Into<Cow<'d, str>>,
    ) -> ActionId {
        let id = self.fencing_action(node, op);
        if can_fence(self, node) {
            self.update(id, Event::Needed);
        }
        self.set_reason(id, reason, false);
        id
    }

    /// As [`Graph::fencing_action`], with these digests if the action is new.
    pub(super) fn fencing_with(
        &mut self,
        node: NodeId,
        op: Option<&str>,
        devices: impl FnOnce(&Self, &mut Notes) -> Option<DeviceDigests>,
    ) -> ActionId {
        let op = op.unwrap_or(&self.cluster.options.fencing_action);
        let n = self.cluster.node(node);
        let name = format!("stonith-{}-{op}", n.name);
        let (id, created) = self.named_action(Task::Stonith, &name, Some(node));
        if !created {
            return id;
        }
        let action = &mut self.actions[id];
        action.set_meta("on_node", n.name.clone());
        action.set_meta("on_node_uuid", n.id.clone());
        action.set_meta("stonith_action", op.to_owned());
        if let Some(devices) = self.noting(devices) {
            for device in devices.changed {
                let text = format!(
                    "Unfencing node {} because the definition of {} changed",
                    n.name,
                    self.resource(device).id
                );
                self.notes.message(Level::Notice, text);
                self.update(id, Event::Needed);
            }
            self.actions[id].set_meta("digests-all", devices.all);
            self.actions[id].set_meta("digests-secure", devices.secure);
        }
        id
    }

    /// Tells the fencer of `priority-fencing-delay`, if that is set.
    pub(super) fn delay_by_priority(&mut self, fencing: ActionId, node: NodeId) {
        if self.cluster.options.priority_fencing_delay_ms > 0 {
            let seconds = self.priority_fencing_delay(node);
            self.actions[fencing]
                .set_meta(ClusterOption::PriorityFencingDelay.name(), seconds.to_string());
        }
    }

    /// `priority-fencing-delay` in seconds if at most half of the cluster nodes are online and the
    /// target's resources have the highest priority; else 0. When the cluster splits in halves, the
    /// one with the more important resources wins.
    fn priority_fencing_delay(&self, node: NodeId) -> u64 {
        let n = self.node(node);
        if n.kind != NodeKind::Cluster || self.presence(node).online {
            return 0;
        }
        let members =
            self.cluster.node_order.iter().filter(|m| self.node(**m).kind == NodeKind::Cluster);
        let (mut all, mut online) = (0, 0);
        let (mut top, mut lowest) = (i32::MIN, i32::MAX);
        for &m in members {
            all += 1;
            online += usize::from(self.presence(m).online);
            top = top.max(self.node(m).priority);
            lowest = lowest.min(self.node(m).priority);
        }
        if online > all / 2 || top == lowest || n.priority < top {
            return 0;
        }
        self.cluster.options.priority_fencing_delay_ms / 1000
    }

    pub(super) fn has_been_unfenced(&self, node: NodeId) -> bool {
        self.node(node).attributes.get("#node-unfenced").is_some_and(|v| v != "0")
    }

    /// Where unfencing is in use, orders an action of a resource after the unfencing of its node.
    pub(super) fn order_after_unfencing(
        &mut self,
        resource: ResourceId,
        node: NodeId,
        action: ActionId,
        flags: Order,
    ) {
        let r = self.resource(resource);
        if !((r.flags.fence_device && self.cluster.unfencing) || r.requires.unfencing) {
            return;
        }
        let unfencing = self.fencing_action(node, Some("on"));
        self.actions.relate(unfencing, action, flags);
        if self.cluster.unfencing && !self.has_been_unfenced(node) && self.presence(node).stays() {
            let task = self.names.task_name(self.actions[action].task).to_owned();
            let reason = format!("required by {} {task}", self.resource(resource).id);
            self.require_fencing(node, Some("on"), reason);
        }
    }
}
