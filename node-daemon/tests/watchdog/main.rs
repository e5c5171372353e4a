//! A node and the watchdog of its machine. The device is a file, and `strace` answers for it where the node
//! sets its time; what the node writes to it stays in the file: a zero for a feeding, `V` to disarm it.

#[path = "../power/mod.rs"]
mod power;

use std::fs::Permissions;
use std::net::UdpSocket;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Output, Stdio};
use std::time::{Duration, Instant};

use rustix::process::{Pid, Signal, kill_process};

/// The watchdog's time; a well node feeds it more than three times as often.
const TIMEOUT: Duration = Duration::from_secs(3);
/// Longer than it takes on a busy machine.
const PATIENCE: Duration = Duration::from_secs(90);

/// How the kernel answers when the time is set.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Device {
    /// There is none.
    None,
    /// It takes it.
    Works,
    /// It is no watchdog.
    Refuses,
}

/// An agent whose service is a file beside it.
const SERVICE: &str = r#"#!/bin/sh
case "$1" in
start) touch "$0.runs" ;;
stop) rm -f "$0.runs" ;;
monitor) [ -e "$0.runs" ] || exit 7 ;;
meta-data) echo '<resource-agent name="Service"><version>1</version><parameters/><actions/></resource-agent>' ;;
esac
"#;

/// A node list with one more node, which never comes.
const WITH_ANOTHER: &str =
    "nodelist {\n node {\n nodeid: 2\n name: node2\n ring0_addr: 127.0.0.2\n }\n";

/// A node of its own.
struct Node {
    home: tempfile::TempDir,
    child: Child,
}

/// How a node is run.
struct Run<'a> {
    device: Device,
    options: &'a [&'a str],
    /// `SBD_WATCHDOG_TIMEOUT`.
    timeout: &'a str,
    /// The device is answered for in all threads and subsystems, not only in the thread that begins: a node that
    /// comes back opens it later.
    in_all: bool,
}

fn need_strace() {
    let tried = Command::new("strace").args(["-qq", "-o", "/dev/null", "true"]).status();
    assert!(tried.is_ok_and(|status| status.success()), "needs strace, allowed to trace");
}

fn until<T>(what: &str, mut look: impl FnMut() -> Option<T>) -> T {
    let end = Instant::now() + PATIENCE;
    loop {
        if let Some(seen) = look() {
            return seen;
        }
        assert!(Instant::now() < end, "never: {what}");
        std::thread::sleep(Duration::from_millis(20));
    }
}

fn children(pid: u32) -> Vec<u32> {
    let tasks = std::fs::read_dir(format!("/proc/{pid}/task")).into_iter().flatten().flatten();
    let lists = tasks.filter_map(|task| std::fs::read_to_string(task.path().join("children")).ok());
    let all: Vec<String> = lists.collect();
    all.join(" ").split_whitespace().filter_map(|pid| pid.parse().ok()).collect()
}

fn send(pid: u32, signal: Signal) {
    kill_process(Pid::from_raw(i32::try_from(pid).unwrap()).unwrap(), signal).unwrap();
}

impl Run<'_> {
    fn begin(&self, home: &Path) -> Child {
        let Run { device, options, timeout, in_all } = *self;
        let path = |name: &str| home.join(name);
        let mut command = Command::new("strace");
        command.args(["-qq", "-o"]).arg(path("calls")).arg("-P").arg(path("watchdog"));
        command.args(["-e", "trace=ioctl"]);
        if in_all {
            command.arg("-f");
        }
        if device == Device::Works {
            command.args(["-e", "inject=ioctl:retval=0"]);
        }
        command.arg(env!("CARGO_BIN_EXE_node-daemon"));
        command.args(["run", "--name", "node1", "--config"]).arg(home).args(options);
        for (option, place) in [
            ("--state", "state"),
            ("--ipc-directory", "state"),
            ("--ocf-root", "ocf"),
            ("--fence-agents", "fence"),
            ("--log-file", "log"),
        ] {
            command.arg(option).arg(path(place));
        }
        if device != Device::None {
            command.env("SBD_WATCHDOG_DEV", path("watchdog")).env("SBD_WATCHDOG_TIMEOUT", timeout);
        }
        command.env_remove("PCMK_panic_action").stdin(Stdio::null()).stdout(Stdio::null());
        command.spawn().unwrap()
    }
}

impl Node {
    fn start(device: Device, options: &[&str]) -> Node {
        let home = tempfile::tempdir().unwrap();
        let port = UdpSocket::bind("127.0.0.1:0").unwrap().local_addr().unwrap().port();
        let configuration = include_str!("../single-node.conf").replace("PORT", &port.to_string());
        std::fs::write(home.path().join("corosync.conf"), configuration).unwrap();
        std::fs::write(home.path().join("watchdog"), "").unwrap();
        let child = Run { device, options, timeout: "3", in_all: false }.begin(home.path());
        Node { home, child }
    }

    /// Runs the node again, whose supervisor has ended.
    fn again(&mut self, device: Device, timeout: &str) {
        self.child = Run { device, options: &[], timeout, in_all: true }.begin(self.home.path());
    }

    fn path(&self, name: &str) -> PathBuf {
        self.home.path().join(name)
    }

    fn written(&self) -> Vec<u8> {
        std::fs::read(self.path("watchdog")).unwrap()
    }

    fn log(&self) -> String {
        std::fs::read_to_string(self.path("log")).unwrap_or_default()
    }

    fn until_logged(&self, text: &str) {
        until(text, || self.log().contains(text).then_some(()));
    }

    fn until_fed(&self) {
        let before = self.written().len();
        until("fed", || (self.written().len() > before).then_some(()));
    }

    /// The node itself, below `strace`.
    fn supervisor(&self) -> u32 {
        until("the node", || children(self.child.id()).first().copied())
    }

    fn subsystem(&self, name: &str) -> u32 {
        let is_it = |pid: &u32| {
            let line = std::fs::read(format!("/proc/{pid}/cmdline")).unwrap_or_default();
            let words: Vec<&[u8]> = line.split(|byte| *byte == 0).collect();
            words.get(1..3) == Some(&[b"subsystem", name.as_bytes()])
        };
        until(name, || children(self.supervisor()).into_iter().find(is_it))
    }

    /// Runs a tool until it succeeds.
    fn tool(&self, name: &str, arguments: &[&str]) {
        until(name, || self.try_tool(name, arguments).success().then_some(()));
    }

    fn try_tool(&self, name: &str, arguments: &[&str]) -> ExitStatus {
        self.ask_tool(name, arguments).status
    }

    fn ask_tool(&self, name: &str, arguments: &[&str]) -> Output {
        let tool = self.path(name);
        let _ = std::os::unix::fs::symlink(env!("CARGO_BIN_EXE_node-daemon"), &tool);
        let mut command = Command::new(&tool);
        command.env_clear().env("UNDERSTUDY_IPC_DIRECTORY", self.path("state")).args(arguments);
        command.output().unwrap()
    }

    fn end(&mut self) -> Option<i32> {
        until("the node's end", || self.child.try_wait().unwrap()).code()
    }

    /// It ended otherwise than in order, so the watchdog was last fed and not disarmed.
    fn expect_armed(&self) {
        let written = self.written();
        assert!(!written.is_empty() && written.iter().all(|byte| *byte == 0), "{written:?}");
        std::thread::sleep(TIMEOUT / 2);
        assert_eq!(self.written(), written, "nobody is left to feed it");
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        // The supervisor runs under strace, and would go on without it.
        for pid in children(self.child.id()) {
            let _ = kill_process(Pid::from_raw(pid.cast_signed()).unwrap(), Signal::KILL);
        }
        let state = self.path("state");
        power::cut(&mut self.child, &state);
        if std::thread::panicking() {
            eprintln!("{}", self.log());
        }
    }
}

fn is_armed(node: &Node) -> bool {
    node.log().contains("is armed with a device timeout of 2s; a failed host is reset within twice the watchdog timeout of 3s")
}

#[test]
#[ignore = "needs strace"]
fn fed_while_the_node_runs_and_disarmed_when_it_stops() {
    need_strace();
    for options in [&[][..], &["--single-process"]] {
        let mut node = Node::start(Device::Works, options);
        node.until_fed();
        until("the log line", || is_armed(&node).then_some(()));
        node.until_fed();
        node.until_logged(") started");
        send(node.supervisor(), Signal::TERM);
        assert_eq!(node.end(), Some(0), "{options:?}");
        let written = node.written();
        let (last, fed) = written.split_last().unwrap();
        assert_eq!(*last, b'V', "{options:?}");
        assert!(fed.len() >= 2 && fed.iter().all(|byte| *byte == 0), "{written:?}");
    }
}

#[test]
#[ignore = "needs strace"]
fn not_fed_while_a_subsystem_hangs() {
    need_strace();
    let node = Node::start(Device::Works, &[]);
    node.until_fed();
    for room in ["executor", "fencer", "messaging"] {
        let pid = node.subsystem(room);
        node.until_fed();
        send(pid, Signal::STOP);
        // On a busy machine others may be late as well.
        until(room, || {
            let log = node.log();
            let mut lists = log.lines().filter_map(|line| {
                line.split_once(
                    "keepalives suspended until these subsystems pass the health check: ",
                )
            });
            lists.any(|(_, list)| list.contains(room)).then_some(())
        });
        // What was answered last counts for two thirds of the time.
        std::thread::sleep(TIMEOUT * 2 / 3);
        let fed = node.written();
        std::thread::sleep(TIMEOUT);
        let now = node.written();
        // Messaging replaces what hangs within seconds, after which it is fed again.
        if Path::new(&format!("/proc/{pid}")).exists() {
            assert_eq!(now, fed, "fed although {room} hangs");
            send(pid, Signal::CONT);
        }
        node.until_fed();
    }
    assert!(!node.written().contains(&b'V'));
}

#[test]
#[ignore = "needs strace"]
fn an_end_out_of_order_leaves_it_armed() {
    need_strace();
    let mut killed = Node::start(Device::Works, &[]);
    killed.until_fed();
    send(killed.supervisor(), Signal::KILL);
    killed.end();
    killed.expect_armed();

    let mut apart = Node::start(Device::Works, &[]);
    apart.until_fed();
    apart.until_logged(") started");
    send(apart.subsystem("messaging"), Signal::KILL);
    assert_eq!(apart.end(), Some(102), "without messaging a node cannot go on");
    apart.expect_armed();
}

#[test]
#[ignore = "needs strace"]
fn a_node_that_fences_itself_is_not_fed_any_more() {
    need_strace();
    let mut node = Node::start(Device::Works, &[]);
    node.until_fed();
    node.tool("crm_attribute", &["-n", "stonith-watchdog-timeout", "-v", "10s"]);
    node.until_logged("Added 'watchdog' to device list");
    // It does not come back to say how that went.
    node.try_tool("stonith_admin", &["-F", "node1", "-t", "5"]);
    assert_eq!(node.end(), Some(101));
    assert!(node.log().contains("self-fencing this node (off)"));
    node.expect_armed();
}

#[test]
#[ignore = "needs strace"]
fn a_device_that_is_no_watchdog_keeps_the_node_from_running() {
    need_strace();
    let mut node = Node::start(Device::Refuses, &[]);
    assert_eq!(node.end(), Some(100));
    assert!(node.log().contains("the watchdog refuses a timeout of 2s"));
    assert_eq!(node.written(), b"V");
}

#[test]
#[ignore = "needs strace"]
fn a_time_for_watchdog_fencing_that_does_not_fit_is_refused_where_it_is_set() {
    need_strace();
    for (device, time, complaint) in [
        (Device::None, "10s", "configured (10s) but SBD not active"),
        (Device::Works, "5s", "(5s) too short (must be at least 6000ms)"),
    ] {
        let mut node = Node::start(device, &[]);
        node.until_logged(") started");
        node.tool("crm_attribute", &["-n", "cluster-delay", "-v", "60s"]);
        for name in ["fencing-watchdog-timeout", "stonith-watchdog-timeout"] {
            let refused = node.ask_tool("crm_attribute", &["-n", name, "-v", time]);
            let text = String::from_utf8_lossy(&refused.stderr).into_owned();
            assert!(!refused.status.success() && text.contains(complaint), "{text}");
        }
        node.tool("crm_attribute", &["-n", "cluster-delay", "-v", "61s"]);
        assert_eq!(node.child.try_wait().unwrap(), None, "it goes on");
    }
}

#[test]
#[ignore = "needs strace"]
fn a_node_for_which_the_time_for_watchdog_fencing_is_too_short_does_not_start() {
    need_strace();
    let mut node = Node::start(Device::Works, &[]);
    node.until_logged(") started");
    node.tool("crm_attribute", &["-n", "stonith-watchdog-timeout", "-v", "6s"]);
    send(node.supervisor(), Signal::TERM);
    assert_eq!(node.end(), Some(0));
    node.again(Device::Works, "30");
    assert_eq!(node.end(), Some(100));
    assert!(node.log().contains("(6s) too short (must be at least 60000ms)"));
    assert!(node.written().ends_with(b"V"), "nothing runs here that others could start");
}

/// `KillMode=process` leaves services to themselves, and others count on the end of this node.
#[test]
#[ignore = "needs strace"]
fn a_node_that_comes_back_without_quorum_where_services_were_started_is_not_fed() {
    need_strace();
    let mut node = Node::start(Device::Works, &[]);
    node.until_logged(") started");
    node.tool("crm_attribute", &["-n", "stonith-watchdog-timeout", "-v", "60s"]);
    let service = "<primitive id='s' class='ocf' provider='test' type='Service'/>";
    let agent = node.path("ocf/resource.d/test/Service");
    std::fs::create_dir_all(agent.parent().unwrap()).unwrap();
    std::fs::write(&agent, SERVICE).unwrap();
    std::fs::set_permissions(&agent, Permissions::from_mode(0o755)).unwrap();
    node.tool("crm_attribute", &["-n", "stonith-enabled", "-v", "false"]);
    node.tool("cibadmin", &["--create", "--scope", "resources", "--xml-text", service]);
    until("started", || agent.with_extension("runs").exists().then_some(()));
    send(node.supervisor(), Signal::KILL);
    node.end();
    let state = node.path("state");
    power::cut(&mut node.child, &state);
    let path = node.path("corosync.conf");
    let configuration = std::fs::read_to_string(&path).unwrap();
    std::fs::write(&path, configuration.replace("nodelist {", WITH_ANOTHER)).unwrap();
    std::fs::write(node.path("log"), "").unwrap();
    let before = node.written();
    node.again(Device::Works, "30");
    node.until_logged("keepalives suspended until these subsystems pass the health check: fencer");
    std::thread::sleep(TIMEOUT);
    assert_eq!(node.written(), before);
    assert!(!node.log().contains("is armed"), "to open it would feed it");
}

#[test]
#[ignore = "needs strace"]
fn a_supervisor_that_takes_over_goes_on_feeding() {
    need_strace();
    let mut node = Node::start(Device::Works, &[]);
    node.until_fed();
    node.until_logged(") started");
    send(node.supervisor(), Signal::KILL);
    node.end();
    std::fs::write(node.path("log"), "").unwrap();
    node.again(Device::Works, "3");
    node.until_logged("is already running; supervising it without a restart");
    node.until_fed();
    until("the log line", || is_armed(&node).then_some(()));
    send(node.supervisor(), Signal::TERM);
    assert_eq!(node.end(), Some(0));
    assert!(node.written().ends_with(b"V"));
}

#[test]
#[ignore = "needs strace"]
fn a_time_of_half_seconds_is_refused() {
    let output = Command::new(env!("CARGO_BIN_EXE_node-daemon"))
        .args(["run", "--watchdog-timeout", "1500ms"])
        .env_remove("SBD_WATCHDOG_DEV")
        .output()
        .unwrap();
    assert_eq!(output.status.code(), Some(2));
    let text = String::from_utf8_lossy(&output.stderr).into_owned();
    assert!(text.contains("expected a whole number of seconds, at least 1"), "{text}");
}
