//! `why` after eight real incidents in one cluster. `WHY_OUTPUT=DIR` saves each one's logs and output in `DIR/NAME`.

use std::collections::BTreeMap;
use std::fs;
use std::path::PathBuf;

use cluster_lab::cib::pairs;
use cluster_lab::{Fault, FenceMode};
use serde_json::{Value, json};

use crate::bed::{Bed, Cluster};

const NODES: [&str; 3] = ["node1", "node2", "node3"];
const SECRET: &str = "xyzzy-plugh";

struct Drill {
    cluster: Cluster,
    /// How much of each node's log belongs to earlier incidents.
    logged: BTreeMap<&'static str, usize>,
}

/// The output of `why` on a node.
pub fn why(cluster: &Cluster, on: &str, arguments: &str) -> String {
    cluster.machine(on).run(&format!("node-daemon why {arguments}"))
}

fn parsed(text: &str) -> Value {
    serde_json::from_str(text).unwrap()
}

/// Whether a JSON value has all the fields of a pattern.
fn fits(value: &Value, pattern: &Value) -> bool {
    match pattern {
        Value::Object(fields) => fields.iter().all(|(name, field)| fits(&value[name], field)),
        Value::Array(items) => {
            items.iter().enumerate().all(|(index, item)| fits(&value[index], item))
        }
        _ => value == pattern,
    }
}

impl Drill {
    /// Three nodes with two links each, and a resource `d` that stays where it is.
    fn new() -> Drill {
        let meta = pairs("d", &[("resource-stickiness", "100")]);
        let meta = format!("<meta_attributes id=\"d-m\">{meta}</meta_attributes>");
        let mut bed = Bed::three().token(3000);
        bed.resources = Some((Bed::service("d", &meta, 1), String::new()));
        bed.setup.links = 2;
        for n in 1..=3 {
            bed = bed.corosync(&format!("nodelist.node#{n}.ring1_addr"), format!("10.78.1.{n}"));
        }
        let cluster = bed.dark();
        for node in cluster.nodes() {
            // A change of an undeclared parameter would only reload the agent.
            node.run(r#"sed -i 's/"port"/"password"/' /usr/lib/ocf/resource.d/lab/Service"#);
        }
        Drill { cluster: cluster.started_up(), logged: BTreeMap::new() }
    }

    /// Waits until `why` names a cause, with all outages over or not.
    fn expect(&self, subject: &str, cause: &Value, is_over: bool) -> Value {
        let mut last = Value::Null;
        self.cluster.wait(&format!("why {subject} names {cause}"), || {
            let report = parsed(&why(
                &self.cluster,
                &self.cluster.other_than(&[]),
                &format!("{subject} --json"),
            ));
            if report["incidents"][0]["summary"] != last["incidents"][0]["summary"] {
                eprintln!("why {subject}: {}", report["incidents"][0]["summary"]);
            }
            last = report;
            let incident = &last["incidents"][0];
            let mut outages = incident["outages"].as_array().into_iter().flatten();
            fits(&incident["cause"], cause)
                && outages.all(|outage| outage["duration_ms"].is_u64()) == is_over
        });
        last
    }

    fn conclude(&mut self, incident: &str, subject: &str, cause: &Value) {
        self.cluster.settle();
        let report = self.expect(subject, cause, true);
        assert_eq!(report["missing"], json!([]));
        assert_ne!(report["incidents"][0]["outages"], json!([]));
        let text = why(&self.cluster, "node1", subject);
        assert!(text.contains(report["incidents"][0]["summary"].as_str().unwrap()), "{text}");
        self.save(incident, "why.txt", &format!("$ node-daemon why {subject}\n{text}"));
        self.save(incident, "why.json", &format!("{report:#}\n"));
        for node in NODES {
            let log = fs::read(self.cluster.daemon(node).log_file()).unwrap();
            let earlier = self.logged.insert(node, log.len()).unwrap_or(0);
            self.save(incident, &format!("{node}.log"), &String::from_utf8_lossy(&log[earlier..]));
        }
        self.cluster.mark();
    }

    fn save(&self, incident: &str, file: &str, text: &str) {
        if let Some(root) = std::env::var_os("WHY_OUTPUT") {
            let folder = PathBuf::from(root).join(incident);
            fs::create_dir_all(&folder).unwrap();
            fs::write(folder.join(file), text).unwrap();
        }
    }

    fn stored(&self, node: &str, stream: &str) -> String {
        let events = self.cluster.machine(node).host_path("/var/lib/understudy/events");
        fs::read_to_string(events.join(stream)).unwrap_or_default()
    }

    /// Holds the fencing of a node back until `fault` has been noticed by the others and `meanwhile` has run, and then
    /// until the node has recorded an event.
    fn fence_after(&self, node: &str, event: &str, fault: impl FnOnce(), meanwhile: impl FnOnce()) {
        let earlier = self.stored(node, "incidents").len();
        self.cluster.fencing(FenceMode::Waits);
        fault();
        self.cluster.wait("the fence agent runs", || self.cluster.fence_device().has_pending());
        meanwhile();
        self.cluster.wait(event, || self.stored(node, "incidents")[earlier..].contains(event));
        self.cluster.fencing(FenceMode::Works);
        self.fail_over(node);
    }

    fn fail_over(&self, node: &str) {
        self.cluster.started(|on| on != node);
        self.cluster.wait("the node is off", || self.cluster.nodes().len() == 2);
    }

    fn failed_monitor(&mut self) {
        let node = self.cluster.place();
        self.cluster.kill_service("d", &node);
        let cause = json!({"type": "operation_failed", "node": node, "action": "monitor", "failure": {"exit": 7}});
        self.conclude("failed-monitor", "d", &cause);
    }

    fn configuration_change(&mut self) {
        self.cluster.machine("node3").run(&format!("crm_resource -r d -p password -v {SECRET}"));
        let edits = json!([{"detail": "password"}]);
        let cause = json!({"type": "configuration", "client": "crm_resource", "origin": "node3", "edits": edits});
        self.conclude("configuration-change", "d", &cause);
    }

    fn ban(&mut self) {
        let node = self.cluster.place();
        self.cluster.run(&format!("crm_resource --ban -r d -N {node}"));
        let cause =
            json!({"type": "configuration", "edits": [{"id": format!("cli-ban-d-on-{node}")}]});
        self.conclude("ban", "d", &cause);
        self.cluster.run("crm_resource --clear -r d");
    }

    fn dead_link(&mut self) {
        // A link that has never been up cannot go down.
        let is_up = |node: &str, peer: &str| {
            node == peer
                || self
                    .stored(node, "incidents")
                    .contains(&format!(r#""peer":"{peer}","link":1,"up":true"#))
        };
        self.cluster.wait("all links are up", || {
            NODES.iter().all(|node| NODES.iter().all(|peer| is_up(node, peer)))
        });
        self.cluster.machine("node3").filter("iifname eth1 drop");
        let cause = json!({"type": "link_down", "link": 1, "between": [["node1", "node3"], ["node2", "node3"]]});
        self.expect("node3", &cause, false);
        self.cluster.machine("node3").filter("");
        self.conclude("dead-link", "node3", &cause);
    }

    fn failed_stop(&mut self) {
        let node = self.cluster.place();
        let stop = format!("d.stop@{node}");
        self.cluster.agents().inject(&stop, Fault::Exit(1));
        self.cluster.run(&format!("crm_resource --ban -r d -N {node}"));
        self.fail_over(&node);
        self.cluster.agents().clear(&stop);
        self.cluster.start(&node);
        self.conclude(
            "failed-stop",
            &node,
            &json!({"type": "operation_failed", "node": node, "action": "stop"}),
        );
        self.cluster.run("crm_resource --clear -r d");
    }

    fn power_loss(&mut self) {
        let node = self.cluster.place();
        // A host without power does not answer with "port unreachable", as the namespace of killed processes would.
        self.cluster.machine(&node).set_paused(true);
        self.cluster.cable(&node, false);
        self.cluster.kill(&node);
        self.fail_over(&node);
        self.cluster.settle();
        let report = self.expect("d", &json!({"type": "silent", "node": node}), false);
        assert_eq!(report["missing"], json!([{"node": node, "reason": "not_a_member"}]));
        let outages = report["incidents"][0]["outages"].as_array().unwrap();
        let recovered = json!({"resource": "d", "recovered_on": self.cluster.place()});
        assert!(outages.iter().any(|outage| fits(outage, &recovered)), "{report}");
        self.save(
            "power-loss",
            "why-while-down.txt",
            &why(&self.cluster, &self.cluster.other_than(&[]), "d"),
        );
        self.cluster.start(&node);
        self.conclude("power-loss", "d", &json!({"type": "halted", "node": node}));
    }

    fn stall(&mut self) {
        let name = self.cluster.place();
        let node = self.cluster.machine(&name);
        let pause = || node.set_paused(true);
        // If it rejoined, fencing could kill it while the ring forms, and split the others: a second incident.
        let resume = || {
            self.cluster.cable(&name, false);
            node.set_paused(false);
        };
        self.fence_after(&name, r#""type":"stalled""#, pause, resume);
        self.cluster.start(&name);
        self.conclude("stall", "d", &json!({"type": "stalled", "node": name, "token_ms": 3000}));
    }

    fn partition(&mut self) {
        let node = self.cluster.place();
        self.fence_after(&node, r#""quorate":false"#, || self.cluster.cable(&node, false), || ());
        self.cluster.start(&node);
        self.conclude("partition", "d", &json!({"type": "partition", "node": node}));
    }

    /// The records in a `crm_report` tell the same, and hold no secret.
    fn report(&self) {
        let folder = self.cluster.folder();
        let report = folder.join("report");
        fs::create_dir(&report).unwrap();
        for node in NODES {
            let part = folder.join(format!("part-{node}"));
            let line = format!("crm_report -f 2020-01-01 -S -d {}", part.display());
            self.cluster.machine(node).run(&line);
            fs::rename(part.join(node), report.join(node)).unwrap();
            let stored = self.stored(node, "routine") + &self.stored(node, "incidents");
            assert!(stored.contains("password") && !stored.contains(SECRET), "{stored}");
        }
        let causes = |text: String| -> Vec<Value> {
            parsed(&text)["incidents"]
                .as_array()
                .unwrap()
                .iter()
                .map(|it| it["cause"].clone())
                .collect()
        };
        let offline = causes(
            self.cluster
                .run(&format!("node-daemon why d -n 7 --json --report {}", report.display())),
        );
        assert_eq!(offline.len(), 7);
        assert_eq!(offline, causes(why(&self.cluster, "node1", "d -n 7 --json")));
    }
}

#[test]
#[ignore = "needs root, for namespaces; a minute of real time"]
fn why_names_the_cause_of_eight_incidents() {
    let mut drill = Drill::new();
    drill.failed_monitor();
    drill.configuration_change();
    drill.ban();
    drill.dead_link();
    drill.failed_stop();
    drill.power_loss();
    drill.stall();
    drill.partition();
    drill.report();
    drill.cluster.finish();
}
