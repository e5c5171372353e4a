//! Which health checks have passed on this node. Only such a check may fail a resource, on any node.
//!
//! The CIB's status does not outlast a stop of the whole cluster, so each node also stores what it knows.

use std::collections::BTreeMap;

use cib_model::Document;
use cib_model::records::CheckResult::{self, Failing, Passed};
use cib_model::records::HealthCheck;
use cib_model::self_healing::health_check_digest;
use cib_text::without_number;
use cluster_messages::{Operation, OperationEnd};
use lrm::history::NEVER_PASSED;
use lrm::outcome::{ExecStatus, OcfExit};

const HEADER: &str = "understudy health checks 1\n";

pub(crate) type Save = Box<dyn FnMut(String) + Send>;

#[derive(Default)]
pub(crate) struct HealthChecks {
    /// By primitive: the digest of the check that its monitors run.
    running: BTreeMap<String, String>,
    /// By primitive: the digest of its last check with a result, and that result.
    results: BTreeMap<String, (String, CheckResult)>,
    save: Option<Save>,
}

impl HealthChecks {
    /// Takes the last text that `save` was given. After the header, each line is `PRIMITIVE DIGEST RESULT`.
    pub fn restored(text: &str, save: Save) -> HealthChecks {
        let lines = text.strip_prefix(HEADER).unwrap_or_default().lines();
        let results = lines.filter_map(|line| {
            let [id, digest, word] = Vec::from_iter(line.split(' ')).try_into().ok()?;
            let result = [Passed, Failing].into_iter().find(|it| it.word() == word)?;
            Some((id.to_owned(), (digest.to_owned(), result)))
        });
        HealthChecks { results: results.collect(), save: Some(save), ..HealthChecks::default() }
    }

    pub fn records<'r>(&'r self, node: &'r str) -> impl Iterator<Item = HealthCheck> + 'r {
        self.results.values().map(move |(digest, result)| HealthCheck {
            digest: digest.clone(),
            node: node.to_owned(),
            result: *result,
        })
    }

    pub fn begun(&mut self, operation: &Operation) {
        if operation.action != "monitor" || operation.interval_ms == 0 {
            return;
        }
        let (id, parameters) = (without_number(&operation.resource), &operation.parameters);
        let timeout =
            parameters.get("CRM_meta_health_check_timeout").and_then(|it| it.parse().ok());
        match parameters.get("CRM_meta_health_check").zip(timeout) {
            Some((check, timeout)) => {
                self.running.insert(id.into(), health_check_digest(id, check, timeout))
            }
            None => self.running.remove(id),
        };
    }

    /// Returns whether the records have changed.
    pub fn ended(&mut self, end: &OperationEnd) -> bool {
        let id = without_number(&end.resource);
        let is_monitor =
            end.action == "monitor" && end.interval_ms > 0 && end.status == ExecStatus::Done.code();
        let Some(digest) = self.running.get(id).filter(|_| is_monitor) else { return false };
        let result = match OcfExit::from_code(end.exit) {
            Some(OcfExit::Ok | OcfExit::Promoted) => Passed,
            _ if end.reason.as_ref().is_some_and(|it| it.contains(NEVER_PASSED)) => Failing,
            _ => return false,
        };
        let known = self.results.get(id).filter(|(former, _)| former == digest);
        if known.is_some_and(|(_, former)| [result, Passed].contains(former)) {
            return false;
        }
        self.results.insert(id.to_owned(), (digest.clone(), result));
        self.store();
        true
    }

    /// Forgets deleted resources. Returns whether the records have changed.
    pub fn configured(&mut self, configuration: &Document) -> bool {
        let count = self.results.len();
        self.results.retain(|id, _| configuration.get_by_id(id).is_some());
        self.running.retain(|id, _| configuration.get_by_id(id).is_some());
        let has_changed = self.results.len() != count;
        if has_changed {
            self.store();
        }
        has_changed
    }

    fn store(&mut self) {
        let lines = self
            .results
            .iter()
            .map(|(id, (digest, result))| format!("{id} {digest} {}\n", result.word()));
        let text = [HEADER.to_owned()].into_iter().chain(lines).collect();
        if let Some(save) = &mut self.save {
            save(text);
        }
    }
}

#[test]
fn a_check_that_has_passed_under_0_6_0_still_counts() {
    let stored = include_str!("../../tests/stored/0.6.0/files/health-checks");
    let checks = HealthChecks::restored(stored, Box::new(drop));
    let digest = health_check_digest("app", "command: true", 5000);
    assert_eq!(checks.results, [("app".to_owned(), (digest, Passed))].into());
}
