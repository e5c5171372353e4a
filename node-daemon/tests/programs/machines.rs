//! Machines as namespaces: each with a network, processes and files of its own, connected by a switch. Needs root.
//!
//! Nothing of a machine is left when its handle is dropped: all of its processes belong to a namespace that ends with
//! its first one.

use std::io::{BufRead, BufReader, Write};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Output, Stdio};
use std::time::{Duration, Instant};

/// Longer than anything takes on a busy machine.
pub const SOON: Duration = Duration::from_secs(90);

/// What a machine has for itself, besides its network and processes.
const PREPARE: &str = r#"
set -e
exec 3<"$PROGRAM"
for place in /dev/shm /run /tmp /var/log /var/lib/pacemaker /var/lib/corosync /etc/corosync; do
    mount -t tmpfs -o mode=1777 tmpfs "$place"
done
if [ ! -e "$PROGRAM" ]; then # it was built below one of these places
    install -D /dev/null "$PROGRAM"
    mount --no-canonicalize --bind /proc/self/fd/3 "$PROGRAM"
fi
# The panic of a cluster node is not this machine's.
[ ! -e /proc/sysrq-trigger ] || mount --bind /dev/null /proc/sysrq-trigger
mkdir -p /run/lock /run/crm /var/log/pacemaker /var/lib/pacemaker/cib /var/lib/pacemaker/pengine \
    /var/lib/pacemaker/cores /var/lib/pacemaker/blackbox
if id hacluster >/dev/null 2>&1; then
    chown -R hacluster:haclient /run/crm /var/log/pacemaker /var/lib/pacemaker
fi
hostname "$0"
ip link set lo up
exec sleep infinity
"#;

/// Ends with its handle.
struct Holder(Child);

impl Drop for Holder {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// Runs `script` in new namespaces until the handle is dropped.
fn hold(namespaces: &[&str], script: &str, name: &str) -> Holder {
    let mut command = Command::new("unshare");
    command.args(namespaces).args(["sh", "-c", script, name]);
    // Whatever happens to the test, its machines do not outlive it.
    let command = Command::new("setpriv")
        .args(["--pdeathsig", "KILL"])
        .arg(command.get_program())
        .args(command.get_args())
        .env("PROGRAM", env!("CARGO_BIN_EXE_node-daemon"))
        .stdin(Stdio::null())
        .spawn();
    Holder(command.expect("unshare and setpriv of util-linux"))
}

fn said(output: &Output) -> String {
    String::from_utf8_lossy(&[&output.stdout[..], &output.stderr].concat()).into_owned()
}

/// The first process of a namespace that `holder` has made.
fn first_process(holder: &Holder) -> u32 {
    let id = holder.0.id();
    let children = PathBuf::from(format!("/proc/{id}/task/{id}/children"));
    wait("a machine begins", || {
        let children = std::fs::read_to_string(&children).ok()?;
        let child: u32 = children.split_whitespace().next()?.parse().ok()?;
        // It has done what it had to do once it sleeps.
        let name = std::fs::read_to_string(format!("/proc/{child}/comm")).ok()?;
        (name.trim() == "sleep").then_some(child)
    })
}

/// Waits until something gives an answer.
pub fn wait<T>(what: &str, mut look: impl FnMut() -> Option<T>) -> T {
    let end = Instant::now() + SOON;
    loop {
        if let Some(found) = look() {
            return found;
        }
        assert!(Instant::now() < end, "not within {SOON:?}: {what}");
        std::thread::sleep(Duration::from_millis(50));
    }
}

/// A machine that is on.
struct Machine {
    holder: Holder,
    first: u32,
}

/// Machines 1 to n with the addresses 10.91.0.n.
pub struct Machines {
    switch: Holder,
    all: Vec<Option<Machine>>,
    configuration: String,
}

impl Machines {
    /// Switches them on, with a `corosync.conf` that lists them.
    pub fn start(count: usize) -> Machines {
        let script = "ip link add br0 type bridge && ip link set br0 up && exec sleep infinity";
        let switch = hold(&["--net", "--fork", "--pid", "--kill-child"], script, "switch");
        let mut configuration =
            "totem {\n version: 2\n cluster_name: lab\n token: 1000\n crypto_cipher: none\n \
             crypto_hash: none\n}\nquorum {\n provider: corosync_votequorum\n}\n\
             logging {\n to_syslog: no\n to_stderr: yes\n}\nnodelist {\n"
                .to_owned();
        for n in 1..=count {
            configuration +=
                &format!(" node {{\n  nodeid: {n}\n  name: n{n}\n  ring0_addr: 10.91.0.{n}\n }}\n");
        }
        configuration += "}\n";
        let mut machines = Machines { switch, all: Vec::new(), configuration };
        for n in 1..=count {
            machines.all.push(None);
            machines.on(n);
        }
        machines
    }

    /// Switches a machine on, with empty disks.
    pub fn on(&mut self, n: usize) {
        let namespaces = [
            "--net",
            "--mount",
            "--uts",
            "--ipc",
            "--pid",
            "--fork",
            "--kill-child",
            "--mount-proc",
        ];
        let holder = hold(&namespaces, PREPARE, &format!("n{n}"));
        let (first, switch) = (first_process(&holder), first_process(&self.switch));
        let port = format!("p{n}");
        let link = format!(
            "ip link del {port} 2>/dev/null; ip link add {port} type veth peer name eth0 netns {first} && \
             ip link set {port} master br0 up"
        );
        let plugged = Command::new("nsenter")
            .args(["--target", &switch.to_string(), "--net", "sh", "-c", &link])
            .output()
            .unwrap();
        assert!(plugged.status.success(), "{}", said(&plugged));
        self.all[n - 1] = Some(Machine { holder, first });
        self.run(n, &format!("ip addr add 10.91.0.{n}/24 dev eth0 && ip link set eth0 up"));
        self.write(n, "/etc/corosync/corosync.conf", &self.configuration);
    }

    /// Takes a machine's power.
    pub fn off(&mut self, n: usize) {
        self.all[n - 1] = None;
    }

    /// Whether a machine has ended by itself.
    pub fn has_ended(&mut self, n: usize) -> bool {
        let machine = self.all[n - 1].as_mut().expect("a machine that is on");
        machine.holder.0.try_wait().unwrap().is_some()
    }

    /// Pulls a machine's cable, or puts it in again.
    pub fn plug(&self, n: usize, state: &str) {
        let switch = first_process(&self.switch).to_string();
        let port = format!("p{n}");
        let status = Command::new("nsenter")
            .args(["--target", &switch, "--net", "ip", "link", "set", &port, state])
            .status();
        assert!(status.unwrap().success());
    }

    fn command(&self, n: usize, line: &str) -> Command {
        let machine = self.all[n - 1].as_ref().expect("a machine that is on");
        let mut command = Command::new("nsenter");
        command.args(["--target", &machine.first.to_string(), "--all", "sh", "-c", line]);
        command.env_remove("SBD_DEVICE").env_remove("SBD_WATCHDOG_DEV").stdin(Stdio::null());
        command
    }

    /// Runs a command line on a machine: whether it succeeds, and what it says.
    pub fn ask(&self, n: usize, line: &str) -> (bool, String) {
        let output = self.command(n, line).output().unwrap();
        (output.status.success(), said(&output))
    }

    /// The same, of one that has to succeed.
    pub fn run(&self, n: usize, line: &str) -> String {
        let (done, said) = self.ask(n, line);
        assert!(done, "n{n}: {line}: {said}");
        said
    }

    /// Starts a program that goes on; it ends with its machine. What it says is in the log of that name.
    pub fn start_program(&self, n: usize, name: &str, line: &str) {
        let line = format!(
            "exec 3>/var/log/{name}.log && echo $$ >/run/{name}.pid && echo started && \
             exec {line} >&3 2>&3 3>&-"
        );
        let mut child = self.command(n, &line).stdout(Stdio::piped()).spawn().unwrap();
        // Callers read the log and the pid file, so both must exist before this returns.
        let mut answer = String::new();
        BufReader::new(child.stdout.take().unwrap()).read_line(&mut answer).unwrap();
        assert_eq!(answer, "started\n", "n{n}: {line}");
        std::thread::spawn(move || child.wait());
    }

    /// Waits until a program has ended that was started under this name.
    pub fn wait_for_end(&self, n: usize, name: &str) {
        self.run(
            n,
            &format!("while kill -0 $(cat /run/{name}.pid) 2>/dev/null; do sleep 0.1; done"),
        );
    }

    /// Writes a file on a machine.
    pub fn write(&self, n: usize, path: &str, text: &str) {
        let mut command = self.command(n, &format!("cat >{path}"));
        let mut child = command.stdin(Stdio::piped()).spawn().unwrap();
        child.stdin.take().unwrap().write_all(text.as_bytes()).unwrap();
        assert!(child.wait().unwrap().success());
    }

    /// Starts corosync on a machine.
    pub fn start_corosync(&self, n: usize) {
        self.start_program(n, "messaging", "corosync -f");
    }

    /// Starts our messaging on a machine.
    pub fn start_messaging(&self, n: usize) {
        let program = Path::new(env!("CARGO_BIN_EXE_node-daemon")).display();
        self.start_program(
            n,
            "messaging",
            &format!("{program} run --messaging-only --state /run/understudy"),
        );
    }
}
