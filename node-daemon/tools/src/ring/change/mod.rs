//! Changes of the ring's configuration that take effect on all nodes or on none, on disk as in memory.
//!
//! Each node applies the edit to its own `corosync.conf`, and stages the result beside it. One round of the reload
//! protocol then validates the staged files, and each node's daemon moves them into place when the decision is
//! delivered. The command takes no part in that round, so it may be killed at any time.

pub(super) mod commands;
pub(crate) mod files;
mod removal;

use std::path::{Path, PathBuf};
use std::time::Duration;

use cluster_configuration::edit::{Document, Edit};
use cluster_configuration::orders::{Answer, Code, StagedOrder, give_staged};
use cluster_messaging::{RingReport, report_socket};
use serde::{Deserialize, Serialize};

use self::files::{Discard, KeyId, Read, Stage};
use crate::calls::{self, Call, CallError};

/// A call reads or writes a few small files.
const CALL_TIMEOUT: Duration = Duration::from_secs(30);

/// What to change on every node. It may hold secrets, so it has no `Debug`.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Change {
    pub edit: Edit,
    /// New content of the key file.
    pub key: Option<Vec<u8>>,
    /// Private files to write, relative to the directory of `corosync.conf`.
    pub files: Vec<(PathBuf, Vec<u8>)>,
}

impl From<Edit> for Change {
    fn from(edit: Edit) -> Change {
        Change { edit, key: None, files: Vec::new() }
    }
}

/// A change that all nodes have applied, or have found valid.
#[derive(Debug)]
pub(crate) struct Applied {
    /// This node's new `corosync.conf`.
    pub configuration: String,
    pub warnings: Vec<String>,
}

#[derive(Debug, thiserror::Error)]
pub(crate) enum ChangeError {
    #[error("{0}\nNothing was changed.")]
    Refused(String),
    #[error(
        "{0}\nThe change was interrupted. Once all nodes are back in the ring, all have it or none has."
    )]
    InDoubt(String),
    #[error(
        "{0}\nThe other nodes have applied the change. A node that was lost applies it when it is back."
    )]
    Incomplete(String),
    /// A command of several steps has done some of them.
    #[error("{0}")]
    Unfinished(String),
}

impl ChangeError {
    /// Whether nodes may have applied the change.
    pub(crate) fn is_in_doubt(&self) -> bool {
        !matches!(self, ChangeError::Refused(_))
    }
}

fn refused(reason: impl ToString) -> ChangeError {
    ChangeError::Refused(reason.to_string())
}

/// The name under which the cluster knows a node, which the file may lack.
fn name_of(report: &RingReport, id: u32) -> String {
    let known = report.nodes.iter().find(|node| node.node == id);
    known.map_or_else(|| id.to_string(), |node| node.name.clone())
}

/// The ring as the local node sees it.
#[derive(Clone)]
struct Ring {
    state: PathBuf,
    report: RingReport,
    /// The local node's `corosync.conf`.
    file: Document,
}

impl Ring {
    fn open(state: &Path) -> Result<Ring, ChangeError> {
        let report = report_socket::look(state).map_err(|error| {
            refused(format!(
                "failed to connect to the node in {}: {error}; run this command as root on a running node",
                state.display()
            ))
        })?;
        let text = calls::ask(state, &name_of(&report, report.node), &Read, CALL_TIMEOUT);
        let file = Document::parse(text.map_err(refused)?.as_bytes()).map_err(refused)?;
        Ok(Ring { state: state.to_owned(), report, file })
    }

    fn name(&self, id: u32) -> String {
        name_of(&self.report, id)
    }

    fn is_member(&self, id: u32) -> bool {
        self.report.ring.as_ref().is_some_and(|ring| ring.members.contains(&id))
    }

    /// Asks every node, so that the error names all that fail.
    fn ask<C: Call>(&self, nodes: &[u32], call: &C) -> Result<Vec<C::Answer>, ChangeError> {
        let (mut answers, mut errors) = (Vec::new(), Vec::new());
        for name in nodes.iter().map(|id| self.name(*id)) {
            match calls::ask(&self.state, &name, call, CALL_TIMEOUT) {
                Ok(answer) => answers.push(answer),
                Err(CallError::NotAMember) => errors.push(format!(
                    "node {name} is offline and would miss the change; start it, or remove it with \
                     `{} ring remove-node {name}`",
                    cluster_configuration::program::name()
                )),
                Err(error) => errors.push(format!("node {name}: {error}")),
            }
        }
        if errors.is_empty() { Ok(answers) } else { Err(refused(errors.join("\n"))) }
    }

    fn read(&self, nodes: &[u32]) -> Result<Vec<Document>, ChangeError> {
        let parse = |text: &String| Document::parse(text.as_bytes()).map_err(refused);
        self.ask(nodes, &Read)?.iter().map(parse).collect()
    }

    /// The id of this key or else of the local node's; `None` if its file turns encryption off.
    fn key_id(&self, key: Option<Vec<u8>>) -> Result<Option<u8>, ChangeError> {
        Ok(self.ask(&[self.report.node], &KeyId(key))?.pop().flatten())
    }

    fn check_encrypted(&self) -> Result<(), ChangeError> {
        if self.key_id(None)?.is_none() {
            return Err(refused("the ring is not encrypted, so no key may be sent over it"));
        }
        // A trial without secrets proves that the file is the one in effect.
        self.clone().stage(&Edit::Version.into())?.check().map(drop)
    }

    fn stage(self, change: &Change) -> Result<Staged, ChangeError> {
        if change.key.is_some() || !change.files.is_empty() {
            self.check_encrypted()?;
        }
        let edited = self.file.edited(&change.edit).map_err(refused)?;
        let removed = |id: &u32| {
            let is_in = |file: &Document| file.nodes().iter().any(|node| node.id == *id);
            is_in(&self.file) && !is_in(&edited)
        };
        if removed(&self.report.node) {
            return Err(refused("a node cannot remove itself; run this on a node that remains"));
        }
        let listed = self.report.nodes.iter().map(|node| node.node);
        let nodes: Vec<u32> = listed.filter(|id| !removed(id)).collect();
        // Versions that differ beforehand become equal.
        let highest = self.read(&nodes)?.iter().map(Document::version).max().unwrap_or(0);
        let (id, version) = (fastrand::u64(..), highest.saturating_add(1));
        let mut staged =
            Staged { ring: self, id, nodes, configuration: String::new(), is_discardable: true };
        let call = Stage { id, version, change: change.clone() };
        let mut texts = staged.nodes.iter().zip(staged.ring.ask(&staged.nodes, &call)?);
        let own = texts.find(|(id, _)| **id == staged.ring.report.node);
        staged.configuration = own.map(|(_, text)| text).unwrap_or_default();
        Ok(staged)
    }
}

/// A change whose files are staged on all nodes. Dropping it discards them.
pub(crate) struct Staged {
    ring: Ring,
    id: u64,
    nodes: Vec<u32>,
    configuration: String,
    is_discardable: bool,
}

impl Staged {
    /// The text that this node's `corosync.conf` will have.
    pub(crate) fn configuration(&self) -> &str {
        &self.configuration
    }

    /// Has every node validate the change, without applying it.
    pub(crate) fn check(&self) -> Result<Applied, ChangeError> {
        self.outcome(self.order(true).map_err(refused)?)
    }

    /// Has every node validate and apply the change.
    pub(crate) fn commit(mut self) -> Result<Applied, ChangeError> {
        let answer = self.order(false).map_err(ChangeError::InDoubt);
        let outcome = answer.and_then(|answer| self.outcome(answer));
        self.is_discardable = outcome.as_ref().is_err_and(|error| !error.is_in_doubt());
        outcome
    }

    fn order(&self, trial: bool) -> Result<Answer, String> {
        let required = self.nodes.iter().copied().collect();
        give_staged(&self.ring.state, &StagedOrder { change: self.id, trial, required })
            .map_err(|error| format!("no answer from the local node: {error}"))
    }

    fn outcome(&self, answer: Answer) -> Result<Applied, ChangeError> {
        match answer.refused {
            Some(it) if it.code == Code::TryAgain => Err(ChangeError::InDoubt(it.reason)),
            Some(it) => Err(refused(it.reason)),
            None if !answer.errors.is_empty() => {
                Err(ChangeError::Incomplete(answer.errors.join("\n")))
            }
            None => Ok(Applied {
                configuration: self.configuration().to_owned(),
                warnings: answer.notices,
            }),
        }
    }
}

impl Drop for Staged {
    fn drop(&mut self) {
        if self.is_discardable {
            // A node that this misses removes the files at its next start or change.
            let _ = self.ring.ask(&self.nodes, &Discard { id: self.id });
        }
    }
}

/// Stages a change on all nodes except those that it adds or removes. They must be members.
pub(crate) fn stage(state: &Path, change: &Change) -> Result<Staged, ChangeError> {
    Ring::open(state)?.stage(change)
}

/// Stages and commits a change.
pub(crate) fn apply(state: &Path, change: &Change) -> Result<Applied, ChangeError> {
    stage(state, change)?.commit()
}
