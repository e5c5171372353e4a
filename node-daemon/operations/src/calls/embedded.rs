//! Answers calls on a thread of a program that embeds the node. That program must not be started again, and the thread
//! must not change the process, so only the calls that are listed here are answered.

use std::collections::BTreeSet;

use cluster_ipc::Place;

use super::answer::answer;
use super::{Call, Here, Reply, Version, run_with};
use crate::drill::inspect::InspectResources;
use crate::ring::files::{Discard, KeyId, Read, Retire, Stage};
use crate::watchdog::inspect::Inspect;

/// These only read and write the node's files, or connect to a socket.
const AS_IN_THE_DAEMON: [&str; 12] = [
    Version::NAME,
    Read::NAME,
    KeyId::NAME,
    Discard::NAME,
    crate::ring::Recipient::NAME,
    crate::arbiter::Probe::NAME,
    crate::token::Locate::NAME,
    crate::token::Revoke::NAME,
    crate::drill::store::StorePiece::NAME,
    crate::cibsecret::List::NAME,
    crate::cibsecret::Store::NAME,
    crate::self_healing::Supported::NAME,
];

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
            Stage::NAME | Retire::NAME => answer(here, name, json),
            Inspect::NAME => run_with(json, |call: Inspect| call.inspect(here, &self.place, None)),
            InspectResources::NAME => {
                run_with(json, |call: InspectResources| Ok(call.look_up(here, &self.agents)))
            }
            _ if AS_IN_THE_DAEMON.contains(&name) => answer(here, name, json),
            _ => Reply::Failed(format!(
                "{} is an embedded node, which does not answer the request {name:.64}",
                here.node
            )),
        }
    }
}
