//! Whole plans of small clusters in rare states.

use cib_model::{DateTime, Document};
use policy_engine::simulate::{Bounds, Ending, Request, run};
use policy_engine::{Options, Plan, plan};

const MEMBER: &str = r#"in_ccm="true" crmd="online" join="member" expected="member""#;

/// A cluster whose nodes n1, n2… are in these states, with history of n1.
#[derive(Clone, Copy)]
struct Small<'t> {
    fencing: bool,
    nodes: &'t [&'t str],
    /// Further entries of the `nodes` section.
    listed: &'t str,
    resources: &'t str,
    constraints: &'t str,
    history: &'t str,
    /// Further entries of the status.
    states: &'t str,
}

const EMPTY: Small<'static> = Small {
    fencing: false,
    nodes: &[],
    listed: "",
    resources: "",
    constraints: "",
    history: "",
    states: "",
};

const FENCE: &str = r#"<primitive id="f" class="stonith" type="fence_dummy"/>"#;

impl Small<'_> {
    fn document(&self) -> Document {
        let (mut nodes, mut states) = (String::new(), self.states.to_owned());
        for (i, state) in self.nodes.iter().enumerate() {
            let id = i + 1;
            let history = if i == 0 { self.history } else { "" };
            nodes += &format!(r#"<node id="{id}" uname="n{id}"/>"#);
            states += &format!(
                r#"<node_state id="{id}" uname="n{id}" {state}><lrm id="{id}"><lrm_resources>{history}
                </lrm_resources></lrm></node_state>"#
            );
        }
        let Small { fencing, listed, resources, constraints, .. } = self;
        let text = format!(
            r#"<cib validate-with="pacemaker-4.0" have-quorum="1"><configuration>
            <crm_config><cluster_property_set id="set">
            <nvpair id="set-f" name="fencing-enabled" value="{fencing}"/></cluster_property_set></crm_config>
            <nodes>{nodes}{listed}</nodes><resources>{resources}</resources>
            <constraints>{constraints}</constraints></configuration><status>{states}</status></cib>"#
        );
        Document::parse(&text).expect("a well-formed cluster")
    }

    fn plan(&self, options: &Options) -> Plan {
        plan(&self.document(), DateTime::from_epoch(1_790_000_000, 0), options)
    }

    /// Actions that have to be done, or would have to be, as lines of the drawn transition.
    fn drawn(&self) -> String {
        self.plan(&Options { dot: true, ..Options::default() }).dot.expect("a drawn transition")
    }
}

fn meta(id: &str, name: &str, value: &str) -> String {
    format!(
        r#"<meta_attributes id="{id}-m"><nvpair id="{id}-{name}" name="{name}" value="{value}"/></meta_attributes>"#
    )
}

fn primitive(id: &str, meta: &str) -> String {
    format!(
        r#"<primitive id="{id}" class="ocf" provider="pacemaker" type="Dummy">{meta}</primitive>"#
    )
}

fn promotable(id: &str, child: &str) -> String {
    format!(r#"<clone id="{id}">{}{child}</clone>"#, meta(id, "promotable", "true"))
}

/// A resource was started (0), or a probe had this exit code.
fn found(id: &str, agent: &str, code: u32) -> String {
    let task = if code == 0 { "start" } else { "monitor" };
    format!(
        r#"<lrm_resource id="{id}" class="ocf" provider="pacemaker" type="{agent}">
        <lrm_rsc_op id="{id}_last_0" operation_key="{id}_{task}_0" operation="{task}" interval="0"
        call-id="1" rc-code="{code}" op-status="0" transition-key="1:1:{code}:u"/></lrm_resource>"#
    )
}

#[test]
fn a_cluster_without_any_probe_has_a_plan() {
    let resources =
        format!(r#"<group id="g">{}</group>{}{FENCE}"#, primitive("a", ""), primitive("b", ""));
    let constraints = r#"<rsc_order id="o" first="g" then="b"/>"#;
    let history = found("a", "Dummy", 0);
    for nodes in [&[][..], &[""], &["", ""]] {
        let small = Small {
            fencing: true,
            nodes,
            resources: &resources,
            constraints,
            history: &history,
            ..EMPTY
        };
        small.plan(&Options::default());
        let request = Request { simulate: true, ..Request::default() };
        assert!(run(small.document(), &request).text.contains("Revised Cluster Status"));
    }
}

#[test]
fn results_follow_the_highest_call_there_can_be() {
    let history =
        found("a", "Dummy", 0).replace(r#"call-id="1""#, r#"call-id="9223372036854775807""#);
    let resources = primitive("a", &meta("a", "target-role", "Stopped"));
    let small = Small { nodes: &[MEMBER], resources: &resources, history: &history, ..EMPTY };
    let request = Request { simulate: true, ..Request::default() };
    let after = run(small.document(), &request).artifacts.output.expect("a document at the end");
    let stop = after.elements().find(|e| e.attribute("operation") == Some("stop"));
    assert_eq!(stop.and_then(|e| e.attribute("call-id")), Some("9223372036854775807"));
}

#[test]
fn a_guest_listed_as_a_cluster_node_goes_down_with_its_host() {
    let resources = r#"<bundle id="b"><podman image="i" replicas="2"/><network control-port="3121"/>
        <primitive id="a" class="ocf" provider="pacemaker" type="Dummy"/></bundle>"#
        .to_owned() + FENCE;
    let lost = r#"in_ccm="false" crmd="online" join="member" expected="member""#;
    let history = found("b-0", "remote", 0);
    let down = |listed| {
        let small = Small {
            fencing: true,
            nodes: &[lost, MEMBER],
            listed,
            resources: &resources,
            history: &history,
            ..EMPTY
        };
        let plan = small.plan(&Options::default());
        let mut steps = plan.transition.synapses().iter().map(|s| &s.action);
        let fencing = steps.find(|a| &*a.head.operation_key == "stonith-n1-reboot");
        fencing.expect("the lost node is fenced").downed.clone()
    };
    assert_eq!(down(""), ["1", "b-0"]);
    assert_eq!(down(r#"<node id="b-0" uname="b-0"/>"#), ["1", "b-0"]);
    // Without any other guest or remote node, nobody is looked for.
    let both = r#"<node id="b-0" uname="b-0"/><node id="b-1" uname="b-1"/>"#;
    assert_eq!(down(both), ["1"]);
}

#[test]
fn members_of_a_cloned_group_keep_their_roles_beside_a_promoted_one() {
    let group = format!(r#"<group id="g">{}{}</group>"#, primitive("a", ""), primitive("b", ""));
    let resources = promotable("c", &group);
    let history = found("a", "Dummy", 0) + &found("b", "Dummy", 8);
    let constraints = r#"<rsc_location id="l" rsc="c" node="n1" score="-INFINITY"/>"#;
    let small =
        Small { nodes: &[MEMBER], resources: &resources, constraints, history: &history, ..EMPTY };
    let drawn = small.drawn();
    assert!(drawn.contains(r#""b_demote_0 n1" [ style=bold"#), "{drawn}");
    // The first member has no promotion to end, so that the group's never counts as ended.
    assert!(drawn.contains(r#""g:0_demoted_0" [ style=dashed"#), "{drawn}");
}

#[test]
fn the_role_of_a_group_that_is_not_colocated_follows_nobody() {
    let promoted = |colocated| {
        let group = format!(
            r#"<group id="g">{}{}</group>"#,
            meta("g", "collocated", colocated),
            primitive("a", "")
        );
        let resources = promotable("c", &group) + &primitive("p", "");
        let constraints =
            r#"<rsc_colocation id="k" rsc="c" rsc-role="Promoted" with-rsc="p" score="1000"/>"#;
        let small = Small { nodes: &[MEMBER], resources: &resources, constraints, ..EMPTY };
        small.drawn().contains("a:0_promote_0")
    };
    assert!(promoted("true"));
    assert!(!promoted("false"));
}

#[test]
fn one_instance_that_is_a_group_opens_the_way_though_it_waits_itself() {
    let stopped = primitive("x", &meta("x", "target-role", "Stopped"));
    let started = |child: &str| {
        let resources = format!(r#"{stopped}<clone id="c">{child}</clone>{}"#, primitive("z", ""));
        let constraints = r#"<rsc_order id="o1" first="x" then="c"/>
            <rsc_order id="o2" first="c" then="z" require-all="false"/>"#;
        let small = Small { nodes: &[MEMBER], resources: &resources, constraints, ..EMPTY };
        small.drawn().contains(r#""z_start_0 n1" [ style=bold"#)
    };
    assert!(started(&format!(r#"<group id="g">{}</group>"#, primitive("a", ""))));
    assert!(!started(&primitive("a", "")));
}

#[test]
fn a_member_without_a_node_has_to_start_with_its_group() {
    let p = promotable("p", &primitive("s", ""));
    let members = [primitive("a", ""), primitive("b", ""), primitive("c", "")].concat();
    let stopped = primitive("x", &meta("x", "target-role", "Stopped"));
    let resources = format!(r#"{stopped}<group id="g">{members}</group>{p}"#);
    // Nothing is promoted, so that the first member has no node; the others are placed before it.
    let constraints = r#"<rsc_order id="o" first="x" then="g"/>
        <rsc_colocation id="k1" rsc="a" with-rsc="p" with-rsc-role="Promoted" score="INFINITY"/>
        <rsc_colocation id="k2" rsc="p" with-rsc="g" score="1000"/>
        <rsc_colocation id="k3" rsc="b" with-rsc="c" score="1000"/>"#;
    let history = found("x", "Dummy", 0);
    let small =
        Small { nodes: &[MEMBER], resources: &resources, constraints, history: &history, ..EMPTY };
    let drawn = small.drawn();
    assert!(drawn.contains(r#""b_start_0 n1" [ style=dashed"#), "{drawn}");
    assert!(drawn.contains(r#""a_start_0 <none>" [ style=dashed"#), "{drawn}");
}

#[test]
fn a_bundle_whose_inside_follows_it_is_placed_once() {
    let resources = r#"<bundle id="b"><podman image="i" replicas="2"/><network control-port="3121"/>
        <primitive id="a" class="ocf" provider="pacemaker" type="Dummy"/></bundle>"#
        .to_owned() + FENCE;
    let constraints = r#"<rsc_colocation id="k" rsc="a" with-rsc="b" score="-100"/>"#;
    let states = format!(
        r#"<node_state id="b-1" uname="b-1"><lrm id="b-1"><lrm_resources>{}</lrm_resources></lrm></node_state>"#,
        found("a", "Dummy", 0)
    );
    let small = Small {
        fencing: true,
        nodes: &[MEMBER],
        resources: &resources,
        constraints,
        states: &states,
        ..EMPTY
    };
    assert!(small.drawn().contains(r#""b-podman-0_start_0 n1" [ style=bold"#));
}

#[test]
fn what_follows_a_banned_resource_is_stopped_after_its_probes() {
    let resources = primitive("a", &meta("a", "target-role", "Stopped")) + &primitive("b", "");
    let cluster = Small {
        nodes: &[MEMBER],
        resources: &resources,
        constraints: r#"<rsc_order id="o" first="a" then="b"/>"#,
        history: &found("b", "Dummy", 0),
        ..EMPTY
    };
    let transition = cluster.plan(&Options::default()).transition;
    let stop = transition.synapses().iter().find(|step| step.action.head.operation == "stop");
    let inputs = &stop.expect("b cannot run without a").inputs;
    assert!(inputs.iter().any(|input| &*input.operation_key == "a_monitor_0"));
}

#[test]
fn clean_ups_cancellations_and_shutdowns_are_simulated_once() {
    let monitor = r#"<lrm_rsc_op id="a_monitor_5000" operation="monitor" interval="5000" call-id="2"
        rc-code="0" op-status="0" transition-key="1:1:0:u"/></lrm_resource>"#;
    let history =
        found("a", "Dummy", 0).replace("</lrm_resource>", monitor) + &found("gone", "Dummy", 7);
    let states = format!(
        r#"<node_state id="2" uname="n2" {MEMBER}><transient_attributes id="2">
        <instance_attributes id="t"><nvpair id="s" name="shutdown" value="1"/>
        <nvpair id="f" name="fail-count-gone#start_0" value="1"/></instance_attributes>
        </transient_attributes></node_state>"#
    );
    let cluster = Small {
        nodes: &[MEMBER],
        listed: r#"<node id="2" uname="n2"/>"#,
        resources: &primitive("a", ""),
        history: &history,
        states: &states,
        ..EMPTY
    };
    let now = DateTime::from_epoch(1_790_000_000, 0);
    let story = crate::simulate(&cluster.document(), &[], now, Bounds::default()).unwrap();
    assert_eq!(story.execution().ending, Ending::Stable);
    assert_eq!(story.after.up, ["n1"]);
    let steps = story.execution().rounds.iter().flat_map(|round| &round.steps);
    let done = format!("{:?}", Vec::from_iter(steps.map(|step| step.entry())));
    for task in ["cancel", "delete", "clear_failcount", "do_shutdown"] {
        assert_eq!(done.matches(task).count(), 1, "{task} in {done}");
    }
}
