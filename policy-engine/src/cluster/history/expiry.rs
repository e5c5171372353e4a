//! Decides whether a recorded failure is too old to count.

use super::digest::Verdict;
use super::entry::{Entry, rc, status};
use super::state::Reading;
use crate::cluster::{Cluster, DeferredCheck};
use cib_model::Score;
use cib_model::scalar::ms_to_seconds;

/// Returns true if the entry has expired. May ask for the clearing of fail counts.
pub(super) fn check<'d>(
    cluster: &mut Cluster<'d>,
    reading: &Reading<'d>,
    entry: &Entry<'d>,
) -> bool {
    if entry.status == Some(status::NOT_INSTALLED) {
        return false;
    }
    let (r, node) = (reading.resource, reading.node);
    let effective = past_timeout(cluster, reading, entry);
    let mut expired = effective.is_some();
    let mut clear = None;
    if let Some(effective) = effective {
        let recorded = cluster.recorded_failures(r, node).count;
        if recorded == Score::ZERO {
            if entry.is_last_failure() && cluster.resource(r).reconnect_interval_ms > 0 {
                clear = Some("reconnect interval is set");
            }
        } else if effective == Score::ZERO {
            clear = Some("it expired");
        } else {
            expired = false;
        }
    }
    if !expired && parameters_changed(cluster, reading, entry) {
        clear = Some("resource parameters have changed");
    }
    if let Some(reason) = clear {
        cluster.demand_clearing(r, node, reason);
    }
    let says_state = matches!(
        entry.rc,
        Some(rc::OK | rc::NOT_RUNNING | rc::PROMOTED | rc::DEGRADED | rc::DEGRADED_PROMOTED)
    );
    expired && !(entry.is_probe() && says_state)
}

/// The effective fail count, if the failure timeout is over and the resource does not wait for
/// fencing.
fn past_timeout<'d>(
    cluster: &mut Cluster<'d>,
    reading: &Reading<'d>,
    entry: &Entry<'d>,
) -> Option<Score> {
    let (r, node) = (reading.resource, reading.node);
    let timeout = ms_to_seconds(cluster.resource(r).failure_timeout_ms) as i64;
    if timeout <= 0 {
        return None;
    }
    let changed = entry.last_change()?;
    let now = cluster.now_epoch();
    let expired =
        now >= changed.saturating_add(timeout) && !waits_for_fencing(cluster, reading, entry);
    cluster.check_failure_timeout(r, node, Some(entry.element));
    let effective = cluster.fail_count(r, node, Some(entry.element));
    let until = effective.last_failure.saturating_add(timeout).saturating_add(1);
    if effective.count != Score::ZERO && now < until {
        cluster.recheck(until);
    }
    expired.then_some(effective.count)
}

fn waits_for_fencing(cluster: &Cluster<'_>, reading: &Reading<'_>, entry: &Entry<'_>) -> bool {
    let resource = cluster.resource(reading.resource);
    resource.reconnect_interval_ms > 0
        && cluster.options.fencing_enabled
        && entry.interval_ms > 0
        && entry.task == "monitor"
        && cluster
            .find_node(None, Some(&resource.id))
            .is_some_and(|n| !cluster.node(n).remote_fenced)
}

/// Returns true if the failed operation had other parameters than the present ones.
fn parameters_changed<'d>(
    cluster: &mut Cluster<'d>,
    reading: &Reading<'d>,
    entry: &Entry<'d>,
) -> bool {
    if !entry.is_last_failure() || !matches!(entry.task, "start" | "monitor") {
        return false;
    }
    let (resource, node) = (reading.resource, reading.node);
    if cluster.resource(resource).address_from_host {
        let element = entry.element;
        cluster.deferred_checks.push(DeferredCheck { resource, node, element, active: false });
        return false;
    }
    let mut digests = std::mem::take(&mut cluster.history.digests);
    let verdict = cluster.noting(|c, notes| digests.compare(c, resource, node, entry, notes));
    cluster.history.digests = digests;
    !matches!(verdict, Verdict::Match | Verdict::Unknown)
}
