//! A cluster whose resources and fence device record their calls.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use cluster_lab::{TIMEOUT, reserve_port, wait_until};
use cluster_node::cluster_client::Status;
use cluster_node::{Activity, Builder, Context, Event, Failure, FenceDevice, Node, Resource};

pub const NAMES: [&str; 3] = ["anna", "bert", "cleo"];
pub const POWER: &str = "resource.power.agent = 'stonith:fence_test'\n";

/// A policy with the fence device, and `writer` on anna or else on bert.
pub fn writer(more: &str) -> String {
    format!(
        "{POWER}[resource.writer]\nagent = 'ocf:rust:Probe'\nmonitor = '1s'\nprefers = {{ anna = 20, bert = 10 }}\n{more}"
    )
}

#[derive(Clone, Copy)]
pub enum Fault {
    Panic,
    Hang(Duration),
}

#[derive(Default)]
pub struct State {
    /// Such as `start writer anna`, without monitors.
    pub calls: Vec<String>,
    pub tokens: Vec<u64>,
    /// Each applies once, to the call with that text.
    pub faults: BTreeMap<String, Fault>,
}

#[derive(Clone, Default)]
pub struct Record(Arc<Mutex<State>>);

impl Record {
    pub fn with<T>(&self, access: impl FnOnce(&mut State) -> T) -> T {
        access(&mut self.0.lock().unwrap())
    }

    pub fn fail(&self, call: &str, fault: Fault) {
        self.with(|state| state.faults.insert(call.to_owned(), fault));
    }

    /// Waits for a call, and takes all calls so far.
    pub fn take_until(&self, call: &str) -> Vec<String> {
        wait_until(call, || self.with(|state| state.calls.iter().any(|made| made == call)));
        self.with(|state| std::mem::take(&mut state.calls))
    }

    fn note(&self, action: &str, context: &Context, node: &str) {
        let call = format!("{action} {} {node}", context.resource());
        match self.with(|state| state.faults.remove(&call)) {
            Some(Fault::Panic) => panic!("{call} was told to panic"),
            Some(Fault::Hang(time)) => std::thread::sleep(time),
            None => {}
        }
        self.with(|state| {
            state.tokens.extend(context.fencing_token());
            state.calls.extend((action != "monitor").then_some(call));
        });
    }
}

struct Probe(Record, Activity);

impl Probe {
    fn change(&mut self, action: &str, context: &Context, role: Activity) -> Result<(), Failure> {
        self.0.note(action, context, context.node());
        self.1 = role;
        Ok(())
    }
}

impl Resource for Probe {
    fn start(&mut self, context: &mut Context) -> Result<(), Failure> {
        if context.parameter("primary") == Some(context.node()) {
            context.set_promotion_score(Some(10));
        }
        if let Some(pin) = context.parameter("pin") {
            context.set_attribute("pin-length", Some(&pin.len().to_string()));
        }
        self.change("start", context, Activity::Running)
    }

    fn stop(&mut self, context: &mut Context) -> Result<(), Failure> {
        self.change("stop", context, Activity::Stopped)
    }

    fn promote(&mut self, context: &mut Context) -> Result<(), Failure> {
        self.change("promote", context, Activity::Promoted)
    }

    fn demote(&mut self, context: &mut Context) -> Result<(), Failure> {
        self.change("demote", context, Activity::Running)
    }

    fn monitor(&mut self, context: &mut Context) -> Result<Activity, Failure> {
        self.0.note("monitor", context, context.node());
        Ok(self.1)
    }
}

impl FenceDevice for Record {
    fn off(&self, target: &str, context: &Context) -> Result<(), Failure> {
        self.note("off", context, target);
        Ok(())
    }
}

pub struct Bed {
    pub record: Record,
    pub directory: tempfile::TempDir,
    pub peers: Vec<(&'static str, String)>,
}

impl Bed {
    pub fn new(count: u16) -> Bed {
        let port = reserve_port();
        let addresses = (1..=count).map(|host| format!("127.0.0.{host}:{port}"));
        let peers = NAMES.into_iter().zip(addresses).collect();
        Bed { record: Record::default(), directory: tempfile::tempdir().unwrap(), peers }
    }

    /// Without peers and a key.
    pub fn bare(&self, name: &str) -> Builder {
        let record = self.record.clone();
        Node::builder(name, self.directory.path().join(name))
            .resource("Probe", move || Probe(record.clone(), Activity::Stopped))
            .fence_device("fence_test", self.record.clone())
    }

    pub fn builder(&self, name: &str) -> Builder {
        self.bare(name).peers(self.peers.clone()).key([7; 128])
    }

    pub fn start(&self, name: &str, policy: &str) -> Node {
        self.builder(name).policy(policy).start().unwrap()
    }

    /// Returns when all nodes are online and the cluster is idle.
    pub fn start_all(&self, policy: &str) -> Vec<Node> {
        let nodes = Vec::from_iter(self.peers.iter().map(|(name, _)| self.start(name, policy)));
        for node in &nodes {
            assert_eq!(policy_event(node), Event::PolicyInEffect);
        }
        nodes[0].client().wait_idle(TIMEOUT).unwrap();
        nodes
    }
}

pub fn policy_event(node: &Node) -> Event {
    let mut events = node.events();
    let mut all = std::iter::from_fn(|| events.next_timeout(TIMEOUT));
    all.find(|event| !matches!(event, Event::Changed(_))).unwrap()
}

pub fn await_on(node: &Node, resource: &str, name: &str) -> Status {
    let runs =
        |status: &Status| status.is_running(resource) && status.active_on(resource) == [name];
    node.client().wait_until(TIMEOUT, runs).unwrap()
}
