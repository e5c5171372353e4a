//! A Pacemaker Remote node as a process: a cluster node commands it, its programs reach the cluster, and it
//! ends when the cluster lets it. Programs drive its executor, and that of a cluster node, by one protocol.

use std::fs::{self, Permissions};
use std::net::SocketAddr;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::{Command as Process, Stdio};
use std::sync::Arc;
use std::time::Duration;

use cluster_ipc::client::Client;
use cluster_ipc::{Endpoint, Place};
use cluster_lab::{Kind, Lab, Setup, Signal, Stack, TIMEOUT, wait_for, wait_until};
use lrm::operation::{Action, Interval, Parameters, Request, Resource, ResourceId};
use lrm::protocol::{
    ClientMessage, Command, Hello, Notification, Numbered, Payload, ProxyMessage, ServerMessage,
    Service, VERSION,
};
use lrm::remote::{ConnectionError, PresharedKey, RemoteExecutor};

use crate::PROGRAM;
use crate::bed::Bed;

const AGENTS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../lrm/agents");
const WAIT_LIMIT: Duration = Duration::from_secs(30);

/// The daemon; it is killed when a test fails.
struct Daemon {
    process: cluster_lab::Daemon,
    lab: Lab,
    address: SocketAddr,
}

impl Daemon {
    fn start() -> Daemon {
        let lab = Lab::default();
        let key = lab.folder().join("authkey");
        fs::write(&key, [7; 4096]).unwrap();
        fs::set_permissions(&key, Permissions::from_mode(0o600)).unwrap();
        let folder = lab.folder().display();
        let line = format!(
            "env PCMK_logfile={folder}/detail.log PCMK_logfacility=none {PROGRAM} remote --port 0 \
             --address 127.0.0.1 --log-level info --key {folder}/authkey --ocf-root {AGENTS} \
             --state {folder}/state --ipc-directory {folder}/state"
        );
        let process = lab.add("remote", Kind::Loopback).spawn("node", &line);
        let address = wait_for("the remote node listens", || {
            let log = process.log();
            let (_, rest) = log.split_once("is listening for cluster connections on ")?;
            Some(rest.split_once('\n')?.0.parse().unwrap())
        });
        Daemon { process, lab, address }
    }

    fn place(&self) -> Place {
        Place::Directory(self.lab.folder().join("state"))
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
        wait_for("a message", || self.0.receive().transpose()).map(Result::unwrap)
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
    let daemon = Daemon::start();
    let mut cluster = Cluster::connect(&daemon);
    let id = ResourceId::new("d").unwrap();
    let agent = Arc::new("ocf:understudy:Dummy".parse().unwrap());
    let resource = Resource { id: id.clone(), agent, drop_recurring: true };
    assert_eq!(cluster.ask(Command::Register(resource)), 0);
    let state = daemon.lab.folder().join("dummy.state");
    let run = |action: &str| {
        let action = Action::new(action).unwrap();
        let parameters = Parameters::from_pairs([("state", state.to_str().unwrap())]).unwrap();
        let request = Request::once(id.clone(), action, Duration::from_secs(20)).with(parameters);
        Command::Execute(request)
    };
    assert!(cluster.ask(run("start")) > 0);
    assert_eq!(cluster.result(), "start OK");
    assert!(state.exists());

    daemon.process.signal(Signal::TERM);
    assert_eq!(cluster.proxied(), ProxyMessage::ShutdownRequest);
    cluster.0.send(ClientMessage::Proxy(ProxyMessage::ShutdownAccepted)).unwrap();
    assert!(cluster.ask(run("stop")) > 0);
    assert_eq!(cluster.result(), "stop OK");
    assert!(!state.exists());
    assert!(daemon.process.is_running(), "it did not wait");
    drop(cluster);
    assert_eq!(daemon.process.wait(TIMEOUT), Some(0));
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
    let [state, pid_file] = ["dummy.state", "pid"].map(|name| daemon.lab.folder().join(name));
    fs::write(&pid_file, service.id().to_string()).unwrap();
    let pairs = [("state", &state), (lrm::watch::SETTING, &pid_file)];
    let pairs = pairs.map(|(name, path)| (name, path.to_str().unwrap()));
    for (action, interval) in [("start", 0), ("monitor", 3_600_000)] {
        let request = Request::once(id.clone(), Action::new(action).unwrap(), WAIT_LIMIT)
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
    let file = daemon.lab.folder().join("detail.log");
    let wait_for = |text: &str| {
        wait_until(text, || {
            drop(Cluster::connect(&daemon));
            fs::read_to_string(&file).is_ok_and(|log| log.contains(text))
        });
    };
    wait_for(&format!(" pacemaker-remoted[{}] notice: remote: ", daemon.process.pid().unwrap()));
    fs::remove_file(&file).unwrap();
    daemon.process.signal(Signal::HUP);
    wait_for("connected to the cluster through n1");
}

#[test]
fn its_programs_reach_the_cluster() {
    let daemon = Daemon::start();
    let mut cluster = Cluster::connect(&daemon);
    let mut program = Client::connect(&daemon.place(), Endpoint::Attributes).unwrap();
    let asks = std::thread::spawn(move || {
        let answer =
            program.ask(r#"<x t="attrd" task="query" attr_name="a"/>"#, WAIT_LIMIT).unwrap();
        (answer, program.event(WAIT_LIMIT).unwrap())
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
    let reply = program.ask(&text, WAIT_LIMIT).unwrap();
    match Numbered::<ServerMessage>::from_xml(&reply).unwrap().message {
        ServerMessage::Reply(reply) => reply.code,
        other => panic!("{other:?}"),
    }
}

/// Runs a resource through the endpoint of a node's executor.
fn drive_executor(place: &Place, scratch: &Path) {
    let mut program = wait_for("the executor", || Client::connect(place, Endpoint::Executor).ok());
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
            let event = program.event(WAIT_LIMIT).unwrap();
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
    drive_executor(&daemon.place(), daemon.lab.folder());
}

#[test]
fn programs_drive_a_cluster_nodes_executor() {
    let bed = Bed::new();
    bed.configure(1, 1, 1, "");
    bed.spawn(
        PROGRAM,
        1,
        &format!("--single-process --fence-agents $LAB_HOME --ocf-root {AGENTS}"),
    );
    let place = Place::Directory(bed.home(1).join("state"));
    // Connections are closed until the executor has started, which it has before the node joins.
    let cluster = cluster_client::Cluster::at(place.clone());
    let has_joined =
        |status: cluster_client::Status| status.nodes().iter().any(|it| it.is_online());
    wait_until("the node has joined", || cluster.status().is_ok_and(has_joined));
    drive_executor(&place, &bed.home(1));
}

/// Corosync and Pacemaker themselves are the cluster.
#[test]
#[ignore = "needs root, corosync and pacemaker"]
fn a_classic_cluster_has_it_as_its_remote_node() {
    let mut setup = Setup::new(Stack::Pacemaker, 1)
        .option("stonith-enabled", "false")
        .option("dc-deadtime", "2s");
    setup.resources = r#"
        <primitive id="far" class="ocf" provider="pacemaker" type="remote">
          <instance_attributes id="far-i"><nvpair id="far-s" name="server" value="node2"/></instance_attributes>
          <operations><op id="far-m" name="monitor" interval="10s"/></operations></primitive>
        <primitive id="d" class="ocf" provider="pacemaker" type="Dummy">
          <operations><op id="d-m" name="monitor" interval="5s"/></operations></primitive>"#.into();
    setup.constraints = r#"<rsc_location id="l" rsc="d" node="far" score="INFINITY"/>
        <rsc_location id="m" rsc="d" node="node1" score="-INFINITY"/>"#
        .into();
    let cluster = setup.build();
    // Its CLI tools are Pacemaker's.
    let remote = cluster.add_node();
    let daemon = remote.spawn("node", &format!("{PROGRAM} remote"));
    cluster.start("node1");
    wait_until("the resource runs on the remote node", || {
        cluster.machine("node1").sh("crm_mon -1 | grep 'Dummy.*Started far'").succeeded()
    });
    remote.run("test -e /run/Dummy-d.state");

    assert_eq!(remote.run("crm_node -n"), "far\n");
    remote.run("attrd_updater -n colour -U blue");
    wait_until("the attribute is set", || {
        remote.sh("attrd_updater -n colour -Q").stdout.contains(r#"host="far" value="blue""#)
    });
    assert!(remote.run("cibadmin -Q -o resources").contains(r#"id="far""#));

    daemon.signal(Signal::TERM);
    assert_eq!(daemon.wait(TIMEOUT), Some(0));
    remote.run("test ! -e /run/Dummy-d.state");
}
