//! `resource`, `node` and `maintenance`: what they announce is compared with the calls of the agents.

mod by_hand;
mod idle_sets;
mod interruption;
mod node;
mod outcomes;
mod pairs;
mod resource;

use cluster_lab::cib;
use serde_json::Value;

use crate::bed::{Bed, Cluster};

/// The group `shop` of `ip` and `d`, which slightly prefers node2; `app`, which starts after it and insists on node1; and
/// the promotable `s-clone`.
fn shop() -> Bed {
    let sticky = cib::set("meta_attributes", "shop", &[("resource-stickiness", "100")]);
    let [ip, d, app] = ["ip", "d", "app"].map(|id| Bed::service(id, "", 60));
    let resources = format!("<group id='shop'>{sticky}{ip}{d}</group>{app}{}", Bed::promotable());
    let constraints = "<rsc_location id='shop-home' rsc='shop' node='node2' score='10'/>\
        <rsc_location id='app-home' rsc='app' node='node1' score='500'/>\
        <rsc_location id='F-home' rsc='F' node='node1' score='500'/>\
        <rsc_order id='app-last' first='shop' then='app'/>";
    Bed {
        resources: Some((resources, constraints.to_owned())),
        ..Bed::of(2).corosync("quorum.two_node", 1)
    }
}

impl Cluster {
    /// Runs a command on the first node that is on. Returns its JSON, and the resulting calls other than monitors.
    #[track_caller]
    fn command(&self, line: &str, outcome: &str) -> (Value, Vec<String>) {
        let earlier = self.agents().calls().len();
        let result = self.nodes()[0].sh(&format!("node-daemon {line} --json --timeout 2m"));
        let calls = self.agents().calls().into_iter().skip(earlier);
        let calls = calls.filter(|it| it.action != "monitor").map(|it| {
            assert!(it.status.is_some(), "{line} returned during {it:?}");
            format!("{} {} {}", it.action, it.resource, it.node)
        });
        let json: Value = serde_json::from_str(&result.stdout).expect(&result.stderr);
        println!("{line}: {}", json["message"]);
        assert_eq!(json["outcome"], outcome, "{line}: {}", result.stderr);
        assert_eq!(result.status, Some(i32::from(!matches!(outcome, "reached" | "dry_run"))));
        (json, calls.collect())
    }

    /// The command succeeds with exactly the calls that it announces. Returns them in the order in which they began.
    #[track_caller]
    fn does(&self, line: &str) -> Vec<String> {
        let (json, calls) = self.command(line, "reached");
        assert!(!json["message"].as_str().unwrap().contains("Not announced"), "{line}");
        let operations = json["forecast"]["operations"].as_array().unwrap().iter();
        let operations = operations
            .map(|it| ["action", "resource", "node"].map(|key| it[key].as_str().unwrap()));
        // The fence device and the connections to remote nodes have no mock agent.
        let announced = operations.filter(|[action, resource, _]| {
            !matches!(*action, "monitor" | "cancel")
                && *resource != "F"
                && !resource.starts_with("node")
        });
        let mut both = [Vec::from_iter(announced.map(|it| it.join(" "))), calls.clone()];
        both.iter_mut().for_each(|it| it.sort());
        assert_eq!(both[0], both[1], "{line}: announced, and called");
        calls
    }

    /// As [`Cluster::does`], after a dry run and before a repeat, which both change nothing.
    #[track_caller]
    fn does_once(&self, line: &str) -> Vec<String> {
        self.changes_nothing(&format!("{line} --dry-run"), "dry_run", "");
        let calls = self.does(line);
        self.changes_nothing(line, "reached", "");
        calls
    }

    #[track_caller]
    fn changes_nothing(&self, line: &str, outcome: &str, message: &str) {
        let before = self.configuration();
        let (json, calls) = self.command(line, outcome);
        assert!(json["message"].as_str().unwrap().contains(message), "{}", json["message"]);
        assert_eq!((calls, self.configuration()), (Vec::new(), before), "{line}");
    }

    #[track_caller]
    fn refuses(&self, line: &str, reason: &str) {
        self.changes_nothing(line, "refused", reason);
    }

    #[track_caller]
    fn fails(&self, line: &str, reason: &str) {
        let (json, _) = self.command(line, "failed");
        assert!(json["message"].as_str().unwrap().contains(reason), "{}", json["message"]);
    }

    /// Writes the cluster's policy, as changed by a `sed` script, to `/run/NAME.toml` on the first node.
    fn edit_policy(&self, name: &str, script: &str) {
        self.run(&format!("node-daemon export -L | sed '{script}' >/run/{name}.toml"));
    }

    fn configuration(&self) -> String {
        self.run("cibadmin -Q -o configuration | grep -v last-lrm-refresh")
    }
}
