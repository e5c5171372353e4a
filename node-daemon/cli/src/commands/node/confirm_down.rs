//! `node confirm-down`.

use std::collections::BTreeMap;
use std::time::Duration;

use cib_model::{Document, Element};
use cluster_admin::pipeline;
use cluster_admin::pipeline::goal::Goal;
use cluster_admin::pipeline::{Error, Events, Options, Outcome, Pipeline};
use cluster_client::control::{Claims, Code, Control, Holder, Order, RingReport, TenureState};
use policy_engine::status::{Node, NodeKind, NodeState};

/// Between requests to the quorum service.
const RETRY: Duration = Duration::from_secs(1);

/// Declares that nodes are powered off, which releases their claims, and waits until their resources are recovered. A
/// partition without quorum gets it, provided that all absent nodes are named.
pub fn confirm_down(
    names: &[String],
    control: &Control,
    options: &Options<'_>,
    events: Events<'_>,
) -> Result<Outcome, Error> {
    super::await_link_timeouts(control);
    pipeline::run(options, events, |pipeline| {
        let nodes: Vec<Node> =
            names.iter().map(|name| pipeline.node(name)).collect::<Result<_, _>>()?;
        let listed = Vec::from_iter(nodes.iter().map(|it| &*it.name)).join(", ");
        let reached = Outcome::Reached(format!("The cluster goes on without {listed}"));
        if checked_ring(pipeline, control, &nodes)?.quorate {
            let claims = control.claims()?;
            if nodes.iter().all(|node| is_fenced(node, &claims)) {
                return Ok(reached);
            }
        } else {
            pipeline.note(format!("this partition gets quorum without {listed}; do not start a node that cannot reach it"));
        }
        let forecast = pipeline.settle(without(pipeline.status.cib(), &nodes))?;
        pipeline.affects_unless_retried(forecast.changes.iter().map(|it| &*it.resource));
        if !pipeline.announce(&forecast, true)? {
            return Ok(Outcome::DryRun);
        }
        // Before quorum, so that the DC does not begin to fence the nodes, which could power them on.
        if !confirm(pipeline, control, &nodes)?.quorate {
            gain_quorum(pipeline, control, &nodes)?;
            // Only a confirmation with quorum always counts.
            confirm(pipeline, control, &nodes)?;
        }
        let goal = Goal::All(nodes.iter().map(|it| Goal::Clean(it.name.clone())).collect());
        pipeline.until(|now| {
            Ok(goal
                .unmet(now.status.typed())
                .map(|it| format!("the DC to record that {} is down", it.subject)))
        })?;
        pipeline.finish(&goal, &forecast)?;
        Ok(reached)
    })
}

fn is_fenced(node: &Node, claims: &Claims) -> bool {
    let is_released = |holder: &Holder| {
        holder.claims.is_empty() && holder.tenure.is_none_or(|(it, _)| it == TenureState::Fenced)
    };
    node.state == NodeState::Offline && claims.holder(&node.name).is_none_or(is_released)
}

fn confirm(
    pipeline: &mut Pipeline<'_>,
    control: &Control,
    nodes: &[Node],
) -> Result<RingReport, Error> {
    let ring = checked_ring(pipeline, control, nodes)?;
    for node in nodes {
        pipeline.cluster.confirm_fenced(&node.name)?;
        pipeline.has_changed = true;
    }
    Ok(ring)
}

fn gain_quorum(
    pipeline: &mut Pipeline<'_>,
    control: &Control,
    nodes: &[Node],
) -> Result<(), Error> {
    while let Some(votes) = checked_ring(pipeline, control, nodes)?.quorum.filter(|it| !it.quorate)
    {
        let only_waits = votes.flags.wait_for_all && votes.total >= votes.quorum;
        let order = if only_waits { Order::CancelWaiting } else { Order::Expected(votes.total) };
        if let Some(refused) = control.order(&order)?.refused.filter(|it| it.code != Code::TryAgain)
        {
            return Err(Error::Quorum(refused));
        } else if pipeline.time_left().is_zero() {
            break;
        }
        std::thread::sleep(RETRY);
    }
    pipeline.until(|now| Ok((!now.status.has_quorum()).then(|| "quorum".to_owned())))
}

/// Waits for a membership, and checks that the nodes may be confirmed in it.
fn checked_ring(
    pipeline: &mut Pipeline<'_>,
    control: &Control,
    nodes: &[Node],
) -> Result<RingReport, Error> {
    let mut ring = control.status()?;
    pipeline.until(|_| {
        ring = control.status()?;
        Ok(ring.ring.is_none().then(|| "a new membership".to_owned()))
    })?;
    let is_member = |id: u32| ring.ring.iter().any(|it| it.members.contains(&id));
    let id_of = |node: &Node| {
        let listed = ring.nodes.iter().find(|it| it.name.eq_ignore_ascii_case(&node.name));
        listed.map(|it| it.node).or(node.id.parse().ok()).filter(|_| node.kind == NodeKind::Cluster)
    };
    for node in nodes {
        let is_up = match id_of(node) {
            Some(id) if id == ring.node => return Err(Error::LocalNode(node.name.clone())),
            Some(id) => is_member(id) || ring.links.iter().any(|it| it.node == id && it.connected),
            None => pipeline.node(&node.name)?.state == NodeState::Online,
        };
        if is_up {
            return Err(Error::NotDown(node.name.clone()));
        }
    }
    if ring.quorate {
        return Ok(ring);
    }
    // Even a node that left cleanly may have started again since. Without a node list, only the CIB knows the nodes.
    let known =
        pipeline.status.typed().nodes().iter().filter_map(|it| Some((id_of(it)?, it.name.clone())));
    let mut absent =
        BTreeMap::from_iter(ring.nodes.iter().map(|it| (it.node, it.name.clone())).chain(known));
    absent.retain(|id, _| !is_member(*id) && nodes.iter().all(|it| id_of(it) != Some(*id)));
    if !absent.is_empty() {
        return Err(Error::Unconfirmed(absent.into_values().collect()));
    }
    // The expected votes always include those of the device.
    if ring
        .quorum
        .iter()
        .any(|votes| votes.device.iter().any(|it| !it.casts && it.votes >= votes.total))
    {
        return Err(Error::NeedsArbiter);
    }
    Ok(ring)
}

/// The CIB with quorum, after the DC has recorded these cluster nodes as fenced.
fn without(cib: &Document, nodes: &[Node]) -> Document {
    let mut after = cib.clone();
    after.set_attribute(after.root_id(), "have-quorum", "1");
    let Some(status) = cib.root().child("status") else { return after };
    for node in nodes.iter().filter(|it| it.kind == NodeKind::Cluster) {
        status
            .children()
            .filter(|it| it.xml_id() == Some(&node.id))
            .map(Element::id)
            .for_each(|old| after.remove(old));
        let state = after.append_element(status.id(), "node_state");
        let down =
            [("in_ccm", "false"), ("crmd", "offline"), ("join", "down"), ("expected", "down")];
        for (name, value) in [("id", &*node.id), ("uname", &node.name)].into_iter().chain(down) {
            after.set_attribute(state, name, value);
        }
    }
    after
}
