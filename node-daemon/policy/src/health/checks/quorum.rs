//! Votes, the quorum device and links.

use cluster_infrastructure::{Voter, Votes};
use policy_engine::forecast::infrastructure::Partition;

use super::{Cluster, JOURNAL, counted, listed};
use crate::health::Severity::{Critical, Note, Unknown, Warning};
use crate::health::{Code, Facts, Finding, Host, Link, Membership};

pub(super) fn ring_status(program: &str) -> [&str; 3] {
    [program, "ring", "status"]
}

pub(super) fn check(membership: &Membership, facts: &Facts, out: &mut Vec<Finding>) {
    if membership.forming {
        let reason = "A node joined or was lost. Votes and members may be out of date.";
        let title = "A new membership is forming";
        let finding = Finding::new(Unknown, Code::MembershipForming, "quorum", title, reason);
        out.push(finding.fix("If this lasts, check the links", &ring_status(facts.program)));
    }
    out.extend(if membership.quorate {
        let votes = facts.environment.votes.clone().or_else(|| implied_votes(membership));
        votes.and_then(|votes| at_risk(membership, &votes, facts.program))
    } else if let Host::LacksAddresses(addresses) = &facts.host {
        Some(lost_address(&membership.local, addresses, facts.program))
    } else if facts.host == Host::RejectsPeers {
        Some(wrong_key())
    } else {
        Some(lost(membership, facts.program))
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
        let reason =
            format!("The CIB records it; no-quorum-policy is {}.", facts.no_quorum_policy.as_str());
        out.push(no_quorum(reason).fix("Show the votes", &ring_status(cluster.facts.program)));
    }
}

fn no_quorum(reason: String) -> Finding {
    Finding::new(Critical, Code::NoQuorum, "quorum", "This partition has no quorum", reason)
}

/// The other nodes are probably running, so the steps to go on without them are left out.
fn wrong_key() -> Finding {
    let reason = "No node has answered since messaging started, and received packets fail authentication: this \
                  node's key or encryption settings probably differ from the others'.";
    let advice = "Unless `node replace` has locked this host out, copy the authkey and corosync.conf of a running \
                  node, and restart this one. Show the sender";
    no_quorum(reason.to_owned()).fix(advice, &JOURNAL)
}

fn lost_address(node: &str, addresses: &[String], program: &str) -> Finding {
    let reason = format!(
        "This host does not have {}, which corosync.conf gives {node}, so it reaches no other node. Restore the \
         address, or run `{program} node set-address {node} ADDRESS` on another node and then here.",
        addresses.join(" or ")
    );
    no_quorum(reason).fix("Show this host's addresses", &["ip", "-brief", "address"])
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
        return no_quorum(cause).fix("Show the votes", &ring_status(program));
    }
    let steps = without_absent(membership, &absent, program).unwrap_or_default();
    let repair = if steps.is_empty() { "Repair" } else { "Otherwise repair" };
    no_quorum(format!("{cause} Absent: {}.{steps}", listed(&absent))).fix(
        format!("{repair} the network, or start the absent nodes"),
        &["systemctl", "start", "understudy"],
    )
}

/// How to go on without the absent nodes. This is not the finding's fix, because it causes a split brain if
/// those nodes are running.
fn without_absent(membership: &Membership, absent: &[&str], program: &str) -> Option<String> {
    let Membership { votes, needed, wait_for_all, .. } = *membership;
    (wait_for_all || votes < needed).then(|| {
        format!(
            " To go on without the absent nodes, verify that they are powered off and run \
             `{program} node confirm-down {}`.",
            absent.join(" ")
        )
    })
}

/// The settings under which messaging would report this membership, for a caller that passes none.
fn implied_votes(ring: &Membership) -> Option<Votes> {
    let device = ring.device.as_ref();
    let device_votes = device.map_or(0, |it| it.votes).to_string();
    let keys = [
        (ring.needed == 1 && ring.expected == 2, ("quorum.two_node", "1")),
        (ring.tie_breaker, ("quorum.auto_tie_breaker", "1")),
        (device.is_some(), ("quorum.device.model", "net")),
        (device.is_some(), ("quorum.device.votes", &*device_votes)),
        (device.is_some_and(|it| it.votes > 1), ("quorum.device.net.algorithm", "lms")),
    ];
    let keys = keys.into_iter().filter_map(|(is_set, key)| is_set.then_some(key));
    let voters = ring.nodes.iter().zip(1_u32..).filter_map(|(node, id)| {
        // A node without a name is shown by its id.
        let name = Some(node.name.clone()).filter(|name| *name != id.to_string());
        Some(Voter { id: quorum::NodeId::new(id)?, name, votes: node.votes.unwrap_or(1) })
    });
    let votes = Votes::new("the membership", keys, voters.collect()).ok()?;
    Some(votes.with_state(ring.expected, device.is_some_and(|it| it.casts)))
}

/// The loss of the only member is no matter of quorum, so it is not reported.
fn at_risk(membership: &Membership, votes: &Votes, program: &str) -> Option<Finding> {
    let nodes = &membership.nodes;
    let members = nodes.iter().filter(|node| node.votes.is_some());
    let before: Vec<String> = members.map(|node| node.name.clone()).collect();
    let votes = votes.clone().known_as(&before);
    let loses = |votes: &Votes, members: &[String]| {
        let partition = Partition { before: &before, had_quorum: true, members, rivals: &[] };
        !votes.quorum(&partition).decision.is_possible()
    };
    let mut voters = before.clone();
    voters.retain(|lost| {
        let rest: Vec<String> = before.iter().filter(|name| *name != lost).cloned().collect();
        !rest.is_empty() && loses(&votes, &rest)
    });
    let casts = membership.device.as_ref().is_some_and(|device| device.casts);
    if casts && loses(&votes.with_state(membership.expected, false), &before) {
        voters.push("the quorum device".to_owned());
    }
    if voters.is_empty() {
        return None;
    }
    let is_complete = before.len() == nodes.len();
    // Among equal nodes, only the tie-breaker makes one of them essential, and the administrator has chosen that.
    let is_intended =
        membership.tie_breaker && nodes.iter().all(|node| node.votes == nodes[0].votes);
    let severity = if is_intended { Note } else { Warning };
    let verb = if voters.len() < before.len() { "may lose" } else { "loses" };
    let title = format!("The next failure {verb} quorum");
    let each = if voters.len() > 1 { "each of: " } else { "" };
    let reason = format!("Quorum needs the votes of {each}{}.", listed(&voters));
    let advice = match is_complete && membership.device.is_none() {
        true => "Add a node or a quorum device; two nodes can use two_node. Show the votes",
        false => "Restore the missing votes before any maintenance. Show the votes",
    };
    Some(
        Finding::new(severity, Code::QuorumAtRisk, "quorum", title, reason)
            .fix(advice, &ring_status(program)),
    )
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

pub(super) fn summary(membership: &Membership, tolerance: Option<std::time::Duration>) -> String {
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
    if let Some(tolerance) = tolerance {
        text += &format!("; {}", crate::health::describe_tolerance(tolerance));
    }
    text
}
