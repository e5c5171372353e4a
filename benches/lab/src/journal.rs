//! The records that the mock agents write. Times are nanoseconds since 1970.

use std::collections::BTreeMap;
use std::fs::{self, OpenOptions};
use std::io::Write;
use std::path::Path;
use std::time::{SystemTime, UNIX_EPOCH};

/// The current time, comparable with those of the records.
pub fn now() -> u128 {
    SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_nanos()
}

pub(crate) fn append(file: &Path, line: &str) {
    let mut file = OpenOptions::new().append(true).create(true).open(file).unwrap();
    file.write_all(format!("{line}\n").as_bytes()).unwrap();
}

/// Leaves out a last line that is still being written.
fn complete_lines(file: &Path) -> String {
    let mut text = String::from_utf8_lossy(&fs::read(file).unwrap_or_default()).into_owned();
    text.truncate(text.rfind('\n').map_or(0, |end| end + 1));
    text
}

/// A change to a service or a machine: `TIME NODE RESOURCE ACTION PID`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Event {
    pub at: u128,
    pub node: String,
    /// `-` for a machine.
    pub resource: String,
    /// `start`, `stop`, `promote`, `demote`, `failed-ACTION` or `overlap`; `off` for a machine.
    pub action: String,
    /// The service's process on its machine, or 0.
    pub pid: u32,
}

pub(crate) fn events(file: &Path) -> Vec<Event> {
    let event = |line: &str| {
        let [at, node, resource, action, pid] = line.split(' ').collect::<Vec<_>>()[..] else {
            panic!("invalid event: {line}")
        };
        let (at, pid) = (at.parse().unwrap(), pid.parse().unwrap_or(0));
        Event { at, node: node.into(), resource: resource.into(), action: action.into(), pid }
    };
    complete_lines(file).lines().map(event).collect()
}

/// A call of an agent, other than `meta-data`: `TIME NODE PID call AGENT RESOURCE ACTION` with a tab before each
/// `NAME=VALUE`, and later `TIME NODE PID exit STATUS END` with the same `TIME`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Call {
    pub at: u128,
    pub node: String,
    pub agent: String,
    /// Has an instance number only in a globally unique clone.
    pub resource: String,
    pub action: String,
    /// The `OCF_RESKEY_` variables, without that prefix.
    pub variables: BTreeMap<String, String>,
    /// `None` while it runs, or if it was killed.
    pub status: Option<u8>,
    pub ended: Option<u128>,
}

impl Call {
    pub fn is_recurring(&self) -> bool {
        let interval = self.variables.get("CRM_meta_interval");
        self.action == "monitor" && interval.is_some_and(|interval| interval != "0")
    }
}

pub(crate) fn calls(file: &Path) -> Vec<Call> {
    let text = complete_lines(file);
    let mut calls = BTreeMap::new();
    for line in text.lines() {
        let mut fields = line.split('\t');
        match fields.next().unwrap().split(' ').collect::<Vec<_>>()[..] {
            [at, node, pid, "call", agent, resource, action] => {
                let variables = fields.filter_map(|field| field.split_once('='));
                let call = Call {
                    at: at.parse().unwrap(),
                    node: node.into(),
                    agent: agent.into(),
                    resource: resource.into(),
                    action: action.into(),
                    variables: variables.map(|(name, value)| (name.into(), value.into())).collect(),
                    status: None,
                    ended: None,
                };
                calls.insert((at, node, pid), call);
            }
            [at, node, pid, "exit", status, ended] => {
                let call = calls.get_mut(&(at, node, pid)).unwrap();
                (call.status, call.ended) = (status.parse().ok(), ended.parse().ok());
            }
            _ => panic!("invalid record of a call: {line}"),
        }
    }
    calls.into_values().collect()
}
