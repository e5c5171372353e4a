//! The protocol by which a reload takes effect on all members or on none. No I/O.
//!
//! ```text
//! coordinator: Propose ->  each member validates its own files, and votes
//! last Vote delivered  ->  each member computes the same decision, and commits or discards
//! each member: Applied ->  the coordinator answers its callers
//! ```
//!
//! Messages need safe delivery in total order. A round that is undecided when the next regular configuration is
//! installed is discarded, and its coordinator proposes again. So members that stay together always decide alike. A
//! member that is cut off during the last vote may miss it; the coordinator then reports its missing confirmation.
//!
//! A round may instead be about a [`Change`] whose files are staged on every node. It needs the votes of all the nodes
//! that the change names, and is never proposed twice. A member that has voted for it and misses the decision is in
//! [`Doubt`] until the others have reported their versions.

mod decision;
mod doubt;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use cluster_messages::NodeId;
use serde::{Deserialize, Serialize};

use self::decision::Decision;
pub use self::decision::{Fingerprint, Problem, Subject, Summary};
pub use self::doubt::Doubt;
use self::doubt::Inquiry;

/// A request fails after this time. Clients wait 60 s.
pub const TIMEOUT: Duration = Duration::from_secs(40);
/// Most characters of a reason that are sent.
const MAX_REASON: usize = 2000;

/// Identifies a round in the whole cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct RoundId {
    ring: u64,
    coordinator: NodeId,
    number: u64,
}

/// A change whose files are staged on the nodes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Change {
    /// The id under which the files are staged.
    pub id: u64,
    /// Only validate: an approved round is discarded.
    pub trial: bool,
    /// The nodes that must vote.
    pub required: BTreeSet<NodeId>,
}

/// A member's validation of its own files.
pub type Vote = Result<Summary, String>;

/// A message between members. Encoded by position: only append.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Message {
    round: RoundId,
    body: Body,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
enum Body {
    Propose {
        voters: BTreeSet<NodeId>,
        /// Always empty; release 0.6.0 expects it.
        unused: BTreeSet<NodeId>,
    },
    Vote(Vote),
    /// The coordinator's timeout.
    Abort,
    /// With the errors that validation did not foresee.
    Applied(Vec<String>),
    ProposeChange {
        voters: BTreeSet<NodeId>,
        change: Change,
    },
    /// From a member in doubt.
    AskVersion,
    /// The sender's `config_version`.
    Version(u64),
}

/// An event for [`Reloads::handle`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Input {
    /// A local caller requests a reload.
    Request(u64),
    /// A local caller requests a staged change.
    RequestChange(u64, Change),
    /// The `config_version` that this member runs, or is certain to run soon.
    Version(u64),
    /// This member is in doubt, or no longer.
    Doubt(Option<Doubt>),
    /// A transitional configuration: the members that remain together.
    Transitional(BTreeSet<NodeId>),
    /// A regular configuration, by its ring's sequence number.
    Regular(u64),
    /// The members of the present ring are known.
    Members(BTreeSet<NodeId>),
    /// A message was delivered, with its sender.
    Message(NodeId, Message),
    /// The result of [`Output::Validate`].
    Validated(RoundId, Vote),
    /// The errors of [`Output::Commit`].
    Applied(RoundId, Vec<String>),
    /// The time of [`Reloads::poll_timeout`] has come.
    Timeout,
}

/// An action, to be carried out before the next message is delivered.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Output {
    /// Send to all members, with safe delivery.
    Send(Message),
    /// Read and validate the local files, keep the result, and answer with [`Input::Validated`].
    Validate(RoundId),
    /// As [`Output::Validate`], for staged files. Persist a vote for a change that is no trial before answering.
    ValidateChange(RoundId, Change),
    /// Apply what was validated, and answer with [`Input::Applied`].
    Commit(RoundId),
    /// Drop what was validated; the problems are for the log, and there are none after a successful trial.
    Discard(Vec<Problem>),
    /// The round ended here without a decision, which another member may have reached. Drop what was validated, and
    /// after a vote for a staged change answer with [`Input::Doubt`].
    Suspend(Vec<Problem>),
    /// Another member has applied the change in doubt: apply it.
    Complete,
    /// No node has applied the change in doubt: drop it.
    Abandon,
    /// The answer for these callers.
    Answer(Vec<u64>, Outcome),
}

/// The result of a request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Outcome {
    /// This node has not applied it, nor has a member that is still in its ring.
    Refused(Vec<Problem>),
    /// This ring has not applied a staged change. If a node that left has, all will follow when it returns.
    InDoubt(Vec<Problem>),
    /// The members have applied it, or in a trial would.
    Committed {
        /// Differences that do not refuse a reload.
        warnings: Vec<Problem>,
        /// Members that failed to apply all of it, or did not confirm.
        errors: Vec<Problem>,
    },
}

#[derive(Debug)]
struct Round {
    id: RoundId,
    voters: BTreeSet<NodeId>,
    change: Option<Change>,
    votes: BTreeMap<NodeId, Vote>,
}

impl Round {
    fn new(id: RoundId, voters: BTreeSet<NodeId>) -> Round {
        Round { id, voters, change: None, votes: BTreeMap::new() }
    }

    fn is_trial(&self) -> bool {
        self.change.as_ref().is_some_and(|change| change.trial)
    }

    fn silent(&self) -> impl Iterator<Item = NodeId> {
        self.voters.iter().copied().filter(|node| !self.votes.contains_key(node))
    }
}

/// Callers that get the same answer.
#[derive(Debug)]
struct Request {
    callers: Vec<u64>,
    change: Option<Change>,
    /// `None` once the abort is sent.
    deadline: Option<Duration>,
    warnings: Vec<Problem>,
    stage: Stage,
}

#[derive(Debug, PartialEq, Eq)]
enum Stage {
    /// For the members to be known, or for another coordinator's round.
    Waiting,
    Proposed(RoundId),
    Confirming {
        id: RoundId,
        missing: BTreeSet<NodeId>,
        errors: Vec<Problem>,
    },
}

/// One member's part in the protocol. After each [`Reloads::handle`], drain [`Reloads::poll_output`].
#[derive(Debug)]
pub struct Reloads {
    me: NodeId,
    ring: u64,
    /// `None` from a membership change until they are known.
    members: Option<BTreeSet<NodeId>>,
    proposals: u64,
    round: Option<Round>,
    /// Only the first is proposed. A later caller may have changed the files, so it needs a round of its own.
    requests: VecDeque<Request>,
    outputs: VecDeque<Output>,
    version: u64,
    inquiry: Option<Inquiry>,
}

impl Reloads {
    /// A member that has no ring yet.
    pub fn new(me: NodeId) -> Reloads {
        let (requests, outputs) = Default::default();
        let (members, round, inquiry) = (None, None, None);
        Reloads {
            me,
            ring: 0,
            members,
            proposals: 0,
            round,
            requests,
            outputs,
            version: 0,
            inquiry,
        }
    }

    /// Feeds one input. `now` must not go back.
    pub fn handle(&mut self, now: Duration, input: Input) {
        match input {
            Input::Request(caller) => self.request(now, caller, None),
            Input::RequestChange(caller, change) => self.request(now, caller, Some(change)),
            Input::Version(version) => self.version = version,
            Input::Doubt(doubt) => self.inquiry = doubt.map(Inquiry::new),
            Input::Transitional(together) => self.members_left(&together),
            Input::Regular(ring) => self.new_ring(ring),
            Input::Members(members) => self.members = Some(members),
            Input::Message(from, message) => self.receive(from, message),
            Input::Validated(id, vote) => self.send(id, Body::Vote(vote.map_err(shortened))),
            Input::Applied(id, errors) => {
                self.send(id, Body::Applied(errors.into_iter().map(shortened).collect()));
            }
            Input::Timeout => {}
        }
        self.answer_if_confirmed();
        self.expire(now);
        self.inquire();
        self.propose();
    }

    /// The oldest output that has not been taken.
    pub fn poll_output(&mut self) -> Option<Output> {
        self.outputs.pop_front()
    }

    /// When to feed [`Input::Timeout`].
    pub fn poll_timeout(&self) -> Option<Duration> {
        self.requests.front()?.deadline
    }

    fn send(&mut self, round: RoundId, body: Body) {
        self.outputs.push_back(Output::Send(Message { round, body }));
    }

    fn request(&mut self, now: Duration, caller: u64, change: Option<Change>) {
        match self.requests.back_mut() {
            Some(request) if request.stage == Stage::Waiting && request.change == change => {
                request.callers.push(caller);
            }
            _ => self.requests.push_back(Request {
                callers: vec![caller],
                change,
                deadline: Some(now + TIMEOUT),
                warnings: Vec::new(),
                stage: Stage::Waiting,
            }),
        }
    }

    fn propose(&mut self) {
        let (Some(request), Some(voters), None) =
            (self.requests.front_mut(), self.members.clone(), &self.round)
        else {
            return;
        };
        if request.stage != Stage::Waiting {
            return;
        }
        let required = request.change.iter().flat_map(|change| change.required.difference(&voters));
        let absent: Vec<Problem> = required.copied().map(Problem::Absent).collect();
        if !absent.is_empty() {
            self.answer(|_| Outcome::Refused(absent));
            return self.propose();
        }
        self.proposals += 1;
        let id = RoundId { ring: self.ring, coordinator: self.me, number: self.proposals };
        request.stage = Stage::Proposed(id);
        let body = match request.change.clone() {
            Some(change) => Body::ProposeChange { voters, change },
            None => Body::Propose { voters, unused: BTreeSet::new() },
        };
        self.send(id, body);
    }

    fn request_of(&mut self, id: RoundId) -> Option<&mut Request> {
        self.requests.front_mut().filter(|request| request.stage == Stage::Proposed(id))
    }

    fn receive(&mut self, from: NodeId, Message { round: id, body }: Message) {
        let round = self.round.as_mut().filter(|round| round.id == id);
        match (body, round) {
            (Body::Propose { voters, .. }, _) if from == id.coordinator => {
                self.begin(Round::new(id, voters));
            }
            (Body::ProposeChange { voters, change }, _) if from == id.coordinator => {
                self.begin(Round { change: Some(change), ..Round::new(id, voters) });
            }
            (Body::Vote(vote), Some(round)) if round.voters.contains(&from) => {
                round.votes.entry(from).or_insert(vote);
                if round.silent().next().is_none() {
                    self.decide();
                }
            }
            (Body::Abort, Some(round)) if from == id.coordinator => {
                let problems = round.silent().map(Problem::Silent).collect();
                // In a transitional configuration, a vote that others have received may be missing here.
                match round.change.is_some() && self.members.is_none() {
                    true => self.suspend(problems),
                    false => self.refuse(problems),
                }
            }
            (Body::Applied(errors), _) => self.confirmed(from, id, errors),
            (Body::AskVersion, _) => self.send(id, Body::Version(self.version)),
            (Body::Version(version), _) => self.version_reported(from, id, version),
            _ => {}
        }
    }

    fn begin(&mut self, round: Round) {
        if round.id.ring == self.ring && self.round.is_none() && round.voters.contains(&self.me) {
            match &round.change {
                None => self.outputs.push_back(Output::Validate(round.id)),
                Some(_) if self.inquiry.as_ref().is_some_and(|it| it.awaits(&round.voters)) => {
                    let reason = "is still recovering from an interrupted change; try again";
                    self.send(round.id, Body::Vote(Err(reason.to_owned())));
                }
                Some(change) => {
                    self.outputs.push_back(Output::ValidateChange(round.id, change.clone()));
                }
            }
            self.round = Some(round);
        } else if let Some(request) = self.request_of(round.id) {
            request.wait_again();
        }
    }

    fn decide(&mut self) {
        let Some(round) = &self.round else { return };
        match decision::decide(round.id.coordinator, &round.votes) {
            Err(problems) => self.refuse(problems),
            Ok(Decision { mut warnings, .. }) if round.is_trial() => {
                // Such a node is stopped between the trial and the change.
                warnings.retain(|warning| !matches!(warning, Problem::Removed(_)));
                let outcome = Outcome::Committed { warnings, errors: Vec::new() };
                self.end(Output::Discard(Vec::new()), outcome);
            }
            Ok(decision) => self.commit(decision),
        }
    }

    fn refuse(&mut self, problems: Vec<Problem>) {
        self.end(Output::Discard(problems.clone()), Outcome::Refused(problems));
    }

    fn suspend(&mut self, problems: Vec<Problem>) {
        match self.round.as_ref().is_some_and(Round::is_trial) {
            true => self.refuse(problems),
            false => self.end(Output::Suspend(problems.clone()), Outcome::InDoubt(problems)),
        }
    }

    /// Ends the round without a commit.
    fn end(&mut self, action: Output, outcome: Outcome) {
        let Some(round) = self.round.take() else { return };
        self.outputs.push_back(action);
        if self.request_of(round.id).is_some() {
            self.answer(|_| outcome);
        }
    }

    fn commit(&mut self, Decision { members, warnings }: Decision) {
        let Some(Round { id, .. }) = self.round.take() else { return };
        self.outputs.push_back(match members.contains(&self.me) {
            true => Output::Commit(id),
            false => Output::Discard(vec![Problem::Removed(self.me)]),
        });
        if let Some(request) = self.request_of(id) {
            request.warnings.extend(warnings);
            request.stage = Stage::Confirming { id, missing: members, errors: Vec::new() };
            request.deadline.get_or_insert(Duration::ZERO);
        }
    }

    fn confirmed(&mut self, from: NodeId, round: RoundId, failures: Vec<String>) {
        if let Some(Request { stage: Stage::Confirming { id, missing, errors }, .. }) =
            self.requests.front_mut()
            && *id == round
            && missing.remove(&from)
        {
            errors.extend(failures.into_iter().map(|reason| Problem::Failed(from, reason)));
        }
    }

    /// The round goes on: another member may have decided already, on votes that are yet to be delivered here.
    fn members_left(&mut self, together: &BTreeSet<NodeId>) {
        let voters = self.members.take().unwrap_or_default();
        if let Some(request) = self.requests.front_mut().filter(|r| r.stage != Stage::Waiting) {
            request.warnings.extend(voters.difference(together).copied().map(Problem::Left));
        }
    }

    fn new_ring(&mut self, ring: u64) {
        (self.ring, self.members) = (ring, None);
        if let Some(Round { id, change: Some(_), .. }) = self.round {
            let left = self.request_of(id).map(|request| request.warnings.clone());
            self.suspend([vec![Problem::Unstable], left.unwrap_or_default()].concat());
        } else if self.round.take().is_some() {
            self.outputs.push_back(Output::Discard(vec![Problem::Unstable]));
        }
        let Some(request) = self.requests.front_mut() else { return };
        let Stage::Confirming { missing, errors, .. } = &mut request.stage else {
            return request.wait_again();
        };
        request.warnings.retain(|warning| {
            let Problem::Left(node) = warning else { return true };
            let is_unconfirmed = missing.remove(node);
            errors.extend(is_unconfirmed.then_some(Problem::Unconfirmed(*node)));
            !is_unconfirmed
        });
    }

    fn answer_if_confirmed(&mut self) {
        if let Some(Request { stage: Stage::Confirming { missing, .. }, .. }) =
            self.requests.front()
            && missing.is_empty()
        {
            self.answer(Request::outcome);
        }
    }

    fn expire(&mut self, now: Duration) {
        while let Some(request) = self.requests.front_mut()
            && request.deadline.is_some_and(|at| at <= now)
        {
            match request.stage {
                // Only an ordered message can end a round on all members alike.
                Stage::Proposed(id) => {
                    request.deadline = None;
                    self.send(id, Body::Abort);
                }
                _ => self.answer(Request::outcome),
            }
        }
    }

    fn answer(&mut self, outcome: impl FnOnce(Request) -> Outcome) {
        if let Some(mut request) = self.requests.pop_front() {
            let callers = std::mem::take(&mut request.callers);
            self.outputs.push_back(Output::Answer(callers, outcome(request)));
        }
    }
}

impl Request {
    fn wait_again(&mut self) {
        self.stage = Stage::Waiting;
        self.deadline.get_or_insert(Duration::ZERO);
    }

    fn outcome(self) -> Outcome {
        match self.stage {
            Stage::Confirming { missing, mut errors, .. } => {
                errors.extend(missing.into_iter().map(Problem::Unconfirmed));
                Outcome::Committed { warnings: self.warnings, errors }
            }
            Stage::Waiting | Stage::Proposed(_) => Outcome::Refused(vec![Problem::Unstable]),
        }
    }
}

fn shortened(reason: String) -> String {
    reason.chars().take(MAX_REASON).collect()
}
