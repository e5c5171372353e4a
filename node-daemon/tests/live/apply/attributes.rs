//! Plans for resources that depend on the attributes of the real `attribute` and `ping` agents.

use super::{BASE, cluster, run};

#[test]
#[ignore = "needs root"]
fn a_dependent_stops_and_starts_as_planned() {
    let cluster = cluster();
    let policy = |ping: &str| {
        format!(
            "{BASE}resource.db = {{ agent = 'ocf:lab:Service', monitor = 5 }}
            resource.flag = {{ agent = 'ocf:pacemaker:attribute', params = {{ name = 'ready', state = '/run/flag' }}, prefers.node2 = 9 }}
            resource.pings = {{ clone = 'ping', meta.target-role = '{ping}' }}
            resource.ping = {{ agent = 'ocf:pacemaker:ping', params = {{ host_list = '127.0.0.1', attempts = 1, dampen = 3 }}, monitor = 5 }}
            location = [{{ resource = 'db', score = -inf, rule = 'ready != 1 or not defined pingd' }}]"
        )
    };
    for (ping, effect, places) in [
        ("Started", "start db on node2", &["node2"][..]),
        ("Stopped", "stop db on node2", &[]),
        ("Started", "start db on node2", &["node2"]),
    ] {
        let text = run(&cluster.machine("node1"), "apply --yes", &policy(ping)).unwrap();
        assert!(text.contains(effect), "{text}");
        assert_eq!(cluster.agents().places("db"), places, "{text}");
    }
}
