//! `drill` on a healthy cluster, and with faults on single nodes.

use cluster_lab::cib::pairs;
use cluster_lab::wait_until;
use serde_json::{Value, json};

use crate::bed::{Bed, Cluster};

const PASSWORD: &str = "xyzzy-plugh";

/// A first line for each agent, with which a file on a node makes it fail there.
const FAULTS: [(&str, &str); 2] = [
    (
        "/usr/lib/ocf/resource.d/lab/Service",
        r#"[ "$1" != validate-all ] || { [ ! -e /run/validate ] || . /run/validate; exit 0; }"#,
    ),
    ("/usr/sbin/fence_lab", r#"[ ! -e "/run/locked" ] || { echo "login refused" >&2; exit 1; }"#),
];

fn drill(cluster: &Cluster, on: &str, options: &[&str]) -> (Option<i32>, String) {
    let mut command = cluster.machine(on).command("node-daemon");
    let done = command.arg("drill").args(options).output().unwrap();
    assert_eq!(String::from_utf8_lossy(&done.stderr), "");
    (done.status.code(), String::from_utf8(done.stdout).unwrap())
}

fn cluster() -> Cluster {
    let parameters = format!(
        "<instance_attributes id='d-p'>{}</instance_attributes>",
        pairs("d", &[("password", PASSWORD)])
    );
    let locations = "<rsc_location id='l2' rsc='d' node='node2' score='20'/>\
        <rsc_location id='l3' rsc='d' node='node3' score='10'/>";
    let mut bed = Bed::three().token(3000);
    bed.resources = Some((Bed::service("d", &parameters, 60), locations.to_owned()));
    let mut cluster = with_faults(bed);
    cluster.settled_with("d runs on node2", |status| status.places("d") == ["node2"]);
    cluster.mark();
    cluster
}

fn with_faults(bed: Bed) -> Cluster {
    let cluster = bed.dark();
    for (file, line) in FAULTS {
        let text = cluster.run(&format!("cat {file}")).replacen('\n', &format!("\n{line}\n"), 1);
        cluster.nodes().iter().for_each(|node| node.write(file, &text));
    }
    cluster.started_up()
}

#[test]
#[ignore = "needs root"]
fn a_drill_finds_faults_on_other_nodes_and_moves_nothing() {
    let cluster = cluster();

    // The host's disks and files are not the test's, so only the failures are compared.
    let verdicts = |json: &str| {
        let report: Value = serde_json::from_str(json).unwrap();
        let failures = report["failures"].as_array().unwrap().iter();
        failures.map(|failure| failure["verdict"].clone()).collect::<Value>()
    };
    let (_, healthy) = drill(&cluster, "node1", &["--json"]);
    assert_eq!(verdicts(&healthy), json!(["ok", "ok", "ok"]), "{healthy}");
    assert_eq!(drill(&cluster, "node3", &["--last", "--json"]).1, healthy);

    let plant = |node, file| cluster.machine(node).write(format!("/run/{file}"), "");
    cluster.machine("node3").write("/run/validate", "echo $OCF_RESKEY_password >&2; exit 5");
    let (status, text) = drill(&cluster, "node1", &[]);
    let words = text.split_whitespace().collect::<Vec<_>>().join(" ");
    let expected = "if node2 dies d -> node3 WOULD FAIL node3: Service validate-all: <hidden>";
    assert!(words.contains(expected), "{text}");
    assert_eq!(status, Some(2));
    assert!(
        cluster.machine("node2").sh("node-daemon status --json").stdout.contains("drill-alarm")
    );
    let (_, skipped) = drill(&cluster, "node1", &["--json", "--skip", "d"]);
    assert_eq!(verdicts(&skipped), json!(["ok", "unknown", "ok"]), "{skipped}");

    plant("node1", "locked");
    plant("node2", "locked");
    let (_, locked) = drill(&cluster, "node2", &["--json"]);
    assert_eq!(verdicts(&locked), json!(["at-risk", "would-fail", "cannot-fence"]), "{locked}");
    assert!(!locked.contains(PASSWORD), "{locked}");

    assert!(cluster.changes().is_empty() && cluster.orders().is_empty());

    let has_mode = |mode: &str| {
        let stat = "stat -c %a /var/lib/pacemaker/drill/last.json";
        cluster.nodes().iter().all(|node| node.run(stat).trim() == mode)
    };
    assert!(has_mode("644"));
    cluster.run("crm_attribute --name enable-acl --update true");
    cluster.wait("ACLs make the stored result private", || has_mode("600"));
    cluster.finish();
}

#[test]
#[ignore = "needs root"]
fn resources_that_share_an_agent_are_each_validated() {
    let ids = ["a", "b", "d"];
    let location = |id| format!("<rsc_location id='l{id}' rsc='{id}' node='node2' score='20'/>");
    let mut bed = Bed::three().token(3000);
    bed.resources =
        Some((ids.map(|id| Bed::service(id, "", 60)).concat(), ids.map(location).concat()));
    let cluster = with_faults(bed);
    cluster.settled_with("all run on node2", |status| {
        ids.iter().all(|id| status.places(id) == ["node2"])
    });
    for node in ["node1", "node3"] {
        cluster.machine(node).write("/run/validate", "[ $OCF_RESOURCE_INSTANCE != b ] || exit 5");
    }
    let report: Value = serde_json::from_str(&drill(&cluster, "node1", &["--json"]).1).unwrap();
    let takeovers = report["failures"][1]["takeovers"].as_array().unwrap().iter();
    let verdicts: Value = takeovers.map(|takeover| takeover["verdict"].clone()).collect();
    assert_eq!(verdicts, json!(["ok", "would-fail", "ok"]), "{report}");
    cluster.finish();
}

/// The verdict and the findings on the takeover of `d` by node3, whose `validate-all` runs `script`.
fn validated(cluster: &Cluster, script: &str) -> (Value, String) {
    cluster.machine("node3").write("/run/validate", script);
    takeover(&drill(cluster, "node1", &["--json"]).1)
}

fn takeover(json: &str) -> (Value, String) {
    let takeover = &serde_json::from_str::<Value>(json).unwrap()["failures"][1]["takeovers"][0];
    (takeover["verdict"].clone(), takeover["findings"].to_string())
}

#[test]
#[ignore = "needs root"]
fn a_validation_changes_nothing_and_gives_way_to_the_cluster() {
    let cluster = cluster();
    let node = cluster.machine("node3");
    node.run(
        "echo kept >/etc/kept; cp -a /dev/null /dev/disk0; ip address add 192.0.2.3/24 dev eth0",
    );
    let victim = node.run("sleep 4320 >/dev/null 2>&1 & echo $!");
    let state =
        "cat /etc/kept; ls -d /var/lib/made /run/made /share/made /dev/made; ip -4 -o address
        pgrep -fx 'sleep 432.'; cibadmin -Q";
    let before = node.sh(state).stdout;
    let effects = format!(
        "mkdir /var/lib/made /run/made /share/made /dev/made && rm /etc/kept || exit 1
         ip route show 192.0.2.0/24 | grep eth0 && [ -c /dev/disk0 ] || exit 2
         echo 1 | tee /dev/disk0 && exit 4
         [ ! -w /proc/sys/net/ipv4/ip_forward ] || exit 5
         setsid sleep 4321 & ip address add 192.0.2.9/24 dev eth0; crm_attribute -n made -v 1; kill {victim}");
    assert_eq!(validated(&cluster, &effects), (json!("ok"), "[]".into()));
    assert_eq!(node.sh(state).stdout, before);

    for (script, lacked) in [
        ("cibadmin -Q >/dev/null 2>&1 || exit 1", "@cib_"),
        ("bash -c ': </dev/tcp/127.0.0.1/9' 2>/dev/null || exit 1", "the network"),
        ("cat /dev/disk0 || exit 1", "/dev"),
    ] {
        let (verdict, findings) = validated(&cluster, script);
        assert!(verdict == "unknown" && findings.contains(lacked), "{script}: {findings}");
    }

    node.write("/run/validate", "sleep 4322");
    let mut command = cluster.machine("node1").command("node-daemon");
    let running = command
        .args(["drill", "--json", "--timeout", "120"])
        .stdout(std::process::Stdio::piped())
        .spawn()
        .unwrap();
    let validates = || !node.sh("pgrep -fx 'sleep 4322'").stdout.is_empty();
    wait_until("node3 validates", validates);
    cluster.run("crm_attribute -N node2 -n standby -v on");
    cluster.started(|node| node == "node3");
    assert!(!validates());
    let (verdict, findings) =
        takeover(&String::from_utf8_lossy(&running.wait_with_output().unwrap().stdout));
    assert!(verdict == "unknown" && findings.contains("interrupted"), "{findings}");
    cluster.finish();
}
