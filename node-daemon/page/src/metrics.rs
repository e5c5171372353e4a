//! Exports the cluster state as [OpenMetrics](https://prometheus.io/docs/specs/om/open_metrics_spec/). Metric names and
//! labels are those of `ha_cluster_exporter`, so that its dashboards and alerts keep working.

use std::time::{Duration, Instant};

use cluster_policy::health::{Assessment, Health};
use cluster_policy::metrics::{Family, flag, of_pacemaker, quorate};

use crate::board::{Board, Contact, Snapshot};
use crate::cache::Cache;
use crate::health;

/// The HTTP content type of the OpenMetrics output.
pub const MEDIA_TYPE: &str = "application/openmetrics-text; version=1.0.0; charset=utf-8";

/// The ring membership, quorum and link state, as one node sees them.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Ring {
    /// Id of the node.
    pub node: u32,
    /// The partition has quorum.
    pub quorate: bool,
    /// The expected votes of the whole cluster.
    pub expected: u32,
    /// The total votes of the nodes in this partition.
    pub total: u32,
    /// The votes needed for quorum.
    pub quorum: u32,
    /// Members: id, name and votes.
    pub members: Vec<(u32, String, u32)>,
    /// The ring id, such as `1.2a`.
    pub ring: String,
    /// One entry per ring link: its number, this node's address on it, and whether all members respond on it.
    pub links: Vec<(u8, String, bool)>,
}

/// The metrics of a board. One that should have a ring reports a failed scrape while the ring does not answer.
pub(crate) fn scrape(board: &Board, assessments: &Cache<Assessment>) -> String {
    let (assessment, snapshot) = (health::current(board, assessments), board.snapshot());
    let started = Instant::now();
    let ring = board.ring();
    let corosync = board.has_ring().then(|| (ring.as_ref(), started.elapsed()));
    render(&snapshot, assessment.as_deref(), corosync, board.drill().as_ref())
}

/// `corosync` is the result and the duration of that collector, if there is one.
fn render(
    snapshot: &Snapshot,
    assessment: Option<&Assessment>,
    corosync: Option<(Option<&Ring>, Duration)>,
    drill: Option<&cluster_policy::drill::Report>,
) -> String {
    let mut out = String::new();
    let mut success = Family::new("ha_cluster_scrape_success", "Whether a collector succeeded");
    let mut duration =
        Family::new("ha_cluster_scrape_duration_seconds", "Duration of a collector's scrape");
    let started = Instant::now();
    let seen = snapshot.seen.as_ref().filter(|_| snapshot.contact == Contact::Present);
    if let Some(seen) = seen {
        of_pacemaker(&seen.cib, seen.now).iter().for_each(|family| family.write(&mut out));
    }
    let pacemaker = [("collector", "pacemaker")];
    success.add(&pacemaker, flag(seen.is_some()));
    duration.add(&pacemaker, started.elapsed().as_secs_f64());
    if let Some((ring, took)) = corosync {
        ring.into_iter().flat_map(of_corosync).for_each(|family| family.write(&mut out));
        success.add(&[("collector", "corosync")], flag(ring.is_some()));
        duration.add(&[("collector", "corosync")], took.as_secs_f64());
    }
    of_health(assessment).iter().for_each(|family| family.write(&mut out));
    drill.into_iter().flat_map(crate::drill::metrics).for_each(|family| family.write(&mut out));
    duration.write(&mut out);
    success.write(&mut out);
    out.push_str("# EOF\n");
    out
}

fn of_health(assessment: Option<&Assessment>) -> [Family; 2] {
    let mut findings = Family::new("understudy_finding", "The current findings of `status`");
    for finding in assessment.iter().flat_map(|it| &it.findings) {
        let [code, severity] =
            [serde_json::json!(finding.code), serde_json::json!(finding.severity)];
        let [code, severity] = [&code, &severity].map(|it| it.as_str().unwrap_or_default());
        findings.add(&[("code", code), ("severity", severity), ("subject", &finding.subject)], 1.0);
    }
    let health = assessment.map_or(Health::Unknown, |it| it.health) as u8;
    let help = "The health that `status` reports: 0 is OK, 1 warning, 2 critical and 3 unknown";
    [Family::one("understudy_health", help, health.into()), findings]
}

fn of_corosync(ring: &Ring) -> Vec<Family> {
    let mut votes =
        Family::new("ha_cluster_corosync_quorum_votes", "Votes, one line for each type");
    for (kind, value) in [
        ("expected_votes", ring.expected),
        ("highest_expected", ring.expected),
        ("total_votes", ring.total),
        ("quorum", ring.quorum),
    ] {
        votes.add(&[("type", kind)], f64::from(value));
    }
    let mut members = Family::new("ha_cluster_corosync_member_votes", "Votes of each member");
    for (id, name, votes) in &ring.members {
        let local = if *id == ring.node { "true" } else { "false" };
        members.add(
            &[("local", local), ("node", name), ("node_id", &id.to_string())],
            f64::from(*votes),
        );
    }
    let mut rings = Family::new(
        "ha_cluster_corosync_rings",
        "The status of each link; 1 means healthy, 0 faulty",
    );
    for (number, address, healthy) in &ring.links {
        let (node, number) = (ring.node.to_string(), number.to_string());
        let labels = [
            ("address", address.as_str()),
            ("node_id", &node),
            ("number", &number),
            ("ring_id", &ring.ring),
        ];
        rings.add(&labels, flag(*healthy));
    }
    let faulty = ring.links.iter().filter(|(.., healthy)| !healthy).count();
    vec![
        quorate(ring.quorate),
        votes,
        members,
        Family::one("ha_cluster_corosync_ring_errors", "The number of faulty links", faulty as f64),
        rings,
    ]
}
