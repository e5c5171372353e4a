//! Events that happen to the cluster before it is scheduled.

use super::opspec::OperationSpec;
use super::working::{Agent, Recorded, Working, WorkingError};
use crate::cluster::Cluster;
use crate::cluster::history::digest;
use crate::model::notes::Notes;
use crate::report::modification::{Modification, NodeChange, TicketChange};
use crate::report::step::Step;
use cib_model::settings::ClusterOption;

/// Events to inject before scheduling. The fields are applied in declaration order, and each list in its own order.
#[derive(Debug, Clone, Default)]
pub struct Injections {
    /// Value for `have-quorum`.
    pub quorum: Option<String>,
    /// Value for the property `have-watchdog`.
    pub watchdog: Option<String>,
    /// Names of nodes that become members.
    pub node_up: Vec<String>,
    /// Names of nodes that shut down cleanly.
    pub node_down: Vec<String>,
    /// Names of nodes that fail and become unclean.
    pub node_fail: Vec<String>,
    /// Ids of tickets to be granted.
    pub ticket_grant: Vec<String>,
    /// Ids of tickets to be revoked.
    pub ticket_revoke: Vec<String>,
    /// Ids of tickets to be put in standby.
    pub ticket_standby: Vec<String>,
    /// Ids of tickets to be taken out of standby.
    pub ticket_activate: Vec<String>,
    /// Results of operations, as `RESOURCE_TASK_INTERVALMS@NODE=RC`.
    pub operations: Vec<String>,
}

impl Injections {
    /// Whether any event is requested. `quorum` alone does not count.
    pub fn any(&self) -> bool {
        self.watchdog.is_some()
            || [
                &self.node_up,
                &self.node_down,
                &self.node_fail,
                &self.ticket_grant,
                &self.ticket_revoke,
                &self.ticket_standby,
                &self.ticket_activate,
                &self.operations,
            ]
            .iter()
            .any(|list| !list.is_empty())
    }
}

/// The result of injecting events: the changes made to the CIB, and the events that were skipped.
#[derive(Debug, Default)]
pub(crate) struct Injected {
    /// Changes made, for the report.
    pub done: Vec<Modification>,
    /// Lines for the standard error stream about events that were skipped.
    pub skipped: Vec<String>,
}

/// Applies all injected events to the simulated CIB, except operation results.
pub fn apply(working: &mut Working, events: &Injections) -> Result<Injected, WorkingError> {
    let mut out = Injected::default();
    if let Some(quorum) = &events.quorum {
        out.done.push(Modification::Quorum(quorum.clone()));
        working.set_quorum(quorum);
    }
    if let Some(watchdog) = &events.watchdog {
        out.done.push(Modification::Watchdog(watchdog.clone()));
        working.set_property(ClusterOption::HaveWatchdog.name(), watchdog);
    }
    for (change, nodes) in [
        (NodeChange::Online, &events.node_up),
        (NodeChange::Offline, &events.node_down),
        (NodeChange::Failing, &events.node_fail),
    ] {
        for node in nodes {
            out.done.push(Modification::Node { node: node.clone(), change });
            let state = working.node_state(node, None)?;
            working.set_membership(state, membership(change));
            if change == NodeChange::Offline {
                working.forget_node(state);
            }
        }
    }
    for (change, tickets) in [
        (TicketChange::Grant, &events.ticket_grant),
        (TicketChange::Revoke, &events.ticket_revoke),
        (TicketChange::Standby, &events.ticket_standby),
        (TicketChange::Activate, &events.ticket_activate),
    ] {
        for ticket in tickets {
            out.done.push(Modification::Ticket { ticket: ticket.clone(), change });
            let (name, value) = ticket_state(change);
            working.set_ticket(ticket, name, value);
        }
    }
    Ok(out)
}

/// `in_ccm`, `crmd`, `join` and `expected` of a node that came or went.
fn membership(change: NodeChange) -> [&'static str; 4] {
    match change {
        NodeChange::Online => ["true", "online", "member", "member"],
        NodeChange::Offline => ["false", "offline", "down", "down"],
        NodeChange::Failing => ["false", "online", "member", "member"],
    }
}

/// The changed attribute of a ticket and its value.
fn ticket_state(change: TicketChange) -> (&'static str, &'static str) {
    match change {
        TicketChange::Grant => ("granted", "true"),
        TicketChange::Revoke => ("granted", "false"),
        TicketChange::Standby => ("standby", "true"),
        TicketChange::Activate => ("standby", "false"),
    }
}

/// Records injected operation results in the simulated CIB. `cluster` is the cluster as read before any event was
/// injected.
pub fn apply_operations(
    working: &mut Working,
    cluster: &Cluster<'_>,
    events: &Injections,
    out: &mut Injected,
) -> Result<(), WorkingError> {
    events.operations.iter().try_for_each(|spec| inject_operation(working, cluster, spec, out))
}

/// Records one result in the history.
fn inject_operation(
    working: &mut Working,
    cluster: &Cluster<'_>,
    text: &str,
    out: &mut Injected,
) -> Result<(), WorkingError> {
    out.done.push(Modification::Operation(text.to_owned()));
    let spec = match OperationSpec::parse(text) {
        Ok(spec) => spec,
        Err(error) => {
            out.skipped.push(error.to_string());
            return Ok(());
        }
    };
    let Some(r) = cluster.find_resource(&spec.resource) else {
        out.skipped.push(format!("Invalid resource name: {}", spec.resource));
        return Ok(());
    };
    let state = working.node_state(&spec.node, None)?;
    let infinity =
        spec.task == "stop" || (spec.task == "start" && cluster.options.start_failure_is_fatal);
    let (task, interval) = (spec.task.as_str(), spec.interval_ms);
    let counted = working.count_failure(state, &spec.resource, task, interval, spec.rc, infinity);
    let id = working.document().element(state).xml_id().unwrap_or_default().to_owned();
    out.done.extend(counted.into_iter().map(|(name, value)| {
        Modification::Wrote(Step::Attribute { name, value, node_id: id.clone() })
    }));
    let res = cluster.resource(r);
    // Without a digest the scheduler takes the operation for redefined, and clears its fail count.
    let node = cluster.find_node(None, Some(&spec.node)).filter(|_| working.is_live());
    let digested = node.map(|node| {
        digest::shown(cluster, r, node, (task, interval), None, &[], &mut Notes::default()).all.1
    });
    let interval_text = interval.to_string();
    let parameters: Option<Vec<(&str, &str)>> = digested.as_ref().map(|pairs| {
        let pairs = pairs.iter().map(|(name, value)| (name.as_str(), value.as_str()));
        pairs.chain([("CRM_meta_interval", interval_text.as_str())]).collect()
    });
    let agent = Agent { class: res.class, provider: res.provider, agent: res.agent };
    match working.history(state, &spec.resource, &spec.resource, Some(agent)) {
        Ok(history) => working.record(
            history,
            &Recorded {
                resource: &spec.resource,
                task,
                interval_ms: interval,
                rc: spec.rc,
                target_rc: 0,
                exit_reason: "Simulated action result",
                node: &spec.node,
                parameters: parameters.as_deref(),
            },
        ),
        Err(error) => out.skipped.push(error.to_string()),
    }
    working.commit();
    Ok(())
}
