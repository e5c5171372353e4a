//! Membership, quorum and leader election for one member, without I/O.
//!
//! After each call, drain [`Assembly::poll_word`] and [`Assembly::poll_event`]. Multicast the protocol messages to the
//! group that all members are in, with [`Guarantee::Safe`], so that a message is delivered only once all members have
//! it.
//!
//! In a new ring, quorum is calculated once all its nodes are in the group, because late joiners miss earlier messages.
//! Each member then announces when it was last the leader; the most recent leader continues, or else the lowest id
//! wins. Total ordering makes all members reach that result at the same point.
//!
//! A [`Member`](crate::Member) appends its node lists to that announcement. Quorum is calculated from them if all
//! members do so, and otherwise from the votes.
//!
//! [`Guarantee::Safe`]: cpg::Guarantee::Safe

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use bytes::Bytes;
use cpg::NodeId;
use cpg::group::Event as GroupEvent;
use cpg::node::NodeEvent;
use cpg::protocol::{Configuration, ConfigurationKind};
use quorum::votes::{Input, Output, View, Votes};
use serde::{Deserialize, Serialize};

use crate::node_lists::{List, Lists, Ring};

/// Longest message that can be sent, in bytes.
pub const MAX_MESSAGE: usize = 1_000_000;

/// The membership, quorum state and leader at one point in the message order.
#[doc(alias = "membership")]
#[derive(Debug, Clone, PartialEq, Eq, Default)]
#[non_exhaustive]
pub struct Standing {
    /// The sequence number of the ring; later rings have higher numbers.
    pub ring: u64,
    /// The members, ascending.
    pub members: Vec<NodeId>,
    /// Whether the members form a majority of the nodes, and every member has learned that they do.
    pub quorate: bool,
    /// The leader; `None` without quorum.
    pub leader: Option<NodeId>,
    /// The node lists of which the members were a majority when they gained quorum. Empty if the votes decide.
    pub(crate) lists: BTreeSet<List>,
}

impl Serialize for Standing {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        use serde::ser::SerializeStruct;

        let mut fields = serializer.serialize_struct("Standing", 4)?;
        fields.serialize_field("ring", &self.ring)?;
        fields
            .serialize_field("members", &Vec::from_iter(self.members.iter().map(|id| id.get())))?;
        fields.serialize_field("quorate", &self.quorate)?;
        fields.serialize_field("leader", &self.leader.map(NodeId::get))?;
        fields.end()
    }
}

/// An event that all members receive in the same order.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum Event {
    /// The membership or the leader has changed.
    Changed(Standing),
    /// A message that a member multicast to all members.
    Message {
        /// The sender.
        from: NodeId,
        /// The message bytes.
        payload: Bytes,
    },
    /// A warning that an operator should investigate, such as a node with a different key.
    #[doc(alias = "warning")]
    Trouble(String),
}

/// What members say to each other.
#[derive(Serialize, Deserialize)]
enum Word<'w> {
    Ballot(&'w [u8]),
    /// The ring in which the sender led last, said in this ring.
    Claim {
        ring: u64,
        led: Option<u64>,
    },
    Message(&'w [u8]),
}

/// The membership and leader election state machine of one member. See the [module](self).
#[derive(Debug)]
pub struct Assembly {
    me: NodeId,
    votes: Votes,
    /// Nodes of the group's members.
    present: BTreeSet<NodeId>,
    together: Vec<NodeId>,
    /// A ring whose nodes are not all in the group yet.
    awaited: Option<View>,
    /// The ring in which this member led last.
    led: Option<u64>,
    claims: BTreeMap<NodeId, (Option<u64>, Option<Lists>)>,
    lists: Option<Lists>,
    unstored: Option<BTreeSet<List>>,
    list_fault: Option<String>,
    /// The verdict on the ring: its number, its members, and whether they are enough.
    verdict: Option<(u64, Vec<NodeId>, bool)>,
    standing: Standing,
    words: VecDeque<Bytes>,
    events: VecDeque<Event>,
}

fn id(node: quorum::NodeId) -> Option<NodeId> {
    NodeId::new(node.get())
}

fn votes_id(node: NodeId) -> Option<quorum::NodeId> {
    quorum::NodeId::new(node.get())
}

impl Assembly {
    /// Creates a member with this quorum configuration, not yet in any ring.
    pub fn new(me: NodeId, votes: Votes) -> Assembly {
        Assembly {
            me,
            votes,
            present: BTreeSet::new(),
            together: Vec::new(),
            awaited: None,
            led: None,
            claims: BTreeMap::new(),
            lists: None,
            unstored: None,
            list_fault: None,
            verdict: None,
            standing: Standing::default(),
            words: VecDeque::new(),
            events: VecDeque::new(),
        }
    }

    pub(crate) fn with_lists(self, lists: Lists) -> Assembly {
        Assembly { lists: Some(lists), ..self }
    }

    /// Lists to write to disk, and then to pass to [`Assembly::stored`].
    pub(crate) fn take_unstored(&mut self) -> Option<BTreeSet<List>> {
        self.unstored.take()
    }

    pub(crate) fn stored(&mut self, stored: BTreeSet<List>) {
        self.lists = self.lists.take().map(|lists| Lists { stored, ..lists });
        self.claim();
    }

    /// The current membership, quorum state and leader.
    pub fn standing(&self) -> &Standing {
        &self.standing
    }

    /// Multicasts a message to all members, including this one. Returns false if it is longer than [`MAX_MESSAGE`].
    pub fn send(&mut self, payload: &[u8]) -> bool {
        if payload.len() > MAX_MESSAGE {
            return false;
        }
        self.say(&Word::Message(payload));
        true
    }

    fn say(&mut self, word: &Word<'_>) {
        // A vector takes any word.
        self.words.extend(postcard::to_vec(word).map(Bytes::from));
    }

    /// The next protocol message that the caller must multicast to the process group of all members.
    pub fn poll_word(&mut self) -> Option<Bytes> {
        self.words.pop_front()
    }

    /// The next event for the application.
    pub fn poll_event(&mut self) -> Option<Event> {
        self.events.pop_front()
    }

    /// When to call [`Assembly::handle_timeout`] at the latest.
    pub fn poll_timeout(&self) -> Option<Duration> {
        self.votes.poll_timeout()
    }

    /// Handles expired quorum timers. `now` is the time since any fixed origin.
    pub fn handle_timeout(&mut self, now: Duration) {
        if self.votes.poll_timeout().is_some_and(|at| at <= now) {
            self.vote(now, Input::Timeout);
        }
    }

    /// Handles an event from the underlying CPG (closed process group) node. That node must have only one connection:
    /// the one to the process group of all members.
    pub fn handle(&mut self, now: Duration, event: &NodeEvent) {
        match event {
            NodeEvent::Configuration(configuration) => self.configure(now, configuration),
            NodeEvent::Client(_, GroupEvent::View(view)) => {
                self.present = view.members.iter().map(|member| member.node).collect();
                self.begin(now);
            }
            NodeEvent::Client(_, GroupEvent::Message(message)) => {
                let from = message.sender.node;
                match postcard::take_from_bytes(&message.payload) {
                    Ok((Word::Ballot(bytes), _)) => {
                        let Some(from) = votes_id(from) else { return };
                        self.vote(now, Input::Message { from, bytes: bytes.to_vec() });
                    }
                    Ok((Word::Claim { ring, led }, lists)) => {
                        self.claimed(from, ring, led, postcard::from_bytes(lists).ok());
                    }
                    Ok((Word::Message(payload), _)) => {
                        let payload = message.payload.slice_ref(payload);
                        self.events.push_back(Event::Message { from, payload });
                    }
                    Err(error) => log::warn!(
                        "member: ignoring an undecodable message from node {from}: {error}"
                    ),
                }
            }
            NodeEvent::Trouble(trouble) => {
                log::warn!("member: {trouble}");
                self.trouble(trouble.to_string());
            }
            _ => {}
        }
    }

    pub(crate) fn has_events(&self) -> bool {
        !self.events.is_empty()
    }

    pub(crate) fn trouble(&mut self, text: String) {
        self.events.push_back(Event::Trouble(text));
    }

    fn configure(&mut self, now: Duration, configuration: &Configuration) {
        match configuration.kind {
            ConfigurationKind::Transitional => {
                self.together.clone_from(&configuration.members);
                self.verdict = None;
                let members = configuration.members.clone();
                self.stand(Standing { members, ring: self.standing.ring, ..Standing::default() });
            }
            ConfigurationKind::Regular => {
                for node in &configuration.joined {
                    self.present.remove(node);
                }
                let ids = |nodes: &[NodeId]| nodes.iter().copied().filter_map(votes_id).collect();
                let (members, together) = (ids(&configuration.members), ids(&self.together));
                let sequence = configuration.ring.sequence;
                if let Some(representative) = votes_id(configuration.ring.representative) {
                    let ring = quorum::RingId { sequence, representative };
                    self.awaited = View::new(ring, members, together).ok();
                }
                let members = configuration.members.clone();
                self.stand(Standing { members, ring: sequence, ..Standing::default() });
                self.begin(now);
            }
        }
    }

    /// Begins to count the votes once nobody can miss one.
    fn begin(&mut self, now: Duration) {
        let is_present =
            |node: &quorum::NodeId| id(*node).is_some_and(|n| self.present.contains(&n));
        if self.awaited.as_ref().is_some_and(|view| view.members().iter().all(is_present))
            && let Some(view) = self.awaited.take()
        {
            self.vote(now, Input::View(view));
        }
    }

    fn vote(&mut self, now: Duration, input: Input) {
        self.votes.handle(now, input);
        while let Some(output) = self.votes.poll_output() {
            match output {
                Output::Multicast(bytes) => self.say(&Word::Ballot(&bytes)),
                Output::Verdict { quorate, ring: Some(ring), members, .. } => {
                    let members: Vec<NodeId> = members.into_iter().filter_map(id).collect();
                    let is_new =
                        self.verdict.as_ref().is_none_or(|(known, ..)| *known != ring.sequence);
                    self.verdict = Some((ring.sequence, members, quorate));
                    if is_new {
                        self.claims.clear();
                        self.claim();
                    } else {
                        self.settle();
                    }
                }
                Output::Notice(notice) => log::debug!("member: {notice}"),
                _ => {}
            }
        }
    }

    fn claim(&mut self) {
        let Some((ring, ..)) = self.verdict else { return };
        let claim = Word::Claim { ring, led: self.led };
        match &self.lists {
            Some(lists) => self.words.extend(postcard::to_vec(&(claim, lists)).map(Bytes::from)),
            None => self.say(&claim),
        }
    }

    fn claimed(&mut self, from: NodeId, ring: u64, led: Option<u64>, lists: Option<Lists>) {
        if self.verdict.as_ref().is_some_and(|(known, ..)| *known == ring) {
            self.claims.insert(from, (led, lists));
            self.settle();
        }
    }

    /// With the claims of all members everybody knows who leads.
    fn settle(&mut self) {
        let Some((ring, members, has_votes)) = self.verdict.clone() else { return };
        if !members.iter().all(|member| self.claims.contains_key(member)) {
            return;
        }
        let announced =
            self.claims.iter().map(|(node, claim)| Some((node.get(), claim.1.clone()?)));
        let announced = announced.collect::<Option<_>>().map(Ring);
        let lists = announced.as_ref().map(Ring::in_force).unwrap_or_default();
        let quorate = if announced.is_some() { !lists.is_empty() } else { has_votes };
        if let Some(announced) = &announced {
            self.review_lists(announced);
        }
        if quorate && self.standing.quorate {
            return;
        }
        // A node that some list lacks is being added or removed, and leads only if no other can.
        let is_listed = |node: &NodeId| lists.iter().all(|list| list.contains(&node.get()));
        let rank = |node: &&NodeId| (is_listed(node), self.claims[node].0, Reverse(**node));
        let leader = self.claims.keys().max_by_key(rank).copied().filter(|_| quorate);
        if leader == Some(self.me) {
            self.led = Some(ring);
        }
        self.stand(Standing { ring, members, quorate, leader, lists });
    }

    fn review_lists(&mut self, ring: &Ring) {
        let me = self.me.get();
        // Wait until the ring has this member's latest announcement.
        let Some(own) = self.lists.as_ref().filter(|own| ring.0.get(&me) == Some(own)) else {
            return;
        };
        self.unstored = Some(ring.to_store(me)).filter(|lists| *lists != own.stored);
        let fault = ring.fault(me);
        if let Some(text) = fault.as_ref().filter(|_| fault != self.list_fault) {
            log::warn!("member: {text}");
            self.trouble(text.clone());
        }
        self.list_fault = fault;
    }

    fn stand(&mut self, standing: Standing) {
        if standing != self.standing {
            self.standing = standing.clone();
            self.events.push_back(Event::Changed(standing));
        }
    }
}
