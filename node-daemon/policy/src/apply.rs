//! Applies a planned configuration change to a cluster's CIB.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use cib_model::configuration::is_secret_name;
use cib_model::configuration::trial::Trial;
use cib_model::operation::{Operation, OperationError};
use cib_model::patch::{self, AttributeOrder, Patch};
use cib_model::{DateTime, Document, Element, Version};
use cluster_client::cib::{Call, Cib, CibError};

use crate::plan::absence;
use crate::{Applied, Error, Plan};

/// A patch names the exact version that it applies to, and every operation result raises that.
const COMMIT_ATTEMPTS: usize = 50;

/// Read and write access to the CIB to which a policy is applied.
pub trait Store {
    /// The whole CIB.
    ///
    /// # Errors
    /// When it cannot be read.
    fn query(&mut self) -> Result<Document, CibError>;

    /// Applies a patch to the CIB, unless the CIB's version differs from the one that the patch was made for.
    ///
    /// # Errors
    /// When the patch is refused.
    fn patch(&mut self, patch: Document) -> Result<(), CibError>;
}

impl Store for Cib {
    fn query(&mut self) -> Result<Document, CibError> {
        Cib::query(self)
    }

    fn patch(&mut self, patch: Document) -> Result<(), CibError> {
        self.call(Operation::ApplyPatch, &Call { data: Some(patch), ..Call::default() }).map(drop)
    }
}

impl Plan {
    /// Runs the checks that [`Plan::apply`] makes before it changes anything. `is_trial` is whether the change is to be
    /// reverted automatically if resources fail to run.
    ///
    /// # Errors
    /// When a secret is missing, an earlier trial change is pending, or the cluster would be unable to revert a trial
    /// change.
    pub fn check_applicable(&self, is_trial: bool) -> Result<(), Error> {
        if self.has_pending_trial() {
            return Err(Error::TrialPending);
        }
        if let Some(secret) = self.rendered.unresolved.iter().find(|secret| !secret.is_kept) {
            let message =
                format!("{}, and the cluster has no value for it", absence(&secret.source));
            return Err(secret.path.error(message).into());
        }
        if is_trial && self.has_changes() { self.trial(0).map(drop) } else { Ok(()) }
    }

    /// Commits the planned configuration as one CIB change, even if expectations are broken or lint findings exist. If
    /// `trial` is set, the DC reverts the change after that time unless all required resources are running.
    /// `utc_offset` is the local time zone's offset for date-based rules, in seconds.
    ///
    /// # Errors
    /// [`Error::Outdated`] when the configuration has changed since the plan was made; see also
    /// [`Plan::check_applicable`].
    pub fn apply(
        &self,
        store: &mut dyn Store,
        trial: Option<Duration>,
        utc_offset: i32,
    ) -> Result<Applied, Error> {
        self.check_applicable(trial.is_some())?;
        let operations = self.forecast.iter().flat_map(|forecast| &forecast.operations);
        let later_transitions = operations.map(|operation| operation.transition).max().unwrap_or(0);
        let mut applied = Applied {
            required: self.expected.clone(),
            deadline: None,
            utc_offset,
            later_transitions,
        };
        applied.required.resources.retain(|resource| resource.active > 0);
        if !self.has_changes() {
            return Ok(applied);
        }
        let mut proposed = self.rendered.cib.clone();
        if let Some(time) = trial {
            let deadline = epoch(time.saturating_add(Duration::from_millis(999)));
            self.trial(deadline)?.write(&mut proposed);
            applied.deadline = Some(deadline);
        }
        let configuration =
            |cib: &Document| cib.root().child("configuration").map(Element::to_xml_compact);
        let planned_for = configuration(&self.current);
        for _ in 0..COMMIT_ATTEMPTS {
            let current = store.query()?;
            if configuration(&current) != planned_for {
                return Err(Error::Outdated);
            }
            let Some(patch) = patch_for(&current, &proposed, applied.now()) else {
                return Ok(applied);
            };
            match store.patch(patch.to_document()) {
                Err(CibError::Refused { code, .. }) if code == OperationError::OldData.code() => {}
                result => return Ok(result.map(|()| applied)?),
            }
        }
        Err(Error::Busy)
    }

    fn trial(&self, deadline: i64) -> Result<Trial, Error> {
        let option = |pair: &Element<'_>| pair.attribute("name") == Some("dc-version");
        let version =
            self.current.root().descendants().find(option).and_then(|pair| pair.attribute("value"));
        let release = version.and_then(|version| version.split_once("-understudy-"));
        if release.is_none_or(|(_, release)| Version(release) < Version("0.2.0")) {
            return Err(Error::NoTrial("only a DC that runs Understudy 0.2.0 or later reverts it"));
        }
        if !cib_model::scalar::is_true(self.current.root().attribute("have-quorum")) {
            return Err(Error::NoTrial("the cluster has no quorum"));
        }
        let mut required = self.expected.clone();
        for resource in &mut required.resources {
            resource.active += usize::from(
                self.stranded.iter().any(|stranded| stranded.resource == resource.resource),
            );
        }
        required.resources.retain(|resource| resource.active > 0);
        if required.resources.is_empty() {
            return Err(Error::NoTrial(
                "no managed resource is to run, so there is nothing to check",
            ));
        }
        let trial = Trial::new(&self.current, &self.rendered.cib, deadline, required);
        // ACLs and report sanitising would not find it there.
        let is_secret = |pair: Element<'_>| {
            pair.attribute("name").is_some_and(|name| {
                is_secret_name(name) || self.rendered.secret_names.contains(name)
            }) && pair.name() == "nvpair"
                && pair.attribute("value") != Some("lrm://")
        };
        if trial.undo.elements().any(is_secret) {
            return Err(Error::NoTrial("its revert would store a password in the cluster options"));
        }
        Ok(trial)
    }
}

/// The wall clock in seconds since 1970, this much later.
pub(crate) fn epoch(later: Duration) -> i64 {
    let time =
        SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default().saturating_add(later);
    i64::try_from(time.as_secs()).unwrap_or(i64::MAX)
}

/// The patch that gives this version of `current` the configuration and the schema of `proposed`.
pub(crate) fn patch_for(current: &Document, proposed: &Document, now: DateTime) -> Option<Patch> {
    let [old, mut new] = [current, proposed].map(|source| {
        let mut cib = Document::new("cib");
        current
            .root()
            .attributes()
            .for_each(|(name, value)| cib.set_attribute(cib.root_id(), name, value));
        source
            .root()
            .child("configuration")
            .map(|configuration| cib.copy_subtree(cib.root_id(), configuration));
        cib
    });
    let root = new.root_id();
    new.set_attribute(root, "validate-with", proposed.root().attribute("validate-with")?);
    // Our CIB manager does not sign a patch that brings its own version.
    new.set_attribute(root, "cib-last-written", &now.ctime());
    new.set_attribute(root, "update-client", "apply");
    new.remove_attribute(root, "update-origin");
    new.remove_attribute(root, "update-user");
    patch::complete(Patch::between(&old, &new, AttributeOrder::Ignored)?, &old, &mut new)
}
