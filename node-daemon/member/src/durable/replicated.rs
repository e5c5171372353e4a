//! The state that is derived from the Raft log: the application's state, the cluster membership, and which requests
//! have been applied.

use std::collections::BTreeMap;
use std::sync::{Arc, PoisonError, RwLock, RwLockReadGuard};

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::machine::{decode, encode};
use super::message::{Batch, Operation, to_bytes};
use super::roster::{Instance, Roster, Step};
use super::{Error, StateMachine};

/// The last request of one node that was applied.
#[derive(Debug, Clone, Copy, Default, Serialize, Deserialize)]
struct Session {
    boot: u64,
    last: u64,
}

type Sessions = BTreeMap<Instance, Session>;

pub(super) enum Outcome<T> {
    Command(T),
    Change(Result<(), String>),
}

pub(super) struct Replicated<S> {
    /// The application's replicated state, shared with the async handles that read it from other threads.
    pub state: Arc<RwLock<S>>,
    pub roster: Roster,
    sessions: Sessions,
}

/// A panic in `apply` stops the node; what it left behind can still be inspected.
pub(super) fn read<S>(state: &RwLock<S>) -> RwLockReadGuard<'_, S> {
    state.read().unwrap_or_else(PoisonError::into_inner)
}

pub(super) fn undecodable(what: &str, reason: impl std::fmt::Display) -> Error {
    Error::Incompatible(format!(
        "failed to decode {what}: {reason}; it was written by another version of the program, whose types this one must accept"
    ))
}

/// The roster of a snapshot.
pub(super) fn roster_of(snapshot: &[u8]) -> Option<Roster> {
    postcard::take_from_bytes(snapshot).ok().map(|(roster, _)| roster)
}

impl<S: StateMachine> Replicated<S> {
    pub fn new(state: S) -> Replicated<S> {
        let state = Arc::new(RwLock::new(state));
        Replicated { state, roster: Roster::default(), sessions: Sessions::new() }
    }

    /// Serialises a snapshot: the cluster membership and each sender's last applied request as postcard, then the
    /// application's state as CBOR.
    pub fn snapshot(&self) -> Result<Bytes, Error> {
        encode(&*read(&self.state), to_bytes(&(&self.roster, &self.sessions)))
            .map_err(|reason| Error::Incompatible(format!("failed to encode the state: {reason}")))
    }

    pub fn restore(&mut self, snapshot: &[u8]) -> Result<(), Error> {
        let ((roster, sessions), state) = postcard::take_from_bytes(snapshot)
            .map_err(|error| undecodable("a snapshot", error))?;
        let state = decode(state).map_err(|reason| undecodable("the state", reason))?;
        *self.state.write().unwrap_or_else(PoisonError::into_inner) = state;
        (self.roster, self.sessions) = (roster, sessions);
        Ok(())
    }

    /// The sequence number of the last applied request from the process that `instance` and its start counter `boot`
    /// identify; 0 if there is none.
    pub fn last_applied(&self, instance: Instance, boot: u64) -> u64 {
        self.sessions.get(&instance).filter(|one| one.boot == boot).map_or(0, |one| one.last)
    }

    /// Applies the operations of a log entry, skipping any that is not the next in its sender's sequence. Senders
    /// resend requests until they see them applied, so this ensures that each takes effect once and in order.
    pub fn apply(
        &mut self,
        batch: Batch,
        mut applied: impl FnMut(u64, Outcome<S::Output>),
    ) -> Result<(), Error> {
        if !self.roster.members.contains_key(&batch.from) {
            return Ok(());
        }
        let session = self.sessions.entry(batch.from).or_default();
        if batch.boot < session.boot {
            return Ok(());
        }
        if batch.boot > session.boot {
            *session = Session { boot: batch.boot, last: 0 };
        }
        let mut state = self.state.write().unwrap_or_else(PoisonError::into_inner);
        for (operation, number) in batch.operations.into_iter().zip(batch.first..u64::MAX) {
            if number != batch.floor.max(session.last + 1) {
                continue;
            }
            session.last = number;
            let outcome = match operation {
                Operation::Change(change) => Outcome::Change(self.roster.change(change)),
                Operation::Command(bytes) => {
                    let command = decode(&bytes).map_err(|why| undecodable("a command", why))?;
                    Outcome::Command(state.apply(command))
                }
            };
            applied(number, outcome);
        }
        Ok(())
    }

    pub fn step(&mut self, step: Step) {
        self.roster.step(step);
        self.sessions.retain(|instance, _| self.roster.members.contains_key(instance));
    }
}
