//! `/health/RESOURCE` behind HAProxy.

use cluster_lab::{FenceMode, Machine, Signal, UNPACKED};

use crate::bed::{Bed, Cluster};

/// Each node answers with its name on port 8000. Port 9000 leads to the primary of `s`.
const CONFIGURATION: &str = r#"
defaults
    mode http
    timeout connect 5s
    timeout client 10s
    timeout server 10s
frontend name
    bind :8000
    http-request return status 200 content-type text/plain string "$LAB_MACHINE"
listen primary
    bind :9000
    option httpchk /health/s?role=promoted
    default-server check port 7681 inter 200ms fall 1 rise 1
    timeout check 5s
    server node1 10.78.0.1:8000
    server node2 10.78.0.2:8000
    server node3 10.78.0.3:8000
"#;

pub fn serve_health(node: &Machine) {
    node.spawn("page", "node-daemon page --health-only --listen 0.0.0.0:7681");
}

fn get(node: &Machine, address: &str) -> String {
    node.sh(&format!("curl --silent --max-time 20 --noproxy '*' 'http://{address}'")).stdout
}

pub fn is(node: &Machine, resource: &str, answer: &str) -> bool {
    get(node, &format!("127.0.0.1:7681/health/{resource}")).trim() == answer
}

fn primary(cluster: &Cluster) -> String {
    let status = cluster.settled_with("s is promoted", |status| status.promoted("s").len() == 1);
    status.promoted("s")[0].to_owned()
}

#[test]
#[ignore = "needs root, curl and HAProxy"]
fn haproxy_follows_the_primary_and_a_node_without_contact_is_down() {
    let cluster = Bed::three().settled();
    for node in cluster.nodes() {
        node.write("/etc/haproxy.cfg", CONFIGURATION);
        node.spawn("haproxy", &format!("{UNPACKED}/haproxy -db -f /etc/haproxy.cfg"));
        serve_health(&node);
    }
    let first = primary(&cluster);
    let (old, client) = (cluster.machine(&first), cluster.machine(&cluster.other_than(&[&first])));
    let leads_to = |name: &str| (0..3).all(|_| get(&client, "127.0.0.1:9000") == name);
    cluster.wait("clients reach the primary", || leads_to(&first));
    cluster.wait("each node reports its own resources", || {
        cluster.nodes().iter().all(|node| {
            is(node, "s-clone", "up")
                && is(node, "d", if node.name() == "node2" { "up" } else { "down" })
        })
    });

    for (change, answer) in [("-U 100", "up"), ("-U 101", "down"), ("-U 0", "up"), ("-D", "down")] {
        client.run(&format!("attrd_updater -n lag {change}"));
        cluster.wait("the answer follows the attribute", || {
            is(&client, "s?role=unpromoted&attribute=lag&max=100", answer)
        });
    }

    // With `freeze` the resources keep running without quorum.
    cluster.run("crm_attribute --name no-quorum-policy --update freeze");
    cluster.until_read("no-quorum-policy", "freeze");
    cluster.fencing(FenceMode::Waits);
    cluster.cable(&first, false);
    cluster.wait("the node without quorum is down", || is(&old, "s", "down"));
    assert!(!cluster.services(&first).is_empty());
    cluster.wait("HAProxy has no server", || get(&client, "127.0.0.1:9000").contains("503"));
    cluster.fencing(FenceMode::Works);
    cluster.wait("it is fenced", || cluster.fenced().contains(&first));
    let second = primary(&cluster);
    assert_ne!(second, first);
    cluster.wait("clients reach the new primary", || leads_to(&second));

    // The CIB of a node whose messaging hangs still shows its resources.
    let hung = cluster.machine(&second);
    cluster.signal(&second, "messaging", Signal::STOP);
    cluster.wait("the node that hangs is down", || is(&hung, "s", "down"));
}
