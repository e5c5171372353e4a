//! Carries out the actions of the [reload protocol](crate::messaging::reload): validating files and applying them.

mod recovery;
mod workers;

use std::collections::BTreeSet;
use std::fmt::Display;
use std::sync::Arc;

use cluster_configuration::candidate::{Candidate, Certificate, Loaded};
use cluster_configuration::environment::Environment;
use cluster_configuration::findings::ReloadChecks;
use cluster_configuration::reload::check_reach;
use cluster_configuration::staged::{Staged, Vote};
use cluster_ipc::control::admin::{Answer, Code};
use cluster_ipc::control::server::Caller;
use cluster_messages::NodeId;
use cluster_types::log;
use cpg::driver::DriverConfiguration;
use cpg::security::{Key, KeyId};
use mio::Waker;
use quorum::options::Settings;

use self::recovery::Recovery;
pub(super) use self::recovery::finish_installation;
use self::workers::Workers;
use super::device::Client;
use super::{NodeSettings, RingError, RingLoop, SupervisorRequest};
use crate::messaging::DeviceChange;
use crate::messaging::driver::logging;
use crate::messaging::reload::{
    Change, Fingerprint, Input, Outcome, Output, Problem, RoundId, Subject, Summary,
};

/// Files that a worker has found valid.
struct Validated {
    candidate: Candidate,
    warnings: Vec<String>,
    /// To persist before this node votes for a staged change.
    vote: Option<Vote>,
}

/// The result of a worker.
enum Done {
    Validated(RoundId, Result<Validated, String>),
    Persisted(RoundId, Result<Summary, String>),
    /// With the round to confirm, and its errors.
    Installed(Option<RoundId>, Vec<String>),
    Recovered(Staged, Result<Candidate, String>),
    Discarded,
}

/// A configuration for which every check has passed.
struct Prepared {
    candidate: Candidate,
    client: Option<Client>,
}

#[derive(Default)]
enum Stage {
    #[default]
    Idle,
    Validating(RoundId),
    Prepared(Box<Prepared>, Option<Vote>),
}

/// This node's part in the present round.
pub(super) struct Reloading {
    checks: Option<ReloadChecks>,
    stage: Stage,
    workers: Workers<Done>,
    recovery: Option<Recovery>,
    /// The keys that the last reload changed.
    changed: Vec<String>,
    /// The nodes that were offline when the last reload changed the key.
    without_key: Vec<NodeId>,
    /// The key to which the ring is about to change.
    new_key: Option<KeyId>,
}

impl Reloading {
    pub(super) fn new(waker: Arc<Waker>) -> Reloading {
        let (stage, recovery, changed, without_key, new_key) = Default::default();
        let workers = Workers::new(waker);
        Reloading { checks: None, stage, workers, recovery, changed, without_key, new_key }
    }
}

fn text(error: impl Display) -> String {
    error.to_string()
}

fn digests(loaded: &Loaded) -> [(Subject, u128); 5] {
    [
        (Subject::Key, loaded.key.as_ref().map_or(0, Key::fingerprint)),
        (Subject::Totem, loaded.section_digest("totem").into()),
        (Subject::Nodes, loaded.nodes_digest().into()),
        (Subject::Quorum, loaded.section_digest("quorum").into()),
        (Subject::Version, loaded.node.cluster().config_version.into()),
    ]
}

fn summary(old: &Loaded, new: &Loaded, warning: Option<String>) -> Summary {
    let pairs = digests(old).into_iter().zip(digests(new));
    let ids = |loaded: &Loaded| -> BTreeSet<NodeId> {
        loaded.node.cluster().nodes.iter().map(|node| node.id.into()).collect()
    };
    Summary {
        subjects: pairs
            .map(|((subject, old), (_, new))| (subject, Fingerprint { old, new }))
            .collect(),
        removed: &ids(old) - &ids(new),
        warning,
    }
}

/// Reads the node's files, or those of a staged change. It blocks.
fn validate(
    running: &Loaded,
    votes: &Settings,
    change: Option<Change>,
    checks: Option<ReloadChecks>,
) -> Result<Validated, String> {
    let is_trial = change.as_ref().is_some_and(|change| change.trial);
    let (candidate, mut warnings, vote) = match change {
        None => {
            let read = running.node.reread().map_err(text)?;
            (running.candidate(read, votes, Certificate::Reread).map_err(text)?, Vec::new(), None)
        }
        Some(Change { id, trial, required }) => {
            let staged = Staged::open(running.node.path(), id).map_err(|error| {
                format!("another change or a restart has removed its staged files ({error})")
            })?;
            running.check_in_effect().map_err(text)?;
            let candidate = running.staged_candidate(&staged, votes).map_err(text)?;
            let (old, new) = (&running.node, &candidate.loaded.node);
            let warnings = checks
                .map_or(Vec::new(), |it| (it.new_warnings)(old, new, &Environment::of_process()));
            let nodes = required.into_iter().map(NodeId::get).collect();
            (candidate, warnings, (!trial).then_some(Vote { staged, nodes }))
        }
    };
    checks
        .and_then(|it| (it.refusal)(&running.node, &candidate.loaded.node))
        .map_or(Ok(()), Err)?;
    check_log(&candidate)?;
    warnings.extend(candidate.loaded.probe_new_server(running));
    if !is_trial {
        warnings.extend(running.node.protect_addresses(&candidate.loaded.node).err());
    }
    Ok(Validated { candidate, warnings, vote })
}

impl RingLoop {
    pub(super) fn reload_input(&mut self, input: Input) {
        self.messaging.reload_input(self.now(), input);
    }

    /// Must follow every event of the ring, so that all members commit at the same point of the message order.
    pub(super) fn serve_reloads(&mut self) -> Result<(), RingError> {
        while let Some(done) = self.reloading.workers.poll() {
            self.collect(done)?;
        }
        while let Some(action) = self.messaging.poll_reload() {
            match action {
                Output::Validate(round) => self.start_validation(round, None),
                Output::ValidateChange(round, change) => self.start_validation(round, Some(change)),
                Output::Commit(round) => self.commit(round)?,
                Output::Discard(problems) => {
                    if let Some((_, vote)) = self.end_round(&problems) {
                        self.discard(vote.staged);
                    }
                }
                Output::Suspend(problems) => {
                    if let Some((prepared, vote)) = self.end_round(&problems) {
                        self.doubt(vote, prepared.candidate.loaded.key)?;
                    }
                }
                Output::Complete => self.complete(),
                Output::Abandon => self.abandon(),
                Output::Answer(callers, outcome) => {
                    let answer = self.answer_of(outcome);
                    callers.into_iter().for_each(|caller| self.answer(Caller(caller), &answer));
                }
                Output::Send(_) => {}
            }
        }
        self.recover();
        Ok(())
    }

    fn commit(&mut self, round: RoundId) -> Result<(), RingError> {
        let (errors, vote) = match std::mem::take(&mut self.reloading.stage) {
            Stage::Prepared(prepared, vote) => {
                self.reloading.changed.clone_from(&prepared.candidate.changed);
                self.reloading.without_key = self.missing_new_key(&prepared.candidate.loaded);
                (self.apply(*prepared)?.errors, vote)
            }
            _ => (vec!["no validated configuration is left to apply".to_owned()], None),
        };
        match vote {
            Some(vote) => self.install(vote.staged, Some(round), errors),
            None => self.reload_input(Input::Applied(round, errors)),
        }
        Ok(())
    }

    /// The configured nodes that are no members, if `new` has another key.
    fn missing_new_key(&self, new: &Loaded) -> Vec<NodeId> {
        let fingerprint = |loaded: &Loaded| loaded.key.as_ref().map(Key::fingerprint);
        let ring = self.driver.endpoint().node().protocol().ring();
        let ring = ring.filter(|_| fingerprint(new) != fingerprint(&self.running));
        let nodes = new.node.cluster().nodes.iter().map(|node| node.id);
        let is_absent = |id: &_| ring.as_ref().is_some_and(|(_, members)| !members.contains(id));
        nodes.filter(is_absent).map(NodeId::from).collect()
    }

    /// Returns the staged change for which this node has voted.
    fn end_round(&mut self, problems: &[Problem]) -> Option<(Box<Prepared>, Vote)> {
        self.reloading.without_key.clear();
        if !problems.is_empty() {
            log::error!("Unable to reload config file: {}", self.describe(problems).join("; "));
        }
        match std::mem::take(&mut self.reloading.stage) {
            Stage::Prepared(prepared, vote) => Some((prepared, vote?)),
            _ => None,
        }
    }

    /// The round is confirmed only when the files are durable.
    fn install(&mut self, staged: Staged, round: Option<RoundId>, errors: Vec<String>) {
        let failed = |error| {
            let text = format!(
                "failed to install the new files: {error}; they are in effect, and are installed at the next start"
            );
            log::error!("{text}");
            text
        };
        let install = move || {
            let failure = staged.install().err().map(text).map(failed);
            Done::Installed(round, errors.into_iter().chain(failure).collect())
        };
        if let (Some(error), Some(round)) =
            (self.reloading.workers.write(install).err().map(failed), round)
        {
            self.reload_input(Input::Applied(round, vec![error]));
        }
    }

    fn discard(&mut self, staged: Staged) {
        let failed = |error| log::warn!("failed to remove staged files: {error}");
        let discard = move || {
            staged.discard().map_err(text).unwrap_or_else(failed);
            Done::Discarded
        };
        self.reloading.workers.write(discard).unwrap_or_else(failed);
    }

    fn describe(&self, problems: &[Problem]) -> Vec<String> {
        let name = |node: NodeId| self.messaging.name_of(node.get());
        problems.iter().map(|problem| problem.describe(name)).collect()
    }

    /// Callers of libcfg get only a code, so the texts are logged too.
    fn answer_of(&mut self, outcome: Outcome) -> Answer {
        match outcome {
            Outcome::Refused(problems) => {
                Answer::refused(Code::InvalidParam, &self.describe(&problems).join("\n"))
            }
            Outcome::InDoubt(problems) => {
                Answer::refused(Code::TryAgain, &self.describe(&problems).join("\n"))
            }
            Outcome::Committed { mut warnings, errors } => {
                warnings.extend(self.reloading.without_key.drain(..).map(Problem::AbsentKey));
                let (notices, errors) = (self.describe(&warnings), self.describe(&errors));
                notices.iter().for_each(|notice| log::warn!("reload: {notice}"));
                errors.iter().for_each(|error| log::error!("reload: {error}"));
                let changed = std::mem::take(&mut self.reloading.changed);
                Answer { refused: None, changed, notices, errors }
            }
        }
    }

    /// Makes reloads warn about settings that weaken the cluster.
    #[must_use]
    pub fn with_checks(mut self, checks: ReloadChecks) -> RingLoop {
        self.reloading.checks = Some(checks);
        self
    }

    fn start_validation(&mut self, round: RoundId, change: Option<Change>) {
        let (running, votes) = (self.running.clone(), self.messaging.votes().settings().clone());
        let checks = self.reloading.checks;
        let job = move || Done::Validated(round, validate(&running, &votes, change, checks));
        match self.reloading.workers.read(job) {
            Ok(()) => self.reloading.stage = Stage::Validating(round),
            Err(reason) => self.reload_input(Input::Validated(round, Err(reason))),
        }
    }

    fn collect(&mut self, done: Done) -> Result<(), RingError> {
        match done {
            Done::Validated(round, validation) => {
                if matches!(self.reloading.stage, Stage::Validating(open) if open == round) {
                    self.reloading.stage = Stage::Idle;
                    if let Err(reason) = validation.and_then(|valid| self.vote_for(round, valid)) {
                        self.reload_input(Input::Validated(round, Err(reason)));
                    }
                }
            }
            Done::Persisted(round, vote) => self.reload_input(Input::Validated(round, vote)),
            Done::Installed(Some(round), errors) => {
                self.reload_input(Input::Applied(round, errors))
            }
            Done::Recovered(staged, candidate) => self.recovered(staged, candidate)?,
            Done::Installed(None, _) | Done::Discarded => {}
        }
        Ok(())
    }

    fn vote_for(&mut self, round: RoundId, valid: Validated) -> Result<(), String> {
        let Validated { candidate, warnings, vote } = valid;
        let warning = (!warnings.is_empty()).then(|| warnings.join("; "));
        let summary = summary(&self.running, &candidate.loaded, warning);
        let prepared = self.prepare(candidate)?;
        if let Some(vote) = vote.clone() {
            if self.reloading.recovery.as_ref().is_some_and(Recovery::is_decided) {
                return Err("is still applying an interrupted change; try again".to_owned());
            }
            // Now, because the key of an earlier, refused change may have the same id.
            self.load_new_key(prepared.candidate.loaded.key.clone()).map_err(text)??;
            self.end_recovery();
            let persist =
                move || Done::Persisted(round, vote.persist().map(|()| summary).map_err(text));
            self.reloading.workers.write(persist)?;
        } else {
            self.reload_input(Input::Validated(round, Ok(summary)));
        }
        self.reloading.stage = Stage::Prepared(Box::new(prepared), vote);
        Ok(())
    }

    /// The checks that need the state of this loop.
    fn prepare(&self, candidate: Candidate) -> Result<Prepared, String> {
        let (old, new) = (self.running.node.cluster(), candidate.loaded.node.cluster());
        check_reach(self.driver.endpoint(), old, new).map_err(text)?;
        let client = self.device.client(candidate.loaded.device.as_ref()).map_err(text)?;
        Ok(Prepared { candidate, client })
    }

    /// Validates and applies a configuration on this node alone, at once.
    pub(super) fn apply_locally(
        &mut self,
        read: (NodeSettings, Answer),
    ) -> Result<Answer, RingError> {
        let votes = self.messaging.votes().settings();
        let candidate = self.running.candidate(read, votes, Certificate::Reuse).map_err(text);
        let checked = candidate.and_then(|candidate| check_log(&candidate).map(|()| candidate));
        match checked.and_then(|candidate| self.prepare(candidate)) {
            Ok(prepared) => self.apply(prepared),
            Err(reason) => Ok(Answer::refused(Code::InvalidParam, &reason)),
        }
    }

    /// Fails in part only if an address or log file has become unusable since the validation.
    fn apply(&mut self, Prepared { candidate, client }: Prepared) -> Result<Answer, RingError> {
        let Candidate { loaded, section, nodes, changed } = candidate;
        let (node, cluster) = (&loaded.node, loaded.node.cluster());
        let binds = DriverConfiguration::binds_of(cluster);
        let failed = self.driver.reconfigure(cluster.ring(), cluster.links(), &binds)?;
        let mut errors: Vec<String> = failed.into_iter().map(text).collect();
        self.driver.act_on_endpoint(|endpoint, _| node.configure_endpoint(endpoint))?;
        cluster.warnings.iter().for_each(|warning| log::warn!("{warning}"));
        if let Some(key) = loaded.key.clone() {
            errors.extend(self.change_key(key)?);
        }
        let device = match loaded.device == self.running.device {
            true => DeviceChange::Keep,
            false => DeviceChange::Replace(self.device.activate(client)),
        };
        let (own, nameless) = node.nameless();
        self.messaging.expect_names(own, nameless);
        self.messaging.reload(self.now(), node.node_names(), section, nodes, device);
        if changes_log(&changed) {
            match logging::configure(&cluster.logging) {
                Ok(()) => (self.notify_supervisor)(SupervisorRequest::FollowLog),
                Err(error) => errors.push(error.to_string()),
            }
        }
        log::info!("the configuration has changed: {changed:?}");
        let warnings = self.reloading.checks.iter().flat_map(|it| (it.quorum_warnings)(node));
        warnings.for_each(|warning| log::warn!("{warning}"));
        errors.iter().for_each(|error| log::error!("{error}"));
        (self.running, self.is_view_stale) = (loaded, true);
        self.announce_version();
        Ok(Answer { changed, errors, ..Answer::default() })
    }

    /// All members load the key at the same point. Each then orders its activation and the removal of the old
    /// key, so that neither depends on one node. Returns the error, if any.
    fn change_key(&mut self, key: Key) -> Result<Option<String>, RingError> {
        let loaded = self.load_new_key(Some(key))?;
        if let Ok(Some(new)) = loaded {
            self.reloading.new_key = Some(new);
            self.driver.act(|node, now| node.activate_key(new, now))?;
        }
        Ok(loaded.err())
    }

    /// Loads a key for receiving, and returns its id unless it is the active one.
    fn load_new_key(
        &mut self,
        key: Option<Key>,
    ) -> Result<Result<Option<KeyId>, String>, RingError> {
        let Some(key) = key else { return Ok(Ok(None)) };
        let loaded = self.driver.act_on_endpoint(|endpoint, _| {
            let before = endpoint.active_key();
            endpoint.load_key(key).map(|new| (before != Some(new)).then_some(new))
        })?;
        Ok(loaded.map_err(|error| format!("the new key: {error}")))
    }

    pub(super) fn retire_old_keys(&mut self, key: KeyId) -> Result<(), RingError> {
        if self.reloading.new_key.take_if(|new| *new == key).is_some() {
            log::info!("crypto reconfigured: the new key is in use");
            self.driver.act(|node, now| node.retire_keys_except(key, now))?;
        }
        Ok(())
    }
}

fn changes_log(changed: &[String]) -> bool {
    changed.iter().any(|key| key.starts_with("logging."))
}

fn check_log(candidate: &Candidate) -> Result<(), String> {
    match changes_log(&candidate.changed) {
        true => logging::check(&candidate.loaded.node.cluster().logging).map_err(text),
        false => Ok(()),
    }
}
