//! A Pacemaker Remote node as a process: a cluster node commands it, its programs reach the cluster, and it
//! ends when the cluster lets it. Programs drive its executor, and that of a cluster node, by one protocol.

use std::fs::{self, Permissions};
use std::io::{BufRead, BufReader};
use std::net::SocketAddr;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::{Child, Command as Process, Stdio};
use std::sync::Arc;
use std::time::{Duration, Instant};

use lrm::operation::{Action, Interval, Parameters, Request, Resource, ResourceId};
use lrm::protocol::{
    ClientMessage, Command, Hello, Notification, Numbered, Payload, ProxyMessage, ServerMessage,
    Service, VERSION,
};
use lrm::remote::{ConnectionError, PresharedKey, RemoteExecutor};
use node_daemon::ipc::client::Client;
use node_daemon::ipc::{Endpoint, Place};

const PATIENCE: Duration = Duration::from_secs(30);

/// The daemon; it is killed when a test fails.
struct Daemon {
    process: Child,
    directory: tempfile::TempDir,
    address: SocketAddr,
}

impl Daemon {
    fn start() -> Daemon {
        let directory = tempfile::tempdir().unwrap();
        let key = directory.path().join("authkey");
        fs::write(&key, [7; 4096]).unwrap();
        fs::set_permissions(&key, Permissions::from_mode(0o600)).unwrap();
        let agents = Path::new(env!("CARGO_MANIFEST_DIR")).join("../lrm/agents");
        let mut process = Process::new(env!("CARGO_BIN_EXE_node-daemon"))
            .args(["remote", "--port", "0", "--address", "127.0.0.1", "--log-level", "info"])
            .args(["--key".as_ref(), key.as_os_str(), "--ocf-root".as_ref(), agents.as_os_str()])
            .args(["--state".as_ref(), directory.path().as_os_str()])
            .args(["--ipc-directory".as_ref(), directory.path().as_os_str()])
            .env("PCMK_logfile", directory.path().join("detail.log"))
            .env("PCMK_logfacility", "none")
            .stderr(Stdio::piped())
            .spawn()
            .unwrap();
        let mut log = BufReader::new(process.stderr.take().unwrap()).lines().map(Result::unwrap);
        let line =
            log.find(|line| line.contains("is listening for cluster connections on ")).unwrap();
        let address = line.rsplit(' ').next().unwrap().parse().unwrap();
        std::thread::spawn(move || log.for_each(|line| eprintln!("{line}")));
        Daemon { process, directory, address }
    }

    fn place(&self) -> Place {
        Place::Directory(self.directory.path().to_owned())
    }
}

impl Drop for Daemon {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

/// The cluster's side.
struct Cluster(RemoteExecutor);

impl Cluster {
    fn connect(daemon: &Daemon) -> Cluster {
        let key = Arc::new(PresharedKey::new(vec![7; 4096]).unwrap());
        let mut cluster = Cluster(RemoteExecutor::connect(daemon.address, &key).unwrap());
        let hello = Hello { name: "n1".into(), version: VERSION, is_provider: true };
        assert_eq!(cluster.ask(Command::Hello(hello)), 0);
        cluster
    }

    /// The next message, or how the connection ended.
    fn next(&mut self) -> Result<Numbered<ServerMessage>, ConnectionError> {
        let end = Instant::now() + PATIENCE;
        loop {
            if let Some(message) = self.0.receive()? {
                return Ok(message.unwrap());
            }
            assert!(Instant::now() < end, "the remote node says nothing");
            std::thread::sleep(Duration::from_millis(1));
        }
    }

    /// Sends a command and gives the code of its reply.
    fn ask(&mut self, command: Command) -> i32 {
        let number = self.0.send(ClientMessage::Command(command)).unwrap();
        loop {
            if let Numbered { number: Some(to), message: ServerMessage::Reply(reply) } =
                self.next().unwrap()
                && to == number
            {
                return reply.code;
            }
        }
    }

    fn proxied(&mut self) -> ProxyMessage {
        loop {
            if let ServerMessage::Proxy(message) = self.next().unwrap().message {
                return message;
            }
        }
    }

    fn result(&mut self) -> String {
        loop {
            if let ServerMessage::Notification(Notification::Completed(result)) =
                self.next().unwrap().message
            {
                return format!("{} {}", result.action, result.outcome.exit.text());
            }
        }
    }
}

#[test]
fn a_cluster_runs_resources_on_it_and_stops_them_before_it_ends() {
    let mut daemon = Daemon::start();
    let mut cluster = Cluster::connect(&daemon);
    let id = ResourceId::new("d").unwrap();
    let agent = Arc::new("ocf:understudy:Dummy".parse().unwrap());
    let resource = Resource { id: id.clone(), agent, drop_recurring: true };
    assert_eq!(cluster.ask(Command::Register(resource)), 0);
    let state = daemon.directory.path().join("dummy.state");
    let run = |action: &str| {
        let action = Action::new(action).unwrap();
        let parameters = Parameters::from_pairs([("state", state.to_str().unwrap())]).unwrap();
        let request = Request::once(id.clone(), action, Duration::from_secs(20)).with(parameters);
        Command::Execute(request)
    };
    assert!(cluster.ask(run("start")) > 0);
    assert_eq!(cluster.result(), "start OK");
    assert!(state.exists());

    let pid = i32::try_from(daemon.process.id()).unwrap();
    let pid = rustix::process::Pid::from_raw(pid).unwrap();
    rustix::process::kill_process(pid, rustix::process::Signal::TERM).unwrap();
    assert_eq!(cluster.proxied(), ProxyMessage::ShutdownRequest);
    cluster.0.send(ClientMessage::Proxy(ProxyMessage::ShutdownAccepted)).unwrap();
    assert!(cluster.ask(run("stop")) > 0);
    assert_eq!(cluster.result(), "stop OK");
    assert!(!state.exists());
    assert!(daemon.process.try_wait().unwrap().is_none(), "it did not wait");
    drop(cluster);
    assert!(daemon.process.wait().unwrap().success());
}

#[test]
fn it_runs_a_monitor_early_when_a_process_exits() {
    let daemon = Daemon::start();
    let mut cluster = Cluster::connect(&daemon);
    let id = ResourceId::new("d").unwrap();
    let agent = Arc::new("ocf:understudy:Dummy".parse().unwrap());
    let resource = Resource { id: id.clone(), agent, drop_recurring: true };
    assert_eq!(cluster.ask(Command::Register(resource)), 0);
    let mut service = Process::new("cat").stdin(Stdio::piped()).spawn().unwrap();
    let [state, pid_file] = ["state", "pid"].map(|name| daemon.directory.path().join(name));
    fs::write(&pid_file, service.id().to_string()).unwrap();
    let pairs = [("state", &state), (lrm::watch::SETTING, &pid_file)];
    let pairs = pairs.map(|(name, path)| (name, path.to_str().unwrap()));
    for (action, interval) in [("start", 0), ("monitor", 3_600_000)] {
        let request = Request::once(id.clone(), Action::new(action).unwrap(), PATIENCE)
            .every(Interval::from_millis(interval))
            .with(Parameters::from_pairs(pairs).unwrap());
        assert!(cluster.ask(Command::Execute(request)) > 0);
        assert_eq!(cluster.result(), format!("{action} OK"));
    }
    fs::remove_file(&state).unwrap();
    service.kill().unwrap();
    service.wait().unwrap();
    assert_eq!(cluster.result(), "monitor Not running");
}

#[test]
fn it_logs_to_pacemakers_file_and_reopens_it_on_sighup() {
    let daemon = Daemon::start();
    let file = daemon.directory.path().join("detail.log");
    let wait_for = |text: &str| {
        let end = Instant::now() + PATIENCE;
        while !fs::read_to_string(&file).is_ok_and(|log| log.contains(text)) {
            assert!(Instant::now() < end, "the log lacks `{text}`");
            drop(Cluster::connect(&daemon));
        }
    };
    wait_for(&format!(" pacemaker-remoted[{}] notice: remote: ", daemon.process.id()));
    fs::remove_file(&file).unwrap();
    let pid = rustix::process::Pid::from_child(&daemon.process);
    rustix::process::kill_process(pid, rustix::process::Signal::HUP).unwrap();
    wait_for("connected to the cluster through n1");
}

#[test]
fn its_programs_reach_the_cluster() {
    let daemon = Daemon::start();
    let mut cluster = Cluster::connect(&daemon);
    let mut program = Client::connect(&daemon.place(), Endpoint::Attributes).unwrap();
    let asks = std::thread::spawn(move || {
        let answer = program.ask(r#"<x t="attrd" task="query" attr_name="a"/>"#, PATIENCE).unwrap();
        (answer, program.event(PATIENCE).unwrap())
    });
    let ProxyMessage::Open { session, service: Service::Attributes } = cluster.proxied() else {
        panic!("no session")
    };
    let ProxyMessage::Request { id, payload, .. } = cluster.proxied() else { panic!("no request") };
    assert!(payload.as_str().contains("attr_name"));
    let payload = |text| Payload::new(text).unwrap();
    let response =
        ProxyMessage::Response { session: session.clone(), id, payload: payload("<answer/>") };
    cluster.0.send(ClientMessage::Proxy(response)).unwrap();
    let event = ProxyMessage::Event { session: session.clone(), payload: payload("<event/>") };
    cluster.0.send(ClientMessage::Proxy(event)).unwrap();
    assert_eq!(asks.join().unwrap(), ("<answer/>".to_owned(), "<event/>".to_owned()));
    assert_eq!(cluster.proxied(), ProxyMessage::Close { session });
}

/// Asks a program's way of an executor; gives the code of the reply.
fn order(program: &mut Client, command: Command) -> i32 {
    let text = Numbered::local(ClientMessage::Command(command)).to_xml();
    let reply = program.ask(&text, PATIENCE).unwrap();
    match Numbered::<ServerMessage>::from_xml(&reply).unwrap().message {
        ServerMessage::Reply(reply) => reply.code,
        other => panic!("{other:?}"),
    }
}

/// Runs a resource through the endpoint of a node's executor.
fn drive_executor(place: &Place, scratch: &Path) {
    let end = Instant::now() + PATIENCE;
    let mut program = loop {
        match Client::connect(place, Endpoint::Executor) {
            Ok(program) => break program,
            Err(error) => assert!(Instant::now() < end, "{error}"),
        }
        std::thread::sleep(Duration::from_millis(20));
    };
    let hello = Hello { name: "test".into(), version: VERSION, is_provider: false };
    assert_eq!(order(&mut program, Command::Hello(hello)), 0);
    let id = ResourceId::new("driven").unwrap();
    let agent = Arc::new("ocf:understudy:Dummy".parse().unwrap());
    assert_eq!(order(&mut program, Command::Look(id.clone())), -19);
    let resource = Resource { id: id.clone(), agent, drop_recurring: true };
    assert_eq!(order(&mut program, Command::Register(resource)), 0);
    let state = scratch.join("driven.state");
    for action in ["start", "stop"] {
        let parameters = Parameters::from_pairs([("state", state.to_str().unwrap())]).unwrap();
        let action = Action::new(action).unwrap();
        let request = Request::once(id.clone(), action, Duration::from_secs(20)).with(parameters);
        let call = order(&mut program, Command::Execute(request));
        let result = loop {
            let event = program.event(PATIENCE).unwrap();
            if let ServerMessage::Notification(Notification::Completed(result)) =
                Numbered::<ServerMessage>::from_xml(&event).unwrap().message
            {
                break result;
            }
        };
        assert_eq!(i32::try_from(result.call.0), Ok(call));
        assert!(result.outcome.is_ok(), "{result:?}");
        assert_eq!(state.exists(), result.action.is("start"));
    }
    assert_eq!(order(&mut program, Command::Unregister(id)), 0);
}

#[test]
fn programs_drive_a_remote_nodes_executor() {
    let daemon = Daemon::start();
    drive_executor(&daemon.place(), daemon.directory.path());
}

#[test]
fn programs_drive_a_cluster_nodes_executor() {
    let directory = tempfile::tempdir().unwrap();
    let home = directory.path();
    let port = std::net::UdpSocket::bind("127.0.0.1:0").unwrap().local_addr().unwrap().port();
    let configuration = include_str!("../single-node.conf").replace("PORT", &port.to_string());
    fs::write(home.join("corosync.conf"), configuration).unwrap();
    let agents = Path::new(env!("CARGO_MANIFEST_DIR")).join("../lrm/agents");
    let process = Process::new(env!("CARGO_BIN_EXE_node-daemon"))
        .env_remove("SBD_WATCHDOG_DEV")
        .args(["run", "--name", "node1", "--single-process"])
        .args(["--config".as_ref(), home.as_os_str(), "--state".as_ref(), home.as_os_str()])
        .args([
            "--fence-agents".as_ref(),
            home.as_os_str(),
            "--ocf-root".as_ref(),
            agents.as_os_str(),
        ])
        .args(["--ipc-directory".as_ref(), home.as_os_str()])
        .stdin(Stdio::null())
        .spawn()
        .unwrap();
    let address = ([127, 0, 0, 1], port).into();
    let node = Daemon { process, directory, address };
    // Connections are closed until the executor has started, which it has before the node joins.
    let (cluster, end) = (cluster_client::Cluster::at(node.place()), Instant::now() + PATIENCE);
    let has_joined =
        |status: cluster_client::Status| status.nodes().iter().any(|it| it.is_online());
    while !cluster.status().is_ok_and(has_joined) {
        assert!(Instant::now() < end, "the node did not join");
        std::thread::sleep(Duration::from_millis(20));
    }
    drive_executor(&node.place(), node.directory.path());
}

/// Corosync and Pacemaker themselves are the cluster.
#[test]
#[ignore = "needs root, corosync and pacemaker"]
fn a_classic_cluster_has_it_as_its_remote_node() {
    let is_there = |program: &str| Path::new("/usr/sbin").join(program).exists();
    let can_run = rustix::process::geteuid().is_root()
        && ["corosync", "pacemakerd", "crm_mon"].into_iter().all(is_there);
    assert!(can_run, "needs root, corosync and pacemaker; see node-daemon/tests/install.sh");
    let script = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/remote/classic-cluster.sh");
    let output = Process::new(script).arg(env!("CARGO_BIN_EXE_node-daemon")).output().unwrap();
    let (told, errors) =
        (String::from_utf8_lossy(&output.stdout), String::from_utf8_lossy(&output.stderr));
    assert!(output.status.success(), "{told}{errors}");
}
