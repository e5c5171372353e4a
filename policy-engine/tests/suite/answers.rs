//! What `explain` answers to people, in the words of their configuration.

use cib_model::{DateTime, Document};
use policy_engine::{Options, plan};

/// The answer to a question about two online nodes, `a` and `b`, at the end of 2026.
fn answer(options: &str, utilization: [&str; 2], configured: [&str; 2], asked: &str) -> String {
    let [a, b] = utilization;
    answer_of(options, &[("a", a, ""), ("b", b, "")], configured, asked)
}

/// The same about online nodes, given by name, utilization and history.
fn answer_of(
    options: &str,
    nodes: &[(&str, &str, &str)],
    [resources, constraints]: [&str; 2],
    asked: &str,
) -> String {
    let (mut configured, mut states) = (String::new(), String::new());
    for (number, (name, utilization, history)) in nodes.iter().enumerate() {
        configured += &format!("<node id='{number}' uname='{name}'>{utilization}</node>");
        states += &format!(
            "<node_state id='{number}' uname='{name}' in_ccm='true' crmd='online' join='member' expected='member'>
             <lrm id='{number}'><lrm_resources>{history}</lrm_resources></lrm></node_state>"
        );
    }
    let text = format!(
        "<cib have-quorum='1' dc-uuid='1'><configuration><crm_config><cluster_property_set id='o'>
         <nvpair id='o0' name='fencing-enabled' value='false'/>{options}</cluster_property_set></crm_config>
         <nodes>{configured}</nodes><resources>{resources}</resources><constraints>{constraints}</constraints>
         </configuration><status>{states}</status></cib>"
    );
    let document = Document::parse(&text).expect("a fixture is XML");
    let options = Options { explain: true, ..Options::default() };
    let plan = plan(&document, DateTime::from_epoch(1_798_000_000, 0), &options);
    plan.explain(asked).expect("it is configured").to_string()
}

/// Digest of no parameters at all, as the history records it.
const NO_PARAMETERS: &str = "f2317cad3d54cec5d7d7aa7d0bf35cf8";

/// The history of a resource: operations with their interval and exit code.
fn history(resource: &str, operations: &[(&str, u32, u32)]) -> String {
    let operations = operations.iter().enumerate().map(|(call, (task, interval, rc))| {
        format!(
            "<lrm_rsc_op id='{resource}_{task}_{interval}' operation='{task}' operation_key='{resource}_{task}_{interval}'
             interval='{interval}' call-id='{call}' rc-code='{rc}' op-status='0' op-digest='{NO_PARAMETERS}' transition-key='1:1:0:x'
             transition-magic='0:{rc};1:1:0:x'/>"
        )
    });
    let operations: String = operations.collect();
    format!(
        "<lrm_resource id='{resource}' class='ocf' provider='pacemaker' type='Dummy'>{operations}</lrm_resource>"
    )
}

fn primitive(id: &str, inside: &str) -> String {
    format!(
        "<primitive id='{id}' class='ocf' provider='pacemaker' type='Dummy'>{inside}</primitive>"
    )
}

fn capacity(id: &str, value: u32) -> String {
    format!(
        "<utilization id='{id}'><nvpair id='{id}-cpu' name='cpu' value='{value}'/></utilization>"
    )
}

fn assert_says(answer: &str, wanted: &str) {
    assert!(answer.contains(wanted), "{wanted:?} is not said:\n{answer}");
}

#[test]
fn how_much_of_what_a_node_lacks() {
    let (a, b) = (capacity("ua", 4), capacity("ub", 1));
    let resources = primitive("big", &capacity("u1", 3)) + &primitive("more", &capacity("u2", 2));
    let options = "<nvpair id='o1' name='placement-strategy' value='utilization'/>";
    let answer = answer(options, [&a, &b], [&resources, ""], "more");
    assert_says(&answer, "a lacks capacity (cpu: needs 2, 1 of 4 left)");
    assert_says(&answer, "b lacks capacity (cpu: needs 2, 1 of 1 left)");
}

#[test]
fn that_nodes_have_to_be_named() {
    let options = "<nvpair id='o1' name='symmetric-cluster' value='false'/>";
    let (free, named) = (primitive("free", ""), primitive("named", ""));
    let location = "<rsc_location id='l' rsc='named' node='b' score='1'/>";
    let ask = |id| answer(options, ["", ""], [&(free.clone() + &named), location], id);
    let wanted = "no node is allowed: symmetric-cluster is false";
    assert_says(&ask("free"), wanted);
    assert!(!ask("named").contains(wanted));
}

#[test]
fn that_a_constraint_has_expired() {
    let rule = |operation: &str, end: &str| {
        format!(
            "<rsc_location id='cli-prefer-r' rsc='r'><rule id='rule' score='INFINITY' boolean-op='{operation}'>
             <expression id='e1' attribute='#uname' operation='eq' value='b'/>
             <date_expression id='e2' operation='lt' end='{end}'/></rule></rsc_location>"
        )
    };
    let ask = |rule: String| answer("", ["", ""], [&primitive("r", ""), &rule], "r");
    let wanted = "cli-prefer-r no longer has any effect: its rule expired at 2026-03-01 12:00:00Z";
    assert_says(&ask(rule("and", "2026-03-01 12:00:00Z")), wanted);
    assert!(!ask(rule("and", "2030-03-01 12:00:00Z")).contains("no effect"));
    assert!(!ask(rule("or", "2026-03-01 12:00:00Z")).contains("no effect"));
}

#[test]
fn that_a_plain_clone_is_never_promoted() {
    let resources =
        format!("<clone id='vol'>{}</clone>{}", primitive("v", ""), primitive("fs", ""));
    let order = "<rsc_order id='vol-then-fs' first='vol' first-action='promote' then='fs' then-action='start'/>";
    let ask = |id| answer("", ["", ""], [&resources, order], id);
    assert_says(
        &ask("fs_start_0"),
        "vol is never promoted: its meta attribute promotable is not true",
    );
    assert_says(&ask("fs"), "stays, since fs_start_0 on a is not possible");
}

#[test]
fn which_instance_is_in_which_role() {
    let promotable = "<meta_attributes id='m'><nvpair id='m1' name='promotable' value='true'/></meta_attributes>";
    let scores = "<rsc_location id='l' rsc='db-clone' role='Promoted' node='b' score='5'/>";
    let resources = format!("<clone id='db-clone'>{promotable}{}</clone>", primitive("db", ""));
    let answer = answer("", ["", ""], [&resources, scores], "db-clone");
    assert_says(&answer, "db-clone (clone): Stopped -> Promoted on b, Unpromoted on a");
}

#[test]
fn a_clone_on_three_nodes_in_fifteen_lines() {
    let resources = format!("<clone id='web-clone'>{}</clone>", primitive("web", ""));
    let started = history("web", &[("start", 0, 0)]);
    for history in ["", &started] {
        let nodes = [("a", "", history), ("b", "", history), ("c", "", history)];
        let answer = answer_of("", &nodes, [&resources, ""], "web-clone");
        assert!(answer.lines().count() <= 15, "{answer}");
        for node in ["a", "b", "c"] {
            assert_says(&answer, &format!("Started on {node}"));
        }
    }
}

#[test]
fn which_ticket_is_missing() {
    let ticket = "<rsc_ticket id='db-needs-site' rsc='db' ticket='site' loss-policy='stop'/>";
    let answer = answer("", ["", ""], [&primitive("db", ""), ticket], "db");
    assert_says(&answer, "ticket site is not granted to this site [db-needs-site]");
}

#[test]
fn that_a_colocation_is_not_kept() {
    let resources = primitive("db", "") + &primitive("web", "");
    let constraints = |score: &str| {
        format!(
            "<rsc_location id='l1' rsc='db' node='a' score='INFINITY'/>
             <rsc_location id='l2' rsc='web' node='b' score='100'/>
             <rsc_colocation id='together' rsc='web' with-rsc='db' score='{score}'/>"
        )
    };
    let ask = |score| answer("", ["", ""], [&resources, &constraints(score)], "web");
    let wanted = "colocation together is not satisfied: its score 50 is only a preference, and other scores outweigh it";
    assert_says(&ask("50"), wanted);
    assert!(!ask("500").contains("not kept"));
}

#[test]
fn which_ordering_restarts_what_is_elsewhere() {
    let ask = |interleave: bool| {
        let meta = format!(
            "<meta_attributes id='m'><nvpair id='m1' name='interleave' value='{interleave}'/></meta_attributes>"
        );
        let monitor = "<operations><op id='o' name='monitor' interval='10s'/></operations>";
        let resources = format!(
            "<clone id='base-clone'>{}</clone><clone id='app-clone'>{meta}{}</clone>",
            primitive("base", monitor),
            primitive("app", "")
        );
        let order = "<rsc_order id='base-then-app' first='base-clone' then='app-clone'/>";
        let app = history("app", &[("start", 0, 0)]);
        let good = history("base", &[("start", 0, 0)]) + &app;
        let bad = history("base", &[("start", 0, 0), ("monitor", 10_000, 7)]) + &app;
        answer_of("", &[("a", "", &bad), ("b", "", &good)], [&resources, order], "app-clone")
    };
    let (whole, by_node) = (ask(false), ask(true));
    assert_says(&whole, "(ordering base-then-app)");
    assert_says(
        &whole,
        "with interleave=true, app-clone would depend only on the instance on the same node",
    );
    assert_says(&by_node, "(ordering base-then-app)");
    assert!(!by_node.contains("interleave"), "{by_node}");
}

#[test]
fn a_start_behind_a_circle_of_orderings_names_the_circle() {
    let resources = ["x", "y", "z", "free"].map(|id| primitive(id, "")).concat();
    let orders = "<rsc_order id='xy' first='x' then='y'/><rsc_order id='yx' first='y' then='x'/>
        <rsc_order id='yz' first='y' then='z'/>";
    let told = answer("", ["", ""], [&resources, orders], "z");
    assert!(
        told.contains("stays, since z_start_0 is blocked by an ordering cycle: xy, yx\n"),
        "{told}"
    );
    assert!(!answer("", ["", ""], [&resources, orders], "free").contains("circle"));
}

#[test]
fn a_cause_that_holds_on_all_nodes_is_said_once() {
    let resources = primitive("x", "") + &primitive("y", "");
    let constraints =
        "<rsc_ticket id='t' rsc='x' ticket='T'/><rsc_order id='xy' first='x' then='y'/>";
    let told = answer("", ["", ""], [&resources, constraints], "y");
    let (_deciding_reason, details) = told.split_once("\n\n").unwrap();
    assert_eq!(details.matches("ticket T is not granted").count(), 1, "{told}");
}
