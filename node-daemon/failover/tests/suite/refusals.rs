//! Configurations that cannot work are refused at the start, by name.
#![allow(deprecated)]

use std::time::Duration;

use cib_model::Document;
use cluster_failover::{Agents, SharedCib};
use cluster_member::Cluster;
use lrm::driver::{Driver, DriverConfig};
use quorum::device::net::{EmbeddedDevice, NetSettings};

#[test]
fn a_cib_that_cannot_work_is_refused() {
    let watchdog = "<crm_config><cluster_property_set id='s'>\
        <nvpair id='w' name='fencing-watchdog-timeout' value='10'/></cluster_property_set></crm_config>";
    for (old, new, expected) in [
        (r#"id="3""#, r#"id="4""#, "node3 has id 4"),
        (r#"<node id="3" uname="node3"/>"#, "", "node 3 is missing"),
        ("<constraints/>", "<constraints><wish/></constraints>", "wish"),
        (
            r#""understudy" type="Service""#,
            r#""pacemaker" type="remote""#,
            "greeter needs remote nodes",
        ),
        ("<crm_config/>", watchdog, "watchdog fencing needs node-daemon"),
    ] {
        let mut cluster = Cluster::new(&[7; 128]);
        for id in 1..=3 {
            cluster = cluster.node(id, ([127, 0, 0, 1], cluster_lab::reserve_port()).into());
        }
        let directory = tempfile::tempdir().unwrap();
        let cib = Document::parse(&include_str!("../../examples/failover.xml").replace(old, new))
            .unwrap();
        let started = SharedCib::start(&cluster, 1, directory.path(), cib);
        let error =
            started.and_then(|cib| Agents::new(&cib, DriverConfig::default())).err().unwrap();
        assert!(error.to_string().contains(expected), "{error}");
    }
}

#[test]
fn an_executor_without_a_queue_is_refused() {
    let mut config = DriverConfig::default();
    config.executor.max_queue = 0;
    assert!(Driver::new(config).err().unwrap().to_string().contains("max_queue is 0"));
}

#[test]
fn a_quorum_device_of_an_unlisted_node_is_refused() {
    let [me, other] = ["1", "2"].map(|id| id.parse().unwrap());
    let settings = NetSettings::new(me, "lab", vec![other], "127.0.0.1", Duration::from_secs(10));
    assert!(EmbeddedDevice::new(settings, drop).err().unwrap().to_string().contains("nodelist"));
}

#[test]
fn two_fence_devices_of_one_id_are_refused() {
    let device = fencing::device::DeviceDefinition {
        id: fencing::name::DeviceId::new("power").unwrap(),
        agent: fencing::name::AgentName::new("fence_pidfile").unwrap(),
        parameters: fencing::secret::Parameters::new(),
        provides_unfencing: false,
    };
    let twice = fencing::fencer::Configuration { devices: vec![device; 2], ..Default::default() };
    assert_eq!(twice.check().unwrap_err().to_string(), "fence device power is configured twice");
}
