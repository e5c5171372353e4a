//! The server side of the executor protocol, without I/O: tracks clients, passes their requests to an [`Executor`], and
//! produces replies and notifications.
//!
//! The caller assigns client ids, passes in client messages and every executor event, and drains
//! [`Service::poll_output`] after each call.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use cluster_types::log;

use crate::executor::{Event, EventKind, Executor, Now, Recipients, Unregistered};
use crate::operation::{ClientId, ResourceId};
use crate::protocol::{
    ClientMessage, Command, Completion, Hello, Notification, Numbered, ProxyMessage, Reply,
    ReplyBody, ServerMessage, VERSION, number_of,
};

/// `EPROTO`: the client's version is too old.
const PROTOCOL: i32 = -71;
/// `EACCES`: a local program cannot connect others with the cluster.
const DENIED: i32 = -13;
/// `ENODEV`: the resource is not registered.
const NO_DEVICE: i32 = -19;
/// `EINPROGRESS`: an operation of the resource still runs.
const IN_PROGRESS: i32 = -115;

/// A client's access level, determined by its origin and user.
#[doc(alias = "privilege")]
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Standing {
    /// A local client running as root or the cluster user.
    Local,
    /// An unprivileged local client, which may only send `Hello`.
    Guest,
    /// A remote client that authenticated with the cluster's key.
    Remote,
}

/// An action that the caller must perform for the [`Service`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ServiceOutput {
    /// Send a message to a client. A reply carries the number of its command. For a local client that is the number of
    /// the IPC frame, and other messages have no number.
    Send(ClientId, Numbered<ServerMessage>),
    /// This client is now an IPC provider: it can proxy local clients to the cluster.
    Provider(ClientId),
    /// A proxy message from an IPC provider, for a local client.
    Proxy(ClientId, ProxyMessage),
    /// Check that the cluster's `fencing-watchdog-timeout`, if set, is compatible with this host's watchdog.
    CheckWatchdog(Option<String>),
    /// The units that the cluster manages on this host.
    Units(crate::systemd::ManagedUnits),
}

#[derive(Debug)]
struct Client {
    standing: Standing,
    /// Given with its introduction; without it, it hears of no events.
    name: Option<String>,
}

/// The server side of the executor protocol; see the [module documentation](self).
#[derive(Debug, Default)]
pub struct Service {
    clients: BTreeMap<ClientId, Client>,
    outputs: VecDeque<ServiceOutput>,
    began: Duration,
    start_state: Option<String>,
}

impl Service {
    /// Creates a service without clients. `began` is the executor's start time, used to report its uptime.
    #[must_use]
    pub fn new(began: Now) -> Self {
        Self { began: began.monotonic, ..Self::default() }
    }

    /// Sets the state in which the node is to start (`standby`, `online`).
    #[must_use]
    pub fn with_start_state(self, state: Option<String>) -> Self {
        Self { start_state: state, ..self }
    }

    /// A client has connected.
    pub fn connected(&mut self, client: ClientId, standing: Standing) {
        self.clients.insert(client, Client { standing, name: None });
    }

    /// Reports that a client disconnected. A local client's recurring operations are cancelled. Recurring operations
    /// requested by cluster nodes continue until the last cluster node disconnects, because a node that takes over the
    /// remote connection does not request them again.
    pub fn closed(&mut self, executor: &mut Executor, now: Now, client: ClientId) {
        let Some(gone) = self.clients.remove(&client) else { return };
        let is_remote = |client: &Client| client.standing == Standing::Remote;
        if !is_remote(&gone) {
            executor.client_gone(now, client);
        } else if !self.clients.values().any(is_remote) {
            executor.remote_clients_gone(now);
        }
    }

    /// Reports that all clients have disconnected.
    pub fn clear(&mut self, executor: &mut Executor, now: Now) {
        while let Some(client) = self.clients.keys().next().copied() {
            self.closed(executor, now, client);
        }
        self.outputs.clear();
    }

    /// The name a client gave, for logs.
    #[must_use]
    pub fn name(&self, client: ClientId) -> &str {
        let named = self.clients.get(&client).and_then(|client| client.name.as_deref());
        named.unwrap_or("a client without a name")
    }

    /// The next action for the caller to perform, or `None`.
    pub fn poll_output(&mut self) -> Option<ServiceOutput> {
        self.outputs.pop_front()
    }

    /// Processes a message from a client. `frame` is the IPC frame number of a local client that waits for a reply.
    pub fn received(
        &mut self,
        executor: &mut Executor,
        now: Now,
        client: ClientId,
        text: &str,
        frame: Option<u32>,
    ) {
        let (number, message) = match Numbered::<ClientMessage>::from_xml(text) {
            Ok(read) => (read.number, Ok(read.message)),
            Err(error) => (number_of(text), Err(error)),
        };
        let Some(standing) = self.clients.get(&client).map(|client| client.standing) else {
            return;
        };
        let number = frame.or(number);
        let introduces = matches!(message, Ok(ClientMessage::Command(Command::Hello(_))));
        if standing == Standing::Guest && !introduces {
            log::warn!(
                "executor: ignoring a request from unprivileged client {}: permission denied",
                self.name(client)
            );
            return;
        }
        let (reply, told) = match message {
            Ok(ClientMessage::Command(command)) => {
                let told = match &command {
                    Command::Poke => Some(Recipients::All),
                    Command::Hello(_) => Some(Recipients::Client(client)),
                    _ => None,
                };
                (self.command(executor, now, client, command), told)
            }
            Ok(ClientMessage::Proxy(message)) => {
                self.outputs.push_back(ServiceOutput::Proxy(client, message));
                (Some(Reply::plain(0, executor.next_call())), None)
            }
            Err(error) => {
                log::warn!(
                    "executor: rejected an invalid request from {}: {error}",
                    self.name(client)
                );
                (Some(Reply::plain(error.errno(), executor.next_call())), None)
            }
        };
        if let Some(reply) = reply {
            let message = ServerMessage::Reply(reply);
            self.outputs.push_back(ServiceOutput::Send(client, Numbered { number, message }));
        }
        match told {
            Some(Recipients::All) => {
                self.tell(&Notification::Poked(executor.last_call()), |_| true);
            }
            Some(Recipients::Client(new)) => self.tell(&Notification::NewClient, |id| id != new),
            None => {}
        }
    }

    /// Notifies clients of an executor event.
    pub fn event(&mut self, event: &Event) {
        let notification = match &event.kind {
            EventKind::Registered { resource, call } => {
                Notification::Registered { resource: resource.clone(), call: *call }
            }
            EventKind::Unregistered { resource, call, busy } => {
                Notification::Unregistered { resource: resource.clone(), call: *call, busy: *busy }
            }
            EventKind::Completed(result) => {
                Notification::Completed(Box::new(Completion::from(&**result)))
            }
            EventKind::Metadata { .. } | EventKind::Alerted { .. } => return,
        };
        match event.to {
            Recipients::All => self.tell(&notification, |_| true),
            Recipients::Client(one) => self.tell(&notification, |client| client == one),
        }
    }

    /// Forwards a proxy message from or about a local client to its IPC provider.
    pub fn forward(&mut self, provider: ClientId, message: ProxyMessage) {
        self.send(provider, ServerMessage::Proxy(message));
    }

    fn tell(&mut self, notification: &Notification, is_meant: impl Fn(ClientId) -> bool) {
        let named = self.clients.iter().filter(|(_, client)| client.name.is_some());
        let meant: Vec<ClientId> = named.map(|(id, _)| *id).filter(|id| is_meant(*id)).collect();
        for client in meant {
            self.send(client, ServerMessage::Notification(notification.clone()));
        }
    }

    /// Sends what was not asked for: between machines it has number 0.
    fn send(&mut self, client: ClientId, message: ServerMessage) {
        let is_remote = |client: &Client| client.standing == Standing::Remote;
        let number = self.clients.get(&client).is_some_and(is_remote).then_some(0);
        self.outputs.push_back(ServiceOutput::Send(client, Numbered { number, message }));
    }

    fn introduce(
        &mut self,
        executor: &mut Executor,
        now: Now,
        id: ClientId,
        hello: Hello,
    ) -> Reply {
        let call = executor.next_call();
        let Some(client) = self.clients.get_mut(&id) else { return Reply::plain(DENIED, call) };
        let code = if hello.version.major < VERSION.major {
            PROTOCOL
        } else if hello.is_provider && client.standing != Standing::Remote {
            DENIED
        } else {
            client.name = Some(hello.name).filter(|name| !name.is_empty());
            if hello.is_provider {
                self.outputs.push_back(ServiceOutput::Provider(id));
            }
            0
        };
        let body = ReplyBody::Hello {
            client: format!("client-{}", id.0),
            version: VERSION,
            uptime: Some(now.monotonic.saturating_sub(self.began)),
            start_state: self.start_state.clone(),
        };
        Reply { code, call, body }
    }

    fn command(
        &mut self,
        executor: &mut Executor,
        now: Now,
        client: ClientId,
        command: Command,
    ) -> Option<Reply> {
        Some(match command {
            Command::Hello(hello) => self.introduce(executor, now, client, hello),
            Command::Register(resource) => Reply::plain(0, executor.register(now, resource)),
            Command::Unregister(id) => match executor.unregister(now, &id) {
                (call, Unregistered::Done) => Reply::plain(0, call),
                (call, Unregistered::Busy) => Reply::plain(IN_PROGRESS, call),
            },
            Command::Look(id) => {
                let call = executor.next_call();
                match executor.resource(&id).map(|resource| (*resource.agent).clone()) {
                    Some(agent) => Reply { code: 0, call, body: ReplyBody::Resource(id, agent) },
                    None => Reply::plain(NO_DEVICE, call),
                }
            }
            Command::Execute(request) => match executor.execute(now, client, request) {
                Ok(call) => Reply::plain(i32::try_from(call.0).unwrap_or(i32::MAX), call),
                Err(error) => Reply::plain(error.errno(), executor.last_call()),
            },
            Command::Cancel { resource, action, interval } => {
                let code = match executor.cancel(now, &resource, &action, interval) {
                    Ok(_) => 0,
                    Err(error) => error.errno(),
                };
                Reply::plain(code, executor.last_call())
            }
            Command::ListRecurring(id) => list_recurring(executor, id),
            Command::Poke => Reply::plain(0, executor.next_call()),
            Command::Units(units) => {
                self.outputs.push_back(ServiceOutput::Units(units));
                Reply::plain(0, executor.next_call())
            }
            Command::CheckWatchdog(timeout) => {
                executor.next_call();
                self.outputs.push_back(ServiceOutput::CheckWatchdog(timeout));
                return None;
            }
            Command::Alert(alert) => match executor.alert(now, alert) {
                Ok(call) => Reply::plain(0, call),
                Err(error) => Reply::plain(error.errno(), executor.last_call()),
            },
        })
    }
}

fn list_recurring(executor: &mut Executor, id: Option<ResourceId>) -> Reply {
    let call = executor.next_call();
    let ids: Vec<ResourceId> = match id {
        Some(id) => vec![id],
        None => executor.resources().map(|resource| resource.id.clone()).collect(),
    };
    let listed = ids.into_iter().map(|id| {
        let operations = executor.recurring(&id)?;
        Some((id, operations))
    });
    match listed.collect::<Option<Vec<_>>>() {
        Some(all) if all.is_empty() => Reply::plain(0, call),
        Some(all) => Reply { code: 0, call, body: ReplyBody::Recurring(all) },
        None => Reply::plain(NO_DEVICE, call),
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::executor::{Config, Input, Output, RunEnd};
    use crate::operation::{Action, Interval, Request, Resource};
    use crate::outcome::{ExecStatus, Outcome};

    const NOW: Now = Now { monotonic: Duration::from_secs(70), epoch: 1_000 };

    /// A service whose agents succeed at once.
    struct World {
        service: Service,
        executor: Executor,
    }

    impl World {
        fn new(clients: &[(u64, Standing)]) -> Self {
            let began = Now { monotonic: Duration::from_secs(60), epoch: 990 };
            let mut service = Service::new(began);
            for (client, standing) in clients {
                service.connected(ClientId(*client), *standing);
            }
            Self { service, executor: Executor::new(Config::default()) }
        }

        /// Sends a command and tells what comes of it, in order.
        fn ask(&mut self, client: u64, command: Command) -> Vec<String> {
            let text = Numbered::with(5, ClientMessage::Command(command)).to_xml();
            self.service.received(&mut self.executor, NOW, ClientId(client), &text, None);
            while let Some(output) = self.executor.poll_output() {
                match output {
                    Output::Start(invocation) => {
                        let end = RunEnd::Answered(Outcome::OK);
                        self.executor.handle(NOW, Input::Ended { run: invocation.run, end });
                    }
                    Output::Event(event) => self.service.event(&event),
                    _ => {}
                }
            }
            let outputs = std::iter::from_fn(|| self.service.poll_output());
            outputs.map(|output| brief(&output)).collect()
        }

        fn hello(&mut self, client: u64, is_provider: bool) -> Vec<String> {
            let name = format!("c{client}");
            self.ask(client, Command::Hello(Hello { name, version: VERSION, is_provider }))
        }
    }

    fn brief(output: &ServiceOutput) -> String {
        let ServiceOutput::Send(client, sent) = output else { return format!("{output:?}") };
        let number = sent.number.map(|n| format!("#{n}")).unwrap_or_default();
        let what = match &sent.message {
            ServerMessage::Reply(reply) => {
                let body = match &reply.body {
                    ReplyBody::Empty => String::new(),
                    ReplyBody::Hello { uptime, .. } => {
                        format!(" up {}s", uptime.unwrap().as_secs())
                    }
                    ReplyBody::Resource(_, agent) => format!(" {agent}"),
                    ReplyBody::Recurring(list) => {
                        let count =
                            |(id, all): &(ResourceId, Vec<_>)| format!(" {id}:{}", all.len());
                        list.iter().map(count).collect()
                    }
                };
                format!("reply {} to call {}{body}", reply.code, reply.call.0)
            }
            ServerMessage::Notification(Notification::Completed(result)) => {
                let cancelled = result.outcome.status == ExecStatus::Cancelled;
                format!(
                    "{} of call {}{}",
                    result.action,
                    result.call.0,
                    if cancelled { " cancelled" } else { "" }
                )
            }
            ServerMessage::Notification(Notification::Registered { .. }) => "registered".into(),
            ServerMessage::Notification(Notification::Unregistered { .. }) => "unregistered".into(),
            ServerMessage::Notification(Notification::Poked(_)) => "poked".into(),
            ServerMessage::Notification(Notification::NewClient) => "new client".into(),
            ServerMessage::Proxy(_) => "proxy".into(),
        };
        format!("{}{number}: {what}", client.0)
    }

    fn id() -> ResourceId {
        ResourceId::new("d").unwrap()
    }

    fn register() -> Command {
        let agent = std::sync::Arc::new("ocf:p:Dummy".parse().unwrap());
        Command::Register(Resource { id: id(), agent, drop_recurring: true })
    }

    fn monitor() -> Command {
        let action = Action::new("monitor").unwrap();
        let request = Request::once(id(), action, Duration::from_secs(20));
        Command::Execute(request.every(Interval::from_millis(1000)))
    }

    #[test]
    fn a_session_of_a_cluster_node_reads_as_with_the_classic_executor() {
        let mut world = World::new(&[(1, Standing::Remote), (2, Standing::Local)]);
        assert_eq!(world.hello(2, false), ["2#5: reply 0 to call 1 up 10s"]);
        let provider = format!("{:?}", ServiceOutput::Provider(ClientId(1)));
        let hello = world.hello(1, true);
        assert_eq!(hello, [provider.as_str(), "1#5: reply 0 to call 2 up 10s", "2: new client"]);
        assert_eq!(world.ask(1, Command::Look(id())), ["1#5: reply -19 to call 3"]);
        let registered = ["1#5: reply 0 to call 4", "1#0: registered", "2: registered"];
        assert_eq!(world.ask(1, register()), registered);
        assert_eq!(world.ask(1, Command::Look(id())), ["1#5: reply 0 to call 5 ocf:p:Dummy"]);
        let run = ["1#5: reply 6 to call 6", "1#0: monitor of call 6", "2: monitor of call 6"];
        assert_eq!(world.ask(1, monitor()), run);
        assert_eq!(world.ask(1, Command::ListRecurring(None)), ["1#5: reply 0 to call 7 d:1"]);
        let poked = ["1#5: reply 0 to call 8", "1#0: poked", "2: poked"];
        assert_eq!(world.ask(1, Command::Poke), poked);
        let (action, interval) = (Action::new("monitor").unwrap(), Interval::from_millis(1000));
        let cancel = Command::Cancel { resource: id(), action, interval };
        let cancelled = world.ask(1, cancel.clone());
        assert_eq!(cancelled[..2], ["1#5: reply 0 to call 9", "1#0: monitor of call 6 cancelled"]);
        assert_eq!(world.ask(1, cancel), ["1#5: reply -95 to call 10"]);
    }

    #[test]
    fn guests_may_say_hello_and_no_local_program_is_a_provider() {
        let mut world = World::new(&[(1, Standing::Guest), (2, Standing::Local)]);
        assert_eq!(world.hello(1, false), ["1#5: reply 0 to call 1 up 10s"]);
        assert!(world.ask(1, register()).is_empty());
        assert!(world.executor.resource(&id()).is_none());
        assert_eq!(world.hello(2, true)[0], "2#5: reply -13 to call 2 up 10s");
        assert!(world.ask(1, Command::Poke).is_empty());
    }

    #[test]
    fn what_a_client_has_repeated_ends_with_it() {
        let mut world = World::new(&[(1, Standing::Local)]);
        world.ask(1, register());
        world.ask(1, monitor());
        assert_eq!(world.executor.recurring(&id()).unwrap().len(), 1);
        world.service.closed(&mut world.executor, NOW, ClientId(1));
        assert!(world.executor.recurring(&id()).unwrap().is_empty());
    }

    #[test]
    fn monitors_go_on_until_the_last_cluster_node_disconnects() {
        let mut world = World::new(&[(1, Standing::Remote), (2, Standing::Remote)]);
        world.ask(1, register());
        world.ask(1, monitor());
        world.service.closed(&mut world.executor, NOW, ClientId(1));
        assert_eq!(world.executor.recurring(&id()).unwrap().len(), 1);
        world.service.closed(&mut world.executor, NOW, ClientId(2));
        assert!(world.executor.recurring(&id()).unwrap().is_empty());
    }
}
