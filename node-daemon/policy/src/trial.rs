//! Prepares the record from which the DC decides a trial change.

use cib_model::configuration::is_secret_name;
use cib_model::configuration::trial::Trial;
use cib_model::{Document, Element, Version};

use crate::assume::option;
use crate::{Error, Plan};

impl Plan {
    pub(crate) fn trial(
        &self,
        current: &Document,
        proposed: &Document,
        deadline: i64,
    ) -> Result<Trial, Error> {
        let version = option(current, "dc-version").and_then(|pair| pair.attribute("value"));
        let release = version.and_then(|version| version.split_once("-understudy-"));
        if release.is_none_or(|(_, release)| Version(release) < Version("0.2.0")) {
            return Err(Error::NoTrial("only a DC that runs Understudy 0.2.0 or later reverts it"));
        }
        if !cib_model::scalar::is_true(current.root().attribute("have-quorum")) {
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
        let trial = Trial::new(current, proposed, deadline, required);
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
