//! Tracks the controller's pending requests to the CIB manager.

use std::collections::{BTreeMap, BTreeSet};

use cluster_messages::{
    CibOperation, CibRequest, CibUpdate, NodeId, Scope, SharedDocument, SubsystemId,
};

use super::{Context, Phase};

/// The token of requests whose answer nobody waits for.
const NO_ANSWER: u64 = 0;
/// Confirmations are no longer gathered once they have so many elements, which each node holds unpacked at a time.
const ELEMENTS_TOGETHER: usize = 2000;

/// What an answer of the CIB manager is for.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Call {
    /// The cluster options, asked for again when they have changed.
    Options,
    /// How new our CIB is, for a request to join in this round.
    Generation { dc: NodeId, round: u32 },
    /// The CIB is the same everywhere.
    Synchronised { round: u32, from: NodeId },
    /// The histories of these nodes are in the CIB.
    Confirmed { nodes: Vec<NodeId>, round: u32 },
    /// The `node_state` of a node that has confirmed with this summary.
    Compared { node: NodeId, round: u32, summary: SharedDocument },
    /// The CIB to plan for; only the latest counts.
    Plan { number: u64 },
    /// The CIB in which changed promotion scores are looked up.
    Scores { number: u64 },
    /// The CIB by which a change on trial is kept or reverted.
    Trial,
    /// The CIB that self-healing reviews.
    Review,
    /// A change that planning waits for.
    Write { what: &'static str },
    /// A node is recorded as fenced.
    Fenced,
}

#[derive(Debug, Default)]
pub(crate) struct Calls {
    last_token: u64,
    open: BTreeMap<u64, Call>,
    /// Those that a DC waits for before it plans.
    awaited: BTreeSet<u64>,
    gathered: Option<Gathered>,
}

/// Confirmations of a join that wait while an earlier one is written.
#[derive(Debug, Default)]
struct Gathered {
    round: u32,
    nodes: Vec<NodeId>,
    updates: Vec<CibUpdate>,
}

impl Gathered {
    fn elements(&self) -> usize {
        let of = |update: &CibUpdate| match update {
            CibUpdate::Modify { content, .. } => content.id_bound(),
            _ => 0,
        };
        self.updates.iter().map(of).sum()
    }
}

impl Calls {
    /// Starts numbering requests after `last_token`. A restarted controller also receives the answers meant for its
    /// predecessor, so their tokens must differ.
    pub fn beginning_after(last_token: u64) -> Calls {
        Calls { last_token, ..Calls::default() }
    }

    /// The pending call that the answer with this token belongs to.
    pub fn answered(&mut self, token: u64) -> Option<Call> {
        self.awaited.remove(&token);
        self.open.remove(&token)
    }

    pub fn any_awaited(&self) -> bool {
        !self.awaited.is_empty() || self.gathered.is_some()
    }

    /// Stops waiting for earlier requests: a new DC does not wait for those made before its election.
    pub fn await_none(&mut self) {
        self.awaited.clear();
    }
}

impl Context {
    pub fn token(&mut self) -> u64 {
        self.calls.last_token += 1;
        self.calls.last_token
    }

    /// Sends a request to the CIB manager, and returns the request id.
    pub fn cib(&mut self, operation: CibOperation, call: Option<Call>) -> u64 {
        self.write_gathered();
        let token = match call {
            Some(call) => {
                let token = self.token();
                self.calls.open.insert(token, call);
                token
            }
            None => NO_ANSWER,
        };
        let client = "controller".to_owned();
        self.out.here(SubsystemId::Cib, CibRequest { token, operation, client, user: None });
        token
    }

    /// Sends a request to the CIB manager. On the DC, scheduling waits for the answer.
    pub fn await_cib(&mut self, operation: CibOperation, call: Call) {
        let token = self.cib(operation, Some(call));
        self.calls.awaited.insert(token);
    }

    /// Updates the CIB. On the DC, scheduling waits for the update.
    pub fn write(&mut self, updates: Vec<CibUpdate>, call: Call) {
        self.await_cib(CibOperation::Transaction(updates), call);
    }

    /// Records a node's join confirmation (its operation history) in the CIB. Each such update makes every node copy
    /// and diff the CIB, so confirmations that arrive close together are batched. Later CIB requests are never sent
    /// ahead of the batch.
    pub fn write_confirmation(&mut self, node: NodeId, updates: Vec<CibUpdate>) {
        if self.calls.gathered.as_ref().is_some_and(|gathered| gathered.round != self.round) {
            self.write_gathered();
        }
        let gathered = self.calls.gathered.get_or_insert_default();
        gathered.round = self.round;
        gathered.nodes.push(node);
        gathered.updates.extend(updates);
        let is_writing =
            self.calls.open.values().any(|call| matches!(call, Call::Confirmed { .. }));
        if !is_writing
            || !self.peers.any_in(Phase::Finalized)
            || gathered.elements() > ELEMENTS_TOGETHER
        {
            self.write_gathered();
        }
    }

    pub fn write_gathered(&mut self) {
        if let Some(Gathered { round, nodes, updates }) = self.calls.gathered.take() {
            self.write(updates, Call::Confirmed { nodes, round });
        }
    }

    pub fn change_history(&mut self, update: CibUpdate) {
        self.cib(CibOperation::Update { update, dry_run: false }, None);
    }

    pub fn ask_options(&mut self) {
        let scope = Scope::Section("configuration".to_owned());
        self.cib(CibOperation::Query { scope, children: true }, Some(Call::Options));
    }
}
