//! Counts an unclean exit of the program as a failure of the tasks and Rust resources that it ran.
//!
//! The cluster forgets a node's fail counts when it leaves, so the node stores these itself, and sets them when it joins.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use cib_text::rust;
use cluster_messages::{AgentName, Body, ExecutorEvent, ExecutorRequest, Now, Outputs};
use cluster_subsystems::attributes::update;
use cluster_types::log;
use lrm::outcome::{ExecStatus, OcfExit};
use serde::{Deserialize, Serialize};

/// Crashes add up while they are at most so many seconds apart. Other failures expire after the same time.
const EXPIRY: u64 = 600;
/// For how long after the join maintenance does not keep an interrupted resource down.
const RESUMPTION: Duration = Duration::from_secs(300);

/// Stored as JSON.
#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
struct Record {
    has_shut_down: bool,
    /// Started, and not stopped by the cluster; each with whether it is a task.
    active: BTreeMap<String, bool>,
    /// By resource: the count, and when the last was found, in seconds since 1970.
    crashes: BTreeMap<String, (u32, i64)>,
}

type Save = Box<dyn FnMut(&[u8]) + Send>;

pub(crate) struct Crashes {
    node: String,
    record: Record,
    saved: Record,
    save: Save,
    /// The Rust resources that the last process had not stopped.
    interrupted: BTreeSet<String>,
    joined: Option<Duration>,
}

fn is_rust(agent: &AgentName) -> bool {
    agent.provider.as_deref().is_some_and(rust::is_provider)
}

impl Crashes {
    /// `stored` is what `save` was last given. If it is damaged, no crash is counted.
    pub fn new(node: &str, epoch: i64, stored: &[u8], save: Save) -> Crashes {
        let saved: Record = serde_json::from_slice(stored).unwrap_or_default();
        let mut record = Record::default();
        if !saved.has_shut_down {
            record.crashes.clone_from(&saved.crashes);
            record.crashes.retain(|_, (_, last)| last.abs_diff(epoch) <= EXPIRY);
            // Until a probe, in case this process crashes too.
            record.active.extend(saved.active.clone().into_iter().filter(|(_, is_task)| !is_task));
            for id in saved.active.keys() {
                log::warn!(resource = id.as_str(); "executor: the program has ended without a shutdown, which counts as a failure of {id}");
                let (count, last) = record.crashes.entry(id.clone()).or_default();
                (*count, *last) = (count.saturating_add(1), epoch);
            }
        }
        let interrupted = saved
            .active
            .iter()
            .filter(|(_, is_task)| !**is_task)
            .map(|(id, _)| id.clone())
            .collect();
        Crashes { node: node.to_owned(), interrupted, record, saved, save, joined: None }
    }

    /// Before any operation: whether the last process has crashed while it ran a Rust resource.
    pub fn has_orphans(&self) -> bool {
        !self.record.active.is_empty()
    }

    /// Takes a message before the executor does.
    pub fn handle(&mut self, now: Now, body: &Body, out: &mut Outputs) {
        match body {
            Body::Stop => self.record.has_shut_down = true,
            // A cleanup.
            Body::ExecutorRequest(ExecutorRequest::Unregister { resource }) => {
                _ = self.record.crashes.remove(resource)
            }
            // The controller asks for this when the DC has let it join.
            Body::ExecutorRequest(ExecutorRequest::Echo(_)) if self.joined.is_none() => {
                self.joined = Some(now.elapsed);
                for (id, (count, last)) in &self.record.crashes {
                    update(
                        &self.node,
                        &format!("fail-count-{id}#crash_0"),
                        Some(&count.to_string()),
                        out,
                    );
                    update(
                        &self.node,
                        &format!("last-failure-{id}#crash_0"),
                        Some(&last.to_string()),
                        out,
                    );
                }
                for id in &self.interrupted {
                    update(&self.node, &rust::interrupted_attribute(id), Some("true"), out);
                }
            }
            _ => {}
        }
    }

    /// Reads what the executor is about to send. Call it before an accepted operation runs.
    pub fn observe(&mut self, now: Now, out: &mut Outputs) {
        for (_, body) in &out.envelopes {
            match body {
                Body::ExecutorEvent(ExecutorEvent::Accepted(it))
                    if is_rust(&it.agent)
                        && it
                            .entry
                            .iter()
                            .any(|(name, value)| name == "operation" && value == "start") =>
                {
                    self.record.active.insert(
                        it.resource.clone(),
                        it.agent.provider.as_deref() == Some(rust::TASK),
                    );
                }
                Body::ExecutorEvent(ExecutorEvent::Ended(end))
                    if end.status == ExecStatus::Done.code() =>
                {
                    let is_stopped = end.action == "stop" && end.exit == OcfExit::Ok.code();
                    if is_stopped || end.exit == OcfExit::NotRunning.code() {
                        self.record.active.remove(&end.resource);
                    }
                }
                _ => {}
            }
        }
        if self.poll_timeout().is_some_and(|at| at <= now.elapsed) {
            for id in std::mem::take(&mut self.interrupted) {
                update(&self.node, &rust::interrupted_attribute(&id), None, out);
            }
        }
        if self.record != self.saved {
            self.saved.clone_from(&self.record);
            (self.save)(&serde_json::to_vec(&self.record).unwrap_or_default());
        }
    }

    pub fn poll_timeout(&self) -> Option<Duration> {
        self.joined.filter(|_| !self.interrupted.is_empty()).map(|joined| joined + RESUMPTION)
    }
}

#[test]
fn the_record_of_0_6_0_counts_a_crash_for_each_active_resource() {
    let stored = include_bytes!("../../tests/stored/0.6.0/files/crashes.v1");
    let crashes = Crashes::new("anna", 7, stored, Box::new(|_| ()));
    assert_eq!(crashes.record.crashes, ["api", "writer"].map(|id| (id.to_owned(), (1, 7))).into());
    assert_eq!(crashes.interrupted, ["writer".to_owned()].into());
}
