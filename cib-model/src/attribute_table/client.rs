//! Handles client requests to the attribute manager, including those that wait for an update to reach a sync point.

use std::collections::BTreeSet;
use std::time::Duration;

use cluster_types::log;
use regex::Regex;

use super::manager::{AttributeManager, Output};
use super::message::{ClearFailure, Message, SyncPoint, Task, Update};
use crate::scalar::Score;

/// Identifies a request, so that the answer reaches its client.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Token(pub u64);

/// An answer to a client.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Answer {
    /// The request was applied locally or sent to the other nodes.
    Accepted,
    /// The update was not applied on the nodes that the client waited for (its sync point) before the timeout.
    TimedOut,
    /// The values that a query asked for.
    Values(QueryAnswer),
}

impl Answer {
    /// The status code for the IPC acknowledgement. `None` for query results, which are sent as a reply instead.
    pub fn status(&self) -> Option<u32> {
        match self {
            Answer::Accepted => Some(112),
            Answer::TimedOut => Some(124),
            Answer::Values(_) => None,
        }
    }
}

/// The result of a query: the values of one attribute on the requested nodes.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct QueryAnswer {
    /// Name of the attribute; none if there is no attribute of that name.
    pub name: Option<String>,
    /// Pairs of node name and value.
    pub values: Vec<(String, Option<String>)>,
}

/// A client that waits for a sync point.
#[derive(Debug)]
pub(super) struct Waiting {
    pub token: Token,
    /// Nodes that have not confirmed the update yet; `None` if the client waits only for the local node.
    pub expected: Option<BTreeSet<String>>,
    pub deadline: Option<Duration>,
}

/// Longest time for which a client waits for all nodes.
const WAIT_LIMIT: Duration = Duration::from_secs(15);

impl AttributeManager {
    pub(super) fn client_request(&mut self, token: Token, message: Message) {
        match message.task {
            Task::Update | Task::UpdateDelay | Task::UpdateBoth => {
                self.update_request(token, message)
            }
            Task::ClearFailure => self.clear_request(token, message),
            Task::PeerRemove => {
                self.accept(token);
                self.peer_remove_request(message);
            }
            Task::Query => self.query(token, &message.update),
            Task::Refresh => {
                self.accept(token);
                // Each node must know what the CIB has, because any may have to restore it after a partition.
                if self.unpublished(&message).next().is_some() {
                    let parts = message.parts.clone();
                    self.broadcast(Message { parts, ..Message::new(Task::Refresh) });
                }
                if message.parts.is_empty() {
                    self.write_all(true);
                }
                for name in message.parts.iter().filter_map(|part| part.name.as_deref()) {
                    self.write(name, true);
                }
            }
            Task::SyncResponse | Task::Confirm => {
                log::warn!(
                    "ignoring a client's attribute request of a type that only peers may send"
                );
                self.accept(token); // so that the client does not wait for an answer
            }
        }
    }

    fn accept(&mut self, token: Token) {
        self.emit(Output::Answer { token, answer: Answer::Accepted });
    }

    fn update_request(&mut self, token: Token, mut message: Message) {
        let together = self.minimum_protocol.is_some_and(|version| version >= 4);
        let several = message.parts.len() > 1 || message.update.regex.is_some();
        if several && !together && message.sync_point.take().is_some() {
            log::warn!("ignoring sync point of a multi-attribute update: not all nodes support it");
        }
        if message.sync_point.is_none() {
            self.accept(token);
        }
        let mut updates = Vec::new();
        for update in message.updates() {
            match self.expand_names(update) {
                Ok(expanded) => updates.extend(expanded),
                Err(error) => log::error!("rejected attribute update: {error}"),
            }
        }
        let updates: Vec<Update> = updates
            .into_iter()
            .filter(|update| self.is_applicable(message.task, update))
            .map(|update| self.prepared(update))
            .collect();
        if updates.is_empty() {
            if message.sync_point.is_some() {
                self.accept(token);
            }
            return;
        }
        if message.parts.is_empty() && message.update.regex.is_none() || !together {
            for update in updates {
                let single = Message { update, parts: Vec::new(), ..message.clone() };
                self.broadcast_request(token, single);
            }
        } else {
            let parent = Update::default();
            self.broadcast_request(token, Message { update: parent, parts: updates, ..message });
        }
    }

    /// Replaces a regular expression by one update for each attribute that matches it.
    fn expand_names(&self, update: Update) -> Result<Vec<Update>, String> {
        match (&update.name, &update.regex) {
            (Some(_), _) => Ok(vec![Update { regex: None, ..update }]),
            (None, None) => Err("no attribute name or regular expression given".to_owned()),
            (None, Some(pattern)) => {
                let expression = Regex::new(pattern).map_err(|error| error.to_string())?;
                // A test of the alerts needs a right, which is checked by this name.
                let names = self.attributes.keys().filter(|name| {
                    expression.is_match(name) && *name != crate::self_healing::ALERT_TEST
                });
                Ok(names
                    .map(|name| Update { name: Some(name.clone()), regex: None, ..update.clone() })
                    .collect())
            }
        }
    }

    fn is_applicable(&self, task: Task, update: &Update) -> bool {
        let known = update.name.as_ref().is_some_and(|name| self.attributes.contains_key(name));
        if task == Task::UpdateDelay && !known {
            log::warn!("cannot set dampening: attribute {:?} does not exist", update.name);
        }
        task != Task::UpdateDelay || known
    }

    /// Fills in the local node, and computes values given as a change of the old one.
    fn prepared(&self, mut update: Update) -> Update {
        if update.host.is_none() {
            update.host = Some(self.settings.local.clone());
            update.host_id = self.node_id(&self.settings.local).map(str::to_owned);
        }
        if let Some(change) = update.value.as_deref().and_then(ValueChange::read) {
            let host = update.host.as_deref().unwrap_or_default();
            let old = update
                .name
                .as_ref()
                .and_then(|name| self.attributes.get(name)?.value(host)?.current.as_deref());
            update.value = Some(change.apply(old));
        }
        update
    }

    /// Sends a request to all nodes. Its client waits if it has asked for that.
    fn broadcast_request(&mut self, token: Token, mut message: Message) {
        let Some(point) = message.sync_point else { return self.broadcast(message) };
        if self.waiting.len() >= self.settings.max_waiting {
            log::warn!(
                "too many clients are waiting for an attribute sync point; answering without waiting"
            );
            self.accept(token);
            message.sync_point = None;
            return self.broadcast(message);
        }
        self.next_call_id = self.next_call_id.checked_add(1).unwrap_or(1);
        let call_id = self.next_call_id;
        message.call_id = Some(call_id);
        let waiting = match point {
            SyncPoint::Local => Waiting { token, expected: None, deadline: None },
            SyncPoint::Cluster => {
                message.confirm = true;
                let confirming = self.protocols.iter().filter(|(_, version)| **version >= 5);
                Waiting {
                    token,
                    expected: Some(confirming.map(|(node, _)| node.clone()).collect()),
                    deadline: Some(self.now + WAIT_LIMIT),
                }
            }
        };
        self.waiting.insert(call_id, waiting);
        self.broadcast(message);
    }

    fn clear_request(&mut self, token: Token, message: Message) {
        if message.sync_point.is_none() {
            self.accept(token);
        }
        if self.minimum_protocol.is_some_and(|version| version >= 2) {
            self.broadcast_request(token, message);
            return;
        }
        // Older nodes do not know this task, so they get an update for all attributes that match.
        let pattern = message.clear.pattern();
        let update = Update { regex: Some(pattern), value: None, ..message.update };
        match self.expand_names(update) {
            Ok(updates) => {
                for update in updates {
                    self.broadcast(Message { update, ..Message::new(Task::Update) });
                }
            }
            Err(error) => log::error!("rejected request to clear failures: {error}"),
        }
        if message.sync_point.is_some() {
            self.accept(token);
        }
    }

    fn peer_remove_request(&mut self, mut message: Message) {
        if message.update.host.is_none() {
            let id = message.update.host_id.clone();
            let member = self.members.iter().find(|node| self.node_id(node) == id.as_deref());
            message.update.host = member.filter(|_| id.is_some()).cloned();
        }
        if message.update.host.is_some() {
            message.clear = ClearFailure::default();
            self.broadcast(message);
        }
    }

    fn query(&mut self, token: Token, update: &Update) {
        let mut values = QueryAnswer::default();
        if let Some(name) = &update.name
            && let Some(attribute) = self.attributes.get(name)
        {
            values.name = Some(name.clone());
            match update.host.as_deref() {
                None => {
                    values.values =
                        attribute.values().map(|v| (v.node.clone(), v.current.clone())).collect();
                }
                Some(host) => {
                    let host = if host == "localhost" { &self.settings.local } else { host };
                    let value = attribute.value(host).and_then(|value| value.current.clone());
                    values.values.push((host.to_owned(), value));
                }
            }
        }
        self.emit(Output::Answer { token, answer: Answer::Values(values) });
    }

    /// A request of this node was applied here.
    pub(super) fn applied_locally(&mut self, call_id: Option<i64>) {
        let Some(call_id) = call_id else { return };
        if self.waiting.get(&call_id).is_some_and(|waiting| waiting.expected.is_none())
            && let Some(waiting) = self.waiting.remove(&call_id)
        {
            self.accept(waiting.token);
        }
    }

    /// Another node has applied a request of this node.
    pub(super) fn confirmed(&mut self, node: &str, call_id: i64) {
        let Some(waiting) = self.waiting.get_mut(&call_id) else { return };
        let Some(expected) = &mut waiting.expected else { return };
        expected.remove(node);
        if expected.is_empty()
            && let Some(waiting) = self.waiting.remove(&call_id)
        {
            self.accept(waiting.token);
        }
    }

    /// A node that left does not have to confirm any more.
    pub(super) fn forget_confirmations(&mut self, node: &str) {
        let calls: Vec<i64> = self.waiting.keys().copied().collect();
        for call_id in calls {
            self.confirmed(node, call_id);
        }
    }

    pub(super) fn time_out_waiting(&mut self) {
        let now = self.now;
        let late = |waiting: &Waiting| waiting.deadline.is_some_and(|deadline| deadline <= now);
        let calls: Vec<i64> =
            self.waiting.iter().filter(|(_, w)| late(w)).map(|(call, _)| *call).collect();
        for call_id in calls {
            if let Some(waiting) = self.waiting.remove(&call_id) {
                self.emit(Output::Answer { token: waiting.token, answer: Answer::TimedOut });
            }
        }
    }
}

/// A value given as a change of the old one: any five characters, then `++`, or `+=` and a score.
struct ValueChange(Score);

impl ValueChange {
    fn read(text: &str) -> Option<ValueChange> {
        let (at, _) = text.char_indices().nth(5)?;
        let rest = &text[at..];
        if rest.starts_with("++") {
            return Some(ValueChange(Score::new(1)));
        }
        let amount = rest.strip_prefix("+=")?;
        Some(ValueChange(Score::parse(amount).unwrap_or(Score::ZERO)))
    }

    /// The new value. An old value that is not a score counts as 0.
    fn apply(&self, old: Option<&str>) -> String {
        match old.map(Score::parse) {
            None => self.0.value().to_string(),
            Some(Ok(old)) => (old + self.0).value().to_string(),
            Some(Err(_)) => "0".to_owned(),
        }
    }
}
