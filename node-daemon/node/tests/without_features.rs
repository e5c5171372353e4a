//! Has tests only in a build without default features: `.ci/long crates` makes one.
#![cfg(not(any(feature = "arbiter", feature = "https", feature = "remote")))]

use cib_model::Document;
use cib_model::operation::Operation;
use cluster_client::Place;
use cluster_client::cib::{Call, Cib};
use cluster_node::{Builder, Node};

#[test]
fn a_configuration_that_needs_a_feature_is_refused_by_its_name() {
    let directory = tempfile::tempdir().unwrap();
    let node = |name: &str| -> Builder {
        let port = cluster_lab::reserve_port();
        let peers = [("anna", format!("127.0.0.1:{port}")), ("bert", format!("127.0.0.2:{port}"))];
        Node::builder("anna", directory.path().join(name)).peers(peers).key([7; 128])
    };
    let check =
        "resource.web = { agent = 'ocf:rust:Web', meta.health-check = 'https://localhost/' }";
    for (builder, feature) in [
        (node("a").arbiter("127.0.0.3", "credentials.pem"), "`arbiter`"),
        (node("b").policy(check), "`https`"),
        (node("c").policy("resource.far.agent = 'ocf:pacemaker:remote'"), "`remote`"),
    ] {
        let error = builder.start().unwrap_err().to_string();
        assert!(error.contains(feature), "{error}");
    }

    let running = node("d").start().unwrap();
    let remote = "<resources><primitive id='far' class='ocf' provider='pacemaker' type='remote'/></resources>";
    let call = Call { data: Some(Document::parse(remote).unwrap()), ..Call::default() };
    let mut cib = Cib::connect(&Place::Directory(directory.path().join("d")), "test").unwrap();
    let error = cib.call(Operation::Modify, &call).unwrap_err().to_string();
    assert!(error.contains("`remote`"), "{error}");
    running.kill();
}
