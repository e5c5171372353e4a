//! The connection to a running cluster as a [`Store`], with the facts that only its nodes know.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};
use std::path::Path;
use std::thread;
use std::time::Duration;

use cib_model::Document;
use cib_model::operation::Operation;
use cluster_infrastructure::{Voter, Votes, node_list};
use cluster_policy::installed::{Answers, Presence, Questions};
use cluster_policy::{Ring, Store, StoreError};
use serde::Deserialize;
use serde_json::json;

use crate::Cleanup;
use crate::cib::{Call, Cib, CibError, refusal};
use crate::control::{Control, RingReport, retry_while_busy};

/// The call that inspects resources for `drill`. For a bystander it only looks for the agent.
const INSPECT: &str = "drill-resources-2";
/// Agents in one call, whose answer has a size limit.
const BATCH: usize = 8;
/// Calls in flight. A node serves 8, and other commands need some too.
const WORKERS: usize = 6;
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(10);

impl From<CibError> for StoreError {
    fn from(error: CibError) -> StoreError {
        match error {
            CibError::Refused { code, reason, output } => {
                let reason = Some(refusal(code, reason.as_deref(), output.as_deref()));
                StoreError::Refused { code, reason, output }
            }
            CibError::Senseless => StoreError::Senseless,
            CibError::Connection(error) => StoreError::Connection(error.into()),
        }
    }
}

impl Store for Cib {
    fn is_live(&self) -> bool {
        true
    }

    fn query(&mut self) -> Result<Document, StoreError> {
        Ok(Cib::query(self)?)
    }

    fn patch(&mut self, patch: Document) -> Result<(), StoreError> {
        self.call(Operation::ApplyPatch, &Call { data: Some(patch), ..Call::default() })?;
        Ok(())
    }

    fn author(&self) -> (Option<String>, Option<String>) {
        let name = |report: RingReport| {
            Some(report.nodes.into_iter().find(|it| it.node == report.node)?.name)
        };
        (None, Control::at(&self.node.1).status().ok().and_then(name))
    }

    fn clean_up(&mut self, resource: &str, node: Option<&str>) -> Result<(), String> {
        let request = node.into_iter().fold(Cleanup::resource(resource), Cleanup::on);
        self.node.0.cleanup(request).map(drop).map_err(|error| error.to_string())
    }

    fn objection_to_managing(&self, after: &Document, timeout: Duration) -> Option<String> {
        self.node
            .0
            .objection_to_managing(after, timeout)
            .unwrap_or_else(|error| Some(error.to_string()))
    }

    fn ring(&self) -> Option<Ring> {
        let report = Control::at(&self.node.1).status().ok()?;
        Some(Ring { votes: votes_of_report(&report), addresses: ring_addresses(&report) })
    }

    fn installed(&self, questions: Questions<'_>) -> Option<Answers> {
        let (control, questions) = (Control::at(&self.node.1), Vec::from_iter(questions));
        let ask = |nodes: &[(&str, BTreeSet<&str>)]| {
            Vec::from_iter(nodes.iter().flat_map(|(node, agents)| look_up(&control, node, agents)))
        };
        thread::scope(|scope| {
            let shares = questions.chunks(questions.len().div_ceil(WORKERS).max(1));
            let workers = Vec::from_iter(shares.map(|share| scope.spawn(|| ask(share))));
            Some(workers.into_iter().flat_map(|it| it.join().unwrap_or_default()).collect())
        })
    }
}

#[derive(Deserialize)]
struct Inspection {
    unusable: Option<String>,
    validation: Option<serde_json::Value>,
}

fn look_up(control: &Control, node: &str, agents: &BTreeSet<&str>) -> Answers {
    let mut answers = Answers::new();
    for batch in Vec::from_iter(agents).chunks(BATCH) {
        let questions = batch.iter().map(
            |agent| json!({ "id": agent, "agent": agent, "parameters": {}, "role": "bystander" }),
        );
        let terms = json!({ "salt": "", "timeout": LOOKUP_TIMEOUT, "prefers_configured": false });
        let request = json!({ "terms": terms, "questions": Vec::from_iter(questions) });
        let found: Result<BTreeMap<String, Inspection>, _> =
            retry_while_busy(|| control.ask(node, (INSPECT, &request), false, LOOKUP_TIMEOUT));
        for agent in batch {
            let presence = match found.as_ref().map(|all| all.get(**agent)) {
                Err(error) => Presence::Unknown(error.to_string()),
                Ok(None) => Presence::Unknown("the answer is incomplete".to_owned()),
                Ok(Some(Inspection { unusable: Some(fault), .. })) => {
                    Presence::Missing(fault.clone())
                }
                Ok(Some(Inspection { validation, .. })) => {
                    let doubt = validation.as_ref().and_then(|it| it["inconclusive"].as_str());
                    doubt.map_or(Presence::Installed, |reason| Presence::Unknown(reason.to_owned()))
                }
            };
            answers.insert((node.to_owned(), (**agent).to_owned()), presence);
        }
    }
    answers
}

/// The addresses of all nodes.
pub fn ring_addresses(report: &RingReport) -> Vec<IpAddr> {
    let all = report.nodes.iter().flat_map(|node| &node.addresses).map(|(_, text)| text);
    all.filter_map(|text| text.parse().or(text.parse().map(|it: SocketAddr| it.ip())).ok())
        .collect()
}

/// The votes in the cluster of the running node with this state directory.
pub fn votes_of_node(state: &Path) -> Option<Votes> {
    votes_of_report(&Control::at(state).status().ok()?)
}

/// The votes that a node has reported.
pub fn votes_of_report(report: &RingReport) -> Option<Votes> {
    let status = report.quorum.as_ref()?;
    let keys: Vec<_> = report.map.iter().map(|(key, _, value)| (&**key, &**value)).collect();
    let listed = node_list(&keys);
    let voters = report.nodes.iter().filter_map(|node| {
        let id = quorum::NodeId::new(node.node)?;
        let entry = listed.iter().find(|voter| voter.id == id);
        let current = status.nodes.iter().find(|it| it.id == id).map(|it| it.votes);
        let name = entry.map_or_else(|| Some(node.name.clone()), |it| it.name.clone());
        Some(Voter { id, name, votes: current.or(entry.map(|it| it.votes)).unwrap_or(1) })
    });
    let votes = Votes::new("the running node", keys, voters.collect()).ok()?;
    Some(
        votes
            .with_state(status.expected, status.device.as_ref().is_some_and(|device| device.casts)),
    )
}
