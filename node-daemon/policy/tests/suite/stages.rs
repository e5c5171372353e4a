//! The plan is what runs, in as many stages as it needs.

use cib_model::Document;
use cib_model::configuration::stage::Stage;
use cib_model::records::{Records, Retry, RetryState};
use cluster_policy::{Error, Plan};
use policy_engine::healing::Step;

use crate::cluster::Cluster;

const STACK: &str = "resource.g = { group = ['db', 'web'], prefers.a = 5 }\nresource.db.agent = 'lsb:db'\nresource.web.agent = 'lsb:web'\n";

fn effects(plan: &Plan) -> Vec<String> {
    plan.forecast.iter().flat_map(|it| &it.changes).map(ToString::to_string).collect()
}

/// Of node `b`. The cluster has yet to react.
fn standby(Cluster { cib, .. }: &mut Cluster) {
    let xml = "<transient_attributes id='2'><instance_attributes id='t'><nvpair id='s' name='standby' value='on'/>\
               </instance_attributes></transient_attributes>";
    let state = cib.elements().find(|it| it.name() == "node_state" && it.xml_id() == Some("2"));
    cib.copy_subtree(state.unwrap().id(), Document::parse(xml).unwrap().root());
}

#[test]
fn only_a_deletion_or_a_replacement_has_two_stages() {
    let stop = ["stop web on a", "stop db on a"];
    let cases: [(String, &[&[&str]]); 5] = [
        (String::new(), &[&stop, &[]]),
        (STACK.replace("lsb:db", "lsb:pg"), &[&stop, &["start db on a", "start web on a"]]),
        (STACK.replace("web", "www"), &[&stop[..1], &["start www on a"]]),
        (STACK.replace("resource.g", "resource.h"), &[&[]]),
        (format!("{STACK}resource.web.params.port = 1"), &[&["restart web on a"]]),
    ];
    for (file, commits) in cases {
        let mut cluster = Cluster::new(STACK);
        let plan = cluster.plan(&file);
        cluster.commit(&plan).unwrap();
        assert_eq!(cluster.commits, commits);
        assert_eq!(effects(&plan), commits.concat());
        assert!(!cluster.cib.to_xml().contains("understudy-stage"));
    }
}

#[test]
fn nothing_moves_into_the_gap_between_the_stages() {
    let file =
        String::from_iter(["x", "y", "z"].map(|id| format!("resource.{id}.agent = 'lsb:{id}'\n")));
    assert_eq!(
        effects(&Cluster::new(&file).plan(&file.replace('x', "w"))),
        ["stop x on a", "start w on a"]
    );
}

#[test]
fn a_fence_device_stays_usable_until_it_is_replaced() {
    let cluster = Cluster::new("resource.power.agent = 'stonith:fence_a'");
    assert_eq!(cluster.plan("resource.pdu.agent = 'stonith:fence_b'").stop_stage, None);
}

#[test]
fn a_plan_that_no_longer_holds_is_refused_or_undone() {
    let moved = STACK.replace("prefers.a = 5", "avoids = 'a'");
    let mut cluster = Cluster::new(STACK);
    let plan = cluster.plan(&moved);
    standby(&mut cluster);
    assert!(matches!(cluster.commit(&plan), Err(Error::OtherEffects(_))));
    assert!(cluster.commits.is_empty());

    let mut cluster = Cluster { after_commit: Some(standby), ..Cluster::new(STACK) };
    assert!(matches!(cluster.apply(&moved.replace("web", "www")), Err(Error::OtherEffects(_))));
    assert_eq!(cluster.commits, [["stop web on a"], ["start web on a"]]);
}

#[test]
fn a_retry_that_fails_between_the_stages_does_not_undo_a_rename() {
    /// With no `time`, the record is that of a resource that is not retried.
    fn fail(cluster: &mut Cluster, time: Option<i64>) {
        for node in ["a", "b"] {
            let name = "fail-count-bad#start_0".to_owned();
            let ban =
                Step::SetAttribute { node: node.into(), name, value: Some("INFINITY".into()) };
            policy_engine::healing::apply(&[ban], &mut cluster.cib);
        }
        let state = time.map_or(RetryState::Prevented { obstacle: String::new() }, |until| {
            RetryState::Waiting { until }
        });
        Records::of([Retry { primitive: "bad".into(), state, longest_start: None }])
            .write(&mut cluster.cib);
    }
    let file = format!("{STACK}resource.bad.agent = 'lsb:bad'");
    let events: [fn(&mut Cluster); 2] =
        [|cluster| fail(cluster, Some(0)), |cluster| fail(cluster, None)];
    for (event, is_applied) in events.into_iter().zip([true, false]) {
        let mut cluster = Cluster::new(&file);
        for node in [1, 2] {
            let attributes = format!(
                "<node_state id='{node}'><transient_attributes id='{node}'>\
                <instance_attributes id='t{node}'/></transient_attributes></node_state>"
            );
            cluster.merge("status", &attributes);
        }
        let history = cluster.cib.elements().filter(|element| element.name() == "lrm_resource");
        let history = history.filter(|element| element.xml_id() == Some("bad"));
        Vec::from_iter(history.map(|element| element.id()))
            .into_iter()
            .for_each(|id| cluster.cib.remove(id));
        cluster.after_commit = Some(event);
        let result = cluster.apply(&file.replace("web", "www"));
        assert_eq!(result.is_ok(), is_applied, "{result:?}");
    }
}

#[test]
fn any_file_ends_an_unfinished_change() {
    for (file, effect) in
        [(STACK.to_owned(), "start web on a"), (STACK.replace("web", "www"), "start www on a")]
    {
        let mut cluster = Cluster::new(STACK);
        let exported = cluster.export(false);
        Stage { resources: ["web".to_owned()].into(), node: String::new(), command: String::new() }
            .write(&mut cluster.cib);
        cluster.run();
        assert_eq!(cluster.export(false), exported);
        cluster.apply(&file).unwrap();
        assert_eq!(cluster.commits, [[effect]]);
    }
}

#[test]
fn maintenance_hides_no_restart() {
    let mut cluster = Cluster::new(STACK);
    cluster.option("maintenance-mode", "true");
    let plan = cluster
        .plan(&format!("{STACK}resource.web.params.port = 1\nexpect = [{{ restarts-only = [] }}]"));
    assert!(effects(&plan).is_empty() && !plan.verification.passes());
    assert_eq!(
        Vec::from_iter(plan.after_maintenance.iter().map(ToString::to_string)),
        ["restart web on a"]
    );
    assert_eq!(Vec::from_iter(cluster.plan("").unstoppable), ["db", "web"]);
}

#[test]
fn an_assumption_holds_only_once_an_agent_has_started() {
    let cluster = Cluster::new(STACK);
    let rule = "location = [{ resource = 'g', rule = 'not defined up', score = -inf }]\nassume.attributes.'*'.up = 1";
    let ticket = "ticket = [{ resource = 'g', ticket = 't' }]\nassume.tickets = ['t']";
    let of_web = |more: &str| {
        Vec::from_iter(
            effects(&cluster.plan(&format!("{STACK}{more}")))
                .into_iter()
                .filter(|it| it.contains("web")),
        )
    };
    assert_eq!(of_web(rule), ["stop web on a"]);
    assert_eq!(of_web(ticket), ["stop web on a"]);
    assert_eq!(
        of_web(&format!("{rule}\nresource.ping.agent = 'lsb:ping'")),
        ["stop web on a", "start web on a"]
    );
}

#[test]
fn the_file_of_another_cluster_is_refused() {
    let mut cluster = Cluster::new("options.cluster-name = 'shop'");
    assert!(matches!(
        cluster.apply("options.cluster-name = 'staging'"),
        Err(Error::OtherCluster(_))
    ));
}

#[test]
fn the_stop_stage_names_the_edit_as_its_reason() {
    let plan = Cluster::new(STACK).plan(&STACK.replace("db", "pg"));
    let reasons =
        Vec::from_iter(plan.forecast.unwrap().changes.into_iter().filter_map(|it| it.reason));
    assert_eq!(
        reasons,
        ["it depends on a resource that stops first", "it is no longer configured"]
    );
}

#[test]
fn resources_that_swap_their_parameters_stop_first() {
    let file = |x, y| {
        format!(
            "resource.x = {{ agent = 'ocf:a:ip', params.ip = {x} }}\nresource.y = {{ agent = 'ocf:a:ip', params.ip = {y} }}"
        )
    };
    let cluster = Cluster::new(&file(1, 2));
    let stopped = |x, y| cluster.plan(&file(x, y)).stop_stage.map_or(0, |it| it.resources.len());
    assert_eq!([stopped(2, 1), stopped(2, 3), stopped(3, 4)], [2, 1, 0]);
}

#[test]
fn a_move_that_was_already_due_may_complete_before_the_commit() {
    let mut cluster = Cluster::new(STACK);
    cluster.cib.set_attribute(cluster.cib.get_by_id("g-on-a").unwrap().id(), "node", "b");
    let plan = cluster.plan(&(STACK.replace("prefers.a", "prefers.b") + "options.batch-limit = 9"));
    assert_eq!(cluster.run(), ["move db from a to b", "move web from a to b"]);
    cluster.commit(&plan).unwrap();
}

#[test]
fn an_unrelated_move_does_not_undo_the_stop_stage() {
    let file = format!("{STACK}resource.mail = {{ agent = 'lsb:mail', prefers.b = 5 }}");
    let mut cluster = Cluster { after_commit: Some(standby), ..Cluster::new(&file) };
    cluster.apply(&file.replace("web", "www")).unwrap();
    assert!(cluster.commits[1].contains(&"move mail from b to a".to_owned()));
}

#[test]
fn a_primary_stops_before_its_parameters_change() {
    let file = "resource.db.agent = 'ocf:a:db'\nresource.dbs = { clone = 'db', meta.promotable = true }\nnode.a.attributes.master-db = 1";
    let mut cluster = Cluster::new(file);
    cluster.apply(&format!("{file}\nresource.db.params.port = 1")).unwrap();
    assert_eq!(Vec::from_iter(cluster.commits.iter().map(Vec::len)), [3, 3]);
}
