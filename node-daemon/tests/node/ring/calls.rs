//! Calls between running nodes.

use std::time::Duration;

use cluster_messaging::calls::{CallError, MAX_PAYLOAD, Request, socket};

use crate::bed::{Bed, text};

#[test]
#[ignore = "waits for real nodes to join"]
fn a_member_answers_calls_and_every_other_case_has_its_error() {
    let bed = Bed::new();
    (1..=3).for_each(|n| bed.configure(n, 3, 7, ""));
    let call = |node: &str, payload: &str| {
        let timeout = Duration::from_secs(120);
        let request = Request { node: node.to_owned(), timeout, payload: payload.into() };
        socket::call(&bed.home(1).join("state"), &request).map(|output| text(&output))
    };
    assert_eq!(call("node2", "version\nnull"), Err(CallError::NoLocalNode));

    let _nodes = [bed.start_with(1, &["--messaging-only"]), bed.start_with(2, &[])];
    bed.until("two members", || bed.is(1, 2, 3));
    let version = format!("\n{{\"Answer\":\"{}\"}}", env!("CARGO_PKG_VERSION"));
    for node in ["node1", "node2"] {
        assert_eq!(call(node, "version\nnull").as_ref(), Ok(&version));
    }
    let largest = format!("version\nnull{}", " ".repeat(MAX_PAYLOAD - 12));
    assert_eq!(call("node2", &largest), Ok(version));
    assert_eq!(call("node2", &format!("{largest} ")), Err(CallError::TooLarge));
    assert_eq!(call("node2", "newer\nnull").as_deref(), Ok("\n\"UnknownCall\""));
    assert!(matches!(call("node2", ""), Err(CallError::Failed(why)) if why.contains("status 1")));
    assert_eq!(call("node3", "version\nnull"), Err(CallError::NotAMember));
    assert_eq!(call("nobody", "version\nnull"), Err(CallError::UnknownNode));
}
