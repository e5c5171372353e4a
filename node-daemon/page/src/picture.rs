//! The view model of a cluster: a table with nodes as columns and resources as rows.

use crate::secrets::{MASK, mask, mask_value};
use cib_model::settings::Settings;
use cib_model::{DateTime, Document, Element};
use cluster_policy::post_mortem::node_state;
use policy_engine::report::monitor::{Failure, Monitored, TicketStatus, monitor_with_status};
use policy_engine::report::snapshot::{NodeStatus, PrimitiveStatus, ResourceFacts, ResourceStatus};
use policy_engine::report::summary::Summary;
use policy_engine::status::{State, Status};
use policy_engine::{Level, Options, plan};
use serde::Serialize;
use std::collections::BTreeMap;

/// The view model of a cluster, as the web UI shows it.
#[doc(alias = "ViewModel")]
#[derive(Debug, Clone, Serialize)]
pub struct Picture {
    /// Version of the CIB: `admin_epoch.epoch.num_updates`.
    pub version: String,
    /// Name of the DC.
    pub dc: Option<String>,
    /// Whether the partition has quorum.
    pub quorate: bool,
    /// Messages about cluster-wide conditions that restrict normal operation, such as maintenance mode.
    pub notices: Vec<String>,
    /// Nodes in the order of the configuration.
    pub nodes: Vec<Column>,
    /// Top-level resources.
    pub resources: Vec<Row>,
    /// Failed operations that are not cleaned up.
    pub failures: Vec<Failure>,
    /// The tickets of this site.
    pub tickets: Vec<TicketStatus>,
    /// The constraints, which a what-if simulation can change.
    pub constraints: Vec<Constraint>,
    /// Cluster options as configured.
    pub options: Vec<Setting>,
    /// The actions of the next transition.
    pub next: Summary,
    /// Errors and warnings about the configuration.
    pub findings: Vec<Finding>,
    /// The resource that launches each guest node, by node name.
    #[serde(skip)]
    pub(crate) guests: BTreeMap<String, String>,
    /// The ids of the parts of each replica, by bundle.
    #[serde(skip)]
    pub(crate) replicas: BTreeMap<String, Vec<Vec<String>>>,
    /// `crm_report` has masked the passwords.
    #[serde(skip)]
    pub(crate) masked: bool,
    /// The online nodes have different feature sets.
    #[serde(skip)]
    pub(crate) mixed_version: bool,
}

/// A node, shown as one column of the web UI's table of resources and nodes.
#[derive(Debug, Clone, Serialize)]
pub struct Column {
    /// The name of the node.
    pub name: String,
    /// The node's state: `online`, `standby`, `maintenance`, `joining`, `leaving`, `offline` or `unclean`.
    pub state: &'static str,
    /// The node's type: `member` for a cluster node, `remote` for a Pacemaker Remote node.
    pub kind: &'static str,
    /// The node's health: `green`, `yellow` or `red`.
    pub health: &'static str,
}

/// A resource with its children, shown as one row of the web UI's table of resources and nodes.
#[derive(Debug, Clone, Serialize)]
pub struct Row {
    /// The resource id, including the instance number for a clone instance.
    pub id: String,
    /// The id that is displayed to users.
    pub name: String,
    /// `primitive`, `group`, `clone` or `bundle`.
    pub kind: &'static str,
    /// `class:provider:type` of a primitive.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub agent: Option<String>,
    /// Status flags: `failed`, `blocked`, `disabled`, `unmanaged`, `removed`, `unknown`.
    pub signs: Vec<&'static str>,
    /// The resource's state on each node where it is active, by node name.
    pub on: BTreeMap<String, Cell>,
    /// The child resources: group members, clone instances or the parts of bundle replicas.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub parts: Vec<Row>,
}

/// The state of one resource on one node: a cell of the web UI's table of resources and nodes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Cell {
    /// The highest role that the resource has on this node, or its pending action, such as `Starting`.
    pub role: &'static str,
    /// The number of the resource's primitives that are active on this node; 1 if the resource is itself a primitive.
    pub count: usize,
}

/// A configured constraint, as the web UI lists it.
#[derive(Debug, Clone, Serialize)]
pub struct Constraint {
    /// The id of the constraint.
    pub id: String,
    /// `location`, `colocation`, `order` or `ticket`.
    pub kind: &'static str,
    /// A readable description of the constraint.
    pub text: String,
    /// The ids of the resources that the constraint refers to.
    pub resources: Vec<String>,
    /// The attribute that sets the constraint's strength, such as `score`, with its value, if there is one.
    pub weight: Option<Setting>,
}

/// A configured name-value pair, such as a cluster option or a constraint's score.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Setting {
    /// The name of the cluster option or constraint attribute.
    pub name: String,
    /// The value as configured.
    pub value: String,
}

/// An error or warning about the configuration.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Finding {
    /// `error` or `warning`.
    pub level: &'static str,
    /// A description of the problem and its fix.
    pub text: String,
}

impl Picture {
    /// Builds the view model from a CIB of the current schema.
    pub fn of(cib: &Document, now: DateTime) -> Picture {
        let sanitized = is_masked(cib);
        let options = Options { sanitized, ..Options::default() };
        let mut picture = Picture::before(cib, now, plan(cib, now, &options).summary);
        if sanitized {
            let notice =
                "passwords are masked: a restart for a changed definition may come from that alone";
            picture.notices.push(notice.to_owned());
        }
        picture
    }

    /// Like [`Picture::of`], but with a next transition that is already known.
    pub fn before(cib: &Document, now: DateTime, next: Summary) -> Picture {
        let (status, typed) = monitor_with_status(cib, now);
        let Monitored { facts, snapshot, details, messages, .. } = status;
        let notices = [
            (
                facts.maintenance_mode,
                "maintenance-mode is on: the cluster leaves all resources alone",
            ),
            (facts.stop_all_resources, "stop-all-resources is on: nothing runs"),
            (
                !facts.fencing_enabled && !facts.only_tasks,
                "fencing is off: resources on a lost node cannot be recovered safely",
            ),
            (facts.mixed_version, "the nodes have different feature sets"),
        ];
        let configuration = cib.root().child("configuration");
        let section = |name| configuration.and_then(|c| c.child(name));
        let guest = |node: &NodeStatus| Some((node.name.clone(), node.id_as_resource.clone()?));
        let ids = |parts: &Vec<ResourceStatus>| parts.iter().map(|part| Row::of(part).id).collect();
        let bundles = snapshot.resources.iter().filter_map(|resource| match resource {
            ResourceStatus::Bundle { facts, replicas, .. } => {
                Some((facts.id.clone(), replicas.iter().map(ids).collect()))
            }
            _ => None,
        });
        Picture {
            version: version(cib),
            dc: facts.dc.map(|dc| dc.name),
            quorate: facts.quorate,
            notices: notices
                .iter()
                .filter(|(holds, _)| *holds)
                .map(|(_, text)| (*text).to_owned())
                .collect(),
            nodes: snapshot.nodes.iter().map(Column::of).collect(),
            resources: snapshot.resources.iter().map(|it| Row::of(it).marked(&typed)).collect(),
            failures: details.failures.into_iter().map(with_masked_reason).collect(),
            tickets: details.tickets,
            constraints: section("constraints")
                .into_iter()
                .flat_map(|constraints| constraints.children())
                .filter_map(Constraint::of)
                .collect(),
            options: Settings::at(cib, now)
                .options()
                .iter()
                .filter_map(|(name, value)| setting(name, value))
                .collect(),
            next,
            findings: messages.into_iter().filter_map(Finding::of).collect(),
            guests: snapshot.nodes.iter().filter_map(guest).collect(),
            replicas: bundles.collect(),
            masked: is_masked(cib),
            mixed_version: facts.mixed_version,
        }
    }

    /// All resource rows of the view model as a flat list, with each parent before its children.
    pub fn rows(&self) -> Vec<&Row> {
        let mut out = Vec::new();
        let mut left: Vec<&Row> = self.resources.iter().rev().collect();
        while let Some(row) = left.pop() {
            out.push(row);
            left.extend(row.parts.iter().rev());
        }
        out
    }
}

/// Whether `crm_report` has replaced values of parameters.
pub(crate) fn is_masked(cib: &Document) -> bool {
    let mut configured =
        cib.root().children_named("configuration").flat_map(|all| all.descendants());
    configured.any(|pair| pair.attribute("value").is_some_and(|value| value.starts_with(MASK)))
}

fn version(cib: &Document) -> String {
    let number = |name| cib.root().attribute(name).unwrap_or("0");
    format!("{}.{}.{}", number("admin_epoch"), number("epoch"), number("num_updates"))
}

fn setting(name: &str, value: &str) -> Option<Setting> {
    Some(Setting { name: name.to_owned(), value: mask_value(name, value) })
}

fn with_masked_reason(mut failure: Failure) -> Failure {
    failure.exit_reason = failure.exit_reason.as_deref().map(mask);
    failure
}

impl Column {
    fn of(node: &NodeStatus) -> Column {
        Column {
            name: node.name.clone(),
            state: node_state(node),
            kind: node.kind,
            health: node.health,
        }
    }
}

impl Row {
    fn of(resource: &ResourceStatus) -> Row {
        match resource {
            ResourceStatus::Primitive(primitive) => Row::of_primitive(primitive),
            ResourceStatus::Group { facts, members } => {
                Row::of_whole(facts, "group", members.iter())
            }
            ResourceStatus::Clone { facts, instances, .. } => {
                Row::of_whole(facts, "clone", instances.iter())
            }
            ResourceStatus::Bundle { facts, replicas, .. } => {
                Row::of_whole(facts, "bundle", replicas.iter().flatten())
            }
        }
    }

    fn marked(mut self, status: &Status) -> Row {
        let is_unknown = status.resource(&self.id).is_some_and(|it| it.state() == State::Unknown);
        self.signs.extend(is_unknown.then_some("unknown"));
        Row { parts: self.parts.into_iter().map(|part| part.marked(status)).collect(), ..self }
    }

    fn of_primitive(primitive: &PrimitiveStatus) -> Row {
        let cell = Cell { role: primitive.role, count: 1 };
        let mut signs = signs(&primitive.facts);
        signs.extend(
            [(primitive.blocked, "blocked"), (primitive.removed, "removed")]
                .iter()
                .filter_map(told),
        );
        Row {
            id: primitive.facts.id.clone(),
            name: primitive.shown_id.clone(),
            kind: "primitive",
            agent: Some(primitive.resource_agent.clone()),
            signs,
            on: primitive.nodes.iter().map(|(name, ..)| (name.clone(), cell.clone())).collect(),
            parts: Vec::new(),
        }
    }

    fn of_whole<'r>(
        facts: &ResourceFacts,
        kind: &'static str,
        parts: impl Iterator<Item = &'r ResourceStatus>,
    ) -> Row {
        let parts: Vec<Row> = parts.map(Row::of).collect();
        let mut on: BTreeMap<String, Cell> = BTreeMap::new();
        let mut signs = signs(facts);
        for part in &parts {
            for (node, cell) in &part.on {
                match on.get_mut(node) {
                    Some(sum) => {
                        sum.count += cell.count;
                        sum.role = rank(sum.role).max(rank(cell.role)).1;
                    }
                    None => drop(on.insert(node.clone(), cell.clone())),
                }
            }
            signs.extend(part.signs.iter().filter(|sign| ["failed", "blocked"].contains(sign)));
        }
        signs.sort_unstable();
        signs.dedup();
        let name = facts.id.clone();
        Row { id: facts.id.clone(), name, kind, agent: None, signs, on, parts }
    }
}

/// What is in flight comes before what is, and the promoted role before the others.
fn rank(role: &'static str) -> (u8, &'static str) {
    let rank = match role {
        "Stopped" => 0,
        "Started" | "Unpromoted" => 1,
        "Promoted" => 2,
        _ => 3,
    };
    (rank, role)
}

fn signs(facts: &ResourceFacts) -> Vec<&'static str> {
    let signs = [
        (facts.failed, "failed"),
        (facts.disabled, "disabled"),
        (!facts.managed || facts.maintenance, "unmanaged"),
    ];
    signs.iter().filter_map(told).collect()
}

fn told((holds, sign): &(bool, &'static str)) -> Option<&'static str> {
    holds.then_some(*sign)
}

impl Constraint {
    fn of(element: Element<'_>) -> Option<Constraint> {
        let value = |name| element.attribute(name);
        let in_role = |name| value(name).map(|role| format!(" as {role}")).unwrap_or_default();
        let mut resources: Vec<&str> = element
            .descendants()
            .filter(|inside| inside.name() == "resource_ref")
            .filter_map(|reference| reference.xml_id())
            .collect();
        let set = if resources.is_empty() { "?".to_owned() } else { resources.join(", ") };
        let side = |name| value(name).map_or_else(|| set.clone(), str::to_owned);
        let (kind, text, weights, names) = match element.name() {
            "rsc_location" => {
                let pattern = value("rsc-pattern").map(|pattern| format!("all like {pattern}"));
                let place = match value("node") {
                    Some(node) => format!("on {node}"),
                    None => "where its rule holds".to_owned(),
                };
                let who = pattern.unwrap_or_else(|| side("rsc"));
                (
                    "location",
                    format!("{who}{} {place}", in_role("role")),
                    ["score"].as_slice(),
                    ["rsc", ""],
                )
            }
            "rsc_colocation" => {
                let (dependent, primary) = (in_role("rsc-role"), in_role("with-rsc-role"));
                let text = match value("rsc") {
                    Some(rsc) => format!("{rsc}{dependent} with {}{primary}", side("with-rsc")),
                    None => format!("{set} together"),
                };
                ("colocation", text, ["score"].as_slice(), ["rsc", "with-rsc"])
            }
            "rsc_order" => {
                let action = |name| value(name).unwrap_or("start");
                let text = match (value("first"), value("then")) {
                    (Some(first), Some(then)) => {
                        format!(
                            "{} {first}, then {} {then}",
                            action("first-action"),
                            action("then-action")
                        )
                    }
                    _ => format!("{set} in this order"),
                };
                ("order", text, ["kind", "score"].as_slice(), ["first", "then"])
            }
            "rsc_ticket" => {
                let ticket = value("ticket").unwrap_or("?");
                let text = format!("{}{} needs ticket {ticket}", side("rsc"), in_role("rsc-role"));
                ("ticket", text, ["loss-policy"].as_slice(), ["rsc", ""])
            }
            _ => return None,
        };
        resources.extend(names.into_iter().filter_map(value));
        let weight = weights.iter().find_map(|name| setting(name, value(name)?));
        let resources = resources.into_iter().map(str::to_owned).collect();
        Some(Constraint { id: element.xml_id()?.to_owned(), kind, text, resources, weight })
    }
}

impl Finding {
    fn of(message: policy_engine::Message) -> Option<Finding> {
        let level = match message.level {
            Level::Error => "error",
            Level::Warning => "warning",
            _ => return None,
        };
        Some(Finding { level, text: message.text })
    }
}
