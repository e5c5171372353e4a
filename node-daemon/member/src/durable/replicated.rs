//! The state that is derived from the Raft log: the application's state, the cluster membership, and which requests
//! have been applied.

use std::cell::OnceCell;
use std::collections::BTreeMap;
use std::mem::take;
use std::sync::{Arc, PoisonError, RwLock, RwLockReadGuard};

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::machine::{Sizes, decode_command, decode_state, encode};
use super::message::{Batch, Entry, Operation, to_bytes};
use super::roster::{Change, Instance, Roster, Step};
use super::storage::{Chunks, Image};
use super::{Error, StateMachine};

/// The last request of one node that was applied.
#[derive(Debug, Clone, Copy, Default, Serialize, Deserialize)]
pub(super) struct Session {
    boot: u64,
    last: u64,
}

type Sessions = BTreeMap<Instance, Session>;

pub(super) enum Outcome<T> {
    Command(T),
    Change(Change, Result<(), String>),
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

/// The outer error is the file's, and the inner one the decoder's.
pub(super) fn decode_snapshot<S: StateMachine>(
    mut chunks: Chunks,
) -> Result<Result<(Roster, Sessions, S), String>, Error> {
    let first = chunks.read()?.unwrap_or_default();
    let ((roster, sessions), rest) = match postcard::take_from_bytes(&first) {
        Ok(prefix) => prefix,
        Err(error) => return Ok(Err(error.to_string())),
    };
    let error = OnceCell::new();
    let state = decode_state(|| chunks.stream(first.slice_ref(rest), &error));
    error.into_inner().map_or(Ok(state.map(|state| (roster, sessions, state))), Err)
}

fn unencodable(reason: String) -> Error {
    Error::Incompatible(format!("failed to encode the state: {reason}"))
}

impl<S: StateMachine> Replicated<S> {
    /// The state of a new cluster, as the other nodes will decode it.
    pub fn initial(state: S) -> Result<Replicated<S>, Error> {
        let mut bytes = Vec::new();
        let sizes = Sizes::new(&state, encode(&state, &mut bytes).map_err(unencodable)?);
        drop(state);
        let state = decode_state(|| &bytes[..]).map_err(|reason| {
            Error::Incompatible(format!("the initial state cannot be read back: {reason}"))
        })?;
        sizes.compare(&state).map_err(Error::Incompatible)?;
        let state = Arc::new(RwLock::new(state));
        Ok(Replicated { state, roster: Roster::default(), sessions: Sessions::new() })
    }

    pub fn from_image(mut image: Image) -> Result<Replicated<S>, Error> {
        let (roster, sessions, state) =
            decode_snapshot(image.snapshot)?.map_err(|reason| undecodable("the state", reason))?;
        let mut replicated = Replicated { state: Arc::new(RwLock::new(state)), roster, sessions };
        while let Some(entries) = image.entries.read()? {
            entries.iter().try_for_each(|entry| replicated.apply(entry, |_, _, _| {}).map(drop))?;
        }
        Ok(replicated)
    }

    /// Readers see the old state until the new one is complete.
    pub fn load(&mut self, image: Image) -> Result<(), Error> {
        let mut new = Replicated::from_image(image)?;
        (self.roster, self.sessions) = (take(&mut new.roster), take(&mut new.sessions));
        *self.state.write().unwrap_or_else(PoisonError::into_inner) = new.into_state();
        Ok(())
    }

    pub fn into_state(self) -> S {
        let lock = Arc::into_inner(self.state).expect("no handle shares this state");
        lock.into_inner().unwrap_or_else(PoisonError::into_inner)
    }

    /// A snapshot is the membership and each sender's last applied request as postcard, then the state as CBOR.
    pub fn snapshot_prefix(&self) -> Vec<u8> {
        to_bytes(&(&self.roster, &self.sessions))
    }

    pub fn snapshot(&self) -> Result<Bytes, Error> {
        let mut bytes = self.snapshot_prefix();
        encode(&*read(&self.state), &mut bytes).map_err(unencodable)?;
        Ok(bytes.into())
    }

    /// The sequence number of the last applied request from the process that `instance` and its start counter `boot`
    /// identify; 0 if there is none.
    pub fn last_applied(&self, instance: Instance, boot: u64) -> u64 {
        self.sessions.get(&instance).filter(|one| one.boot == boot).map_or(0, |one| one.last)
    }

    /// Applies a log entry, and returns it if it is a membership step. `applied` is given each operation's sender with its
    /// start counter, its sequence number and its outcome.
    pub fn apply(
        &mut self,
        entry: &Entry,
        applied: impl FnMut((Instance, u64), u64, Outcome<S::Output>),
    ) -> Result<Option<Step>, Error> {
        let invalid = |error| undecodable("a log entry", error);
        if entry.is_step {
            let step = postcard::from_bytes(&entry.content).map_err(invalid)?;
            self.roster.step(step);
            self.sessions.retain(|instance, _| self.roster.members.contains_key(instance));
            return Ok(Some(step));
        }
        if !entry.content.is_empty() {
            self.apply_batch(postcard::from_bytes(&entry.content).map_err(invalid)?, applied)?;
        }
        Ok(None)
    }

    /// Applies the operations of a log entry, skipping any that is not the next in its sender's sequence. Senders
    /// resend requests until they see them applied, so this ensures that each takes effect once and in order.
    fn apply_batch(
        &mut self,
        batch: Batch,
        mut applied: impl FnMut((Instance, u64), u64, Outcome<S::Output>),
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
                Operation::Change(change) => Outcome::Change(change, self.roster.change(change)),
                Operation::Command(bytes) => {
                    let command =
                        decode_command::<S>(&bytes).map_err(|why| undecodable("a command", why))?;
                    Outcome::Command(state.apply(command))
                }
            };
            applied((batch.from, batch.boot), number, outcome);
        }
        Ok(())
    }
}
