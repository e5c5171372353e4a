//! Election of the designated controller (DC) among the cluster members.
//!
//! A node starts an election by voting for itself, sending its software version, age and name. A member that ranks
//! lower concedes with a *no-vote*; a member that ranks higher votes for itself. The oldest version ranks highest, so
//! that during an upgrade all members understand the DC. Ties go to the process that has used the most CPU time, then
//! to the name that sorts first. A node wins when every active member has conceded.
//!
//! The state machine does no I/O. After every [`Election::handle`], drain [`Election::poll_output`], then wait until
//! [`Election::poll_timeout`].

mod ballot;
mod feature_set;
mod vacancy;
mod withheld;

use std::collections::{BTreeSet, VecDeque};
use std::time::Duration;

pub use ballot::{Ballot, BallotError, Kind};
pub use feature_set::{FeatureSet, FeatureSetError};

use self::vacancy::Vacancy;
use self::withheld::{Withheld, beats};
use crate::id::NodeId;
use crate::mutation::{self, Mutation};

/// A node that lost does not object again for this long, so that elections come to an end.
const DAMPENING: Duration = Duration::from_secs(2);
/// Among more members than this, ballots that can change nothing are left out.
const FEW: usize = 16;
/// Period in which wins are counted.
const STORM_WINDOW: Duration = Duration::from_secs(2);
/// The own age stays as measured until it has not been used for this long, so that it is the same
/// in all messages of an election.
const AGE_KEPT: Duration = Duration::from_secs(2);
/// The default election timeout, after which a candidate wins unless a higher-ranking node has voted.
pub const DEFAULT_TIMEOUT: Duration = Duration::from_secs(120);

/// The local node's identity and settings for elections.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Candidate {
    /// Id of the node.
    pub id: NodeId,
    /// Name of the node, compared without regard to ASCII case.
    pub name: String,
    /// The feature set (software version) of the node. The lowest version wins the election.
    pub version: FeatureSet,
    /// The maximum duration of an election round.
    pub timeout: Duration,
}

/// State of the election on this node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum State {
    /// No round has started yet, or this node must start one because it outranks another candidate.
    Start,
    /// Votes are being collected.
    InProgress,
    /// This node lost to a higher-ranking candidate.
    Lost,
    /// This node won the election: all members conceded, or none objected before the timeout.
    Won,
}

/// Events that the election handles.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Input {
    /// Start an election round. Ignored until the local node has been reported with [`Input::Joined`].
    Start,
    /// A ballot was delivered.
    Ballot {
        /// The node that sent the ballot.
        from: NodeId,
        /// The ballot as it was read from the wire.
        ballot: Ballot,
    },
    /// A member became active.
    Joined(NodeId),
    /// A member is no longer active, and its vote does not count any more.
    Left {
        /// The node that left.
        node: NodeId,
        /// Whether the node was the elected DC (or attribute writer).
        was_controller: bool,
    },
    /// Whether this node may win; initially `true`.
    Eligible(bool),
    /// Check whether this node has won the current election round.
    Check,
    /// Abandon the current election round without a winner.
    Reset,
    /// The deadline returned by [`Election::poll_timeout`] has been reached.
    Timeout,
}

/// Actions for the caller.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Output {
    /// Send the ballot to all members, including this node, in the total order.
    Broadcast(Ballot),
    /// Send a ballot to one member, in the same total order as the broadcasts.
    Send {
        /// The node to send the ballot to.
        to: NodeId,
        /// The ballot to put on the wire.
        ballot: Ballot,
    },
    /// A lower-ranking node has voted; the caller should start a new round.
    Restart,
    /// This node lost to a higher-ranking candidate, and must step down if it is the leader.
    Lost,
    /// This node has won the election and is now the leader.
    Won,
    /// An election storm: unusually many wins in a short time. For logging only.
    Storm,
}

/// Why a ballot was not counted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum CountError {
    /// A no-vote for another node's election round was sent to this node.
    #[error("received a no-vote for a DC election started by node {0}, not by this node")]
    NotOurs(NodeId),
}

/// The elections as seen by one node.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Election {
    me: Candidate,
    eligible: bool,
    active: BTreeSet<NodeId>,
    state: State,
    round: u32,
    voters: BTreeSet<NodeId>,
    deadline: Option<Duration>,
    last_loss: Option<Duration>,
    storm: Option<(Duration, u64)>,
    age: Option<(Duration, Duration)>,
    withheld: Withheld,
    successor_above: usize,
    vacancy: Option<Vacancy>,
    outputs: VecDeque<Output>,
}

/// What a ballot means for the election.
enum Count {
    Ignored,
    Recorded,
    Better,
    Worse,
}

impl Election {
    /// Creates the election state machine for the local node. Report every active member, including this node, with
    /// [`Input::Joined`].
    #[must_use]
    pub fn new(me: Candidate) -> Election {
        Election {
            me,
            eligible: true,
            active: BTreeSet::new(),
            state: State::Start,
            round: 0,
            voters: BTreeSet::new(),
            deadline: None,
            last_loss: None,
            storm: None,
            age: None,
            withheld: Withheld::default(),
            successor_above: usize::MAX,
            vacancy: None,
            outputs: VecDeque::new(),
        }
    }

    /// Enables a faster election for large clusters. If the leader leaves and more than `members` members remain, the
    /// one with the lowest id succeeds it, unless another runs an older version. This takes one ballot per member. By
    /// default, process age always decides.
    #[must_use]
    pub fn with_successor_above(self, members: usize) -> Election {
        Election { successor_above: members, ..self }
    }

    /// Handles one input. `now` is monotonic time since an arbitrary origin. `cpu` is the CPU time that this process
    /// has used so far; it serves as the node's age.
    ///
    /// # Errors
    /// Fails for a ballot that belongs to another node's round. The state is unchanged.
    pub fn handle(&mut self, now: Duration, cpu: Duration, input: Input) -> Result<(), CountError> {
        match input {
            Input::Start => self.start(now, cpu),
            Input::Ballot { from, ballot } => return self.count(now, cpu, from, &ballot),
            Input::Joined(node) => {
                self.active.insert(node);
            }
            Input::Left { node, was_controller } => {
                self.active.remove(&node);
                self.voters.remove(&node);
                self.withheld.left(now, node);
                if was_controller {
                    self.last_loss = None;
                    if self.active.len() > self.successor_above
                        && self.deadline.is_none()
                        && self.vacancy_timeout().is_none()
                    {
                        self.vacancy = Some(Vacancy::since(now));
                    }
                }
                self.start_if_due(now, cpu);
            }
            Input::Eligible(eligible) => self.eligible = eligible,
            Input::Check => self.check(),
            Input::Reset => self.reset(),
            Input::Timeout => {
                self.start_if_due(now, cpu);
                for (from, vote) in self.withheld.take_due(now) {
                    self.agree(from, &vote);
                }
                if self.deadline.is_some_and(|at| at <= now) {
                    self.win();
                }
            }
        }
        Ok(())
    }

    /// Returns the next action for the caller to perform, or `None` if there is none.
    #[must_use]
    pub fn poll_output(&mut self) -> Option<Output> {
        self.outputs.pop_front()
    }

    /// The time at which [`Input::Timeout`] is due.
    #[must_use]
    pub fn poll_timeout(&self) -> Option<Duration> {
        self.deadline.into_iter().chain(self.withheld.timeout()).chain(self.vacancy_timeout()).min()
    }

    /// The present state of the election on this node.
    #[must_use]
    pub fn state(&self) -> State {
        self.state
    }

    /// The number of the latest election round that this node started.
    #[must_use]
    pub fn round(&self) -> u32 {
        self.round
    }

    fn vacancy_timeout(&self) -> Option<Duration> {
        self.vacancy.and_then(Vacancy::timeout)
    }

    fn start_if_due(&mut self, now: Duration, cpu: Duration) {
        if self.vacancy_timeout().is_some() {
            self.start(now, cpu);
        }
    }

    fn reset(&mut self) {
        self.vacancy = None;
        self.voters.clear();
        self.deadline = None;
    }

    fn start(&mut self, now: Duration, cpu: Duration) {
        let vacancy = self.vacancy.take().filter(|vacancy| now < vacancy.until);
        if !self.active.contains(&self.me.id) {
            return;
        }
        self.reset();
        if let Some(vacancy) = vacancy
            && self.active.first() != Some(&self.me.id)
        {
            self.vacancy = Some(Vacancy { is_round_due: true, ..vacancy });
            self.state = State::Start;
            return;
        }
        self.withheld = Withheld::default(); // their senders lose to this vote, or vote again
        self.state = State::InProgress;
        // The message format has 31 bits for the number.
        self.round = self.round.wrapping_add(1) & 0x7fff_ffff;
        self.deadline = Some(now + self.me.timeout);
        let kind = Kind::Vote { age: self.own_age(now, cpu) };
        let ballot = self.ballot(kind, self.me.id, self.round);
        self.outputs.push_back(Output::Broadcast(ballot));
    }

    fn ballot(&self, kind: Kind, owner: NodeId, round: u32) -> Ballot {
        let (name, version) = (self.me.name.clone(), self.me.version.clone());
        Ballot { kind, owner, round, name, version }
    }

    fn own_age(&mut self, now: Duration, cpu: Duration) -> Duration {
        let kept = self.age.filter(|(accessed, _)| now.saturating_sub(*accessed) < AGE_KEPT);
        // Rounded to microseconds as in ballots. With a more exact value, each of two nodes could
        // be better than what it knows of the other.
        let heard = Duration::from_micros(u64::try_from(cpu.as_micros()).unwrap_or(u64::MAX));
        let age = kept.map_or(heard, |(_, age)| age);
        self.age = Some((now, age));
        age
    }

    fn count(
        &mut self,
        now: Duration,
        cpu: Duration,
        from: NodeId,
        ballot: &Ballot,
    ) -> Result<(), CountError> {
        match self.weigh(now, cpu, from, ballot)? {
            Count::Ignored => {}
            Count::Recorded => {
                self.voters.insert(from);
            }
            Count::Better if self.active.len() > FEW && self.vote_is_in_flight() => {}
            Count::Better if self.may_object(now) => {
                self.count_win(now);
                self.last_loss = None;
                self.vacancy = None;
                self.deadline = None;
                self.state = State::Start;
                self.outputs.push_back(Output::Restart);
            }
            Count::Better => {
                self.count_win(now);
                self.lose(now, from, ballot);
            }
            Count::Worse => self.lose(now, from, ballot),
        }
        Ok(())
    }

    /// Applies the rules in their order.
    fn weigh(
        &mut self,
        now: Duration,
        cpu: Duration,
        from: NodeId,
        ballot: &Ballot,
    ) -> Result<Count, CountError> {
        let mine = ballot.owner == self.me.id;
        let superseded = mine && ballot.round != self.round;
        if !self.eligible || !self.active.contains(&self.me.id) {
            return Ok(Count::Worse);
        }
        if superseded || !self.active.contains(&from) {
            return Ok(Count::Ignored);
        }
        if ballot.kind == Kind::NoVote || from == self.me.id {
            return self.agreement(ballot);
        }
        let is_vacant = self.vacancy.is_some_and(|vacancy| now < vacancy.until);
        if is_vacant && self.me.version.compare(&ballot.version).is_ge() {
            return Ok(Count::Worse);
        }
        let own_age = self.own_age(now, cpu);
        Ok(if self.is_better(own_age, ballot) { Count::Better } else { Count::Worse })
    }

    fn agreement(&self, ballot: &Ballot) -> Result<Count, CountError> {
        if ballot.owner != self.me.id {
            return Err(CountError::NotOurs(ballot.owner));
        }
        Ok(if self.state == State::InProgress { Count::Recorded } else { Count::Ignored })
    }

    fn is_better(&self, age: Duration, ballot: &Ballot) -> bool {
        let newer = self.me.version.compare(&ballot.version).is_gt();
        beats(&self.ballot(Kind::Vote { age }, self.me.id, self.round), ballot)
            || newer && mutation::planted(Mutation::NewerVersionWinsToo)
    }

    /// This node's vote comes later in the order, and contests all that come before it.
    fn vote_is_in_flight(&self) -> bool {
        self.deadline.is_some() && !self.voters.contains(&self.me.id)
    }

    /// A node that lost a moment ago does not object.
    fn may_object(&self, now: Duration) -> bool {
        self.last_loss.is_none_or(|at| now.saturating_sub(at) > DAMPENING)
    }

    fn count_win(&mut self, now: Duration) {
        let storm = self.storm.filter(|(since, _)| now.saturating_sub(*since) <= STORM_WINDOW);
        let (since, wins) = storm.unwrap_or((now, 0));
        self.storm = Some((since, wins + 1));
        let most = (self.active.len() as u64 + 1).pow(2);
        if wins + 1 > most {
            self.storm = None;
            self.outputs.push_back(Output::Storm);
        }
    }

    fn lose(&mut self, now: Duration, from: NodeId, ballot: &Ballot) {
        self.last_loss = Some(now);
        self.reset();
        self.state = State::Lost;
        // An ineligible node that answered an answer would exchange them with itself for ever.
        let is_vote = ballot.kind != Kind::NoVote;
        if is_vote && (self.active.len() <= FEW || !self.withheld.holds(now, from, ballot)) {
            self.agree(from, ballot);
        }
        self.outputs.push_back(Output::Lost);
    }

    fn agree(&mut self, to: NodeId, vote: &Ballot) {
        let ballot = self.ballot(Kind::NoVote, vote.owner, vote.round);
        self.outputs.push_back(Output::Send { to, ballot });
    }

    fn check(&mut self) {
        let needed = if mutation::planted(Mutation::WinWithHalf) {
            self.active.len().div_ceil(2)
        } else {
            self.active.len()
        };
        if !self.voters.is_empty() && self.voters.len() >= needed {
            self.win();
        }
    }

    fn win(&mut self) {
        self.reset();
        self.state = State::Won;
        self.outputs.push_back(Output::Won);
    }
}

#[cfg(test)]
mod tests;
