//! The checks, one module for each area.

mod fencing;
mod healing;
mod host;
mod nodes;
mod quorum;
mod resources;
mod settings;

use cib_model::configuration::stage::Stage;
use cib_model::settings::{Settings, Values};
use cib_model::{Document, Element};
use policy_engine::report::monitor::{Monitored, monitor_with_status};
use policy_engine::status::Status;

use crate::health::{Assessment, Code, Facts, Finding, Health, Host, Probe, Severity, Summary};

/// The id of the set, and the name of the option, with the JSON record of an unfinished `roll`.
pub const ROLL_RECORD: &str = "understudy-roll";
/// The cluster option in which `roll` describes its progress.
pub const ROLL_SUMMARY: &str = "understudy-roll-summary";

/// Names in a list before the rest is counted.
const LISTED: usize = 4;

/// A CIB with its interpretation.
struct Cluster<'f> {
    facts: &'f Facts,
    cib: &'f Document,
    status: Monitored,
    typed: Status,
    options: Values<'f>,
    stage: Option<Stage>,
}

/// Assesses the facts. The result is not [`Health::Ok`] if a probe failed, or if nothing was checked.
pub fn assess(facts: &Facts) -> Assessment {
    let mut findings = host::check(facts);
    let cluster = facts.cib.known().map(|cib| {
        let (mut status, typed) = monitor_with_status(cib, facts.now);
        // `crm_mon` lists degraded results among the failures.
        status
            .details
            .failures
            .retain(|result| !policy_engine::trial::DEGRADED.contains(&result.exit_code));
        let options = Settings::at(cib, facts.now).options();
        Cluster { facts, cib, status, typed, options, stage: Stage::read(cib) }
    });
    if let Some(membership) = facts.membership.known() {
        quorum::check(membership, facts, &mut findings);
    }
    // The status section is only maintained by a DC.
    let current =
        cluster.as_ref().filter(|cluster| cluster.typed.is_known() && cluster.typed.dc().is_some());
    match (current, &cluster) {
        (Some(cluster), _) => {
            quorum::check_recorded(cluster, &mut findings);
            nodes::check(cluster, &mut findings);
            fencing::check(cluster, &mut findings);
            settings::check(cluster, &mut findings);
            resources::check(cluster, &mut findings);
            healing::check(cluster, &mut findings);
        }
        (None, Some(_)) => findings.push(no_dc()),
        (None, None) => {}
    }
    nodes::check_absent(facts, current, &mut findings);
    if matches!(facts.host, Host::RejectsPeers | Host::LacksAddresses(_))
        && facts.membership.known().is_some_and(|it| !it.quorate)
    {
        // The fault is on this host, and the others are probably running.
        findings.iter_mut().filter(|it| it.code == Code::NodeOffline).for_each(|it| it.fix = None);
    }
    for finding in findings.iter_mut().filter(|_| facts.program == crate::health::STANDALONE) {
        finding.remedy = finding.code.in_catalogue().remedy_without_daemon();
    }
    Assessment {
        health: Health::Ok,
        summary: summary(facts, current),
        resources: current.map(|it| resources::placement(it.cib, &it.typed)).unwrap_or_default(),
        findings,
        not_checked: not_checked(facts, current.is_some()),
    }
    .ranked()
}

fn no_dc() -> Finding {
    let reason = "Nodes and resources cannot be assessed without a designated controller. The node is \
                  starting, an election is in progress, or the CIB's status is missing or hidden by ACLs.";
    Finding::new(Severity::Unknown, Code::NoDc, "cluster", "No DC is known", reason)
        .fix("If this lasts, read the log", &JOURNAL)
}

const JOURNAL: [&str; 4] = ["journalctl", "-e", "-u", "understudy*"];

fn summary(facts: &Facts, cluster: Option<&Cluster<'_>>) -> Vec<Summary> {
    let lines = [
        ("cluster", nodes::summary(facts, cluster)),
        (
            "quorum",
            facts.membership.known().map(|membership| quorum::summary(membership, facts.tolerance)),
        ),
        ("fencing", cluster.map(fencing::summary)),
        ("resources", cluster.map(resources::summary)),
    ];
    lines.into_iter().filter_map(|(area, text)| Some(Summary { area, text: text? })).collect()
}

fn not_checked(facts: &Facts, has_status: bool) -> Vec<&'static str> {
    fn is_known<T>(probe: &Probe<T>) -> bool {
        probe.known().is_some()
    }
    let areas = [
        ("resources", has_status),
        ("fence devices", has_status),
        ("links", is_known(&facts.membership)),
        ("votes", is_known(&facts.membership)),
        ("fencing history", has_status && is_known(&facts.fencing)),
        ("watchdog", has_status && is_known(&facts.watchdog)),
        ("binary", is_known(&facts.replaced_binary)),
        ("corosync.conf", is_known(&facts.drift)),
    ];
    areas.into_iter().filter(|(_, checked)| !checked).map(|(area, _)| area).collect()
}

impl<'f> Cluster<'f> {
    /// The elements of a section of the configuration, at any depth.
    fn configured(&self, section: &str) -> impl Iterator<Item = Element<'f>> + use<'f> {
        let section = self.cib.root().child("configuration").and_then(|all| all.child(section));
        section.into_iter().flat_map(Element::descendants)
    }
}

/// Such as `a, b, c, d and 3 more`.
fn listed<T: AsRef<str>>(names: &[T]) -> String {
    let first: Vec<&str> = names.iter().take(LISTED).map(AsRef::as_ref).collect();
    match names.len() - first.len() {
        0 => first.join(", "),
        rest => format!("{} and {rest} more", first.join(", ")),
    }
}

/// Such as `1 vote` or `2 votes`.
fn counted(count: usize, noun: &str) -> String {
    format!("{count} {noun}{}", if count == 1 { "" } else { "s" })
}
