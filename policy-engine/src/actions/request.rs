//! Finds or creates actions, and decides whether they can be executed.

use crate::cluster::Cluster;
use crate::cluster::history::entry::rc;
use crate::cluster::options::NoQuorumPolicy;
use crate::model::action::{Action, ActionFlags, Needs, Relations};
use crate::model::ids::{ActionId, NodeId, ResourceId};
use crate::model::role::Role;
use crate::model::task::{Key, Task};
use cib_model::Score;
use std::borrow::Cow;

impl<'d> Cluster<'d> {
    /// Requests an operation of a resource. If there is one on that node already, it is returned;
    /// it becomes required if asked for.
    pub fn request(
        &mut self,
        resource: ResourceId,
        task: Task,
        interval_ms: u64,
        node: Option<NodeId>,
        optional: bool,
    ) -> ActionId {
        self.request_key(resource, Key::Op { task, interval_ms }, task, node, optional)
    }

    /// Requests an action by key. `task` is used only if the action is created.
    pub fn request_key(
        &mut self,
        resource: ResourceId,
        key: Key,
        task: Task,
        node: Option<NodeId>,
        optional: bool,
    ) -> ActionId {
        let id = match self.find_adopting(resource, key, node) {
            Some(id) => id,
            None => self.create_action(resource, key, task, node, optional),
        };
        self.update_optional(id, optional);
        self.update_runnable(id);
        id
    }

    /// The oldest action with the key that is on the node, or that has no node yet and now gets
    /// this one.
    pub fn find_adopting(
        &mut self,
        resource: ResourceId,
        key: Key,
        node: Option<NodeId>,
    ) -> Option<ActionId> {
        let id = self.actions.oldest_adoptable(resource, key, node)?;
        if let (None, Some(node)) = (self.actions[id].node, node) {
            self.actions.place(id, node);
        }
        Some(id)
    }

    fn create_action(
        &mut self,
        resource: ResourceId,
        key: Key,
        task: Task,
        node: Option<NodeId>,
        optional: bool,
    ) -> ActionId {
        let requires = self.resource(resource).requires;
        let needs = match task {
            Task::Start | Task::Promote if requires.fencing => Needs::Fencing,
            Task::Start | Task::Promote if requires.quorum => Needs::Quorum,
            _ => Needs::Nothing,
        };
        let mut action = blank(key, task, node, optional);
        action.resource = Some(resource);
        action.plain = self.resource(resource).is_primitive();
        action.needs = needs;
        action.flags.on_dc = task == Task::LrmDelete;
        let id = self.actions.push(action);
        self.note_operation_recheck(id);
        id
    }

    /// An action that does not belong to a resource. There is one for each name. It is created
    /// optional and without meta-attributes.
    pub fn named_action(
        &mut self,
        task: Task,
        name: &str,
        node: Option<NodeId>,
    ) -> (ActionId, bool) {
        let key = Key::Named(self.actions.intern(name));
        if let Some(id) = self.actions.global.get(&key) {
            return (*id, false);
        }
        let mut action = blank(key, task, node, true);
        action.bare = true;
        (self.actions.push(action), true)
    }

    /// Makes an action required if requested, never optional again. Actions on unmanaged resources
    /// always stay optional, except recurring ones.
    fn update_optional(&mut self, id: ActionId, optional: bool) {
        let action = &self.actions[id];
        let Some(resource) = action.resource else {
            return;
        };
        let recurring = action.key.interval_ms() > 0 || action.meta("interval").is_some();
        let held = action.node.is_some()
            && !action.flags.pseudo
            && !self.resource(resource).flags.managed
            && !recurring;
        if held {
            self.actions[id].flags.optional = true;
        } else if !optional {
            self.actions[id].flags.optional = false;
        }
    }

    /// Decides whether an action can be executed, from the state of its node and from quorum. Each
    /// request for the action repeats this.
    pub fn update_runnable(&mut self, id: ActionId) {
        let action = &self.actions[id];
        let Some(resource) = action.resource else {
            return;
        };
        if action.flags.pseudo {
            return;
        }
        let (task, on_dc, needs) = (action.task, action.flags.on_dc, action.needs);
        let Some(node) = action.node else {
            self.actions[id].flags.runnable = false;
            return;
        };
        let n = self.node(node);
        let guest = self.is_guest(node);
        if !on_dc && !n.online && (!guest || n.remote_reset) {
            let unclean = n.unclean;
            self.actions[id].flags.runnable = false;
            if self.resource(resource).flags.managed && task == Task::Stop && !unclean {
                self.mark_for_fencing(node, "stop is unrunnable", false);
            }
            return;
        }
        if !on_dc && n.pending {
            self.actions[id].flags.runnable = false;
            return;
        }
        if needs == Needs::Nothing {
            let runnable = !guest || self.can_fence(Some(node));
            self.actions[id].reason = None;
            self.actions[id].flags.runnable = runnable;
            return;
        }
        self.judge_quorum(id, resource);
    }

    fn judge_quorum(&mut self, id: ActionId, resource: ResourceId) {
        use NoQuorumPolicy::{Demote, Fence, Freeze, Ignore, Stop};
        let policy = self.options.no_quorum_policy;
        if self.quorate || matches!(policy, Ignore | Fence) {
            self.actions[id].flags.runnable = true;
            return;
        }
        let r = self.resource(resource);
        match policy {
            Freeze => {
                if !self.fully_active(resource) || r.next_role > r.current_role {
                    self.actions[id].flags.runnable = false;
                    self.set_reason(id, "quorum freeze", true);
                }
            }
            Demote if matches!(r.current_role, Role::Promoted | Role::Unpromoted) => {
                let r = self.resource_mut(resource);
                r.next_role = r.next_role.min(Role::Unpromoted);
                self.actions[id].flags.runnable = true;
            }
            Stop | Demote | Ignore | Fence => {
                self.actions[id].flags.runnable = false;
                self.set_reason(id, "no quorum", true);
            }
        }
    }

    pub fn fully_active(&self, resource: ResourceId) -> bool {
        let r = self.resource(resource);
        if r.is_primitive() {
            return !r.active_on.is_empty();
        }
        r.children.iter().all(|c| self.fully_active(*c))
    }

    /// Sets the reason of an action. Without `overwrite`, the first reason stays.
    pub fn set_reason(&mut self, id: ActionId, reason: impl Into<Cow<'d, str>>, overwrite: bool) {
        let reason = reason.into();
        let slot = &mut self.actions[id].reason;
        if overwrite || slot.is_none() {
            *slot = Some(reason);
        }
    }

    /// Schedules the clearing of a resource's fail counts on a node. For a remote connection with
    /// `reconnect_interval`, the fencing of its node comes first.
    pub fn clear_failcount(
        &mut self,
        resource: ResourceId,
        node: NodeId,
        reason: &'static str,
    ) -> ActionId {
        let id = self.request(resource, Task::ClearFailcount, 0, Some(node), false);
        self.actions[id].set_meta("op_no_wait", "true");
        self.set_reason(id, reason, true);
        let r = self.resource(resource);
        if self.options.fencing_enabled && r.flags.remote_connection && r.reconnect_interval_ms > 0
        {
            let name = r.id.to_string();
            if let Some(target) = self.find_node(None, Some(&name)) {
                let fencing = self.fencing_action(target, None, true, None, false);
                self.actions.relate(fencing, id, crate::model::action::Order::FIRST_REQ);
            }
        }
        id
    }

    /// Schedules the removal of a resource's history from the CIB, which the controller does
    /// without the node.
    pub fn lrm_delete(&mut self, resource: ResourceId, node: NodeId) -> ActionId {
        self.request(resource, Task::LrmDelete, 0, Some(node), false)
    }

    /// Schedules the removal of a resource's history on a node, after its stop and before its
    /// start.
    pub fn clean_up(&mut self, resource: ResourceId, node: NodeId, optional: bool) {
        use crate::cluster::constraint::End;
        use crate::model::action::Order;
        let n = self.node(node);
        if self.resource(resource).flags.failed || !n.online || n.unclean {
            return;
        }
        self.request(resource, Task::Delete, 0, Some(node), optional);
        let flags = if optional { Order::FIRST_REQ } else { Order::ORDER };
        let key = |task| End::Key(resource, Key::op(task));
        self.defer(key(Task::Stop), key(Task::Delete), flags);
        self.defer(key(Task::Delete), key(Task::Start), flags);
    }

    /// Requests the cancellation of a recurring operation. The operation's own action becomes the
    /// cancel and keeps its number.
    pub fn cancel(
        &mut self,
        resource: ResourceId,
        task: Task,
        interval_ms: u64,
        node: NodeId,
        call_id: Option<&'d str>,
    ) -> ActionId {
        let key = Key::Op { task, interval_ms };
        let id = self.request_key(resource, key, Task::Cancel, Some(node), false);
        let name: Cow<'d, str> = Cow::Owned(self.actions.task_name(task).to_owned());
        self.actions.assign_task(id, Task::Cancel);
        let action = &mut self.actions[id];
        action.set_meta("operation", name);
        action.set_meta("interval", interval_ms.to_string());
        if let Some(call_id) = call_id {
            action.set_meta("call-id", call_id);
        }
        id
    }

    /// Updates a primitive's actions when it is left without a node: stops become required, starts
    /// and monitors impossible.
    pub fn assignment_effects(&mut self, resource: ResourceId) {
        self.resource_mut(resource).next_role = Role::Stopped;
        for i in 0..self.actions.besides_probes(resource).len() {
            let id = self.actions.besides_probes(resource)[i];
            let action = &mut self.actions[id];
            match action.task {
                Task::Stop => action.flags.optional = false,
                Task::Start => action.flags.runnable = false,
                _ if action.key.interval_ms() > 0 && action.target_rc != Some(rc::NOT_RUNNING) => {
                    action.flags.runnable = false;
                }
                _ => {}
            }
        }
    }

    /// The name of an action in reasons and in the graph: its task; for pseudo-actions without
    /// resource, their whole name.
    pub fn task_text(&self, id: ActionId) -> Cow<'static, str> {
        let task = self.actions[id].task;
        match task {
            Task::LoadStopped | Task::OneOrMore | Task::MaintenanceNodes => {
                self.key_text(id).into()
            }
            task => self.actions.owned_task_name(task),
        }
    }

    /// Text of an action's key, such as `web_monitor_10000`.
    pub fn key_text(&self, id: ActionId) -> String {
        let action = &self.actions[id];
        let name = action.resource.map_or("", |r| &self.resource(r).id);
        self.key_text_with(action.key, name)
    }

    pub fn key_text_with(&self, key: Key, resource: &str) -> String {
        match key {
            Key::Op { task, interval_ms: 0 } => {
                [resource, "_", self.actions.task_name(task), "_0"].concat()
            }
            Key::Op { task, interval_ms } => {
                format!("{resource}_{}_{interval_ms}", self.actions.task_name(task))
            }
            Key::Notify { phase, task } => {
                format!("{resource}_{phase}_notify_{}_0", self.actions.task_name(task))
            }
            Key::Named(name) => self.actions.names[name.0 as usize].clone(),
        }
    }
}

/// An action in its initial state.
pub(super) fn blank<'d>(key: Key, task: Task, node: Option<NodeId>, optional: bool) -> Action<'d> {
    Action {
        number: 0,
        key,
        task,
        resource: None,
        node,
        flags: ActionFlags {
            optional,
            runnable: true,
            pseudo: false,
            migratable: false,
            forced: false,
            on_dc: false,
            migration_abort: false,
            reschedule: false,
        },
        needs: Needs::Nothing,
        reason: None,
        priority: Score::ZERO,
        before: Relations::new(),
        after: Relations::new(),
        min_inputs: 0,
        target_rc: None,
        meta: Vec::new(),
        definition_task: task,
        bare: false,
        plain: true,
        in_graph: false,
    }
}
