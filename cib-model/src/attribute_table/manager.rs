//! The attribute manager's state machine: inputs, outputs and dispatch.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use cluster_types::log;

use super::client::{Answer, Token, Waiting};
use super::message::{Message, PROTOCOL_VERSION, Task, Update};
use super::table::{Attribute, NodeKey, Value};
use super::write::{AttributeAlert, CibWrite, WriteFailure};

/// Configuration of an [`AttributeManager`].
#[derive(Clone, Debug)]
pub struct Settings {
    /// The name of the local node.
    pub local: String,
    /// Whether to run stand-alone, without writing to a CIB.
    pub stand_alone: bool,
    /// Maximum number of attributes.
    pub max_attributes: usize,
    /// Maximum number of nodes with a value for one attribute.
    pub max_nodes: usize,
    /// Maximum number of clients waiting for a sync point.
    pub max_waiting: usize,
}

impl Settings {
    /// Default settings for the node named `local`.
    pub fn new(local: &str) -> Settings {
        let local = local.to_owned();
        Settings {
            local,
            stand_alone: false,
            max_attributes: 100_000,
            max_nodes: 1_000,
            max_waiting: 10_000,
        }
    }
}

/// This node's state in the election of the attribute writer, the node that writes attributes to the CIB.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum ElectionState {
    /// No election has been held yet.
    Start,
    /// An election is in progress.
    InProgress,
    /// Another node won the election.
    Lost,
    /// This node won the election and is the writer.
    Won,
}

impl ElectionState {
    fn number(self) -> u8 {
        match self {
            ElectionState::Start => 0,
            ElectionState::InProgress => 1,
            ElectionState::Lost => 2,
            ElectionState::Won => 3,
        }
    }
}

/// An event passed to [`AttributeManager::handle`].
#[derive(Clone, Debug)]
pub enum Input {
    /// The connections to the CIB and to the process group (CPG) are established.
    Start,
    /// The process group delivered a message, possibly one that this node sent.
    Peer {
        /// The name of the sending node.
        from: String,
        /// The decoded message.
        message: Message,
    },
    /// A request from a local client. Where ACLs apply, the caller has already set the client's user in the message.
    Client {
        /// Identifies the request in the answer. Must be unique among pending requests.
        token: Token,
        /// The request.
        message: Message,
    },
    /// A client disconnected. Its pending requests are dropped without an answer.
    ClientsGone {
        /// The tokens of the client's pending requests.
        tokens: Vec<Token>,
    },
    /// Nodes joined the process group. Report all nodes of one membership change in a single input.
    Joined {
        /// The name of each node, and its id if known.
        nodes: Vec<(String, Option<String>)>,
    },
    /// A node left the process group.
    Left {
        /// The name of the node.
        node: String,
    },
    /// The state of the writer election changed.
    Election {
        /// The new election state.
        state: ElectionState,
        /// The node whose message caused the change, if any.
        from: Option<String>,
    },
    /// A CIB write requested by [`Output::Write`] completed.
    Written {
        /// The [`CibWrite::call`] number of the completed write.
        call: u64,
        /// Success, or the reason why the write failed.
        result: Result<(), WriteFailure>,
    },
    /// A client that is not known to preserve node attributes changed the CIB's `status` or `nodes` section. The writer
    /// writes all attributes again.
    UnsafeChange,
    /// The deadline returned by [`AttributeManager::poll_timeout`] has passed.
    Timeout,
    /// Shut the attribute manager down.
    Shutdown,
}

/// An action for the caller to perform, returned by [`AttributeManager::poll_output`].
#[derive(Clone, Debug)]
pub enum Output {
    /// Send to all nodes, this one included, in total order.
    Broadcast(Message),
    /// Send to one node.
    Send {
        /// The name of the node.
        to: String,
        /// The message to send.
        message: Message,
    },
    /// Answer the request of a client.
    Answer {
        /// The token that came with the request.
        token: Token,
        /// The answer to send.
        answer: Answer,
    },
    /// Write to the CIB in one transaction.
    Write(CibWrite),
    /// Delete a node's transient attributes from the CIB.
    Erase {
        /// The name of the node.
        node: String,
    },
    /// Start an election of the writer. `clear_dampening` is set when the previous writer has left.
    Elect {
        /// Whether to take part even if this node recently lost an election.
        clear_dampening: bool,
    },
    /// Purge a removed node from the caches of the other subsystems.
    Reap {
        /// The name of the node.
        node: String,
    },
    /// Run the alert agents for these attribute changes.
    Alert(Vec<AttributeAlert>),
}

/// The attribute manager of one node, the equivalent of `pacemaker-attrd`. See the [module documentation](super).
#[doc(alias = "attrd")]
#[derive(Debug)]
pub struct AttributeManager {
    pub(super) settings: Settings,
    pub(super) attributes: BTreeMap<String, Attribute>,
    pub(super) node_ids: BTreeMap<NodeKey, String>,
    pub(super) members: BTreeSet<String>,
    pub(super) remote_nodes: BTreeSet<NodeKey>,
    /// Own values that a writer lacked, while the message that tells them is in flight.
    pub(super) telling: Vec<Update>,
    /// No node has joined since a writer's table was delivered.
    pub(super) is_table_shared: bool,
    /// The writer has left since then.
    pub(super) is_writer_lost: bool,
    /// When a new writer sends its table, if it has put that off.
    table_due: Option<Duration>,
    late_table_above: usize,
    /// Nodes whose values the next writer is to erase.
    pub(super) to_erase: BTreeMap<NodeKey, String>,
    /// Attributes that are being dampened, and whose published values may be missing from the CIB.
    pub(super) to_fill: BTreeSet<String>,
    pub(super) writer: Option<String>,
    pub(super) election: ElectionState,
    pub(super) protocols: BTreeMap<String, u32>,
    /// The least version any peer ever had; it only sinks.
    pub(super) minimum_protocol: Option<u32>,
    pub(super) waiting: BTreeMap<i64, Waiting>,
    pub(super) next_call_id: i64,
    pub(super) next_write: u64,
    pub(super) last_completed: u64,
    /// Running timers: when, and of which attribute.
    pub(super) timers: BTreeSet<(Duration, String)>,
    pub(super) outputs: VecDeque<Output>,
    pub(super) now: Duration,
    pub(super) shutting_down: bool,
}

/// Longer than a failover takes.
const LATE_TABLE: Duration = Duration::from_secs(2);

/// The attribute by which nodes tell each other their protocol.
pub(super) const PROTOCOL_ATTRIBUTE: &str = "#attrd-protocol";

impl AttributeManager {
    /// Creates a manager with an empty attribute table.
    pub fn new(settings: Settings) -> AttributeManager {
        AttributeManager {
            settings,
            attributes: BTreeMap::new(),
            node_ids: BTreeMap::new(),
            members: BTreeSet::new(),
            remote_nodes: BTreeSet::new(),
            telling: Vec::new(),
            is_table_shared: false,
            is_writer_lost: false,
            table_due: None,
            late_table_above: usize::MAX,
            to_erase: BTreeMap::new(),
            to_fill: BTreeSet::new(),
            writer: None,
            election: ElectionState::Start,
            protocols: BTreeMap::new(),
            minimum_protocol: None,
            waiting: BTreeMap::new(),
            next_call_id: 0,
            next_write: 0,
            last_completed: 0,
            timers: BTreeSet::new(),
            outputs: VecDeque::new(),
            now: Duration::ZERO,
            shutting_down: false,
        }
    }

    /// In clusters of more than `nodes` nodes, makes a newly elected writer wait two seconds before it broadcasts its
    /// attribute table. Peers should already have the table, and processing it would delay recovery from the loss of
    /// the previous writer.
    #[must_use]
    pub fn with_late_table_above(self, nodes: usize) -> AttributeManager {
        AttributeManager { late_table_above: nodes, ..self }
    }

    /// Processes one input. `now` is monotonic time since any fixed instant.
    pub fn handle(&mut self, now: Duration, input: Input) {
        self.now = self.now.max(now);
        match input {
            Input::Start => self.start(),
            Input::Peer { from, message } => {
                if !self.shutting_down {
                    self.peer_message(&from, message);
                }
            }
            Input::Client { token, message } => self.client_request(token, message),
            Input::ClientsGone { tokens } => {
                self.waiting.retain(|_, waiting| !tokens.contains(&waiting.token));
            }
            Input::Joined { nodes } => self.joined(nodes),
            Input::Left { node } => self.left(&node),
            Input::Election { state, from } => self.election_changed(state, from),
            Input::Written { call, result } => self.written(call, result),
            Input::UnsafeChange => {
                if self.is_writer() && !self.shutting_down {
                    self.write_all(false);
                }
            }
            Input::Timeout => {}
            Input::Shutdown => {
                self.shutting_down = true;
                self.waiting.clear();
            }
        }
        self.expire();
    }

    /// Returns the next action for the caller to perform, if any.
    pub fn poll_output(&mut self) -> Option<Output> {
        self.outputs.pop_front()
    }

    /// The deadline for the next call of [`AttributeManager::handle`], if a timer is running.
    pub fn poll_timeout(&self) -> Option<Duration> {
        let timer = self.timers.first().map(|&(deadline, _)| deadline);
        let waiting = self.waiting.values().filter_map(|waiting| waiting.deadline).min();
        timer.into_iter().chain(waiting).chain(self.table_due).min()
    }

    /// Looks up an attribute by name, including private attributes.
    pub fn attribute(&self, name: &str) -> Option<&Attribute> {
        self.attributes.get(name)
    }

    /// All attributes with their names.
    pub fn attributes(&self) -> impl Iterator<Item = (&str, &Attribute)> {
        self.attributes.iter().map(|(name, attribute)| (name.as_str(), attribute))
    }

    /// Returns the values that changed without dampening, or returned after a partition or restart, at or after `since`.
    /// Each comes with its attribute's name. The CIB may lack these values until the writer has written them.
    pub fn changed_since(&self, since: Duration) -> impl Iterator<Item = (&str, &Value)> {
        let written = self.attributes.iter().filter(|(_, attribute)| !attribute.is_private);
        let values = written.flat_map(|(name, attribute)| {
            attribute.values().map(move |value| (name.as_str(), value))
        });
        values.filter(move |(_, value)| value.changed_at.is_some_and(|at| at >= since))
    }

    /// The node elected to write attributes to the CIB, if known.
    pub fn writer(&self) -> Option<&str> {
        self.writer.as_deref()
    }

    /// Continues with a member under its real name, which became known after it had joined under a placeholder.
    pub fn rename_member(&mut self, old: &str, new: &str) {
        if !self.members.remove(old) {
            return;
        }
        self.members.insert(new.to_owned());
        if let Some(protocol) = self.protocols.remove(old) {
            self.protocols.insert(new.to_owned(), protocol);
        }
        if self.writer.as_deref() == Some(old) {
            self.writer = Some(new.to_owned());
        }
        if let Some(id) = self.node_ids.remove(&NodeKey::new(old)) {
            self.learn_id(new, &id);
        }
    }

    pub(super) fn is_writer(&self) -> bool {
        self.election == ElectionState::Won
    }

    pub(super) fn is_local(&self, node: &str) -> bool {
        node.eq_ignore_ascii_case(&self.settings.local)
    }

    fn is_member(&self, node: &str) -> bool {
        self.members.iter().any(|member| member.eq_ignore_ascii_case(node))
    }

    pub(super) fn emit(&mut self, output: Output) {
        self.outputs.push_back(output);
    }

    /// Sends a message with what every message carries.
    pub(super) fn broadcast(&mut self, message: Message) {
        let message = self.stamped(message);
        self.emit(Output::Broadcast(message));
    }

    pub(super) fn send(&mut self, to: &str, message: Message) {
        let message = self.stamped(message);
        self.emit(Output::Send { to: to.to_owned(), message });
    }

    fn stamped(&self, message: Message) -> Message {
        let (version, writer_state) = (Some(PROTOCOL_VERSION), Some(self.election.number()));
        Message { version, writer_state, ..message }
    }

    pub(super) fn own_protocol(&self) -> Message {
        let local = self.settings.local.clone();
        let update = Update {
            name: Some(PROTOCOL_ATTRIBUTE.to_owned()),
            value: Some(PROTOCOL_VERSION.to_string()),
            host_id: self.node_ids.get(&NodeKey::new(&local)).cloned(),
            host: Some(local),
            is_private: true,
            ..Update::default()
        };
        Message { update, ..Message::new(Task::Update) }
    }

    /// A restart too quick to be noticed must not leave values behind.
    fn start(&mut self) {
        let node = self.settings.local.clone();
        self.emit(Output::Erase { node });
        let protocol = self.own_protocol();
        self.broadcast(protocol);
    }

    fn peer_message(&mut self, from: &str, message: Message) {
        let (confirm, call_id) = (message.confirm, message.call_id);
        match message.task {
            Task::Update | Task::UpdateDelay | Task::UpdateBoth => self.apply(from, &message),
            Task::SyncResponse => self.synchronise(from, message),
            Task::ClearFailure => self.clear_failure(from, &message),
            Task::PeerRemove => {
                // Without reaping it is about a node's past life. If the node is here that life either ends
                // with its leaving, or is over and its values are those of a new one.
                let of_the_living = |host: &String| !message.reap && self.is_member(host);
                if let Some(host) = message.update.host.as_ref().filter(|h| !of_the_living(h)) {
                    self.remove_node(host, message.reap);
                }
            }
            Task::Confirm => {
                if let Some(call_id) = call_id {
                    self.confirmed(from, call_id);
                }
                return;
            }
            // The timers go on, because the sender may have written older values.
            Task::Refresh => {
                return self.unpublished(&message).for_each(|value| value.is_published = true);
            }
            Task::Query => {
                log::warn!("ignoring attribute request from peer {from}: only clients may send it");
                return;
            }
        }
        if confirm {
            if self.is_local(from) {
                if let Some(call_id) = call_id {
                    let local = self.settings.local.clone();
                    self.confirmed(&local, call_id);
                }
            } else {
                self.send(from, Message { call_id, ..Message::new(Task::Confirm) });
            }
        }
    }

    fn joined(&mut self, nodes: Vec<(String, Option<String>)>) {
        let mut new = Vec::new();
        for (node, id) in nodes {
            if let Some(id) = id {
                self.learn_id(&node, &id);
            }
            if !self.members.insert(node.clone()) || self.is_local(&node) {
                continue;
            }
            // What was said of it before it came, it has not heard; it tells of itself what holds.
            let key = NodeKey::new(&node);
            let attributes = self.attributes.values_mut();
            attributes.for_each(|attribute| drop(attribute.values.remove(&key)));
            new.push(node);
        }
        if new.is_empty() {
            return;
        }
        self.telling.clear();
        (self.is_table_shared, self.table_due) = (false, None);
        // Only now is nothing left of what no longer holds for any of them.
        if self.is_writer() {
            let everything = self.everything();
            return self.broadcast(everything);
        }
        for node in new {
            let protocol = self.own_protocol();
            self.send(&node, protocol);
            // Without a writer the new one may be it next, and Pacemaker Remote nodes do not tell of themselves.
            if self.writer.is_none() && !self.remote_nodes.is_empty() {
                let everything = self.everything();
                self.send(&node, everything);
            }
        }
    }

    fn left(&mut self, node: &str) {
        if !self.members.remove(node) {
            return;
        }
        self.protocols.remove(node);
        self.forget_confirmations(node);
        self.remove_node(node, false);
        if self.writer.as_deref() == Some(node) {
            self.is_writer_lost = true;
            self.writer = None;
            self.elect(true);
        }
    }

    fn election_changed(&mut self, state: ElectionState, from: Option<String>) {
        let before = std::mem::replace(&mut self.election, state);
        match state {
            ElectionState::Start => self.writer = None,
            ElectionState::InProgress => {}
            ElectionState::Lost => {
                if self.writer.is_none() || before != ElectionState::Lost {
                    self.writer = from.or(self.writer.take());
                }
            }
            ElectionState::Won if before != ElectionState::Won => self.become_writer(),
            ElectionState::Won => {}
        }
    }

    fn become_writer(&mut self) {
        self.writer = Some(self.settings.local.clone());
        if self.is_table_shared && self.is_writer_lost && self.members.len() > self.late_table_above
        {
            self.table_due = Some(self.now + LATE_TABLE);
        } else {
            self.broadcast(self.everything());
        }
        for (_, node) in std::mem::take(&mut self.to_erase) {
            self.emit(Output::Erase { node });
        }
        self.write_all(false);
    }

    /// Asks for an election unless there is a writer, one is being held, or we are stopping.
    pub(super) fn elect(&mut self, clear_dampening: bool) {
        let running = self.election == ElectionState::InProgress;
        if self.writer.is_none() && !running && !self.shutting_down {
            self.emit(Output::Elect { clear_dampening });
        }
    }

    /// Removes a node's values everywhere; with `reap` all knowledge of it.
    pub(super) fn remove_node(&mut self, node: &str, reap: bool) {
        let key = NodeKey::new(node);
        for attribute in self.attributes.values_mut() {
            attribute.values.remove(&key);
        }
        if self.is_writer() {
            self.emit(Output::Erase { node: node.to_owned() });
        } else {
            self.to_erase.insert(key.clone(), node.to_owned());
            self.elect(false);
        }
        if reap {
            self.node_ids.remove(&key);
            self.remote_nodes.remove(&key);
            self.emit(Output::Reap { node: node.to_owned() });
        }
    }

    /// Learns the id of a node. Values that could not be written for want of it can be now.
    pub(super) fn learn_id(&mut self, node: &str, id: &str) {
        let key = NodeKey::new(node);
        if self.node_ids.get(&key).is_some_and(|known| known == id) {
            return;
        }
        self.node_ids.insert(key, id.to_owned());
        if self.is_writer() {
            self.write_changed();
        }
    }

    /// Lets timers run out.
    fn expire(&mut self) {
        while let Some((deadline, name)) = self.timers.first().cloned() {
            if deadline > self.now {
                break;
            }
            self.end_dampening(&name);
            self.write_or_elect(&name);
        }
        if self.table_due.take_if(|due| *due <= self.now).is_some() && self.is_writer() {
            self.broadcast(self.everything());
        }
        self.time_out_waiting();
    }

    pub(super) fn start_timer(&mut self, name: &str, after: Duration) {
        self.stop_timer(name);
        let deadline = self.now + after;
        if let Some(attribute) = self.attributes.get_mut(name) {
            attribute.deadline = Some(deadline);
            self.timers.insert((deadline, name.to_owned()));
        }
    }

    /// The first values of dampened attributes that a refresh writes.
    pub(super) fn unpublished(&mut self, refresh: &Message) -> impl Iterator<Item = &mut Value> {
        let selected = self.attributes.iter_mut().filter(|(name, attribute)| {
            let is_named = refresh.parts.iter().any(|part| part.name.as_ref() == Some(name));
            (is_named || refresh.parts.is_empty()) && attribute.is_being_dampened()
        });
        let values = selected.flat_map(|(_, attribute)| attribute.values.values_mut());
        values.filter(|value| !value.is_published && value.current.is_some())
    }

    /// Stops the timer, and counts the current values as published.
    pub(super) fn end_dampening(&mut self, name: &str) {
        self.stop_timer(name);
        let Some(attribute) = self.attributes.get_mut(name) else { return };
        for value in attribute.values.values_mut() {
            value.is_published = value.current.is_some();
        }
    }

    fn stop_timer(&mut self, name: &str) {
        if let Some(deadline) = self.attributes.get_mut(name).and_then(|a| a.deadline.take()) {
            self.timers.remove(&(deadline, name.to_owned()));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_changed_lately_is_told_unless_it_is_private_or_waits() {
        let mut manager = AttributeManager::new(Settings::new("n1"));
        let mut update = |at: u64, name: &str, dampening: &str, is_private: bool| {
            let (name, value) = (Some(name.to_owned()), Some("1".to_owned()));
            let host = Some("n1".to_owned());
            let dampening = Some(dampening.to_owned());
            let update = Update { name, value, host, dampening, is_private, ..Update::default() };
            let message = Message { update, ..Message::new(Task::Update) };
            manager.handle(Duration::from_secs(at), Input::Peer { from: "n1".to_owned(), message });
        };
        update(1, "old", "0", false);
        update(5, "new", "0", false);
        update(5, "waits", "5s", false);
        update(5, "private", "0", true);
        update(6, "old", "0", false);
        let lately = manager.changed_since(Duration::from_secs(3));
        let names: Vec<_> = lately.map(|(name, value)| (name, value.node.as_str())).collect();
        assert_eq!(names, [("new", "n1")]);
    }

    #[test]
    fn a_refresh_writes_the_named_attribute_after_its_pending_write() {
        let mut manager = AttributeManager::new(Settings::new("n1"));
        let mut writes = |at: u64, input| {
            manager.handle(Duration::from_secs(at), input);
            let outputs = std::iter::from_fn(|| manager.poll_output());
            Vec::from_iter(outputs.filter_map(|output| match output {
                Output::Write(write) => Some((write.call, write.changes[0].name.clone())),
                _ => None,
            }))
        };
        let named = |name: &str| Update { name: Some(name.to_owned()), ..Update::default() };
        let set = |name, value: &str| {
            let [host, value, dampening] = ["n1", value, "30s"].map(|text| Some(text.to_owned()));
            let update = Update { host, value, dampening, ..named(name) };
            let message = Message { update, ..Message::new(Task::Update) };
            Input::Peer { from: "n1".to_owned(), message }
        };
        let refresh = || {
            let message = Message { parts: vec![named("load")], ..Message::new(Task::Refresh) };
            Input::Client { token: Token(0), message }
        };
        writes(0, Input::Joined { nodes: vec![("n1".to_owned(), Some("1".to_owned()))] });
        writes(0, Input::Election { state: ElectionState::Won, from: None });
        writes(0, set("pingd", "1"));
        writes(0, set("load", "1"));
        assert_eq!(writes(1, refresh()), [(1, "load".to_owned())]);
        writes(2, set("load", "2"));
        assert_eq!(writes(2, refresh()), []);
        assert_eq!(writes(3, Input::Written { call: 1, result: Ok(()) }), []);
        assert_eq!(writes(4, Input::Timeout), [(2, "load".to_owned())]);
    }

    #[test]
    fn a_new_writer_puts_its_table_off_unless_a_node_may_lack_it() {
        let sends_table = |manager: &mut AttributeManager| {
            std::iter::from_fn(|| manager.poll_output()).any(|output| matches!(output, Output::Broadcast(message) if message.task == Task::SyncResponse))
        };
        for has_newcomer in [false, true] {
            let mut manager = AttributeManager::new(Settings::new("n1")).with_late_table_above(0);
            let mut feed = |input| manager.handle(Duration::ZERO, input);
            let joined = |node: &str| Input::Joined { nodes: vec![(node.to_owned(), None)] };
            feed(joined("n1"));
            feed(joined("n2"));
            let writer_state = Some(ElectionState::Won.number());
            let message = Message { writer_state, ..Message::new(Task::SyncResponse) };
            feed(Input::Peer { from: "n2".to_owned(), message });
            if has_newcomer {
                feed(joined("n3"));
            }
            feed(Input::Left { node: "n2".to_owned() });
            feed(Input::Election { state: ElectionState::Won, from: None });
            assert_eq!(sends_table(&mut manager), has_newcomer);
            manager.handle(LATE_TABLE, Input::Timeout);
            assert_eq!(sends_table(&mut manager), !has_newcomer);
        }
    }
}
