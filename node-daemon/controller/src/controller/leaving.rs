//! Leaving the cluster in order.

use cluster_mailbox::{ControllerPeer, NodeId};

use super::{Controller, Timer};
use crate::context::Expected;
use crate::role::Role;
use crate::{attributes, status};

impl Controller {
    /// This node is to leave the cluster.
    pub(super) fn shut_down(&mut self) {
        if self.cx.shutting_down {
            log::warn!("controller: Escalating shutdown");
            return self.give_up();
        }
        self.cx.shutting_down = true;
        self.timers
            .arm(Timer::Escalation, self.cx.now.elapsed + self.cx.options.shutdown_escalation);
        match self.role {
            // What runs here is known only once this node is in.
            Role::Starting(_) => {}
            _ => self.cx.tell_all(ControllerPeer::ShutdownRequest),
        }
        if let Role::Pending(pending) = &mut self.role {
            pending.shut_down(&self.cx);
        }
    }

    /// A node wants to leave; the DC has the scheduler see to it.
    pub(super) fn shutdown_requested(&mut self, from: NodeId) {
        self.cx.peers.entry(from).expected = Some(Expected::Leaving);
        self.as_leader(|_, cx| {
            let (name, since) = (cx.peers.name(from).to_owned(), cx.now.epoch().max(1).to_string());
            attributes::set(cx, &name, "shutdown", &since);
        });
    }

    /// The DC lets this node go.
    pub(super) fn told_to_stop(&mut self, from: NodeId) {
        if self.cx.dc == Some(from) || self.cx.dc.is_none() {
            self.stop_now();
        }
    }

    /// Stops without having been led out. What still runs here, others may run once this node is fenced.
    pub(super) fn give_up(&mut self) {
        self.gives_up |= !self.role.has_left();
        self.stop_now();
    }

    /// Stops, however it stands.
    pub(super) fn stop_now(&mut self) {
        if self.role.has_left() {
            return;
        }
        if self.leads() {
            let abandons = self.gives_up && self.resources.may_serve();
            let expected = if abandons { Expected::Member } else { Expected::Down };
            let me = self.cx.me;
            self.cx.peers.entry(me).expected = Some(expected);
            status::write_node_state(&mut self.cx, me);
        }
        self.take_role(Role::Stopping);
        // The others have only heard that this node wants to leave, and not how it does.
        self.greet();
        self.proceed();
    }
}
