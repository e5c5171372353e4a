//! Fail counts, which are kept in node attributes.

use std::ops::Bound;

use cib_model::elements::Op;
use cib_model::scalar::{ms_to_seconds, parse_integer};
use cib_model::{Element, Score};
use cib_text::without_number;

use super::entry::Entry;
use super::status;
use crate::cluster::Cluster;
use crate::model::ids::{NodeId, ResourceId};
use crate::model::notes::Level;

/// Failures of a resource on a node.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) struct FailCount {
    /// The fail count; INFINITY if the resource must not be tried on the node again.
    pub count: Score,
    /// The time of the last failure in seconds since the epoch; 0 if there was none.
    pub last_failure: i64,
}

impl<'d> Cluster<'d> {
    /// The recorded fail count of a resource on a node, ignoring `failure-timeout`.
    pub fn recorded_failures(&self, resource: ResourceId, node: NodeId) -> FailCount {
        let count = sum_attributes(self, resource, node, "fail-count-");
        let last_failure =
            if count > Score::ZERO { latest_attribute(self, resource, node).max(0) } else { 0 };
        FailCount { count, last_failure }
    }

    /// The fail count of a resource on a node, or zero if the last failure is older than `failure-timeout`. A failure
    /// with `on-fail=block` never expires; if `entry` is given, only that history entry is checked for such a failure.
    pub fn fail_count(
        &self,
        resource: ResourceId,
        node: NodeId,
        entry: Option<Element<'d>>,
    ) -> FailCount {
        let recorded = self.recorded_failures(resource, node);
        let timeout = ms_to_seconds(self.resource(resource).failure_timeout_ms) as i64;
        let expired = recorded.last_failure > 0
            && timeout > 0
            && self.now_epoch() > recorded.last_failure.saturating_add(timeout)
            && !blocks(self, resource, node, entry);
        if expired { FailCount::default() } else { recorded }
    }

    /// Switches the failure timeout off on all nodes if an operation with `on-fail=block` has
    /// failed on this one: a blocked resource waits for a person.
    pub(in crate::cluster) fn check_failure_timeout(
        &mut self,
        resource: ResourceId,
        node: NodeId,
        entry: Option<Element<'d>>,
    ) {
        let r = self.resource(resource);
        if r.failure_timeout_ms > 0
            && self.recorded_failures(resource, node).count > Score::ZERO
            && blocks(self, resource, node, entry)
        {
            let text = format!(
                "Ignoring failure timeout ({} ms) for {} because it conflicts with on-fail=block",
                r.failure_timeout_ms, r.id
            );
            self.message(Level::Warning, text);
            self.resource_mut(resource).failure_timeout_ms = 0;
        }
    }

    /// Can failures ban the resource from a node?
    pub fn has_migration_threshold(&self, resource: ResourceId) -> bool {
        let r = self.resource(resource);
        r.migration_threshold != Score::ZERO && !r.flags.ignoring_failures
    }

    /// Whether the resource has failed on the node at least `migration-threshold` times. For a container resource
    /// outside a bundle, failures of the resources that it contains also count.
    pub fn reached_migration_threshold(&self, resource: ResourceId, node: NodeId) -> bool {
        self.has_migration_threshold(resource)
            && self.counted_failures(resource, node) >= self.resource(resource).migration_threshold
    }

    /// The fail count that is compared with `migration-threshold`.
    pub(crate) fn counted_failures(&self, resource: ResourceId, node: NodeId) -> Score {
        let r = self.resource(resource);
        let launched = r.launched.iter().filter(|_| !r.flags.in_bundle);
        [resource].iter().chain(launched).map(|r| self.fail_count(*r, node, None).count).sum()
    }

    /// The part of the recorded fail count that comes from one operation without an interval.
    pub(crate) fn failures_of_operation(
        &self,
        resource: ResourceId,
        node: NodeId,
        name: &str,
    ) -> Score {
        let suffix = format!("#{name}_0");
        let own = attributes(self, resource, node, "fail-count-")
            .filter(|(key, _)| key.ends_with(&suffix));
        own.filter_map(|(_, value)| Score::parse(value).ok()).sum()
    }
}

/// The names, without the prefix, and the values.
fn attributes<'c>(
    cluster: &'c Cluster<'_>,
    resource: ResourceId,
    node: NodeId,
    prefix: &'static str,
) -> impl Iterator<Item = (&'c str, &'c str)> {
    let r = cluster.resource(resource);
    let unique = r.flags.unique;
    let name = if unique { r.history_name() } else { without_number(r.history_name()) };
    let all = &cluster.node(node).attributes;
    let from = |start: &str| all.range::<str, _>((Bound::Included(start), Bound::Unbounded));
    // Most nodes have no failures, which saves building the key.
    let has_any = from(prefix).next().is_some_and(|(key, _)| key.starts_with(prefix));
    let literal = has_any.then(|| name.split('.').next().unwrap_or(name));
    (literal.map(|literal| from(&[prefix, literal].concat())).into_iter().flatten())
        .map_while(move |(key, value)| Some((key.strip_prefix(prefix)?, &**value)))
        .take_while(move |(key, _)| key.starts_with(literal.unwrap_or_default()))
        .filter(move |(key, _)| names(key, name, unique))
}

/// Whether `text`, the suffix of a fail count attribute name, refers to `resource`: it must match
/// `RESOURCE(:[0-9]+)?#.+_[0-9]+` in full. A `.` in the resource id matches any character. An instance number is
/// allowed only if `unique` is false.
pub fn names(text: &str, resource: &str, unique: bool) -> bool {
    let (text, resource) = (text.as_bytes(), resource.as_bytes());
    if text.len() <= resource.len() {
        return false;
    }
    let (head, mut rest) = text.split_at(resource.len());
    if !head.iter().zip(resource).all(|(t, r)| t == r || *r == b'.') {
        return false;
    }
    if !unique && rest[0] == b':' {
        let digits = rest[1..].iter().take_while(|b| b.is_ascii_digit()).count();
        if digits == 0 {
            return false;
        }
        rest = &rest[1 + digits..];
    }
    let Some(operation) = rest.strip_prefix(b"#") else { return false };
    let digits = operation.iter().rev().take_while(|b| b.is_ascii_digit()).count();
    let task = &operation[..operation.len() - digits];
    digits > 0 && task.len() > 1 && task.ends_with(b"_")
}

fn sum_attributes(
    cluster: &Cluster<'_>,
    resource: ResourceId,
    node: NodeId,
    prefix: &'static str,
) -> Score {
    attributes(cluster, resource, node, prefix).filter_map(|(_, v)| Score::parse(v).ok()).sum()
}

fn latest_attribute(cluster: &Cluster<'_>, resource: ResourceId, node: NodeId) -> i64 {
    attributes(cluster, resource, node, "last-failure-")
        .filter_map(|(_, value)| parse_integer(value))
        .max()
        .unwrap_or(0)
}

/// Returns true if an operation with `on-fail=block` has failed.
fn blocks<'d>(
    cluster: &Cluster<'d>,
    resource: ResourceId,
    node: NodeId,
    entry: Option<Element<'d>>,
) -> bool {
    let r = cluster.resource(resource);
    let definition = &cluster.definitions[r.definition.index()];
    let mut blocking = definition
        .operations
        .iter()
        .filter(|op| Op(op.element).on_fail().text() == Some("block"))
        .peekable();
    if blocking.peek().is_none() {
        return false;
    }
    let base = &*r.base_id;
    let candidates = match entry {
        Some(entry) => vec![Entry::read(entry)],
        None => status::find_entries(cluster.document, &cluster.node(node).name, base),
    };
    blocking.any(|op| {
        candidates.iter().any(|e| {
            e.task == op.name
                && e.interval_ms == op.interval_ms
                && (e.id.eq_ignore_ascii_case(&format!("{base}_last_failure_0"))
                    || (e
                        .id
                        .eq_ignore_ascii_case(&format!("{base}_{}_{}", op.name, op.interval_ms))
                        && e.rc != Some(e.expected_rc)))
        })
    })
}

#[cfg(test)]
mod tests {
    use super::names;

    #[test]
    fn attribute_names_match_like_the_anchored_expression() {
        let cases = [
            ("r#monitor_10000", "r", true, true),
            ("r:1#monitor_10000", "r", true, false),
            ("r:1#monitor_10000", "r", false, true),
            ("r:x#monitor_10000", "r", false, false),
            ("r:1#start_0", "r:1", true, true),
            ("rr#start_0", "r", true, false),
            ("r#start", "r", true, false),
            ("r#_0", "r", true, false),
            ("r#a_0", "r", true, true),
            ("aXb#start_0", "a.b", true, true),
            ("r", "r", true, false),
        ];
        for (text, resource, unique, expected) in cases {
            assert_eq!(names(text, resource, unique), expected, "{text} for {resource}");
        }
    }
}
