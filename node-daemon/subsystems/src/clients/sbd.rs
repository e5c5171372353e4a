//! The startup and shutdown handshake with sbd, which pings the supervisor's IPC endpoint every second.
//!
//! sbd resets a host whose cluster daemons disappear, unless a ping was first answered with `shutdown_complete`. sbd's
//! Pacemaker watcher crashes if it gets that answer while connected to the CIB, so the CIB connection is closed first.

use std::collections::BTreeSet;
use std::time::Duration;

use cluster_ipc::endpoint::Endpoint;
use cluster_messages::{Ending, Now, Outputs};

use super::SessionId;

/// How long a stop waits for sbd to fetch the final state and disconnect.
const STOP_LIMIT: Duration = Duration::from_secs(8);
/// How long sbd gets to notice that its other connections are closed.
const SETTLE: Duration = Duration::from_millis(900);

#[derive(Debug, Default)]
pub(super) struct Handshake {
    /// Whether the node is waiting for sbd's first ping before it starts its controller.
    pub awaits_ping: bool,
    sessions: BTreeSet<SessionId>,
    /// When the stop was requested.
    stopped: Option<Duration>,
}

impl Handshake {
    pub fn pinged(&mut self, session: SessionId) {
        self.awaits_ping = false;
        self.sessions.insert(session);
    }

    pub fn closed(&mut self, session: SessionId) {
        self.sessions.remove(&session);
    }

    /// Records a stop request, and returns whether sbd is connected.
    pub fn stop(&mut self, now: Duration) -> bool {
        self.stopped.get_or_insert(now);
        !self.sessions.is_empty()
    }

    /// Whether an IPC endpoint is still served. During shutdown, only the supervisor's endpoint is.
    pub fn serves(&self, endpoint: Endpoint) -> bool {
        self.stopped.is_none() || endpoint == Endpoint::Supervisor
    }

    /// The state to report to sbd during startup or shutdown: `wait_for_ping`, `shutting_down` or `shutdown_complete`.
    /// `None` at other times.
    pub fn state(&self, now: Duration) -> Option<&'static str> {
        match self.stopped {
            Some(at) if now < at + SETTLE => Some("shutting_down"),
            Some(_) => Some("shutdown_complete"),
            None => self.awaits_ping.then_some("wait_for_ping"),
        }
    }

    /// The time at which the IPC server exits; `None` until it has been asked to stop.
    pub fn exit_at(&self) -> Option<Duration> {
        self.stopped.map(|at| if self.sessions.is_empty() { at } else { at + STOP_LIMIT })
    }

    /// Exits after a stop request, once sbd no longer needs an answer.
    pub(super) fn exit_if_due(&self, now: Now, out: &mut Outputs) {
        if self.exit_at().is_some_and(|at| at <= now.elapsed) {
            out.end(Ending::Done);
        }
    }
}

#[cfg(test)]
mod tests {
    use cluster_ipc::frame::Layout;
    use cluster_messages::{Address, Body, Envelope, NodeId, SubsystemId, Target, ToClients};

    use super::super::{Access, Action, Clients, Message};
    use super::*;

    fn deliver(clients: &mut Clients, body: impl Into<Body>) -> Option<Ending> {
        let from = Address { node: NodeId::new(1).unwrap(), subsystem: SubsystemId::Messaging };
        let envelope = Envelope { from, to: Target::Here(SubsystemId::Clients), body: body.into() };
        let mut out = Outputs::default();
        clients.handle(Now::default(), envelope, &mut out);
        out.ended
    }

    fn without_controller() -> Clients {
        let mut clients = Clients::new(NodeId::new(1).unwrap(), "n1", |_| Vec::new());
        clients.sbd.awaits_ping = true;
        deliver(&mut clients, ToClients::SubsystemDown(SubsystemId::Controller));
        clients
    }

    /// Connects and pings; returns the session and the state in the reply.
    fn ping(clients: &mut Clients, name: &str, privileged: bool) -> (SessionId, String) {
        ping_at(Duration::ZERO, clients, name, privileged)
    }

    fn ping_at(
        elapsed: Duration,
        clients: &mut Clients,
        name: &str,
        privileged: bool,
    ) -> (SessionId, String) {
        let access = Access { pid: 7, user: "user".to_owned(), privileged };
        let id = clients.connected(Endpoint::Supervisor, access, 1 << 16);
        let text = format!("<m crm_task='ping' crm_sys_to='pacemakerd' crm_sys_from='7_{name}'/>");
        let message = Message { id: 1, flags: 0, layout: Layout::New, text };
        clients.received(Now { elapsed, ..Now::default() }, id, message, &mut Outputs::default());
        let Some(Action::Send { frames, .. }) = clients.actions.pop_back() else { panic!() };
        let reply = String::from_utf8_lossy(&frames.concat()).into_owned();
        let state = reply.split_once("pacemakerd_state=\"").unwrap().1.split_once('"').unwrap().0;
        (id, state.to_owned())
    }

    #[test]
    fn only_a_ping_of_sbd_ends_the_wait() {
        let mut clients = without_controller();
        assert_eq!(ping(&mut clients, "crm_mon", true).1, "wait_for_ping");
        assert_eq!(ping(&mut clients, "sbd:pcmk", false).1, "wait_for_ping");
        assert_eq!(ping(&mut clients, "sbd:pcmk", true).1, "starting_daemons");
        assert_eq!(deliver(&mut without_controller(), Body::Stop), Some(Ending::Done));
    }

    #[test]
    fn a_stop_waits_until_sbd_has_fetched_the_final_state() {
        let mut clients = without_controller();
        let (first, _) = ping(&mut clients, "sbd:pcmk", true);
        let access = Access { pid: 7, user: "root".to_owned(), privileged: true };
        let cib = clients.connected(Endpoint::CibRead, access, 1 << 16);
        assert_eq!(deliver(&mut clients, Body::Stop), None);
        assert_eq!(clients.actions.back(), Some(&Action::Close(cib)));
        let (early, state) = ping(&mut clients, "sbd:pcmk", true);
        assert_eq!(state, "shutting_down");
        clients.closed(early);
        let (second, state) = ping_at(SETTLE, &mut clients, "sbd:pcmk", true);
        assert_eq!(state, "shutdown_complete");
        assert_eq!(clients.sbd.exit_at(), Some(STOP_LIMIT));
        clients.closed(first);
        clients.closed(second);
        assert_eq!(clients.sbd.exit_at(), Some(Duration::ZERO));
    }

    #[test]
    fn a_stop_beside_a_running_controller_is_no_clean_shutdown() {
        let mut clients = without_controller();
        let (id, _) = ping(&mut clients, "sbd:pcmk", true);
        deliver(&mut clients, ToClients::SubsystemUp(SubsystemId::Controller));
        deliver(&mut clients, Body::Stop);
        clients.actions.clear();
        let text = "<m crm_task='ping' crm_sys_from='7_sbd'/>".to_owned();
        let message = Message { id: 2, flags: 0, layout: Layout::New, text };
        clients.received(Now::default(), id, message, &mut Outputs::default());
        clients.handle_timeout(Now { elapsed: Duration::from_secs(3), ..Now::default() });
        let Some(Action::Send { frames, .. }) = clients.actions.pop_back() else { panic!() };
        assert!(String::from_utf8_lossy(&frames.concat()).contains("starting_daemons"));
    }
}
