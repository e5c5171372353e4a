use cluster_messages::{Body, HiddenValues, ToMessaging};
use cluster_tenure::Role;
use lrm::outcome::ExecStatus;

use super::*;

fn operation(action: &str, key: &str) -> Operation {
    Operation {
        resource: "r".to_owned(),
        agent: AgentName { class: "ocf".into(), provider: Some("p".into()), kind: "T".into() },
        action: action.to_owned(),
        interval_ms: 0,
        timeout_ms: 1000,
        start_delay_ms: 0,
        parameters: HiddenValues::default(),
        key: key.to_owned(),
    }
}

fn gate() -> Gate {
    let mut gate = Gate::default();
    gate.progress(Stamp::default());
    gate
}

fn is_admitted(gate: &mut Gate, request: ExecutorRequest) -> bool {
    let asked = Asked { place: ExecutorPlace::Here, request, terms: Terms::STRICTEST };
    gate.admit(asked, &mut Outputs::default()).is_some()
}

/// The roles that the result observes and releases.
fn end(gate: &mut Gate, operation: Operation, exit: i32, status: ExecStatus) -> [Vec<Role>; 2] {
    let Operation { resource, agent, action, key, .. } = operation;
    let end = OperationEnd {
        resource,
        agent,
        action,
        interval_ms: 0,
        key,
        call: 1,
        exit,
        status: status.code(),
        reason: None,
        deleted: false,
        exec_ms: 0,
        timeout_ms: 0,
        entries: Vec::new(),
    };
    let mut out = Outputs::default();
    gate.ended(&ExecutorPlace::Here, &end, &mut out);
    match out.envelopes.pop_back().map(|(_, body)| body) {
        Some(Body::ToMessaging(ToMessaging::Tenure(TenureRequest::Result {
            observed,
            released,
            ..
        }))) => [observed, released],
        _ => Default::default(),
    }
}

#[test]
fn only_what_activates_a_resource_needs_a_claim() {
    for action in ["start", "promote", "migrate_to", "migrate_from"] {
        assert!(!is_admitted(&mut gate(), ExecutorRequest::Execute(operation(action, "1"))));
    }
    for action in ["stop", "demote", "monitor", "notify"] {
        assert!(is_admitted(&mut gate(), ExecutorRequest::Execute(operation(action, "1"))));
    }
}

#[test]
fn later_requests_do_not_overtake_a_waiting_start() {
    let mut gate = gate();
    is_admitted(&mut gate, ExecutorRequest::Execute(operation("start", "1")));
    let other = Operation { resource: "other".to_owned(), ..operation("stop", "3") };
    assert!(!is_admitted(&mut gate, ExecutorRequest::Execute(operation("stop", "2"))));
    assert!(!is_admitted(&mut gate, ExecutorRequest::Echo(1)));
    assert!(is_admitted(&mut gate, ExecutorRequest::Execute(other)));
    assert!(gate.decided("1", true).is_some());
    assert_eq!(gate.take_deferred().len(), 2);
}

#[test]
fn only_a_result_that_shows_it_stopped_releases_a_resource() {
    use ExecStatus::{Cancelled, Done, Timeout};
    for (action, on_fail, exit, status, is_released) in [
        ("stop", "fence", 0, Done, true),
        ("stop", "fence", 1, Done, false),
        ("stop", "block", 1, Timeout, false),
        ("stop", "fence", 0, Cancelled, false),
        ("stop", "ignore", 1, Done, true),
        ("stop", "ignore", 0, Cancelled, false),
        ("monitor", "restart", 7, Done, true),
        ("monitor", "restart", 0, Done, false),
        ("monitor", "restart", 2, Done, false),
        ("monitor", "restart", 5, Done, false),
        ("monitor", "restart", 5, ExecStatus::NotInstalled, false),
        ("monitor", "restart", 7, ExecStatus::Error, true),
        ("monitor", "ignore", 1, Timeout, false),
        ("demote", "restart", 0, Done, false),
    ] {
        let mut gate = gate();
        let parameters =
            [("CRM_meta_on_fail".to_owned(), on_fail.to_owned())].into_iter().collect();
        let operation = Operation { parameters, ..operation(action, "1") };
        is_admitted(&mut gate, ExecutorRequest::Execute(operation.clone()));
        let [_, released] = end(&mut gate, operation, exit, status);
        assert_eq!(released.contains(&Role::Active), is_released, "{action} {exit} {status:?}");
    }
}

#[test]
fn a_probe_beside_a_start_releases_nothing() {
    let mut gate = gate();
    is_admitted(&mut gate, ExecutorRequest::Execute(operation("start", "1")));
    gate.decided("1", true);
    is_admitted(&mut gate, ExecutorRequest::Execute(operation("monitor", "2")));
    assert_eq!(end(&mut gate, operation("monitor", "2"), 7, ExecStatus::Done), [[], []]);
}

#[test]
fn a_result_that_another_node_asked_for_observes_but_does_not_release() {
    let result = |exit| end(&mut gate(), operation("monitor", "1"), exit, ExecStatus::Done);
    assert_eq!(result(8), [vec![Role::Active, Role::Promoted], vec![]]);
    assert_eq!(result(7), [[], []]);
}
