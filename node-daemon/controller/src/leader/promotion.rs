//! Pauses a transition after a start that precedes a promotion. The agent may have changed a promotion score, which
//! reaches the CIB later than its result. Only such a change aborts the transition, because agents rely on seeing a
//! whole recovery in one transition's notifications.

use cib_model::Document;
use cluster_messages::recent::{Recent, WRITTEN_WITHIN};
use cluster_messages::{AttributesAnswer, CibOperation, Scope, SubsystemId, recent};
use cluster_types::Timers;

use super::Timer;
use crate::context::{Call, Context};

/// Valid while [`Timer::Scores`] is armed.
#[derive(Default)]
pub(super) struct ScoreCheck {
    token: u64,
    changed: Option<Recent>,
}

impl ScoreCheck {
    pub(super) fn begin(&mut self, cx: &mut Context, timers: &mut Timers<Timer>) {
        *self = ScoreCheck { token: cx.token(), changed: None };
        timers.arm(Timer::Scores, cx.now.elapsed + 4 * WRITTEN_WITHIN);
        cx.out.here(SubsystemId::Attributes, recent::question(self.token));
    }

    pub(super) fn reported(
        &mut self,
        cx: &mut Context,
        timers: &mut Timers<Timer>,
        answer: AttributesAnswer,
    ) {
        let number = self.token;
        match answer {
            AttributesAnswer::Values { token, name: Some(name), values }
                if token == number && name.starts_with("master-") =>
            {
                self.changed.get_or_insert_default().add(name, values);
            }
            AttributesAnswer::Accepted { token } if token == number => match self.changed {
                Some(_) => {
                    _ = cx.cib(
                        CibOperation::Query { scope: Scope::All, children: true },
                        Some(Call::Scores { number }),
                    )
                }
                None => timers.cancel(&Timer::Scores),
            },
            _ => {}
        }
    }

    /// Ends the check with this number, and returns whether the CIB lacks a changed score. One that it has was either
    /// scheduled with, or has aborted the transition.
    pub(super) fn finds_change(
        &mut self,
        timers: &mut Timers<Timer>,
        number: u64,
        cib: &Document,
    ) -> bool {
        if number != self.token {
            return false;
        }
        timers.cancel(&Timer::Scores);
        self.changed.take().is_some_and(|scores| !scores.are_in(cib))
    }
}
