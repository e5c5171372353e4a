//! The state of a cluster as OpenMetrics. Names and labels are those of `ha_cluster_exporter`.

use std::collections::BTreeMap;
use std::fmt::Write;

use cib_model::{DateTime, Document, Score};
use cib_text::without_number;
use cluster_incident::secrets::mask_value;
use policy_engine::report::monitor::{Details, Facts, monitor};
use policy_engine::report::snapshot::{NodeStatus, PrimitiveStatus, ResourceStatus};
use policy_engine::report::status::Display;

/// Samples of one metric, by labels: each set of labels is there once.
#[derive(Debug)]
pub struct Family {
    name: &'static str,
    help: &'static str,
    samples: BTreeMap<String, f64>,
}

impl Family {
    pub fn new(name: &'static str, help: &'static str) -> Family {
        Family { name, help, samples: BTreeMap::new() }
    }

    pub fn one(name: &'static str, help: &'static str, value: f64) -> Family {
        Family { name, help, samples: BTreeMap::from([(String::new(), value)]) }
    }

    /// Adds a sample. Of two with the same labels the greater one counts.
    pub fn add(&mut self, labels: &[(&str, &str)], value: f64) {
        let labels: Vec<String> =
            labels.iter().map(|(name, value)| format!("{name}=\"{}\"", escaped(value))).collect();
        let sample = self.samples.entry(format!("{{{}}}", labels.join(","))).or_insert(value);
        *sample = sample.max(value);
    }

    pub fn write(&self, out: &mut String) {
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

pub fn flag(holds: bool) -> f64 {
    f64::from(u8::from(holds))
}

fn score(score: Score) -> f64 {
    match score.value() {
        value if value >= Score::INFINITY.value() => f64::INFINITY,
        value if value <= Score::MINUS_INFINITY.value() => f64::NEG_INFINITY,
        value => f64::from(value),
    }
}

/// The whole text for a CIB and the quorum of its partition. Without them, the cluster counts as inquorate.
pub fn text(cluster: Option<(&Document, bool)>, now: DateTime) -> String {
    let mut out = String::new();
    let families = cluster.into_iter().flat_map(|(cib, _)| of_pacemaker(cib, now));
    families
        .chain([quorate(cluster.is_some_and(|(_, it)| it))])
        .for_each(|family| family.write(&mut out));
    out + "# EOF\n"
}

pub fn quorate(is_quorate: bool) -> Family {
    Family::one(
        "ha_cluster_corosync_quorate",
        "Whether or not the cluster is quorate",
        flag(is_quorate),
    )
}

pub fn of_pacemaker(cib: &Document, now: DateTime) -> Vec<Family> {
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
