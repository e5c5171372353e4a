//! Resources that do not run as configured, with the scheduler's deciding reason.

mod history;
mod refusals;
mod state;

use std::cell::OnceCell;
use std::collections::BTreeSet;

use cluster_client::edit::location;
use cluster_client::{leaves, without_number};
use cluster_incident::refusal::RefusedAction;
use policy_engine::report::snapshot::{PrimitiveStatus, ResourceFacts};
use policy_engine::{Options, Plan, plan};

use self::history::{cleanup, describe, failures, past_failures, resource_of};
use self::state::{Resource, Shortfall, has_failed, has_target_role, is_disabled, is_running};
use super::{Cluster, counted, fencing, listed, settings};
use crate::Severity::{Critical, Note, Warning};
use crate::{Code, Finding};

const TWICE: &str = "This can corrupt its data. Its multiple-active setting decides the recovery.";
const INDIRECT: &str =
    "None of its own operations failed; its host, or a resource inside it, may have.";
const WAIT: [&str; 2] = ["crm_resource", "--wait"];

pub(super) fn check(cluster: &Cluster<'_>, out: &mut Vec<Finding>) {
    let checker =
        Checker { cluster, explained: OnceCell::new(), refused: refusals::read(cluster.cib) };
    let mut covered = BTreeSet::new();
    for resource in cluster.status.snapshot.resources.iter().map(Resource::of) {
        for (finding, primitive) in checker.faults(&resource) {
            covered.insert(without_number(&primitive.facts.id));
            out.push(finding);
        }
        let refusal = refusals::finding(&checker.refused, &resource, cluster.facts.program);
        out.extend(refusal.or_else(|| checker.shortfall(&resource)));
        out.extend(disabled(cluster, &resource));
        out.extend(unmanaged(cluster, &resource));
    }
    out.extend(past_failures(cluster, &covered));
    out.extend(checker.transition());
}

struct Checker<'c> {
    cluster: &'c Cluster<'c>,
    /// Recording the reasons is costly, and a healthy cluster needs none.
    explained: OnceCell<Plan>,
    refused: Vec<RefusedAction>,
}

impl Checker<'_> {
    fn plan(&self, explain: bool) -> Plan {
        plan(self.cluster.cib, self.cluster.facts.now, &Options { explain, ..Options::default() })
    }

    fn explained(&self) -> &Plan {
        self.explained.get_or_init(|| self.plan(true))
    }

    fn reason(&self, id: &str) -> &str {
        let record = self.explained().record.as_ref();
        record.and_then(|record| record.reason(id)).unwrap_or("The scheduler gives no reason.")
    }

    /// Primitives that are blocked, active twice, or failed.
    fn faults<'s>(&self, resource: &Resource<'s>) -> Vec<(Finding, &'s PrimitiveStatus)> {
        let faults = resource.primitives.iter().filter_map(|primitive| {
            let id = primitive.shown_id.as_str();
            let nodes: Vec<&str> = primitive.nodes.iter().map(|(name, ..)| &**name).collect();
            let on =
                if nodes.is_empty() { String::new() } else { format!(" on {}", listed(&nodes)) };
            let (code, state) = match primitive {
                PrimitiveStatus { blocked: true, .. } => (Code::ResourceBlocked, "is blocked"),
                _ if nodes.len() > 1 && !self.is_migrating(primitive) => {
                    (Code::ResourceMultipleActive, "is active")
                }
                _ if has_failed(primitive) => (Code::ResourceFailed, "has failed"),
                _ => return None,
            };
            let failure = failures(self.cluster, without_number(id))
                .max_by_key(|failure| (nodes.contains(&&*failure.node), failure.last_rc_change));
            let reason = match (code, failure) {
                (Code::ResourceMultipleActive, _) => TWICE.to_owned(),
                (_, Some(failure)) => describe(failure),
                (Code::ResourceFailed, None) => INDIRECT.to_owned(),
                (_, None) => self.reason(&primitive.facts.id).to_owned(),
            };
            let is_minor =
                code == Code::ResourceFailed && (resource.is_up() || fencing::is_device(primitive));
            let severity = if is_minor { Warning } else { Critical };
            let title = format!("{} {id} {state}{on}", noun(primitive));
            let finding = Finding::new(severity, code, id, title, reason);
            let advice = match code {
                Code::ResourceBlocked => "Stop it there by hand and fix the cause, then",
                _ => "Once the cause is fixed",
            };
            Some((finding.fix(advice, &cleanup(id)), *primitive))
        });
        faults.collect()
    }

    /// Between the two halves of a live migration, a resource is active on both nodes.
    fn is_migrating(&self, primitive: &PrimitiveStatus) -> bool {
        let histories =
            self.cluster.status.details.histories.iter().flat_map(|node| &node.resources);
        let mut own = histories.filter(|history| history.id == primitive.shown_id);
        primitive.role == "Migrating"
            || own.any(|history| {
                history.operations.last().is_some_and(|last| last.task == "migrate_to")
            })
    }

    /// A resource that does not run, or not in the configured number or role. A fault is the better finding.
    fn shortfall(&self, resource: &Resource<'_>) -> Option<Finding> {
        let is_fault = |one: &&PrimitiveStatus| one.blocked || has_failed(one);
        if self.cluster.status.facts.stop_all_resources || resource.primitives.iter().any(is_fault)
        {
            return None;
        }
        let Shortfall { severity, code, state, stopped } = resource.shortfall()?;
        // A device whose resource is stopped can still fence, but is not monitored.
        let (severity, code, noun) = match resource.wanted().all(fencing::is_device) {
            true => (severity.min(Warning), Code::FenceDevice, "Fence device"),
            false => (severity, code, "Resource"),
        };
        let id = resource.facts.id.as_str();
        let finding =
            |reason: &str| Finding::new(severity, code, id, format!("{noun} {id} {state}"), reason);
        if let Some(finding) = stopped.and_then(|primitive| self.waiting(primitive, finding)) {
            return Some(finding);
        }
        let asked =
            stopped.filter(|_| resource.instances().len() == 1).map_or(id, |one| &one.facts.id);
        Some(self.with_fix(finding(self.reason(asked)), resource))
    }

    /// For a primitive that has a node, the deciding reason explains the choice of that node, not the delay.
    fn waiting(
        &self,
        primitive: &PrimitiveStatus,
        finding: impl Fn(&str) -> Finding,
    ) -> Option<Finding> {
        let (plan, facts) = (self.explained(), &self.cluster.status.facts);
        let placements = &plan.record.as_ref()?.placements;
        let node =
            placements.iter().find(|one| one.resource == primitive.facts.id)?.assigned.as_ref()?;
        let mut changes = plan
            .summary
            .resources
            .iter()
            .filter(|line| !line.blocked && line.destination.is_some());
        if primitive.role == "Starting" || changes.any(|line| line.resource == primitive.facts.id) {
            let reason = match primitive.nodes.iter().find(|(.., online)| !online) {
                Some((lost, ..)) => format!("It starts on {node} once {lost} is fenced."),
                None => format!("Its start on {node} is pending."),
            };
            return Some(self.with_wait(finding(&reason), "Wait for it"));
        }
        let needs_quorum =
            !facts.quorate && facts.no_quorum_policy != "ignore" && primitive.facts.managed;
        needs_quorum.then(|| finding("It cannot start because the partition has no quorum."))
    }

    /// `crm_resource --wait` may never return while an action is refused or a node is unclean. Their findings have
    /// the remedy.
    fn with_wait(&self, finding: Finding, advice: &str) -> Finding {
        let is_clean = self.cluster.status.snapshot.nodes.iter().all(|node| !node.unclean);
        if is_clean && self.refused.is_empty() { finding.fix(advice, &WAIT) } else { finding }
    }

    /// Chooses the command by the ids that the deciding reason names.
    fn with_fix(&self, finding: Finding, resource: &Resource<'_>) -> Finding {
        let cluster = self.cluster;
        let is_in_id = |c: char| c.is_alphanumeric() || "-_.".contains(c);
        let words = finding.reason.split(|c| !is_in_id(c)).map(|word| word.trim_end_matches('.'));
        let named: BTreeSet<String> = words.map(str::to_owned).collect();
        let constraints = location::select(cluster.cib, None, None);
        if let Some(constraint) = constraints.iter().find(|one| named.contains(one.id)) {
            return settings::clear(finding, constraint);
        }
        let own =
            |id: &str| resource.primitives.iter().any(|one| without_number(&one.facts.id) == id);
        let mut failed = cluster.status.details.failures.iter().map(resource_of);
        if let Some(id) = failed.find(|id| named.contains(*id) || own(id))
            && finding.reason.contains("fail")
        {
            return finding.fix("Once the cause is fixed", &cleanup(id));
        }
        let explain = [cluster.facts.program, "simulate", "-L", "--explain", &resource.facts.id];
        finding.fix("Show the scores and constraints", &explain)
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
        let finding =
            Finding::new(Note, Code::Transition, "cluster", title, listed(&changes) + ".");
        (!changes.is_empty()).then(|| self.with_wait(finding, "Wait for them"))
    }
}

fn noun(primitive: &PrimitiveStatus) -> &'static str {
    if fencing::is_device(primitive) { "Fence device" } else { "Resource" }
}

fn set_meta<'w>(id: &'w str, name: &'w str, value: &'w str) -> [&'w str; 8] {
    ["crm_resource", "-r", id, "--meta", "-p", name, "-v", value]
}

/// The id to which a meta-attribute of a primitive is due: the whole resource's if that has it too.
fn holder<'s>(whole: &'s ResourceFacts, has_it: bool, primitive: &'s PrimitiveStatus) -> &'s str {
    if has_it { &whole.id } else { without_number(&primitive.facts.id) }
}

fn disabled(cluster: &Cluster<'_>, resource: &Resource<'_>) -> Option<Finding> {
    let primitive = resource.primitives.iter().find(|one| is_disabled(one) && !one.removed)?;
    let id = holder(resource.facts, has_target_role(resource.facts, &["Stopped"]), primitive);
    let (severity, code, consequence) = match fencing::is_device(primitive) {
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
    Some(finding.fix("Enable it", &set_meta(id, "target-role", "Started")))
}

/// Maintenance of the cluster or of a node has a finding of its own.
fn unmanaged(cluster: &Cluster<'_>, resource: &Resource<'_>) -> Option<Finding> {
    let nodes = &cluster.status.snapshot.nodes;
    let in_maintenance =
        |name: &String| nodes.iter().any(|node| node.name == *name && node.maintenance);
    let primitive = resource.primitives.iter().find(|one| {
        let is_explained =
            one.blocked || one.removed || one.nodes.iter().any(|(node, ..)| in_maintenance(node));
        !one.facts.managed && !is_explained && !cluster.status.facts.maintenance_mode
    })?;
    let id = holder(resource.facts, !resource.facts.managed, primitive);
    let (state, reason, fix) = match primitive.facts.maintenance {
        true => (
            "in maintenance",
            "It is neither monitored nor recovered.",
            set_meta(id, "maintenance", "false"),
        ),
        false => {
            ("unmanaged", "It is not recovered if it fails.", set_meta(id, "is-managed", "true"))
        }
    };
    let title = format!("{} {id} is {state}", noun(primitive));
    Some(
        Finding::new(Warning, Code::ResourceUnmanaged, id, title, reason)
            .fix("When the work is done", &fix),
    )
}

pub(super) fn summary(cluster: &Cluster<'_>) -> String {
    let all = cluster.status.snapshot.resources.iter().flat_map(leaves).filter(|one| !one.removed);
    let (disabled, wanted): (Vec<_>, Vec<_>) = all.partition(|one| is_disabled(one));
    let running = wanted.iter().filter(|one| is_running(one)).count();
    let text = format!("{running} of {} running", counted(wanted.len(), "instance"));
    match disabled.len() {
        0 => text,
        count => format!("{text}, {count} more disabled"),
    }
}
