//! Client requests to the controller.

use std::collections::BTreeMap;
use std::time::Duration;

use cib_model::Document;
use cluster_messages::{
    Address, CibOperation, CibUpdate, ControllerAnswer, ControllerPeer, ControllerRequest,
    ExecutorPlace, NodeId, PeerListing, Scope, SharedDocument, SubsystemId,
};

use crate::context::Context;
use crate::resources::Resources;
use crate::state::State;
use crate::status::delete_all;

/// Requests passed on to other nodes, with the client, its token and the node that was asked.
#[derive(Debug, Default)]
pub(super) struct Clients {
    passed_on: BTreeMap<u64, (Address, u64, NodeId)>,
    last: u64,
    pub refresh: Refresh,
}

/// Limits the writes of `last-lrm-refresh`: each is a new version of the configuration, and a cleanup
/// sends one request per resource.
#[derive(Debug, Default)]
pub(super) struct Refresh {
    next_allowed: Duration,
    is_owed: bool,
}

impl Refresh {
    const PAUSE: Duration = Duration::from_millis(500);

    fn request(&mut self, cx: &mut Context) {
        self.is_owed = true;
        self.write_if_due(cx);
    }

    pub fn poll_timeout(&self) -> Option<Duration> {
        self.is_owed.then_some(self.next_allowed)
    }

    pub fn write_if_due(&mut self, cx: &mut Context) {
        if self.poll_timeout().is_some_and(|due| due <= cx.now.elapsed) {
            *self = Refresh { next_allowed: cx.now.elapsed + Refresh::PAUSE, is_owed: false };
            note_refresh(cx);
        }
    }
}

/// Most requests passed on and not answered; the oldest are forgotten.
const MAX_PASSED_ON: usize = 10_000;
const NO_CONTROLLER: &str = "the controller of that node is not running";

impl Clients {
    pub fn request(
        &mut self,
        cx: &mut Context,
        resources: &mut Resources,
        state: State,
        from: Address,
        request: ControllerRequest,
    ) {
        match request {
            ControllerRequest::Ping { token, node } => self.ping(cx, state, from, token, node),
            ControllerRequest::NodeInfo { token, id, name } => {
                let node = match (id, name) {
                    (Some(id), _) => listing(cx, id),
                    (None, Some(name)) => match cx.peers.by_name(&name) {
                        Some(node) => listing(cx, node),
                        None => remote_listing(cx, &name),
                    },
                    (None, None) => listing(cx, cx.me),
                };
                // The last known state: while a membership forms, quorum is not lost.
                let quorate = cx.membership.as_ref().is_some_and(|membership| membership.quorate);
                cx.out.reply(from, ControllerAnswer::Node { token, node, quorate });
            }
            ControllerRequest::ListNodes { token } => {
                let nodes = cx.peers.iter().filter_map(|(node, _)| listing(cx, node)).collect();
                cx.out.reply(from, ControllerAnswer::Nodes { token, nodes });
            }
            ControllerRequest::CleanUp { token, node, resource, .. }
                if cx.options.shutdown_lock && is_offline(cx, &node) =>
            {
                // Only a locked resource is known to be stopped, so any other history stays.
                cx.change_history(delete_all(format!(
                    "/cib/status/node_state[@uname='{node}']//lrm_resource[@id='{resource}'][@shutdown-lock!='0']"
                )));
                self.refresh.request(cx);
                done(cx, from, token, Ok(()));
            }
            ControllerRequest::CleanUp { token, ref node, ref resource, .. } => {
                if pass_on(cx, &from, token, node, &request) {
                    return;
                }
                resources.definitions.cleaned_up(cx, &cx.place_of(node), resource);
                resources.delete_resource(cx, &cx.place_of(node), resource);
                resources.list_unstopped(cx);
                self.refresh.request(cx);
                done(cx, from, token, Ok(()));
            }
            ControllerRequest::Fail { token, ref node, ref resource, ref agent } => {
                if pass_on(cx, &from, token, node, &request) {
                    return;
                }
                let result = match agent {
                    Some(agent) => {
                        let (place, reason) = (cx.place_of(node), "Simulated failure");
                        resources.fail_resource(cx, &place, resource, agent.clone(), reason);
                        Ok(())
                    }
                    None => Err("the resource's agent is needed".to_owned()),
                };
                done(cx, from, token, result);
            }
            ControllerRequest::Reprobe { token, ref node } => match node {
                Some(node) if pass_on(cx, &from, token, node, &request) => {}
                Some(node) => {
                    resources.delete_all_resources(cx, &cx.place_of(node));
                    self.refresh.request(cx);
                    done(cx, from, token, Ok(()));
                }
                None => {
                    reprobe_everywhere(cx, resources);
                    self.refresh.request(cx);
                    done(cx, from, token, Ok(()));
                }
            },
            ControllerRequest::ForgetNode { id, name } => {
                cx.tell_all(ControllerPeer::Forget { id, name });
            }
            // It changes the role, which the controller does itself.
            ControllerRequest::Shutdown => {}
        }
    }

    /// Tells the state of a node's controller. As in Pacemaker, there is no answer for a node outside the ring.
    fn ping(
        &mut self,
        cx: &mut Context,
        state: State,
        from: Address,
        token: u64,
        node: Option<String>,
    ) {
        let here = node.as_ref().is_none_or(|node| node.eq_ignore_ascii_case(&cx.name));
        if here || from.subsystem == SubsystemId::Controller {
            let state = state.name().to_owned();
            let dc = cx.dc.map(|node| cx.peers.name(node).to_owned());
            let node = cx.name.clone();
            return cx.out.reply(from, ControllerAnswer::State { token, node, state, dc });
        }
        let asked = node.as_deref().and_then(|node| cx.peers.by_name(node));
        if let Some(asked) = asked.filter(|asked| cx.peers.is_active(*asked)) {
            while self.passed_on.len() >= MAX_PASSED_ON {
                self.passed_on.pop_first();
            }
            self.last += 1;
            let number = self.last;
            self.passed_on.insert(number, (from, token, asked));
            let request = ControllerRequest::Ping { token: number, node };
            cx.tell_node(asked, ControllerPeer::Request(Box::new(request)));
        } else if asked.and_then(|asked| cx.peers.get(asked)).is_some_and(|peer| peer.member) {
            done(cx, from, token, Err(NO_CONTROLLER.to_owned()));
        }
    }

    /// Fails the client requests that were forwarded to controllers that have since left.
    pub fn controllers_left(&mut self, cx: &mut Context, left: &[NodeId]) {
        self.passed_on.retain(|_, (from, token, asked)| {
            let is_lost = left.contains(asked);
            if is_lost {
                done(cx, *from, *token, Err(NO_CONTROLLER.to_owned()));
            }
            !is_lost
        });
    }

    /// Handles another controller's answer to a client request that was forwarded to it.
    pub fn answered_elsewhere(&mut self, cx: &mut Context, answer: ControllerAnswer) {
        let ControllerAnswer::State { token, node, state, dc } = answer else { return };
        if let Some((from, token, _)) = self.passed_on.remove(&token) {
            cx.out.reply(from, ControllerAnswer::State { token, node, state, dc });
        }
    }
}

fn listing(cx: &Context, node: NodeId) -> Option<PeerListing> {
    let peer = cx.peers.get(node)?;
    Some(PeerListing {
        id: node.to_string(),
        name: peer.name.clone(),
        member: peer.member,
        online: peer.online,
        is_remote: false,
    })
}

fn remote_listing(cx: &Context, name: &str) -> Option<PeerListing> {
    let member = cx.remotes.is_up(name)?;
    let name = name.to_owned();
    Some(PeerListing { id: name.clone(), name, member, online: false, is_remote: true })
}

/// The cluster node whose controller acts for a cluster node or remote node.
pub fn host_of(cx: &Context, node: &str) -> Option<NodeId> {
    cx.peers.by_name(node).or_else(|| cx.remotes.host(node))
}

fn is_offline(cx: &Context, node: &str) -> bool {
    host_of(cx, node).is_none_or(|host| host != cx.me && !cx.peers.is_active(host))
}

/// Sends a request on to the node it is for. False if it is for this one.
fn pass_on(
    cx: &mut Context,
    from: &Address,
    token: u64,
    node: &str,
    request: &ControllerRequest,
) -> bool {
    if node.eq_ignore_ascii_case(&cx.name) || from.subsystem == SubsystemId::Controller {
        return false;
    }
    let host = host_of(cx, node);
    if host == Some(cx.me) {
        return false;
    }
    match host.filter(|host| cx.peers.is_active(*host)) {
        None => done(cx, *from, token, Err(format!("node {node} is not there"))),
        Some(node) => {
            // The executing node does not answer across the ring: what it did shows in the CIB.
            cx.tell_node(node, ControllerPeer::Request(Box::new(request.clone())));
            done(cx, *from, token, Ok(()));
        }
    }
    true
}

fn reprobe_everywhere(cx: &mut Context, resources: &mut Resources) {
    for node in cx.peers.active() {
        let name = cx.peers.name(node).to_owned();
        let request = ControllerRequest::Reprobe { token: 0, node: Some(name) };
        if node == cx.me {
            resources.delete_all_resources(cx, &ExecutorPlace::Here);
        } else {
            cx.tell_node(node, ControllerPeer::Request(Box::new(request)));
        }
    }
    let connected = cx.remotes.connected().map(|(name, host)| (name.to_owned(), host));
    for (name, host) in connected.collect::<Vec<_>>() {
        let request = ControllerRequest::Reprobe { token: 0, node: Some(name) };
        cx.tell_node(host, ControllerPeer::Request(Box::new(request)));
    }
}

/// Makes the DC run the scheduler, which the removal of a history does not always do.
fn note_refresh(cx: &mut Context) {
    let set = cx.options.set.clone().unwrap_or_else(|| "cib-bootstrap-options".to_owned());
    let known = cx.options.written.iter().find(|(_, name, _)| name == "last-lrm-refresh");
    let id = known.map_or_else(|| format!("{set}-last-lrm-refresh"), |(id, _, _)| id.clone());
    let epoch = cx.now.epoch();
    let written = |scope, epoch: i64, create| {
        let mut content = Document::new("cluster_property_set");
        let root = content.root_id();
        content.set_attribute(root, "id", &set);
        let pair = content.append_element(root, "nvpair");
        let epoch = epoch.to_string();
        for (key, value) in [("id", id.as_str()), ("name", "last-lrm-refresh"), ("value", &epoch)] {
            content.set_attribute(pair, key, value);
        }
        CibUpdate::Modify { scope, content: SharedDocument::new(content), create, scores: false }
    };
    // Writing the same second again would be no change, so that value is first set back. The CIB
    // manager makes the comparison, because another node may have just written it.
    let expression =
        format!("/cib/configuration/crm_config/*[nvpair[@id='{id}'][@value='{epoch}']]");
    let set_back = written(Scope::XPath { expression, multiple: false }, epoch - 1, false);
    for update in [set_back, written(Scope::Section("crm_config".to_owned()), epoch, true)] {
        cx.cib(CibOperation::Update { update, dry_run: false }, None);
    }
}

/// Removes a node that has left the cluster from the peer cache.
pub fn forget_node(cx: &mut Context, id: Option<NodeId>, name: Option<&str>) {
    let node = id.or_else(|| name.and_then(|name| cx.peers.by_name(name)));
    if let Some(node) = node {
        let name = cx.peers.name(node).to_owned();
        cx.fence_failures.remove(&name);
        if cx.peers.get(node).is_some_and(|peer| !peer.member) {
            cx.purge(node);
        }
        cx.peers.forget(node);
    }
}

fn done(cx: &mut Context, to: Address, token: u64, result: Result<(), String>) {
    if token != 0 && to.subsystem != SubsystemId::Controller {
        cx.out.reply(to, ControllerAnswer::Done { token, result });
    }
}
