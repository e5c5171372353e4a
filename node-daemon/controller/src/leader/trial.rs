//! Decides a trial change (`apply --try`) at its deadline: keeps the change if the required resources are running, and
//! reverts it otherwise. The trial's state is stored in cluster options in the CIB, so a new DC can take over.

use std::time::Duration;

use cib_model::configuration::trial::{self, Outcome, Trial};
use cib_model::model::CibVersion;
use cib_model::{DateTime, Document, schema};
use cluster_mailbox::census::census;
use cluster_mailbox::{CibOperation, CibUpdate, Scope, SharedDocument};

use super::{Leader, Timer};
use crate::context::{Call, Context};
use crate::status::{delete_all, modify_status};

/// Pause before the next attempt to decide.
const RETRY: Duration = Duration::from_secs(1);
/// The wall clock may be stepped while the timer runs.
const LONGEST_WAIT: Duration = Duration::from_secs(60);

impl Leader {
    /// Sets the timer for the deadline of a trial change (`apply --try`), if `configuration` records one.
    pub fn watch_trial(&mut self, cx: &Context, configuration: &Document) {
        self.trial = trial::deadline(configuration.root());
        self.arm_trial(cx);
    }

    fn arm_trial(&mut self, cx: &Context) {
        let Some(deadline) = self.trial else { return self.timers.cancel(&Timer::Trial) };
        let left = Duration::from_secs(
            u64::try_from(deadline.saturating_sub(cx.now.epoch())).unwrap_or(0),
        );
        self.timers.arm(Timer::Trial, cx.now.elapsed + left.clamp(RETRY, LONGEST_WAIT));
    }

    /// The timer runs until the trial is gone from the options.
    pub(super) fn trial_timed_out(&mut self, cx: &mut Context) {
        self.arm_trial(cx);
        if self.trial.is_some_and(|deadline| deadline <= cx.now.epoch()) && self.may_end_trial(cx) {
            cx.cib(CibOperation::Query { scope: Scope::All, children: true }, Some(Call::Trial));
        }
    }

    /// The status is incomplete during a join, and a partition without quorum must leave the decision to the other.
    fn may_end_trial(&self, cx: &Context) -> bool {
        self.stage.is_joined() && cx.is_ring_settled() && cx.is_quorate()
    }

    pub fn end_trial(&mut self, cx: &mut Context, cib: &Document) {
        self.trial = cib.root().child("configuration").and_then(trial::deadline);
        let is_due = |deadline: &i64| *deadline <= cx.now.epoch() && self.may_end_trial(cx);
        let Some(deadline) = self.trial.filter(is_due) else { return };
        let (configuration, outcome) = decide(cx, cib);
        match &outcome {
            Outcome::Kept => {
                log::info!(
                    "controller: keeping the change from `apply --try`: all resources are running"
                )
            }
            Outcome::Reverted(cause) => {
                log::warn!("controller: reverting the change from `apply --try`: {cause}")
            }
            Outcome::RevertFailed(cause) => {
                log::error!(
                    "controller: failed to revert the change from `apply --try`: {cause}; the change stays"
                );
            }
        }
        let change = match configuration {
            Some(configuration) => CibUpdate::Replace {
                scope: Scope::Section("configuration".to_owned()),
                content: SharedDocument::new(configuration),
                keep_version: false,
            },
            None => delete_all(format!("/cib/configuration/crm_config/*[@id='{}']", trial::ID)),
        };
        let updates = vec![unless_changed(cib), change, modify_status(outcome.to_status(deadline))];
        cx.write(updates, Call::Write { what: "failed to end the trial; retrying" });
    }
}

/// The outcome, and the new `configuration` if the change is reverted.
fn decide(cx: &Context, cib: &Document) -> (Option<Document>, Outcome) {
    let Some(trial) = Trial::read(cib) else {
        return (
            None,
            Outcome::RevertFailed("its record in the cluster options is malformed".to_owned()),
        );
    };
    let mut upgraded = cib.clone();
    if let Err(error) = schema::upgrade(&mut upgraded) {
        return (None, Outcome::RevertFailed(error.to_string()));
    }
    let actual = census(&upgraded, DateTime::from_epoch(cx.now.epoch(), cx.utc_offset));
    let (result, outcome) = trial.decide(cib, &actual);
    let reverted =
        result.root().child("configuration").filter(|_| matches!(outcome, Outcome::Reverted(_)));
    (reverted.map(Document::from_subtree), outcome)
}

/// An update that changes nothing, and fails its transaction if the configuration is no longer that of `cib`.
fn unless_changed(cib: &Document) -> CibUpdate {
    let [admin_epoch, epoch, _] = CibVersion::of(cib.root(), 0).fields();
    let expression = format!("/cib[@admin_epoch={admin_epoch} and @epoch={epoch}]");
    CibUpdate::Modify {
        scope: Scope::XPath { expression, multiple: false },
        content: SharedDocument::new(Document::new("cib")),
        create: false,
        scores: false,
    }
}
