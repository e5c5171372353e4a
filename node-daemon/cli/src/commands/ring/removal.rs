//! `ring remove-node`. Each step leaves a safe cluster, and running the command again does the remaining ones:
//!
//! 1. The node's `corosync.conf` is renamed, and the node shuts down cleanly, which moves its resources.
//! 2. The remaining nodes drop it from their node list, all or none.
//! 3. It is removed from the controllers' peer caches and from the CIB.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::time::{Duration, Instant};

use cib_model::operation::Operation;
use cluster_admin::calls;
use cluster_admin::calls::CallError;
use cluster_admin::calls::ring_files::Retire;
use cluster_client::attributes::{self, Attributes};
use cluster_client::cib::Cib;
use cluster_client::control::{Claims, Control};
use cluster_client::controller::{Controller, Request};
use cluster_client::{ClientError, Cluster, NodeState, Place, Status, edit};
use cluster_configuration::edit::{Edit, Node};
use cluster_configuration::program;
use cluster_policy::{Affected, ChangeKind, Facts, Impact, Simulation};
use policy_engine::forecast::{self, End, Forecast};

use super::{CALL_TIMEOUT, Cause, Error, Outcome, Ring, refused};

/// As long as the units allow a node to stop.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(30 * 60);
/// For the running transition, or for the DC to record a departure.
const IDLE_TIMEOUT: Duration = Duration::from_secs(120);
const POLL: Duration = Duration::from_millis(100);

#[derive(Debug)]
pub struct Options {
    pub state: PathBuf,
    pub place: Place,
    /// Names or ids.
    pub nodes: Vec<String>,
    /// Accepts the risks of [`Cause::NeedsForce`].
    pub force: bool,
    pub dry_run: bool,
}

#[derive(Debug)]
pub enum Event {
    /// The cluster has no node of this name or id.
    Unknown(String),
    ShuttingDown(String),
    Changed(Outcome),
    /// The node keeps its `corosync.conf`.
    WasOffline(String),
    /// The removed nodes know the ring's key.
    HasKey,
    /// The removed nodes know the quorum device's certificate.
    HasCertificate,
    RemovedFromCib(String),
    /// Constraints, fencing levels and fence devices are the administrator's to change.
    StillNamed {
        node: String,
        ids: Vec<String>,
    },
}

/// Returns whether the cluster had any of the nodes.
pub fn remove(options: &Options, report: &mut dyn FnMut(Event)) -> Result<bool, Error> {
    let ring = Ring::open(&options.state)?;
    let cluster = Cluster::at(options.place.clone()).with_name("ring");
    let status = quorate_status(&ring, &cluster)?;
    let (nodes, mut names) = resolve(&ring, &status, &options.nodes)?;
    names.extend(nodes.iter().map(|node| node.name.clone()));
    for label in &options.nodes {
        if ring.node(label).is_err() && status.node(label).is_none() {
            report(Event::Unknown(label.clone()));
        }
    }
    let is_found = !names.is_empty();
    for name in &names {
        check_clean(
            &status,
            name,
            nodes.iter().any(|it| it.name == *name && ring.is_member(it.id)),
        )?;
    }
    if !nodes.is_empty() {
        remove_from_ring(ring, &cluster, &nodes, options, report)?;
    }
    for node in names {
        if !options.dry_run {
            remove_from_cib(&options.place, &node).map_err(|it| Error::Unfinished(it.into()))?;
            report(Event::RemovedFromCib(node.clone()));
        }
        let ids = references(&status, &node);
        if !ids.is_empty() {
            report(Event::StillNamed { node, ids });
        }
    }
    Ok(is_found)
}

pub(crate) fn quorate_status(ring: &Ring, cluster: &Cluster) -> Result<Status, Cause> {
    let status = cluster.status()?;
    status.node(&ring.name(ring.report.node)).ok_or(Cause::OtherCluster)?;
    ring.report.quorate.then_some(status).ok_or(Cause::NoQuorum)
}

/// Asks all controllers to remove a node from their peer caches.
pub fn purge_peer_caches(controller: &mut Controller, name: &str) -> Result<(), ClientError> {
    let request = Request { attributes: &[("uname", name)], system: "crmd", ..Request::default() };
    controller.tell("rm_node_cache", &request)
}

/// Deletes a node's transient attributes.
pub fn purge_attributes(place: &Place, name: &str) -> Result<(), ClientError> {
    let fields =
        [("src", Some("crm_node")), ("task", Some("peer-remove")), ("attr_host", Some(name))];
    Attributes::connect(place)?.ask(&attributes::request(fields)).map(drop)
}

/// The edits that delete a node from the CIB.
pub fn deletions(name: &str) -> [edit::Edit; 2] {
    [("nodes", "node"), ("status", "node_state")].map(|(section, element)| {
        let data = cluster_client::fencer::element(element, &[("uname", name)]);
        edit::Edit::new(Operation::Delete, section, data)
    })
}

fn remove_from_cib(place: &Place, name: &str) -> Result<(), cluster_client::Error> {
    // After each join, the DC writes the nodes of its peer cache to the CIB.
    let mut controller = Controller::connect(place, "crm_node")?;
    purge_peer_caches(&mut controller, name)?;
    // Once the controller answers, it has sent the purge, which the ring then orders before the deletions.
    controller.dc()?;
    purge_attributes(place, name)?;
    let mut cib = Cib::connect(place, "crm_node")?;
    Ok(deletions(name).into_iter().try_for_each(|edit| cib.apply(&[edit]))?)
}

/// The nodes that are in the ring's configuration, and the names of those that only the CIB still has.
fn resolve(
    ring: &Ring,
    status: &Status,
    labels: &[String],
) -> Result<(Vec<Node>, BTreeSet<String>), Error> {
    let (mut nodes, mut left_over) = (Vec::<Node>::new(), BTreeSet::new());
    for label in labels {
        let known = ring.report.nodes.iter().find(|node| node.name.eq_ignore_ascii_case(label));

        let in_cib = status.node(label).filter(|node| !node.remote && known.is_none());
        match (ring.node(label), in_cib) {
            (Ok(node), _) if nodes.iter().any(|other| other.id == node.id) => {}
            (Ok(mut node), _) => {
                let recorded = status.nodes().iter().find(|it| it.id == node.id.to_string());
                node.name = recorded.map_or_else(|| ring.name(node.id), |it| it.name.clone());
                nodes.push(node);
            }
            (Err(_), Some(node)) => drop(left_over.insert(node.name.clone())),
            (Err(_), None) if status.node(label).is_none() => {}
            (Err(error), None) => return Err(refused(error)),
        }
    }
    Ok((nodes, left_over))
}

fn remove_from_ring(
    ring: Ring,
    cluster: &Cluster,
    nodes: &[Node],
    &Options { force, dry_run, .. }: &Options,
    report: &mut dyn FnMut(Event),
) -> Result<(), Error> {
    let (online, offline): (Vec<Node>, Vec<Node>) =
        nodes.iter().cloned().partition(|node| ring.is_member(node.id));
    let before = ring.file.clone();
    let edit = Edit::RemoveNodes(nodes.iter().map(|node| node.id.to_string()).collect());
    let staged = ring.stage(&edit.into())?;
    let trial = staged.check()?;
    check_quorum(&staged.ring, &online)?;
    let mut risks = lost_resources(cluster, &online)?;
    if !offline.is_empty() && before.could_have_quorum(&offline) {
        let names = offline.iter().map(|node| node.name.as_str()).collect::<Vec<_>>().join(", ");
        risks.push(format!(
            "{names} could have quorum with the old corosync.conf, run resources and fence this node; \
             make sure that the file is gone there, or that the host never starts again"
        ));
    }
    for node in &offline {
        let risk = |resource| Cause::Claimed { resource, node: node.name.clone() }.to_string();
        risks.extend(claims(&staged.ring, node)?.into_iter().map(risk));
    }
    if !force && !risks.is_empty() {
        return Err(Cause::NeedsForce(risks).into());
    }
    if dry_run {
        report(Event::Changed(Outcome::new(&before, trial, true)));
        return Ok(());
    }
    for node in &online {
        report(Event::ShuttingDown(node.name.clone()));
        shut_down(&staged.ring, cluster, node).map_err(Error::Unfinished)?;
    }
    for node in nodes {
        release_claims(&staged.ring, node, force).map_err(Error::Unfinished)?;
    }
    let applied = staged.commit().map_err(|error| match error {
        Error::Refused(cause) if !online.is_empty() => Error::Unfinished(cause),
        other => other,
    })?;
    report(Event::Changed(Outcome::new(&before, applied, false)));
    offline.into_iter().for_each(|node| report(Event::WasOffline(node.name)));
    report(Event::HasKey);
    if before.has_device() {
        report(Event::HasCertificate);
    }
    Ok(())
}

/// Once a host is gone from the configuration, nothing fences it or stops its resources.
pub(crate) fn check_clean(status: &Status, name: &str, is_member: bool) -> Result<(), Cause> {
    let state = status.node(name).map_or(NodeState::Offline, |node| node.state);
    if state == NodeState::Unclean || (state != NodeState::Offline && !is_member) {
        return Err(Cause::Unclean(name.to_owned()));
    }
    let mut here = status.resources().iter().filter(|it| it.nodes.iter().any(|node| node == name));
    match here.find(|resource| !resource.managed || resource.blocked || !is_member) {
        Some(it) => Err(Cause::Unmanaged { resource: it.id.clone(), node: name.to_owned() }),
        None => Ok(()),
    }
}

/// The remaining members must keep quorum by the old configuration, from the shutdown until the change.
fn check_quorum(ring: &Ring, leaving: &[Node]) -> Result<(), Error> {
    let Some(votes) = &ring.report.quorum else { return Ok(()) };
    let is_leaving = |id: u32| leaving.iter().any(|node| node.id == id);
    let lost = votes.nodes.iter().filter(|node| is_leaving(node.id.get()));
    let lost: u32 = lost.map(|node| node.votes).sum();
    let left = votes.total.saturating_sub(lost);
    if leaving.is_empty() || left >= votes.quorum {
        return Ok(());
    }
    let advice = match (&votes.device, leaving) {
        (_, [_, _, ..]) => "remove one node at a time".to_owned(),
        (Some(_), _) => "repair or remove the quorum device first".to_owned(),
        (None, _) => format!(
            "first give this node the majority with `{} ring votes {} {}`",
            program::name(),
            ring.name(ring.report.node),
            lost.saturating_add(1)
        ),
    };
    Err(Cause::LosesQuorum { left, needed: votes.quorum, advice }.into())
}

/// The resources that the shutdowns would leave without any instance, or without a promoted one.
fn lost_resources(cluster: &Cluster, leaving: &[Node]) -> Result<Vec<String>, Error> {
    if leaving.is_empty() {
        return Ok(Vec::new());
    }
    let status = cluster.wait_idle(IDLE_TIMEOUT).map_err(refused)?;
    let mut cib = status.cib().clone();
    cib_model::schema::upgrade(&mut cib).map_err(|error| Cause::Forecast(error.into()))?;
    let is_online = |node: &&Node| status.node(&node.name).is_some_and(|node| node.is_online());
    let leaves =
        leaving.iter().filter(is_online).map(|node| forecast::Event::NodeLeaves(node.name.clone()));
    let mut events: Vec<_> = leaves.collect();
    // The votes have been checked, and the forecast knows neither two_node nor the device.
    events.push(forecast::Event::Quorum(true));
    let cluster = Simulation::new(cib, cluster_client::now(), Facts::default());
    let prediction = cluster.inject(&events).map_err(|error| Cause::Forecast(error.into()))?;
    // Even an accepted loss is named, because this one is for good.
    let down = prediction.affected().iter().filter(|service| service.impact == Impact::Down);
    let describe =
        |Affected { resource, .. }: &Affected| match prediction.nodes_of(resource).is_empty() {
            true => format!("{resource} would not run anywhere"),
            false => format!("{resource} would not be promoted anywhere"),
        };
    // A fence device, and one instance of a unique clone, are no services of their own.
    let Forecast { before, after, end, .. } = prediction.forecast();
    let stopped = before
        .running
        .keys()
        .filter(|id| !before.nodes_of(id).is_empty() && after.nodes_of(id).is_empty());
    let mut lost = BTreeSet::from_iter(down.map(describe));
    lost.extend(stopped.map(|id| format!("{id} would not run anywhere")));
    let is_stable = match end {
        // What cannot start is either down already, or named above.
        End::Blocked { changes } => {
            !changes.is_empty() && changes.iter().all(|change| change.kind == ChangeKind::Start)
        }
        end => *end == End::Stable,
    };
    Ok(lost
        .into_iter()
        .chain((!is_stable).then(|| format!("the cluster would be {end}")))
        .collect())
}

fn shut_down(ring: &Ring, cluster: &Cluster, Node { id, name, .. }: &Node) -> Result<(), Cause> {
    let control = Control::at(&ring.state);
    let has_answered = match calls::ask(&ring.state, &ring.name(*id), &Retire, CALL_TIMEOUT) {
        Ok(()) => true,
        // Either the shutdown has overtaken the answer, or the node has failed.
        Err(CallError::NotAMember) => false,
        Err(error) => return Err(Cause::Nodes(vec![(name.clone(), error)])),
    };
    let deadline = Instant::now() + SHUTDOWN_TIMEOUT;
    loop {
        let report = control.status()?;
        if report.ring.is_some_and(|ring| !ring.members.contains(id)) {
            break;
        }
        if Instant::now() > deadline {
            return Err(Cause::NotStopped(name.clone()));
        }
        std::thread::sleep(POLL);
    }
    if !has_answered
        && !control.claims()?.holder(&ring.name(*id)).is_some_and(|it| it.has_shut_down())
    {
        return Err(Cause::Lost(name.clone()));
    }
    let clean = cluster.wait_until(IDLE_TIMEOUT, |status| check_clean(status, name, false).is_ok());
    clean.map(drop).map_err(|_| Cause::NotStopped(name.clone()))
}

/// Claims are released by the node's name, so this cannot wait until the node is gone.
fn release_claims(ring: &Ring, node: &Node, force: bool) -> Result<(), Cause> {
    let name = ring.name(node.id);
    for resource in claims(ring, node)? {
        let is_held = |claims: Claims| claims.holder(&name).is_some_and(|it| it.holds(&resource));
        if !force || is_held(Control::at(&ring.state).revoke(&name, &resource)?) {
            return Err(Cause::Claimed { resource, node: name });
        }
    }
    Ok(())
}

/// The resources that a node has claimed.
pub(crate) fn claims(ring: &Ring, node: &Node) -> Result<BTreeSet<String>, Cause> {
    let claims = Control::at(&ring.state).claims()?;
    let held = claims.holder(&ring.name(node.id)).into_iter().flat_map(|it| &it.claims);
    Ok(held.map(|claim| claim.resource.clone()).collect())
}

/// The ids of the CIB elements that name a node.
fn references(status: &Status, name: &str) -> Vec<String> {
    let configuration = status.cib().root().child("configuration");
    let elements = configuration.into_iter().flat_map(|section| section.descendants());
    let is_named = |text: &str| text.split([' ', ',', ';', ':']).any(|word| word == name);
    let naming = elements.filter(|element| {
        ["node", "target", "value"].iter().filter_map(|key| element.attribute(key)).any(is_named)
    });
    naming.filter_map(|element| element.xml_id().map(str::to_owned)).collect()
}
