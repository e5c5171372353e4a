//! Policies with version numbers.

use cluster_lab::TIMEOUT;
use cluster_node::{Event, Node};

use crate::bed::{Bed, NAMES, await_on, policy_event, writer};

fn policy(table: u32) -> String {
    writer(&format!("params.table = {table}"))
}

fn start(bed: &Bed, name: &str, version: u32) -> Node {
    bed.builder(name).policy(policy(version)).policy_version(version).start().unwrap()
}

fn has_table(node: &Node, table: u32) -> bool {
    node.client()
        .status()
        .unwrap()
        .cib()
        .to_xml()
        .contains(&format!(r#"name="table" value="{table}""#))
}

#[test]
fn a_version_takes_effect_with_the_last_node_and_overwrites_no_change() {
    let bed = Bed::new(3);
    let mut nodes = Vec::from_iter(NAMES[..2].iter().map(|name| start(&bed, name, 1)));
    assert_eq!(policy_event(&nodes[0]), Event::PolicyInEffect);
    nodes.push(start(&bed, "cleo", 1));
    assert_eq!(policy_event(&nodes[2]), Event::PolicyInEffect);
    nodes[0].client().set_standby("cleo", true).unwrap();
    let restart = |nodes: &mut [Node], at: usize, version| {
        nodes[at].shutdown(TIMEOUT).unwrap();
        nodes[at] = start(&bed, NAMES[at], version);
        nodes[at]
            .client()
            .wait_until(TIMEOUT, |status| {
                status.dc().is_some() && status.nodes().iter().all(|it| it.is_online())
            })
            .unwrap();
    };
    for at in 0..3 {
        assert!(has_table(&nodes[at], 1));
        restart(&mut nodes, at, 2);
    }
    nodes.iter().for_each(|node| assert_eq!(policy_event(node), Event::PolicyInEffect));
    assert!(
        has_table(&nodes[0], 2)
            && await_on(&nodes[0], "writer", "anna").node("cleo").unwrap().standby
    );

    restart(&mut nodes, 2, 1);
    assert!(policy_event(&nodes[2]).to_string().contains("the cluster has version 2"));
    nodes[0].apply(policy(7), TIMEOUT).unwrap();
    (0..3).for_each(|at| restart(&mut nodes, at, 3));
    assert!(policy_event(&nodes[2]).to_string().contains("has changed since version 2"));
    assert!(has_table(&nodes[0], 7));
    nodes[0].apply(policy(3), TIMEOUT).unwrap();
    assert!(nodes[2].events().any(|event| event == Event::PolicyInEffect));
}
