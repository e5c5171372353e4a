//! Connections to a node that runs in a thread.

#[path = "../../../subsystems/tests/clients_under_load/node.rs"]
#[allow(dead_code)] // other tests need more of it
mod node;
mod typed;

use std::time::Duration;

use cib_model::Document;
use cib_model::operation::Operation;
use cluster_client::cib::{Call, Changes, Cib, CibError};
use cluster_client::controller::Controller;
use cluster_client::supervisor::Supervisor;
use node::Node;

#[test]
fn what_one_program_writes_another_hears_of_and_a_third_reads() {
    let node = Node::start("cib-client");
    let mut changes = Changes::subscribe(&node.place(), "listener").unwrap();
    let mut writer = Cib::connect(&node.place(), "writer").unwrap();
    let data = Document::parse("<node id='1' uname='node1'/>").ok();
    let create = Call { section: Some("nodes"), data, ..Call::default() };
    writer.call(Operation::Create, &create).unwrap();
    assert!(changes.next(Duration::from_secs(60)).unwrap().contains("uname=\"node1\""));
    let read = Cib::connect(&node.place(), "reader").unwrap().query().unwrap();
    assert!(read.root().descendants().any(|element| element.attribute("uname") == Some("node1")));
    let again = writer.call(Operation::Create, &create);
    assert!(matches!(again, Err(CibError::Refused { code: -17, .. })), "{again:?}");
}

#[test]
fn the_controller_knows_who_leads_and_the_supervisor_what_runs() {
    let node = Node::start("controller-client");
    let mut controller = Controller::connect(&node.place(), "test").unwrap();
    assert_eq!(controller.dc().unwrap().as_deref(), Some("node1"));
    assert_eq!(controller.name_of(None).unwrap().as_deref(), Some("node1"));
    let mut supervisor = Supervisor::connect(&node.place(), "test").unwrap();
    assert_eq!(supervisor.state().unwrap().0, "running");
}
