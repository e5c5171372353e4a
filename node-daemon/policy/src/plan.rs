//! Predicts the effects of applying a policy (a declarative cluster configuration) to a cluster.

use cib_model::configuration::trial::{self, Census, Instances};
use cib_model::configuration::{Difference, Rendered, UnresolvedSecret, ValueSource};
use cib_model::{Document, Element};
use cluster_mailbox::census::census;
use policy_engine::expect::check;
use policy_engine::forecast::{Forecast, predict, settle};
use policy_engine::lint::{self, Code, lint_all};
use serde::Serialize;

use crate::policy::for_scheduler;
use crate::verify::lost_in_upgrade;
use crate::{Context, Error, Finding, Policy, Verification, checks};

/// The effects of applying a policy to one version of a cluster's configuration.
#[derive(Debug, Clone, Serialize)]
#[non_exhaustive]
pub struct Plan {
    /// The changes to the configuration. Secrets are masked.
    pub differences: Vec<Difference>,
    /// The predicted reaction of the cluster to the change; `None` if the configuration does not change.
    pub forecast: Option<Forecast>,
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
    pub(crate) expected: Census,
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
    let rendered = policy.configuration.render(Some(current), &|source| context.secret(source));
    let rendered = rendered.map_err(|error| policy.locate(error))?;
    let mut plan = Plan {
        differences: Difference::between(current, &rendered.cib, &rendered.secret_names)?,
        forecast: None,
        stranded: Vec::new(),
        kept: rendered.kept.clone(),
        verification: Verification::default(),
        existing_findings: Vec::new(),
        current: current.clone(),
        rendered,
        expected: Census::default(),
    };
    let expectations = checks::expectations(&policy.configuration);
    let before = for_scheduler(current)?;
    let after = for_scheduler(&plan.rendered.cib)?;
    plan.lint(policy, &before, &after, context)?;
    if plan.has_changes() {
        let forecast = plan.examine(policy, &before, &after, context)?;
        plan.verification.expectations = check(&forecast, &expectations, context.progress);
        plan.forecast = Some(forecast);
    } else if !expectations.is_empty() {
        let forecast = settle(&before, context.now, &policy.assumptions(&before, context)?)?;
        plan.verification.expectations = check(&forecast, &expectations, context.progress);
    }
    plan.verification.notes.extend(plan.rendered.unresolved.iter().map(describe));
    if plan.has_pending_trial() {
        plan.verification
            .notes
            .push("an earlier change is still on trial, and may be reverted".to_owned());
    }
    Ok(plan)
}

impl Plan {
    /// Whether the policy differs from the cluster's current configuration.
    pub fn has_changes(&self) -> bool {
        !self.differences.is_empty()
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
        let renamed = Vec::from_iter(other_cluster(before, after));
        self.verification =
            Verification::lint(policy, after, Some(&self.rendered), context, renamed)?;
        self.existing_findings = std::mem::take(&mut self.verification.findings);
        if self.has_changes() {
            let assumptions = policy.assumptions(after, context)?;
            let mut known =
                lint_all(before, context.now, &assumptions, context.agents, &context.ring);
            known.extend(lost_in_upgrade(&self.current));
            let is_new = |Finding { lint: new, .. }: &mut Finding| {
                !known.iter().any(|old| {
                    (old.code, &old.subject, &old.message) == (new.code, &new.subject, &new.message)
                })
            };
            self.verification.findings = self.existing_findings.extract_if(.., is_new).collect();
        }
        Ok(())
    }

    /// Predicts the effects of the new configuration.
    fn examine(
        &mut self,
        policy: &Policy,
        before: &Document,
        after: &Document,
        context: &Context<'_>,
    ) -> Result<Forecast, Error> {
        let assumptions = policy.assumptions(&self.rendered.cib, context)?;
        let forecast = predict(before, after, context.now, &assumptions)?;
        self.verification.notes.extend(self.rendered.notes.iter().cloned());
        let [old, new] = [&self.current, &self.rendered.cib]
            .map(|cib| cib.root().attribute("validate-with").unwrap_or_default());
        if old != new {
            self.verification.notes.push(format!("the CIB's schema changes from {old} to {new}"));
        }
        let running = census(before, context.now);
        self.expected = census(forecast.cib(), context.now);
        let was_idle = |id: &str| {
            running.resources.iter().any(|old| old.resource == id)
                && forecast.before.nodes_of(id).is_empty()
        };
        for Instances { resource, .. } in
            self.expected.resources.iter().filter(|new| new.active == 0 && !was_idle(&new.resource))
        {
            self.stranded
                .push(Stranded { resource: resource.clone(), reason: forecast.reason(resource) });
        }
        Ok(forecast)
    }
}

fn other_cluster(before: &Document, after: &Document) -> Option<lint::Finding> {
    fn option(cib: &Document) -> Option<Element<'_>> {
        let mut pairs = cib.root().child("configuration")?.child("crm_config")?.descendants();
        pairs.find(|pair| pair.attribute("name") == Some("cluster-name"))
    }
    let (old, new) = (option(before)?.attribute("value")?, option(after)?.attribute("value")?);
    let text = format!("the policy is for the cluster '{new}', but this is '{old}'");
    let mut finding = lint::Finding::new(Code::OtherCluster, "cluster-name", text);
    finding.element = option(after)?.xml_id().map(str::to_owned);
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
