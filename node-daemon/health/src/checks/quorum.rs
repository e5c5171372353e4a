//! Votes, the quorum device and links.

use super::{Cluster, JOURNAL, counted, listed};
use crate::Severity::{Critical, Note, Unknown, Warning};
use crate::{Code, Finding, Link, Membership};

pub(super) const VOTES: [&str; 2] = ["corosync-quorumtool", "-s"];

pub(super) fn check(membership: &Membership, program: &str, out: &mut Vec<Finding>) {
    if membership.forming {
        let reason = "A node joined or was lost. Votes and members may be out of date.";
        let title = "A new membership is forming";
        let finding = Finding::new(Unknown, Code::MembershipForming, "quorum", title, reason);
        out.push(finding.fix("If this lasts, check the links", &["corosync-cfgtool", "-s"]));
    }
    out.extend(if membership.quorate {
        at_risk(membership)
    } else {
        Some(lost(membership, program))
    });
    if membership.device.as_ref().is_some_and(|device| !device.casts) {
        let reason = "It is unreachable, its heuristics fail, or it has chosen another partition.";
        let title = "The quorum device does not vote for this partition";
        let finding = Finding::new(Warning, Code::QuorumDevice, "quorum device", title, reason);
        out.push(finding.fix("Check the arbiter on its host, and read the log", &JOURNAL));
    }
    let mut numbers: Vec<u8> = membership.links.iter().map(|link| link.number).collect();
    numbers.sort_unstable();
    numbers.dedup();
    out.extend(numbers.into_iter().filter_map(|number| link_down(membership, number)));
}

/// Quorum as the DC recorded it, where messaging could not be asked.
pub(super) fn check_recorded(cluster: &Cluster<'_>, out: &mut Vec<Finding>) {
    let facts = &cluster.status.facts;
    if cluster.facts.membership.known().is_none() && !facts.quorate {
        let reason = format!("The CIB records it; no-quorum-policy is {}.", facts.no_quorum_policy);
        out.push(no_quorum(reason).fix("Show the votes", &VOTES));
    }
}

fn no_quorum(reason: String) -> Finding {
    Finding::new(Critical, Code::NoQuorum, "quorum", "This partition has no quorum", reason)
}

fn lost(membership: &Membership, program: &str) -> Finding {
    let Membership { votes, needed, expected, .. } = *membership;
    let absent = membership.nodes.iter().filter(|node| node.votes.is_none());
    let absent: Vec<&str> = absent.map(|node| node.name.as_str()).collect();
    let cause = match (votes < needed, membership.wait_for_all) {
        (true, _) => format!("It has {votes} of {expected} votes, and needs {needed}."),
        (false, true) => "wait_for_all needs all nodes to be present at once.".to_owned(),
        (false, false) => "It does not continue the last partition that had quorum.".to_owned(),
    };
    if absent.is_empty() {
        return no_quorum(cause).fix("Show the votes", &VOTES);
    }
    let steps = without_absent(membership, &absent, program).unwrap_or_default();
    let repair = if steps.is_empty() { "Repair" } else { "Otherwise repair" };
    no_quorum(format!("{cause} Absent: {}.{steps}", listed(&absent))).fix(
        format!("{repair} the network, or start the absent nodes"),
        &["systemctl", "start", "understudy"],
    )
}

/// The steps to go on without the absent nodes. They are not the finding's fix, because they cause a split brain if
/// those nodes are running.
fn without_absent(membership: &Membership, absent: &[&str], program: &str) -> Option<String> {
    let Membership { votes, needed, wait_for_all, .. } = *membership;
    let steps = [
        wait_for_all.then(|| format!("`{program} ring cancel-wait-for-all`")),
        (votes < needed).then(|| format!("`{program} ring expected {votes}`")),
    ];
    let steps =
        steps.into_iter().flatten().reduce(|first, next| format!("{first}, then {next}"))?;
    let (node, each) = if let [node] = absent { (*node, "") } else { ("NODE", " for each") };
    Some(format!(
        " To go on without the absent nodes, verify that they are powered off and run {steps}, then \
         `stonith_admin --confirm {node}`{each}."
    ))
}

/// The loss of the only member is no matter of quorum, so it is not reported.
fn at_risk(membership: &Membership) -> Option<Finding> {
    let members = membership.nodes.iter().filter_map(|node| Some((&*node.name, node.votes?)));
    let mut voters: Vec<(&str, u32)> = members.collect();
    let is_complete = voters.len() == membership.nodes.len();
    if voters.len() == 1 {
        voters.clear();
    }
    let device = membership.device.iter().filter(|device| device.casts);
    voters.extend(device.map(|device| ("the quorum device", device.votes)));
    let left = |votes: u32| membership.votes.saturating_sub(votes);
    voters.retain(|(_, votes)| *votes > 0 && left(*votes) < membership.needed);
    if voters.is_empty() {
        return None;
    }
    let names = listed(&voters.iter().map(|(name, _)| name).collect::<Vec<_>>());
    let is_tie = |votes: u32| u64::from(left(votes)) * 2 == u64::from(membership.expected);
    let (severity, verb, exception) =
        match membership.tie_breaker && voters.iter().all(|(_, votes)| is_tie(*votes)) {
            true => (
                if is_complete { Note } else { Warning },
                "may lose",
                ", unless the rest wins the tie-breaker",
            ),
            false => (Warning, "loses", ""),
        };
    let title = format!("The next failure {verb} quorum");
    let each = if voters.len() > 1 { "each of: " } else { "" };
    let reason = format!("Quorum needs the votes of {each}{names}{exception}.");
    let advice = match is_complete && membership.device.is_none() {
        true => "Add a node or a quorum device; two nodes can use two_node. Show the votes",
        false => "Restore the missing votes before any maintenance. Show the votes",
    };
    Some(Finding::new(severity, Code::QuorumAtRisk, "quorum", title, reason).fix(advice, &VOTES))
}

/// Links to absent nodes are down as a matter of course.
fn link_down(membership: &Membership, number: u8) -> Option<Finding> {
    let is_member =
        |name: &str| membership.nodes.iter().any(|n| n.name == name && n.votes.is_some());
    let is_down = |link: &&Link| link.number == number && !link.connected && is_member(&link.node);
    let down: Vec<&Link> = membership.links.iter().filter(is_down).collect();
    let address = &down.first()?.address;
    let names: Vec<&str> = down.iter().map(|link| link.node.as_str()).collect();
    let title = format!("Link {number} to {} is down", listed(&names));
    let reason = "Its pings are not answered. If the remaining links fail, the cluster splits.";
    let finding = Finding::new(Warning, Code::LinkDown, &format!("link {number}"), title, reason);
    Some(finding.fix("Check the network and the firewall", &["ping", "-c", "3", address]))
}

pub(super) fn summary(membership: &Membership) -> String {
    let Membership { votes, needed, expected, .. } = *membership;
    let state = if membership.quorate { "yes" } else { "no" };
    let mut text = format!("{state}, {votes} of {expected} votes, {needed} needed");
    match &membership.device {
        Some(device) if device.casts => text += "; quorum device votes",
        Some(_) => text += "; quorum device does not vote",
        None => {}
    }
    if !membership.links.is_empty() {
        let up = membership.links.iter().filter(|link| link.connected).count();
        text += &format!("; {up} of {} up", counted(membership.links.len(), "link"));
    }
    text
}
