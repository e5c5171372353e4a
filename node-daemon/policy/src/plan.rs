//! Predicts the effects of applying a policy (a declarative cluster configuration) to a cluster.

#![allow(clippy::disallowed_methods, reason = "it implements `Simulation::plan`")]

use std::collections::BTreeSet;

use cib_model::Document;
use cib_model::configuration::stage::Stage;
use cib_model::configuration::trial::{self, Instances, RunningCounts};
use cib_model::configuration::{Difference, Rendered, Secrets, UnresolvedSecret, ValueSource};
use cib_model::settings::{ClusterOption, Settings};
use policy_engine::expect::check;
use policy_engine::forecast::{Change, Condition, Forecast};
use policy_engine::lint::{self, Code};
use policy_engine::trial::running_counts;
use serde::Serialize;

use crate::assume::Assumed;
use crate::effects::{Effects, StopStage, after_maintenance};
use crate::proposal::Proposal;
use crate::retry::Failures;
use crate::verify::{mask, missing_nodes};
use crate::{Context, Error, Finding, Policy, Verification, checks};

/// The effects of applying a policy to one version of a cluster's configuration.
#[derive(Debug, Clone, Serialize)]
#[non_exhaustive]
pub struct Plan {
    /// The changes to the configuration. Secrets are masked.
    pub differences: Vec<Difference>,
    /// The predicted reaction of the cluster to the change; `None` if the configuration does not change.
    pub forecast: Option<Forecast>,
    /// The stage that precedes the commit, if the change needs one. The forecast includes it.
    pub stop_stage: Option<StopStage>,
    /// Resources that are deleted or replaced but cannot be stopped first, for example because they are unmanaged. The
    /// cluster would stop them later, without their timeouts and their order.
    pub unstoppable: BTreeSet<String>,
    /// The further changes when maintenance ends and all resources are managed again.
    pub after_maintenance: Vec<Change>,
    /// The values of agents that the policy contradicts.
    pub conflicts: Vec<String>,
    /// Resources that run now or are new, and will not run although they are enabled.
    pub stranded: Vec<Stranded>,
    /// Descriptions of the run-time state that the change preserves.
    pub kept: Vec<String>,
    /// The results of the policy's expectations after the change, and the lint findings that the change introduces.
    #[serde(flatten)]
    pub verification: Verification,
    /// The lint findings that the cluster already has, and that the change leaves. They do not fail the plan.
    pub existing_findings: Vec<Finding>,
    #[serde(skip)]
    pub(crate) current: Document,
    #[serde(skip)]
    pub(crate) rendered: Rendered,
    /// What is predicted to run.
    #[serde(skip)]
    pub(crate) expected: RunningCounts,
    #[serde(skip)]
    pub(crate) proposal: Proposal,
    #[serde(skip)]
    pub(crate) cleared: Failures,
}

/// An enabled resource that is predicted not to run after the configuration change.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Stranded {
    /// The id of the resource.
    pub resource: String,
    /// The main reason why the resource will not run, if it is known.
    pub reason: Option<String>,
}

/// Calculates the changes, and their predicted effects, of applying `policy` to the cluster whose CIB is `current`.
///
/// # Errors
/// When the policy or the CIB is invalid, or a secret cannot be read. Broken expectations are not errors, but part of
/// the result.
pub fn plan(policy: &Policy, current: &Document, context: &Context<'_>) -> Result<Plan, Error> {
    let (proposal, mut rendered) = Proposal::new(policy, current, context)?;
    let private = [current, &rendered.cib].map(|cib| context.secrets_in(cib).names);
    rendered.secret_names.extend(private.into_iter().flatten());
    let [old, new] = [current, &rendered.cib].map(|cib| rendered.without_agent_state(cib));
    let mut plan = Plan {
        differences: Difference::between(&old, &new, &rendered.secret_names)?,
        forecast: None,
        stop_stage: None,
        unstoppable: BTreeSet::new(),
        after_maintenance: Vec::new(),
        conflicts: rendered.conflicts.clone(),
        stranded: Vec::new(),
        kept: rendered.kept.clone(),
        verification: Verification::default(),
        existing_findings: Vec::new(),
        current: current.clone(),
        rendered,
        expected: RunningCounts::default(),
        proposal,
        cleared: Failures::new(),
    };
    let expectations = checks::expectations(&policy.configuration);
    let mut before = plan.proposal.target.for_scheduler(current)?;
    let mut after = plan.proposal.target.for_scheduler(&plan.rendered.cib)?;
    plan.lint(policy, &before, &after, context)?;
    policy.suppress_in(&mut before)?;
    policy.suppress_in(&mut after)?;
    let assumed = Assumed::new(&plan.proposal, &before, &plan.rendered.renames, context.now);
    plan.check_assumptions(policy, &before, &after, &assumed)?;
    if plan.has_changes() {
        let mut forecast = plan.examine(&before, &after, &assumed)?;
        let immediate = forecast.changes.len();
        forecast.changes.extend(plan.deferred(&before, &assumed)?);
        plan.verification.expectations = check(&forecast, &expectations, context.progress);
        forecast.changes.truncate(immediate);
        plan.forecast = Some(forecast);
    } else if !expectations.is_empty() {
        plan.verification.expectations =
            check(&assumed.settle(&before)?, &expectations, context.progress);
    }
    if !plan.has_changes() && assumed.is_real {
        let down =
            running_counts(&before, context.now).resources.into_iter().filter(|it| it.active == 0);
        let down = Vec::from_iter(down.map(|it| it.resource)).join(", ");
        plan.verification
            .notes
            .extend((!down.is_empty()).then(|| format!("enabled, but not running: {down}")));
    }
    if let Some(forecast) = plan.forecast.as_ref().filter(|_| !assumed.is_real) {
        plan.verification.notes.extend(missing_nodes(&after));
        let conditions = forecast.assess().basis.conditions.into_iter();
        plan.verification.notes.extend(conditions.map(|condition| {
            format!("this plan assumes that {}", Condition::with_remedies([&condition]))
        }));
        plan.verification.notes.extend(assumed.unpromoted(&before)?.iter().map(|id| {
            format!("{id} has no primary in this model, so effects on one are not shown; set assume.promotion")
        }));
    }
    if plan.has_changes() || !expectations.is_empty() {
        let caveat = plan.proposal.target.caveat();
        plan.verification.notes.extend(caveat.map(|it| it + " (`plan --save-cib` writes the CIB)"));
    }
    if let Some(stage) = Stage::read(current) {
        let resources = Vec::from_iter(stage.resources).join(", ");
        plan.verification.notes.push(format!(
            "this plan replaces a running or interrupted change, which stops {resources}"
        ));
    }
    plan.verification.notes.extend(plan.rendered.unresolved.iter().map(describe));
    if plan.has_pending_trial() {
        plan.verification
            .notes
            .push("an earlier change is still on trial, and may be reverted".to_owned());
    }
    if let Some(cluster) = context.cluster.filter(|_| context.checks_installed) {
        plan.check_installed(|questions| cluster.installed(questions));
    }
    Ok(plan)
}

impl Plan {
    /// Whether the policy differs from the cluster's current configuration, or ends an unfinished change.
    pub fn has_changes(&self) -> bool {
        !self.differences.is_empty() || Stage::read(&self.current).is_some()
    }

    /// The CIB with the new configuration and the current status. It contains secrets unmasked.
    pub fn cib(&self) -> &Document {
        &self.rendered.cib
    }

    pub(crate) fn has_pending_trial(&self) -> bool {
        self.current.root().child("configuration").and_then(trial::deadline).is_some()
    }

    fn lint(
        &mut self,
        policy: &Policy,
        before: &Document,
        after: &Document,
        context: &Context<'_>,
    ) -> Result<(), Error> {
        let renamed = other_cluster(before, after)
            .into_iter()
            .chain(secrets_left_behind(&self.rendered))
            .collect();
        let target = &self.proposal.target;
        self.verification =
            Verification::lint(policy, target, after, Some(&self.rendered), context, renamed)?;
        self.existing_findings = std::mem::take(&mut self.verification.findings);
        // The constraint of a running restart or move is no leftover.
        self.existing_findings.retain(|found| {
            found.lint.code != Code::LeftoverConstraint
                || !found.lint.subject.ends_with(".temporary")
        });
        if self.has_changes() {
            let assumptions = policy.assumptions(after, context)?;
            let known = target.lint(&self.current, before, &assumptions, context);
            let is_new = |Finding { lint: new, .. }: &mut Finding| {
                !known.iter().any(|old| {
                    (old.code, &old.subject, &old.message) == (new.code, &new.subject, &new.message)
                })
            };
            self.verification.findings = self.existing_findings.extract_if(.., is_new).collect();
        }
        let findings = self.verification.findings.iter_mut().chain(&mut self.existing_findings);
        mask(findings, after, &Secrets { names: self.rendered.secret_names.clone() });
        Ok(())
    }

    /// An export assumes tickets and attributes, which must not block the removal of their constraint or node.
    fn check_assumptions(
        &mut self,
        policy: &Policy,
        before: &Document,
        after: &Document,
        assumed: &Assumed,
    ) -> Result<(), Error> {
        let mut table = policy.configuration.assume.clone().unwrap_or_default();
        let validate = |table: &_, cib| {
            checks::assumptions(Some(table), assumed.facts()).validate(cib, assumed.now)
        };
        let Err(outdated) = validate(&table, after) else { return Ok(()) };
        if !assumed.is_real && validate(&table, before).is_err() {
            return Err(outdated.into());
        }
        (table.tickets, table.attributes) = Default::default();
        validate(&table, after)?;
        self.verification.notes.push(format!("{outdated}; remove it from [assume]"));
        Ok(())
    }

    /// The changes after maintenance that would not happen without this plan.
    fn deferred(&self, before: &Document, assumed: &Assumed) -> Result<Vec<Change>, Error> {
        let mut changes = self.after_maintenance.clone();
        if !changes.is_empty() {
            let anyway = BTreeSet::from_iter(
                after_maintenance(before, assumed)?.iter().map(Change::to_string),
            );
            changes.retain(|change| !anyway.contains(&change.to_string()));
        }
        Ok(changes)
    }

    /// Predicts the effects of the new configuration.
    fn examine(
        &mut self,
        before: &Document,
        after: &Document,
        assumed: &Assumed,
    ) -> Result<Forecast, Error> {
        let Effects { forecast, stop_stage, unstoppable, cleared } =
            Effects::of(before, after, &self.rendered.renames, assumed)?;
        let retried = BTreeSet::from_iter(cleared.keys().map(|(id, _)| id));
        self.verification
            .notes
            .extend(retried.iter().map(|id| format!("the earlier failures of {id} are cleared")));
        (self.stop_stage, self.unstoppable, self.cleared) = (stop_stage, unstoppable, cleared);
        self.after_maintenance = after_maintenance(forecast.cib(), assumed)?;
        self.verification.notes.extend(self.rendered.notes.iter().cloned());
        let losses = forecast.replication_losses().into_iter();
        self.verification.notes.extend(losses.map(|(_, loss)| format!("with this change, {loss}")));
        let [old, new] = [&self.current, &self.rendered.cib]
            .map(|cib| cib.root().attribute("validate-with").unwrap_or_default());
        if old != new {
            self.verification.notes.push(format!("the CIB's schema changes from {old} to {new}"));
        }
        let running = running_counts(before, assumed.now);
        self.expected = running_counts(forecast.cib(), assumed.now);
        let was_idle = |id: &str| {
            running.resources.iter().any(|old| old.resource == id)
                && forecast.before.nodes_of(id).is_empty()
        };
        for Instances { resource, .. } in self.expected.resources.iter().filter(|new| {
            new.active == 0
                && forecast.after.nodes_of(&new.resource).is_empty()
                && !was_idle(&new.resource)
        }) {
            self.stranded
                .push(Stranded { resource: resource.clone(), reason: forecast.reason(resource) });
        }
        Ok(forecast)
    }
}

/// Nodes store the values of `cibsecret` under the resource's id.
fn secrets_left_behind(rendered: &Rendered) -> impl Iterator<Item = lint::Finding> {
    rendered.renames.iter().filter_map(|(old, new)| {
        let sets = rendered.cib.get_by_id(new)?.children_named("instance_attributes");
        sets.flat_map(|set| set.children()).find(|it| it.attribute("value") == Some("lrm://"))?;
        let text = format!("the secrets of {new} are stored under the id {old}; copy that directory on every node, then pass --force");
        let mut finding = lint::Finding::new(Code::IneffectiveSetting, new, text);
        finding.severity = lint::Severity::Error;
        Some(finding)
    })
}

fn other_cluster(before: &Document, after: &Document) -> Option<lint::Finding> {
    let [before, after] = [before, after].map(|cib| Settings::unconditional(cib).options());
    let (old, new) =
        (before.text(ClusterOption::ClusterName)?, after.text(ClusterOption::ClusterName)?);
    let text = format!("the policy is for the cluster '{new}', but this is '{old}'");
    let mut finding = lint::Finding::new(Code::OtherCluster, "cluster-name", text);
    finding.element = after.source(ClusterOption::ClusterName.name())?.xml_id().map(str::to_owned);
    (old != new).then_some(finding)
}

fn describe(secret: &UnresolvedSecret) -> String {
    let consequence = if secret.is_kept { "the cluster's value stays" } else { "`apply` needs it" };
    format!("{}: {}; {consequence}", secret.path, absence(&secret.source))
}

pub(crate) fn absence(source: &ValueSource) -> String {
    match source {
        ValueSource::Env(name) => format!("${name} is not set"),
        ValueSource::File(path) => format!("the file {path} does not exist"),
        _ => "the secret is not available".to_owned(),
    }
}
