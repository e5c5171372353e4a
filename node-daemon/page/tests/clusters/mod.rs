//! Clusters for the tests, shared by them.
#![allow(dead_code, missing_docs)] // Each test uses a part of it.
#![allow(clippy::disallowed_methods, reason = "the fixtures come from policy-engine alone")]

pub mod live;

use cib_model::{DateTime, Document};
use cluster_page::{Access, Board, Server};
use cluster_policy::{Context, Policy};
use policy_engine::forecast::{Assumptions, Event, Options, unsettled};
use policy_engine::simulate::Bounds;
use std::fmt::Write;
use std::net::SocketAddr;
use std::sync::Arc;
use std::thread;

/// Digests of what an operation of a resource without parameters is given, as the history records them.
const DIGESTS: [&str; 2] = ["f2317cad3d54cec5d7d7aa7d0bf35cf8", "4811cef7f7f94e3a35a70be7916cb2fd"];

pub fn now() -> DateTime {
    DateTime::from_epoch(1_798_000_000, 0)
}

/// A resource with a monitor every ten seconds.
pub fn primitive(id: &str) -> String {
    format!(
        "<primitive id='{id}' class='ocf' provider='pacemaker' type='Dummy'><operations>
         <op id='{id}-monitor' name='monitor' interval='10s'/></operations></primitive>"
    )
}

/// The same, or its history, as a fence device.
pub fn as_device(resource: &str) -> String {
    resource.replace(
        "class='ocf' provider='pacemaker' type='Dummy'",
        "class='stonith' type='fence_dummy'",
    )
}

/// The history of a resource that was started, and then found with this exit code.
pub fn history(resource: &str, found: u8) -> String {
    let operation = |id: &str, task: &str, interval: u32, rc: u8, call: usize| {
        let (digest, reason) = (DIGESTS[call - 1], if rc == 0 { "" } else { "no process" });
        format!(
            "<lrm_rsc_op id='{resource}_{id}' operation='{task}' operation_key='{resource}_{task}_{interval}'
             interval='{interval}' call-id='{call}' rc-code='{rc}' op-status='0' op-digest='{digest}'
             exit-reason='{reason}' transition-key='1:1:0:x' transition-magic='0:{rc};1:1:0:x'
             crm_feature_set='3.20.5' last-rc-change='1797000000'/>"
        )
    };
    format!(
        "<lrm_resource id='{resource}' class='ocf' provider='pacemaker' type='Dummy'>{}{}</lrm_resource>",
        operation("last_0", "start", 0, 0, 1),
        operation("monitor_10000", "monitor", 10_000, found, 2)
    )
}

/// The history of a resource that was looked for and not found.
pub fn absent(resource: &str) -> String {
    let started = history(resource, 0);
    let (start, _) = started.split_once("<lrm_rsc_op id='").expect("it has operations");
    let digest = DIGESTS[0];
    format!(
        "{start}<lrm_rsc_op id='{resource}_last_0' operation='monitor' operation_key='{resource}_monitor_0'
         interval='0' call-id='1' rc-code='7' op-status='0' op-digest='{digest}' transition-key='1:1:7:x'
         transition-magic='0:7;1:1:7:x' crm_feature_set='3.20.5' last-rc-change='1797000000'/></lrm_resource>"
    )
}

/// A cluster of nodes that are online, each with its history.
pub fn cluster(nodes: &[(&str, String)], resources: &str, constraints: &str) -> Document {
    let (mut configured, mut states) = (String::new(), String::new());
    for (number, (name, history)) in nodes.iter().enumerate() {
        let id = number + 1;
        let _ = write!(configured, "<node id='{id}' uname='{name}'/>");
        let _ = write!(
            states,
            "<node_state id='{id}' uname='{name}' in_ccm='true' crmd='online' join='member' expected='member'>
             <lrm id='{id}'><lrm_resources>{history}</lrm_resources></lrm></node_state>"
        );
    }
    let fence = as_device(&primitive("fence"));
    let text = format!(
        "<cib validate-with='pacemaker-4.0' admin_epoch='0' epoch='7' num_updates='1' have-quorum='1' dc-uuid='1'>
         <configuration><crm_config><cluster_property_set id='o'><nvpair id='o1' name='cluster-name' value='shop'/>
         </cluster_property_set></crm_config><nodes>{configured}</nodes>
         <resources>{fence}{resources}</resources>
         <constraints>{constraints}</constraints></configuration><status>{states}</status></cib>"
    );
    Document::parse(&text).expect("a fixture is XML")
}

/// Three nodes; `web` runs on `anna`, `db` on `bert`; `web` likes `anna`.
pub fn shop() -> Document {
    shop_with(0)
}

/// The same; the monitor of `web` ended with this exit code.
pub fn shop_with(found: u8) -> Document {
    let fence = history("fence", 0).replace(
        "class='ocf' provider='pacemaker' type='Dummy'",
        "class='stonith' type='fence_dummy'",
    );
    let nodes = [
        ("anna", history("web", found) + &fence),
        ("bert", history("db", 0)),
        ("cleo", String::new()),
    ];
    let location = "<rsc_location id='web-likes-anna' rsc='web' node='anna' score='100'/>";
    cluster(&nodes, &(primitive("web") + &primitive("db")), location)
}

/// Three nodes with a promotable database, a group, constraints, and two secrets, both `xyzzy`.
pub const STORE: &str = include_str!("store.toml");
/// Three nodes with two bundles.
pub const BUNDLES: &str = include_str!("bundles.toml");

/// The cluster of a policy file, with everything started.
pub fn at_rest(policy: &str) -> Document {
    let policy = Policy::parse(policy.as_bytes()).expect("a valid policy");
    policy.at_rest(&Context::at(now())).expect("a cluster")
}

/// A cluster that has lost a node, after so many transitions.
pub fn without(cib: &Document, node: &str, transitions: usize) -> Document {
    let bounds = Bounds { transitions, ..Bounds::default() };
    let start = unsettled(cib, now(), &Assumptions::default()).unwrap();
    let start = start.with_options(Options { bounds, ..Options::default() });
    start.step(&[Event::NodeFails(node.to_owned())]).unwrap().cib().clone()
}

/// Serves a board on a free port of loopback until the test ends.
pub fn serve(board: Arc<Board>, access: Access) -> SocketAddr {
    let any = "127.0.0.1:0".parse().expect("an address");
    let server = Server::bind(any, access, board).expect("a free port");
    let address = server.address();
    thread::spawn(move || server.run());
    address
}
