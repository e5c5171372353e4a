//! The status of a cluster for monitors such as `crm_mon`, as data from which text, XML and JSON
//! are made.
//!
//! ```
//! use cib_model::{DateTime, Document};
//! use policy_engine::report::monitor::monitor;
//! use policy_engine::report::status::Display;
//!
//! let cib = Document::parse(r#"<cib validate-with="pacemaker-4.0" have-quorum="1" dc-uuid="1">
//!   <configuration><crm_config/><nodes><node id="1" uname="alpha"/></nodes><resources/><constraints/>
//!   </configuration>
//!   <status><node_state id="1" uname="alpha" in_ccm="true" crmd="online" join="member" expected="member"/></status>
//! </cib>"#)?;
//! let seen = monitor(&cib, DateTime::from_epoch(1_790_000_000, 0), &Display::monitor());
//! assert_eq!(seen.facts.dc.unwrap().name, "alpha");
//! assert!(seen.snapshot.nodes[0].online);
//! # Ok::<(), cib_model::ParseError>(())
//! ```

use super::selection::{Filter, Selection};
use super::snapshot::Snapshot;
use super::status::{self, Display};
use super::text::Entry;
use crate::cluster::node::NodeKind;
pub use crate::cluster::options::NoQuorumPolicy;
use crate::cluster::situation::Situation;
use crate::cluster::{Cluster, Switches};
use crate::model::notes::Message;
use crate::model::role::Role;
use crate::status::Status;
use cib_model::{DateTime, Document, Score};
use serde::Serialize;

/// The cluster status that a monitoring tool such as `crm_mon` displays.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct Monitored {
    /// Options and counts that concern the whole cluster.
    pub facts: Facts,
    /// Sections of the listing, in order, separated by empty lines.
    pub sections: Vec<Entry>,
    /// The status of nodes and resources.
    pub snapshot: Snapshot,
    /// Attributes, operations, failures, tickets and bans.
    pub details: Details,
    /// One line per primitive.
    pub lines: Vec<PrimitiveLine>,
    /// Configuration errors and warnings, in order.
    pub messages: Vec<Message>,
}

/// The one-line status of a primitive.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct PrimitiveLine {
    /// Full id of the instance.
    pub id: String,
    /// The configured ids of the enclosing resources and of the primitive itself, outermost first.
    pub within: Vec<String>,
    /// The line as the status shows it, without indentation.
    pub text: String,
}

/// The cluster-wide summary: DC, quorum, resource counts and key options.
#[derive(Debug, Clone, Serialize)]
#[non_exhaustive]
pub struct Facts {
    /// The designated controller, if one is known.
    pub dc: Option<DcFacts>,
    /// Whether the DC's partition has quorum.
    pub quorate: bool,
    /// Whether the online nodes have different feature sets.
    pub mixed_version: bool,
    /// Number of configured nodes.
    pub nodes: usize,
    /// Number of resource instances.
    pub instances: u32,
    /// The number of resource instances disabled by `target-role`.
    pub disabled: u32,
    /// The number of resource instances that are blocked after a failure until an administrator intervenes.
    pub blocked: u32,
    /// `fencing-enabled`: nodes may be fenced.
    pub fencing_enabled: bool,
    /// Whether only tasks can run, so that no node is fenced and none has to be.
    #[serde(skip)]
    pub only_tasks: bool,
    /// `fencing-timeout` as configured.
    pub fencing_timeout: String,
    /// `symmetric-cluster`: resources may run on all nodes unless a constraint forbids it.
    pub symmetric: bool,
    /// `no-quorum-policy` in effect.
    pub no_quorum_policy: NoQuorumPolicy,
    /// `maintenance-mode`: the cluster does not start, stop or monitor any resource.
    pub maintenance_mode: bool,
    /// `stop-all-resources`: all managed resources are stopped.
    pub stop_all_resources: bool,
    /// `priority-fencing-delay` in milliseconds.
    pub priority_fencing_delay_ms: u64,
}

/// The identity of the designated controller (DC).
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct DcFacts {
    /// The DC's node name (`uname`).
    pub name: String,
    /// The DC's node id.
    pub id: String,
}

/// The additional status sections: node attributes, operation history, failures, tickets and bans.
#[derive(Debug, Clone, Default, Serialize)]
#[non_exhaustive]
pub struct Details {
    /// Attributes of online nodes.
    pub node_attributes: Vec<(String, Vec<NodeAttribute>)>,
    /// The operation history of each online node.
    pub histories: Vec<NodeHistory>,
    /// Operations that the history records as failed.
    pub failures: Vec<Failure>,
    /// All known tickets.
    pub tickets: Vec<TicketStatus>,
    /// Negative location constraints.
    pub bans: Vec<Ban>,
}

/// A permanent or transient attribute of a node.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct NodeAttribute {
    /// Name of the attribute.
    pub name: String,
    /// The value as it was set.
    pub value: String,
    /// For a connectivity (`ping`) attribute, the value expected when all hosts answer.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub expected: Option<i64>,
}

/// Recorded operations of a node.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct NodeHistory {
    /// Name of the node.
    pub node: String,
    /// The operations by resource.
    pub resources: Vec<ResourceHistory>,
}

/// Recorded operations of a resource on a node.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct ResourceHistory {
    /// Id of the resource.
    pub id: String,
    /// Whether the resource has been removed from the configuration (orphaned).
    pub removed: bool,
    /// The number of failures after which the resource must leave the node (`migration-threshold`); 1,000,000 for
    /// INFINITY.
    pub migration_threshold: i32,
    /// Fail count on this node, a number or `INFINITY`; none if it is 0.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub fail_count: Option<String>,
    /// Time of the last failure, in seconds since 1970.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_failure: Option<i64>,
    /// Operations, oldest first.
    pub operations: Vec<PastOperation>,
}

/// One entry of a resource's operation history.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct PastOperation {
    /// The call id that the executor assigned to the operation.
    pub call: String,
    /// The operation name; `probe` for a non-recurring monitor.
    pub task: String,
    /// Exit code of the agent.
    pub exit_code: i32,
    /// Interval in milliseconds, for a recurring operation.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub interval_ms: Option<i64>,
    /// Time at which the exit code last changed, in seconds since 1970.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_rc_change: Option<i64>,
    /// Run time in milliseconds.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub exec_ms: Option<String>,
    /// Time in the executor's queue, in milliseconds.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub queue_ms: Option<String>,
}

/// A failed operation: attributes of its history entry.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Failure {
    /// Operation key, like `web_monitor_10000`.
    pub op_key: String,
    /// Name of the node.
    pub node: String,
    /// The exit code of the agent, such as 1.
    pub exit_code: i32,
    /// The agent's explanation of the failure (`exit-reason`).
    pub exit_reason: Option<String>,
    /// The call id that the executor assigned to the operation.
    pub call: String,
    /// The execution status (`op-status`); 0 means that the agent ran to completion.
    pub status: i32,
    /// Time of the failure, in seconds since 1970.
    pub last_rc_change: Option<i64>,
    /// Time in the executor's queue, in milliseconds.
    pub queued: Option<String>,
    /// Run time in milliseconds.
    pub exec: Option<String>,
    /// Interval in milliseconds; `0` if it does not recur.
    pub interval: String,
    /// The operation name, such as `monitor`.
    pub task: String,
}

impl Failure {
    /// The result in words, with the agent's explanation.
    pub fn cause(&self) -> String {
        let result = match self.status {
            0 => super::tables::result_text(self.exit_code),
            status => super::tables::execution_text(status),
        };
        let detail = self.exit_reason.as_deref().filter(|reason| !reason.is_empty());
        let detail = detail.map(|reason| format!(" ({reason})")).unwrap_or_default();
        format!("{result}{detail}")
    }
}

/// The id of the resource whose operation failed.
pub fn failed_resource(failure: &Failure) -> &str {
    // The key is `RESOURCE_OPERATION_INTERVAL`, and both names may contain underscores.
    let key = failure.op_key.as_str();
    let named = key.rsplit_once('_').map_or(key, |(named, _)| named);
    let resource = named.strip_suffix(&failure.task).and_then(|rest| rest.strip_suffix('_'));
    resource.or_else(|| Some(named.rsplit_once('_')?.0)).unwrap_or(named)
}

/// State of a ticket.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct TicketStatus {
    /// Id of the ticket.
    pub id: String,
    /// Whether the ticket is granted to this site, so that dependent resources may run.
    pub granted: bool,
    /// Whether the ticket is in standby, which stops its dependent resources.
    pub standby: bool,
    /// Time of the last grant, in seconds since 1970; −1 if there was none.
    pub last_granted: i64,
}

/// A location constraint with a negative score for a node.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Ban {
    /// Id of the constraint.
    pub id: String,
    /// Id of the resource.
    pub resource: String,
    /// Name of the node.
    pub node: String,
    /// Score, from −1,000,000 (never) to −1.
    pub weight: i32,
    /// Whether the ban applies only to the promoted role.
    pub promoted_only: bool,
}

/// Reads the cluster status from a CIB.
///
/// Like [`plan`](crate::plan()), this function is pure and needs a CIB of the current major schema version.
pub fn monitor(document: &Document, now: DateTime, display: &Display) -> Monitored {
    monitor_some(document, now, display, Filter::default())
}

/// Like [`monitor`], limited to selected nodes and resources. [`Monitored::facts`] still covers the whole cluster.
pub fn monitor_some(
    document: &Document,
    now: DateTime,
    display: &Display,
    filter: Filter<'_>,
) -> Monitored {
    monitor_and(document, now, display, filter, |_| ()).0
}

/// The results of [`monitor`] and [`Status::of`], from one reading of the CIB.
pub fn monitor_with_status(document: &Document, now: DateTime) -> (Monitored, Status) {
    let status = |cluster: Cluster<'_>| Status::of_cluster(cluster, true);
    monitor_and(document, now, &Display::monitor(), Filter::default(), status)
}

fn monitor_and<T>(
    document: &Document,
    now: DateTime,
    display: &Display,
    filter: Filter<'_>,
    then: impl FnOnce(Cluster<'_>) -> T,
) -> (Monitored, T) {
    let generated = crate::cluster::input::generate(document);
    let cluster = Cluster::read(document, &generated, now, Switches::default()).with_constraints();
    let facts = facts(&cluster);
    let selection = Selection::of(&cluster, filter);
    let excerpt = selection.narrow(&cluster);
    let mut cluster = cluster.limited_to(excerpt);
    let snapshot = Snapshot::of(&cluster, display.pending);
    let sections = status::selected(&cluster, display, &selection);
    let (details, lines) = (Details::of(&cluster, &selection), lines(&cluster, display));
    let messages = std::mem::take(&mut cluster.notes.messages);
    (Monitored { facts, sections, snapshot, details, lines, messages }, then(cluster))
}

fn lines(cluster: &Cluster<'_>, display: &Display) -> Vec<PrimitiveLine> {
    let leaves = cluster.order.iter().flat_map(|top| cluster.leaves(*top));
    leaves
        .map(|leaf| {
            let mut within = vec![cluster.resource(leaf).base_id.to_string()];
            let mut at = leaf;
            while let Some(parent) = cluster.resource(at).parent {
                within.push(cluster.resource(parent).id.to_string());
                at = parent;
            }
            within.reverse();
            let id = cluster.resource(leaf).id.to_string();
            PrimitiveLine { id, within, text: status::primitive_line(cluster, leaf, display) }
        })
        .collect()
}

fn facts(cluster: &Cluster<'_>) -> Facts {
    let options = &cluster.options;
    let dc = cluster.dc.map(|dc| {
        let node = cluster.node(dc);
        DcFacts { name: node.name.to_string(), id: node.id.to_string() }
    });
    let members = cluster.nodes.iter().filter(|n| n.kind == NodeKind::Cluster);
    let mut sets = members
        .filter(|n| n.online && n.expected_up)
        .filter_map(|n| n.attributes.get("#feature-set"));
    let first = sets.next();
    Facts {
        dc,
        quorate: cluster.quorate,
        mixed_version: first.is_some_and(|first| sets.any(|other| other != first)),
        nodes: cluster.nodes.len(),
        instances: cluster.counts.instances,
        disabled: cluster.counts.disabled,
        blocked: cluster.counts.blocked,
        fencing_enabled: options.fencing_enabled,
        only_tasks: options.only_tasks,
        fencing_timeout: options.fencing_timeout.clone(),
        symmetric: options.symmetric,
        no_quorum_policy: options.no_quorum_policy,
        maintenance_mode: options.maintenance_mode,
        stop_all_resources: options.stop_all_resources,
        priority_fencing_delay_ms: options.priority_fencing_delay_ms,
    }
}

impl Details {
    /// Of an unpacked cluster, as far as it is selected.
    pub(crate) fn of(cluster: &Cluster<'_>, selection: &Selection) -> Details {
        let histories = status::recorded_operations(cluster, selection);
        let node_attributes = node_attributes(cluster);
        Details {
            node_attributes,
            histories,
            failures: status::shown_failures(cluster)
                .map(|f| failure(f.element, &cluster.node(f.node).name))
                .collect(),
            tickets: cluster
                .tickets
                .iter()
                .map(|t| TicketStatus {
                    id: t.id.to_owned(),
                    granted: t.granted,
                    standby: t.standby,
                    last_granted: t.last_granted,
                })
                .collect(),
            bans: bans(cluster),
        }
    }
}

fn node_attributes(cluster: &Cluster<'_>) -> Vec<(String, Vec<NodeAttribute>)> {
    let mut out = Vec::new();
    for id in cluster.node_order.clone() {
        let n = cluster.node(id);
        if !n.online {
            continue;
        }
        let node = n.name.to_string();
        let mut attributes = Vec::new();
        for (name, value) in n.attributes.clone() {
            if status::is_shown_attribute(&name) {
                let expected = status::expected_connectivity(cluster, id, &name);
                let (name, value) = (name.to_string(), value.to_string());
                attributes.push(NodeAttribute { name, value, expected });
            }
        }
        if !attributes.is_empty() {
            out.push((node, attributes));
        }
    }
    out
}

fn failure(element: cib_model::Element<'_>, node: &str) -> Failure {
    let text = |name: &str| element.attribute(name).map(str::to_owned);
    let number = |name: &str| element.attribute(name).and_then(|v| v.parse::<i64>().ok());
    Failure {
        op_key: text("operation_key").or_else(|| text("id")).unwrap_or_default(),
        node: node.to_owned(),
        exit_code: number("rc-code").unwrap_or(0) as i32,
        exit_reason: text("exit-reason"),
        call: text("call-id").unwrap_or_else(|| "unknown".to_owned()),
        status: number("op-status").unwrap_or(0) as i32,
        last_rc_change: number("last-rc-change").filter(|at| *at > 0),
        queued: text("queue-time"),
        exec: text("exec-time"),
        interval: text("interval").unwrap_or_else(|| "0".to_owned()),
        task: text("operation").unwrap_or_default(),
    }
}

fn bans(cluster: &Cluster<'_>) -> Vec<Ban> {
    let mut out = Vec::new();
    for location in &cluster.locations {
        for (node, score) in location.nodes.iter().filter(|(_, score)| *score < Score::ZERO) {
            out.push(Ban {
                id: location.id.to_string(),
                resource: cluster.resource(location.resource).id.to_string(),
                node: cluster.node(*node).name.to_string(),
                weight: score.value(),
                promoted_only: location.role == Role::Promoted,
            });
        }
    }
    out
}
