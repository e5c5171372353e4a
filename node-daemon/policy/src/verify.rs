//! Checks a policy without a cluster.

use std::fmt;

use cib_model::Document;
use cib_model::configuration::{Position, Rendered, Secrets};
use policy_engine::expect::Checked;
use policy_engine::lint::{self, Severity, Suppression};
use serde::Serialize;

use crate::target::Target;
use crate::{Context, Error, Policy, checks};

/// A lint finding, and where its subject is defined.
#[derive(Debug, Clone, Serialize)]
#[non_exhaustive]
pub struct Finding {
    /// The lint finding's code, severity, subject and message.
    #[serde(flatten)]
    pub lint: lint::Finding,
    /// The line and column in the policy file where the finding's subject is defined. For XML the column is always 1.
    #[serde(flatten)]
    pub position: Option<Position>,
}

impl fmt::Display for Finding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(position) = self.position {
            write!(f, "line {}: ", position.line)?;
        }
        self.lint.fmt(f)
    }
}

/// The result of all checks of a policy.
#[derive(Debug, Clone, Default, Serialize)]
#[non_exhaustive]
pub struct Verification {
    /// Lint findings that are not suppressed, errors first.
    pub findings: Vec<Finding>,
    /// The number of findings that are suppressed.
    pub suppressed: usize,
    /// One result for each expectation.
    pub expectations: Vec<Checked>,
    /// Remarks on the input, such as a suppression that matches nothing.
    pub notes: Vec<String>,
}

impl Verification {
    /// Whether no finding is an error, and every expectation holds or is [inconclusive](Checked::is_inconclusive).
    ///
    /// Warnings pass, such as a constraint on an unknown node, which may be misspelt or yet to join. To reject them as
    /// `verify --strict` does, also check their [`count`](Verification::count), and that each expectation holds.
    pub fn passes(&self) -> bool {
        self.count(Severity::Error) == 0
            && self.expectations.iter().all(|it| it.holds() || it.is_inconclusive())
    }

    /// The findings and expectations that keep it from [passing](Verification::passes).
    pub fn errors(&self) -> impl Iterator<Item = String> {
        let findings = self.findings.iter().filter(|it| it.lint.severity == Severity::Error);
        let broken = self.expectations.iter().filter(|it| !it.holds() && !it.is_inconclusive());
        findings.map(ToString::to_string).chain(broken.map(ToString::to_string))
    }

    /// The number of findings with this severity.
    pub fn count(&self, severity: Severity) -> usize {
        self.findings.iter().filter(|finding| finding.lint.severity == severity).count()
    }

    /// Lints `cib`, which is the policy as a CIB of the current schema, and adds the findings to `findings`.
    pub(crate) fn lint(
        policy: &Policy,
        target: &Target,
        cib: &Document,
        rendered: Option<&Rendered>,
        context: &Context<'_>,
        mut findings: Vec<lint::Finding>,
    ) -> Result<Verification, Error> {
        let unstored = policy.unstored_suppressions()?;
        let assumptions = policy.assumptions(cib, context)?;
        let source = rendered.map(|it| &it.cib).or(policy.xml());
        findings.extend(target.lint(source.unwrap_or(cib), cib, &assumptions, context));
        // Only a warning, because a program may override a base configuration on purpose.
        findings.extend(rendered.iter().flat_map(|rendered| &rendered.replaced).map(|path| {
            let message = format!("{path} is set more than once; only the last value is used");
            lint::Finding::new(lint::Code::DuplicateSetting, path, message)
        }));
        findings.sort_by_key(|finding| std::cmp::Reverse(finding.severity));
        let (open, suppressed) = Suppression::split(findings, cib, &unstored);
        let accepted = Suppression::stored(cib).into_iter().chain(unstored);
        // Only the nodes of a running cluster can report that.
        let accepted = accepted.filter(|entry| entry.code != lint::Code::MissingAgent);
        let unused =
            accepted.filter(|entry| !suppressed.iter().any(|finding| entry.covers(finding)));
        let notes = unused.filter_map(|entry| match entry.is_for_forecasts() {
            true => entry.mistake(cib),
            false => Some(format!(
                "the suppression of {} for {} matches no finding",
                entry.code, entry.subject
            )),
        });
        let positions = policy.positions();
        let position = |id: &str| match rendered {
            Some(rendered) => positions.as_ref()?.of(rendered.path_of(id)?),
            None => Some(Position { line: cib.get_by_id(id)?.line() as usize, column: 1 })
                .filter(|at| at.line > 0),
        };
        let locate = |lint: lint::Finding| Finding {
            position: lint
                .element
                .as_deref()
                .and_then(position)
                .or_else(|| position(&lint.subject)),
            lint,
        };
        Ok(Verification {
            findings: open.into_iter().map(locate).collect(),
            suppressed: suppressed.len(),
            expectations: Vec::new(),
            notes: policy.notes.iter().cloned().chain(notes).collect(),
        })
    }
}

/// A note for a CIB without nodes, on which every check of fencing and placement passes.
pub(crate) fn missing_nodes(cib: &Document) -> Option<String> {
    let nodes = cib.root().child("configuration").and_then(|section| section.child("nodes"));
    nodes.and_then(|nodes| nodes.child("node")).is_none().then(|| {
        "no nodes are known, so neither their fencing nor the placement of resources is checked; list them in `nodes`"
            .to_owned()
    })
}

/// A finding may quote the value that it objects to.
pub(crate) fn mask<'f>(
    findings: impl IntoIterator<Item = &'f mut Finding>,
    cib: &Document,
    secrets: &Secrets,
) {
    let values = cib.elements().flat_map(|element| secrets.attributes(element));
    let quoted: Vec<String> = values.map(|(_, value)| format!("'{value}'")).collect();
    for Finding { lint, .. } in findings {
        for secret in &quoted {
            lint.message = lint.message.replace(secret, "a secret");
        }
    }
}

/// Lints a policy and checks its expectations. All nodes are assumed to be up, unless the policy is a CIB with a status
/// section.
///
/// # Errors
/// When the policy is invalid. Findings and broken expectations are part of the result.
pub fn verify(policy: &Policy, context: &Context<'_>) -> Result<Verification, Error> {
    let (mut cib, rendered) = policy.offline(&|_| Ok(None))?;
    let target = policy.target()?;
    let mut verification =
        Verification::lint(policy, &target, &cib, rendered.as_ref(), context, Vec::new())?;
    let mut secrets = context.secrets_in(&cib);
    secrets.names.extend(rendered.into_iter().flat_map(|it| it.secret_names));
    mask(&mut verification.findings, &cib, &secrets);
    verification.notes.extend(missing_nodes(&cib));
    let expectations = checks::expectations(&policy.configuration);
    // Settling also rejects an assumption with a misspelt name.
    if !expectations.is_empty() || policy.configuration.assume.is_some() {
        policy.suppress_in(&mut cib)?;
        verification.expectations =
            policy.simulation(cib, context)?.check_with(&expectations, context.progress)?;
    }
    verification.notes.extend(target.caveat());
    Ok(verification)
}
