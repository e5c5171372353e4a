//! In-memory state machine replication, without I/O.
//!
//! All members apply changes in message order. After every membership change, one member with the latest state sends it
//! to the others. A change is committed when this member has applied it in a stable ring; changes that were in flight
//! when the ring broke are resent, and applied only once.
//!
//! Because the state is in memory, it counts as the latest only if a majority of the nodes still has it, or if all
//! nodes are present; otherwise absent nodes could have later changes. A new cluster starts when all its nodes are
//! present. [`durable`](crate::durable) has none of these limits.

use std::collections::{BTreeMap, VecDeque};

use bytes::Bytes;
use cpg::NodeId;
use serde::{Deserialize, Serialize};

use crate::assembly::{Event, Standing};
use crate::node_lists::{List, is_majority, text};

/// Bytes of the state in one message.
const PART: usize = 500_000;
/// The maximum size of a state transfer, in bytes.
pub const MAX_STATE: usize = 256 << 20;
/// The maximum number of this member's changes in flight.
pub const MOST_CHANGES: usize = 1024;
/// Longest change, in bytes.
pub const MAX_CHANGE: usize = 900_000;

/// The application state that all members replicate.
pub trait State {
    /// Applies a change. It must be deterministic, so it may not use the clock or random numbers.
    fn apply(&mut self, from: NodeId, change: &[u8]);
    /// Serialises the whole state, for transfer to a joining member.
    fn snapshot(&self) -> Vec<u8>;
    /// Replaces the state with a snapshot.
    fn restore(&mut self, snapshot: &[u8]);
}

/// Identifies a change that this member has proposed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Ticket(u64);

#[derive(Serialize, Deserialize)]
enum Word<'w> {
    /// The ring in which the sender's state was the latest last, said in this ring.
    Remember {
        ring: u64,
        latest: Option<u64>,
    },
    Part {
        ring: u64,
        is_last: bool,
        bytes: &'w [u8],
    },
    Change {
        ring: u64,
        start: u64,
        number: u64,
        bytes: &'w [u8],
    },
}

#[derive(Serialize, Deserialize)]
struct Snapshot<'s> {
    done: BTreeMap<u32, (u64, u64)>,
    state: &'s [u8],
}

/// How far a state has come: the ring in which it was last current, and the changes applied in that ring.
pub(crate) type Progress = (u64, u64);

/// What a member reports of its state in a new ring.
#[derive(Debug, PartialEq, Eq)]
struct Memory {
    latest: Option<u64>,
    /// Of the node's previous process. `None` from release 0.1.0.
    earlier: Option<Progress>,
}

#[derive(Debug, PartialEq, Eq)]
enum Phase {
    /// No ring that may act.
    Apart,
    /// Members tell how late their states are.
    Comparing(BTreeMap<NodeId, Memory>),
    /// This member's is sent.
    Receiving { from: NodeId, bytes: Vec<u8> },
    /// Everybody has the same.
    Current,
}

/// The replication state machine of one member. See the [module](self).
#[derive(Debug)]
pub struct Replication<S> {
    me: NodeId,
    /// Nodes of the whole cluster.
    nodes: usize,
    state: S,
    /// Tells this start of the process from others.
    start: u64,
    /// The ring in which this state was the latest last; `None` if it never was.
    latest: Option<u64>,
    /// Changes applied in that ring.
    applied: u64,
    /// Where the node's previous process had got to. The program may have reloaded that state from its own files.
    pub(crate) earlier: Progress,
    pub(crate) trouble: Option<String>,
    standing: Standing,
    phase: Phase,
    /// By node: its start, and the number of its last change that was applied.
    done: BTreeMap<u32, (u64, u64)>,
    /// Own changes that are not done.
    under_way: VecDeque<(u64, Vec<u8>)>,
    next: u64,
    words: VecDeque<Vec<u8>>,
}

impl<S: State> Replication<S> {
    /// Creates the replica of member `me` in a cluster of `nodes` nodes. `start` must differ each time the process
    /// starts.
    pub fn new(me: NodeId, nodes: usize, state: S, start: u64) -> Replication<S> {
        Replication {
            me,
            nodes,
            state,
            start,
            latest: None,
            applied: 0,
            earlier: (0, 0),
            trouble: None,
            standing: Standing::default(),
            phase: Phase::Apart,
            done: BTreeMap::new(),
            under_way: VecDeque::new(),
            next: 1,
            words: VecDeque::new(),
        }
    }

    /// This member's copy of the replicated state.
    pub fn state(&self) -> &S {
        &self.state
    }

    pub(crate) fn progress(&self) -> Option<Progress> {
        self.latest.map(|ring| (ring, self.applied))
    }

    /// Whether this member's copy of the state is up to date, as of the last event.
    pub fn is_current(&self) -> bool {
        self.phase == Phase::Current
    }

    /// Whether a change of this member is committed: it is in the state, and survives as long as a majority of the
    /// nodes keeps running.
    pub fn is_done(&self, ticket: Ticket) -> bool {
        ticket.0 < self.next && self.under_way.iter().all(|(number, _)| *number != ticket.0)
    }

    /// Proposes a change. Returns `None` if too many are in flight, or if it is too long.
    pub fn propose(&mut self, change: &[u8]) -> Option<Ticket> {
        if self.under_way.len() >= MOST_CHANGES || change.len() > MAX_CHANGE {
            return None;
        }
        let number = self.next;
        self.next += 1;
        self.under_way.push_back((number, change.to_owned()));
        if self.phase == Phase::Current {
            let (ring, start) = (self.standing.ring, self.start);
            self.say(&Word::Change { ring, start, number, bytes: change });
        }
        Some(Ticket(number))
    }

    fn say(&mut self, word: &Word<'_>) {
        // A vector takes any word.
        self.words.extend(postcard::to_stdvec(word));
    }

    /// The next replication message that the caller must multicast to all members.
    pub fn poll_word(&mut self) -> Option<Vec<u8>> {
        self.words.pop_front()
    }

    /// Handles an event of the underlying member.
    pub fn handle(&mut self, event: Event) {
        match event {
            Event::Changed(standing) => self.changed(standing),
            Event::Message { from, payload } => self.heard(from, &payload),
            Event::Trouble(_) => {}
        }
    }

    fn changed(&mut self, standing: Standing) {
        let is_new = !self.standing.quorate || self.standing.ring != standing.ring;
        self.standing = standing;
        if !self.standing.quorate {
            self.phase = Phase::Apart;
        } else if is_new {
            self.phase = Phase::Comparing(BTreeMap::new());
            let remember = Word::Remember { ring: self.standing.ring, latest: self.latest };
            // Release 0.1.0 ignores what follows a word.
            self.words.extend(postcard::to_stdvec(&(remember, self.earlier)));
        }
    }

    fn heard(&mut self, from: NodeId, payload: &Bytes) {
        let (word, rest) = match postcard::take_from_bytes(payload) {
            Ok(parsed) => parsed,
            Err(error) => {
                return log::warn!(
                    "replica: ignoring an undecodable message from node {from}: {error}"
                );
            }
        };
        match word {
            Word::Remember { ring, latest } if ring == self.standing.ring => {
                if let Phase::Comparing(told) = &mut self.phase {
                    told.insert(from, Memory { latest, earlier: postcard::from_bytes(rest).ok() });
                    self.compare();
                }
            }
            Word::Part { ring, is_last, bytes } if ring == self.standing.ring => {
                self.receive(from, is_last, bytes);
            }
            // Until the next ring is formed, what comes is of the old one and counts; in the next it is sent again.
            Word::Change { ring, start, number, bytes }
                if Some(ring) == self.latest && ring == self.standing.ring =>
            {
                self.apply(from, start, number, bytes);
            }
            _ => {}
        }
    }

    /// With the words of all members it is clear whose state is the latest.
    fn compare(&mut self) {
        let Phase::Comparing(told) = &self.phase else { return };
        if !self.standing.members.iter().all(|member| told.contains_key(member)) {
            return;
        }
        if let Some(reason) = self.why_unknown(told) {
            log::warn!("replica: {reason}");
            self.trouble = Some(reason);
            return;
        }
        let is_comparable = told.values().all(|one| one.latest.is_none() && one.earlier.is_some());
        let rank = |(node, one): &(&NodeId, &Memory)| {
            (one.latest, one.earlier.filter(|_| is_comparable), std::cmp::Reverse(**node))
        };
        let Some(from) = told.iter().max_by_key(rank).map(|(node, _)| *node) else { return };
        self.phase = Phase::Receiving { from, bytes: Vec::new() };
        if from == self.me {
            self.send_state();
        }
    }

    /// Why an absent node may have a later state than all members.
    fn why_unknown(&self, told: &BTreeMap<NodeId, Memory>) -> Option<String> {
        let memory = |node| NodeId::new(node).and_then(|node| told.get(&node));
        let remembers = |node| memory(node).is_some_and(|one| one.latest.is_some());
        let lists = &self.standing.lists;
        let absent: List =
            lists.iter().flatten().copied().filter(|n| memory(*n).is_none()).collect();
        let remember = told.values().filter(|one| one.latest.is_some()).count();
        let (is_known, absent) = if lists.is_empty() {
            (2 * remember > self.nodes || told.len() >= self.nodes, "the other nodes".to_owned())
        } else {
            let is_known = absent.is_empty() || lists.iter().all(|l| is_majority(l, remembers));
            (is_known, format!("nodes [{}]", text(&absent)))
        };
        (!is_known).then(|| {
            format!(
                "changes are blocked: the state is in memory, and only {remember} of the running nodes \
                 have it, which is no majority; start {absent}"
            )
        })
    }

    fn send_state(&mut self) {
        let state = self.state.snapshot();
        let snapshot = Snapshot { done: self.done.clone(), state: &state };
        let Ok(bytes) = postcard::to_stdvec(&snapshot) else { return };
        let ring = self.standing.ring;
        let parts = bytes.chunks(PART).count();
        for (at, part) in bytes.chunks(PART).enumerate() {
            self.say(&Word::Part { ring, is_last: at + 1 == parts, bytes: part });
        }
    }

    fn receive(&mut self, sender: NodeId, is_last: bool, part: &[u8]) {
        let Phase::Receiving { from, bytes } = &mut self.phase else { return };
        if *from != sender {
            return;
        }
        if sender != self.me {
            if bytes.len() + part.len() > MAX_STATE {
                return log::error!(
                    "replica: state transfer from node {sender} failed: the snapshot exceeds {MAX_STATE} bytes"
                );
            }
            bytes.extend_from_slice(part);
        }
        if !is_last {
            return;
        }
        if sender != self.me {
            match postcard::from_bytes::<Snapshot<'_>>(bytes) {
                Ok(snapshot) => {
                    self.state.restore(snapshot.state);
                    self.done = snapshot.done;
                }
                Err(error) => {
                    return log::error!(
                        "replica: state transfer from node {sender} failed: cannot decode the snapshot: {error}"
                    );
                }
            }
        }
        self.phase = Phase::Current;
        (self.latest, self.applied) = (Some(self.standing.ring), 0);
        self.go_on();
    }

    /// What was under way is in the state already, or is sent again.
    fn go_on(&mut self) {
        self.forget_done();
        let (ring, start) = (self.standing.ring, self.start);
        for (number, bytes) in std::mem::take(&mut self.under_way) {
            self.say(&Word::Change { ring, start, number, bytes: &bytes });
            self.under_way.push_back((number, bytes));
        }
    }

    fn forget_done(&mut self) {
        let own = self.done.get(&self.me.get()).filter(|(start, _)| *start == self.start);
        let last = own.map_or(0, |(_, number)| *number);
        self.under_way.retain(|(number, _)| *number > last);
    }

    fn apply(&mut self, from: NodeId, start: u64, number: u64, change: &[u8]) {
        let known = self.done.get(&from.get()).copied();
        if known.is_some_and(|(of, last)| of == start && last >= number) {
            return;
        }
        self.done.insert(from.get(), (start, number));
        self.state.apply(from, change);
        self.applied += 1;
        // In a ring that breaks, others may not have it.
        if from == self.me && self.phase == Phase::Current {
            self.forget_done();
        }
    }
}
