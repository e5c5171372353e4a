//! Initiates the actions of a transition on the DC, with one handler for each kind of action.

use std::collections::BTreeMap;
use std::time::Duration;

use cluster_messages::tenure::Terms;
use cluster_messages::{
    ActionRequest, AgentName, ControllerPeer, FenceRequest, FenceVerb, FencingTask, SubsystemId,
    ToController,
};
use cluster_tenure::terms::{GatedAction, Policy};
use cluster_tenure::{Requires, Role};
use cluster_types::log;
use policy_engine::transition::{ActionKind, GraphAction};

use super::fencing::record_fenced;
use super::run::{Run, is_awaited, node, notified_of_stop, task};
use crate::context::{Context, Phase};
use crate::remote;
use crate::status::delete_all;
use crate::task::Task;

impl Run {
    pub fn transition_key(&self, cx: &Context, action: &GraphAction) -> String {
        self.adopted.clone().unwrap_or_else(|| action.key(self.id, &cx.uuid)).to_string()
    }

    pub fn initiate(&mut self, cx: &mut Context, action: &GraphAction) {
        self.downed.extend(action.downed.iter().map(|id| (task(action), id.clone())));
        if let Some(resource) = notified_of_stop(action) {
            self.stops_notified(cx, resource);
        }
        match (action.head.kind, task(action)) {
            (ActionKind::Pseudo, Task::Maintain) => {
                remote::change_maintenance(cx, &action.maintenance);
            }
            (ActionKind::Pseudo, Task::Fence) => {
                // A guest went with what it runs in.
                if let Some(node) = &action.head.node {
                    record_fenced(cx, &node.0);
                }
            }
            (ActionKind::Pseudo, _) => {}
            (ActionKind::Cluster, Task::Fence) => self.fence(cx, action),
            (ActionKind::Cluster, Task::ShutDown) => {
                let node = action.head.node.as_deref().and_then(|(name, _)| cx.peers.by_name(name));
                if let Some(node) = node {
                    cx.tell_node(node, ControllerPeer::DoShutdown);
                }
            }
            (_, Task::Notify) if node(&action.head).is_some_and(|it| self.is_connecting(it)) => {
                self.deferred.insert(action.head.id);
            }
            _ => self.send_action(cx, action),
        }
    }

    pub fn initiate_deferred(&mut self, cx: &mut Context) {
        for number in std::mem::take(&mut self.deferred) {
            if let Some(action) = self.action(number).cloned() {
                self.initiate(cx, &action);
            }
        }
    }

    /// The conditions under which an action is granted its claim; `None` if the action needs no claim.
    pub fn terms(&self, action: &GraphAction) -> Option<Terms> {
        let role = GatedAction::of(&action.head.operation, |_| None)?.role();
        let ((rules, is_quorate), resource) = (self.rules.as_ref()?, &action.resource.as_ref()?.id);
        let (rule, mut policy) = (rules.of(resource, true), Policy::DEFAULT);
        (policy.max_active, policy.max_promoted) = (rule.max_active, rule.max_promoted);
        (policy.needs_quorum, policy.needs_fencing) = (rule.needs_quorum, rule.needs_fencing);
        policy.startup_fencing = rules.startup_fencing();
        policy.kept_without_quorum = rules
            .recovery_without_quorum(resource)
            .map(|promotes| if promotes { Role::Promoted } else { Role::Active });
        let terms = policy.terms(role, *is_quorate);
        // Nothing is waived for a task, and nobody is fenced for it.
        if super::tasks::is_of_task(action) {
            return Some(Terms { requires: Requires::NoKnownClaim, ..terms });
        }
        Some(if self.waived.contains(resource) { terms.waived() } else { terms })
    }

    pub fn fencing_timeout_s(&self) -> u32 {
        u32::try_from(self.fencing_timeout.as_secs().max(1)).unwrap_or(u32::MAX)
    }

    pub fn request(&self, cx: &Context, action: &GraphAction) -> ActionRequest {
        let head = &action.head;
        let mut attributes = BTreeMap::from(&action.attributes);
        attributes.extend(action.params.iter().cloned());
        ActionRequest {
            operation: head.operation.to_string(),
            on_node: node(head).unwrap_or_default().to_owned(),
            resource: action.resource.as_ref().map(|r| (r.id.clone(), r.long_id.clone())),
            agent: action.resource.as_ref().map(|r| AgentName {
                class: r.class.clone(),
                provider: r.provider.clone(),
                kind: r.agent.clone(),
            }),
            attributes,
            transition_key: self.transition_key(cx, action),
            shutdown_lock: action.shutdown_lock,
        }
    }

    fn send_action(&mut self, cx: &mut Context, action: &GraphAction) {
        let (head, request) = (&action.head, self.request(cx, action));
        let on_node = request.on_node.clone();
        // The connection may have moved, or its migration may have been abandoned.
        let host = head
            .router_node
            .as_ref()
            .and(cx.remotes.host(&on_node))
            .map(|host| cx.peers.name(host));
        let through = host.or(head.router_node.as_deref()).unwrap_or(&on_node).to_owned();
        self.routed.extend(host.map(|_| (head.id, through.clone())));
        // In the words by which `crm history` finds what was done to a resource.
        let level =
            if task(action) == Task::Monitor { log::Level::Debug } else { log::Level::Info };
        log::log!(
            level,
            resource = action.resource.as_ref().map_or("", |resource| &resource.id),
            node = &*on_node, operation = &*head.operation;
            "crmd: Initiating {} operation {} on {on_node}",
            head.operation,
            head.operation_key
        );
        let cancelled = (task(action) == Task::Cancel).then(|| self.note_cancel(action, &on_node));
        let local = head.mode_cib;
        let target = if local { Some(cx.me) } else { cx.peers.by_name(&through) };
        match target {
            Some(node) if cx.peers.is_active(node) => {
                let terms = self.terms(action).unwrap_or(Terms::STRICTEST);
                cx.out.send_to(node, ToController::Invoke { action: Box::new(request), terms });
            }
            _ => match cancelled {
                // A remote node drops its monitors with its connection. Removing the record confirms the action.
                Some(key) => cx.change_history(delete_all(format!(
                    "/cib/status/node_state[@uname='{on_node}']//lrm_rsc_op[@id='{key}']"
                ))),
                None => {
                    log::error!(
                        "controller: cannot send {} to {through}: the node is not online",
                        head.operation_key
                    );
                    // A failed notification is ignored, so its timeout would only delay the failover.
                    if task(action) == Task::Notify {
                        self.confirm(head.id, false);
                        return;
                    }
                }
            },
        }
        if is_awaited(action) {
            let meta = |name: &str| {
                let millis = action.attributes.get(name).and_then(|text| text.parse::<u64>().ok());
                Duration::from_millis(millis.unwrap_or(0))
            };
            let delay = self.network_delay;
            let timeout = meta("CRM_meta_timeout") + meta("CRM_meta_start_delay");
            let wait = if timeout.is_zero() { 2 * delay } else { timeout + delay };
            // No result arrives while the ring waits for a silent node.
            self.deadlines.arm(head.id, cx.now.elapsed + wait + cx.tolerance);
        }
    }

    /// Returns the key of the operation that is cancelled.
    fn note_cancel(&mut self, action: &GraphAction, node: &str) -> String {
        let meta = |name: &str| action.attributes.get(name).unwrap_or("");
        let resource = action.resource.as_ref().map_or("", |resource| resource.id.as_str());
        let (operation, interval) = (meta("CRM_meta_operation"), meta("CRM_meta_interval"));
        let key = format!("{resource}_{operation}_{interval}");
        self.cancels.insert((key.clone(), node.to_owned()), action.head.id);
        key
    }

    fn fence(&mut self, cx: &mut Context, action: &GraphAction) {
        let Some((target, _)) = action.head.node.as_deref().cloned() else { return };
        let verb = action.attributes.get("CRM_meta_stonith_action");
        let verb = verb.and_then(FenceVerb::from_name).unwrap_or(FenceVerb::Reboot);
        let delay = action.attributes.get("CRM_meta_priority_fencing_delay");
        let confirmed = cx.peers.iter().filter(|(_, p)| p.phase == Phase::Confirmed).count();

        let token = cx.token();
        self.fences.insert(token, (action.head.id, target.clone()));
        let client = format!("controller.{}", cx.me);
        let task = FencingTask::Fence {
            target,
            action: verb,
            timeout_s: self.fencing_timeout_s(),
            delay_s: delay.and_then(|text| text.parse().ok()).unwrap_or(0),
            tolerance_s: 0,
            allow_self: confirmed == 1,
            by_id: false,
        };
        cx.out.here(SubsystemId::Fencer, FenceRequest { token, client, task });
    }
}
