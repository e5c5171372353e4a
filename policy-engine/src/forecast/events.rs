//! Events that a forecast can simulate.

use super::{Error, TicketChange};
use crate::cluster::input::generate;
use crate::cluster::{Cluster, presumed};
use crate::model::basis::{Condition, Topic};
use crate::model::ids::NodeId;
use crate::simulate::faults::{NOT_RUNNING, active_instance, fail_monitor, monitor_interval};
use crate::simulate::{self, Run, Working, read, unmatched_operations};
use cib_model::{DateTime, Document, Element};
use std::sync::Arc;

/// A cluster event to simulate in a forecast. Nodes are identified by name.
///
/// If cluster nodes join or leave and no [`Event::Quorum`] is given, quorum is recalculated.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub enum Event {
    /// A cluster node or remote node is lost, and stays down.
    NodeFails(String),
    /// A cluster node shuts down cleanly: it stops its resources and leaves.
    NodeLeaves(String),
    /// A configured cluster node becomes a member.
    NodeJoins(String),
    /// A node enters or leaves standby.
    Standby {
        /// The name of the node.
        node: String,
        /// `true` to enter standby, `false` to leave it.
        on: bool,
    },
    /// A node attribute changes.
    Attribute {
        /// The name of the node.
        node: String,
        /// The name of the node attribute.
        name: String,
        /// The new value; none to delete the attribute.
        value: Option<String>,
    },
    /// The state of a ticket changes.
    Ticket {
        /// The id of the ticket.
        ticket: String,
        /// The change to the ticket's state.
        change: TicketChange,
    },
    /// Quorum is gained or lost.
    Quorum(bool),
    /// The monitor of an active primitive finds it not running.
    ResourceFails {
        /// The id of the primitive.
        resource: String,
        /// The node on which the primitive is active.
        node: String,
    },
    /// A non-recurring operation fails whenever this forecast executes it.
    OperationFails {
        /// The id of a primitive.
        resource: String,
        /// The operation, such as `start`.
        action: String,
        /// The node on which the operation fails.
        node: String,
        /// The agent's exit code.
        exit_code: i32,
    },
    /// The configuration is replaced by that of this CIB.
    Configuration(Arc<Document>),
    /// An event in the form of `crm_simulate`, such as an operation result with any exit code.
    Injected(simulate::Event),
}

pub(super) fn apply(run: &mut Run, now: DateTime, event: &Event) -> Result<(), Error> {
    let is_member = |name: &str| {
        presumed::members(run.working.document()).any(|n| n.attribute("uname") == Some(name))
    };
    // Reading the cluster is a good part of the time of a scenario, and these do without.
    let plain = match event {
        Event::NodeFails(node) if is_member(node) => simulate::Event::NodeFails(node.clone()),
        Event::NodeJoins(node) if is_member(node) => simulate::Event::NodeUp(node.clone()),
        Event::Injected(event) => event.clone(),
        Event::Quorum(quorum) => simulate::Event::Quorum(*quorum),
        Event::Ticket { ticket, change } => {
            simulate::Event::Ticket { ticket: ticket.clone(), change: *change }
        }
        Event::Configuration(cib) => {
            run.working.replace_configuration(cib);
            return Ok(());
        }
        _ => {
            let cib = run.working.snapshot();
            let generated = generate(&cib);
            return apply_in(run, &read(&cib, &generated, now), event);
        }
    };
    Ok(run.inject(&[plain])?)
}

fn apply_in(run: &mut Run, cluster: &Cluster<'_>, event: &Event) -> Result<(), Error> {
    let refuse = |cause: String| Err(Error::Inapplicable(cause));
    let find = |name: &str| {
        let node = cluster.find_node(None, Some(name));
        node.ok_or_else(|| Error::Inapplicable(cluster.no_such_node(name)))
    };
    match event {
        Event::NodeFails(name) => match cluster.node(find(name)?).connection {
            Some(_) => Ok(run.inject(&[simulate::Event::NodeFails(name.clone())])?),
            None => refuse(cluster.no_such_node(name)),
        },
        Event::NodeLeaves(name) if !cluster.node(find(name)?).is_pacemaker_remote() => {
            let since = cluster.now_epoch().max(1).to_string();
            set_attribute(&mut run.working, cluster, find(name)?, "shutdown", Some(&since))
        }
        Event::NodeLeaves(name) | Event::NodeJoins(name) => {
            find(name)?;
            refuse(format!("{name} is not a cluster node"))
        }
        Event::Standby { node, on } => {
            set_attribute(&mut run.working, cluster, find(node)?, "standby", on.then_some("on"))
        }
        Event::Attribute { node, name, value } => {
            set_attribute(&mut run.working, cluster, find(node)?, name, value.as_deref())
        }
        Event::ResourceFails { resource, node } => {
            let node = find(node)?;
            match (active_instance(cluster, resource, node), cluster.resource_named(resource)) {
                (Some(instance), _) => {
                    if monitor_interval(cluster, instance) == 0 {
                        let text = format!("the cluster learns of the failure of {resource}");
                        let remedy = format!("give {resource} a monitor for its role");
                        run.membership.basis.add(Condition::missing(Topic::Agent, text, remedy));
                    }
                    Ok(fail_monitor(run, cluster, instance, node, NOT_RUNNING)?)
                }
                (None, None) => refuse(cluster.no_such_resource(resource)),
                (None, Some(_)) => refuse(format!(
                    "{resource} is not a primitive that is active on {}",
                    cluster.node(node).name
                )),
            }
        }
        Event::OperationFails { resource, action, node, exit_code } => {
            let spec = [format!("{resource}_{action}_0@{node}={exit_code}")];
            match unmatched_operations(cluster.document, cluster.now, &spec).pop() {
                Some(cause) => refuse(cause),
                None => Ok(run.inject(&spec.map(simulate::Event::Fails))?),
            }
        }
        Event::Quorum(_) | Event::Ticket { .. } | Event::Configuration(_) | Event::Injected(_) => {
            Ok(())
        }
    }
}

/// Replaces the permanent and the transient value.
fn set_attribute(
    working: &mut Working,
    cluster: &Cluster<'_>,
    node: NodeId,
    name: &str,
    value: Option<&str>,
) -> Result<(), Error> {
    let node = cluster.node(node);
    let is_named = |pair: Element<'_>| {
        pair.attribute("name") == Some(name)
            && pair.parent().is_some_and(|block| block.name() == "instance_attributes")
    };
    let nodes = cluster.document.root().child("configuration").and_then(|c| c.child("nodes"));
    let mut nodes = nodes.into_iter().flat_map(Element::children);
    if let Some(configured) = nodes.find(|element| element.xml_id() == Some(&node.id)) {
        working.remove_below(configured.id(), is_named);
    }
    let state = working.node_state(&node.name, Some(&node.id))?;
    working.remove_below(state, is_named);
    if let Some(value) = value {
        working.set_transient(state, name, value);
    }
    working.commit();
    Ok(())
}
