//! The quorum state machine, which derives one agreed quorum state per ring from membership views and ordered messages.
//!
//! It requires ordered group messaging with extended virtual synchrony: all members of a view receive the same messages
//! in the same order, and members that move together from one view to the next have received the same messages before.
//! The state machine does no I/O. To ask only whether some nodes would have quorum, use [`Voters`](crate::Voters).
//!
//! # Drain contract
//! After every [`Votes::handle`] take outputs with [`Votes::poll_output`] until there is none, then
//! sleep until [`Votes::poll_timeout`] and call `handle` with [`Input::Timeout`]. Spurious calls are
//! harmless. Outputs are in order: a [`Output::Persist`] must be durable before a later output is
//! carried out.

mod calculation;
mod device_link;
mod ordered;
mod request;
mod synchronisation;
mod table;

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

pub(crate) use calculation::{Claim, merge};
pub use calculation::{Mandate, Roll, Rules, Verdict, judge, majority};
pub use request::{DeviceRequest, Refusal, Request};
pub use synchronisation::{View, ViewError};
pub use table::{NodeRecord, NodeState, NodeTable};

use crate::id::{NodeId, RingId};
use crate::memory::{LastQuorate, Memory};
use crate::notice::Notice;
use crate::options::{NodeVotes, Section, Settings};
use crate::store::Persistent;
use crate::wire::Message;
use device_link::DeviceLink;
use synchronisation::Synchronisation;

/// An input event for the quorum state machine.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Input {
    /// The group messaging layer installed a new membership.
    View(View),
    /// The messaging layer delivered a message in the total order.
    Message {
        /// The node that sent the message; it is a current member.
        from: NodeId,
        /// The message payload.
        bytes: Vec<u8>,
    },
    /// A client request.
    Request {
        /// An identifier that is returned with the reply.
        token: u64,
        /// The client's request.
        request: Request,
    },
    /// The configuration was read again.
    Reload {
        /// The `quorum` section as it was read.
        section: Section,
        /// The configured nodes with their votes.
        nodes: Vec<NodeVotes>,
    },
    /// The deadline returned by [`Votes::poll_timeout`] has been reached.
    Timeout,
}

/// An action or notification from the quorum state machine.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Output {
    /// Multicast this message in the total order to all members, including this node.
    Multicast(Vec<u8>),
    /// Persist this state durably before handling later outputs.
    Persist(Persistent),
    /// A new ring is being formed. The caller must now ask the quorum device for its vote on this ring.
    Synchronising {
        /// The ring that is being formed.
        ring: RingId,
        /// All members of the new ring.
        members: Vec<NodeId>,
    },
    /// A ring has been synchronised. Emitted before the ring's quorum state.
    Members {
        /// The ring that has been formed.
        ring: RingId,
        /// All members of the new ring.
        members: Vec<NodeId>,
        /// Members that were not in the previous ring, or restarted since.
        joined: Vec<NodeId>,
        /// Former members that are gone, or restarted since.
        left: Vec<NodeId>,
    },
    /// The quorum state, emitted once for each ring and whenever it changes.
    Verdict {
        /// Whether this node's partition is quorate.
        quorate: bool,
        /// The ring, `None` before the first.
        ring: Option<RingId>,
        /// The members of the ring to which this quorum state applies.
        members: Vec<NodeId>,
        /// Every node that has been a member since startup, with its current state.
        nodes: Vec<(NodeId, NodeState)>,
    },
    /// The expected votes changed to this value.
    ExpectedVotes(u32),
    /// The extra information published by a node's quorum device changed or was cleared.
    ExtraInfo {
        /// The node that has the device.
        node: NodeId,
        /// The information that the device daemon published, at most 4096 bytes.
        info: Vec<u8>,
    },
    /// Answer to a request.
    Reply {
        /// The token that came with the request.
        token: u64,
        /// `Ok` if the request was applied; otherwise the reason why it was rejected without any change.
        result: Result<(), Refusal>,
    },
    /// Write this notice to the log.
    Notice(Notice),
}

/// Requests in flight at once; beyond it the answer is [`Refusal::TryAgain`].
const MAX_PENDING: usize = 64;

/// The quorum state machine of one node, equivalent to corosync's votequorum.
#[doc(alias = "votequorum")]
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Votes {
    settings: Settings,
    nodes: NodeTable,
    ring: Option<RingId>,
    members: Vec<NodeId>,
    verdict: Verdict,
    memory: Memory,
    /// Expected votes below which orderly departures do not lower them.
    barrier: u32,
    /// Highest expected votes ever seen, if they are tracked.
    tracking: u32,
    leaving: bool,
    device: DeviceLink,
    /// End of the last-man-standing window.
    window: Option<Duration>,
    synchronisation: Option<Synchronisation>,
    pending: BTreeMap<u64, u64>,
    next_ticket: u64,
    outputs: OutputQueue,
}

/// Outputs are on their way out, so they are no part of the machine's identity.
#[derive(Clone, Debug, Default)]
struct OutputQueue(VecDeque<Output>);

impl PartialEq for OutputQueue {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl Eq for OutputQueue {}

impl std::hash::Hash for OutputQueue {
    fn hash<H: std::hash::Hasher>(&self, _: &mut H) {}
}

impl Votes {
    /// Creates the quorum state machine of a node that has just started and is not yet in a ring. `stored` is the state
    /// loaded from disk, or [`Persistent::default`] on the first start.
    #[must_use]
    pub fn new(settings: Settings, stored: Persistent) -> Votes {
        let tracking = if settings.expected_votes_tracking { stored.tracking } else { 0 };
        let me = settings.me;
        let mut votes = Votes {
            verdict: Verdict {
                expected: settings.expected_votes.max(tracking),
                total: 0,
                quorum: 0,
                quorate: false,
                waiting: settings.wait_for_all,
                by_votes: false,
            },
            barrier: settings.expected_votes,
            nodes: NodeTable::default(),
            ring: None,
            members: Vec::new(),
            memory: Memory::default(),
            tracking,
            leaving: false,
            device: DeviceLink::default(),
            window: None,
            synchronisation: None,
            pending: BTreeMap::new(),
            next_ticket: 0,
            outputs: OutputQueue::default(),
            settings,
        };
        let record = NodeRecord {
            state: NodeState::Member,
            votes: votes.settings.votes,
            device: Default::default(),
            extra_info: Vec::new(),
            digest: votes.settings.digest(),
        };
        votes.nodes.insert(me, record);
        votes.disable_last_man_if_uneven();
        votes.evaluate(Mandate::Sought);
        votes
    }

    /// Processes one input event. `now` is monotonic time since an arbitrary origin.
    pub fn handle(&mut self, now: Duration, input: Input) {
        // First of all: after a pause the device's word may be void, whatever has waited meanwhile.
        self.expire(now);
        match input {
            Input::View(view) => self.begin(now, view),
            Input::Message { from, bytes } => match Message::parse(&bytes) {
                Ok(message) => self.deliver(now, from, message),
                Err(reason) => self.notice(Notice::Unreadable { from, reason }),
            },
            Input::Request { token, request } => self.request(now, token, request),
            Input::Reload { section, nodes } => self.reload(&section, &nodes),
            Input::Timeout => {}
        }
    }

    /// Returns the next action or notification for the caller, or `None` if there is none.
    #[must_use]
    pub fn poll_output(&mut self) -> Option<Output> {
        self.outputs.0.pop_front()
    }

    /// When to send [`Input::Timeout`] next.
    #[must_use]
    pub fn poll_timeout(&self) -> Option<Duration> {
        [self.window, self.device.deadline].into_iter().flatten().min()
    }

    /// Whether this node is quorate. The value refers to the last synchronised ring until the next quorum state is
    /// announced.
    #[must_use]
    pub fn is_quorate(&self) -> bool {
        self.verdict.quorate
    }

    /// The current quorum state with its vote counts.
    #[must_use]
    pub fn verdict(&self) -> &Verdict {
        &self.verdict
    }

    /// The ring to which the current quorum state applies; `None` before the first ring.
    #[must_use]
    pub fn ring(&self) -> Option<RingId> {
        self.ring
    }

    /// The members of the ring to which the current quorum state applies.
    #[must_use]
    pub fn members(&self) -> &[NodeId] {
        &self.members
    }

    /// Whether a new ring is being synchronised.
    #[must_use]
    pub fn is_synchronising(&self) -> bool {
        self.synchronisation.is_some()
    }

    /// The records of every node that has been a member since startup.
    #[must_use]
    pub fn nodes(&self) -> &NodeTable {
        &self.nodes
    }

    /// The settings in force.
    #[must_use]
    pub fn settings(&self) -> &Settings {
        &self.settings
    }

    /// The history of memberships that were quorate without a tie-breaker.
    #[must_use]
    pub fn memory(&self) -> &Memory {
        &self.memory
    }

    /// Returns the settings that a reload with this section and nodelist would produce, without applying them.
    #[must_use]
    pub fn settings_after(&self, section: &Section, nodes: &[NodeVotes]) -> Settings {
        self.settings.reload(section, nodes, self.device.flags.registered).0
    }

    pub(crate) fn barriers(&self) -> (u32, u32) {
        (self.barrier, self.tracking)
    }

    pub(crate) fn device_name(&self) -> Option<&str> {
        self.device.name.as_deref()
    }

    fn emit(&mut self, output: Output) {
        self.outputs.0.push_back(output);
    }

    fn notice(&mut self, notice: Notice) {
        self.emit(Output::Notice(notice));
    }

    fn multicast(&mut self, message: &Message) {
        self.emit(Output::Multicast(message.encode()));
    }

    fn expire(&mut self, now: Duration) {
        if self.window.is_some_and(|at| at <= now) {
            self.window = None;
            self.window_passed();
        }
        self.device_expire(now);
    }

    /// The members whose votes count, with this node's own word on its device.
    fn roll(&self) -> Roll {
        let (ids, votes) = self.nodes.members().map(|(id, record)| (id, record.votes)).unzip();
        Roll { ids, votes, device_casts: self.device.flags.casts }
    }

    /// Judges the present ring again after something in it changed.
    fn evaluate(&mut self, mandate: Mandate) {
        let mandate = if self.verdict.quorate { Mandate::Held } else { mandate };
        let roll = self.roll();
        let rules = Rules::of(&self.settings);
        let verdict = judge(&rules, &roll, self.verdict.expected, &self.memory, mandate);
        self.commit(verdict, &roll, false);
    }

    /// Takes a verdict over and tells of it, always or only if it changed.
    fn commit(&mut self, mut verdict: Verdict, roll: &Roll, always: bool) {
        if !verdict.quorate && !verdict.waiting && self.device_overrules() {
            verdict.quorate = true;
        }
        if verdict.by_votes {
            self.memory.confirm(LastQuorate { ring: self.ring, members: roll.pairs() });
        }
        let old = std::mem::replace(&mut self.verdict, verdict);
        let new = &self.verdict;
        let (expected, quorate) = (new.expected, new.quorate);
        let withheld = new.waiting && new.total != expected;
        let waiting_for = withheld.then_some(Notice::WaitingForAll { votes: new.total, expected });
        if expected != old.expected {
            self.emit(Output::ExpectedVotes(expected));
        }
        if self.settings.expected_votes_tracking && expected > self.tracking {
            self.tracking = expected;
            self.emit(Output::Persist(Persistent { tracking: expected }));
        }
        if let Some(waiting) = waiting_for {
            self.notice(waiting);
        }
        if quorate != old.quorate {
            self.notice(if quorate { Notice::Primary } else { Notice::NonPrimary });
        }
        if always || quorate != old.quorate {
            self.tell_verdict();
        }
    }

    fn tell_verdict(&mut self) {
        self.notice(Notice::Members(self.members.clone()));
        let nodes = self.nodes.iter().map(|(id, record)| (id, record.state)).collect();
        self.emit(Output::Verdict {
            quorate: self.verdict.quorate,
            ring: self.ring,
            members: self.members.clone(),
            nodes,
        });
    }

    /// Re-basing on survivors counts heads, so it is off where a node has more than one vote.
    fn disable_last_man_if_uneven(&mut self) {
        let uneven = self.nodes.members().any(|(_, record)| record.votes > 1);
        if uneven && self.settings.last_man_standing.take().is_some() {
            self.window = None;
            self.notice(Notice::LastManNeedsSingleVotes);
        }
    }
}
