//! Carries out the actions of the [reload protocol](cluster_messaging::reload): validating files and applying them.

use std::collections::BTreeSet;
use std::fmt::Display;
use std::thread::{self, JoinHandle};

use cluster_configuration::candidate::{Candidate, Certificate, Loaded};
use cluster_configuration::orders::{Answer, Caller, Code};
use cluster_configuration::preflight::quorum_warnings;
use cluster_configuration::reload::check_reach;
use cluster_mailbox::NodeId;
use cluster_messaging::reload::{
    Fingerprint, Input, Outcome, Output, Problem, RoundId, Subject, Summary,
};
use cpg::driver::DriverConfiguration;
use cpg::security::{Key, KeyId};

use super::device::Client;
use super::{NodeSettings, RingError, RingLoop, Wish};
use crate::logging;
use crate::messaging::DeviceChange;

/// Most validations that may run at once; those of discarded rounds cannot be interrupted.
const MAX_WORKERS: usize = 4;

/// A worker's candidate with its warning, or its error.
type Validation = Result<(Candidate, Option<String>), String>;

/// A configuration for which every check has passed.
struct Prepared {
    candidate: Candidate,
    client: Option<Client>,
}

#[derive(Default)]
enum Stage {
    #[default]
    Idle,
    Validating(RoundId, std::sync::mpsc::Receiver<Validation>),
    Prepared(Box<Prepared>),
}

/// This node's part in the present round.
#[derive(Default)]
pub(super) struct Reloading {
    stage: Stage,
    workers: Vec<JoinHandle<()>>,
    /// The keys that the last reload changed.
    changed: Vec<String>,
    /// The key to which the ring is about to change.
    new_key: Option<KeyId>,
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

impl RingLoop {
    pub(super) fn reload_input(&mut self, input: Input) {
        self.messaging.reload_input(self.now(), input);
    }

    /// Must follow every event of the ring, so that all members commit at the same point of the message order.
    pub(super) fn serve_reloads(&mut self) -> Result<(), RingError> {
        self.collect_validation();
        while let Some(action) = self.messaging.poll_reload() {
            match action {
                Output::Validate(round) => {
                    if let Err(reason) = self.start_validation(round) {
                        self.reload_input(Input::Validated(round, Err(reason)));
                    }
                }
                Output::Commit(round) => {
                    let errors = match std::mem::take(&mut self.reloading.stage) {
                        Stage::Prepared(prepared) => {
                            self.reloading.changed.clone_from(&prepared.candidate.changed);
                            self.apply(*prepared)?.errors
                        }
                        _ => vec!["no validated configuration is left to apply".to_owned()],
                    };
                    self.reload_input(Input::Applied(round, errors));
                }
                Output::Discard(problems) => {
                    self.reloading.stage = Stage::Idle;
                    log::error!(
                        "Unable to reload config file: {}",
                        self.describe(&problems).join("; ")
                    );
                }
                Output::Follow => self.follow_older_release()?,
                Output::Answer(callers, outcome) => {
                    let answer = self.answer_of(outcome);
                    callers.into_iter().for_each(|caller| self.answer(Caller(caller), &answer));
                }
                Output::Send(_) | Output::SendLegacy => {}
            }
        }
        Ok(())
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
            Outcome::Committed { warnings, errors } => {
                let (notices, errors) = (self.describe(&warnings), self.describe(&errors));
                notices.iter().for_each(|notice| log::warn!("reload: {notice}"));
                errors.iter().for_each(|error| log::error!("reload: {error}"));
                let changed = std::mem::take(&mut self.reloading.changed);
                Answer { refused: None, changed, notices, errors }
            }
        }
    }

    /// Files, DNS and NSS's tools can take longer than the token timeout, so a thread reads them.
    fn start_validation(&mut self, round: RoundId) -> Result<(), String> {
        self.reloading.workers.retain(|worker| !worker.is_finished());
        if self.reloading.workers.len() >= MAX_WORKERS {
            return Err("earlier reloads are still blocked reading its files".to_owned());
        }
        let (running, votes) = (self.running.clone(), self.messaging.votes().settings().clone());
        let ((sender, receiver), waker) = (std::sync::mpsc::channel(), self.waker.clone());
        let validate = move || -> Validation {
            let read = running.node.reread().map_err(text)?;
            let candidate = running.candidate(read, &votes, Certificate::Reread).map_err(text)?;
            check_log(&candidate)?;
            let warning = candidate.loaded.probe_new_server(&running);
            Ok((candidate, warning))
        };
        let worker = thread::Builder::new().name("reload".to_owned()).spawn(move || {
            if sender.send(validate()).is_ok()
                && let Err(error) = waker.wake()
            {
                log::error!("reload: failed to wake the event loop: {error}");
            }
        });
        self.reloading.workers.push(worker.map_err(text)?);
        self.reloading.stage = Stage::Validating(round, receiver);
        Ok(())
    }

    fn collect_validation(&mut self) {
        let Stage::Validating(round, receiver) = &self.reloading.stage else { return };
        let (round, Ok(validation)) = (*round, receiver.try_recv()) else { return };
        self.reloading.stage = Stage::Idle;
        let vote = validation.and_then(|(candidate, warning)| {
            let summary = summary(&self.running, &candidate.loaded, warning);
            self.reloading.stage = Stage::Prepared(Box::new(self.prepare(candidate)?));
            Ok(summary)
        });
        self.reload_input(Input::Validated(round, vote));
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

    /// This cannot wait for a thread: the older member may activate a new key with its next message.
    fn follow_older_release(&mut self) -> Result<(), RingError> {
        let refusal = match self.running.node.reread() {
            Ok(read) => self.apply_locally(read)?.refused.map(|refused| refused.reason),
            Err(error) => Some(error.to_string()),
        };
        if let Some(reason) = refusal {
            log::error!("Unable to reload config file: {reason}; other nodes may have reloaded");
        }
        Ok(())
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
            false => DeviceChange::Replace(self.device.activate(client).map(|device| device as _)),
        };
        let (own, nameless) = node.nameless();
        self.messaging.expect_names(own, nameless);
        self.messaging.reload(self.now(), node.node_names(), section, nodes, device);
        if changes_log(&changed) {
            match logging::configure(&cluster.logging) {
                Ok(()) => (self.tell)(Wish::FollowLog),
                Err(error) => errors.push(error.to_string()),
            }
        }
        log::info!("the configuration has changed: {changed:?}");
        quorum_warnings(node).iter().for_each(|warning| log::warn!("{warning}"));
        errors.iter().for_each(|error| log::error!("{error}"));
        (self.running, self.unshown) = (loaded, true);
        Ok(Answer { changed, errors, ..Answer::default() })
    }

    /// All members load the key at the same point. Each then orders its activation and the removal of the old
    /// key, so that neither depends on one node. Returns the error, if any.
    fn change_key(&mut self, key: Key) -> Result<Option<String>, RingError> {
        let loaded = self.driver.act_on_endpoint(|endpoint, _| {
            let before = endpoint.active_key();
            endpoint.load_key(key).map(|new| (before != Some(new)).then_some(new))
        })?;
        if let Ok(Some(new)) = loaded {
            self.reloading.new_key = Some(new);
            self.driver.act(|node, now| node.activate_key(new, now))?;
        }
        Ok(loaded.err().map(|error| format!("the new key: {error}")))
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
