//! Finds or creates actions.

use super::flags::Admission;
use crate::actions::Graph;
use crate::actions::action::{Action, Needs};
use crate::actions::flags::Event;
use crate::cluster::demand::Site;
use crate::cluster::situation::Situation;
use crate::model::ids::{ActionId, NodeId, ResourceId};
use crate::model::task::{Key, Task};
use std::borrow::Cow;

impl<'d> Graph<'_, 'd> {
    /// Finds or creates the action for an operation of a resource on a node. An existing optional action becomes
    /// required if the request is not optional.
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

    /// Finds or creates an action by operation key. `task` is used only if the action is created.
    pub fn request_key(
        &mut self,
        resource: ResourceId,
        key: Key,
        task: Task,
        node: Option<NodeId>,
        optional: bool,
    ) -> ActionId {
        let id = self.find_or_create(resource, key, task, node, optional);
        let action = &self.actions[id];
        let site = action.node.map(|node| Site::of(self, resource, node));
        let executed = site.filter(|_| !action.pseudo());
        if let Some(site) = executed
            && let Some(reason) = site.fencing_reason(self, action.task)
        {
            self.mark_for_fencing(site.node, reason);
        }
        self.admit(id, resource, site, optional);
        id
    }

    /// Requests an operation that an earlier stage has asked for, as things stood then.
    pub(super) fn request_at(
        &mut self,
        site: Site,
        resource: ResourceId,
        task: Task,
        interval_ms: u64,
        optional: bool,
    ) -> ActionId {
        let key = Key::Op { task, interval_ms };
        let id = self.find_or_create(resource, key, task, Some(site.node), optional);
        self.admit(id, resource, Some(site), optional);
        id
    }

    /// Requires an operation on whichever node it has or will get, as an earlier stage sees that node.
    pub(super) fn require_anywhere(
        &mut self,
        at: &impl Situation<'d>,
        resource: ResourceId,
        task: Task,
        interval_ms: u64,
    ) -> ActionId {
        let id = self.find_or_create(resource, Key::Op { task, interval_ms }, task, None, false);
        let site = self.actions[id].node.map(|node| Site::of(at, resource, node));
        self.admit(id, resource, site, false);
        id
    }

    /// Applies a request to its action.
    fn admit(&mut self, id: ActionId, resource: ResourceId, site: Option<Site>, optional: bool) {
        let admission = Admission::of(self, &self.actions[id], site);
        let unmanaged = site.is_some_and(|site| !site.managed);
        self.update(id, Event::Requested { optional, unmanaged, admission });
        match admission {
            Admission::Unconditional { .. } => self.actions[id].reason = None,
            Admission::NoQuorum(reason) => self.set_reason(id, reason, true),
            Admission::OnlyUnpromoted => self.keep_unpromoted(resource),
            Admission::AsBefore | Admission::NoNode | Admission::Granted => {}
        }
    }

    /// Finds the earliest created action with the given operation key that is on the given node or has no node yet. An
    /// action without a node is assigned to the given node.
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

    fn find_or_create(
        &mut self,
        resource: ResourceId,
        key: Key,
        task: Task,
        node: Option<NodeId>,
        optional: bool,
    ) -> ActionId {
        if let Some(id) = self.find_adopting(resource, key, node) {
            return id;
        }
        let requires = self.resource(resource).requires;
        let needs = match task {
            Task::Start | Task::Promote if requires.fencing => Needs::Fencing,
            Task::Start | Task::Promote if requires.quorum => Needs::Quorum,
            _ => Needs::Nothing,
        };
        let mut action = Action::new(key, task, node, optional);
        action.resource = Some(resource);
        action.plain = self.resource(resource).is_primitive();
        action.needs = needs;
        if self.cluster.operation_rules {
            let task = self.names.task_name(task);
            self.cluster.note_operation_recheck(resource, task, key, node, &mut self.notes);
        }
        self.actions.push(action)
    }

    /// Finds or creates the action with the given name that belongs to no resource. A new action is optional and has no
    /// meta-attributes.
    pub fn named_action(
        &mut self,
        task: Task,
        name: &str,
        node: Option<NodeId>,
    ) -> (ActionId, bool) {
        let key = Key::Named(self.names.intern(name));
        if let Some(id) = self.actions.global.get(&key) {
            return (*id, false);
        }
        (self.actions.push(Action::new(key, task, node, true)), true)
    }

    /// Sets the reason of an action. Without `overwrite`, the first reason stays.
    pub fn set_reason(&mut self, id: ActionId, reason: impl Into<Cow<'d, str>>, overwrite: bool) {
        let reason = reason.into();
        let slot = &mut self.actions[id].reason;
        if overwrite || slot.is_none() {
            *slot = Some(reason);
        }
    }

    /// Schedules the cancellation of a recurring operation. The recurring action is converted into the cancel action
    /// and keeps its action number.
    pub fn cancel(
        &mut self,
        resource: ResourceId,
        task: Task,
        interval_ms: u64,
        site: Site,
        call_id: Option<&'d str>,
    ) -> ActionId {
        let key = Key::Op { task, interval_ms };
        let id = self.find_or_create(resource, key, Task::Cancel, Some(site.node), false);
        self.admit(id, resource, Some(site), false);
        let name: Cow<'d, str> = Cow::Owned(self.names.task_name(task).to_owned());
        self.actions.assign_task(id, Task::Cancel);
        let action = &mut self.actions[id];
        action.set_meta("operation", name);
        action.set_meta("interval", interval_ms.to_string());
        if let Some(call_id) = call_id {
            action.set_meta("call-id", call_id);
        }
        id
    }

    /// Tells the actions that a primitive has so far that it has no node.
    pub(super) fn leave_without_node(&mut self, resource: ResourceId) {
        for i in 0..self.actions.besides_probes(resource).len() {
            self.update(self.actions.besides_probes(resource)[i], Event::LeftWithoutNode);
        }
    }

    /// The name of an action in reasons and in the graph: its task; for pseudo-actions without
    /// resource, their whole name.
    pub fn task_text(&self, action: &Action<'_>) -> Cow<'static, str> {
        match action.task {
            Task::LoadStopped | Task::OneOrMore | Task::MaintenanceNodes => {
                self.names.key_text(action.key, "").into()
            }
            task => self.names.owned_task_name(task),
        }
    }

    /// Text of an action's key, such as `web_monitor_10000`.
    pub fn key_text(&self, id: ActionId) -> String {
        let action = &self.actions[id];
        let name = action.resource.map_or("", |r| &self.resource(r).id);
        self.names.key_text(action.key, name)
    }
}
