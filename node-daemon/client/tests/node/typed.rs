//! The typed calls against a real CIB manager. The node has no scheduler, so only the CIB changes;
//! `node-daemon/tests/live/scenarios/client.rs` covers whole clusters.

use std::os::fd::AsRawFd;
use std::time::{Duration, SystemTime};

use cib_model::Document;
use cib_model::operation::Operation;
use cluster_client::cib::{Call, Cib, CibError};
use cluster_client::{
    Change, Cleanup, Cluster, Constraint, ErrorKind, Event, Lifetime, NodeState, Place, Role,
    Status, Watch,
};
use mio::unix::SourceFd;
use mio::{Events, Interest, Poll, Token};

use crate::node::Node;

const LIMIT: Duration = Duration::from_secs(60);

const SECTIONS: [(&str, &str); 4] = [
    (
        "crm_config",
        "<crm_config><cluster_property_set id='options'>
           <nvpair id='fencing' name='stonith-enabled' value='false'/>
         </cluster_property_set></crm_config>",
    ),
    ("nodes", "<nodes><node id='1' uname='node1'/><node id='2' uname='node2'/></nodes>"),
    (
        "resources",
        "<resources>
           <primitive id='my_web' class='lsb' type='web'/>
           <clone id='shops'><group id='shop'>
             <primitive id='disk' class='lsb' type='disk'><meta_attributes id='disk-m'>
               <nvpair id='disk-role' name='target-role' value='Started'/>
             </meta_attributes></primitive>
           </group></clone>
           <primitive id='twice' class='lsb' type='twice'>
             <meta_attributes id='m1'><nvpair id='r1' name='target-role' value='Stopped'/></meta_attributes>
             <meta_attributes id='m2' score='9'>
               <rule id='always' score='0'><date_expression id='since' operation='gt' start='2001-01-01'/></rule>
               <nvpair id='r2' name='target-role' value='Stopped'/></meta_attributes>
           </primitive>
         </resources>",
    ),
    (
        "status",
        "<status><node_state id='1' uname='node1' in_ccm='true' crmd='online' join='member' expected='member'>
           <transient_attributes id='1'><instance_attributes id='status-1'>
             <nvpair id='count' name='fail-count-my_web#monitor_10000' value='3'/>
           </instance_attributes></transient_attributes>
           <lrm id='1'><lrm_resources><lrm_resource id='my_web' class='lsb' type='web'>
             <lrm_rsc_op id='my_web_last_0' operation_key='my_web_start_0' operation='start' call-id='1'
               rc-code='0' op-status='0' interval='0' transition-key='1:1:0:x' transition-magic='0:0;1:1:0:x'/>
             <lrm_rsc_op id='my_web_last_failure_0' operation_key='my_web_monitor_10000' operation='monitor'
               call-id='2' rc-code='1' op-status='2' interval='10000' transition-key='2:1:0:x'
               transition-magic='2:1;2:1:0:x' last-rc-change='1700000000'/>
                      </lrm_resource><lrm_resource id='disk' class='lsb' type='disk'>
             <lrm_rsc_op id='disk_last_0' operation_key='disk_monitor_0' operation='monitor' call-id='3'
               rc-code='7' op-status='0' interval='0' transition-key='3:1:7:x' transition-magic='0:7;3:1:7:x'/>
           </lrm_resource></lrm_resources></lrm>
         </node_state></status>",
    ),
];

fn call(cib: &mut Cib, operation: Operation, section: &str, xml: &str) -> Result<(), CibError> {
    let data = Some(Document::parse(xml).unwrap());
    cib.call(operation, &Call { section: Some(section), data, ..Call::default() }).map(drop)
}

fn start(test: &str) -> (Node, Cib, Cluster) {
    let node = Node::start(test);
    let mut cib = Cib::connect(&node.place(), "test").unwrap();
    for (section, xml) in SECTIONS {
        call(&mut cib, Operation::Replace, section, xml).unwrap();
    }
    let cluster = Cluster::at(node.place());
    (node, cib, cluster)
}

fn set_rack(cib: &mut Cib, rack: usize) {
    let xml = format!(
        "<node_state id='1'><transient_attributes id='1'><instance_attributes id='status-1'>
         <nvpair id='rack' name='rack' value='{rack}'/></instance_attributes></transient_attributes></node_state>"
    );
    call(cib, Operation::Modify, "status", &xml).unwrap();
}

fn rack(status: &Status) -> Option<usize> {
    status.node("node1")?.attributes.get("rack")?.parse().ok()
}

fn connected(cluster: &Cluster) -> Watch {
    let mut watch = cluster.watch().unwrap();
    assert!(matches!(watch.next_timeout(LIMIT), Some(Event::Connected(_))));
    watch
}

fn constraints(cluster: &Cluster) -> Vec<String> {
    let status = cluster.status().unwrap();
    let all = status.cib().elements().filter(|element| element.name() == "rsc_location");
    let mut ids: Vec<_> = all.map(|element| element.xml_id().unwrap().to_owned()).collect();
    ids.sort();
    ids
}

#[test]
fn the_status_has_nodes_resources_and_failures() {
    let (_node, _, cluster) = start("status");
    let status = cluster.status().unwrap();
    let states: Vec<_> = status.nodes().iter().map(|node| node.state).collect();
    assert_eq!(states, [NodeState::Online, NodeState::Offline]);
    assert_eq!(status.node("NODE2").unwrap().id, "2");
    assert_eq!(status.active_on("my_web"), ["node1"]);
    assert!(!status.is_running("my_web") && !status.is_stopped("my_web"));
    assert!(status.is_stopped("shops") && status.is_stopped("shop") && status.is_stopped("disk"));
    assert!(!status.is_running("unknown") && !status.is_stopped("unknown"));
    let disk = status.instances("disk").next().unwrap();
    assert_eq!(
        (disk.role, &disk.parents[..]),
        (Role::Stopped, &["shops".into(), "shop".into()][..])
    );
    let [failure] = status.failures() else { panic!("{status:?}") };
    assert_eq!(failure.to_string(), "monitor of my_web on node1 failed: Timed out");
    assert_eq!(failure.interval, Duration::from_secs(10));
    assert_eq!(status.fail_count("my_web", "node1"), 3);
}

#[test]
fn stop_overrides_the_role_of_a_nested_member_in_one_change() {
    let (_node, _, cluster) = start("stop");
    let before = cluster.status().unwrap();
    cluster.stop("shops").unwrap();
    let after = cluster.status().unwrap();
    assert!(after.instances("shops").all(|part| part.disabled), "{after:?}");
    assert_eq!(after.version().epoch, before.version().epoch + 1);
    cluster.start("shops").unwrap();
    assert!(cluster.status().unwrap().instances("shops").all(|part| !part.disabled));
}

#[test]
fn moves_and_bans_replace_each_other() {
    let (_node, _, cluster) = start("moves");
    let later = SystemTime::now() + Duration::from_secs(3_600);
    cluster.ban("my_web", "NODE1").unwrap();
    cluster.constrain(Constraint::ban("my_web", "node1").until(later)).unwrap();
    cluster.ban("my_web", "node1").unwrap();
    cluster.ban("my_web", "node2").unwrap();
    cluster.constrain(Constraint::move_to("my_web", "node2").until(later)).unwrap();
    assert_eq!(constraints(&cluster), ["cli-ban-my_web-on-node1", "cli-prefer-my_web"]);
    assert_eq!(cluster.clear_on("my_web", "node2").unwrap(), ["cli-prefer-my_web"]);
    cluster.move_to("shops", "node1").unwrap();
    assert_eq!(cluster.clear("my_web").unwrap(), ["cli-ban-my_web-on-node1"]);
    assert_eq!(constraints(&cluster), ["cli-prefer-shops"]);
}

#[test]
fn permanent_attributes_keep_their_names_and_values() {
    let (_node, _, cluster) = start("attributes");
    let get = |name| cluster.attribute("node2", name, Lifetime::Permanent).unwrap();
    // Both names give the same id.
    for (name, value) in [("a b", "1"), ("a.b", "<\"'&>"), ("a b", "value++")] {
        cluster.set_attribute("node2", name, value, Lifetime::Permanent).unwrap();
    }
    assert_eq!([get("a b").unwrap(), get("a.b").unwrap()], ["value++", "<\"'&>"]);
    for _ in 0..2 {
        cluster.delete_attribute("node2", "a b", Lifetime::Permanent).unwrap();
    }
    assert_eq!((get("a b"), get("a.b").is_some()), (None, true));
}

#[test]
fn errors_have_a_kind_and_a_reason() {
    let (node, mut cib, cluster) = start("errors");
    let invalid = call(&mut cib, Operation::Create, "resources", "<primitive id='x' type='y'/>");
    let absent = Cluster::at(Place::Directory(node.directory().join("absent")));
    let set = |name, value| cluster.set_attribute("node1", name, value, Lifetime::Transient);
    for (result, kind, text) in [
        (cluster.stop("nope"), ErrorKind::NotFound, "resource 'nope' not found"),
        (cluster.cleanup(Cleanup::resource("nope")).map(drop), ErrorKind::NotFound, "'nope'"),
        (cluster.ban("my_web", "node9"), ErrorKind::NotFound, "node 'node9' not found"),
        (cluster.ban("disk:0", "node1"), ErrorKind::InvalidInput, "clone instance"),
        (cluster.start("twice"), ErrorKind::Ambiguous, "the rule of the set m2"),
        (set("it's", "1"), ErrorKind::InvalidInput, "apostrophe"),
        (set("compiler", "clang++"), ErrorKind::InvalidInput, "increment"),
        (invalid.map_err(Into::into), ErrorKind::Rejected, "schema: <primitive id=\"x\">"),
        (absent.status().map(drop), ErrorKind::Unavailable, "cib_rw"),
        (absent.wait_idle(Duration::MAX).map(drop), ErrorKind::Unavailable, "cib_ro"),
        (cluster.wait_until(Duration::ZERO, |_| false).map(drop), ErrorKind::Timeout, "condition"),
        (cluster.wait_idle(Duration::ZERO).map(drop), ErrorKind::Timeout, "_0 on node1"),
    ] {
        let error = result.expect_err(text);
        assert_eq!(error.kind(), kind, "{error}");
        assert!(error.to_string().contains(text), "{error}");
        assert!(!format!("{error:?}").contains("stonith-enabled"), "it shows the CIB: {error:?}");
    }
}

#[test]
fn an_edge_triggered_loop_gets_every_version_in_order() {
    let (_node, mut cib, cluster) = start("poll");
    let mut watch = connected(&cluster);
    let (mut poll, mut ready) = (Poll::new().unwrap(), Events::with_capacity(1));
    let mut source = SourceFd(&watch.as_raw_fd());
    poll.registry().register(&mut source, Token(0), Interest::READABLE).unwrap();
    poll.poll(&mut ready, Some(Duration::ZERO)).unwrap();
    assert!(ready.is_empty(), "readable without an event");

    (0..50).for_each(|rack| set_rack(&mut cib, rack));
    let (mut seen, mut last) = (Vec::new(), None);
    while seen.len() < 50 {
        poll.poll(&mut ready, Some(LIMIT)).unwrap();
        assert!(!ready.is_empty(), "no wakeup after {seen:?}");
        while let Some(event) = watch.try_next() {
            let Event::Changed(update) = event else { panic!("{event:?}") };
            let [Change::Attribute { value, .. }] = &update.changes()[..] else {
                panic!("{update:?}")
            };
            seen.push(value.as_ref().unwrap().parse::<usize>().unwrap());
            last = Some(update.after);
        }
    }
    assert_eq!(seen, Vec::from_iter(0..50));
    assert_eq!(last.unwrap().cib().to_xml(), cib.query().unwrap().to_xml());
}

#[test]
fn a_reader_that_falls_behind_is_told_of_the_gap() {
    const COUNT: usize = 1_500;
    let (_node, mut cib, cluster) = start("behind");
    set_rack(&mut cib, 0);
    let mut watch = connected(&cluster);
    (1..=COUNT).for_each(|rack| set_rack(&mut cib, rack));
    let (mut last, mut gaps) = (0, 0);
    while last < COUNT {
        let (update, is_gap) = match watch.next_timeout(LIMIT).unwrap() {
            Event::Changed(update) => (update, false),
            Event::Resynced(update) => (update, true),
            Event::Disconnected(_) => continue,
            other => panic!("{other:?}"),
        };
        assert_eq!(rack(&update.before), Some(last));
        let next = rack(&update.after).unwrap();
        assert!(is_gap || next == last + 1, "{last} to {next} without a resync");
        (last, gaps) = (next, gaps + usize::from(is_gap));
    }
    assert!(gaps > 0, "the node did not drop the reader");
}

#[test]
fn wait_until_sees_a_state_that_lasts_one_version() {
    let (_node, mut cib, cluster) = start("brief");
    let mut racks = 1..=3;
    let found = cluster.wait_until(LIMIT, |status| {
        racks.by_ref().for_each(|rack| set_rack(&mut cib, rack));
        rack(status) == Some(2)
    });
    assert_eq!(rack(&found.unwrap()), Some(2));
}

#[test]
fn a_call_that_could_have_no_effect_is_an_error() {
    let (_node, _, cluster) = start("ineffective");
    assert_eq!(cluster.confirm_fenced("node9").unwrap_err().kind(), ErrorKind::NotFound);
    for result in [
        cluster.constrain(Constraint::ban("my_web", "node1").promoted_only()),
        cluster.set_attribute("node1", "#uname", "x", Lifetime::Permanent),
    ] {
        assert_eq!(result.unwrap_err().kind(), ErrorKind::InvalidInput);
    }
}

#[test]
fn clearing_a_clone_clears_its_members() {
    let (_node, _, cluster) = start("members");
    cluster.ban("disk", "node1").unwrap();
    assert_eq!(cluster.clear("shops").unwrap(), ["cli-ban-disk-on-node1"]);
}
