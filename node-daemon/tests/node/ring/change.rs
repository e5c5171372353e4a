//! The `ring` commands that change `corosync.conf` and the key on all nodes or on none.

use std::collections::BTreeMap;
use std::fs;
use std::net::{TcpListener, UdpSocket};
use std::os::unix::process::CommandExt;
use std::process::{Command, Output};

use cluster_client::control::{Code, Control, StagedOrder};
use cluster_configuration::edit::{Document, Edit};
use cluster_configuration::staged::{Staged, Vote};

use crate::bed::{Bed, File, Node, text};

const NEW_KEY: [u8; 256] = [2; 256];

fn start(bed: &Bed, n: u32) -> Node {
    let log = bed.home(n).join("log");
    bed.start_with(n, &["--messaging-only", "--log-file", log.to_str().unwrap()])
}

fn configure(bed: &Bed, nodes: u32) {
    (1..=nodes).for_each(|n| bed.configure(n, nodes, 1, "  config_version: 1\n"));
}

fn start_all(bed: &Bed, nodes: u32) -> Vec<Node> {
    let running = (1..=nodes).map(|n| start(bed, n)).collect();
    bed.until("one ring", || (1..=nodes).all(|n| bed.is(n, nodes as usize, nodes)));
    running
}

/// Runs `ring` or one of the CLI tools on a node.
fn run(bed: &Bed, n: u32, line: &str) -> Output {
    let state = bed.home(n).join("state");
    let mut command = Command::new(env!("CARGO_BIN_EXE_node-daemon"));
    match line.split_once(' ').unwrap() {
        ("ring", _) => command.args(line.split(' ')).arg("--state").arg(&state),
        (tool, arguments) => command.arg0(tool).args(arguments.split(' ')),
    };
    command.env("UNDERSTUDY_IPC_DIRECTORY", &state).output().unwrap()
}

#[track_caller]
fn succeeds(bed: &Bed, n: u32, line: &str) -> String {
    let output = run(bed, n, line);
    assert!(output.status.success(), "{line}: {}\n{}", text(&output.stderr), bed.log(n));
    text(&output.stdout)
}

/// The files of a node, except its logs.
fn files(bed: &Bed, n: u32) -> BTreeMap<String, Vec<u8>> {
    let entries = fs::read_dir(bed.home(n)).unwrap().flatten();
    let entries = entries
        .filter(|it| !it.file_name().to_string_lossy().ends_with("log") && it.path().is_file());
    let read =
        |it: fs::DirEntry| Some((it.file_name().into_string().ok()?, fs::read(it.path()).ok()?));
    entries.filter_map(read).collect()
}

#[track_caller]
fn is_refused(bed: &Bed, nodes: u32, line: &str, expected: &str) {
    let all = || (1..=nodes).map(|n| files(bed, n)).collect::<Vec<_>>();
    let before = all();
    let output = run(bed, 1, line);
    let errors = text(&output.stderr);
    assert_eq!(output.status.code(), Some(1), "{line}: {errors}");
    assert!(
        errors.contains(expected) && errors.contains("Nothing was changed"),
        "{line}: {errors}"
    );
    bed.until("the files are as before", || all() == before);
}

/// The `config_version` in effect, if the file has the same and nothing is staged.
fn version(bed: &Bed, n: u32) -> Option<u64> {
    let files = files(bed, n);
    let on_disk = Document::parse(files.get("corosync.conf")?).ok()?.version();
    let entry = format!(r#"["totem.config_version","u64","{on_disk}"]"#);
    let is_staged =
        |name: &String| name.starts_with("corosync.conf.") && !name.ends_with(".previous");
    let is_running = bed.status(n)?["map"].to_string().contains(&entry);
    (is_running && !files.keys().any(is_staged)).then_some(on_disk)
}

#[test]
fn links_the_token_and_the_key_change_without_a_new_ring() {
    let bed = Bed::new();
    configure(&bed, 2);
    // An older version and a comment of its own do no harm.
    bed.configure(2, 2, 1, "  # Rack 2\n");
    let mut nodes = start_all(&bed, 2);
    let ring = bed.status(1).unwrap()["ring"].clone();
    let taken = UdpSocket::bind("127.0.9.2:0").unwrap();
    let port = taken.local_addr().unwrap().port();
    let add = format!("ring add-link --port {port} node1=127.0.1.1");

    is_refused(
        &bed,
        2,
        &format!("{add} node2=127.0.9.2"),
        "node2: link 1: cannot listen on 127.0.9.2",
    );
    is_refused(&bed, 2, "ring remove-link 0", "link 0 is the only link");
    assert!(succeeds(&bed, 1, "ring set-token 4000 --dry-run").contains("+ totem.token: 4000\n"));
    assert_eq!([1, 2].map(|n| version(&bed, n).unwrap_or(0)), [1, 0]);

    let output = succeeds(&bed, 1, &format!("{add} node2=127.0.1.2"));
    assert!(output.contains("+ node node2, link 1: 127.0.1.2\n"), "{output}");
    let links = |n| bed.status(n).unwrap()["links"].as_array().unwrap().clone();
    bed.until("both links work", || (1..=2).flat_map(links).all(|link| link["connected"] == true));
    for line in ["ring remove-link 0", "ring set-token 4000", "ring rotate-key"] {
        succeeds(&bed, 2, line);
    }
    assert_eq!([1, 2].map(|n| version(&bed, n)), [Some(5); 2]);
    let [one, two] = [1, 2].map(|n| files(&bed, n));
    assert!(one["authkey"] == two["authkey"] && one["authkey"] != one["authkey.previous"]);
    assert!(text(&two["corosync.conf"]).contains("  # Rack 2\n"));
    bed.until("both use the key", || (1..=2).all(|n| bed.log(n).contains("new key is in use")));
    assert_eq!(bed.status(1).unwrap()["ring"], ring);

    bed.write(2, &File { nodes: 2, ..File::default() });
    is_refused(&bed, 2, "ring set-token 5000", "node node2: ");
    fs::write(bed.home(2).join("corosync.conf"), &two["corosync.conf"]).unwrap();
    nodes.pop();
    bed.until("node 2 is gone", || {
        bed.status(1).unwrap()["ring"]["members"] == serde_json::json!([1])
    });
    is_refused(&bed, 2, "ring rotate-key", "node node2 is offline");
    nodes.push(start(&bed, 2));
    bed.until("node 2 is back with its new files", || bed.is(2, 2, 2));
}

#[test]
fn no_key_is_sent_over_an_unencrypted_ring() {
    let bed = Bed::new();
    bed.configure(1, 1, 1, "  crypto_cipher: none\n");
    let _nodes = start_all(&bed, 1);
    is_refused(&bed, 1, "ring rotate-key", "the ring is not encrypted");
    bed.configure(1, 1, 1, "");
    is_refused(
        &bed,
        1,
        "ring rotate-key",
        "node node1: its files have changes that are not in effect",
    );
}

#[test]
fn a_token_timeout_that_the_watchdog_does_not_cover_needs_force() {
    let bed = Bed::new();
    configure(&bed, 2);
    // Messaging alone does not open it.
    let device = bed.home(2).join("watchdog");
    let watchdog = ["--watchdog", device.to_str().unwrap(), "--watchdog-timeout", "10"];
    let _nodes =
        [start(&bed, 1), bed.start_with(2, &[&["--messaging-only"], &watchdog[..]].concat())];
    bed.until("one ring", || (1..=2).all(|n| bed.is(n, 2, 2)));
    is_refused(&bed, 2, "ring set-token 9000", "node node2: the watchdog (");
    succeeds(&bed, 1, "ring set-token 9000 --force");
}

#[test]
#[ignore = "waits for the quorum device to time out"]
fn two_nodes_get_two_node_in_place_of_their_quorum_device() {
    let bed = Bed::new();
    let server = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = server.local_addr().unwrap().port();
    let net = format!("net {{\n host: 127.0.0.1\n port: {port}\n tls: off\n}}");
    let quorum = &format!("device {{\n model: net\n votes: 1\n sync_timeout: 2000\n{net}\n}}\n");
    configure(&bed, 2);
    (1..=2).for_each(|n| bed.write(n, &File { nodes: 2, quorum, ..File::default() }));
    let _nodes = [start(&bed, 1), start(&bed, 2)];
    bed.until("one ring", || (1..=2).all(|n| bed.is(n, 2, 3)));
    assert!(succeeds(&bed, 1, "ring remove-device").contains("+ quorum.two_node: 1\n"));
    bed.until("two votes", || (1..=2).all(|n| bed.is(n, 2, 2)));
}

fn stage(bed: &Bed, n: u32, id: u64, has_key: bool) -> Staged {
    let path = bed.home(n).join("corosync.conf");
    let base = fs::read(&path).unwrap();
    let new = Document::parse(&base).unwrap().edited(&Edit::SetToken(4000)).unwrap();
    let key = has_key.then(|| (bed.home(n).join("authkey"), NEW_KEY.to_vec()));
    Staged::create(&path, id, (&base, &new), key.as_slice()).unwrap()
}

#[test]
fn of_two_changes_at_once_one_is_applied() {
    let bed = Bed::new();
    configure(&bed, 2);
    let _nodes = start_all(&bed, 2);
    for n in 1..=2 {
        stage(&bed, n, 1, true);
        stage(&bed, n, 2, false);
    }
    let order = |n: u32| {
        let order = StagedOrder { change: n.into(), trial: false, required: [1, 2].into() };
        let state = bed.home(n).join("state");
        std::thread::spawn(move || Control::at(&state).staged(&order).unwrap().refused.is_none())
    };
    let applied = [1, 2].map(order).map(|thread| thread.join().unwrap());
    assert_ne!(applied[0], applied[1]);
    for n in 1..=2 {
        assert_eq!((version(&bed, n), files(&bed, n)["authkey"] == NEW_KEY), (Some(2), applied[0]));
    }
}

/// How far a node had come when it lost power.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Step {
    Staged,
    Voted,
    /// Between the key and `corosync.conf`.
    Installing,
    Installed,
}

#[test]
#[ignore = "starts seven clusters"]
fn after_a_power_loss_at_any_step_all_nodes_have_the_change_or_none() {
    use Step::*;
    for (steps, has_key, expected) in [
        ([Staged, Voted], true, 1),
        ([Voted, Voted], true, 1),
        ([Voted, Installing], true, 2),
        ([Voted, Installed], true, 2),
        ([Installed, Voted], true, 2),
        ([Voted, Installed], false, 2),
        ([Installed, Voted], false, 2),
    ] {
        let bed = Bed::new();
        configure(&bed, 2);
        for (n, step) in (1..).zip(steps) {
            let staged = stage(&bed, n, 7, has_key);
            if step != Staged {
                Vote { staged: staged.clone(), nodes: [1, 2].into() }.persist().unwrap();
            }
            if step == Installing {
                let obstacle = bed.home(n).join("corosync.conf.previous");
                fs::create_dir(&obstacle).unwrap();
                staged.install().unwrap_err();
                fs::remove_dir(&obstacle).unwrap();
            } else if step == Installed {
                staged.install().unwrap();
            }
        }
        let _nodes = start_all(&bed, 2);
        let case = format!("{steps:?}, new key: {has_key}");
        bed.until(&case, || (1..=2).all(|n| version(&bed, n) == Some(expected)));
        for n in 1..=2 {
            assert_eq!(files(&bed, n)["authkey"] == NEW_KEY, has_key && expected == 2, "{case}");
        }
    }
}

#[test]
#[ignore = "waits for a real node to be lost"]
fn a_member_that_is_lost_during_the_vote_leaves_all_unchanged() {
    let bed = Bed::new();
    configure(&bed, 3);
    let mut nodes = start_all(&bed, 3);
    let before = [1, 2].map(|n| files(&bed, n));
    (1..=3).for_each(|n| drop(stage(&bed, n, 7, true)));
    // Node 3 never votes: it blocks reading this.
    let staged = bed.home(3).join("corosync.conf.0000000000000007.new");
    fs::remove_file(&staged).unwrap();
    assert!(Command::new("mkfifo").arg(&staged).status().unwrap().success());
    let order = StagedOrder { change: 7, trial: false, required: [1, 2, 3].into() };
    let state = bed.home(1).join("state");
    let command = std::thread::spawn(move || Control::at(&state).staged(&order).unwrap());
    bed.until("two votes", || (1..=2).all(|n| bed.home(n).join("corosync.conf.vote").exists()));
    nodes.pop();
    assert_eq!(command.join().unwrap().refused.unwrap().code, Code::TryAgain);

    nodes.push(start(&bed, 3));
    bed.until("nothing is left of it", || [1, 2].map(|n| files(&bed, n)) == before);
    bed.until("one ring", || (1..=3).all(|n| bed.is(n, 3, 3)));
    succeeds(&bed, 1, "ring set-token 5000");
    assert!(succeeds(&bed, 1, "ring set-fast-exclusion no").contains("- totem.fast_exclusion"));
    assert!(succeeds(&bed, 1, "ring set-fast-exclusion yes").contains("+ totem.fast_exclusion"));
}

#[test]
#[ignore = "waits for real nodes to elect a DC and to shut down"]
fn nodes_are_removed_down_to_one_without_losing_quorum() {
    let bed = Bed::new();
    configure(&bed, 3);
    let nodes: Vec<Node> = (1..=3).map(|n| bed.start(n)).collect();
    let online = || text(&run(&bed, 1, "crm_mon -1").stdout);
    bed.until("all are online", || online().contains("Online: [ node1 node2 node3 ]"));
    succeeds(&bed, 1, "crm_attribute --name stonith-enabled --update false");
    let quorate_since = bed.log(1).len();
    is_refused(&bed, 3, "ring remove-node node1", "cannot remove itself");
    is_refused(&bed, 3, "ring remove-node node2 node3", "would leave 1 of the 2 votes");

    let output = succeeds(&bed, 1, "ring remove-node node3");
    assert!(output.contains("+ quorum.two_node: 1\n"), "{output}");
    assert_eq!(nodes[2].wait(), 0);
    assert_eq!(bed.start(3).wait(), 78, "it cannot start again");
    assert!(bed.log(3).contains("this node was removed from its cluster"));
    bed.until("two votes", || (1..=2).all(|n| bed.is(n, 2, 2)));
    bed.until("no controller knows node3", || {
        (1..=2).all(|n| !succeeds(&bed, n, "crm_node --list").contains("node3"))
    });

    let output = succeeds(&bed, 1, "ring remove-node 2");
    assert!(output.contains("- quorum.two_node: 1\n"), "{output}");
    bed.until("one vote", || bed.is(1, 1, 1));
    let cib = succeeds(&bed, 1, "cibadmin --query --scope nodes");
    assert!(!cib.contains("node2") && !cib.contains("node3"), "{cib}");
    let log = bed.log(1);
    assert!(!log[quorate_since..].contains("non-primary"), "{log}");
}
