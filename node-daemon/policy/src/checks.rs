//! Converts a policy file's TOML tables `expect`, `assume` and `suppress` to the types of the policy engine.

use cib_model::configuration::{self, Configuration, FailureKind, KeyPath};
use policy_engine::expect::{Expectation, Failures};
use policy_engine::forecast::Assumptions;
use policy_engine::lint::Suppression;

pub(crate) fn expectations(configuration: &Configuration) -> Vec<Expectation> {
    configuration.expect.iter().flat_map(expectations_of).collect()
}

fn expectations_of(entry: &configuration::Expectation) -> Vec<Expectation> {
    let lists = [
        (&entry.survives, Expectation::survives as fn(&str, Failures) -> Expectation),
        (&entry.untouched, Expectation::untouched),
        (&entry.untouched_by_others, Expectation::untouched_by_others),
    ];
    let mut all = Vec::new();
    for (list, expect) in lists {
        let resources = list.iter().flat_map(|resources| &resources.0);
        all.extend(resources.map(|resource| expect(resource, Failures::Nodes(1))));
    }
    if let Some([first, second]) = entry.together.as_deref() {
        all.push(Expectation::together(first, second));
    }
    if let Some([first, second]) = entry.apart.as_deref() {
        all.push(Expectation::apart(first, second));
    }
    if let (Some(resource), Some(nodes)) = (&entry.resource, &entry.runs_on) {
        all.push(Expectation::runs_on(resource, &nodes.0));
    }
    all.extend(entry.restarts_only.as_ref().map(Expectation::restarts_only));
    let under = |expectation: Expectation| match failures(entry) {
        Some(failures) => expectation.under(failures),
        None => expectation,
    };
    all.into_iter()
        .map(under)
        .map(|it| entry.days.into_iter().fold(it, Expectation::for_days))
        .collect()
}

/// `None` for the expectation's default.
fn failures(entry: &configuration::Expectation) -> Option<Failures> {
    let count = entry.node_failures.map(usize::from);
    Some(match (&entry.failure, entry.domain.clone()) {
        (Some(FailureKind::Start), _) => Failures::Start,
        (Some(FailureKind::Stop), _) => Failures::Stop,
        (Some(FailureKind::Split), Some(domain)) => Failures::SplitDomain(domain),
        (Some(FailureKind::Split), None) => Failures::SplitNodes(count.unwrap_or(1)),
        (_, Some(domain)) => Failures::Domain(domain),
        (Some(_), None) => Failures::Nodes(count.unwrap_or(1)),
        (None, None) => Failures::Nodes(count?),
    })
}

pub(crate) fn assumptions(
    table: Option<&configuration::Assumptions>,
    mut result: Assumptions,
) -> Assumptions {
    let Some(assume) = table else { return result };
    for (node, attributes) in &assume.attributes {
        for (name, value) in attributes {
            result = result.attribute((node != "*").then_some(node), name, &value.0);
        }
    }
    for (resource, scores) in &assume.promotion {
        for (node, score) in scores {
            result = result.promotion_score(resource, (node != "*").then_some(node), score.0);
        }
    }
    assume.tickets.iter().fold(result, |result, ticket| result.ticket(ticket))
}

pub(crate) fn check_suppressions(
    configuration: &Configuration,
) -> Result<(), configuration::Error> {
    for (index, entry) in configuration.suppress.iter().enumerate() {
        let path = KeyPath::default().key("suppress").index(index).key("code");
        let [code, subject] =
            [&entry.code, &entry.subject].map(|it| it.as_deref().unwrap_or_default());
        Suppression::new(code, subject).map_err(|error| path.error(error))?;
    }
    Ok(())
}
