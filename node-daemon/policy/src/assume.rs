//! The part of a policy's `assume` table that applies to a plan.
//!
//! The status of a real cluster is complete: an attribute or a ticket that it lacks is absent. So assumptions only stand
//! for what agents will write once the change has started them.

#![allow(clippy::disallowed_methods, reason = "it implements the forecast of a plan")]

use std::collections::{BTreeMap, BTreeSet};

use cib_model::configuration::Assumptions as Table;
use cib_model::settings::{ClusterOption, Settings};
use cib_model::{DateTime, Document, Element};
use cluster_infrastructure::Environment;
use policy_engine::forecast::{Assumptions, ChangeKind, Forecast, predict, settle};
use policy_engine::status::{Role, Status};

use crate::effects::active;
use crate::proposal::Proposal;
use crate::target::ASSUMED;
use crate::{Error, checks};

pub(crate) struct Assumed {
    pub now: DateTime,
    environment: Environment,
    pub is_real: bool,
    pub retry: crate::retry::Retry,
    table: Table,
}

/// An option that the cluster writes itself, such as `dc-version`.
pub(crate) fn recorded<'d>(cib: &'d Document, name: &str) -> Option<&'d str> {
    Settings::unconditional(cib).options().configured(name).map(|(_, value)| value)
}

/// Each transient attribute, with the name of its node.
pub(crate) fn transient(cib: &Document) -> impl Iterator<Item = (&str, Element<'_>)> {
    let states = cib.root().child("status").into_iter().flat_map(Element::children);
    states.flat_map(|state| {
        let all = state.children_named("transient_attributes").flat_map(Element::descendants);
        all.filter(|it| it.name() == "nvpair")
            .filter_map(move |pair| Some((state.attribute("uname")?, pair)))
    })
}

impl Assumed {
    pub fn new(
        proposal: &Proposal,
        current: &Document,
        renames: &BTreeMap<String, String>,
        now: DateTime,
    ) -> Assumed {
        let has_status =
            current.root().child("status").is_some_and(|it| it.child("node_state").is_some());
        let version = recorded(current, ClusterOption::DcVersion.name());
        let is_real = has_status && version.is_some_and(|it| !it.ends_with(ASSUMED));
        let mut table = proposal.policy.configuration.assume.clone().unwrap_or_default();
        let mut environment = proposal.environment.clone();
        if is_real {
            let written =
                BTreeSet::from_iter(transient(current).filter_map(|(_, it)| it.attribute("name")));
            for attributes in table.attributes.values_mut() {
                attributes.retain(|name, _| !written.contains(&**name));
            }
            let running = active(current, now, &table.promotion.keys().cloned().collect());
            table.promotion.retain(|resource, _| !running.contains(resource));
            table.tickets.clear();
            environment
                .watchdog
                .take_if(|_| recorded(current, ClusterOption::HaveWatchdog.name()).is_some());
        }
        // A renamed resource's agent is taken to set the same scores again.
        for (node, pair) in transient(current) {
            let renamed =
                pair.attribute("name").and_then(|name| renames.get(name.strip_prefix("master-")?));
            if let (Some(new), Some(value)) = (renamed, pair.attribute("value")) {
                table
                    .attributes
                    .entry(node.to_owned())
                    .or_default()
                    .insert(format!("master-{new}"), value.into());
            }
        }
        Assumed { now, environment, is_real, retry: proposal.retry, table }
    }

    /// Votes and watchdogs, and nothing about the status.
    pub fn facts(&self) -> Assumptions {
        self.environment.clone().assumptions()
    }

    /// Only the facts for a CIB from before the change, if that lacks a name in the table.
    fn all(&self, cib: &Document) -> Assumptions {
        let all = checks::assumptions(Some(&self.table), self.facts());
        if all.validate(cib, self.now).is_ok() { all } else { self.facts() }
    }

    pub fn settle(&self, cib: &Document) -> Result<Forecast, Error> {
        Ok(settle(cib, self.now, &if self.is_real { self.facts() } else { self.all(cib) })?)
    }

    /// The promotable primitives that run at rest, but are promoted nowhere.
    pub fn unpromoted(&self, cib: &Document) -> Result<BTreeSet<String>, Error> {
        let status = Status::of_current(self.settle(cib)?.cib(), self.now);
        let [replicas, primaries] = [Role::Unpromoted, Role::Promoted].map(|role| {
            BTreeSet::from_iter(
                status.instances().filter(|it| it.role == role).map(|it| it.primitive.clone()),
            )
        });
        Ok(&replicas - &primaries)
    }

    pub fn predict(&self, before: &Document, after: &Document) -> Result<Forecast, Error> {
        if !self.is_real {
            return Ok(predict(before, after, self.now, &self.all(after))?);
        }
        let forecast = predict(before, after, self.now, &self.facts())?;
        let assumes = !self.table.promotion.is_empty()
            || self.table.attributes.values().any(|it| !it.is_empty());
        if !assumes || forecast.changes.iter().all(|it| it.kind != ChangeKind::Start) {
            return Ok(forecast);
        }
        let then = settle(forecast.cib(), self.now, &self.all(after))?;
        Ok(forecast.followed_by(then))
    }
}
