//! What self-healing and health checks add to the scheduler's input. Without their settings, nothing here has an effect.

use cib_model::Score;
use cib_model::scalar::parse_timeout_ms;
use cib_model::self_healing::{Kind, UNIT_LIMIT};

use crate::cluster::Cluster;
use crate::cluster::constraint::Location;
use crate::model::ids::ResourceId;
use crate::model::notes::Notes;
use crate::model::role::Role;
use crate::model::table::ProbeMode;
use crate::model::texts::Texts;

/// The id of the location constraints that stand for dead links. No configured one has a space in its id.
pub(crate) const DEAD_LINK: &str = "dead link";
/// The times of a health check, with their defaults in milliseconds.
const TIMEOUT: (&str, i64) = ("health-check-timeout", 5_000);
const STARTUP: (&str, i64) = ("health-check-startup", 60_000);

pub(super) fn ban_dead_links(cluster: &mut Cluster<'_>) {
    if !cluster.options.self_healing {
        return;
    }
    for ban in Kind::LinkBan.read(cluster.document) {
        let found =
            cluster.resource_named(&ban.subject).zip(cluster.find_node(None, Some(&ban.node)));
        let Some((address, node)) = found else { continue };
        cluster.add_location(Location {
            id: DEAD_LINK.into(),
            resource: cluster.top(address),
            role: Role::Unknown,
            probe: ProbeMode::Always,
            nodes: vec![(node, Score::MINUS_INFINITY)],
        });
    }
}

impl<'d> Cluster<'d> {
    /// Whether the failed stop with this transition key blocks, because the resource has already cost a node.
    pub(in crate::cluster) fn spares_node(&self, resource: ResourceId, key: Option<&str>) -> bool {
        let id = &*self.resource(resource).base_id;
        self.options.self_healing
            && Kind::FailedStop
                .read(self.document)
                .any(|first| first.subject == id && Some(&*first.text) != key)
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
