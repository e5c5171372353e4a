//! What self-healing and health checks add to the scheduler's input. Without their settings, nothing here has an effect.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use cib_model::records::{FailedStop, HealthCheck, LinkBan, NoFailback, Record, Retry};
use cib_model::scalar::parse_timeout_ms;
use cib_model::self_healing::{UNIT_LIMIT, health_check_digest};
use cib_model::settings::MetaAttribute;
use cib_model::{Document, Element, Score};
use cib_text::without_number;

use crate::cluster::Cluster;
use crate::cluster::constraint::Location;
use crate::cluster::dependencies::Dependencies;
use crate::cluster::resource::Resource;
use crate::cluster::situation::Situation;
use crate::model::ids::{NodeId, ResourceId};
use crate::model::notes::Notes;
use crate::model::role::Role;
use crate::model::table::ProbeMode;
use crate::model::texts::Texts;

/// The id of the location constraints that stand for dead links. No configured one has a space in its id.
pub(crate) const DEAD_LINK: &str = "dead link";
const HOLD: &str = "\"no failback\" of self-healing";
/// The times of a health check, with their defaults in milliseconds.
const TIMEOUT: (MetaAttribute, i64) = (MetaAttribute::HealthCheckTimeout, 5_000);
const STARTUP: (MetaAttribute, i64) = (MetaAttribute::HealthCheckStartup, 60_000);
const LONGEST_STARTUP: i64 = UNIT_LIMIT.as_millis() as i64;

/// The records that are consulted for many resources, by primitive.
#[derive(Debug, Default)]
pub(in crate::cluster) struct Records {
    retries: BTreeMap<String, Retry>,
    failed_stops: BTreeMap<String, FailedStop>,
}

impl Records {
    pub fn read(cib: &Document) -> Records {
        Records {
            retries: Retry::read(cib).map(|it| (it.primitive.clone(), it)).collect(),
            failed_stops: FailedStop::read(cib).map(|it| (it.primitive.clone(), it)).collect(),
        }
    }
}

pub(super) fn add_locations(cluster: &mut Cluster<'_>) {
    if !cluster.options.self_healing {
        return;
    }
    let bans = LinkBan::read(cluster.document).filter_map(|ban| {
        let (address, node) =
            (cluster.resource_named(&ban.address)?, cluster.find_node(None, Some(&ban.node))?);
        Some((DEAD_LINK, cluster.top(address), node, Score::MINUS_INFINITY))
    });
    // A stored hold of 0.4.0 gives the present node as much as the fixed preference for the other one.
    let holds = NoFailback::read(cluster.document).filter_map(|hold| {
        let (top, home) = cluster
            .held_resource(&hold)
            .filter(|(top, _)| !cluster.resource(*top).flags.promotable)?;
        let preferences = cluster.lookups.locations().filter_map(|location| {
            let resource = cluster.resource_named(location.attribute("rsc")?)?;
            let score = Score::parse(location.attribute("score")?).ok()?;
            let applies =
                cluster.top(resource) == top && location.attribute("node") == Some(&hold.node);
            (applies && score > Score::ZERO && score < Score::INFINITY).then_some(score)
        });
        Some((HOLD, top, home, preferences.sum()))
    });
    for (id, resource, node, score) in Vec::from_iter(bans.chain(holds)) {
        let (role, probe) = (Role::Unknown, ProbeMode::Always);
        cluster.add_location(Location {
            id: id.into(),
            resource,
            role,
            probe,
            nodes: vec![(node, score)],
        });
    }
}

impl<'d> Cluster<'d> {
    /// The resource and the node of a hold, unless the resource or its primary has moved.
    pub(crate) fn held_resource(&self, hold: &NoFailback) -> Option<(ResourceId, NodeId)> {
        let (top, home) =
            (self.resource_named(&hold.resource)?, self.find_node(None, Some(&hold.home))?);
        let leaves = self.leaves(top).into_iter().map(|leaf| self.resource(leaf));
        let located =
            leaves.filter(|leaf| leaf.instance.is_none() || leaf.current_role == Role::Promoted);
        let nodes = Vec::from_iter(located.flat_map(|leaf| &leaf.active_on));
        (nodes.is_empty() || nodes.contains(&&home)).then_some((top, home))
    }

    /// How far these location constraints of a promotable clone and its companions favour `node` over `home`.
    pub(crate) fn lead(
        &self,
        top: ResourceId,
        [node, home]: [NodeId; 2],
        counts: impl Fn(&Location<'_>) -> bool,
    ) -> i64 {
        let names =
            |resource| self.leaves(resource).into_iter().map(|leaf| &*self.resource(leaf).base_id);
        let (own, dependencies) = (BTreeSet::from_iter(names(top)), Dependencies::of(self));
        let companions = BTreeSet::from_iter(own.iter().flat_map(|id| dependencies.companions(id)));
        let locations = self.locations.iter().filter(|location| {
            counts(location) && names(location.resource).any(|id| companions.contains(id))
        });
        let sign = |on: NodeId| i64::from(on == node) - i64::from(on == home);
        let scores = locations.flat_map(|location| &location.nodes);
        scores.map(|(on, score)| sign(*on) * i64::from(score.value())).sum()
    }

    /// Whether a location is configured, and depends on no node attribute that an agent could set.
    pub(crate) fn is_fixed(&self, location: &Location<'_>) -> bool {
        self.lookups.location(&location.id).is_some_and(|constraint| {
            let parts = self.lookups.rule_of(constraint).into_iter().flat_map(Element::descendants);
            let mut names = parts
                .flat_map(|part| ["attribute", "score-attribute"].map(|name| part.attribute(name)))
                .flatten();
            names.all(|name| name.starts_with('#'))
        })
    }

    /// Whether a retry has brought this replica back to the node, and the constraints favour it no more than then.
    pub(crate) fn is_held_back(&self, instance: ResourceId, node: NodeId) -> bool {
        let mut holds = NoFailback::read(self.document);
        holds.any(|hold| {
            hold.node == self.node(node).name
                && self.held_resource(&hold).is_some_and(|(top, home)| {
                    top == self.top(instance)
                        && hold
                            .lead
                            .is_none_or(|lead| self.lead(top, [node, home], |_| true) <= lead)
                })
        })
    }

    /// Without a stickiness, each attempt to start a broken resource would move healthy ones, to balance the nodes.
    pub(super) fn stickiness(&self, configured: Option<Score>) -> Score {
        let is_retrying = || self.records.retries.values().any(Retry::is_active);
        match configured {
            _ if !self.options.self_healing => configured.unwrap_or(Score::ZERO),
            Some(score) if score != Score::ZERO || !is_retrying() => score,
            _ => Score::from(1),
        }
    }

    /// Whether a retry of this primitive is running or planned.
    pub(crate) fn is_retried(&self, leaf: ResourceId) -> bool {
        self.options.self_healing
            && self.records.retries.get(&*self.resource(leaf).base_id).is_some_and(Retry::is_active)
    }

    /// Whether a primitive is active on a sound node, has not failed, and is neither starting nor stopping.
    pub(crate) fn runs_well(&self, leaf: &Resource<'_>) -> bool {
        !leaf.flags.failed
            && leaf.pending.is_none_or(|action| !matches!(action.task, "start" | "stop"))
            && leaf.active_on.iter().any(|node| self.presence(*node).is_sound())
    }

    /// The primitive or its instance on a node, if it [runs well](Self::runs_well) there.
    pub(crate) fn running_on(&self, leaf: ResourceId, node: NodeId) -> Option<&Resource<'d>> {
        let mut active = self.node(node).active.iter().map(|other| self.resource(*other));
        active.find(|other| other.base_id == self.resource(leaf).base_id && self.runs_well(other))
    }

    /// Whether a start may wait for a health check or a unit. The DC can cancel that wait.
    pub(crate) fn start_may_wait(&self, resource: ResourceId) -> bool {
        self.heals_unit(resource)
            || self.switches.live
                && self.resource(resource).meta(MetaAttribute::HealthCheck).is_some()
    }

    /// Whether a failed stop on this node blocks instead of causing fencing, because all nodes may share the fault.
    pub(in crate::cluster) fn spares_node(&self, resource: ResourceId, node: NodeId) -> bool {
        let (id, node) = (&*self.resource(resource).base_id, &*self.node(node).name);
        self.options.self_healing
            && self
                .records
                .failed_stops
                .get(id)
                .is_some_and(|stop| stop.target.as_deref() != Some(node))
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
        let target = applies.then(|| resource.meta(MetaAttribute::HealthCheck)).flatten();
        let Some(target) = target.filter(|_| resource.is_primitive()) else { return 0 };
        meta.insert(MetaAttribute::HealthCheck.name().into(), target.to_owned().into());
        let [timeout, startup] = [TIMEOUT, STARTUP].map(|(name, _)| {
            let given = resource.meta(name).and_then(|text| parse_timeout_ms(text).ok());
            given.filter(|millis| *millis > 0).map(|millis| millis.min(i32::MAX.into()))
        });
        if timeout.is_none() {
            meta.insert("health-check-late".into(), "degraded".into());
        }
        let digest = health_check_digest(&resource.base_id, target, timeout.unwrap_or(TIMEOUT.1));
        let checks = HealthCheck::read(self.document).filter(|it| it.digest == digest);
        if let Some(best) = checks.map(|it| it.result).max() {
            meta.insert("health-check-record".into(), best.word().into());
        }
        // A service may need longer than the starts that have failed were given.
        let startup = startup.unwrap_or_else(|| {
            let longest = self.longest_failed_start(&resource.base_id);
            (longest.min(UNIT_LIMIT).as_millis() as i64 * 2).clamp(STARTUP.1, LONGEST_STARTUP)
        });
        meta.insert(TIMEOUT.0.name().into(), timeout.unwrap_or(TIMEOUT.1).to_string().into());
        meta.insert(STARTUP.0.name().into(), startup.to_string().into());
        if task == "start" { startup } else { 0 }
    }

    /// On any node. A retry erases the history, so its record has the earlier ones.
    pub(crate) fn longest_failed_start(&self, primitive: &str) -> Duration {
        let entries = self.failed_operations.iter().map(|failed| failed.element).filter(|entry| {
            entry.attribute("operation") == Some("start")
                && entry.parent().and_then(Element::xml_id).map(without_number) == Some(primitive)
        });
        let times = entries.filter_map(|entry| entry.attribute("exec-time")?.parse().ok());
        let recorded = self.records.retries.get(primitive).and_then(|retry| retry.longest_start);
        times.map(Duration::from_millis).chain(recorded).max().unwrap_or_default()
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
        let threshold =
            values.and_then(|values| values.get(MetaAttribute::FailureThreshold.name()));
        let meta = |name| self.resource(resource).meta(name);
        threshold.or(meta(MetaAttribute::HealthCheck))?;
        let settings = [threshold, meta(MetaAttribute::HealthCheck), meta(TIMEOUT.0)]
            .map(Option::unwrap_or_default);
        Some(("CRM_monitor_criteria", cib_model::digest::md5_hex(settings.join("\n"))))
    }
}
