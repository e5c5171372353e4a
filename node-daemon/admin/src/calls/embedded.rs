//! Answers calls on a thread of a program that embeds the node. That program must not be started again, and the thread
//! must not change the process, so only some calls are answered.

use std::collections::BTreeSet;
use std::convert::Infallible;

use cluster_ipc::Place;

use super::agents::{INSPECT, LookUp};
use super::{Call, Here, OF_ALL_NODES, Reply, run_with};
use crate::calls::ring_files::{Retire, Stage};
use crate::watchdog::inspect::Inspect;

/// What an embedded node knows besides [`Here`].
#[derive(Debug, Clone)]
pub struct Embedded {
    pub place: Place,
    /// The program writes `corosync.conf` at each start, so a change of the file would be lost.
    pub has_settings_from_code: bool,
    /// The agents that are Rust types, such as `ocf:rust:Writer`.
    pub agents: BTreeSet<String>,
}

impl Embedded {
    /// Returns the reply to a request.
    pub fn serve(&self, here: &Here, request: &[u8]) -> Vec<u8> {
        let request = String::from_utf8_lossy(request);
        let (name, json) = request.split_once('\n').unwrap_or((&request, ""));
        serde_json::to_vec(&self.answer(here, name, json)).unwrap_or_default()
    }

    fn answer(&self, here: &Here, name: &str, json: &str) -> Reply {
        match name {
            Stage::NAME | Retire::NAME if self.has_settings_from_code => Reply::Failed(format!(
                "{} is an embedded node whose program sets the nodes, the key and the arbiter; change them there",
                here.node
            )),
            Inspect::NAME => run_with(json, |call: Inspect| call.inspect(here, &self.place, None)),
            INSPECT => {
                run_with(json, |call: LookUp| Ok::<_, Infallible>(call.answer(here, &self.agents)))
            }
            _ => match OF_ALL_NODES.iter().find(|(known, _)| *known == name) {
                Some((_, run)) => run(here, json),
                None => Reply::Failed(format!(
                    "{} is an embedded node, which does not answer the request {name:.64}",
                    here.node
                )),
            },
        }
    }
}
