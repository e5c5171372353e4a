//! Creates a simulation from a CIB or a policy.

use std::fmt::Display;
use std::sync::Arc;

use cib_model::validate::{conforms, validate};
use cib_model::{DateTime, Document, schema};
use policy_engine::simulate::Request;

use super::{Facts, Simulation, Source};
use crate::target::Target;
use crate::{Error, Policy, mask_warning, time};

pub(super) fn unreadable(error: impl Display) -> Error {
    Error::Input(error.to_string())
}

/// Inputs.
impl Simulation {
    /// The cluster of a CIB of any schema, or of its `configuration` element.
    ///
    /// # Errors
    /// If it violates its schema.
    pub fn from_cib(cib: Document) -> Result<Simulation, Error> {
        let cib = if cib.root().name() == "configuration" {
            Policy::from_cib(cib)?.to_cib()?
        } else {
            cib
        };
        let violated = schema::claimed(&cib).ok().filter(|claimed| !conforms(&cib, *claimed));
        let violation = violated.and_then(|claimed| validate(&cib, claimed).into_iter().next());
        let target = Target::of(&cib);
        // An upgrade accepts a CIB that conforms to a later schema than it claims.
        let current = match (target.for_scheduler(&cib), violation) {
            (Ok(current), Some(_))
                if schema::claimed(&current).is_ok_and(|later| conforms(&current, later)) =>
            {
                current
            }
            (_, Some(violation)) => {
                return Err(unreadable(format!("the CIB violates its schema: {violation}")));
            }
            (current, None) => current?,
        };
        let now = Request { now: Some(time::now()), ..Request::default() }.evaluation_time(&cib);
        let ignored = target.findings(&cib).into_iter().map(|finding| finding.message);
        Ok(Simulation {
            notes: ignored.chain(target.caveat()).chain(mask_warning(&cib)).collect(),
            source: Source::Cib(Arc::new(cib)),
            ..Simulation::new(current, now, Facts::default())
        })
    }

    /// A new cluster with this policy and its assumptions. Unless it assumes Pacemaker, the cluster has the defaults
    /// of `understudy init` and of `cluster-node`. Secrets are not read.
    ///
    /// # Errors
    /// If the policy is invalid.
    pub fn from_policy(policy: &Policy) -> Result<Simulation, Error> {
        if let Some(cib) = policy.xml() {
            return Simulation::from_cib(cib.clone());
        }
        let (mut cib, _) = policy.offline(&|_| Ok(None))?;
        if policy.target()?.pacemaker().is_none() {
            cib_model::configuration::initial::add_to(&mut cib);
        }
        let environment = policy.environment(&cib)?;
        Ok(Simulation {
            notes: policy.target()?.caveat().into_iter().collect(),
            source: Source::Policy(Arc::new(policy.clone())),
            table: policy.configuration.assume.clone(),
            ..Simulation::new(cib, time::now(), environment)
        })
    }

    /// The cluster of a CIB that has the current schema, such as the upgraded CIB of a running cluster. Unlike
    /// [`Simulation::from_cib`], it neither validates nor converts the CIB, and ignores no setting for Pacemaker's sake.
    pub fn new(cib: Document, now: DateTime, facts: impl Into<Facts>) -> Simulation {
        let (cib, Facts(environment)) = (Arc::new(cib), facts.into());
        let (options, basis, notes, rest) = Default::default();
        let source = Source::Cib(Arc::clone(&cib));
        Simulation {
            cib,
            now,
            environment,
            table: None,
            source,
            has_perfect_fencing: false,
            options,
            basis,
            notes,
            rest,
        }
    }
}
