//! A node and the watchdog of its machine. The device is a file, and `strace` answers for it where the node
//! sets its time; what the node writes to it stays in the file: a zero for a feeding, `V` to disarm it.

use std::fs::Permissions;
use std::os::unix::fs::PermissionsExt;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use cluster_lab::{Daemon, Outcome, Process, Signal, Stack, wait_for, wait_until};

use crate::PROGRAM;
use crate::bed::Bed;

/// The watchdog's time; a well node feeds it more than three times as often.
const TIMEOUT: Duration = Duration::from_secs(3);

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

/// A node of its own.
struct Node {
    bed: Bed,
    supervisor: Daemon,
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

impl Run<'_> {
    fn begin(&self, bed: &Bed) -> Daemon {
        let Run { device, options, timeout, in_all } = *self;
        // With -D the node keeps the process id, and strace runs beside it.
        let mut strace =
            "strace -D -qq -o $LAB_HOME/calls -P $LAB_HOME/watchdog -e trace=ioctl".to_owned();
        if in_all {
            strace += " -f";
        }
        if device == Device::Works {
            strace += " -e inject=ioctl:retval=0";
        }
        if device != Device::None {
            strace += &format!(
                " -E SBD_WATCHDOG_DEV=$LAB_HOME/watchdog -E SBD_WATCHDOG_TIMEOUT={timeout}"
            );
        }
        let paths =
            "--ocf-root $LAB_HOME/ocf --fence-agents $LAB_HOME/fence --log-file $LAB_HOME/log";
        bed.spawn(&format!("{strace} {PROGRAM}"), 1, &format!("{paths} {}", options.join(" ")))
    }
}

impl Node {
    fn start(device: Device, options: &[&str]) -> Node {
        let bed = Bed::new();
        bed.configure(1, 1, 1, "");
        std::fs::write(bed.home(1).join("watchdog"), "").unwrap();
        let supervisor = Run { device, options, timeout: "3", in_all: false }.begin(&bed);
        Node { bed, supervisor }
    }

    /// Runs the node again, whose supervisor has ended.
    fn again(&self, device: Device, timeout: &str) {
        Run { device, options: &[], timeout, in_all: true }.begin(&self.bed);
    }

    fn path(&self, name: &str) -> PathBuf {
        self.bed.home(1).join(name)
    }

    fn written(&self) -> Vec<u8> {
        std::fs::read(self.path("watchdog")).unwrap()
    }

    fn log(&self) -> String {
        self.bed.log(1)
    }

    fn until_logged(&self, text: &str) {
        wait_until(text, || self.log().contains(text));
    }

    fn until_fed(&self) {
        let before = self.written().len();
        wait_until("fed", || self.written().len() > before);
    }

    fn subsystem(&self, name: &str) -> Process {
        let stack = Stack::Understudy(PROGRAM.into());
        // A subsystem's child has the same command line until it calls exec.
        wait_for(name, || {
            let mut found = stack.subsystem(&self.bed.machine(1), name);
            found.pop().filter(|_| found.is_empty())
        })
    }

    /// Runs a tool until it succeeds.
    fn tool(&self, name: &str, arguments: &[&str]) {
        wait_until(name, || self.try_tool(name, arguments).succeeded());
    }

    fn try_tool(&self, name: &str, arguments: &[&str]) -> Outcome {
        Outcome::of(self.bed.machine(1).command(PROGRAM).arg0(name).args(arguments))
    }

    #[track_caller]
    fn end(&self) -> i32 {
        self.supervisor.wait(cluster_lab::TIMEOUT).expect("the node did not exit")
    }

    /// It ended otherwise than in order, so the watchdog was last fed and not disarmed.
    fn expect_armed(&self) {
        let written = self.written();
        assert!(!written.is_empty() && written.iter().all(|byte| *byte == 0), "{written:?}");
        std::thread::sleep(TIMEOUT / 2);
        assert_eq!(self.written(), written, "nobody is left to feed it");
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
        let node = Node::start(Device::Works, options);
        node.until_fed();
        wait_until("the log line", || is_armed(&node));
        node.until_fed();
        node.until_logged(") started");
        node.supervisor.signal(Signal::TERM);
        assert_eq!(node.end(), 0, "{options:?}");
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
        let process = node.subsystem(room);
        node.until_fed();
        process.signal(Signal::STOP);
        // On a busy machine others may be late as well.
        wait_until(room, || {
            let log = node.log();
            let mut lists = log.lines().filter_map(|line| {
                line.split_once("because these subsystems fail the health check: ")
            });
            lists.any(|(_, list)| list.contains(room))
        });
        // What was answered last counts for two thirds of the time.
        std::thread::sleep(TIMEOUT * 2 / 3);
        let fed = node.written();
        std::thread::sleep(TIMEOUT);
        let now = node.written();
        // Messaging replaces what hangs within seconds, after which it is fed again.
        if Path::new(&format!("/proc/{}", process.pid)).exists() {
            assert_eq!(now, fed, "fed although {room} hangs");
            process.signal(Signal::CONT);
        }
        node.until_fed();
    }
    assert!(!node.written().contains(&b'V'));
}

#[test]
#[ignore = "needs strace"]
fn an_end_out_of_order_leaves_it_armed() {
    need_strace();
    let killed = Node::start(Device::Works, &[]);
    killed.until_fed();
    killed.supervisor.signal(Signal::KILL);
    killed.end();
    killed.expect_armed();

    let apart = Node::start(Device::Works, &[]);
    apart.until_fed();
    apart.until_logged(") started");
    apart.subsystem("messaging").signal(Signal::KILL);
    assert_eq!(apart.end(), 102, "without messaging a node cannot go on");
    apart.expect_armed();
}

#[test]
fn the_loss_of_messaging_is_noticed_while_a_subsystem_restarts() {
    let bed = Bed::new();
    bed.configure(1, 1, 1, "");
    let node = Node { supervisor: bed.spawn(PROGRAM, 1, "--log-file $LAB_HOME/log"), bed };
    node.until_logged(") started");
    let messaging = node.subsystem("messaging");
    messaging.signal(Signal::STOP);
    node.subsystem("attributes").signal(Signal::KILL);
    node.until_logged("restarting attributes");
    messaging.signal(Signal::KILL);
    assert_eq!(node.end(), 102);
}

#[test]
#[ignore = "needs strace"]
fn a_node_that_fences_itself_is_not_fed_any_more() {
    need_strace();
    let node = Node::start(Device::Works, &[]);
    node.until_fed();
    node.tool("crm_attribute", &["-n", "stonith-watchdog-timeout", "-v", "10s"]);
    node.until_logged("Added 'watchdog' to device list");
    // It does not come back to say how that went.
    node.try_tool("stonith_admin", &["-F", "node1", "-t", "5"]);
    assert_eq!(node.end(), 101);
    assert!(node.log().contains("self-fencing this node (off)"));
    node.expect_armed();
}

#[test]
#[ignore = "needs strace"]
fn a_device_that_is_no_watchdog_keeps_the_node_from_running() {
    need_strace();
    let node = Node::start(Device::Refuses, &[]);
    assert_eq!(node.end(), 100);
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
        let node = Node::start(device, &[]);
        node.until_logged(") started");
        node.tool("crm_attribute", &["-n", "cluster-delay", "-v", "60s"]);
        for name in ["fencing-watchdog-timeout", "stonith-watchdog-timeout"] {
            let refused = node.try_tool("crm_attribute", &["-n", name, "-v", time]);
            assert!(!refused.succeeded() && refused.stderr.contains(complaint), "{refused:?}");
        }
        node.tool("crm_attribute", &["-n", "cluster-delay", "-v", "61s"]);
        assert!(node.supervisor.is_running(), "it goes on");
    }
}

#[test]
#[ignore = "needs strace"]
fn a_node_for_which_the_time_for_watchdog_fencing_is_too_short_does_not_start() {
    need_strace();
    let node = Node::start(Device::Works, &[]);
    node.until_logged(") started");
    node.tool("crm_attribute", &["-n", "stonith-watchdog-timeout", "-v", "6s"]);
    node.supervisor.signal(Signal::TERM);
    assert_eq!(node.end(), 0);
    node.again(Device::Works, "30");
    assert_eq!(node.end(), 100);
    assert!(node.log().contains("(6s) too short (must be at least 60000ms)"));
    assert!(node.written().ends_with(b"V"), "nothing runs here that others could start");
}

/// `KillMode=process` leaves services to themselves, and others count on the end of this node.
#[test]
#[ignore = "needs strace"]
fn a_node_that_comes_back_without_quorum_where_services_were_started_is_not_fed() {
    need_strace();
    let node = Node::start(Device::Works, &[]);
    node.until_logged(") started");
    node.tool("crm_attribute", &["-n", "stonith-watchdog-timeout", "-v", "60s"]);
    let service = "<primitive id='s' class='ocf' provider='test' type='Service'/>";
    let agent = node.path("ocf/resource.d/test/Service");
    std::fs::create_dir_all(agent.parent().unwrap()).unwrap();
    std::fs::write(&agent, SERVICE).unwrap();
    std::fs::set_permissions(&agent, Permissions::from_mode(0o755)).unwrap();
    node.tool("crm_attribute", &["-n", "stonith-enabled", "-v", "false"]);
    node.tool("cibadmin", &["--create", "--scope", "resources", "--xml-text", service]);
    wait_until("started", || agent.with_extension("runs").exists());
    node.supervisor.signal(Signal::KILL);
    node.end();
    node.bed.machine(1).power_off();
    // The second node never starts.
    node.bed.configure(1, 2, 1, "");
    std::fs::write(node.path("log"), "").unwrap();
    let before = node.written();
    node.again(Device::Works, "30");
    node.until_logged("will be reset, because it has no quorum");
    std::thread::sleep(TIMEOUT);
    assert_eq!(node.written(), before);
    assert!(!node.log().contains("is armed"), "to open it would feed it");
}

#[test]
#[ignore = "needs strace"]
fn a_supervisor_that_takes_over_goes_on_feeding() {
    need_strace();
    let node = Node::start(Device::Works, &[]);
    node.until_fed();
    node.until_logged(") started");
    node.supervisor.signal(Signal::KILL);
    node.end();
    std::fs::write(node.path("log"), "").unwrap();
    node.again(Device::Works, "3");
    node.until_logged("is already running; supervising it without a restart");
    node.until_fed();
    wait_until("the log line", || is_armed(&node));
    node.supervisor.signal(Signal::TERM);
    assert_eq!(node.end(), 0);
    assert!(node.written().ends_with(b"V"));
}

#[test]
#[ignore = "needs strace"]
fn a_time_of_half_seconds_is_refused() {
    let output = Command::new(PROGRAM)
        .args(["run", "--watchdog-timeout", "1500ms"])
        .env_remove("SBD_WATCHDOG_DEV")
        .output()
        .unwrap();
    assert_eq!(output.status.code(), Some(2));
    let text = String::from_utf8_lossy(&output.stderr).into_owned();
    assert!(text.contains("expected a whole number of seconds, at least 1"), "{text}");
}
