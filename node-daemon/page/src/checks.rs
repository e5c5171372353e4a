//! The checks of `verify`, for the configuration of a what-if.

use cib_model::Document;
use cluster_policy::{Context, Finding, Policy, Prediction, Verification, verify};
use policy_engine::lint::{Code, Severity};
use serde::Serialize;

use crate::board::Seen;
use crate::change::Change;
use crate::secrets::mask_sentence;
use crate::whatif::WhatIfError;

/// The findings for which a change is refused, because the cluster would ignore it.
const INEFFECTIVE: [Code; 4] =
    [Code::UnknownOption, Code::UnknownMetaAttribute, Code::InvalidValue, Code::UnknownNode];

/// A finding, or the result of an expectation.
#[derive(Debug, Clone, Serialize)]
pub(crate) struct Check {
    result: CheckResult,
    text: String,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "lowercase")]
enum CheckResult {
    Fails,
    Warns,
    Holds,
}

pub(crate) fn verified(
    seen: &Seen,
    cib: &Document,
    has_expectations: bool,
) -> Result<Verification, String> {
    let policy = Policy::from_cib(cib.clone()).map_err(|error| error.to_string())?;
    let policy = policy.expecting(if has_expectations { &seen.expectations } else { &[] });
    let context = Context::at(seen.now).votes(seen.environment.votes.clone());
    verify(&policy, &context).map_err(|error| mask_sentence(&error.to_string()))
}

fn is_new(seen: &Seen, Finding { lint: new, .. }: &Finding) -> bool {
    let mut known = seen.verified().iter().flat_map(|it| &it.findings);
    !known.any(|Finding { lint: old, .. }| (old.code, &old.message) == (new.code, &new.message))
}

/// Fails if the changes add a misspelt name or value.
pub(crate) fn refuse_ineffective(seen: &Seen, changed: &Document) -> Result<(), WhatIfError> {
    let findings = verified(seen, changed, false).into_iter().flat_map(|it| it.findings);
    let mut ineffective =
        findings.filter(|it| INEFFECTIVE.contains(&it.lint.code) && is_new(seen, it));
    ineffective
        .next()
        .map_or(Ok(()), |it| Err(WhatIfError::Simulation(mask_sentence(&it.lint.message))))
}

/// All errors, the new warnings and all expectations, the worst first. `changed` is `None` if there are only events.
pub(crate) fn of(seen: &Seen, changed: Option<&Document>) -> Vec<Check> {
    let verification =
        changed.map_or_else(|| seen.verified().clone(), |cib| verified(seen, cib, true));
    let check = |result, text: &str| Check { result, text: mask_sentence(text) };
    let Verification { findings, expectations, .. } = match verification {
        Ok(verification) => verification,
        Err(reason) => return vec![check(CheckResult::Fails, &reason)],
    };
    // The constraint of a move or a ban is what was asked for.
    let findings = findings.iter().filter_map(|it| match it.lint.severity {
        Severity::Error => Some(check(CheckResult::Fails, &it.lint.message)),
        Severity::Warning if it.lint.code != Code::LeftoverConstraint && is_new(seen, it) => {
            Some(check(CheckResult::Warns, &it.lint.message))
        }
        _ => None,
    });
    let expectations = expectations.iter().map(|it| match (it.holds(), it.is_inconclusive()) {
        (true, _) => check(CheckResult::Holds, &it.to_string()),
        (_, true) => check(CheckResult::Warns, &it.to_string()),
        _ => check(CheckResult::Fails, &it.to_string()),
    });
    let mut all = Vec::from_iter(findings.chain(expectations));
    all.sort_by_key(|it| it.result);
    all
}

/// A move fails if the resource does not arrive, although the node is up.
pub(crate) fn failed_move(change: &Change, prediction: &Prediction) -> Option<Check> {
    let Change::Move { resource, node } = change else { return None };
    let primaries = prediction.primaries_of(resource);
    let nodes = if primaries.is_empty() { prediction.nodes_of(resource) } else { primaries };
    (!nodes.contains(&node.as_str()) && prediction.forecast().after.up.contains(node)).then(|| {
        let reason = prediction.reason(resource).unwrap_or_default();
        Check {
            result: CheckResult::Fails,
            text: mask_sentence(&format!("{resource} does not move to {node}. {reason}")),
        }
    })
}

/// A sentence on each expectation of the unchanged policy that fails.
pub(crate) fn broken_expectations(seen: &Seen) -> Vec<String> {
    let verified = (!seen.expectations.is_empty()).then(|| seen.verified()).into_iter().flatten();
    let broken =
        verified.flat_map(|it| &it.expectations).filter(|it| !it.holds() && !it.is_inconclusive());
    broken.map(ToString::to_string).collect()
}
