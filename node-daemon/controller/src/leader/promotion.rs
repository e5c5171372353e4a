//! Pauses a transition after a start that precedes a promotion. The agent may have changed a promotion score, which
//! reaches the CIB later than its result. Only such a change aborts the transition, because agents rely on seeing a
//! whole recovery in one transition's notifications.

use cib_model::Document;
use cluster_messages::recent::{Recent, WRITTEN_WITHIN};
use cluster_messages::{AttributesAnswer, CibOperation, Scope, SubsystemId, recent};

use super::{Leader, Timer};
use crate::context::{Call, Context};

/// Valid while [`Timer::Scores`] is armed.
#[derive(Default)]
pub(super) struct ScoreCheck {
    token: u64,
    changed: Option<Recent>,
}

impl Leader {
    pub(super) fn check_scores(&mut self, cx: &mut Context) {
        self.scores = ScoreCheck { token: cx.token(), changed: None };
        self.timers.arm(Timer::Scores, cx.now.elapsed + 4 * WRITTEN_WITHIN);
        cx.out.here(SubsystemId::Attributes, recent::question(self.scores.token));
    }

    pub(super) fn scores_reported(&mut self, cx: &mut Context, answer: AttributesAnswer) {
        let number = self.scores.token;
        match answer {
            AttributesAnswer::Values { token, name: Some(name), values }
                if token == number && name.starts_with("master-") =>
            {
                self.scores.changed.get_or_insert_default().add(name, values);
            }
            AttributesAnswer::Accepted { token } if token == number => match self.scores.changed {
                Some(_) => {
                    _ = cx.cib(
                        CibOperation::Query { scope: Scope::All, children: true },
                        Some(Call::Scores { number }),
                    )
                }
                None => self.timers.cancel(&Timer::Scores),
            },
            _ => {}
        }
    }

    /// A score that is in the CIB was either scheduled with, or has aborted the transition.
    pub fn scores_read(&mut self, cx: &mut Context, number: u64, cib: &Document) {
        if number == self.scores.token {
            self.timers.cancel(&Timer::Scores);
            if self.scores.changed.take().is_some_and(|scores| !scores.are_in(cib)) {
                self.restart_transition(cx, "New promotion score");
            }
        }
    }
}
