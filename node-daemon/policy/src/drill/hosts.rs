//! Judges the nodes themselves: quorum, and whether they agree.

use std::collections::{BTreeMap, BTreeSet};

use crate::drill::Hosts;
use crate::drill::answer::{Host, NoAnswer};
use crate::drill::report::{Check, Finding, Verdict};

pub(crate) fn answered(hosts: &Hosts) -> impl Iterator<Item = (&str, &Host)> + Clone {
    hosts.iter().filter_map(|(node, host)| Some((node.as_str(), host.as_ref().ok()?)))
}

pub(crate) fn unanswered(node: &str, cause: &NoAnswer, check: Check) -> Finding {
    Finding::new(Verdict::Unknown, check, format!("not checked: {}", cause.0)).on(node)
}

pub(crate) fn judge(hosts: &Hosts, has_remote_nodes: bool) -> Vec<Finding> {
    let mut out = Vec::new();
    for (node, host) in hosts {
        let at_risk = |check, text: &str| Finding::new(Verdict::AtRisk, check, text).on(node);
        match host {
            Ok(host) => {
                out.extend(host.faults.iter().map(|fault| at_risk(Check::Node, fault)));
                if host.votes.as_ref().is_some_and(|votes| votes.device == Some(0)) {
                    out.push(at_risk(Check::Quorum, "the quorum device does not vote"));
                }
            }
            Err(cause) => out.push(unanswered(node, cause, Check::Node)),
        }
    }
    let hosts = answered(hosts);
    let names: BTreeSet<&String> = hosts.clone().flat_map(|(_, it)| it.settings.keys()).collect();
    for name in names {
        let values = hosts.clone().filter_map(|(node, it)| Some((node, it.settings.get(name)?)));
        out.extend(disagreement(name, values));
    }
    let keys = hosts.clone().map(|(node, host)| (node, &host.remote_key));
    let keys = keys.filter(|(_, key)| has_remote_nodes || key.is_some());
    out.extend(disagreement("the key for remote nodes", keys));
    out.extend(configurations(hosts));
    out
}

fn configurations<'h>(hosts: impl Iterator<Item = (&'h str, &'h Host)>) -> Option<Finding> {
    const NAMED: usize = 4;
    let files: Vec<_> =
        hosts.filter_map(|(node, host)| Some((node, host.configuration.as_ref()?))).collect();
    let mut keys: BTreeSet<&str> =
        files.iter().flat_map(|(_, it)| it.keys()).map(|key| &**key).collect();
    keys.retain(|key| files.iter().any(|(_, file)| file.get(*key) != files[0].1.get(*key)));
    let more = if keys.len() > NAMED { ", ..." } else { "" };
    let named = Vec::from_iter(keys.into_iter().take(NAMED)).join(", ");
    disagreement(&format!("corosync.conf ({named}{more})"), files)
}

/// Names the nodes whose value is not the most common one.
pub(crate) fn disagreement<'n, T: Ord>(
    subject: &str,
    values: impl IntoIterator<Item = (&'n str, T)>,
) -> Option<Finding> {
    let mut groups: BTreeMap<T, Vec<&str>> = BTreeMap::new();
    for (node, value) in values {
        groups.entry(value).or_default().push(node);
    }
    let mut groups: Vec<Vec<&str>> = groups.into_values().collect();
    groups.sort_by_key(|nodes| (std::cmp::Reverse(nodes.len()), nodes[0]));
    let (most, others) = groups.split_first().filter(|(_, others)| !others.is_empty())?;
    let text = format!("{subject} differs from that on {}", most.join(", "));
    let finding = Finding::new(Verdict::AtRisk, Check::Agreement, text);
    Some(others.iter().flatten().fold(finding, |finding, node| finding.on(node)))
}
