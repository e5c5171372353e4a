//! Matches the answers of other nodes to local callers, and bounds the calls that this node runs. No I/O.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use cluster_messages::NodeId;
use serde::{Deserialize, Serialize};

use super::{Answer, CallError, MAX_PAYLOAD, MAX_SERVED, MAX_TIMEOUT, Request};

/// A message between two members. Encoded by position: only append.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum Message {
    Request { ticket: u64, timeout: Duration, payload: Vec<u8> },
    Answer { ticket: u64, answer: Answer },
}

/// Identifies a call that this node runs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Origin {
    /// The caller's node.
    pub node: NodeId,
    ticket: u64,
}

/// Work for the driver.
#[derive(Debug, PartialEq, Eq)]
pub enum Action {
    /// Run a call, and report its result exactly once.
    Run {
        /// The caller.
        origin: Origin,
        /// At most [`MAX_TIMEOUT`].
        timeout: Duration,
        /// The input of the answering process.
        payload: Vec<u8>,
    },
    /// Answer the local caller with this ticket.
    Answer(u64, Answer),
}

#[derive(Debug, Default)]
pub(crate) struct Calls {
    /// The addressee of each open call of this node.
    made: BTreeMap<u64, NodeId>,
    served: usize,
    messages: VecDeque<(NodeId, Message)>,
    actions: VecDeque<Action>,
}

impl Calls {
    pub fn call(&mut self, ticket: u64, to: Result<NodeId, CallError>, request: Request) {
        let (timeout, payload) = (request.timeout, request.payload.into_bytes());
        match if payload.len() > MAX_PAYLOAD { Err(CallError::TooLarge) } else { to } {
            Ok(to) => {
                self.made.insert(ticket, to);
                self.messages.push_back((to, Message::Request { ticket, timeout, payload }));
            }
            Err(error) => self.actions.push_back(Action::Answer(ticket, Err(error))),
        }
    }

    pub fn abandon(&mut self, ticket: u64) {
        self.made.remove(&ticket);
    }

    pub fn receive(&mut self, from: NodeId, message: Message) {
        match message {
            Message::Request { ticket, .. } if self.served >= MAX_SERVED => {
                self.reply(Origin { node: from, ticket }, Err(CallError::Busy));
            }
            Message::Request { ticket, timeout, payload } => {
                self.served += 1;
                let (origin, timeout) = (Origin { node: from, ticket }, timeout.min(MAX_TIMEOUT));
                self.actions.push_back(Action::Run { origin, timeout, payload });
            }
            Message::Answer { ticket, answer } if self.made.get(&ticket) == Some(&from) => {
                self.made.remove(&ticket);
                self.actions.push_back(Action::Answer(ticket, answer));
            }
            Message::Answer { .. } => {}
        }
    }

    pub fn finish(&mut self, origin: Origin, answer: Answer) {
        debug_assert!(self.served > 0, "only a call that runs can finish");
        self.served = self.served.saturating_sub(1);
        let is_too_large = answer.as_ref().is_ok_and(|bytes| bytes.len() > MAX_PAYLOAD);
        self.reply(origin, if is_too_large { Err(CallError::TooLarge) } else { answer });
    }

    fn reply(&mut self, Origin { node, ticket }: Origin, answer: Answer) {
        self.messages.push_back((node, Message::Answer { ticket, answer }));
    }

    /// Fails the calls to all other nodes.
    pub fn members_changed(&mut self, members: &[NodeId]) {
        self.made.retain(|ticket, to| {
            let stays = members.contains(to);
            if !stays {
                self.actions.push_back(Action::Answer(*ticket, Err(CallError::NotAMember)));
            }
            stays
        });
    }

    pub fn poll_message(&mut self) -> Option<(NodeId, Message)> {
        self.messages.pop_front()
    }

    pub fn poll_action(&mut self) -> Option<Action> {
        self.actions.pop_front()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn id(number: u32) -> NodeId {
        NodeId::new(number).unwrap()
    }

    /// The caller is node 1, and the server node 2.
    #[derive(Default)]
    struct Pair {
        caller: Calls,
        server: Calls,
    }

    impl Pair {
        fn call(&mut self, ticket: u64, bytes: usize) -> Option<Origin> {
            let request =
                Request { node: String::new(), timeout: Duration::MAX, payload: "x".repeat(bytes) };
            self.caller.call(ticket, Ok(id(2)), request);
            self.server.receive(id(1), self.caller.poll_message()?.1);
            let Action::Run { origin, timeout, payload } = self.server.poll_action()? else {
                panic!("the server made no call")
            };
            assert_eq!((timeout, payload.len()), (MAX_TIMEOUT, bytes));
            Some(origin)
        }

        fn answer(&mut self, from: u32) -> Option<Action> {
            if let Some((_, message)) = self.server.poll_message() {
                self.caller.receive(id(from), message);
            }
            self.caller.poll_action()
        }
    }

    #[test]
    fn a_full_server_refuses_calls_until_one_finishes() {
        let mut pair = Pair::default();
        let running: Vec<_> = (0..MAX_SERVED as u64).map(|n| pair.call(n, 1).unwrap()).collect();
        assert_eq!(pair.call(90, 1), None);
        assert_eq!(pair.answer(2), Some(Action::Answer(90, Err(CallError::Busy))));
        pair.server.finish(running[3], Ok(vec![3]));
        assert_eq!(pair.answer(2), Some(Action::Answer(3, Ok(vec![3]))));
        assert!(pair.call(91, 1).is_some());
    }

    #[test]
    fn requests_and_answers_are_bounded() {
        let mut pair = Pair::default();
        assert_eq!(pair.call(1, MAX_PAYLOAD + 1), None);
        assert_eq!(pair.answer(2), Some(Action::Answer(1, Err(CallError::TooLarge))));
        let origin = pair.call(2, MAX_PAYLOAD).unwrap();
        pair.server.finish(origin, Ok(vec![0; MAX_PAYLOAD + 1]));
        assert_eq!(pair.answer(2), Some(Action::Answer(2, Err(CallError::TooLarge))));
    }

    #[test]
    fn only_the_addressee_answers_and_its_loss_ends_the_call() {
        let mut pair = Pair::default();
        let origin = pair.call(1, 1).unwrap();
        pair.server.finish(origin, Ok(Vec::new()));
        assert_eq!(pair.answer(3), None);
        pair.caller.members_changed(&[id(1), id(2)]);
        assert_eq!(pair.caller.poll_action(), None);
        pair.caller.members_changed(&[id(1), id(3)]);
        assert_eq!(pair.answer(2), Some(Action::Answer(1, Err(CallError::NotAMember))));
    }

    #[test]
    fn a_late_answer_is_dropped() {
        let mut pair = Pair::default();
        let origin = pair.call(1, 1).unwrap();
        pair.caller.abandon(1);
        pair.server.finish(origin, Ok(Vec::new()));
        assert_eq!(pair.answer(2), None);
    }
}
