//! Resources that do not run as configured, with the scheduler's deciding reason.

mod history;
mod placement;
mod refusals;
mod reports;
mod state;
mod weakness;

use std::cell::OnceCell;
use std::collections::{BTreeMap, BTreeSet};

use cib_model::Score;
use cib_model::settings::{MetaAttribute, Settings};
use cluster_incident::refusal::RefusedAction;
use policy_engine::explain::{Loss, Outcome, Source};
use policy_engine::report::monitor::NoQuorumPolicy;
use policy_engine::report::moves;
use policy_engine::status::{Action, Instance, InstanceKind, NodeState, Resource, Role, State};
use policy_engine::{Options, Plan, related_resources};

pub(super) use self::history::last_failure;
use self::history::{cleanup, describe, failures, past_failures, resource_of};
pub(super) use self::placement::placement;
use self::state::{Shortfall, is_up, shortfall, wanted};
use super::{Cluster, counted, listed, settings};
use crate::health::Severity::{Critical, Note, Warning};
use crate::health::{Code, Finding};

const TWICE: &str = "This can corrupt its data. Its multiple-active setting decides the recovery.";
const INDIRECT: &str =
    "None of its own operations failed; its host, or a resource inside it, may have.";
const WAIT: [&str; 2] = ["crm_resource", "--wait"];

pub(super) fn check(cluster: &Cluster<'_>, out: &mut Vec<Finding>) {
    let checker = Checker {
        cluster,
        explained: OnceCell::new(),
        related: OnceCell::new(),
        refused: refusals::read(cluster.cib),
    };
    let mut covered = BTreeSet::new();
    for resource in cluster.typed.resources() {
        for (finding, primitive) in checker.faults(resource) {
            covered.insert(primitive.primitive.as_str());
            out.push(finding);
        }
        let refusal = refusals::finding(&checker.refused, resource, cluster.facts.program);
        out.extend(refusal.or_else(|| checker.shortfall(resource)));
        out.extend(disabled(cluster, resource));
        out.extend(unmanaged(cluster, resource));
    }
    out.extend(reports::findings(cluster));
    out.extend(weakness::degraded(cluster));
    out.extend(weakness::without_replica(cluster));
    out.extend(past_failures(cluster, &covered));
    out.extend(checker.transition());
}

struct Checker<'c> {
    cluster: &'c Cluster<'c>,
    /// Recording the reasons is costly, and a healthy cluster needs none.
    explained: OnceCell<Plan>,
    related: OnceCell<BTreeMap<String, usize>>,
    refused: Vec<RefusedAction>,
}

impl Checker<'_> {
    fn plan(&self, explain: bool) -> Plan {
        policy_engine::plan(
            self.cluster.cib,
            self.cluster.facts.now,
            &Options { explain, ..Options::of(self.cluster.cib) },
        )
    }

    fn explained(&self) -> &Plan {
        self.explained.get_or_init(|| self.plan(true))
    }

    fn reason(&self, id: &str) -> &str {
        let record = self.explained().record.as_ref();
        record.and_then(|record| record.reason(id)).unwrap_or("The scheduler gives no reason.")
    }

    /// Primitives that are blocked, active twice, or failed.
    fn faults<'s>(&self, resource: &'s Resource) -> Vec<(Finding, &'s Instance)> {
        let faults = resource.instances().filter_map(|primitive| {
            let (id, nodes) =
                (primitive.name(), [&primitive.nodes[..], &primitive.lost_on].concat());
            let on =
                if nodes.is_empty() { String::new() } else { format!(" on {}", listed(&nodes)) };
            let (code, state) = match primitive {
                Instance { blocked: true, .. } => (Code::ResourceBlocked, "is blocked"),
                _ if self.is_active_twice(primitive) => (Code::ResourceMultipleActive, "is active"),
                _ if primitive.failed => (Code::ResourceFailed, "has failed"),
                _ => return None,
            };
            let failure = failures(self.cluster, &primitive.primitive)
                .max_by_key(|failure| (nodes.contains(&failure.node), failure.last_rc_change));
            let reason = match (code, failure) {
                (Code::ResourceMultipleActive, _) => TWICE.to_owned(),
                (_, Some(failure)) => describe(failure),
                (Code::ResourceFailed, None) => INDIRECT.to_owned(),
                (_, None) => self.reason(&primitive.id).to_owned(),
            };
            let reason = reason + self.awaited_check(primitive);
            let is_minor =
                code == Code::ResourceFailed && (is_up(resource) || primitive.is_fence_device());
            let severity = if is_minor { Warning } else { Critical };
            let title = format!("{} {id} {state}{on}", noun(primitive));
            let finding = Finding::new(severity, code, id, title, reason);
            // A cleanup skips a resource without failures, so nothing would be probed again.
            if code != Code::ResourceFailed && nodes.len() > 1 {
                let advice = "If this lasts, stop it by hand on all nodes but one, then";
                let refresh = [self.cluster.facts.program, "resource", "cleanup", id, "--refresh"];
                return Some((finding.fix(advice, &refresh), primitive));
            }
            let advice = match code {
                Code::ResourceBlocked => "Stop it there by hand and fix the cause, then",
                _ => "Once the cause is fixed",
            };
            Some((finding.fix(advice, &cleanup(self.cluster, id)), primitive))
        });
        faults.collect()
    }

    fn awaited_check(&self, primitive: &Instance) -> &'static str {
        let meta = || Settings::at(self.cluster.cib, self.cluster.facts.now).meta(&primitive.id);
        let waits = primitive.pending == Some(Action::Start)
            && meta().text(MetaAttribute::HealthCheck).is_some();
        if waits { " Its start waits for the health check to pass." } else { "" }
    }

    /// A live migration leaves a resource on both nodes, also if it fails. A fence device or connection has no data,
    /// and is recovered before its lost node is fenced.
    fn is_active_twice(&self, primitive: &Instance) -> bool {
        let mut own = failures(self.cluster, &primitive.primitive);
        let is_migrating = primitive.pending == Some(Action::Migrate)
            || primitive.failed && own.any(|failure| failure.task == "migrate_to");
        let has_data =
            !matches!(primitive.kind, InstanceKind::FenceDevice | InstanceKind::Connection);
        has_data && !is_migrating && primitive.nodes.len() + primitive.lost_on.len() > 1
    }

    /// A resource that does not run, or not in the configured number or role. A fault is the better finding.
    fn shortfall(&self, resource: &Resource) -> Option<Finding> {
        let is_fault = |one: &Instance| one.blocked || one.failed;
        if self.cluster.status.facts.stop_all_resources || resource.instances().any(is_fault) {
            return None;
        }
        let Shortfall { severity, code, state, stopped } = shortfall(resource)?;
        // A start is harmless unless it follows a failure.
        let has_failed =
            |one: &Instance| one.managed && failures(self.cluster, &one.primitive).next().is_some();
        let is_outage = code == Code::ResourceStopped && stopped.is_some_and(has_failed);
        let severity = if is_outage { Critical } else { severity };
        // A device whose resource is stopped can still fence, but is not monitored.
        let (severity, code, noun) = match wanted(resource).all(Instance::is_fence_device) {
            true => (severity.min(Warning), Code::FenceDevice, "Fence device"),
            false => (severity, code, "Resource"),
        };
        let id = resource.id.as_str();
        let finding =
            |reason: &str| Finding::new(severity, code, id, format!("{noun} {id} {state}"), reason);
        if let Some(finding) = stopped.and_then(|primitive| self.waiting(primitive, finding)) {
            return Some(finding);
        }
        let asked = stopped
            .filter(|_| code == Code::ResourceDegraded || resource.replicas().len() == 1)
            .map_or(id, |one| &one.id);
        let mut finding = self.with_fix(finding(self.reason(asked)), resource);
        if code == Code::ResourceNotPromoted {
            // The scheduler knows only that the scores are low.
            let mut reports = reports::Reports::read(self.cluster.cib).of(resource, "waiting");
            reports.dedup_by(|one, other| one.2 == other.2);
            for (_, node, text) in reports.iter().take(3) {
                finding.reason += &format!(" Its agent on {node} reports: {text}.");
            }
        }
        Some(finding)
    }

    /// For a primitive that has a node, the deciding reason explains the choice of that node, not the delay.
    fn waiting(&self, primitive: &Instance, finding: impl Fn(&str) -> Finding) -> Option<Finding> {
        let (plan, facts) = (self.explained(), &self.cluster.status.facts);
        let placements = &plan.record.as_ref()?.placements;
        let node = placements.iter().find(|one| one.resource == primitive.id)?.assigned.as_ref()?;
        let mut changes = plan
            .summary
            .resources
            .iter()
            .filter(|line| !line.blocked && line.destination.is_some());
        if primitive.state == State::Starting || changes.any(|line| line.resource == primitive.id) {
            let reason = match (primitive.lost_on.first(), primitive.state) {
                (Some(lost), _) => format!("It starts on {node} once {lost} is fenced."),
                (None, State::Unknown) => {
                    format!("It has not been probed on {} yet.", listed(&primitive.unprobed_on))
                }
                (None, _) => {
                    format!("Its start on {node} is pending.{}", self.awaited_check(primitive))
                }
            };
            return Some(self.with_wait(finding(&reason), "Wait for it"));
        }
        let needs_quorum =
            !facts.quorate && facts.no_quorum_policy != NoQuorumPolicy::Ignore && primitive.managed;
        needs_quorum.then(|| finding("It cannot start because the partition has no quorum."))
    }

    /// `crm_resource --wait` may never return while an action is refused or a node is unclean. Their findings have
    /// the remedy.
    fn with_wait(&self, finding: Finding, advice: &str) -> Finding {
        let is_clean =
            self.cluster.typed.nodes().iter().all(|node| node.state != NodeState::Unclean);
        if is_clean && self.refused.is_empty() { finding.fix(advice, &WAIT) } else { finding }
    }

    /// Chooses the command by what bans the resource, or a related one that falls short too, from an available node.
    fn with_fix(&self, finding: Finding, resource: &Resource) -> Finding {
        let cluster = self.cluster;
        let sets = self.related.get_or_init(|| related_resources(cluster.cib, cluster.facts.now));
        let set = sets.get(resource.id.as_str());
        let related = cluster.typed.resources().filter(|other| {
            other.id != resource.id
                && sets.get(other.id.as_str()) == set
                && shortfall(other).is_some()
        });
        for suspect in [resource].into_iter().chain(related) {
            let bans = self.bans(suspect);
            let is_ban = |id: &str| bans.iter().any(|ban| ban.constraint.as_deref() == Some(id));
            let moves = moves::select(cluster.cib, None, None);
            if let Some(constraint) = moves.iter().find(|one| is_ban(one.id)) {
                return settings::clear(cluster, finding, constraint);
            }
            let own = |id: &&str| suspect.instances().any(|one| one.primitive.as_str() == *id);
            let failed = cluster.status.details.failures.iter().map(resource_of).find(own);
            if let Some(id) = failed.filter(|_| bans.iter().any(|ban| ban.kind == "failures")) {
                return finding.fix("Once the cause is fixed", &cleanup(cluster, id));
            }
        }
        let explain = [cluster.facts.program, "simulate", "-L", "--explain", &resource.id];
        finding.fix("Show the scores and constraints", &explain)
    }

    /// The sources of the negative scores of a resource and its parts, on nodes that could run them.
    fn bans(&self, resource: &Resource) -> Vec<&Source> {
        let is_own = |id: &str| {
            resource.id.as_str() == id
                || resource.instances().any(|one| one.primitive.as_str() == id)
        };
        let all = self.explained().record.iter().flat_map(|record| &record.placements);
        let mut bans = Vec::new();
        for placement in
            all.filter(|one| is_own(&one.base_id) || one.parts.iter().any(|it| is_own(it)))
        {
            let nodes = placement.nodes.iter();
            let available =
                nodes.filter(|it| !matches!(it.outcome, Outcome::Lost(Loss::Unavailable(_))));
            let scores = available.flat_map(|node| node.contributions.iter().chain(&node.later));
            bans.extend(scores.filter(|it| it.after < Score::ZERO).map(|it| &it.source));
            let ranks = placement.promotion.iter().flat_map(|promotion| &promotion.priority);
            bans.extend(ranks.filter(|it| it.after < Score::ZERO).map(|it| &it.source));
        }
        bans
    }

    fn transition(&self) -> Option<Finding> {
        let plain;
        let plan = match self.explained.get() {
            Some(plan) => plan,
            None => {
                plain = self.plan(false);
                &plain
            }
        };
        let lines = plan.summary.resources.iter().filter(|line| !line.blocked);
        let changes: Vec<String> =
            lines.map(|line| format!("{} {}", line.verb, line.resource)).collect();
        let title = format!("{} pending", counted(changes.len(), "resource action"));
        let mut reason = listed(&changes) + ".";
        if policy_engine::is_native(self.cluster.cib) {
            let delays = plan.summary.possible_delays(self.cluster.cib);
            reason.extend(delays.iter().map(|delay| format!(" The DC may delay {delay}.")));
        }
        let finding = Finding::new(Note, Code::Transition, "cluster", title, reason);
        (!changes.is_empty()).then(|| self.with_wait(finding, "Wait for them"))
    }
}

fn noun(primitive: &Instance) -> &'static str {
    if primitive.is_fence_device() { "Fence device" } else { "Resource" }
}

/// The id to which a meta-attribute of a primitive is due: the whole resource's if that has it too.
fn holder<'s>(whole: &'s Resource, has_it: bool, primitive: &'s Instance) -> &'s str {
    if has_it { &whole.id } else { primitive.primitive.as_str() }
}

fn disabled(cluster: &Cluster<'_>, resource: &Resource) -> Option<Finding> {
    // A stop stage overrides any target role, and has a finding of its own.
    let is_staged = |one: &Instance| {
        let mut ids = one.bundle.iter().chain([&one.primitive]);
        cluster.stage.as_ref().is_some_and(|stage| ids.any(|id| stage.resources.contains(id)))
    };
    let primitive =
        resource.instances().find(|one| one.is_disabled() && !one.removed && !is_staged(one))?;
    let id = holder(resource, resource.target_role == Some(Role::Stopped), primitive);
    let (severity, code, consequence) = match primitive.is_fence_device() {
        true if cluster.status.facts.fencing_enabled => {
            (Warning, Code::FenceDevice, ", so it cannot fence")
        }
        _ => (Note, Code::ResourceDisabled, ""),
    };
    let title = format!("{} {id} is disabled", noun(primitive));
    let finding = Finding::new(
        severity,
        code,
        id,
        title,
        format!("Its target-role is Stopped{consequence}."),
    );
    Some(finding.fix("Enable it", &[cluster.facts.program, "resource", "start", id]))
}

/// Maintenance of the cluster or of a node has a finding of its own.
fn unmanaged(cluster: &Cluster<'_>, resource: &Resource) -> Option<Finding> {
    let in_maintenance =
        |name: &String| cluster.typed.node(name).is_some_and(|node| node.maintenance);
    let primitive = resource.instances().find(|one| {
        let is_explained =
            one.blocked || one.removed || one.nodes.iter().chain(&one.lost_on).any(in_maintenance);
        !one.managed && !is_explained && !cluster.status.facts.maintenance_mode
    })?;
    let id = holder(resource, !resource.managed, primitive);
    let (state, reason) = match primitive.maintenance {
        true => ("in maintenance", "It is neither monitored nor recovered."),
        false => ("unmanaged", "It is not recovered if it fails."),
    };
    let title = format!("{} {id} is {state}", noun(primitive));
    Some(
        Finding::new(Warning, Code::ResourceUnmanaged, id, title, reason)
            .fix("When the work is done", &[cluster.facts.program, "maintenance", "off", id]),
    )
}

pub(super) fn summary(cluster: &Cluster<'_>) -> String {
    let all = cluster.typed.instances().filter(|one| !one.removed);
    let (disabled, wanted): (Vec<_>, Vec<_>) = all.partition(|one| one.is_disabled());
    let running = wanted.iter().filter(|one| one.is_running()).count();
    let text = format!("{running} of {} running", counted(wanted.len(), "instance"));
    match disabled.len() {
        0 => text,
        count => format!("{text}, {count} more disabled"),
    }
}
