//! All tools agree on whether a resource runs.

use std::time::Duration;

use cluster_client::Change;
use policy_engine::status::State::*;
use policy_engine::status::State::{self};
use policy_engine::trial::running_counts;

use super::{Case, DOWN, LOST, NODES, PENDING};
use crate::health::serving::{Answers, serves};

type Edit = fn(&mut Case);

fn edited(edits: &[Edit]) -> Case {
    let mut case = Case::healthy();
    edits.iter().for_each(|edit| edit(&mut case));
    case
}

fn client(edits: &[Edit]) -> cluster_client::Status {
    cluster_client::Status::from_cib(edited(edits).cib()).unwrap()
}

fn starting(case: &mut Case) {
    (case.root, case.states, case.unprobed) = (r#"have-quorum="1""#, [DOWN; 3], &NODES);
}

fn unprobed(case: &mut Case) {
    case.unprobed = &["bert"];
}

#[rustfmt::skip]
const CASES: &[(&str, &str, State, Edit)] = &[
    ("healthy", "web", Running, |_| {}),
    ("lost node", "web", Unknown, |c| c.leave(1, LOST)),
    ("unclean member", "web", Unknown, |c| c.attributes.push(("bert", "terminate", "true"))),
    ("fenced node", "web", Stopped, |c| c.leave(1, DOWN)),
    ("promoting", "db", Running, |c| { c.stop("db"); c.history.extend([("bert", "db", "start", 0), ("bert", "db", "promote", PENDING)]) }),
    ("demoting", "db", Running, |c| { c.stop("db"); c.history.push(("bert", "db", "demote", PENDING)) }),
    ("migrating", "web", Running, |c| c.history.push(("bert", "web", "migrate_to", PENDING))),
    ("starting", "web", Starting, |c| c.history[1].3 = PENDING),
    ("stopping", "web", Stopping, |c| c.history.push(("bert", "web", "stop", PENDING))),
    ("failed", "web", Failed, |c| c.history.push(("bert", "web", "monitor", 1))),
    ("ignored failure", "web", Running, |c| {
        c.operations = r#"<operations><op id="o" name="monitor" interval="10s" on-fail="ignore"/></operations>"#;
        c.history.push(("bert", "web", "monitor", 1));
    }),
    ("stopped clone", "db", Stopped, |c| c.stop("db")),
    ("no DC", "web", Unknown, starting),
    ("not probed", "web", Unknown, unprobed),
    ("not probed elsewhere", "web", Running, |c| c.unprobed = &["cleo"]),
    ("not probed on a lost node", "web", Unknown, |c| { unprobed(c); c.leave(1, LOST) }),
    ("probes are off", "web", Stopped, |c| { unprobed(c); c.options.push(("enable-startup-probes", "false")) }),
    ("no discovery", "web", Stopped, |c| {
        unprobed(c);
        c.constraints = r#"<rsc_location id="l" rsc="web" node="bert" score="-INFINITY" resource-discovery="never"/>"#.into();
    }),
    ("rejoining without fencing", "web", Unknown, |c| {
        c.options.push(("fencing-enabled", "false"));
        c.states[1] = r#"in_ccm="true" crmd="online" join="pending" expected="member""#;
    }),
    ("left in maintenance", "web", Unknown, |c| {
        c.options.extend([("fencing-enabled", "false"), ("maintenance-mode", "true")]);
        c.states[1] = DOWN;
    }),
];

#[test]
fn the_client_the_counts_status_and_the_health_check_agree() {
    for &(title, id, state, edit) in CASES {
        let (case, client) = (edited(&[edit]), client(&[edit]));
        assert_eq!(client.typed().resource(id).unwrap().state(), state, "{title}");
        assert_eq!(client.is_stopped(id), state == Stopped, "{title}");
        let counted = running_counts(&case.cib(), case.facts.now).resources;
        let is_down = |finding: &crate::health::Finding| {
            use crate::health::Code::{NoDc, ResourceFailed, ResourceStopped};
            let is_outage = matches!(finding.code, ResourceFailed | ResourceStopped);
            finding.code == NoDc || is_outage && finding.subject.starts_with(id)
        };
        let answers = [
            client.is_running(id),
            counted.iter().any(|it| it.resource == id && it.active > 0),
            !case.assess().findings.iter().any(is_down),
            serves(client.typed(), "bert", id, None) == Some(true),
        ];
        assert_eq!(answers, [state == Running; 4], "{title}");
    }
}

#[test]
fn the_client_reports_no_stop_for_an_unknown_state() {
    let healthy = client(&[]);
    assert_eq!(client(&[starting]).changes_since(&healthy), [Change::Dc(None)]);
    let changes = client(&[unprobed]).changes_since(&healthy);
    assert_eq!(
        Vec::from_iter(changes.iter().map(Change::to_string)),
        ["db on bert: Unpromoted -> Unknown", "web on bert: Started -> Unknown"]
    );
}

#[test]
fn a_health_check_repeats_its_answer_only_while_nothing_can_move() {
    let maintenance: Edit = |c| c.options.push(("maintenance-mode", "true"));
    let no_quorum: Edit = |c| c.root = r#"have-quorum="0" dc-uuid="2""#;
    let ask = |answers: &mut Answers, second, edits: &[Edit], node| {
        answers.answer(Duration::from_secs(second), client(edits).typed(), node, "web", None)
    };
    let bert = Some("bert");
    let rows: [(&str, u64, &[Edit], _, bool); 9] = [
        ("refresh", 120, &[unprobed], bert, true),
        ("endless probe", 121, &[unprobed], bert, false),
        ("refresh without quorum", 1, &[unprobed], None, false),
        ("daemon stopped", 1, &[], None, false),
        ("daemon starting", 1, &[starting], bert, false),
        ("stopped in maintenance", 300, &[maintenance], None, true),
        ("away too long", 301, &[maintenance], None, false),
        ("starting in maintenance", 1, &[maintenance, starting], None, true),
        ("cut off in maintenance", 1, &[maintenance, no_quorum], None, false),
    ];
    for (title, second, edits, node, expected) in rows {
        let answers = &mut Answers::default();
        assert!(!ask(answers, 0, edits, node), "{title}, as the first request");
        assert!(ask(answers, 0, &[], bert));
        assert_eq!(ask(answers, second, edits, node), expected, "{title}");
        answers.review(client(&[|c| c.stop("web")]).typed());
        assert!(!ask(answers, second, edits, node), "{title}, after a stop");
    }
}
