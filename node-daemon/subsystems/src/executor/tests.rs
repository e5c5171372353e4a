use std::collections::VecDeque;

use cluster_messages::tenure::TenureRequest;
use cluster_messages::{HiddenValues, NodeId, Target, ToMessaging};
use lrm::executor::{CancelError, ExecuteError, FenceRequest, Recipients};
use lrm::operation::{CallId, Request};

use super::*;

/// Writes down what it is asked for.
#[derive(Default)]
struct Notes {
    requests: Vec<Request>,
    done: Vec<String>,
    alerts: usize,
    fencers_lost: usize,
    /// Agents that were asked for metadata, if any may be.
    asked: Option<Vec<Arc<AgentSpec>>>,
    is_replaced: bool,
    events: VecDeque<Event>,
}

impl LocalExecutor for Notes {
    fn register(&mut self, _: Now, resource: Resource) -> CallId {
        let call = CallId(self.done.len() as u32);
        let kind = EventKind::Registered { resource: resource.id, call };
        self.events.push_back(Event { to: Recipients::All, kind });
        call
    }

    fn unregister(&mut self, _: Now, id: &ResourceId) {
        self.done.push(format!("{} unregistered", id.as_str()));
    }

    fn execute(&mut self, _: Now, _: ClientId, request: Request) -> Result<(), ExecuteError> {
        self.done.push(format!("{} {}", request.resource.as_str(), request.action.as_str()));
        self.requests.push(request);
        Ok(())
    }

    fn cancel(
        &mut self,
        _: Now,
        id: &ResourceId,
        _: &Action,
        _: Interval,
    ) -> Result<(), CancelError> {
        self.done.push(format!("{} cancelled", id.as_str()));
        Ok(())
    }

    fn metadata(&mut self, _: Now, _: ClientId, agent: Arc<AgentSpec>) -> Result<(), ExecuteError> {
        self.asked.as_mut().map(|asked| asked.push(agent)).ok_or(ExecuteError::Busy(0))
    }

    fn is_unchanged(&self, _: &AgentSpec) -> bool {
        !self.is_replaced
    }

    fn alert(&mut self, _: Now, _: Alert) -> Result<(), ExecuteError> {
        self.alerts += 1;
        Ok(())
    }

    fn fence_answered(&mut self, _: Now, _: RunId, _: Outcome) {}

    fn fencer_lost(&mut self, _: Now) {
        self.fencers_lost += 1;
    }

    fn turn(&mut self, _: Now) {}

    fn poll_event(&mut self) -> Option<Event> {
        self.events.pop_front()
    }

    fn poll_fence(&mut self) -> Option<FenceRequest> {
        None
    }

    fn poll_timeout(&self) -> Option<Duration> {
        None
    }

    fn alerts_running(&self) -> usize {
        1
    }
}

/// Every claim is granted at once.
fn hear(
    executor: &mut ExecutorSubsystem<Notes>,
    subsystem: SubsystemId,
    body: impl Into<Body>,
) -> Outputs {
    let from = Address { node: NodeId::new(1).unwrap(), subsystem };
    let envelope = Envelope { from, to: Target::Here(SubsystemId::Executor), body: body.into() };
    let mut out = Outputs::default();
    executor.handle(Now::default(), envelope, &mut out);
    if let Some((_, Body::ToMessaging(ToMessaging::Tenure(TenureRequest::Claim { key, .. })))) =
        out.envelopes.back()
    {
        let granted = ToExecutor::Decided { key: key.clone(), refusal: None };
        return hear(executor, SubsystemId::Messaging, granted);
    }
    out
}

#[test]
fn a_fencer_that_begins_anew_answers_nothing_of_what_the_last_one_was_asked() {
    let mut executor = ExecutorSubsystem::new("n1", Notes::default());
    hear(&mut executor, SubsystemId::Clients, FencerEvent::Began);
    hear(&mut executor, SubsystemId::Fencer, FencerEvent::HistoryChanged);
    assert_eq!(executor.local.fencers_lost, 0);
    hear(&mut executor, SubsystemId::Fencer, FencerEvent::Began);
    assert_eq!(executor.local.fencers_lost, 1);
}

#[test]
fn a_fence_device_says_how_long_its_monitors_may_take() {
    for (class, action, interval_ms, own, seconds) in [
        ("stonith", "monitor", 1000, "90s", 90),
        ("stonith", "monitor", 1000, "often", 20),
        ("stonith", "monitor", 1000, "-5", 20),
        ("stonith", "monitor", 0, "90s", 20),
        ("stonith", "start", 0, "90s", 20),
        ("lsb", "monitor", 1000, "90s", 20),
    ] {
        let mut executor = ExecutorSubsystem::new("n1", Notes::default());
        let pair = ("pcmk_monitor_timeout".to_owned(), own.to_owned());
        let operation = Operation {
            resource: "d".to_owned(),
            agent: AgentName {
                class: class.to_owned(),
                provider: None,
                kind: "fence_x".to_owned(),
            },
            action: action.to_owned(),
            interval_ms,
            timeout_ms: 20_000,
            start_delay_ms: 0,
            parameters: HiddenValues::from_iter([pair]),
            key: "1:1:0:x".to_owned(),
        };
        hear(&mut executor, SubsystemId::Controller, ExecutorRequest::Execute(operation));
        let [request] = &executor.local.requests[..] else { panic!("one request") };
        assert_eq!(request.timeout, Duration::from_secs(seconds), "{class} {action} {own}");
    }
}

fn operation(resource: &str, action: &str) -> Operation {
    let provider = Some("p".to_owned());
    Operation {
        resource: resource.to_owned(),
        agent: AgentName { class: "ocf".to_owned(), provider, kind: "T".to_owned() },
        action: action.to_owned(),
        interval_ms: 0,
        timeout_ms: 20_000,
        start_delay_ms: 0,
        parameters: HiddenValues::from_iter([]),
        key: "1:1:0:x".to_owned(),
    }
}

/// An executor whose agent tells this about itself each time it is asked.
struct Asked {
    executor: ExecutorSubsystem<Notes>,
    answered: usize,
}

impl Asked {
    fn new() -> Asked {
        let notes = Notes { asked: Some(Vec::new()), ..Notes::default() };
        Asked { executor: ExecutorSubsystem::new("n1", notes), answered: 0 }
    }

    fn order(&mut self, resource: &str, action: &str) {
        let request = ExecutorRequest::Execute(operation(resource, action));
        hear(&mut self.executor, SubsystemId::Controller, request);
    }

    fn answer(&mut self, version: &str, action: &str) {
        let xml = format!(
            "<resource-agent name='T'><version>{version}</version><parameters>\
             <parameter name='user'/><parameter name='pin' private='1'/></parameters><actions>\
             <action name='{action}'/></actions></resource-agent>"
        );
        let agent = self.executor.local.asked.as_ref().unwrap()[self.answered].clone();
        self.answered += 1;
        let call = lrm::operation::CallId(1);
        let kind = EventKind::Metadata { call, agent, result: Ok(xml) };
        let to = Recipients::Client(CONTROLLER);
        self.executor.local.events.push_back(Event { to, kind });
        self.executor.handle_timeout(Now::default(), &mut Outputs::default());
    }

    fn asked(&self) -> usize {
        self.executor.local.asked.as_ref().unwrap().len()
    }

    fn done(&self) -> Vec<String> {
        self.executor.local.done.clone()
    }
}

#[test]
fn each_operation_names_the_private_parameters() {
    let mut subsystem = Asked::new();
    subsystem.order("r", "start");
    subsystem.answer("1.1", "start");
    subsystem.order("r", "stop");
    let requests = subsystem.executor.local.requests.iter();
    let names = Vec::from_iter(requests.map(|it| it.parameters.get(PRIVATE_PARAMETERS)));
    assert_eq!(names, [Some("pin"); 2]);
}

#[test]
fn a_reload_has_the_name_that_the_agent_knows() {
    for (version, action) in [("1.0", "reload"), ("1.1", "reload-agent"), ("1.1", "start")] {
        for asked in ["reload", "reload-agent"] {
            let mut subsystem = Asked::new();
            subsystem.order("r", asked);
            subsystem.answer(version, action);
            let name = if action == "reload" { "reload" } else { "reload-agent" };
            assert_eq!(subsystem.done(), [format!("r {name}")]);
        }
    }
}

#[test]
fn the_start_after_a_failed_monitor_reads_the_metadata_only_of_a_replaced_agent() {
    for (exit, is_replaced, reads) in
        [(OcfExit::NotRunning, false, 1), (OcfExit::NotRunning, true, 2), (OcfExit::Ok, false, 2)]
    {
        let mut subsystem = Asked::new();
        subsystem.order("r", "monitor");
        subsystem.answer("1.1", "start");
        let request = subsystem.executor.local.requests[0].clone();
        let result = OperationResult {
            resource: request.resource,
            agent: Arc::new("ocf:p:T".parse().unwrap()),
            action: request.action,
            interval: Interval::from_millis(1000),
            timeout: request.timeout,
            start_delay: Duration::ZERO,
            call: CallId(2),
            user_data: request.user_data,
            parameters: request.parameters,
            outcome: Outcome { exit, ..Outcome::OK },
            output: None,
            deleted: false,
            last_run: 0,
            last_change: 0,
            exec_time: Duration::ZERO,
            queue_time: Duration::ZERO,
        };
        subsystem.executor.completed(ExecutorPlace::Here, &result, &mut Outputs::default());
        subsystem.executor.local.is_replaced = is_replaced;
        subsystem.order("r", "start");
        assert_eq!(subsystem.asked(), reads, "{exit:?}, replaced: {is_replaced}");
        subsystem.order("r", "start");
        assert_eq!(subsystem.asked(), 2);
    }
}

#[test]
fn a_start_asks_the_agent_anew_and_nothing_else_waits_for_that() {
    let mut subsystem = Asked::new();
    subsystem.order("r", "monitor");
    assert_eq!((subsystem.asked(), subsystem.done()), (1, vec![]));
    subsystem.answer("1.0", "reload");
    subsystem.order("r", "start");
    subsystem.order("s", "start");
    subsystem.order("t", "reload");
    assert_eq!(
        (subsystem.asked(), subsystem.done()),
        (2, vec!["r monitor".into(), "t reload".into()])
    );
    subsystem.answer("1.1", "reload-agent");
    subsystem.order("s", "reload");
    assert_eq!(subsystem.done()[2..], ["r start", "s start", "s reload-agent"]);
    assert_eq!(subsystem.asked(), 2);
}

#[test]
fn nothing_overtakes_a_start_that_waits_for_its_agent() {
    let mut subsystem = Asked::new();
    subsystem.order("r", "start");
    subsystem.order("r", "stop");
    subsystem.order("s", "stop");
    let (resource, action) = ("r".to_owned(), "monitor".to_owned());
    let cancel = ExecutorRequest::Cancel { resource: resource.clone(), action, interval_ms: 10 };
    hear(&mut subsystem.executor, SubsystemId::Controller, cancel);
    hear(
        &mut subsystem.executor,
        SubsystemId::Controller,
        ExecutorRequest::Unregister { resource },
    );
    assert_eq!(subsystem.done(), ["s stop"]);
    subsystem.answer("1.1", "reload-agent");
    assert_eq!(subsystem.done(), ["s stop", "r start", "r stop", "r cancelled", "r unregistered"]);
}

#[test]
fn what_waits_for_its_agent_is_under_way() {
    let mut subsystem = Asked::new();
    let mut told = |request| {
        let out = hear(&mut subsystem.executor, SubsystemId::Controller, request);
        let event = |(_, body)| match body {
            Body::ExecutorEvent(event) => event,
            other => panic!("{other:?}"),
        };
        out.envelopes.into_iter().map(event).collect::<Vec<_>>()
    };
    let accepted = told(ExecutorRequest::Execute(operation("r", "start")));
    let [ExecutorEvent::Accepted(accepted)] = &accepted[..] else { panic!("{accepted:?}") };
    assert_eq!(told(ExecutorRequest::Echo(7)), [ExecutorEvent::Echo(7)]);
    let in_flight = vec![(ExecutorPlace::Here, accepted.clone())];
    let recalled = ExecutorEvent::Recalled { ended: Vec::new(), in_flight };
    assert_eq!(told(ExecutorRequest::Recall), [recalled]);
    assert_eq!(subsystem.done(), [""; 0]);
}

#[test]
fn a_start_whose_resource_is_forgotten_while_it_waits_for_its_agent_has_an_end() {
    let mut subsystem = Asked::new();
    subsystem.order("r", "start");
    let resource = "r".to_owned();
    hear(
        &mut subsystem.executor,
        SubsystemId::Controller,
        ExecutorRequest::Unregister { resource },
    );
    subsystem.answer("1.0", "start");
    assert_eq!(subsystem.done(), ["r start", "r unregistered"]);
    let end = OperationResult {
        resource: ResourceId::new("r").unwrap(),
        agent: Arc::new("ocf:p:T".parse().unwrap()),
        action: Action::new("start").unwrap(),
        interval: Interval::from_millis(0),
        timeout: Duration::from_secs(20),
        start_delay: Duration::ZERO,
        call: CallId(1),
        user_data: "1:1:0:x".into(),
        parameters: Arc::default(),
        outcome: Outcome { exit: OcfExit::Ok, status: ExecStatus::Done, reason: None },
        output: None,
        deleted: true,
        last_run: 0,
        last_change: 0,
        exec_time: Duration::ZERO,
        queue_time: Duration::ZERO,
    };
    let kind = EventKind::Completed(Box::new(end));
    subsystem.executor.local.events.push_back(Event { to: Recipients::All, kind });
    let mut out = Outputs::default();
    subsystem.executor.handle_timeout(Now::default(), &mut out);
    let is_end = |body: &Body| matches!(body, Body::ExecutorEvent(ExecutorEvent::Ended(_)));
    assert!(out.envelopes.iter().any(|(_, body)| is_end(body)), "the controller waits for it");
}

#[test]
fn a_cleanup_on_a_remote_node_is_confirmed_like_a_local_one() {
    use cluster_messages::{RemoteNews, RemoteOrder, RemoteRequest};
    let mut executor = ExecutorSubsystem::new("n1", Notes::default());
    let order = RemoteOrder::Executor(ExecutorRequest::Unregister { resource: "r".to_owned() });
    let request = RemoteRequest { node: "far".to_owned(), order };
    let out = hear(&mut executor, SubsystemId::Controller, request);
    let news = RemoteNews::Executor(ExecutorEvent::Unregistered { resource: "r".to_owned() });
    let confirms = |body: &Body| matches!(body, Body::RemoteEvent(event) if event.news == news);
    assert!(out.envelopes.iter().any(|(_, body)| confirms(body)));
}

#[test]
fn an_executor_that_ends_sends_no_more_alerts() {
    let alert = || {
        let (id, path) = ("a".to_owned(), "/x".to_owned());
        ExecutorRequest::Alert(AlertRun { id, path, timeout_ms: 1, environment: Vec::new() })
    };
    let mut executor = ExecutorSubsystem::new("n1", Notes::default());
    hear(&mut executor, SubsystemId::Controller, alert());
    hear(&mut executor, SubsystemId::Supervisor, Body::Stop);
    hear(&mut executor, SubsystemId::Controller, alert());
    assert_eq!(executor.local.alerts, 1);
}
