//! The protocol between a cluster node and the executor of a Pacemaker Remote node: translates commands into messages,
//! and messages into events. No I/O.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

use lrm::agent::AgentSpec;
use lrm::operation::{Action, CallId, Interval, Request, Resource, ResourceId};
use lrm::outcome::{ExecStatus, OcfExit, Outcome};
use lrm::protocol::{
    ClientMessage, Command, Completion, Hello, Notification, Numbered, ProxyMessage, Reply,
    ReplyBody, ServerMessage, VERSION,
};

use super::links::{LinkEvent, LinkOrder};

/// `ENODEV`: the resource is not registered.
const NO_DEVICE: i32 = -19;

/// What a reply will be about.
#[derive(Debug)]
pub(super) enum Asked {
    Hello,
    Execute {
        agent: Arc<AgentSpec>,
        request: Box<Request>,
        /// The resource was registered once more for it.
        again: bool,
    },
    Cancel(ResourceId, Action, Interval),
    Agent(ResourceId),
    Nothing,
}

/// See the [module](self).
#[derive(Debug, Default)]
pub(super) struct Conversation {
    asked: BTreeMap<u32, Asked>,
    registered: BTreeSet<ResourceId>,
    /// The protocol leaves them out of results.
    agents: BTreeMap<ResourceId, Arc<AgentSpec>>,
    /// Results of resources whose agents the other side is asked for.
    nameless: BTreeMap<ResourceId, Vec<Completion>>,
    /// To be sent.
    messages: VecDeque<(ClientMessage, Asked)>,
    events: VecDeque<LinkEvent>,
}

impl Conversation {
    /// Starts a protocol session on behalf of the named local node.
    pub fn new(name: &str) -> Conversation {
        let mut conversation = Conversation::default();
        let hello = Hello { name: name.to_owned(), version: VERSION, is_provider: true };
        conversation.say(Command::Hello(hello), Asked::Hello);
        conversation
    }

    fn say(&mut self, command: Command, about: Asked) {
        self.messages.push_back((ClientMessage::Command(command), about));
    }

    fn forward(&mut self, message: ProxyMessage) {
        self.messages.push_back((ClientMessage::Proxy(message), Asked::Nothing));
    }

    /// The next message to send. Report its sequence number with [`Conversation::sent`].
    pub fn poll_message(&mut self) -> Option<(ClientMessage, Asked)> {
        self.messages.pop_front()
    }

    /// Records the sequence number with which a message was sent to the remote executor, so that the reply can be
    /// matched to it.
    pub fn sent(&mut self, number: u32, about: Asked) {
        if !matches!(about, Asked::Nothing) {
            self.asked.insert(number, about);
        }
    }

    /// The next event to report.
    pub fn poll_event(&mut self) -> Option<LinkEvent> {
        self.events.pop_front()
    }

    /// Handles a command for the open connection.
    pub fn order(&mut self, order: LinkOrder) {
        match order {
            LinkOrder::Open { .. } | LinkOrder::Close => {}
            LinkOrder::Poke => self.say(Command::Poke, Asked::Nothing),
            LinkOrder::Units(units) => self.say(Command::Units(units), Asked::Nothing),
            LinkOrder::Execute { agent, request } => self.execute(agent, request, false),
            LinkOrder::Cancel { resource, action, interval } => {
                let about = Asked::Cancel(resource.clone(), action.clone(), interval);
                self.say(Command::Cancel { resource, action, interval }, about);
            }
            LinkOrder::Unregister(resource) => {
                self.registered.remove(&resource);
                self.say(Command::Unregister(resource), Asked::Nothing);
            }
            LinkOrder::LetGo => self.forward(ProxyMessage::ShutdownAccepted),
            LinkOrder::Program(message) => self.forward(message),
        }
    }

    pub fn check_watchdog(&mut self, timeout: &str) {
        self.say(Command::CheckWatchdog(Some(timeout.to_owned())), Asked::Nothing);
    }

    fn execute(&mut self, agent: Arc<AgentSpec>, request: Box<Request>, again: bool) {
        let id = request.resource.clone();
        let known = self.agents.insert(id.clone(), agent.clone());
        if self.registered.insert(id.clone()) || known.as_ref() != Some(&agent) {
            let resource = Resource { id, agent: agent.clone(), drop_recurring: true };
            self.say(Command::Register(resource), Asked::Nothing);
        }
        let command = Command::Execute((*request).clone());
        self.say(command, Asked::Execute { agent, request, again });
    }

    /// Handles a message from the remote executor.
    pub fn received(&mut self, message: Numbered<ServerMessage>) {
        match message.message {
            ServerMessage::Reply(reply) => {
                let about = message.number.and_then(|number| self.asked.remove(&number));
                self.answered(about.unwrap_or(Asked::Nothing), reply);
            }
            ServerMessage::Notification(notification) => self.notified(notification),
            ServerMessage::Proxy(ProxyMessage::ShutdownRequest) => {
                self.events.push_back(LinkEvent::Leaving);
            }
            ServerMessage::Proxy(message) => self.events.push_back(LinkEvent::Program(message)),
        }
    }

    fn answered(&mut self, about: Asked, reply: Reply) {
        match (about, reply.body) {
            (Asked::Hello, ReplyBody::Hello { uptime, start_state, .. }) if reply.code == 0 => {
                self.events.push_back(LinkEvent::Opened { uptime, start_state });
            }
            (Asked::Hello, _) => {
                let reason =
                    format!("the remote executor rejected the handshake (code {})", reply.code);
                self.events.push_back(LinkEvent::Failed { reason, is_final: true });
            }
            (Asked::Execute { agent, request, again: false }, _) if reply.code == NO_DEVICE => {
                // Another node of the cluster had it forgotten.
                self.registered.remove(&request.resource);
                self.execute(agent, request, true);
            }
            (Asked::Execute { agent, request, .. }, _) if reply.code < 0 => {
                let reason =
                    format!("the remote executor rejected the operation (code {})", reply.code);
                let outcome = Outcome::new(OcfExit::Error, ExecStatus::Error, reason);
                let result = refused(*request, reply.call, outcome).of_agent(agent);
                self.events.push_back(LinkEvent::Completed(Box::new(result)));
            }
            (Asked::Cancel(resource, action, interval), _) if reply.code < 0 => {
                self.events.push_back(LinkEvent::NotCancelled { resource, action, interval });
            }
            (Asked::Agent(resource), body) => {
                let results = self.nameless.remove(&resource).unwrap_or_default();
                let ReplyBody::Resource(_, agent) = body else {
                    return self.completed_unregistered(results);
                };
                self.agents.insert(resource, Arc::new(agent));
                results.into_iter().for_each(|result| self.completed(result));
            }
            (Asked::Execute { .. } | Asked::Cancel(..) | Asked::Nothing, _) => {}
        }
    }

    fn notified(&mut self, notification: Notification) {
        match notification {
            Notification::Completed(result) => self.completed(*result),
            Notification::Poked(_) => self.events.push_back(LinkEvent::Answered),
            Notification::NewClient => self.events.push_back(LinkEvent::TakenOver),
            Notification::Unregistered { resource, .. } => {
                self.registered.remove(&resource);
            }
            Notification::Registered { .. } => {}
        }
    }

    /// Delivers results of a resource that was unregistered before its agent could be looked up. A
    /// transition may wait for them. Deleted results are not recorded, so the agent is immaterial.
    fn completed_unregistered(&mut self, results: Vec<Completion>) {
        let agent: Arc<AgentSpec> = Arc::new("unknown:unknown".parse().expect("a valid agent"));
        for result in results {
            let result = Completion { deleted: true, ..result }.of_agent(agent.clone());
            self.events.push_back(LinkEvent::Completed(Box::new(result)));
        }
    }

    fn completed(&mut self, result: Completion) {
        if let Some(agent) = self.agents.get(&result.resource) {
            let result = result.of_agent(agent.clone());
            return self.events.push_back(LinkEvent::Completed(Box::new(result)));
        }
        let resource = result.resource.clone();
        let waiting = self.nameless.entry(resource.clone()).or_default();
        waiting.push(result);
        if waiting.len() == 1 {
            self.say(Command::Look(resource.clone()), Asked::Agent(resource));
        }
    }
}

/// The result of an operation that did not begin.
fn refused(request: Request, call: CallId, outcome: Outcome) -> Completion {
    Completion {
        resource: request.resource,
        action: request.action,
        interval: request.interval,
        timeout: request.timeout,
        start_delay: request.start_delay,
        call,
        user_data: request.user_data,
        parameters: request.parameters,
        outcome,
        output: None,
        deleted: false,
        last_run: 0,
        last_change: 0,
        exec_time: std::time::Duration::ZERO,
        queue_time: std::time::Duration::ZERO,
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use lrm::executor::{Config, Executor, Input, Invocation, Now, Output, RunEnd, Started};
    use lrm::operation::ClientId;
    use lrm::service::{Service, ServiceOutput, Standing};

    use super::*;

    const NOW: Now = Now { monotonic: Duration::from_secs(10), epoch: 1_800_000_000 };

    /// A real executor's service at the other end, and what is told of the conversation.
    struct World {
        executor: Executor,
        service: Service,
        sent: u32,
    }

    impl World {
        fn new() -> World {
            let mut service = Service::new(Now { monotonic: Duration::ZERO, epoch: 0 });
            service.connected(ClientId(1), Standing::Remote);
            World { executor: Executor::new(Config::default()), service, sent: 0 }
        }

        /// Carries messages until there are no more.
        fn carry(&mut self, conversation: &mut Conversation) -> Vec<String> {
            while let Some((message, about)) = conversation.poll_message() {
                self.sent += 1;
                conversation.sent(self.sent, about);
                let text = Numbered::with(self.sent, message).to_xml();
                self.service.received(&mut self.executor, NOW, ClientId(1), &text, None);
                while let Some(output) = self.executor.poll_output() {
                    match output {
                        Output::Event(event) => self.service.event(&event),
                        Output::Start(Invocation { run, .. }) => {
                            let end = RunEnd::Answered(Outcome::OK);
                            let started = Started::Process { pid: 0 };
                            self.executor.handle(NOW, Input::Started { run, what: started });
                            self.executor.handle(NOW, Input::Ended { run, end });
                        }
                        _ => {}
                    }
                }
                while let Some(output) = self.service.poll_output() {
                    if let ServiceOutput::Send(ClientId(1), message) = output {
                        let text = message.to_xml();
                        conversation.received(Numbered::<ServerMessage>::from_xml(&text).unwrap());
                    }
                }
            }
            let name = |event: LinkEvent| match event {
                LinkEvent::Completed(result) => {
                    format!(
                        "{} of {}: {}",
                        result.action.as_str(),
                        result.agent,
                        result.outcome.status.code()
                    )
                }
                event => format!("{event:?}").chars().take_while(|c| c.is_alphabetic()).collect(),
            };
            std::iter::from_fn(|| conversation.poll_event()).map(name).collect()
        }
    }

    fn monitor() -> LinkOrder {
        let request = Request::once(id(), Action::new("monitor").unwrap(), Duration::from_secs(9));
        let request = Box::new(request.every(Interval::from_millis(1000)));
        LinkOrder::Execute { agent: Arc::new("ocf:p:Dummy".parse().unwrap()), request }
    }

    fn cancel() -> LinkOrder {
        let (action, interval) = (Action::new("monitor").unwrap(), Interval::from_millis(1000));
        LinkOrder::Cancel { resource: id(), action, interval }
    }

    fn id() -> ResourceId {
        ResourceId::new("d").unwrap()
    }

    #[test]
    fn orders_reach_an_executor_and_its_results_have_their_agents() {
        let (mut world, mut here) = (World::new(), Conversation::new("node1"));
        assert_eq!(world.carry(&mut here), ["Opened"]);
        here.order(LinkOrder::Poke);
        assert_eq!(world.carry(&mut here), ["Answered"]);
        here.order(cancel());
        assert_eq!(world.carry(&mut here), ["NotCancelled"]);
        // Forgotten by another node: it is registered once more.
        let ran = ["monitor of ocf:p:Dummy: 0"];
        here.order(monitor());
        assert_eq!(world.carry(&mut here), ran);
        world.executor.unregister(NOW, &id());
        while world.executor.poll_output().is_some() {}
        here.order(monitor());
        assert_eq!(world.carry(&mut here), ran);
        assert!(world.executor.resource(&id()).is_some());
        // Another node, to which the agent was not told, hears of the end.
        let mut there = Conversation::new("node2");
        assert_eq!(world.carry(&mut there), ["Opened"]);
        there.order(cancel());
        assert_eq!(world.carry(&mut there), ["monitor of ocf:p:Dummy: 1"]);
    }

    #[test]
    fn a_result_is_delivered_after_a_takeover_and_a_cleanup() {
        let (mut world, mut here) = (World::new(), Conversation::new("node1"));
        here.order(monitor());
        world.carry(&mut here);
        let mut there = Conversation::new("node2");
        world.carry(&mut there);
        there.order(LinkOrder::Unregister(id()));
        assert_eq!(world.carry(&mut there), ["monitor of unknown:unknown: 1"]);
    }
}
