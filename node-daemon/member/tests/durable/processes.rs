//! Three processes in network namespaces, killed, paused, partitioned and wiped under concurrent clients.
//!
//! `DURABLE_FAULTS` and `DURABLE_FIRST` set the number of faults and the seed of a run.

use std::collections::BTreeMap;
use std::io::{BufRead, BufReader, Write};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::mpsc::{Receiver, Sender, channel};
use std::time::{Duration, Instant};

use cluster_lab::{Kind, Lab, Machine, node_name};

use crate::history::History;
use crate::setting;

const NODES: [u32; 3] = [1, 2, 3];
const CLIENTS_PER_NODE: usize = 3;
/// Longest time for anything that is waited for, on a busy host.
const DEADLINE: Duration = Duration::from_secs(120);

fn run(command: &str) {
    let mut words = command.split(' ');
    let status = Command::new(words.next().unwrap()).args(words).status().unwrap();
    assert!(status.success(), "{command}");
}

fn node_program() -> PathBuf {
    cluster_lab::example("register-node")
}

fn previous_release() -> PathBuf {
    cluster_lab::Release::previous().example("register-node")
}

struct Harness {
    /// The nodes that start as the previous release.
    old: Vec<u32>,
    lab: Lab,
    mutation: &'static str,
    children: BTreeMap<u32, Child>,
    answers: (Sender<String>, Receiver<String>),
    random: fastrand::Rng,
    history: History,
    /// The node of each unanswered call.
    in_flight: BTreeMap<usize, u32>,
    is_replaced: bool,
}

impl Harness {
    fn new(mutation: &'static str, old: &[u32]) -> Harness {
        let mut harness = Harness {
            old: old.to_vec(),
            lab: Lab::default(),
            mutation,
            children: BTreeMap::new(),
            answers: channel(),
            random: fastrand::Rng::with_seed(setting("DURABLE_FIRST", 0)),
            history: History::default(),
            in_flight: BTreeMap::new(),
            is_replaced: false,
        };
        for node in NODES {
            harness.lab.add(&node_name(node as usize), Kind::Light);
        }
        NODES.into_iter().for_each(|node| harness.start(node));
        harness
    }

    fn machine(&self, node: u32) -> Machine {
        self.lab.machine(&node_name(node as usize))
    }

    fn start(&mut self, node: u32) {
        // A session of its own gives the node its own share of the CPU.
        let mut child = self
            .machine(node)
            .network_command("setsid")
            .arg(if self.old.contains(&node) { previous_release() } else { node_program() })
            .arg(node.to_string())
            .arg(self.lab.folder().join(node.to_string()))
            .arg(self.mutation)
            .args(NODES.map(|node| format!("{}:7400", self.machine(node).address())))
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        let (lines, answers) =
            (BufReader::new(child.stdout.take().unwrap()), self.answers.0.clone());
        std::thread::spawn(move || {
            lines.lines().map_while(Result::ok).try_for_each(|l| answers.send(l))
        });
        self.children.insert(node, child);
    }

    fn kill(&mut self, node: u32) {
        let mut child = self.children.remove(&node).unwrap();
        assert_eq!(child.try_wait().unwrap(), None, "node {node} has exited");
        child.kill().unwrap();
        child.wait().unwrap();
        self.in_flight.retain(|_, at| *at != node);
    }

    fn send(&mut self, node: u32, line: &str) {
        writeln!(self.children.get_mut(&node).unwrap().stdin.as_mut().unwrap(), "{line}").unwrap();
    }

    fn call(&mut self, node: u32, (number, call): (usize, crate::history::Call)) {
        self.in_flight.insert(number, node);
        match call.write {
            Some(value) => self.send(node, &format!("{number} swap {} {value}", call.key)),
            None => self.send(node, &format!("{number} get {}", call.key)),
        }
    }

    fn take_answer(&mut self, longest: Duration) {
        let Ok(line) = self.answers.1.recv_timeout(longest) else { return };
        let (number, answer) = line.split_once(' ').unwrap();
        let Ok(number) = number.parse() else {
            assert_eq!(answer, "0", "the replacement failed");
            self.is_replaced = true;
            return;
        };
        self.in_flight.remove(&number);
        if let Ok(seen) = answer.parse() {
            self.history.end(number, seen);
        }
    }

    fn load(&mut self, milliseconds: std::ops::Range<u64>) {
        let end = Instant::now() + Duration::from_millis(self.random.u64(milliseconds));
        while Instant::now() < end {
            for node in self.children.keys().copied().collect::<Vec<_>>() {
                if self.in_flight.values().filter(|at| **at == node).count() < CLIENTS_PER_NODE {
                    let call = self.history.begin(self.random.bool());
                    self.call(node, call);
                }
            }
            self.take_answer(Duration::from_millis(1));
        }
    }

    fn load_until(&mut self, holds: impl Fn(&Harness) -> bool) {
        let end = Instant::now() + DEADLINE;
        while !holds(self) {
            assert!(Instant::now() < end, "no progress");
            self.load(5..10);
        }
    }

    /// Returns once each node has answered a read.
    fn await_recovery(&mut self) {
        for node in NODES {
            self.read(node, 0);
        }
    }

    fn read(&mut self, node: u32, key: u64) {
        let end = Instant::now() + DEADLINE;
        loop {
            let call = self.history.begin_on(key, false);
            self.call(node, call);
            while self.in_flight.contains_key(&call.0) {
                assert!(Instant::now() < end, "node {node} does not answer");
                self.take_answer(Duration::from_millis(100));
            }
            if self.history.has_result(call.0) {
                return;
            }
        }
    }

    fn replace(&mut self, node: u32) {
        self.await_recovery();
        self.kill(node);
        std::fs::remove_dir_all(self.lab.folder().join(node.to_string())).unwrap();
        self.start(node);
        self.load(700..900);
        self.send(node % 3 + 1, &format!("replacement replace {node}"));
        self.is_replaced = false;
        self.load_until(|harness| harness.is_replaced);
    }

    fn fault(&mut self) {
        let node = self.random.u32(1..=3);
        match self.random.u8(..6) {
            0 => {
                self.kill(node);
                self.load(0..900);
                self.start(node);
            }
            1 => {
                NODES.into_iter().for_each(|node| self.kill(node));
                NODES
                    .into_iter()
                    .filter(|other| *other != node)
                    .for_each(|other| self.start(other));
                let before = self.history.completed();
                self.load_until(|harness| harness.history.completed() > before + 50);
                self.start(node);
            }
            2 => {
                let pid = self.children[&node].id();
                run(&format!("kill -STOP {pid}"));
                self.load(0..900);
                run(&format!("kill -CONT {pid}"));
            }
            3 => self.replace(node),
            _ => {
                self.machine(node).set_partition(1);
                self.load(0..1500);
                self.machine(node).set_partition(0);
            }
        }
        self.load(0..500);
    }

    fn history(mut self, faults: u64) -> History {
        self.await_recovery();
        for _ in 0..faults {
            self.fault();
        }
        for key in self.history.keys() {
            self.read(NODES[key as usize % 3], key);
        }
        println!("{faults} faults, {} completed calls", self.history.completed());
        std::mem::take(&mut self.history)
    }
}

impl Drop for Harness {
    fn drop(&mut self) {
        for child in self.children.values_mut() {
            drop(child.kill());
            drop(child.wait());
        }
    }
}

#[test]
#[ignore = "needs root for network namespaces"]
fn a_history_of_real_processes_is_linearizable() {
    let faults = setting("DURABLE_FAULTS", 15);
    assert!(Harness::new("none", &[]).history(faults).is_linearizable());
}

#[test]
#[ignore = "needs root for network namespaces, and .ci/previous-release"]
fn a_cluster_of_two_releases_is_linearizable() {
    let mut harness = Harness::new("none", &NODES);
    // Each release sends the state to the other, and opens the other's directory.
    for (old, node, is_replaced) in
        [(&[1, 2][..], 3, true), (&[1], 2, false), (&[1], 1, true), (&[1, 3], 3, false)]
    {
        harness.await_recovery();
        harness.load(200..300);
        harness.old = old.to_vec();
        if is_replaced {
            harness.replace(node);
        } else {
            harness.kill(node);
            harness.start(node);
        }
    }
    assert!(harness.history(setting("DURABLE_FAULTS", 8)).is_linearizable());
}

#[test]
#[ignore = "needs root for network namespaces"]
fn a_stale_read_and_a_lost_write_are_caught_on_real_processes() {
    for mutation in ["stale-read", "lost-write"] {
        let mut harness = Harness::new(mutation, &[]);
        harness.load_until(|harness| harness.history.completed_writes() > 20);
        harness.machine(3).set_partition(1);
        harness.load_until(|harness| harness.history.completed_writes() > 500);
        assert!(!harness.history.is_linearizable(), "{mutation}");
    }
}

impl Harness {
    /// The lines `WHAT NODE NUMBER` of the mutation `singleton`.
    fn journal(&self) -> Vec<(String, u32, u64)> {
        let text = std::fs::read_to_string(self.lab.folder().join("journal")).unwrap_or_default();
        let parse = |line: &str| {
            let [what, node, number] = Vec::from_iter(line.split(' '))[..] else { return None };
            Some((what.to_owned(), node.parse().ok()?, number.parse().ok()?))
        };
        text.lines().filter_map(parse).collect()
    }

    /// The node whose task runs.
    fn worker(&self) -> Option<u32> {
        let (what, node, _) = self.journal().into_iter().rfind(|(what, ..)| what != "lost")?;
        (what == "begin").then_some(node)
    }
}

#[test]
#[ignore = "needs root for network namespaces"]
fn singleton_tasks_never_overlap_on_real_processes() {
    let mut harness = Harness::new("singleton", &[]);
    for fault in 0..setting("DURABLE_FAULTS", 3) {
        harness.await_recovery();
        harness.load_until(|harness| harness.worker().is_some());
        let Some(node) = harness.worker() else { continue };
        // Dropping the input of the leader or of the others cuts one direction.
        let deaf =
            NODES.into_iter().filter(|it| [false, *it == node, *it != node][fault as usize % 3]);
        let deaf = Vec::from_iter(deaf.map(|it| harness.machine(it)));
        let leader = harness.machine(node).address();
        for machine in &deaf {
            let source = if machine.address() == leader { "0.0.0.0/0" } else { &leader };
            machine.filter(&format!("ip saddr {source} drop"));
        }
        if deaf.is_empty() {
            harness.send(node, &format!("{} block 4000", usize::MAX));
        }
        harness.load_until(|harness| harness.worker().is_some_and(|new| new != node));
        deaf.iter().for_each(|machine| machine.filter(""));
    }
    let tasks = Vec::from_iter(harness.journal().into_iter().filter(|(what, ..)| what != "lost"));
    println!("{} tasks", tasks.len().div_ceil(2));
    for pair in tasks.windows(2) {
        let is_in_order = match (&*pair[0].0, &*pair[1].0) {
            ("begin", "end") => (pair[0].1, pair[0].2) == (pair[1].1, pair[1].2),
            ("end", "begin") => pair[0].2 <= pair[1].2,
            _ => false,
        };
        assert!(is_in_order, "{tasks:?}");
    }
}

#[test]
#[ignore = "needs root for network namespaces"]
fn the_backoff_of_tcp_does_not_prolong_an_outage() {
    let mut harness = Harness::new("singleton", &[]);
    harness.await_recovery();
    let (earlier, machine) = (harness.journal().len(), harness.machine(3));
    // TCP retransmits after about 1.7 s and 3.4 s, and the failure timeout is 2.4 s.
    let script = "ip link set $0 nomaster; sleep 1.9; ip link set $0 master br0; sleep 2";
    let mut command = harness.lab.switch().command("sh");
    assert!(command.args(["-ec", script, &machine.port(0)]).status().unwrap().success());
    assert!(harness.journal()[earlier..].iter().all(|(what, ..)| what != "lost"));
}

/// Runs `script` with a node of its own as `$NODE`, and `$DISK` as a file system of 600 kB.
fn on_small_disk(directory: &Path, script: &str) -> Child {
    Command::new("unshare")
        .args(["--mount", "--net", "sh", "-ec"])
        .arg(format!("ip link set lo up; mount -t tmpfs -o size=600k tmpfs \"$DISK\"; {script}"))
        .env("DISK", directory)
        .env("NODE", node_program())
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .unwrap()
}

#[test]
#[ignore = "needs root for a small file system"]
fn a_full_disk_is_an_error_and_loses_nothing() {
    let directory = tempfile::tempdir().unwrap();
    let script = r#"node() { "$NODE" 1 "$DISK/1" none 127.0.0.1:7400; }
        while read -r line && [ "$line" != restart ]; do echo "$line"; done | node
        mount -o remount,size=10m "$DISK"; echo restarted; node"#;
    let mut child = on_small_disk(directory.path(), script);
    let (mut input, mut output) =
        (child.stdin.take().unwrap(), BufReader::new(child.stdout.take().unwrap()).lines());
    let mut ask = |line: &str| {
        writeln!(input, "{line}").unwrap();
        output.next().unwrap().unwrap()
    };
    let mut answers = (1..100_000).map(|value| (value, ask(&format!("c swap 0 {value}"))));
    let (failed, error) =
        answers.find(|(value, answer)| *answer != format!("c {}", value - 1)).unwrap();
    assert!(error.contains("1/log: No space left on device"), "{error}");
    assert_eq!(ask("restart"), "restarted");
    let stored = ask("c get 0");
    assert!([failed - 1, failed].iter().any(|value| stored == format!("c {value}")), "{stored}");
    drop(input);
    assert!(child.wait().unwrap().success());
}
