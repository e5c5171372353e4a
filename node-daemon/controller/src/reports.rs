//! The records that a node keeps about itself in the CIB: its dead links, stuck agents and failing disk, and the results
//! of its alerts and health checks.

use std::collections::{BTreeMap, BTreeSet};

use cib_model::records::{
    AlertFailure, AlertTest, DeadLink, DiskFailure, HealthCheck, Record, StuckAgent,
};
use cluster_incident::event::agent_text;
use cluster_messages::{CibOperation, Delivery};

use crate::alerts::Receiver;
use crate::context::Context;
use crate::health_checks::HealthChecks;
use crate::options::alerts::Alert;
use crate::status::{delete_all, modify_status};

const TAGS: [&str; 6] = [
    DeadLink::TAG,
    StuckAgent::TAG,
    DiskFailure::TAG,
    AlertFailure::TAG,
    AlertTest::TAG,
    HealthCheck::TAG,
];

#[derive(Default)]
pub(crate) struct Reports {
    dead_links: BTreeMap<String, String>,
    stuck_agents: BTreeMap<String, String>,
    is_disk_failing: bool,
    pub health_checks: HealthChecks,
    /// The receivers whose last delivery has failed, with the time of the first such failure and its reason.
    failures: BTreeMap<Receiver, (i64, String)>,
    /// The id of the latest test, and the receivers whose results are missing.
    test: Option<(String, BTreeSet<Receiver>)>,
    /// `None` until the records from before a restart are removed. Then, whether any has been written since.
    has_written: Option<bool>,
}

/// Forgets the failures and the undelivered messages of the `former` alerts that were changed or removed.
pub fn configured(cx: &mut Context, former: &[Alert]) {
    let changed = former.iter().filter(|alert| !cx.options.alerts.contains(alert));
    let receivers = changed.map(Alert::receiver).inspect(|it| cx.deliveries.forget(it));
    if receivers.filter_map(|receiver| cx.reports.failures.remove(&receiver)).count() > 0 {
        write(cx);
    }
}

/// A join may have replaced the CIB.
pub fn joined(cx: &mut Context) {
    if cx.reports.has_written != Some(false) {
        write(cx);
    }
}

pub fn links_changed(cx: &mut Context, dead: BTreeMap<String, String>) {
    cx.reports.dead_links = dead;
    write(cx);
}

pub fn agents_changed(cx: &mut Context, stuck: BTreeMap<String, String>) {
    cx.reports.stuck_agents = stuck;
    write(cx);
}

pub fn disk_changed(cx: &mut Context, is_failing: bool) {
    cx.reports.is_disk_failing = is_failing;
    write(cx);
}

pub fn test_alerts(cx: &mut Context, id: String) {
    // A new writer of the attributes reports their values again.
    if cx.reports.test.as_ref().is_some_and(|(last, _)| *last == id) {
        return;
    }
    cx.reports.test = Some((id, cx.options.alerts.iter().map(Alert::receiver).collect()));
    crate::alerts::test(cx);
    write(cx);
}

pub fn delivered(cx: &mut Context, key: Receiver, Delivery { variables, error, .. }: Delivery) {
    let is_configured = cx.options.alerts.iter().any(|alert| alert.receiver() == key);
    let Reports { failures, test, .. } = &mut cx.reports;
    let is_test = variables.get("CRM_alert_task").is_some_and(|task| task == "test")
        && test.as_mut().is_some_and(|(_, missing)| missing.remove(&key));
    match error.filter(|_| is_configured) {
        Some(error) if is_test || !failures.contains_key(&key) => {
            failures.insert(key, (cx.now.epoch(), agent_text(&error).unwrap_or_default()));
        }
        None if failures.remove(&key).is_some() || is_test => {}
        _ => return,
    }
    write(cx);
}

pub fn write(cx: &mut Context) {
    let (Reports { dead_links, stuck_agents, failures, test, .. }, node) = (&cx.reports, &cx.name);
    let agents = stuck_agents.clone().into_iter().map(|(resource, description)| {
        StuckAgent { resource, node: node.clone(), description }.stored()
    });
    let links = dead_links
        .clone()
        .into_iter()
        .map(|(link, networks)| DeadLink { link, node: node.clone(), networks }.stored());
    let failures = failures.clone().into_iter().map(|((alert, _), (time, reason))| {
        AlertFailure { alert, node: node.clone(), time: Some(time), reason }.stored()
    });
    let completed = test.iter().filter(|(_, missing)| missing.is_empty());
    let recipients = Some(cx.options.alerts.len());
    let tests = completed
        .map(|(id, _)| AlertTest { recipients, node: node.clone(), id: id.clone() }.stored());
    let disk = cx.reports.is_disk_failing.then(|| DiskFailure { node: node.clone() }.stored());
    let checks = cx.reports.health_checks.records(node).map(|check| check.stored());
    let current =
        Vec::from_iter(links.chain(agents).chain(disk).chain(failures).chain(tests).chain(checks));
    // Unchanged records cause no patch.
    let removals = TAGS.map(|tag| {
        let own = current.iter().filter(|record| record.tag == tag);
        let kept = String::from_iter(own.map(|record| format!("[@id!='{}']", record.id())));
        delete_all(format!("/cib/status/{tag}[@node='{node}']{kept}"))
    });
    let additions = current.iter().map(|record| modify_status(record.element()));
    let updates = Vec::from_iter(removals.into_iter().chain(additions));
    *cx.reports.has_written.get_or_insert_default() |= !current.is_empty();
    cx.cib(CibOperation::Transaction(updates), None);
}
