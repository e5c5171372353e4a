//! `history`, on inputs that the simulator generates.

#![allow(clippy::disallowed_methods, reason = "the fixtures come from policy-engine alone")]

use std::fs;
use std::process::{Command, Output};

use cib_model::configuration::Configuration;
use cib_model::{DateTime, Document};
use policy_engine::forecast::{self, Assumptions, Options, settle, unsettled};
use policy_engine::simulate::{Bounds, Event};

const POLICY: &str = r#"
nodes = ["n1", "n2", "n3"]
resource-defaults = { resource-stickiness = 100 }
location = [
    { id = "site-home", resource = "site", node = "n1", score = 50 },
    { id = "fence-home", resource = "fence", node = "n3", score = 50 },
    { id = "db-home", resource = "db-clone", role = "promoted", node = "n1", score = 50 },
]
colocation = [{ id = "with-site", resource = "backup", with = "site" }]
[resource]
fence = { agent = "stonith:fence_dummy" }
site = { group = ["ip", "web"] }
ip = { agent = "ocf:heartbeat:Dummy", monitor = "10s", meta = { migration-threshold = 1 } }
web = { agent = "ocf:heartbeat:Dummy", monitor = "10s", meta = { migration-threshold = 1 }, params = { password = "hunter2", dsn = "private1" } }
backup = { agent = "ocf:heartbeat:Dummy" }
db = { agent = "ocf:heartbeat:Stateful" }
db-clone = { clone = "db", meta = { promotable = true } }
"#;

/// 2026-09-21 14:13:20 UTC.
const START: i64 = 1_790_000_000;

struct Cluster {
    cib: Document,
    time: i64,
    updates: u32,
    folder: tempfile::TempDir,
}

impl Cluster {
    fn new() -> Cluster {
        let cib =
            Configuration::from_toml(POLICY).unwrap().render(None, &|_| Ok(None)).unwrap().cib;
        let stable = settle(&cib, DateTime::from_epoch(START, 0), &Assumptions::default()).unwrap();
        let (cib, folder) = (stable.cib().clone(), tempfile::tempdir().unwrap());
        let mut cluster = Cluster { cib, time: START, updates: 0, folder };
        cluster.elect("n3");
        cluster
    }

    fn set(&mut self, name: &str, value: &str) -> &mut Self {
        self.cib.set_attribute(self.cib.root_id(), name, value);
        self
    }

    fn elect(&mut self, name: &str) -> &mut Self {
        let node = self.cib.elements().find(|it| it.attribute("uname") == Some(name));
        let id = node.unwrap().xml_id().unwrap().to_owned();
        self.set("dc-uuid", &id)
    }

    fn edit(&mut self, old: &str, new: &str) -> &mut Self {
        let text = self.cib.to_xml();
        assert!(text.contains(old), "{old} is not in {text}");
        self.cib = Document::parse(&text.replace(old, new)).unwrap();
        self
    }

    fn ban(&mut self, resource: &str) -> &mut Self {
        let ban = format!(
            "<constraints><rsc_location id='ban' rsc='{resource}' node='n1' score='-INFINITY'/>"
        );
        self.edit("<constraints>", &ban).set("update-user", "alice")
    }

    fn play(&mut self, events: &[Event], transitions: usize) -> &mut Self {
        let bounds = Bounds { transitions, ..Bounds::default() };
        let start =
            unsettled(&self.cib, DateTime::from_epoch(self.time, 0), &Assumptions::default());
        let start = start.unwrap().with_options(Options { bounds, ..Options::default() });
        let events = Vec::from_iter(events.iter().cloned().map(forecast::Event::Injected));
        self.cib = start.step(&events).unwrap().cib().clone();
        self
    }

    fn fail(&mut self, resource: &str) -> &mut Self {
        self.play(&[Event::Result(format!("{resource}_monitor_10000@n1=1"))], 0)
    }

    /// Saves an input a minute after the last one.
    fn save(&mut self, name: &str) -> &mut Self {
        (self.time, self.updates) = (self.time + 60, self.updates + 1);
        let (time, updates) = (self.time.to_string(), self.updates.to_string());
        self.set("execution-date", &time).set("num_updates", &updates);
        let path = self.folder.path().join(name);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, self.cib.to_xml()).unwrap();
        self
    }

    /// The inputs before an event, after it, and after the cluster's reaction.
    fn after(event: impl FnOnce(&mut Cluster) -> &mut Cluster) -> Cluster {
        let mut cluster = Cluster::new();
        event(cluster.save("pe-input-1")).save("pe-input-2").play(&[], 1).save("pe-input-3");
        cluster
    }

    fn run(&self, options: &[&str]) -> Output {
        let mut command = Command::new(env!("CARGO_BIN_EXE_understudy-policy"));
        command
            .env("TZ", "CET-1")
            .arg("history")
            .arg(self.folder.path())
            .args(options)
            .output()
            .unwrap()
    }

    fn history(&self, options: &[&str]) -> String {
        let output = self.run(options);
        assert!(output.status.success(), "{output:?}");
        String::from_utf8(output.stdout).unwrap()
    }

    #[track_caller]
    fn shows(&self, options: &[&str], present: &[&str], absent: &[&str]) {
        let text = self.history(options);
        let flat = Vec::from_iter(text.split([' ', '\n']).filter(|it| !it.is_empty())).join(" ");
        present.iter().for_each(|it| assert!(flat.contains(it), "no {it:?} in\n{text}"));
        absent.iter().for_each(|it| assert!(!flat.contains(it), "{it:?} in\n{text}"));
    }

    fn order(&self) -> Vec<String> {
        let json: serde_json::Value =
            serde_json::from_str(&self.history(&["--json", "--all"])).unwrap();
        let all = json["transitions"].as_array().unwrap().iter();
        all.map(|it| it["input"].as_str().unwrap().replace('\\', "/")).collect()
    }
}

#[test]
fn a_lost_node_explains_fencing_and_moves() {
    let cluster = Cluster::after(|it| it.play(&[Event::NodeFails("n1".into())], 0));
    let expected = [
        "2026-09-21 15:15:20 +01:00 DC n3 pe-input-2 changed n1: online → unclean",
        "fence n1 (reboot) because",
        "move web from n1 to n2 because n1 is unclean",
    ];
    cluster.shows(&[], &expected, &["outcome", "Pacemaker"]);
    cluster.shows(&["--resource", "site"], &expected, &["backup", "db"]);
    cluster.shows(&["--resource", "db-clone"], &["stop db on n1 because n1 is unclean"], &["web"]);
    cluster.shows(&["--node", "n3"], &["shown: 0 of 3"], &[]);
}

#[test]
fn lost_quorum_explains_stops_and_blocked_starts() {
    let cluster = Cluster::after(|it| it.set("have-quorum", "0"));
    let expected = [
        "quorum is lost",
        "stop ip on n1 because the partition has no quorum",
        "start ip on n1 (blocked) because the partition has no quorum",
    ];
    cluster.shows(&["-r", "ip"], &expected, &[]);
}

#[test]
fn the_reason_of_a_dependent_leads_to_the_root_cause() {
    for member in ["ip", "web"] {
        let failed =
            format!("monitor of {member} failed on n1 (rc=1), and it has failed too often");
        let follows = "move backup from n1 to n2 because it is colocated with site";
        Cluster::after(|it| it.fail(member)).shows(
            &["-r", "backup"],
            &[follows, &failed],
            &["move ip", "outcome"],
        );
        let banned = [follows, "constraint ban bans", "+ location.ban", "by alice"];
        Cluster::after(|it| it.ban(member)).shows(&["-r", "backup"], &banned, &["outcome"]);
    }
}

#[test]
fn a_failed_start_explains_the_ban() {
    let cluster = Cluster::after(|it| it.play(&[Event::Result("ip_start_0@n1=1".into())], 0));
    let reason =
        "start of ip failed on n1 (rc=1), and it is banned from n1 by a failed start or stop";
    cluster.shows(&["-r", "ip"], &[reason], &[]);
}

#[test]
fn the_next_input_shows_what_really_ran() {
    let mut cluster = Cluster::new();
    cluster.ban("site").save("pe-input-1");
    cluster.play(&[Event::Fails("web_stop_0@n1=1".into())], 1).save("pe-warn-0");
    let expected = [
        "outcome failed: stop web on n1 not done before the next transition:",
        "fence n1 (reboot) because web failed there",
        "unknown: the next input is not available",
    ];
    cluster.shows(&[], &expected, &[]);
    cluster.play(&[], 1).save("cib.xml").shows(&[], &expected[..2], &expected[2..]);
    let mut cluster = Cluster::new();
    cluster.save("pe-input-1").ban("site").play(&[], 1).save("pe-input-2");
    cluster.shows(
        &["-r", "ip"],
        &["not among these decisions: stop ip on n1, start ip on n2"],
        &[],
    );
}

#[test]
fn each_input_of_a_long_history_is_compared_with_both_neighbours() {
    let mut cluster = Cluster::new();
    cluster.save("pe-input-0");
    for number in 1..=40 {
        let [old, new] = [49 + number, 50 + number].map(|it| format!(r#"score="{it}""#));
        cluster.edit(&old, &new).save(&format!("pe-input-{number}"));
    }
    let json: serde_json::Value =
        serde_json::from_str(&cluster.history(&["--json", "--all"])).unwrap();
    let all = json["transitions"].as_array().unwrap();
    assert_eq!(cluster.order(), Vec::from_iter((0..=40).map(|it| format!("pe-input-{it}"))));
    assert!(all[1..].iter().all(|it| it["changes"].to_string().contains("site-home")), "{json}");
    assert!(all[..40].iter().all(|it| it["deviations"].is_array()), "{json}");
}

#[test]
fn gaps_and_damage_are_reported_and_not_compared_across() {
    let cluster = Cluster::after(|it| it.ban("site"));
    let path = cluster.folder.path().join("pe-input-2");
    fs::write(&path, "BZh9 damaged").unwrap();
    assert_eq!(cluster.order(), ["pe-input-1", "pe-input-2", "pe-input-3"]);
    cluster.shows(&["-r", "ip"], &["pe-input-2 note skipped", "+ location.ban"], &["outcome"]);
    fs::remove_file(path).unwrap();
    cluster.shows(&["-r", "fence"], &["inputs are missing since pe-input-1"], &[]);
    cluster.shows(&[], &["+ location.ban"], &["outcome"]);
}

#[test]
fn the_order_survives_wrapping_a_slow_clock_and_a_restart() {
    let names =
        ["n3/pe-input-3999", "n3/pe-warn-5", "n3/pe-input-0", "n2/pe-input-7", "n1/pe-input-2"];
    let mut cluster = Cluster::new();
    cluster.save(names[0]).save(names[1]).save(names[2]).time -= 600;
    cluster.elect("n2").save(names[3]);
    (cluster.time, cluster.updates) = (START + 600, 0);
    cluster.edit(":xxxxxxxx-", ":yyyyyyyy-").elect("n1").save(names[4]);
    assert_eq!(cluster.order(), names);
    cluster.shows(
        &[],
        &["goes back by 540 s", "n2 became the DC", "quiet transition"],
        &["missing"],
    );
}

#[test]
fn masked_passwords_cause_no_restart() {
    let mut cluster = Cluster::new();
    let version = "<crm_config><cluster_property_set id='v'><nvpair id='dc' name='dc-version' value='2.1.5-a3f44794f94'/></cluster_property_set></crm_config>";
    cluster
        .edit("<crm_config/>", version)
        .edit("hunter2", "****")
        .save("pe-input-1")
        .save("pe-input-2");
    cluster.shows(&[], &[], &["decided"]);
    assert_eq!(cluster.history(&["--all"]).matches("from Pacemaker 2.1.5").count(), 1);
}

#[test]
fn secrets_and_control_characters_are_not_printed() {
    let cluster = Cluster::after(|it| {
        it.fail("ip").edit("Simulated action result", "login with hunter2 refused");
        it.edit("hunter2\"", "hunter3\"")
            .edit("private1", "private2")
            .set("update-user", "eve\u{9b}2J")
    });
    let expected = ["login with **** refused", "~ resource.web.params.password", "eve?2J"];
    for options in [&[][..], &["--json"]] {
        cluster.shows(options, &expected, &["hunter", "private"]);
    }
}

#[test]
fn a_period_keeps_its_neighbours_and_mistakes_are_errors() {
    let cluster = Cluster::after(|it| it.ban("site"));
    let period = ["--since", "2026-09-21 15:15", "--until", "2026-09-21 16:15:20 +02:00", "--all"];
    cluster.shows(&period, &["+ location.ban", "shown: 1 of 3"], &["outcome"]);
    cluster.shows(&["--since", "2026-09-22"], &["shown: 0 of 3"], &[]);
    for (options, message) in [
        (["--resource", "bakup"], "did you mean backup?"),
        (["--node", "n4"], "n1, n2, n3"),
        (["--since", "yesterday"], "write a time such as"),
        (["--since=2026-09-22", "--until=2026-09-21"], "later than"),
    ] {
        let output = cluster.run(&options);
        assert!(!output.status.success() && output.stdout.is_empty(), "{output:?}");
        assert!(String::from_utf8_lossy(&output.stderr).contains(message), "{output:?}");
    }
}

#[test]
fn the_cause_is_the_event_of_this_transition() {
    let probe = [Event::Result("backup_monitor_0@n2=5".into())];
    Cluster::after(|it| it.play(&probe, 0)).shows(
        &["-r", "backup"],
        &["probe of backup on n2 failed"],
        &[],
    );

    let plain = Cluster::after(|it| it.edit("name=\"promotable\"", "name=\"interleave\""));
    plain.shows(&[], &["demote db on n1 because it is not promotable"], &[]);

    let mut cluster = Cluster::new();
    let earlier = [Event::Result("ip_start_0@n3=1".into())];
    cluster.play(&earlier, 3).fail("ip").save("pe-input-1");
    cluster.shows(&["-r", "ip"], &["because monitor of ip failed on n1"], &["because start"]);
}
