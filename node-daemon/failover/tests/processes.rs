//! The examples as processes, with kills.

use std::io::{Read, Write};
use std::net::TcpStream;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};
use std::{fs, thread};

/// Longest time for anything that is waited for, on a busy machine.
const PATIENCE: Duration = Duration::from_secs(60);

/// Examples are built along with the tests, beside them.
fn example(name: &str) -> Command {
    let test = std::env::current_exe().unwrap();
    Command::new(test.ancestors().nth(2).unwrap().join("examples").join(name))
}

fn signal(name: &str, process: &str) {
    assert!(Command::new("kill").args([name, process]).status().unwrap().success());
}

struct Cluster {
    directory: tempfile::TempDir,
    /// The service listens here, the nodes at the next ones.
    port: u16,
    nodes: Vec<Option<Child>>,
}

impl Cluster {
    fn start() -> Cluster {
        let directory = tempfile::tempdir().unwrap();
        let port = cluster_lab::reserve_ports(4);
        let text = include_str!("../examples/failover.xml").replace("7171", &port.to_string());
        fs::write(directory.path().join("cib.xml"), text).unwrap();
        let mut cluster = Cluster { directory, port, nodes: vec![None, None, None] };
        (1..=3).for_each(|node| cluster.switch_on(node));
        cluster
    }

    fn machine(&self, node: usize) -> PathBuf {
        self.directory.path().join(format!("failover-{}/node{node}", self.port))
    }

    fn switch_on(&mut self, node: usize) {
        let directory = self.directory.path();
        let log = fs::File::options().create(true).append(true).open(directory.join("log"));
        let mut command = example("failover");
        command.args([node.to_string(), self.port.to_string()]).arg(directory.join("cib.xml"));
        command.env("TMPDIR", directory).stdout(log.unwrap());
        self.nodes[node - 1] = Some(command.spawn().unwrap());
    }

    /// What all nodes have printed.
    fn log(&self) -> String {
        fs::read_to_string(self.directory.path().join("log")).unwrap()
    }

    fn wait_until_printed(&self, text: &str, times: usize) {
        let end = Instant::now() + PATIENCE;
        while self.log().matches(text).count() < times {
            assert!(Instant::now() < end, "not {times} times '{text}' in:\n{}", self.log());
            thread::sleep(Duration::from_millis(20));
        }
    }

    fn kill(&mut self, node: usize) {
        let mut child = self.nodes[node - 1].take().unwrap();
        child.kill().unwrap();
        child.wait().unwrap();
    }

    /// The process that answers, once one does that is not `former`.
    fn server(&self, former: &str) -> String {
        let end = Instant::now() + PATIENCE;
        loop {
            let mut answer = String::new();
            if let Ok(mut stream) = TcpStream::connect(("127.0.0.1", self.port)) {
                let _ = stream.read_to_string(&mut answer); // it may die just then
            }
            if let Some(process) = answer.split_whitespace().last().filter(|one| *one != former)
                && self.listing(process).is_some()
            {
                return process.to_owned();
            }
            assert!(Instant::now() < end, "no service after:\n{}", self.log());
            thread::sleep(Duration::from_millis(20));
        }
    }

    /// The machine on which a process of the service is listed.
    fn place(&self, process: &str) -> usize {
        self.listing(process).expect("a machine")
    }

    /// `None` at first: a server answers a moment before its agent has listed it.
    fn listing(&self, process: &str) -> Option<usize> {
        let has = |node: &usize| {
            let files = fs::read_dir(self.machine(*node)).unwrap().filter_map(Result::ok);
            let files = files.filter(|file| file.path().extension() == Some("pid".as_ref()));
            let mut texts = files.filter_map(|file| fs::read_to_string(file.path()).ok());
            texts.any(|text| text.trim() == process)
        };
        (1..=3).find(has)
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        for child in self.nodes.iter_mut().flatten() {
            let _ = child.kill();
            let _ = child.wait();
        }
        // What the service left, by the ids that it has noted.
        for node in 1..=3 {
            end_service(&self.machine(node));
        }
    }
}

fn end_service(machine: &Path) {
    let files = fs::read_dir(machine).into_iter().flatten().filter_map(Result::ok);
    for file in files.filter(|file| file.file_name().to_string_lossy().starts_with("Service")) {
        if let Ok(process) = fs::read_to_string(file.path()) {
            let _ = Command::new("kill").arg(process.trim()).status();
        }
    }
}

#[test]
#[ignore = "needs perl"]
fn a_service_moves_when_its_node_is_killed_and_what_that_left_is_ended() {
    let mut cluster = Cluster::start();
    let mut process = cluster.server("");
    for _ in 0..3 {
        let node = cluster.place(&process);
        cluster.kill(node);
        let next = cluster.server(&process);
        // A process that has ended, and that nobody has waited for, has no command line.
        let command = fs::read(Path::new("/proc").join(&process).join("cmdline"));
        assert_eq!(command.unwrap_or_default(), b"", "it was not ended");
        assert_ne!(cluster.place(&next), node);
        let probes = cluster.log().matches("monitor power").count();
        cluster.switch_on(node);
        cluster.wait_until_printed("monitor power", probes + 1);
        thread::sleep(Duration::from_millis(500));
        assert_eq!(
            cluster.server(""),
            next,
            "a node that comes back changes nothing:\n{}",
            cluster.log()
        );
        process = next;
    }
}

#[test]
#[ignore = "needs perl"]
fn a_service_that_dies_is_restarted_and_moves_at_its_migration_threshold() {
    let cluster = Cluster::start();
    let first = cluster.server("");
    let node = cluster.place(&first);
    signal("-KILL", &first);
    let second = cluster.server(&first);
    assert_eq!(cluster.place(&second), node);
    signal("-KILL", &second);
    assert_ne!(cluster.place(&cluster.server(&second)), node);
    let log = cluster.log();
    assert!(!log.contains("fence ") && !log.contains("stop power"), "{log}");
}

#[test]
#[ignore = "needs perl"]
fn the_service_of_a_node_that_hangs_waits_until_fencing_succeeds() {
    let cluster = Cluster::start();
    let first = cluster.server("");
    let node = cluster.place(&first);
    // The fence agent fails at this file, which it reads before the others.
    let obstacle = cluster.machine(node).join("0.pid");
    fs::write(&obstacle, "none").unwrap();
    signal("-STOP", &cluster.nodes[node - 1].as_ref().unwrap().id().to_string());
    cluster.wait_until_printed("fencing failed", 2);
    assert_eq!(cluster.log().matches("start greeter").count(), 1);
    fs::remove_file(obstacle).unwrap();
    assert_ne!(cluster.place(&cluster.server(&first)), node);
}

#[test]
fn all_drivers_share_each_kind_of_event_loop() {
    for kind in ["plain", "mio", "tokio"] {
        let began = Instant::now();
        let output = example("loops").arg(kind).output().unwrap();
        let printed = String::from_utf8_lossy(&output.stdout);
        for line in [
            "cpg: the ring is formed",
            "quorum: no vote",
            "lrm: start ended with 0",
            "fencing: the node is off",
        ] {
            assert!(printed.contains(line), "{kind}: {output:?}");
        }
        assert!(began.elapsed() < Duration::from_secs(20), "{kind} was woken only by time-outs");
    }
}

/// Daemons of the example `listener`, which are killed when this is dropped.
struct Listeners {
    directory: tempfile::TempDir,
    port: u16,
    nodes: [Option<Child>; 3],
}

impl Listeners {
    fn switch_on(&mut self, node: usize) {
        self.run(node, example("listener"));
    }

    fn switch_on_previous(&mut self, node: usize) {
        let binary = cluster_lab::Release::previous().example("listener");
        self.run(node, Command::new(binary));
    }

    fn shut_down(&mut self, node: usize) {
        writeln!(self.nodes[node - 1].as_mut().unwrap().stdin.take().unwrap()).unwrap();
        assert_eq!(self.printer("shut down cleanly"), node);
        self.kill(node);
    }

    fn printed(&self, node: usize) -> String {
        fs::read_to_string(self.directory.path().join(node.to_string())).unwrap()
    }

    fn wait_until_printed(&self, node: usize, text: &str) {
        let end = Instant::now() + PATIENCE;
        while !self.printed(node).contains(text) {
            assert!(
                Instant::now() < end,
                "no '{text}' in {:#?}",
                [1, 2, 3].map(|n| self.printed(n))
            );
            thread::sleep(Duration::from_millis(20));
        }
    }

    fn run(&mut self, node: usize, mut command: Command) {
        let log = fs::File::create(self.directory.path().join(node.to_string())).unwrap();
        command.stdin(Stdio::piped()).stderr(log.try_clone().unwrap());
        command.args([node.to_string(), self.port.to_string()]);
        self.nodes[node - 1] =
            Some(command.env("TMPDIR", self.directory.path()).stdout(log).spawn().unwrap());
    }

    fn kill(&mut self, node: usize) {
        if let Some(mut child) = self.nodes[node - 1].take() {
            child.kill().unwrap();
            child.wait().unwrap();
            // The id may be reused, and the fence agent must not kill that process.
            let _ = fs::remove_file(
                self.directory.path().join(format!("listener-{}/node{node}/daemon.pid", self.port)),
            );
        }
    }

    /// The running node that has printed `text`, once there is one.
    fn printer(&self, text: &str) -> usize {
        let end = Instant::now() + PATIENCE;
        loop {
            let log = |node| self.printed(node);
            let has = |node: &usize| self.nodes[node - 1].is_some() && log(*node).contains(text);
            if let Some(node) = (1..=3).find(has) {
                return node;
            }
            assert!(Instant::now() < end, "nobody printed '{text}': {:?}", [1, 2, 3].map(log));
            thread::sleep(Duration::from_millis(20));
        }
    }
}

impl Drop for Listeners {
    fn drop(&mut self) {
        (1..=3).for_each(|node| self.kill(node));
    }
}

#[test]
#[ignore = "slow"]
fn a_rust_resource_moves_off_a_hung_node_and_returns_after_a_power_cut() {
    let port = cluster_lab::reserve_ports(4);
    let mut cluster =
        Listeners { directory: tempfile::tempdir().unwrap(), port, nodes: [None, None, None] };
    let until_served = || {
        let end = Instant::now() + PATIENCE;
        while TcpStream::connect(("127.0.0.1", port)).is_err() {
            assert!(Instant::now() < end, "nobody listens");
            thread::sleep(Duration::from_millis(20));
        }
    };
    (1..=3).for_each(|node| cluster.switch_on(node));
    let first = cluster.printer("start web");
    until_served();
    // It keeps the port, so a start elsewhere succeeds only after the fencing.
    let mut hung = cluster.nodes[first - 1].take().unwrap();
    signal("-STOP", &hung.id().to_string());
    let second = std::panic::catch_unwind(|| cluster.printer("start web"));
    let was_fenced = hung.try_wait().unwrap().is_some();
    let _ = hung.kill();
    hung.wait().unwrap();
    assert!(was_fenced);
    let second = second.unwrap();
    until_served();

    (1..=3).for_each(|node| cluster.kill(node));
    (1..=3).filter(|node| *node != second).for_each(|node| cluster.switch_on(node));
    cluster.printer(&format!("fence node{second}"));
    until_served();
}

#[test]
#[ignore = "needs .ci/previous-release"]
fn daemons_of_the_previous_release_accept_a_clean_shutdown_and_are_upgraded_one_by_one() {
    let port = cluster_lab::reserve_ports(4);
    let mut cluster =
        Listeners { directory: tempfile::tempdir().unwrap(), port, nodes: [None, None, None] };
    cluster.switch_on_previous(1);
    cluster.switch_on(2);
    cluster.switch_on_previous(3);
    cluster.wait_until_printed(1, "this node is the leader");
    cluster.wait_until_printed(2, "start web");
    cluster.shut_down(2);
    cluster.printer("start web");
    cluster.wait_until_printed(1, "1, 2 (unreachable), 3");
    // Time in which the leader would fence it.
    thread::sleep(Duration::from_secs(1));
    cluster.switch_on(2);
    cluster.wait_until_printed(2, "monitor web");
    assert!((1..=3).all(|node| !cluster.printed(node).contains("fence node")));

    for node in [1, 3] {
        signal("-STOP", &cluster.nodes[node - 1].as_ref().unwrap().id().to_string());
        let end = Instant::now() + PATIENCE;
        while cluster.nodes[node - 1].as_mut().unwrap().try_wait().unwrap().is_none() {
            assert!(Instant::now() < end, "node {node} was not fenced");
            thread::sleep(Duration::from_millis(20));
        }
        cluster.kill(node);
        cluster.printer("start web");
        cluster.switch_on(node);
        cluster.wait_until_printed(node, "monitor web");
    }
    cluster.shut_down(cluster.printer("start web"));
    cluster.printer("start web");
}
