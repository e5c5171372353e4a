//! Finishes or drops a staged change that a power loss or a partition has interrupted on this node.
//!
//! A node that has voted and missed the decision keeps its old settings until it has proof that another node applied
//! the change: the new `config_version`, or a datagram under the new key.

use cluster_configuration::candidate::Candidate;
use cluster_configuration::staged::{Staged, Vote};
use cluster_messages::NodeId;
use cluster_types::log;
use cpg::security::Key;

use super::{Done, NodeSettings, RingError, RingLoop, Stage, text};
use crate::messaging::reload::{Doubt, Input};

/// A vote whose decision this node has missed.
pub(super) struct Recovery {
    vote: Vote,
    step: Step,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Step {
    InDoubt,
    /// Another node has applied it; this one will when no round is open.
    Due,
    Validating,
}

impl Recovery {
    pub(super) fn is_decided(&self) -> bool {
        self.step != Step::InDoubt
    }
}

/// Finishes the installation of a decided change, and returns the settings to start with.
pub(in crate::messaging::driver) fn finish_installation(
    node: &NodeSettings,
) -> Result<NodeSettings, RingError> {
    let Some(staged) = Staged::decided(node.path()) else { return Ok(node.clone()) };
    log::warn!("finishing the interrupted change to config_version {}", staged.version());
    staged.install()?;
    Ok(node.reread()?.0)
}

impl RingLoop {
    /// At the start: takes up the persisted vote, and removes what interrupted commands have left.
    pub(in crate::messaging::driver) fn resume_changes(&mut self) -> Result<(), RingError> {
        let node = &self.running.node;
        let vote = Vote::read(node.path());
        let vote = vote.filter(|vote| vote.staged.follows(node.cluster().config_version));
        let mut stale = Staged::all(node.path());
        stale.retain(|staged| vote.as_ref().is_none_or(|vote| vote.staged != *staged));
        for error in stale.iter().filter_map(|staged| staged.discard().err()) {
            log::warn!("failed to remove the files of an interrupted change: {error}");
        }
        if let Some(vote) = vote {
            let key = vote.staged.key(node).inspect_err(|error| log::error!("{error}"));
            self.doubt(vote, key.ok().flatten())?;
        }
        self.announce_version();
        Ok(())
    }

    /// `key` is the one that the change would leave this node with.
    pub(super) fn doubt(&mut self, vote: Vote, key: Option<Key>) -> Result<(), RingError> {
        let version = vote.staged.version();
        log::warn!(
            "the change to config_version {version} was interrupted; this node will apply it if another has"
        );
        let watched = self.load_new_key(key)?.inspect_err(|error| log::error!("{error}"));
        self.driver.act_on_endpoint(|endpoint, _| endpoint.watch_key(watched.ok().flatten()))?;
        let nodes = vote.nodes.iter().copied().filter_map(NodeId::new).collect();
        self.reloading.recovery = Some(Recovery { vote, step: Step::InDoubt });
        self.reload_input(Input::Doubt(Some(Doubt { version, nodes })));
        Ok(())
    }

    /// Ends the recovery without touching its files.
    pub(super) fn end_recovery(&mut self) -> Option<Vote> {
        let recovery = self.reloading.recovery.take();
        self.reload_input(Input::Doubt(None));
        self.announce_version();
        recovery.map(|recovery| recovery.vote)
    }

    pub(super) fn abandon(&mut self) {
        if let Some(Vote { staged, .. }) = self.end_recovery() {
            log::warn!("dropping the interrupted change to config_version {}", staged.version());
            self.discard(staged);
        }
    }

    pub(super) fn complete(&mut self) {
        if let Some(recovery) = &mut self.reloading.recovery
            && recovery.step == Step::InDoubt
        {
            recovery.step = Step::Due;
            self.reload_input(Input::Doubt(None));
            self.announce_version();
        }
    }

    pub(super) fn announce_version(&mut self) {
        let due = self.reloading.recovery.as_ref().filter(|it| it.is_decided());
        let running = self.running.node.cluster().config_version;
        let version = due.map_or(running, |recovery| recovery.vote.staged.version());
        self.reload_input(Input::Version(version));
    }

    /// Whether this node is about to catch up with this `config_version`.
    pub(in crate::messaging::driver) fn recovers_to(&self, version: u64) -> bool {
        self.reloading.recovery.as_ref().is_some_and(|it| it.vote.staged.version() == version)
    }

    /// Checks for proof outside the ring, and starts what is due.
    pub(super) fn recover(&mut self) {
        let Some(Recovery { vote, .. }) = &self.reloading.recovery else { return };
        if !vote.staged.follows(self.running.node.cluster().config_version) {
            return self.abandon();
        }
        let endpoint = self.driver.endpoint();
        let newer = endpoint.node().protocol().newer_version();
        if newer == Some(vote.staged.version()) || endpoint.is_watched_key_used() {
            self.complete();
        }
        let (Some(recovery), Stage::Idle) = (&mut self.reloading.recovery, &self.reloading.stage)
        else {
            return;
        };
        if recovery.step == Step::Due {
            let (running, votes) =
                (self.running.clone(), self.messaging.votes().settings().clone());
            let staged = recovery.vote.staged.clone();
            let validate = move || {
                let candidate = running.staged_candidate(&staged, &votes).map_err(text);
                Done::Recovered(staged, candidate)
            };
            // A failure leaves it due.
            if self.reloading.workers.read(validate).is_ok() {
                recovery.step = Step::Validating;
            }
        }
    }

    pub(super) fn recovered(
        &mut self,
        staged: Staged,
        candidate: Result<Candidate, String>,
    ) -> Result<(), RingError> {
        let recovery = self.reloading.recovery.as_mut().filter(|it| it.vote.staged == staged);
        let Some(recovery) = recovery else { return Ok(()) };
        if !matches!(self.reloading.stage, Stage::Idle) {
            recovery.step = Step::Due;
            return Ok(());
        }
        let version = staged.version();
        match candidate.and_then(|candidate| self.prepare(candidate)) {
            Ok(prepared) => {
                log::warn!("another node has config_version {version}; applying that change");
                self.apply(prepared)?;
                self.install(staged, None, Vec::new());
            }
            Err(reason) => log::error!(
                "failed to apply the interrupted change to config_version {version}: {reason}; fix that, \
                 or copy corosync.conf and the key from another node; then restart this one"
            ),
        }
        self.end_recovery();
        Ok(())
    }
}
