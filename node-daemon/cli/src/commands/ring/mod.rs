//! Changes of the ring's configuration that take effect on all nodes or on none, on disk as in memory.
//!
//! Each node applies the edit to its own `corosync.conf`, and stages the result beside it. One round of the reload
//! protocol then validates the staged files, and each node's daemon moves them into place when the decision is
//! delivered. The command takes no part in that round, so it may be killed at any time.

mod change;
pub mod cli;
pub mod removal;

use std::path::{Path, PathBuf};
use std::time::Duration;

use cluster_admin::calls::sealing;
use cluster_client::control::{self, Answer, Code, Control, RingReport, StagedOrder};
use cluster_configuration::edit::{Document, Edit, EditError, Node};

pub use self::change::{Difference, Outcome, Request};
use cluster_admin::calls;
use cluster_admin::calls::ring_files::{Change, Discard, KeyId, Read, Stage};
pub(crate) use cluster_admin::calls::sealing::Recipient;
use cluster_admin::calls::{Call, CallError};

/// A call reads or writes a few small files.
const CALL_TIMEOUT: Duration = Duration::from_secs(30);

/// A change that all nodes have applied, or have found valid.
#[derive(Debug)]
pub(crate) struct Applied {
    /// This node's new `corosync.conf`.
    pub configuration: String,
    pub warnings: Vec<String>,
}

#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("{0}\nNothing was changed.")]
    Refused(#[from] Cause),
    #[error(
        "{0}\nThe change was interrupted. Once all nodes are back in the ring, all have it or none has."
    )]
    InDoubt(Cause),
    #[error(
        "{}\nThe other nodes have applied the change. A node that was lost applies it when it is back.", .0.join("\n")
    )]
    Incomplete(Vec<String>),
    /// A command of several steps has done some of them.
    #[error("{0}\nRun this command again to finish.")]
    Unfinished(Cause),
}

/// Why a change has stopped. [`Error`] adds how far it had come.
#[derive(Debug, thiserror::Error)]
pub enum Cause {
    #[error("{0}; run this command as root on a running node")]
    LocalNode(#[from] control::Error),
    /// Each node whose call has failed.
    #[error("{}", Vec::from_iter(.0.iter().map(describe)).join("\n"))]
    Nodes(Vec<(String, CallError)>),
    /// The reason that the reload protocol gives.
    #[error("{0}")]
    Rejected(String),
    /// The risks.
    #[error("{}\nUse --force to go on anyway.", .0.join("\n"))]
    NeedsForce(Vec<String>),
    #[error("the cluster has several links; choose one with --link")]
    AmbiguousLink,
    #[error("{address} has not answered on UDP port {port}; check the route and the firewall")]
    Unreachable { address: String, port: u16 },
    #[error(transparent)]
    File(#[from] crate::setup::FileError),
    #[error("a node is given twice")]
    DuplicateNode,
    #[error("the ring is not encrypted, so no key may be sent over it")]
    NotEncrypted,
    #[error("failed to generate a key: {0}")]
    NoKey(std::io::Error),
    #[error("a node cannot remove itself; run this on a node that remains")]
    RemovesItself,
    #[error("the CIB is that of another cluster than --state names")]
    OtherCluster,
    #[error("this partition has no quorum, so the other nodes may be running")]
    NoQuorum,
    #[error("the shutdown would leave {left} of the {needed} votes for quorum; {advice}")]
    LosesQuorum { left: u32, needed: u32, advice: String },
    #[error(
        "node {0} is unclean: wait until it is fenced, or power it off and run `understudy node confirm-down {0}`"
    )]
    Unclean(String),
    #[error(
        "{resource} would keep running on {node}, because it is unmanaged or blocked; end the \
         maintenance, or stop it and clean it up"
    )]
    Unmanaged { resource: String, node: String },
    #[error("{resource} may still be running on {node}")]
    Claimed { resource: String, node: String },
    #[error("node {0} has not shut down cleanly in time")]
    NotStopped(String),
    #[error("node {0} is unclean: it failed, and may still have its corosync.conf")]
    Lost(String),
    #[error("failed to predict the effects: {0}")]
    Forecast(Box<dyn std::error::Error + Send + Sync>),
    #[error(transparent)]
    Cluster(#[from] cluster_client::Error),
    #[error(transparent)]
    Edit(#[from] EditError),
}

fn describe((name, error): &(String, CallError)) -> String {
    match error {
        CallError::NotAMember => format!(
            "node {name} is offline and would miss the change; start it, or remove it with \
             `understudy ring remove-node {name}`"
        ),
        error => format!("node {name}: {error}"),
    }
}

impl Error {
    /// Whether nodes may have applied the change.
    pub fn is_in_doubt(&self) -> bool {
        !matches!(self, Error::Refused(_))
    }
}

fn refused(cause: impl Into<Cause>) -> Error {
    Error::Refused(cause.into())
}

/// The name under which the cluster knows a node, which the file may lack.
pub(crate) fn name_of(report: &RingReport, id: u32) -> String {
    let known = report.nodes.iter().find(|node| node.node == id);
    known.map_or_else(|| id.to_string(), |node| node.name.clone())
}

/// The ring as the local node sees it.
#[derive(Clone)]
pub(crate) struct Ring {
    state: PathBuf,
    pub report: RingReport,
    /// The local node's `corosync.conf`.
    pub file: Document,
    /// Offline nodes that a change leaves out.
    pub skipped: Vec<u32>,
}

impl Ring {
    pub fn open(state: &Path) -> Result<Ring, Cause> {
        let report = Control::at(state).status()?;
        let name = name_of(&report, report.node);
        let text = calls::ask(state, &name, &Read, CALL_TIMEOUT);
        let file =
            Document::parse(text.map_err(|error| Cause::Nodes(vec![(name, error)]))?.as_bytes())?;
        Ok(Ring { state: state.to_owned(), report, file, skipped: Vec::new() })
    }

    /// The entry of a node, by name or id, with the name under which the cluster knows it.
    pub fn node(&self, label: &str) -> Result<Node, Cause> {
        let known = self.report.nodes.iter().find(|node| node.name.eq_ignore_ascii_case(label));
        let mut node = self.file.node(&known.map_or(label.to_owned(), |it| it.node.to_string()))?;
        node.name = self.name(node.id);
        Ok(node)
    }

    pub fn name(&self, id: u32) -> String {
        name_of(&self.report, id)
    }

    pub fn is_member(&self, id: u32) -> bool {
        self.report.ring.as_ref().is_some_and(|ring| ring.members.contains(&id))
    }

    /// Asks every node, so that the error names all that fail.
    fn ask<C: Call + Clone>(&self, nodes: &[u32], call: &C) -> Result<Vec<C::Answer>, Cause> {
        self.ask_each(nodes, |_| Ok(call.clone()))
    }

    fn ask_each<C: Call>(
        &self,
        nodes: &[u32],
        mut call: impl FnMut(&str) -> Result<C, CallError>,
    ) -> Result<Vec<C::Answer>, Cause> {
        let (mut answers, mut errors) = (Vec::new(), Vec::new());
        for name in nodes.iter().map(|id| self.name(*id)) {
            match call(&name).and_then(|call| calls::ask(&self.state, &name, &call, CALL_TIMEOUT)) {
                Ok(answer) => answers.push(answer),
                Err(error) => errors.push((name, error)),
            }
        }
        if errors.is_empty() { Ok(answers) } else { Err(Cause::Nodes(errors)) }
    }

    fn read(&self, nodes: &[u32]) -> Result<Vec<Document>, Cause> {
        let parse = |text: &String| Document::parse(text.as_bytes()).map_err(Cause::Edit);
        self.ask(nodes, &Read)?.iter().map(parse).collect()
    }

    /// Whether the running node has the settings of this file, apart from those that need a restart.
    pub fn has_in_effect(&self, file: &Document) -> bool {
        let in_effect = self.report.map.iter().map(|(key, _, value)| (&**key, &**value)).collect();
        cluster_configuration::drift::compare(file.map(), &in_effect).0.is_empty()
    }

    /// The files of the members.
    fn files(&self) -> Result<Vec<Document>, Cause> {
        self.read(self.report.ring.as_ref().map_or(&[self.report.node][..], |ring| &ring.members))
    }

    /// The id of the local node's key; `None` if its file turns encryption off.
    pub fn key_id(&self) -> Result<Option<u8>, Cause> {
        Ok(self.ask(&[self.report.node], &KeyId)?.pop().flatten())
    }

    fn check_encrypted(&self) -> Result<(), Error> {
        if self.key_id()?.is_none() {
            return Err(Cause::NotEncrypted.into());
        }
        // A trial without secrets proves that the file is the one in effect.
        self.clone().stage(&Edit::Version.into())?.check().map(drop)
    }

    pub fn stage(self, change: &Change) -> Result<Staged, Error> {
        if change.key.is_some() || !change.files.is_empty() {
            self.check_encrypted()?;
        }
        let edited = self.file.edited(&change.edit).map_err(refused)?;
        let removed = |id: &u32| {
            let is_in = |file: &Document| file.nodes().iter().any(|node| node.id == *id);
            is_in(&self.file) && !is_in(&edited)
        };
        if removed(&self.report.node) {
            return Err(Cause::RemovesItself.into());
        }
        let listed = self.report.nodes.iter().map(|node| node.node);
        let nodes: Vec<u32> =
            listed.filter(|id| !removed(id) && !self.skipped.contains(id)).collect();
        // Versions that differ beforehand become equal.
        let highest = self.read(&nodes)?.iter().map(Document::version).max().unwrap_or(0);
        let (id, version) = (fastrand::u64(..), highest.saturating_add(1));
        let mut staged =
            Staged { ring: self, id, nodes, configuration: String::new(), is_discardable: true };
        let texts = staged.ring.ask_each(&staged.nodes, |name| {
            let seal = |key: &[u8]| {
                let recipient = calls::ask(&staged.ring.state, name, &Recipient, CALL_TIMEOUT)?;
                sealing::seal(key, &recipient).map_err(|error| CallError::Failed(error.to_string()))
            };
            let sealed_key = change.key.as_deref().map(seal).transpose()?;
            Ok(Stage { id, version, change: change.clone(), sealed_key })
        })?;
        let mut texts = staged.nodes.iter().zip(texts);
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
    pub(crate) fn check(&self) -> Result<Applied, Error> {
        self.outcome(self.order(true)?)
    }

    /// Has every node validate and apply the change.
    pub(crate) fn commit(mut self) -> Result<Applied, Error> {
        let answer = self.order(false).map_err(Error::InDoubt);
        let outcome = answer.and_then(|answer| self.outcome(answer));
        self.is_discardable = outcome.as_ref().is_err_and(|error| !error.is_in_doubt());
        outcome
    }

    fn order(&self, trial: bool) -> Result<Answer, Cause> {
        let required = self.nodes.iter().copied().collect();
        Ok(Control::at(&self.ring.state).staged(&StagedOrder {
            change: self.id,
            trial,
            required,
        })?)
    }

    fn outcome(&self, answer: Answer) -> Result<Applied, Error> {
        match answer.refused {
            Some(it) if it.code == Code::TryAgain => {
                Err(Error::InDoubt(Cause::Rejected(it.reason)))
            }
            Some(it) => Err(refused(Cause::Rejected(it.reason))),
            None if !answer.errors.is_empty() => Err(Error::Incomplete(answer.errors)),
            None => Ok(Applied {
                configuration: self.configuration().to_owned(),
                warnings: answer.notices.into_iter().chain(self.watchdog_warning()).collect(),
            }),
        }
    }

    fn watchdog_warning(&self) -> Option<String> {
        let has_third_vote = |file: &Document| file.nodes().len() > 2 || file.has_device();
        cluster_admin::watchdog::Host::new(
            &self.ring.state,
            &cluster_ipc::Place::from_environment(),
        )
        .record()
        .settings()?;
        let new = Document::parse(self.configuration.as_bytes()).ok()?;
        (has_third_vote(&self.ring.file) && !has_third_vote(&new)).then(|| {
            "the watchdog cannot fence a lost node until the cluster has a third node or an arbiter again".to_owned()
        })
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
pub(crate) fn stage(state: &Path, change: &Change) -> Result<Staged, Error> {
    Ring::open(state)?.stage(change)
}

/// Stages and commits a change.
pub(crate) fn apply(state: &Path, change: &Change) -> Result<Applied, Error> {
    stage(state, change)?.commit()
}

impl From<Error> for cluster_admin::pipeline::Error {
    fn from(error: Error) -> Self {
        Self::Step { is_refused: !error.is_in_doubt(), cause: error.into() }
    }
}

impl From<Cause> for cluster_admin::pipeline::Error {
    fn from(cause: Cause) -> Self {
        Error::from(cause).into()
    }
}
