//! Creates a simulation from any input.

use std::fmt::Display;
use std::path::Path;
use std::sync::{Arc, OnceLock};

use cib_model::validate::{conforms, validate};
use cib_model::{DateTime, Document, schema};
use policy_engine::simulate::Request;

use super::{Facts, Simulation, Source};
use crate::input::{Input, time};
use crate::target::Target;
use crate::{Error, Policy, mask_warning};

fn unreadable(error: impl Display) -> Error {
    Error::Input(error.to_string())
}

/// Inputs.
impl Simulation {
    /// Opens a CIB, a scheduler input, a TOML policy, or a report as an archive or a folder (`crm_report`, sos or
    /// supportconfig). Each may be compressed, and is recognised by its content. A report's `corosync.conf` supplies
    /// the votes.
    ///
    /// # Errors
    /// [`Error::Input`] if it is unreadable, invalid or too large.
    pub fn open(path: impl AsRef<Path>) -> Result<Simulation, Error> {
        let path = path.as_ref();
        let opened = crate::input::open(path).map_err(unreadable).and_then(Simulation::of_input);
        opened.map_err(|error| Error::Input(format!("{}: {error}", path.display())))
    }

    /// As [`Simulation::open`], from the content of a file.
    ///
    /// # Errors
    /// If it is invalid or too large.
    pub fn parse(content: impl AsRef<[u8]>) -> Result<Simulation, Error> {
        Simulation::of_input(
            crate::input::from_reader(Path::new(""), content.as_ref()).map_err(unreadable)?,
        )
    }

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

    /// A new cluster with this policy and its assumptions. Secrets are not read.
    ///
    /// # Errors
    /// If the policy is invalid.
    pub fn from_policy(policy: &Policy) -> Result<Simulation, Error> {
        if let Some(cib) = policy.xml() {
            return Simulation::from_cib(cib.clone());
        }
        let (cib, _) = policy.offline(&|_| Ok(None))?;
        let environment = policy.environment(&cib)?;
        Ok(Simulation {
            notes: policy.target()?.caveat().into_iter().collect(),
            source: Source::Policy(Arc::new(policy.clone())),
            table: policy.configuration.assume.clone(),
            ..Simulation::new(cib, time::now(), environment)
        })
    }

    /// Takes the votes from a `corosync.conf`, as `--corosync-conf` does. Without any votes each node has one, and
    /// the answers for two nodes are [conditional](crate::Verdict::Conditional).
    ///
    /// # Errors
    /// If the file is unreadable, or a node would not start with it.
    pub fn with_corosync_conf(mut self, path: impl AsRef<Path>) -> Result<Simulation, Error> {
        self.environment = Facts(self.environment).with_corosync_conf(path)?.0;
        Ok(Simulation { rest: OnceLock::new(), ..self })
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

    fn of_input(input: Input) -> Result<Simulation, Error> {
        let report = match input {
            Input::Xml(bytes) => {
                return Simulation::from_cib(crate::input::cib::parse(bytes).map_err(unreadable)?);
            }
            Input::Toml(bytes) => return Simulation::from_policy(&Policy::parse(&bytes)?),
            Input::Report(report) => report,
        };
        drop(report.inputs);
        let mut simulation =
            Simulation::of_input(Input::Xml(report.cib.content().map_err(unreadable)?))?;
        simulation.notes.extend(report.warnings);
        match report.corosync_conf.map(|file| file.votes).transpose() {
            Ok(votes) => simulation.environment.votes = votes,
            Err(error) => simulation.notes.push(format!("ignoring the report's votes: {error}")),
        }
        Ok(simulation)
    }
}
