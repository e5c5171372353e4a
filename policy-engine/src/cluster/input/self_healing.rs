//! What self-healing and health checks add to the scheduler's input. Without their settings, nothing here has an effect.

use cib_model::Score;
use cib_model::scalar::parse_timeout_ms;
use cib_model::self_healing::{Kind, Record, UNIT_LIMIT};

use crate::cluster::Cluster;
use crate::cluster::constraint::Location;
use crate::cluster::situation::Situation;
use crate::model::ids::{NodeId, ResourceId};
use crate::model::notes::Notes;
use crate::model::role::Role;
use crate::model::table::ProbeMode;
use crate::model::texts::Texts;

/// The id of the location constraints that stand for dead links. No configured one has a space in its id.
pub(crate) const DEAD_LINK: &str = "dead link";
const NO_FAILBACK: &str = "\"no failback\" of self-healing";
/// Outweighs ordinary preferences, and yields to mandatory ones.
const HOLD_SCORE: i32 = 100_000;
/// The times of a health check, with their defaults in milliseconds.
const TIMEOUT: (&str, i64) = ("health-check-timeout", 5_000);
const STARTUP: (&str, i64) = ("health-check-startup", 60_000);

pub(super) fn add_locations(cluster: &mut Cluster<'_>) {
    if !cluster.options.self_healing {
        return;
    }
    let bans = Kind::LinkBan.read(cluster.document).filter_map(|ban| {
        let (address, node) =
            (cluster.resource_named(&ban.subject)?, cluster.find_node(None, Some(&ban.node))?);
        Some(location(
            DEAD_LINK,
            cluster.top(address),
            Role::Unknown,
            (node, Score::MINUS_INFINITY),
        ))
    });
    let mut all = Vec::from_iter(bans);
    for hold in
        Kind::NoFailback.read(cluster.document).filter_map(|hold| no_failback(cluster, &hold))
    {
        if !all.iter().any(|known| (known.resource, &known.nodes) == (hold.resource, &hold.nodes)) {
            all.push(hold);
        }
    }
    for location in all {
        cluster.add_location(location);
    }
}

fn location(
    id: &'static str,
    resource: ResourceId,
    role: Role,
    score: (NodeId, Score),
) -> Location<'static> {
    Location { id: id.into(), resource, role, probe: ProbeMode::Always, nodes: vec![score] }
}

/// A preference for the present node would override an agent that withdraws its promotion score. So for a primary, the
/// other node is banned instead, for as long as nothing asks the primary to leave.
fn no_failback(cluster: &Cluster<'_>, hold: &Record) -> Option<Location<'static>> {
    let (top, present) =
        (cluster.resource_named(&hold.subject)?, cluster.find_node(None, Some(&hold.text))?);
    let leaves = cluster.leaves(top).into_iter().map(|leaf| cluster.resource(leaf));
    let mut active = leaves.clone().filter(|leaf| leaf.active_on.contains(&present));
    if !cluster.resource(top).flags.promotable {
        let has_stayed = leaves.flat_map(|leaf| &leaf.active_on).all(|node| *node == present);
        return has_stayed.then(|| {
            location(NO_FAILBACK, top, Role::Unknown, (present, Score::from(HOLD_SCORE)))
        });
    }
    let node = cluster.node(present);
    let is_available = node.online
        && !(node.unclean || node.standby || node.shutdown)
        && Kind::LinkBan.read(cluster.document).all(|ban| ban.node != hold.text);
    let mut constraints =
        cluster.document.root().child("configuration")?.child("constraints")?.children();
    let is_moved = constraints.any(|constraint| {
        constraint.attribute("rsc") == Some(&hold.subject)
            && constraint.xml_id().is_some_and(|id| id.starts_with("cli-prefer-"))
    });
    let ban = (cluster.find_node(None, Some(&hold.node))?, Score::MINUS_INFINITY);
    (is_available
        && !is_moved
        && active.any(|leaf| leaf.current_role == Role::Promoted && !leaf.flags.failed))
    .then(|| location(NO_FAILBACK, top, Role::Promoted, ban))
}

impl<'d> Cluster<'d> {
    /// Whether a failed stop on this node blocks instead of causing fencing, because all nodes may share the fault.
    pub(in crate::cluster) fn spares_node(&self, resource: ResourceId, node: NodeId) -> bool {
        let (id, node) = (&*self.resource(resource).base_id, &*self.node(node).name);
        self.options.self_healing
            && Kind::FailedStop
                .read(self.document)
                .any(|first| first.subject == id && first.node != node)
    }

    pub(crate) fn heals_unit(&self, resource: ResourceId) -> bool {
        self.options.self_healing
            && self.switches.live
            && self.resource(resource).class == "systemd"
    }

    /// The `configured` timeout in milliseconds, or else the limit for a unit whose own timeouts apply.
    pub(super) fn unit_timeout(
        &self,
        resource: ResourceId,
        task: &str,
        configured: Option<i64>,
        meta: &mut Texts<'d>,
    ) -> Option<i64> {
        if !self.heals_unit(resource) || !matches!(task, "start" | "stop") {
            return configured;
        }
        let owner = if configured.is_some() { "cluster" } else { "systemd" };
        meta.insert("unit-timeout".into(), owner.into());
        configured.or(UNIT_LIMIT.as_millis().try_into().ok())
    }

    /// Passes the health check to a start or recurring monitor. Returns the milliseconds that it adds to the timeout.
    pub(super) fn add_health_check(
        &self,
        resource: ResourceId,
        task: &str,
        interval_ms: u64,
        meta: &mut Texts<'d>,
    ) -> i64 {
        let resource = self.resource(resource);
        let applies = task == "start" || task == "monitor" && interval_ms > 0;
        let target = applies.then(|| resource.meta("health-check")).flatten();
        let Some(target) = target.filter(|_| resource.is_primitive()) else { return 0 };
        meta.insert("health-check".into(), target.to_owned().into());
        let [_, startup] = [TIMEOUT, STARTUP].map(|(name, default)| {
            let given = resource.meta(name).and_then(|text| parse_timeout_ms(text).ok());
            let millis = given.filter(|millis| *millis > 0).unwrap_or(default).min(i32::MAX.into());
            meta.insert(name.into(), millis.to_string().into());
            millis
        });
        if task == "start" { startup } else { 0 }
    }

    /// A parameter with the digest of the settings that decide when a recurring monitor has failed, if it has any. The
    /// executor records it, so that a change reschedules the monitor.
    pub(crate) fn criteria_parameter(
        &self,
        resource: ResourceId,
        task: &str,
        interval_ms: u64,
    ) -> Option<(&'static str, String)> {
        if task != "monitor" || interval_ms == 0 {
            return None;
        }
        let definition = self.operation(resource, task, interval_ms, true);
        let has_sets = [definition.map(|op| op.element), self.operation_defaults]
            .into_iter()
            .any(|owner| owner.is_some_and(|owner| !owner.is_empty()));
        let values = has_sets.then(|| {
            self.operation_values(resource, task, interval_ms, definition, &mut Notes::default())
        });
        let threshold = values.and_then(|values| values.get("failure-threshold"));
        let meta = |name| self.resource(resource).meta(name);
        threshold.or(meta("health-check"))?;
        let settings =
            [threshold, meta("health-check"), meta(TIMEOUT.0)].map(Option::unwrap_or_default);
        Some(("CRM_monitor_criteria", cib_model::digest::md5_hex(settings.join("\n"))))
    }
}
