//! The attribute manager subsystem (Pacemaker's attrd), built on [`cib_model::attribute_table`]. The managers of all
//! nodes elect one writer, which writes transient attributes to the CIB.

mod restart;
/// Asks the local attribute manager to set or delete a transient attribute of a node, without an answer.
pub fn update(node: &str, name: &str, value: Option<&str>, out: &mut Outputs) {
    let mut message = cib_model::Document::new("attrd");
    let fields = [("task", "update"), ("attr_host", node), ("attr_name", name)];
    for (name, value) in fields.into_iter().chain(value.map(|value| ("attr_value", value))) {
        message.set_attribute(message.root_id(), name, value);
    }
    out.here(SubsystemId::Attributes, AttributesRequest { token: 0, message: message.into() });
}

#[cfg(test)]
mod tests;
mod writes;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use cib_model::Document;
use cib_model::attribute_table::{
    Answer, AttributeAlert, AttributeManager, ElectionState, Input, Message, Output, Settings,
    Task, Token,
};
use cluster_messages::recent::WRITTEN_WITHIN;
use cluster_messages::{
    Address, AttributeValue, AttributesAnswer, AttributesPeer, AttributesRequest, Body,
    ElectionBallot, Ending, Envelope, GroupView, NodeId, Now, Outputs, SMALL_CLUSTER, Subsystem,
    SubsystemId, ToAttributes, WrittenValue, candidate, recent,
};
use cluster_types::log;
use quorum::election::{self, Election};

/// Most clients that may wait for an answer.
const MAX_WAITING: usize = 10_000;
/// How long the election of the writer may take.
const ELECTION_TIMEOUT: Duration = Duration::from_secs(120);

/// The attribute manager subsystem of one node. See the [module](self).
#[doc(alias = "attrd")]
pub struct Attributes {
    me: NodeId,
    name: String,
    manager: AttributeManager,
    election: Election,
    names: BTreeMap<NodeId, String>,
    members: Vec<NodeId>,
    begun: bool,
    clients: BTreeMap<u64, (Address, u64)>,
    next_token: u64,
    writes: BTreeMap<u64, writes::Sent>,
    /// The attributes that an outdated change of this node has affected, until the writer is told.
    to_rewrite: BTreeSet<String>,
    snapshots: Option<restart::Snapshots>,
    /// The table started from a snapshot, and this manager has not been the writer since.
    is_restored: bool,
    /// Ring members whose manager has exited, until the first message of its successor.
    restarting: BTreeSet<NodeId>,
}

impl std::fmt::Debug for Attributes {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Attributes")
            .field("name", &self.name)
            .field("members", &self.members)
            .finish_non_exhaustive()
    }
}

impl Attributes {
    /// Creates the attribute manager of node `me`.
    pub fn new(me: NodeId, name: &str) -> Attributes {
        Attributes {
            me,
            name: name.to_owned(),
            manager: AttributeManager::new(Settings::new(name)),
            election: Election::new(candidate(me, name, ELECTION_TIMEOUT)),
            names: BTreeMap::from([(me, name.to_owned())]),
            members: Vec::new(),
            begun: false,
            clients: BTreeMap::new(),
            next_token: 1,
            writes: BTreeMap::new(),
            to_rewrite: BTreeSet::new(),
            snapshots: None,
            is_restored: false,
            restarting: BTreeSet::new(),
        }
        .large_above(SMALL_CLUSTER)
    }

    /// Sets the cluster size above which a lost attribute writer (the node that writes attributes to the CIB) is
    /// replaced by a procedure that needs fewer messages than a full election.
    #[must_use]
    pub fn large_above(mut self, nodes: usize) -> Attributes {
        self.election = self.election.with_successor_above(nodes);
        self.manager = self.manager.with_late_table_above(nodes);
        self
    }

    /// The attributes of all nodes, as this node knows them.
    pub fn manager(&self) -> &AttributeManager {
        &self.manager
    }

    fn name_of(&self, node: NodeId) -> String {
        self.names.get(&node).cloned().unwrap_or_else(|| node.to_string())
    }

    fn id_of(&self, name: &str) -> Option<NodeId> {
        self.names.iter().find(|(_, known)| *known == name).map(|(node, _)| *node)
    }

    fn request(&mut self, now: Now, from: Address, request: AttributesRequest, out: &mut Outputs) {
        let token = request.token;
        if recent::is_question(&request.message) {
            return answer_recent(now, &self.manager, from, token, out);
        }
        let message = match Message::read(request.message.root()) {
            Ok(message) => message,
            Err(error) => return refuse(out, from, token, error.to_string()),
        };
        // A write from this node could arrive after the writer's write of a newer value.
        if (message.task, from.subsystem) == (Task::Refresh, SubsystemId::Controller)
            && let Some(writer) = self.manager.writer().and_then(|name| self.id_of(name))
            && writer != self.me
        {
            return out.node(writer, SubsystemId::Attributes, request);
        }
        if token != 0 && self.clients.len() >= MAX_WAITING {
            return refuse(
                out,
                from,
                token,
                format!("too many pending requests (limit {MAX_WAITING})"),
            );
        }
        if message.task == Task::Refresh {
            self.mark_snapshot_stale();
        }
        let own = self.next_token;
        self.next_token += 1;
        if token != 0 {
            self.clients.insert(own, (from, token));
        }
        self.manager.handle(now.elapsed, Input::Client { token: Token(own), message });
    }

    fn view(&mut self, now: Now, view: GroupView, out: &mut Outputs) {
        if !view.members.contains(&self.me) {
            return;
        }
        // A node may have left and be there again: then it is a new process that knows nothing.
        let gone = |node: &NodeId| !view.members.contains(node) || view.left.contains(node);
        for node in self.members.clone() {
            if gone(&node) {
                let name = self.name_of(node);
                let was_controller = self.manager.writer() == Some(name.as_str());
                let _ = self.election.handle(
                    now.elapsed,
                    now.cpu,
                    election::Input::Left { node: node.into(), was_controller },
                );
                self.manager.handle(now.elapsed, Input::Left { node: name });
            }
        }
        for node in &view.members {
            let _ =
                self.election.handle(now.elapsed, now.cpu, election::Input::Joined((*node).into()));
        }
        if !self.begun {
            self.begun = true;
            // Any other manager has more recent values of Pacemaker Remote nodes.
            if view.members.len() == 1 {
                self.restore(now, true);
            }
            self.manager.handle(now.elapsed, Input::Start);
        }
        self.members.retain(|node| !gone(node));
        let new = view.members.iter().filter(|node| !self.members.contains(node));
        let nodes: Vec<_> = new.map(|node| (self.name_of(*node), Some(node.to_string()))).collect();
        self.manager.handle(now.elapsed, Input::Joined { nodes });
        let was_alone = self.members.len() <= 1;
        self.members = view.members;
        if was_alone && self.members.len() > 1 {
            self.sweep(out);
        }
        self.mark_snapshot_stale();
        let _ = self.election.handle(now.elapsed, now.cpu, election::Input::Check);
    }

    fn ballot(&mut self, now: Now, from: NodeId, ballot: &ElectionBallot) {
        match ballot.read() {
            Ok(ballot) => {
                let input = election::Input::Ballot { from: from.into(), ballot };
                if let Err(error) = self.election.handle(now.elapsed, now.cpu, input) {
                    log::debug!("attributes: ignoring a writer election ballot: {error}");
                }
                let _ = self.election.handle(now.elapsed, now.cpu, election::Input::Check);
            }
            Err(error) => log::warn!(
                "attributes: ignoring an invalid election ballot from {}: {error}",
                self.name_of(from)
            ),
        }
    }

    /// A synchronisation without values of nodes that left after it was written: everybody has dropped
    /// those, its sender too, which does not take its own message.
    fn without_the_departed(&self, mut message: Document) -> Document {
        if message.root().attribute("task") != Some("sync-response") {
            return message;
        }
        let here = |name: &str| {
            self.members.iter().any(|node| self.names.get(node).is_some_and(|own| own == name))
        };
        let departed: Vec<_> = message
            .root()
            .children()
            .filter(|value| value.attribute("attr_is_remote") != Some("1"))
            .filter(|value| value.attribute("attr_host").is_some_and(|name| !here(name)))
            .map(|value| value.id())
            .collect();
        for value in departed {
            message.remove(value);
        }
        message
    }

    /// Carries what manager and election want to each other and out.
    fn drain(&mut self, now: Now, from: Option<NodeId>, out: &mut Outputs) {
        loop {
            if let Some(output) = self.election.poll_output() {
                self.elected(now, from, output, out);
            } else if let Some(output) = self.manager.poll_output() {
                self.carry_out(now, output, out);
            } else {
                self.fill(out);
                self.request_rewrite(out);
                return self.save_snapshot_if_due(now);
            }
        }
    }

    fn elected(
        &mut self,
        now: Now,
        from: Option<NodeId>,
        output: election::Output,
        out: &mut Outputs,
    ) {
        let state = match output {
            election::Output::Broadcast(ballot) => {
                return out.all(
                    SubsystemId::Attributes,
                    AttributesPeer::Ballot(ElectionBallot::new(&ballot)),
                );
            }
            election::Output::Send { to, ballot } => {
                let ballot = AttributesPeer::Ballot(ElectionBallot::new(&ballot));
                return out.node(to.into(), SubsystemId::Attributes, ballot);
            }
            election::Output::Storm => {
                return log::warn!(
                    "attributes: election storm: unusually many writer elections in a short time"
                );
            }
            election::Output::Restart => {
                self.manager.handle(
                    now.elapsed,
                    Input::Election { state: ElectionState::Start, from: None },
                );
                let _ = self.election.handle(now.elapsed, now.cpu, election::Input::Start);
                ElectionState::InProgress
            }
            election::Output::Lost => ElectionState::Lost,
            election::Output::Won => ElectionState::Won,
        };
        let from = from.filter(|_| state == ElectionState::Lost).map(|node| self.name_of(node));
        self.manager.handle(now.elapsed, Input::Election { state, from });
        if state == ElectionState::Won {
            self.is_restored = false;
        }
    }

    fn carry_out(&mut self, now: Now, output: Output, out: &mut Outputs) {
        match output {
            Output::Broadcast(message) => {
                let message = message.to_document(&self.name).into();
                out.all(SubsystemId::Attributes, AttributesPeer::Message(message));
            }
            Output::Send { to, message } => {
                if let Some(node) = self.id_of(&to) {
                    let message = message.to_document(&self.name).into();
                    out.node(node, SubsystemId::Attributes, AttributesPeer::Message(message));
                }
            }
            Output::Answer { token, answer } => {
                if let Some((client, token)) = self.clients.remove(&token.0) {
                    out.reply(client, answered(token, answer));
                }
            }
            Output::Write(write) => self.write(write, out),
            Output::Erase { node } if self.is_restarting(&node) => {}
            Output::Erase { node } if self.is_restored && node == self.name => self.sweep(out),
            Output::Erase { node } => self.erase(node, BTreeSet::new(), out),
            // Restored values ask for a writer before the group is known.
            Output::Elect { .. } if !self.begun => {}
            Output::Elect { .. } => {
                let _ = self.election.handle(now.elapsed, now.cpu, election::Input::Start);
                let state = ElectionState::InProgress;
                self.manager.handle(now.elapsed, Input::Election { state, from: None });
            }
            Output::Reap { node } => {
                log::info!("attributes: removed node {node} from the peer cache")
            }
            Output::Alert(alerts) => {
                let written = |alert: AttributeAlert| WrittenValue {
                    node: alert.node,
                    node_id: alert.node_id,
                    name: alert.name,
                    value: alert.value,
                };
                let values = alerts.into_iter().map(written).collect();
                out.here(SubsystemId::Controller, AttributesAnswer::Written(values));
            }
        }
    }
}

fn refuse(out: &mut Outputs, to: Address, token: u64, reason: String) {
    log::warn!("attributes: rejected a request: {reason}");
    if token != 0 {
        out.reply(to, AttributesAnswer::Refused { token, reason });
    }
}

fn answered(token: u64, answer: Answer) -> AttributesAnswer {
    match answer {
        Answer::Accepted => AttributesAnswer::Accepted { token },
        Answer::TimedOut => AttributesAnswer::TimedOut { token },
        Answer::Values(values) => AttributesAnswer::Values {
            token,
            name: values.name,
            values: values
                .values
                .into_iter()
                .map(|(node, value)| AttributeValue { node, value })
                .collect(),
        },
    }
}

/// Tells what has changed so recently that the CIB may lack it.
fn answer_recent(
    now: Now,
    manager: &AttributeManager,
    client: Address,
    token: u64,
    out: &mut Outputs,
) {
    let mut recent: BTreeMap<&str, Vec<AttributeValue>> = BTreeMap::new();
    for (name, value) in manager.changed_since(now.elapsed.saturating_sub(WRITTEN_WITHIN)) {
        let value = AttributeValue { node: value.node.clone(), value: value.current.clone() };
        recent.entry(name).or_default().push(value);
    }
    for (name, values) in recent {
        let name = Some(name.to_owned());
        out.reply(client, AttributesAnswer::Values { token, name, values });
    }
    out.reply(client, AttributesAnswer::Accepted { token });
}

impl Subsystem for Attributes {
    fn id(&self) -> SubsystemId {
        SubsystemId::Attributes
    }

    fn start(&mut self, now: Now, out: &mut Outputs) {
        self.restore(now, false);
        self.drain(now, None, out);
    }

    fn handle(&mut self, now: Now, envelope: Envelope, out: &mut Outputs) {
        let sender = envelope.from.node;
        match envelope.body {
            Body::ToAttributes(ToAttributes::PeersExited(nodes)) => self.restarting.extend(nodes),
            Body::AttributesRequest(request) => self.request(now, envelope.from, request, out),
            Body::AttributesPeer(AttributesPeer::Ballot(ballot)) => {
                self.ballot(now, sender, &ballot)
            }
            Body::AttributesPeer(AttributesPeer::Message(message)) => {
                let from = self.name_of(sender);
                let message = self.without_the_departed(message.into_document());
                match Message::read(message.root()) {
                    Ok(message) => self.manager.handle(now.elapsed, Input::Peer { from, message }),
                    Err(error) => {
                        log::warn!("attributes: ignoring an invalid message from {from}: {error}")
                    }
                }
                self.restarting.remove(&sender);
                self.mark_snapshot_stale();
            }
            Body::GroupView(view) => self.view(now, view, out),
            Body::Membership(membership) => {
                for node in membership.configured {
                    let old = self.name_of(node.id);
                    if old != node.name && node.id != self.me {
                        self.manager.rename_member(&old, &node.name);
                    }
                    self.names.insert(node.id, node.name);
                }
                self.forget_departed(now, &membership.members);
            }
            Body::CibAnswer(answer) => self.written(now, answer.token, answer.result.err()),
            Body::Stop => {
                self.manager.handle(now.elapsed, Input::Shutdown);
                out.end(Ending::Done);
            }
            other => log::warn!("attributes: ignoring unexpected message {other:?}"),
        }
        self.drain(now, Some(sender), out);
    }

    fn handle_timeout(&mut self, now: Now, out: &mut Outputs) {
        if self.election.poll_timeout().is_some_and(|at| at <= now.elapsed) {
            let _ = self.election.handle(now.elapsed, now.cpu, election::Input::Timeout);
        }
        if self.manager.poll_timeout().is_some_and(|at| at <= now.elapsed) {
            self.manager.handle(now.elapsed, Input::Timeout);
            // A snapshot says which values are published.
            self.mark_snapshot_stale();
        }
        self.drain(now, None, out);
    }

    fn poll_timeout(&self) -> Option<Duration> {
        [self.election.poll_timeout(), self.manager.poll_timeout(), self.snapshot_due()]
            .into_iter()
            .flatten()
            .min()
    }
}
