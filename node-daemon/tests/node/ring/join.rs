//! `init`, `join` and `token` on loopback addresses, without systemd.

mod arbiter;

use std::fs::{self, File};
use std::net::{TcpListener, TcpStream};
use std::os::unix::fs::PermissionsExt;
use std::path::PathBuf;
use std::process::Stdio;
use std::time::Duration;

use cluster_cli::{Channel, Kind};
use cluster_lab::{Lab, Machine, poll};
use serde_json::{Value, json};

use crate::PROGRAM;
use crate::bed::text;

/// Below the ports that the system assigns.
const PORT: u16 = 25405;
const LONG: Duration = Duration::from_secs(300);

/// Hosts 1, 2, ... with a directory and an address each.
struct Hosts {
    _lab: Lab,
    /// Runs the processes of all hosts.
    machine: Machine,
    /// The first three bytes of the addresses.
    network: String,
}

impl Hosts {
    /// `test` differs between the tests, and is below 8.
    fn new(test: u32) -> Hosts {
        let [.., high, low] = (0x8000 | std::process::id() << 3 | test).to_be_bytes();
        let lab = Lab::default();
        let machine = lab.add("all", cluster_lab::Kind::Loopback);
        Hosts { _lab: lab, machine, network: format!("127.{high}.{low}") }
    }

    fn path(&self, n: u32, name: &str) -> PathBuf {
        self.machine.folder().join(format!("{n}/{name}"))
    }

    fn read(&self, n: u32, name: &str) -> String {
        text(&fs::read(self.path(n, name)).unwrap())
    }

    fn address(&self, n: u32) -> String {
        format!("{}.{n}", self.network)
    }

    /// Standard output, or standard error if the command fails.
    fn run(&self, n: u32, line: &str) -> Result<String, String> {
        let mut command = self.machine.command(PROGRAM);
        command.args(line.split_whitespace());
        match line.starts_with("node ") || line.starts_with("export ") {
            true => command.env("UNDERSTUDY_STATE_DIRECTORY", self.path(n, "state")),
            false => command.arg("--state").arg(self.path(n, "state")),
        };
        command.env("UNDERSTUDY_IPC_DIRECTORY", self.path(n, "state"));
        command.env("PCMK_authkey_location", self.path(n, "remote-key"));
        command.stdin(File::open(self.path(n, "stdin")).map_or(Stdio::null(), Stdio::from));
        let output = command.output().unwrap();
        assert!(!text(&output.stderr).contains("Set two_node"), "advice about a passing state");
        if output.status.success() { Ok(text(&output.stdout)) } else { Err(text(&output.stderr)) }
    }

    /// Runs `init` or `join` as node `nN`, unless the line has other options.
    fn set_up(&self, n: u32, line: &str) -> Result<String, String> {
        let (etc, state) = (self.path(n, "etc"), self.path(n, "state"));
        let mut line = format!(
            "{line} --no-systemd --config {} --ipc-directory {}",
            etc.display(),
            state.display()
        );
        for (option, value) in [("--node", format!("n{n}")), ("--address", self.address(n))] {
            if !line.contains(option) {
                line += &format!(" {option} {value}");
            }
        }
        self.run(n, &line)
    }

    /// Creates the cluster on host 1, and returns the tokens that were printed.
    fn init(&self, options: &str) -> Vec<String> {
        let output = self.set_up(1, &format!("init --name lab --port {PORT} {options}")).unwrap();
        assert!(output.contains("Fencing is still to be set up"), "{output}");
        let start = format!("    node-daemon join {} ", self.address(1));
        output.lines().filter_map(|line| line.strip_prefix(&start)).map(str::to_owned).collect()
    }

    fn join(&self, n: u32, member: u32, rest: &str) -> Result<String, String> {
        self.set_up(n, &format!("join {} {rest}", self.address(member)))
    }

    fn token(&self, n: u32) -> String {
        self.run(n, "token --quiet").unwrap()
    }

    /// Waits until the first `nodes` hosts are quorate with these expected and total votes, and this `two_node`.
    fn expect_votes(&self, nodes: u32, wanted: (u32, u32, bool)) {
        for n in 1..=nodes {
            let votes = || {
                let report = self.run(n, "ring status --json").unwrap();
                let votes = &serde_json::from_str::<Value>(&report).unwrap()["quorum"];
                json!([votes["expected"], votes["total"], votes["flags"]["two_node"]])
            };
            let reached = poll(LONG, || (votes() == json!(wanted)).then_some(()));
            assert!(reached.is_some(), "node {n} has {}", votes());
        }
    }

    fn assert_token_timeout(&self, n: u32, milliseconds: &str) {
        let report: Value =
            serde_json::from_str(&self.run(n, "ring status --json").unwrap()).unwrap();
        let entry = json!(["runtime.config.totem.token", "u32", milliseconds]);
        assert!(report["map"].as_array().unwrap().contains(&entry), "{}", report["map"]);
    }

    fn assert_never_lost_quorum(&self) {
        let log = self.read(1, "state/node.log");
        let (_, since) = log.split_once("is within the primary component").expect(&log);
        assert!(!since.contains("non-primary component"), "{log}");
    }

    /// Applies as node 2, and takes the files.
    fn begin_join(&self, token: &str) -> Channel {
        let token = token.parse().unwrap();
        let mut channel = cluster_cli::connect(&self.address(1), &token, Kind::Node).unwrap();
        channel.receive::<Value>(LONG).unwrap();
        channel.send(&json!({"name": "n2", "addresses": [self.address(2)]})).unwrap();
        channel.receive::<Value>(LONG).unwrap();
        channel
    }
}

#[track_caller]
fn assert_fails(result: Result<String, String>, expected: &str) {
    assert!(result.as_ref().is_err_and(|error| error.contains(expected)), "{result:?}");
}

#[test]
fn a_host_with_the_files_of_a_cluster_and_invalid_input_are_refused() {
    let hosts = Hosts::new(0);
    for (n, name) in [(1, "etc/corosync.conf"), (2, "etc/authkey"), (3, "state/cib/cib.xml")] {
        let path = hosts.path(n, name);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(&path, "old").unwrap();
        assert_fails(hosts.set_up(n, "init --name lab"), "already has the files of a cluster");
        assert_eq!(hosts.read(n, name), "old");
    }
    assert_fails(hosts.set_up(4, "init --name a{b"), "a name has up to 64");
    assert_fails(hosts.set_up(4, "init --name lab --address 0.0.0.0"), "is not an address of");
    assert_fails(hosts.set_up(4, "init --name lab --token-timeout 5"), "--token-timeout");
    assert_fails(hosts.join(4, 1, "abc"), "incomplete or mistyped");
    assert_fails(hosts.run(4, "token"), "no node answers");
    assert!(!hosts.path(4, "").exists());
}

#[test]
#[ignore = "waits for real nodes to join"]
fn three_hosts_form_a_cluster_with_the_right_votes_at_each_step() {
    let hosts = Hosts::new(1);
    let links = |n| format!("--address {} --address {}", hosts.address(n), hosts.address(100 + n));
    let tokens = hosts.init(&format!("--token-timeout 2s {}", links(1)));
    hosts.expect_votes(1, (1, 1, false));
    let policy = hosts.run(1, "export -L").unwrap().replace('"', "");
    for default in [
        "migration-threshold = 3",
        "resource-stickiness = 1",
        "understudy-fence-race-delay = 10s",
        "understudy-self-healing = true",
    ] {
        assert!(policy.lines().any(|line| line == default), "no {default} in {policy}");
    }
    assert_fails(hosts.set_up(1, "init --name lab"), "already a running cluster node");
    let again = |options| hosts.set_up(1, &format!("init {options} {}", links(1)));
    assert!(again("--name lab").unwrap().contains("nothing was changed"));
    for other in [
        "--name shop",
        "--name lab --port 1",
        "--name lab --node other",
        "--name lab --token-timeout 5s",
    ] {
        assert_fails(again(other), "already a running cluster node");
    }
    let extra = ["remote-key", "state/secrets/db/password"];
    fs::create_dir_all(hosts.path(1, "state/secrets/db")).unwrap();
    extra.iter().for_each(|name| fs::write(hosts.path(1, name), name).unwrap());

    let before = hosts.read(1, "etc/corosync.conf");
    for (options, error) in [
        (format!("--node N1 {}", links(2)), "already has a node n1"),
        (links(1), "node n1 has 127."),
        (String::new(), "one --address for each link"),
        (format!("--address ::1 --address {}", hosts.address(102)), "::1 is an IPv6"),
    ] {
        assert_fails(hosts.join(2, 1, &format!("{} {options}", tokens[0])), error);
    }
    assert_eq!(hosts.read(1, "etc/corosync.conf"), before);
    assert!(!hosts.path(2, "").exists());

    hosts.join(2, 1, &format!("{} {}", tokens[0], links(2))).unwrap();
    hosts.expect_votes(2, (2, 2, true));
    let again = |member| hosts.join(2, member, &format!("{} {}", tokens[0], links(2)));
    assert!(again(1).unwrap().contains("nothing was changed"));
    assert_fails(again(9), "already a running cluster node");
    assert_fails(hosts.join(3, 1, &format!("{} {}", tokens[0], links(3))), "already been used");
    assert_eq!(hosts.run(1, "token --revoke").unwrap(), "Revoked 1 token(s).\n");
    assert!(TcpStream::connect((hosts.address(1), PORT)).is_err(), "the port is closed");

    let token = hosts.token(2);
    fs::create_dir_all(hosts.path(3, "")).unwrap();
    fs::write(hosts.path(3, "stdin"), &token).unwrap();
    hosts.join(3, 2, &format!("- {}", links(3))).unwrap();
    hosts.expect_votes(3, (3, 3, false));
    assert!(TcpStream::connect((hosts.address(2), PORT)).is_err(), "the port is closed");
    for name in extra.into_iter().chain(["etc/authkey"]) {
        assert_eq!(hosts.read(3, name), hosts.read(1, name), "{name}");
    }
    hosts.assert_token_timeout(3, "2050");
    let key = hosts.path(3, "etc/authkey");
    assert_eq!(key.metadata().unwrap().permissions().mode() & 0o777, 0o400);
    assert!(hosts.read(3, "etc/corosync.conf").contains(key.to_str().unwrap()));
    assert!(!hosts.read(2, "state/join.log").contains(token.trim()));

    let line = format!("node set-address n3 {}", hosts.address(203));
    assert_fails(hosts.run(3, &line), "choose one with --link");
    hosts.run(3, &format!("{line} --link 1")).unwrap();
    assert!(hosts.read(1, "etc/corosync.conf").contains(&hosts.address(203)));
    hosts.assert_never_lost_quorum();
}

#[test]
#[ignore = "waits until a member gives up on a new node"]
fn a_failed_join_is_undone_and_an_unfinished_one_is_resumed() {
    let hosts = Hosts::new(2);
    let tokens = hosts.init("--tokens 3");
    drop(hosts.begin_join(&tokens[0]));

    let mut absent = hosts.begin_join(&tokens[1]);
    absent.send(&json!({})).unwrap();
    let error = absent.receive::<Value>(LONG).unwrap_err().to_string();
    assert!(error.contains("did not enter the ring") && error.contains("has removed"), "{error}");
    assert!(!hosts.read(1, "etc/corosync.conf").contains("name: n2"));
    hosts.expect_votes(1, (1, 1, false));

    let port = std::net::UdpSocket::bind((hosts.address(2), PORT)).unwrap();
    assert_fails(hosts.join(2, 1, &tokens[2]), "This host is unchanged");
    assert_eq!(hosts.path(2, "etc").read_dir().unwrap().count(), 0);
    drop(port);

    // With this lock taken, the resource manager does not start.
    let lock = File::create(hosts.path(2, "state/supervisor.lock")).unwrap();
    lock.lock().unwrap();
    let token = hosts.token(1);
    assert_fails(hosts.join(2, 1, &token), "is configured, but is not online");
    lock.unlock().unwrap();
    assert!(hosts.join(2, 1, &token).unwrap().contains("Finishing an interrupted join"));
    hosts.expect_votes(2, (2, 2, true));
    hosts.assert_never_lost_quorum();
}

#[test]
#[ignore = "waits for real nodes to join"]
fn a_join_keeps_quorum_without_the_votes_of_the_device() {
    let hosts = Hosts::new(3);
    let tokens = hosts.init("--tokens 3");
    hosts.join(2, 1, &tokens[0]).unwrap();
    let silent = TcpListener::bind((hosts.address(9), 0)).unwrap();
    let (host, port) = (hosts.address(9), silent.local_addr().unwrap().port());
    let device = format!(
        "device {{;model: net;votes: 1;sync_timeout: 1000;net {{;host: {host};port: {port};tls: off;algorithm: lms;}};}}"
    );
    let replace = |nodes: u32, changes: &[(&str, &str)]| {
        for n in 1..=nodes {
            let old = hosts.read(n, "etc/corosync.conf");
            let new = changes.iter().fold(old, |text, (from, to)| text.replace(from, to));
            fs::write(hosts.path(n, "etc/corosync.conf"), new).unwrap();
        }
        hosts.run(1, "ring reload").unwrap();
    };
    replace(2, &[("two_node: 1", &device.replace(';', "\n"))]);
    hosts.expect_votes(2, (3, 2, false));
    hosts.join(3, 1, &tokens[1]).unwrap();
    hosts.expect_votes(3, (5, 3, false));

    replace(3, &[("lms", "ffsplit"), ("votes: 2", "votes: 1")]);
    hosts.join(4, 1, &tokens[2]).unwrap();
    hosts.expect_votes(4, (5, 4, false));
    hosts.assert_never_lost_quorum();
}

#[test]
#[ignore = "waits for real nodes to join"]
fn hosts_with_a_preshared_token_may_start_before_init_and_repeat() {
    let hosts = &Hosts::new(4);
    let generate =
        |options| hosts.run(9, &format!("token --generate --port {PORT} {options}")).unwrap();
    let [token, arbiter, expired] = ["--count 2", "--arbiter", "--valid-for 1s"].map(generate);
    assert_fails(hosts.join(2, 1, &expired), "has expired");
    assert_fails(hosts.join(2, 1, &format!("{token} --wait 1ms")), "Check that `init` has run");
    assert_fails(
        hosts.set_up(1, &format!("init --name lab --port {PORT} --token {expired}")),
        "has expired",
    );
    assert_fails(hosts.set_up(1, &format!("init --name lab --token {token}")), "is for port 25405");

    let file = hosts.machine.folder().join("tokens");
    fs::write(&file, token.clone() + &arbiter).unwrap();
    let provision = |n| {
        let options = format!("--token-file {} --if-needed --json", file.display());
        let output = match n {
            1 => hosts
                .set_up(1, &format!("init --name lab --port {PORT} --token-timeout 4s {options}")),
            _ => hosts.join(n, 1, &options),
        };
        serde_json::from_str::<Value>(&output.unwrap()).unwrap()["changed"].clone()
    };
    std::thread::scope(|scope| {
        for n in [3, 2, 1] {
            scope.spawn(move || assert_eq!(provision(n), true));
        }
    });
    hosts.expect_votes(3, (3, 3, false));
    assert_eq!([1, 2, 3].map(provision), [false; 3]);
    assert!(hosts.read(2, "etc/corosync.conf").contains("token: 4000\n"));
    assert_fails(hosts.set_up(1, "init --name shop --if-needed"), "of another cluster");
    assert_fails(hosts.join(4, 1, &token), "already been used");
    assert_fails(hosts.join(4, 1, &generate("")), "not valid on");
    assert_fails(hosts.join(4, 1, &arbiter), "only for an arbiter");
    assert_fails(
        hosts.join(4, 2, &hosts.run(2, "token --arbiter -q").unwrap()),
        "only for an arbiter",
    );

    let open = hosts.token(2);
    hosts.run(3, "ring rotate-key --dry-run").unwrap();
    let output = hosts.run(3, "ring rotate-key").unwrap();
    assert!(
        output.contains("1 join token(s) on n1") && output.contains("2 join token(s) on n2"),
        "{output}"
    );
    assert_fails(hosts.join(4, 2, &open), "revoked");

    hosts.run(3, "ring shut-down").unwrap();
    cluster_lab::wait_until("n3 has stopped", || hosts.run(3, "ring stats").is_err());
    assert_eq!(provision(3), false);
    assert_fails(hosts.join(3, 9, &format!("{token} --if-needed")), "already has the files");
}

#[test]
#[ignore = "waits for real nodes to join"]
fn a_rebuilt_host_founds_no_cluster_that_runs_anything() {
    let hosts = &Hosts::new(7);
    let token = hosts.run(9, &format!("token --generate --port {PORT}")).unwrap();
    let init =
        || hosts.set_up(1, &format!("init --name lab --port {PORT} --token {token} --if-needed"));
    let cluster =
        cluster_client::Cluster::at(cluster_client::Place::Directory(hosts.path(1, "state")));
    let is_in_standby = || cluster.status().unwrap().cib().to_xml().contains(r#"name="standby""#);
    init().unwrap();
    assert!(is_in_standby());
    assert!(!hosts.run(1, "export -L").unwrap().contains("standby"));
    hosts.join(2, 1, &token).unwrap();
    assert!(!is_in_standby());

    hosts.run(1, "ring shut-down").unwrap();
    cluster_lab::wait_until("n1 has stopped", || hosts.run(1, "ring stats").is_err());
    ["etc", "state"].into_iter().for_each(|name| {
        fs::rename(hosts.path(1, name), hosts.path(2, &format!("old-{name}"))).unwrap()
    });
    assert_fails(init(), "node replace n1");
}
