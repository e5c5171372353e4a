//! A commit is atomic with respect to other writers.

use cib_model::operation::Change;
use cib_model::patch::{Patch, bump};
use cib_model::{DateTime, Document};
use cluster_policy::StoreError;
use cluster_policy::{Context, Error, Policy, Store, plan};

const POLICY: &str = "nodes = ['anna']\nresource.power.agent = 'stonith:fence_dummy'\n";

/// A CIB that another writer changes just before the first patch arrives.
struct Contended {
    cib: Document,
    other_writer: Option<fn(&mut Document)>,
}

impl Store for Contended {
    fn query(&mut self) -> Result<Document, StoreError> {
        Ok(self.cib.clone())
    }

    fn patch(&mut self, patch: Document) -> Result<(), StoreError> {
        if let Some(write) = self.other_writer.take() {
            write(&mut self.cib);
        }
        let change = Patch::read(patch.root()).unwrap();
        let result = Change::Patch(&change).apply(&mut self.cib);
        result.map_err(|refusal| StoreError::Refused {
            code: refusal.error.code(),
            reason: None,
            output: None,
        })
    }
}

/// Whether the new resource is in the CIB afterwards.
fn apply_beside(other_writer: fn(&mut Document)) -> (Result<(), Error>, bool) {
    let context = Context::at(DateTime::from_epoch(1_790_000_000, 0));
    let cib = Policy::parse(POLICY.as_bytes()).unwrap().at_rest(&context).unwrap();
    let changed =
        Policy::parse(format!("{POLICY}resource.web.agent = 'lsb:web'").as_bytes()).unwrap();
    let plan = plan(&changed, &cib, &context).unwrap();
    let mut store = Contended { cib, other_writer: Some(other_writer) };
    (plan.apply(&mut store, None, 0).map(drop), store.cib.get_by_id("web").is_some())
}

#[test]
fn a_change_of_the_status_does_not_stop_a_commit() {
    assert!(matches!(apply_beside(|cib| bump(cib, false)), (Ok(()), true)));
}

#[test]
fn a_change_of_the_configuration_does() {
    let result = apply_beside(|cib| {
        cib.set_attribute(cib.get_by_id("power").unwrap().id(), "description", "changed");
        bump(cib, true);
    });
    assert!(matches!(result, (Err(Error::Outdated), false)), "{result:?}");
}

#[test]
fn a_finding_does_not_quote_a_secret() {
    let context = Context::at(DateTime::from_epoch(1_790_000_000, 0)).secrets(".");
    let cib = Policy::parse(POLICY.as_bytes()).unwrap().at_rest(&context).unwrap();
    // Cargo sets this variable for tests.
    let changed = format!("{POLICY}resource-defaults.priority = {{ env = 'CARGO_PKG_NAME' }}");
    let plan = plan(&Policy::parse(changed.as_bytes()).unwrap(), &cib, &context).unwrap();
    let findings = format!("{:?}", plan.verification.findings);
    assert!(
        findings.contains("is a secret") && !findings.contains(env!("CARGO_PKG_NAME")),
        "{findings}"
    );
}
