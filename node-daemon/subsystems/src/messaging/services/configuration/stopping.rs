//! Negotiates a shutdown request with the clients that track shutdowns.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::messages::Stop;
use crate::messaging::services::{Client, Code};

/// What came of the question.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Outcome {
    /// The client that requested the shutdown.
    pub asker: Client,
    /// Whether the shutdown was accepted.
    pub accepted: bool,
}

#[derive(Debug)]
struct Question {
    asker: Client,
    how: Stop,
    deadline: Duration,
    /// What each who was asked says, once it does.
    answers: BTreeMap<Client, Option<bool>>,
}

/// See the [module](self).
#[derive(Debug, Default)]
pub(super) struct Stopping {
    followers: BTreeSet<Client>,
    question: Option<Question>,
}

impl Stopping {
    pub(super) fn follow(&mut self, client: Client) {
        self.followers.insert(client);
    }

    /// Somebody wants the node to stop. Gives those who are to be asked.
    pub(super) fn begin(
        &mut self,
        asker: Client,
        how: Stop,
        deadline: Duration,
    ) -> Result<Vec<Client>, Code> {
        if self.question.is_some() {
            return Err(Code::Exist);
        }
        let asked = self.followers.iter().filter(|one| **one != asker && how != Stop::AtOnce);
        let asked: Vec<Client> = asked.copied().collect();
        let answers = asked.iter().map(|one| (*one, None)).collect();
        self.question = Some(Question { asker, how, deadline, answers });
        Ok(asked)
    }

    pub(super) fn is_asked(&self, client: Client) -> bool {
        self.question.as_ref().is_some_and(|question| question.answers.contains_key(&client))
    }

    pub(super) fn vote(&mut self, client: Client, yes: bool) -> Option<Outcome> {
        let answer = self.question.as_mut()?.answers.get_mut(&client)?;
        *answer = Some(yes);
        self.outcome(Duration::ZERO)
    }

    /// A client that goes has nothing against it; one that has asked wants it no more.
    pub(super) fn forget(&mut self, client: Client) -> Option<Outcome> {
        self.followers.remove(&client);
        self.question.take_if(|question| question.asker == client);
        if self.is_asked(client) { self.vote(client, true) } else { None }
    }

    pub(super) fn deadline(&self) -> Option<Duration> {
        self.question.as_ref().map(|question| question.deadline)
    }

    /// What has come of it by now, if anything.
    pub(super) fn outcome(&mut self, now: Duration) -> Option<Outcome> {
        let question = self.question.as_ref()?;
        let answers = question.answers.values();
        let refused = answers.clone().any(|answer| *answer == Some(false));
        let over = question.deadline <= now;
        let accepted = match question.how {
            _ if answers.clone().all(Option::is_some) && !refused => true,
            Stop::Ask if refused || over => false,
            Stop::Tell | Stop::AtOnce if over || answers.clone().all(Option::is_some) => true,
            _ => return None,
        };
        let asker = self.question.take()?.asker;
        Some(Outcome { asker, accepted })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NEVER: Duration = Duration::MAX;

    fn followed() -> Stopping {
        let mut stopping = Stopping::default();
        [1, 2, 3].into_iter().for_each(|client| stopping.follow(Client(client)));
        stopping
    }

    fn accepted(outcome: Option<Outcome>) -> Option<bool> {
        outcome.map(|outcome| outcome.accepted)
    }

    #[test]
    fn all_have_to_agree_and_those_who_go_do() {
        let mut stopping = followed();
        assert_eq!(stopping.begin(Client(1), Stop::Ask, NEVER), Ok(vec![Client(2), Client(3)]));
        assert_eq!(stopping.begin(Client(2), Stop::Ask, NEVER), Err(Code::Exist));
        assert_eq!(stopping.vote(Client(2), true), None);
        assert_eq!(accepted(stopping.forget(Client(3))), Some(true));
        stopping.begin(Client(1), Stop::Ask, NEVER).unwrap();
        assert_eq!(accepted(stopping.vote(Client(2), false)), Some(false));
        assert!(!stopping.is_asked(Client(2)));
    }

    #[test]
    fn silence_is_a_no_unless_they_were_only_told() {
        let later = Duration::from_secs(5);
        for (how, expected) in [(Stop::Ask, false), (Stop::Tell, true)] {
            let mut stopping = followed();
            stopping.begin(Client(9), how, later).unwrap();
            assert_eq!(stopping.outcome(Duration::ZERO), None);
            assert_eq!(accepted(stopping.outcome(later)), Some(expected));
        }
        let mut stopping = followed();
        stopping.begin(Client(9), Stop::AtOnce, later).unwrap();
        assert_eq!(accepted(stopping.outcome(Duration::ZERO)), Some(true));
    }
}
