//! Exports the cluster state as [OpenMetrics](https://prometheus.io/docs/specs/om/open_metrics_spec/). Metric names and
//! labels are those of `ha_cluster_exporter`, so that its dashboards and alerts keep working.

use std::collections::BTreeMap;
use std::fmt::Write;
use std::time::{Duration, Instant};

use cib_model::{DateTime, Document, Score};
use cib_text::without_number;
use policy_engine::report::monitor::{Details, Facts, monitor};
use policy_engine::report::snapshot::{NodeStatus, PrimitiveStatus, ResourceStatus};
use policy_engine::report::status::Display;

use crate::board::{Board, Contact, Snapshot};
use crate::secrets::mask_value;

/// The HTTP content type of the OpenMetrics output.
pub const MEDIA_TYPE: &str = "application/openmetrics-text; version=1.0.0; charset=utf-8";

/// The ring membership, quorum and link state, as one node sees them.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Ring {
    /// Id of the node.
    pub node: u32,
    /// The partition has quorum.
    pub quorate: bool,
    /// The expected votes of the whole cluster.
    pub expected: u32,
    /// The total votes of the nodes in this partition.
    pub total: u32,
    /// The votes needed for quorum.
    pub quorum: u32,
    /// Members: id, name and votes.
    pub members: Vec<(u32, String, u32)>,
    /// The ring id, such as `1.2a`.
    pub ring: String,
    /// One entry per ring link: its number, this node's address on it, and whether all members respond on it.
    pub links: Vec<(u8, String, bool)>,
}

/// Samples of one metric, by labels: each set of labels is there once.
pub(crate) struct Family {
    name: &'static str,
    help: &'static str,
    samples: BTreeMap<String, f64>,
}

impl Family {
    pub(crate) fn new(name: &'static str, help: &'static str) -> Family {
        Family { name, help, samples: BTreeMap::new() }
    }

    pub(crate) fn one(name: &'static str, help: &'static str, value: f64) -> Family {
        Family { name, help, samples: BTreeMap::from([(String::new(), value)]) }
    }

    /// Adds a sample. Of two with the same labels the greater one counts.
    pub(crate) fn add(&mut self, labels: &[(&str, &str)], value: f64) {
        let labels: Vec<String> =
            labels.iter().map(|(name, value)| format!("{name}=\"{}\"", escaped(value))).collect();
        let sample = self.samples.entry(format!("{{{}}}", labels.join(","))).or_insert(value);
        *sample = sample.max(value);
    }

    fn write(&self, out: &mut String) {
        let Family { name, help, samples } = self;
        // Writing to a string does not fail.
        let _ = write!(out, "# TYPE {name} gauge\n# HELP {name} {help}\n");
        for (labels, value) in samples {
            let _ = match value.is_infinite() {
                true if *value > 0.0 => writeln!(out, "{name}{labels} +Inf"),
                true => writeln!(out, "{name}{labels} -Inf"),
                false => writeln!(out, "{name}{labels} {value}"),
            };
        }
    }
}

/// The value of a label as the format wants it.
fn escaped(value: &str) -> String {
    value.replace('\\', r"\\").replace('"', "\\\"").replace('\n', r"\n")
}

fn flag(holds: bool) -> f64 {
    f64::from(u8::from(holds))
}

fn score(score: Score) -> f64 {
    match score.value() {
        value if value >= Score::INFINITY.value() => f64::INFINITY,
        value if value <= Score::MINUS_INFINITY.value() => f64::NEG_INFINITY,
        value => f64::from(value),
    }
}

/// The metrics of a board. One that should have a ring reports a failed scrape while the ring does not answer.
pub(crate) fn scrape(board: &Board) -> String {
    let started = Instant::now();
    let ring = board.ring();
    let corosync = board.has_ring().then(|| (ring.as_ref(), started.elapsed()));
    render(&board.snapshot(), corosync, board.drill().as_ref())
}

/// `corosync` is the result and the duration of that collector, if there is one.
fn render(
    snapshot: &Snapshot,
    corosync: Option<(Option<&Ring>, Duration)>,
    drill: Option<&cluster_policy::drill::Report>,
) -> String {
    let mut out = String::new();
    let mut success = Family::new("ha_cluster_scrape_success", "Whether a collector succeeded");
    let mut duration =
        Family::new("ha_cluster_scrape_duration_seconds", "Duration of a collector's scrape");
    let started = Instant::now();
    let seen = snapshot.seen.as_ref().filter(|_| snapshot.contact == Contact::Present);
    if let Some(seen) = seen {
        of_pacemaker(&seen.cib, seen.now).iter().for_each(|family| family.write(&mut out));
    }
    let pacemaker = [("collector", "pacemaker")];
    success.add(&pacemaker, flag(seen.is_some()));
    duration.add(&pacemaker, started.elapsed().as_secs_f64());
    if let Some((ring, took)) = corosync {
        ring.into_iter().flat_map(of_corosync).for_each(|family| family.write(&mut out));
        success.add(&[("collector", "corosync")], flag(ring.is_some()));
        duration.add(&[("collector", "corosync")], took.as_secs_f64());
    }
    drill.into_iter().flat_map(crate::drill::metrics).for_each(|family| family.write(&mut out));
    duration.write(&mut out);
    success.write(&mut out);
    out.push_str("# EOF\n");
    out
}

fn of_pacemaker(cib: &Document, now: DateTime) -> Vec<Family> {
    let seen = monitor(cib, now, &Display::monitor());
    let mut out = vec![
        nodes(&seen.snapshot.nodes),
        resources(&seen.snapshot.resources),
        locations(cib),
        stonith(&seen.facts),
        maintenance(&seen.facts),
    ];
    out.extend(histories(&seen.details));
    let written = cib.root().attribute("cib-last-written").and_then(|text| last_written(text, now));
    out.extend(written.map(|at| {
        let help = "Time of the last change of the configuration, in seconds since 1970";
        Family::one("ha_cluster_pacemaker_config_last_change", help, at as f64)
    }));
    out
}

/// Such as `Tue Dec 22 16:56:03 2026`, in local time.
fn last_written(text: &str, now: DateTime) -> Option<i64> {
    let (_weekday, date) = text.trim().split_once(' ')?;
    let written = jiff::civil::DateTime::strptime("%b %e %T %Y", date).ok()?;
    let local = jiff::tz::Offset::UTC.to_timestamp(written).ok()?.as_second();
    let then = now.zone().at(local - i64::from(now.offset()));
    Some(local - i64::from(then.offset()))
}

fn nodes(nodes: &[NodeStatus]) -> Family {
    let mut out = Family::new(
        "ha_cluster_pacemaker_nodes",
        "The status of each node; 1 means that it is in that status",
    );
    for node in nodes {
        for (status, holds) in [
            ("online", node.online),
            ("standby", node.standby),
            ("standby_onfail", node.standby_onfail),
            ("maintenance", node.maintenance),
            ("pending", node.pending),
            ("unclean", node.unclean),
            ("shutdown", node.shutdown),
            ("expected_up", node.expected_up),
            ("dc", node.is_dc),
        ] {
            out.add(&[("node", &node.name), ("status", status), ("type", node.kind)], flag(holds));
        }
    }
    out
}

fn resources(resources: &[ResourceStatus]) -> Family {
    let mut out = Family::new(
        "ha_cluster_pacemaker_resources",
        "The status of each resource; 1 means that it is in that status",
    );
    for resource in resources {
        add_resource(&mut out, resource, "", "");
    }
    out
}

/// Wholes nest two deep at most: a clone of a group.
fn add_resource(out: &mut Family, resource: &ResourceStatus, group: &str, clone: &str) {
    match resource {
        ResourceStatus::Primitive(primitive) => add_primitive(out, primitive, group, clone),
        ResourceStatus::Group { facts, members } => {
            let id = without_number(&facts.id);
            members.iter().for_each(|member| add_resource(out, member, id, clone));
        }
        ResourceStatus::Clone { facts, instances, .. } => {
            instances.iter().for_each(|instance| add_resource(out, instance, group, &facts.id));
        }
        ResourceStatus::Bundle { replicas, .. } => {
            replicas.iter().flatten().for_each(|part| add_resource(out, part, group, clone));
        }
    }
}

fn add_primitive(out: &mut Family, primitive: &PrimitiveStatus, group: &str, clone: &str) {
    let nodes: Vec<&str> = match &primitive.nodes[..] {
        [] => vec![""],
        nodes => nodes.iter().map(|(name, ..)| name.as_str()).collect(),
    };
    let role = primitive.role.to_lowercase();
    for node in nodes {
        for (status, holds) in [
            ("active", primitive.active),
            ("orphaned", primitive.removed),
            ("blocked", primitive.blocked),
            ("failed", primitive.facts.failed),
            ("failure_ignored", primitive.facts.failure_ignored),
        ] {
            let labels = [
                ("agent", primitive.resource_agent.as_str()),
                ("clone", clone),
                ("group", group),
                ("managed", if primitive.facts.managed { "true" } else { "false" }),
                ("node", node),
                ("resource", &primitive.shown_id),
                ("role", &role),
                ("status", status),
            ];
            out.add(&labels, flag(holds));
        }
    }
}

fn locations(cib: &Document) -> Family {
    let mut out =
        Family::new("ha_cluster_pacemaker_location_constraints", "Scores of location constraints");
    let constraints = cib.root().child("configuration").and_then(|c| c.child("constraints"));
    for location in constraints.into_iter().flat_map(|c| c.children_named("rsc_location")) {
        let value = |name| location.attribute(name).unwrap_or_default();
        // A constraint with a rule has neither node nor score; `ha_cluster_exporter` reports 0.
        let weight = Score::parse(value("score")).map_or(0.0, score);
        let role = value("role").to_lowercase();
        let labels = [
            ("constraint", value("id")),
            ("node", value("node")),
            ("resource", value("rsc")),
            ("role", &role),
        ];
        out.add(&labels, weight);
    }
    out
}

fn stonith(facts: &Facts) -> Family {
    let help = "Whether or not fencing is enabled";
    Family::one("ha_cluster_pacemaker_stonith_enabled", help, flag(facts.fencing_enabled))
}

fn maintenance(facts: &Facts) -> Family {
    let help = "Whether or not the whole cluster is in maintenance mode";
    Family::one("ha_cluster_pacemaker_maintenance_mode_enabled", help, flag(facts.maintenance_mode))
}

fn histories(details: &Details) -> [Family; 3] {
    let mut counts =
        Family::new("ha_cluster_pacemaker_fail_count", "Failures of a resource on a node");
    let mut thresholds = Family::new(
        "ha_cluster_pacemaker_migration_threshold",
        "Failures after which a resource has to leave a node",
    );
    for history in &details.histories {
        for resource in &history.resources {
            let labels = [("node", history.node.as_str()), ("resource", resource.id.as_str())];
            let count = resource.fail_count.as_deref().map_or(0.0, |count| match count {
                "INFINITY" => f64::INFINITY,
                count => count.parse().unwrap_or(0.0),
            });
            counts.add(&labels, count);
            thresholds.add(&labels, f64::from(resource.migration_threshold));
        }
    }
    let mut attributes = Family::new(
        "ha_cluster_pacemaker_node_attributes",
        "Attributes of nodes; the value is always 1",
    );
    for (node, pairs) in &details.node_attributes {
        for pair in pairs {
            let value = mask_value(&pair.name, &pair.value);
            attributes.add(&[("name", &pair.name), ("node", node), ("value", &value)], 1.0);
        }
    }
    [counts, thresholds, attributes]
}

fn of_corosync(ring: &Ring) -> Vec<Family> {
    let mut votes =
        Family::new("ha_cluster_corosync_quorum_votes", "Votes, one line for each type");
    for (kind, value) in [
        ("expected_votes", ring.expected),
        ("highest_expected", ring.expected),
        ("total_votes", ring.total),
        ("quorum", ring.quorum),
    ] {
        votes.add(&[("type", kind)], f64::from(value));
    }
    let mut members = Family::new("ha_cluster_corosync_member_votes", "Votes of each member");
    for (id, name, votes) in &ring.members {
        let local = if *id == ring.node { "true" } else { "false" };
        members.add(
            &[("local", local), ("node", name), ("node_id", &id.to_string())],
            f64::from(*votes),
        );
    }
    let mut rings = Family::new(
        "ha_cluster_corosync_rings",
        "The status of each link; 1 means healthy, 0 faulty",
    );
    for (number, address, healthy) in &ring.links {
        let (node, number) = (ring.node.to_string(), number.to_string());
        let labels = [
            ("address", address.as_str()),
            ("node_id", &node),
            ("number", &number),
            ("ring_id", &ring.ring),
        ];
        rings.add(&labels, flag(*healthy));
    }
    let faulty = ring.links.iter().filter(|(.., healthy)| !healthy).count();
    vec![
        Family::one(
            "ha_cluster_corosync_quorate",
            "Whether or not the cluster is quorate",
            flag(ring.quorate),
        ),
        votes,
        members,
        Family::one("ha_cluster_corosync_ring_errors", "The number of faulty links", faulty as f64),
        rings,
    ]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn labels_cannot_break_out_of_their_line() {
        let mut family = Family::new("name", "help");
        family.add(&[("node", "a\"} 1\nb\\")], 1.0);
        let mut out = String::new();
        family.write(&mut out);
        assert_eq!(out.lines().last(), Some(r#"name{node="a\"} 1\nb\\"} 1"#));
    }

    #[test]
    fn the_time_of_the_last_change_is_local() {
        let now = DateTime::from_epoch(1_798_000_000, 3600);
        assert_eq!(last_written("Thu Jan  1 01:00:07 1970", now), Some(7));
        assert_eq!(last_written("never", now), None);
        let summer =
            cib_model::date::Zone::Varying(|epoch| if epoch < 1 << 20 { 3600 } else { 7200 });
        assert_eq!(last_written("Thu Jan  1 01:00:07 1970", summer.at(1 << 30)), Some(7));
    }
}
