//! A daemon whose scheduler keeps asking for a second start, with real members and agents.
#![allow(deprecated)]

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::time::{Duration, Instant};

use cib_model::{Document, status};
use cluster_failover::{Agents, SharedCib, now};
use cluster_member::Cluster;
use lrm::driver::{AgentPaths, DriverConfig};
use policy_engine::{Options, plan};

const CIB: &str = "<cib validate-with='pacemaker-4.0' admin_epoch='0' epoch='1' num_updates='0'><configuration>\
    <crm_config><cluster_property_set id='s'><nvpair id='f' name='fencing-enabled' value='false'/>\
    </cluster_property_set></crm_config><nodes><node id='1' uname='node1'/><node id='2' uname='node2'/></nodes>\
    <resources><primitive id='r' class='ocf' provider='test' type='File'/></resources><constraints>\
    <rsc_location id='l' rsc='r' node='node1' score='1'/></constraints></configuration><status/></cib>";

const AGENT: &str = r#"#!/bin/sh
case $1 in
start) : > "$HA_RSCTMP/active" ;;
stop) rm -f "$HA_RSCTMP/active" ;;
monitor) [ -e "$HA_RSCTMP/active" ] || exit 7 ;;
esac
"#;

fn start(directory: &Path) -> [(SharedCib, Agents); 2] {
    let agent = directory.join("resource.d/test/File");
    fs::create_dir_all(agent.parent().unwrap()).unwrap();
    fs::write(&agent, AGENT).unwrap();
    fs::set_permissions(&agent, fs::Permissions::from_mode(0o755)).unwrap();
    // Both members share a thread, which a busy host may stall.
    let mut cluster = Cluster::new(&[7; 128]).token(Duration::from_secs(10));
    for id in 1..=2 {
        cluster = cluster.node(id, ([127, 0, 0, 1], cluster_lab::reserve_port()).into());
    }
    [1, 2].map(|me| {
        let own = directory.join(me.to_string());
        let cib = SharedCib::start(&cluster, me, &own, Document::parse(CIB).unwrap()).unwrap();
        let config = DriverConfig {
            paths: AgentPaths::below(directory.into()),
            environment: vec![("HA_RSCTMP".to_owned(), Some(own.into()))],
            ..DriverConfig::default()
        };
        let agents = Agents::new(&cib, config).unwrap();
        (cib, agents)
    })
}

#[test]
fn second_starts_are_refused_once_a_second_until_the_holder_has_stopped() {
    let directory = tempfile::tempdir().unwrap();
    let mut nodes = start(directory.path());
    let active = |node: &str| directory.path().join(node).join("active");
    let deadline = Instant::now() + Duration::from_secs(60);
    let mut wrong_plans = Vec::new();
    while !active("2").exists() {
        assert!(Instant::now() < deadline, "stuck after {} wrong plans", wrong_plans.len());
        for (cib, agents) in &mut nodes {
            cib.turn().unwrap();
            agents.turn().unwrap();
            while let Some(order) = cib.next_order() {
                agents.begin(order).unwrap();
            }
            while let Some(report) = agents.next_report() {
                cib.report(report).unwrap();
            }
            if !cib.wants_plan() {
                continue;
            }
            let mut input = cib.document().clone();
            if active("1").exists() && wrong_plans.len() == 3 {
                // The history on node 1 is gone, so only a probe can release its claim.
                fs::remove_file(active("1")).unwrap();
            } else if active("1").exists() {
                wrong_plans.push(Instant::now());
                status::node_was_fenced(&mut input, "1", "node1");
            }
            if !wrong_plans.is_empty() {
                let location = input.elements().find(|one| one.name() == "rsc_location");
                input.set_attribute(location.unwrap().id(), "node", "node2");
            }
            cib.carry_out(plan(&input, now(), &Options::default()).transition).unwrap();
        }
        std::thread::sleep(Duration::from_millis(2));
    }
    assert!(!active("1").exists(), "the resource runs twice");
    assert!(wrong_plans[2] - wrong_plans[0] >= Duration::from_secs(2), "{wrong_plans:?}");
}
