//! Graceful shutdown of the controller.

use std::time::Duration;

use cluster_messages::tenure::TenureRequest;
use cluster_messages::{ControllerPeer, Ending, NodeId};
use cluster_types::log;

use super::{Controller, Timer};
use crate::attributes;
use crate::role::Role;

/// How long the ring may take to confirm the close of this node's tenure, in addition to the tolerance.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(60);
/// When a shutdown first logs what it is waiting for, and how often after that.
const FIRST_REPORT: Duration = Duration::from_secs(15);
const REPORT_INTERVAL: Duration = Duration::from_secs(60);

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
        self.timers.arm(Timer::SlowShutdown, self.cx.now.elapsed + FIRST_REPORT);
        match self.role {
            // What runs here is known only once this node is in.
            Role::Starting(_) => {}
            _ => self.cx.tell_all(ControllerPeer::ShutdownRequest),
        }
        if let Role::Pending(pending) = &mut self.role {
            pending.shut_down(&self.cx);
        }
    }

    /// Only the DC's scheduler knows why a resource is not stopped, so this node's log points there.
    pub(super) fn report_slow_shutdown(&mut self) {
        self.timers.arm(Timer::SlowShutdown, self.cx.now.elapsed + REPORT_INTERVAL);
        let active = self.resources.active().join(", ");
        if active.is_empty() {
            return;
        }
        match self.cx.dc.map(|dc| self.cx.peers.name(dc)) {
            Some(dc) => log::warn!(
                "controller: shutdown is waiting; still active: {active}. If a stop is blocked, the DC ({dc}) logs why"
            ),
            None => log::warn!("controller: shutdown is waiting for a DC; still active: {active}"),
        }
    }

    /// A node wants to leave; the DC has the scheduler see to it.
    pub(super) fn shutdown_requested(&mut self, from: NodeId) {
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
        self.take_role(Role::Stopping);
        self.resources.probe_abandoned_again(&mut self.cx);
        self.greet();
        self.proceed();
    }

    /// No operation is in flight any more. A node that gives up closes its tenure only if it runs nothing.
    pub(super) fn close_tenure(&mut self) {
        if self.closing.is_some() {
            return;
        }
        self.cx.ask_tenures(TenureRequest::Close { only_if_idle: self.gives_up });
        self.closing = Some(self.cx.sync_tenures());
        self.timers.arm(Timer::Close, self.cx.now.elapsed + self.cx.tolerance + CLOSE_TIMEOUT);
    }

    pub(super) fn tenure_closed(&mut self, token: u64) {
        if self.closing.is_some_and(|awaited| awaited <= token) {
            self.exit();
        }
    }

    pub(super) fn exit(&mut self) {
        self.take_role(Role::Ended);
        self.cx.out.end(Ending::Done);
    }
}
