//! Fails client requests to a subsystem that has exited or is not running. The outcome of such a request is unknown.
//!
//! CIB clients get an error reply. Clients of the other protocols could mistake any reply for success or for an empty
//! list, so their connections are closed, as they would be if a Pacemaker daemon died.

use cluster_messages::{CibAnswer, CibError, Now, Outputs, RelayAnswer, SubsystemId, ToClients};
use cluster_types::log;

use super::{Clients, Kind};

impl Kind {
    /// The subsystem whose answer is awaited.
    fn server(&self) -> SubsystemId {
        match self {
            Kind::Cib(_)
            | Kind::Permission(_)
            | Kind::FencePermission(..)
            | Kind::AttributePermission(..) => SubsystemId::Cib,
            Kind::Attributes => SubsystemId::Attributes,
            Kind::Controller(_) | Kind::Supervisor(_) => SubsystemId::Controller,
            Kind::Fencer(_) => SubsystemId::Fencer,
        }
    }
}

impl Clients {
    pub(super) fn presence_changed(&mut self, notice: &ToClients, out: &mut Outputs) {
        match *notice {
            ToClients::SubsystemDown(subsystem) => drop(self.down.insert(subsystem)),
            ToClients::SubsystemUp(subsystem)
                if self.down.remove(&subsystem) && subsystem == SubsystemId::Cib =>
            {
                // The new process has neither the subscription nor the disk state of the old one.
                self.cib_restriction = Some(CibError::NotConnected);
                self.resubscribe(out);
            }
            ToClients::SubsystemUp(_) => {}
        }
    }

    /// Called after every input, so it covers requests in flight and requests that arrive during an outage.
    pub(super) fn fail_unanswerable(&mut self, now: Now, out: &mut Outputs) {
        if self.down.is_empty() {
            return;
        }
        if self.down.contains(&SubsystemId::Executor) {
            self.relay_answer(RelayAnswer::Began);
        }
        let lost =
            self.pending.iter().filter(|(_, asked)| self.down.contains(&asked.kind.server()));
        for token in lost.map(|(token, _)| *token).collect::<Vec<_>>() {
            self.fail(now, token, out);
        }
    }

    fn fail(&mut self, now: Now, token: u64, out: &mut Outputs) {
        let Some(pending) = self.pending.get(&token) else { return };
        let server = pending.kind.server();
        // A ping of the supervisor has an answer for this case, and sbd sends them throughout the start.
        let is_ping = matches!(pending.kind, Kind::Supervisor(_));
        if let Some(session) = self.sessions.get(&pending.session).filter(|_| !is_ping) {
            log::warn!(
                "ipc: request from client {} failed: subsystem {server} is not running",
                session.name()
            );
        }
        let not_connected = CibAnswer { token, result: Err(CibError::NotConnected) };
        match pending.kind {
            Kind::Cib(_) => self.cib_answer(not_connected),
            Kind::Permission(_) => drop(self.permission(now, &not_connected, out)),
            Kind::Supervisor(_) => self.supervisor_state(now, token, None),
            Kind::Attributes
            | Kind::AttributePermission(..)
            | Kind::Controller(_)
            | Kind::Fencer(_)
            | Kind::FencePermission(..) => self.close(pending.session),
        }
    }
}

#[cfg(test)]
mod tests {
    use cluster_ipc::endpoint::Endpoint;
    use cluster_ipc::frame::Layout;
    use cluster_messages::{
        Address, Body, CibOperation, Envelope, HiddenText, Interest, NodeId, RelayedClient, Target,
    };

    use super::super::{Access, Action, Message};
    use super::*;

    const HELLO: &str = "<m crm_task='hello'><crm_xml><o client_name='c' major_version='1' \
                         minor_version='0'/></crm_xml></m>";
    /// A subsystem, its endpoint, what a client sends, and the error reply if the protocol has one.
    const REQUESTS: [(SubsystemId, Endpoint, &[&str], Option<&str>); 5] = [
        (
            SubsystemId::Cib,
            Endpoint::CibWrite,
            &["<c cib_op='cib_query'/>"],
            Some("cib_rc=\"-107\""),
        ),
        (
            SubsystemId::Cib,
            Endpoint::CibWrite,
            &["<c cib_op='cib_bump'/>"],
            Some("cib_rc=\"-107\""),
        ),
        (SubsystemId::Fencer, Endpoint::Fencer, &["<c st_op='st_fence_history'/>"], None),
        (
            SubsystemId::Attributes,
            Endpoint::Attributes,
            &["<a task='update' attr_name='x'/>"],
            None,
        ),
        (
            SubsystemId::Controller,
            Endpoint::Controller,
            &[HELLO, "<m crm_task='node-info'/>"],
            None,
        ),
    ];

    fn clients() -> Clients {
        Clients::new(NodeId::new(1).unwrap(), "n1", |_| Vec::new())
    }

    fn deliver(clients: &mut Clients, subsystem: SubsystemId, body: impl Into<Body>) -> Outputs {
        let from = Address { node: NodeId::new(1).unwrap(), subsystem };
        let envelope = Envelope { from, to: Target::Here(SubsystemId::Clients), body: body.into() };
        let mut out = Outputs::default();
        clients.handle(Now::default(), envelope, &mut out);
        out
    }

    fn notify(clients: &mut Clients, notice: ToClients) -> Outputs {
        deliver(clients, SubsystemId::Messaging, notice)
    }

    fn ask(clients: &mut Clients, endpoint: Endpoint, texts: &[&str], is_proxied: bool) {
        let (pid, user, privileged) = (7, "root".to_owned(), true);
        if is_proxied {
            let (client, endpoint) = (1, endpoint.name().to_owned());
            let arrival = RelayedClient::Connected { client, endpoint, pid, user, privileged };
            deliver(clients, SubsystemId::Executor, arrival);
            for text in texts.iter().map(|text| HiddenText((*text).to_owned())) {
                deliver(
                    clients,
                    SubsystemId::Executor,
                    RelayedClient::Said { client, number: 1, flags: 0, text },
                );
            }
            return;
        }
        let id = clients.connected(endpoint, Access { pid, user, privileged }, 1 << 16);
        for text in texts {
            let message =
                Message { id: 1, flags: 0, layout: Layout::New, text: (*text).to_owned() };
            clients.received(Now::default(), id, message, &mut Outputs::default());
        }
    }

    /// Everything that clients were sent, with `closed` for the end of a connection.
    fn replies(clients: &mut Clients) -> String {
        let local = clients.actions.drain(..).map(|action| match action {
            Action::Send { frames, .. } => String::from_utf8_lossy(&frames.concat()).into_owned(),
            Action::Close(_) => "closed".to_owned(),
        });
        let proxied = clients.relay.answers.drain(..).filter_map(|answer| match answer {
            RelayAnswer::Respond { text, .. } | RelayAnswer::Tell { text, .. } => Some(text.0),
            _ => None,
        });
        local.chain(proxied).collect()
    }

    #[test]
    fn requests_fail_when_their_subsystem_exits_or_is_down() {
        for (subsystem, endpoint, texts, error) in REQUESTS {
            for (is_proxied, in_flight) in
                [(false, false), (false, true), (true, false), (true, true)]
            {
                let mut clients = clients();
                notify(&mut clients, ToClients::SubsystemDown(subsystem));
                if in_flight {
                    notify(&mut clients, ToClients::SubsystemUp(subsystem));
                }
                ask(&mut clients, endpoint, texts, is_proxied);
                if in_flight {
                    assert_eq!(replies(&mut clients), "");
                    notify(&mut clients, ToClients::SubsystemDown(subsystem));
                }
                let replies = replies(&mut clients);
                assert!(replies.contains(error.unwrap_or("closed")), "{texts:?}: {replies:?}");
                assert!(clients.pending.is_empty());
            }
        }
    }

    #[test]
    fn clients_of_a_dead_executor_are_disconnected() {
        let mut clients = clients();
        ask(&mut clients, Endpoint::Executor, &["<lrmd_command/>"], false);
        notify(&mut clients, ToClients::SubsystemDown(SubsystemId::Executor));
        assert_eq!(replies(&mut clients), "closed");
    }

    #[test]
    fn a_subscription_outlives_the_cib_manager() {
        let mut clients = clients();
        let text =
            "<c cib_op='cib_notify' cib_notify_type='cib_diff_notify' cib_notify_activate='1'/>";
        ask(&mut clients, Endpoint::CibRead, &[text], false);
        notify(&mut clients, ToClients::SubsystemDown(SubsystemId::Cib));
        let mut out = notify(&mut clients, ToClients::SubsystemUp(SubsystemId::Cib));
        let Some((_, Body::CibRequest(request))) = out.envelopes.pop_front() else {
            panic!("{out:?}")
        };
        assert!(matches!(request.operation, CibOperation::Subscribe(Interest::All)));
    }
}
