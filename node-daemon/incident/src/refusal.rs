//! An action that the start gate has refused, as `status` and `why` describe it.
//!
//! These types are stored in events and in the CIB: add variants, and rename nothing.

#![allow(missing_docs, reason = "fields are documented where the name does not suffice")]

use std::fmt::{self, Display, Formatter};

use serde::{Deserialize, Serialize};

/// The child of the CIB's `status` that lists a refusal. `record` holds its JSON, and `dc` the id of its author.
pub const ELEMENT: &str = "understudy-refusal";

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RefusedAction {
    pub resource: String,
    pub node: String,
    pub action: String,
    pub obstacle: Obstacle,
}

/// `claim` is the resource that the holder may run. For a promotion, it can be another instance of the clone.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "type", rename_all = "snake_case")]
pub enum Obstacle {
    OnlineHolder {
        holder: String,
        claim: String,
    },
    /// A cluster node that has shut down cleanly.
    OfflineHolder {
        holder: String,
        claim: String,
    },
    /// An absent node with an open tenure, or an unreachable remote node with a claim.
    Unfenced {
        holder: String,
    },
    NoQuorum,
    #[serde(other)]
    Other,
}

impl RefusedAction {
    pub fn encode(&self) -> String {
        serde_json::to_string(self).expect("refusals have no maps or floats")
    }

    pub fn decode(json: &str) -> Option<RefusedAction> {
        serde_json::from_str(json).ok()
    }

    /// Advice, and the words of the command that it introduces.
    pub fn remedy<'a>(&'a self, program: &'a str) -> (String, Vec<&'a str>) {
        let release = |first: &str, holder: &'a str, claim: &'a str| {
            (
                format!(
                    "{first} on {holder}. Or, after you have verified that {claim} is stopped there"
                ),
                vec![program, "claims", "release", claim, holder, "--force"],
            )
        };
        match &self.obstacle {
            Obstacle::OnlineHolder { holder, claim } => {
                release("If this lasts, repair its agent or parameters", holder, claim)
            }
            Obstacle::OfflineHolder { holder, claim } => {
                release("Start the cluster", holder, claim)
            }
            Obstacle::Unfenced { holder } => (
                format!("If {holder} cannot be fenced, power it off, then"),
                vec![program, "node", "confirm-down", holder],
            ),
            Obstacle::NoQuorum => {
                ("Restore quorum. Show the votes".to_owned(), vec![program, "ring", "status"])
            }
            Obstacle::Other => ("Show the tenures and claims".to_owned(), vec![program, "claims"]),
        }
    }
}

impl Display for RefusedAction {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let RefusedAction { resource, node, action, obstacle } = self;
        write!(f, "{action} of {resource} on {node} was refused: ")?;
        match obstacle {
            Obstacle::OnlineHolder { holder, claim } => {
                write!(
                    f,
                    "{holder} holds a claim on {claim}, and no probe has found it stopped there"
                )
            }
            Obstacle::OfflineHolder { holder, claim } => {
                write!(
                    f,
                    "{holder} holds a claim on {claim}, and has shut down without stopping it"
                )
            }
            Obstacle::Unfenced { holder } => {
                write!(f, "it may be running on {holder}, which is unreachable and not fenced")
            }
            Obstacle::NoQuorum => write!(f, "the partition has no quorum"),
            Obstacle::Other => write!(f, "the log of {node} has the cause"),
        }
    }
}
