//! Calculates expected votes, the quorum threshold and the quorum state from the members and their previous state,
//! without I/O.
//!
//! A new ring is evaluated in two steps. First each *fragment*, the members that come from one old ring, is evaluated
//! alone: it keeps its old quorate state only if it still has quorum by itself. Then all fragments are evaluated
//! together, starting from those that kept it. Every member calculates this from the same reports, so all reach the
//! same result regardless of their previous states.

use crate::id::{NodeId, RingId};
use crate::memory::{LastQuorate, Memory};
use crate::mutation::{self, Mutation};
use crate::options::{Settings, TieBreaker};

/// The smallest number of votes that is more than half of `votes`.
#[must_use]
pub fn majority(votes: u32) -> u32 {
    if mutation::planted(Mutation::HalfIsEnough) { votes.div_ceil(2) } else { votes / 2 + 1 }
}

/// The options that affect the quorum calculation.
#[derive(Clone, Copy, Debug)]
pub struct Rules<'a> {
    /// `two_node`: in a two-node cluster, either node alone is quorate.
    pub two_node: bool,
    /// `wait_for_all`: an inquorate partition becomes quorate only when all expected votes are present.
    pub wait_for_all: bool,
    /// `last_man_standing`: expected votes may have been lowered to the votes of the remaining members.
    pub last_man_standing: bool,
    /// Decides which half has quorum after an even split.
    pub tie_breaker: Option<&'a TieBreaker>,
    /// Votes of the configured device.
    pub device_votes: u32,
}

impl<'a> Rules<'a> {
    /// Extracts the options that affect the quorum calculation from the settings.
    #[must_use]
    pub fn of(settings: &'a Settings) -> Rules<'a> {
        Rules {
            two_node: settings.two_node,
            wait_for_all: settings.wait_for_all,
            last_man_standing: settings.last_man_standing.is_some(),
            tie_breaker: settings.tie_breaker.as_ref(),
            device_votes: settings.device_votes(),
        }
    }

    /// The number of votes needed for quorum, given the `expected` votes of the whole cluster, the `total` votes
    /// present, and the number of `voters` present. The quorum device counts as a voter if it votes for this partition.
    #[must_use]
    pub fn quorum(&self, expected: u32, total: u32, voters: usize) -> u32 {
        if self.two_node && voters <= 2 { 1 } else { majority(expected).max(majority(total)) }
    }
}

/// The members of a partition, by ascending id, with their votes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Roll {
    /// Ids of the members.
    pub ids: Vec<NodeId>,
    /// The votes of each member, in the same order as `ids`.
    pub votes: Vec<u32>,
    /// Whether the quorum device votes for this partition.
    pub device_casts: bool,
}

impl Roll {
    /// Sum of the members' votes, saturating.
    #[must_use]
    pub fn node_votes(&self) -> u32 {
        let sum = self.votes.iter().fold(0u32, |sum, v| sum.saturating_add(*v));
        match self.votes.first() {
            Some(v) if mutation::planted(Mutation::CountAVoteTwice) => sum.saturating_add(*v),
            _ => sum,
        }
    }

    /// Votes of the partition, including those of the device.
    #[must_use]
    pub fn total(&self, rules: &Rules<'_>) -> u32 {
        let device = if self.device_casts { rules.device_votes } else { 0 };
        self.node_votes().saturating_add(device)
    }

    fn voters(&self) -> usize {
        self.ids.len() + usize::from(self.device_casts)
    }

    /// Members and votes as pairs.
    pub(crate) fn pairs(&self) -> Vec<(NodeId, u32)> {
        self.ids.iter().copied().zip(self.votes.iter().copied()).collect()
    }
}

/// The circumstances in which a partition's quorum is evaluated, which determine whether `wait_for_all` applies.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mandate {
    /// The partition was not quorate; with `wait_for_all`, all nodes must be present.
    Sought,
    /// The partition was quorate before this evaluation.
    Held,
    /// An administrator changed the vote counts, and must ensure that no other partition is active.
    Ordered,
    /// An administrator cancelled `wait_for_all`, and must ensure that no other partition is active.
    Released,
}

/// The quorum state of a partition, with its vote counts.
#[doc(alias = "QuorumState")]
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize))]
#[non_exhaustive]
pub struct Verdict {
    /// The expected votes: the total when all nodes are present.
    pub expected: u32,
    /// Votes of the partition.
    pub total: u32,
    /// Votes needed for quorum.
    pub quorum: u32,
    /// The partition has quorum.
    pub quorate: bool,
    /// The partition has no quorum because not all nodes have been present at the same time yet.
    pub waiting: bool,
    /// Whether the partition has enough votes for quorum without the tie-breaker.
    pub by_votes: bool,
}

/// Counts a partition's votes and decides whether it is quorate. [`Voters`](crate::Voters) needs only node ids.
#[must_use]
pub fn judge(
    rules: &Rules<'_>,
    roll: &Roll,
    expected: u32,
    memory: &Memory,
    mandate: Mandate,
) -> Verdict {
    let expected = expected.max(roll.node_votes().saturating_add(rules.device_votes)).max(1);
    let total = roll.total(rules);
    let quorum = rules.quorum(expected, total, roll.voters());
    let by_votes = total >= quorum;
    let enough = by_votes || wins_tie(rules, roll, expected, total, quorum, memory);
    let all_here =
        total == expected || mutation::planted(Mutation::StopWaitingAtMajority) && total >= quorum;
    let waits = matches!(mandate, Mandate::Sought | Mandate::Ordered);
    let waiting = rules.wait_for_all && waits && !all_here;
    let unattended = matches!(mandate, Mandate::Sought | Mandate::Held);
    let continues = !(rules.last_man_standing && unattended) || continues(rules, roll, memory);
    let quorate = enough && !waiting && continues;
    Verdict {
        expected,
        total,
        quorum,
        quorate,
        waiting: rules.wait_for_all && !quorate,
        by_votes: quorate && by_votes,
    }
}

/// Votes of the members at an earlier time with quorum: of those that are present, and of those
/// that are not.
fn held_and_lost(view: &LastQuorate, roll: &Roll) -> (u64, u64) {
    let mut sums = (0, 0);
    for (id, votes) in &view.members {
        let here = roll.ids.binary_search(id).is_ok();
        *(if here { &mut sums.0 } else { &mut sums.1 }) += u64::from(*votes);
    }
    sums
}

fn favoured(rule: Option<&TieBreaker>, roll: &Roll, view: &LastQuorate) -> bool {
    let before: Vec<_> = view.members.iter().map(|(id, _)| *id).collect();
    rule.is_some_and(|rule| rule.favours(&roll.ids, &before))
}

/// Half of the expected votes is enough if the tie-breaker's node of every remembered membership is
/// present, and if the missing nodes cannot have quorum themselves.
fn wins_tie(
    rules: &Rules<'_>,
    roll: &Roll,
    expected: u32,
    total: u32,
    quorum: u32,
    memory: &Memory,
) -> bool {
    let half = total > 0 && total == expected / 2 && rules.tie_breaker.is_some();
    half && memory.latest().is_some()
        && !memory.overflows()
        && memory.views().all(|view| {
            held_and_lost(view, roll).1 < u64::from(quorum)
                && favoured(rules.tie_breaker, roll, view)
        })
}

/// If expected votes may have been reduced, a partition needs more than half of every remembered
/// membership (or half with the tie-breaker's node), because the nodes to which they were reduced
/// may still be running.
fn continues(rules: &Rules<'_>, roll: &Roll, memory: &Memory) -> bool {
    !memory.overflows()
        && memory.views().all(|view| {
            let (held, lost) = held_and_lost(view, roll);
            held > lost || held == lost && favoured(rules.tie_breaker, roll, view)
        })
}

/// The state that a member reports when a new ring is formed.
#[derive(Clone, Debug)]
pub(crate) struct Claim<'a> {
    /// The id of the member that reports.
    pub node: NodeId,
    /// The member's previous ring; `None` if it has just started.
    pub origin: Option<RingId>,
    /// The member's votes.
    pub votes: u32,
    /// The expected votes in the member's previous ring.
    pub expected: u32,
    /// Whether the member was quorate in its previous ring.
    pub quorate: bool,
    /// Whether the member has the votes of the quorum device.
    pub device_casts: bool,
    /// The member's history of quorate memberships.
    pub memory: &'a Memory,
}

/// Computes the quorum state of a new ring from its members' reports (`claims`), which must be sorted by node id.
/// `device_casts` is whether the local quorum device votes for this ring. Returns the quorum state and the members'
/// merged history of quorate memberships.
#[must_use]
pub(crate) fn merge(
    rules: &Rules<'_>,
    claims: &[Claim<'_>],
    device_casts: bool,
) -> (Verdict, Memory) {
    let memory = Memory::merged(claims.iter().map(|c| c.memory));
    let mut led_by: Option<u32> = None;
    for fragment in fragments(claims) {
        if keeps_verdict(rules, &fragment) {
            let expected = fragment.iter().map(|c| c.expected).max();
            led_by = led_by.max(expected);
        }
    }
    let highest = claims.iter().map(|c| c.expected).max().unwrap_or(1);
    let (expected, mandate) = match led_by {
        Some(expected) => (expected, Mandate::Held),
        None => (highest, Mandate::Sought),
    };
    let roll = roll_of(claims.iter(), device_casts);
    (judge(rules, &roll, expected, &memory, mandate), memory)
}

fn roll_of<'c, 'a: 'c>(claims: impl Iterator<Item = &'c Claim<'a>>, device_casts: bool) -> Roll {
    let (ids, votes) = claims.map(|c| (c.node, c.votes)).unzip();
    Roll { ids, votes, device_casts }
}

/// Groups the members by the ring from which they come. A node that has just started is a group of
/// its own.
fn fragments<'c, 'a>(claims: &'c [Claim<'a>]) -> Vec<Vec<&'c Claim<'a>>> {
    let mut sorted: Vec<_> = claims.iter().collect();
    sorted.sort_by_key(|c| (c.origin, c.node));
    sorted
        .chunk_by(|a, b| a.origin.is_some() && a.origin == b.origin)
        .map(<[&Claim<'_>]>::to_vec)
        .collect()
}

fn keeps_verdict(rules: &Rules<'_>, fragment: &[&Claim<'_>]) -> bool {
    if mutation::planted(Mutation::TrustOldVerdicts) {
        return fragment.iter().any(|c| c.quorate);
    }
    let expected = fragment.iter().map(|c| c.expected).max().unwrap_or(1);
    let memory = Memory::merged(fragment.iter().map(|c| c.memory));
    let device = fragment.iter().all(|c| c.device_casts);
    let roll = roll_of(fragment.iter().copied(), device);
    fragment.iter().all(|c| c.quorate)
        && judge(rules, &roll, expected, &memory, Mandate::Held).quorate
}

#[cfg(test)]
mod tests {
    use super::*;

    const PLAIN: Rules<'static> = Rules {
        two_node: false,
        wait_for_all: false,
        last_man_standing: false,
        tie_breaker: None,
        device_votes: 0,
    };

    fn ids(ids: &[u32]) -> Vec<NodeId> {
        ids.iter().copied().filter_map(NodeId::new).collect()
    }

    fn roll(members: &[u32]) -> Roll {
        Roll { ids: ids(members), votes: vec![1; members.len()], device_casts: false }
    }

    fn view(sequence: u64, members: &[u32]) -> LastQuorate {
        let ring = RingId { sequence, representative: NodeId::new(1).unwrap() };
        let members = ids(members).into_iter().map(|id| (id, 1)).collect();
        LastQuorate { ring: Some(ring), members }
    }

    fn last(sequence: u64, members: &[u32]) -> Memory {
        Memory { confirmed: Some(view(sequence, members)), attempts: Vec::new() }
    }

    static NOTHING: Memory = Memory { confirmed: None, attempts: Vec::new() };

    #[test]
    fn majority_is_more_than_half() {
        let table = [(0, 1), (1, 1), (2, 2), (3, 2), (4, 3), (5, 3), (6, 4), (7, 4), (8, 5)];
        for (votes, needed) in table {
            assert_eq!(majority(votes), needed);
        }
        assert_eq!(majority(u32::MAX), 0x8000_0000);
    }

    #[test]
    fn sums_saturate_instead_of_wrapping() {
        let roll = Roll { ids: ids(&[1, 2]), votes: vec![u32::MAX, 7], device_casts: false };
        assert_eq!(judge(&PLAIN, &roll, 1, &NOTHING, Mandate::Sought).expected, u32::MAX);
    }

    #[test]
    fn the_tie_goes_to_the_breaker_unless_the_lost_part_could_have_quorum() {
        let lowest = TieBreaker::Lowest;
        let rules = Rules { tie_breaker: Some(&lowest), ..PLAIN };
        for (expected, members, before, quorate) in [
            (4, &[1, 2][..], &[1, 2, 3, 4][..], true),
            (4, &[3, 4], &[1, 2, 3, 4], false),
            (5, &[1, 2], &[1, 2, 3, 4, 5], false),
            (5, &[2, 3], &[2, 3, 4], true),
            (4, &[1], &[1, 2, 3, 4], false),
        ] {
            let last = last(4, before);
            let v = judge(&rules, &roll(members), expected, &last, Mandate::Held);
            assert_eq!(v.quorate, quorate, "{expected} {members:?} {before:?}");
            assert!(!v.by_votes);
        }
        assert!(!judge(&rules, &roll(&[1]), 2, &NOTHING, Mandate::Sought).quorate);
    }

    #[test]
    fn a_view_that_not_all_may_know_must_be_satisfied_as_well_as_the_one_before() {
        let lowest = TieBreaker::Lowest;
        let rules = Rules { tie_breaker: Some(&lowest), ..PLAIN };
        let mut memory = last(4, &[1, 2, 3, 4]);
        memory.attempt(view(8, &[2, 3, 4]));
        let verdict = |members: &[u32], memory: &Memory| {
            judge(&rules, &roll(members), 4, memory, Mandate::Held).quorate
        };
        assert!(!verdict(&[2, 3], &memory), "1 may still be the breaker elsewhere");
        assert!(!verdict(&[1, 4], &memory), "2 may be the breaker elsewhere");
        memory.confirm(view(8, &[2, 3, 4]));
        assert!(verdict(&[2, 3], &memory));
        assert!(!verdict(&[1, 4], &memory));
    }

    fn claim(node: u32, origin: u64, expected: u32, quorate: bool) -> Claim<'static> {
        let representative = NodeId::new(1).unwrap();
        Claim {
            node: NodeId::new(node).unwrap(),
            origin: (origin > 0).then_some(RingId { sequence: origin, representative }),
            votes: 1,
            expected,
            quorate,
            device_casts: false,
            memory: &NOTHING,
        }
    }

    #[test]
    fn a_fragment_keeps_its_verdict_only_if_it_has_quorum_alone() {
        // A three-node remnant of five, re-based, loses node 3 to the other side.
        let rules = Rules { wait_for_all: true, ..PLAIN };
        let claims = [claim(3, 8, 3, true), claim(4, 4, 5, false), claim(5, 4, 5, false)];
        let (verdict, _) = merge(&rules, &claims, false);
        assert!(!verdict.quorate && verdict.waiting);
        // Two of the three keep it, and the newcomers follow their expected votes.
        let claims = [claim(2, 8, 3, true), claim(3, 8, 3, true), claim(4, 4, 5, false)];
        let (verdict, _) = merge(&rules, &claims, false);
        assert!(verdict.quorate);
        assert_eq!((verdict.expected, verdict.quorum), (3, 2));
    }

    #[test]
    fn a_rebased_remnant_bars_a_majority_that_does_not_hold_it() {
        let rules = Rules { last_man_standing: true, ..PLAIN };
        let remnant = last(8, &[1, 2, 3]);
        let mut claims = vec![claim(3, 12, 3, false), claim(4, 4, 5, false), claim(5, 4, 5, false)];
        claims[0].memory = &remnant;
        assert!(!merge(&rules, &claims, false).0.quorate);
        claims.insert(0, claim(2, 12, 3, false));
        assert!(merge(&rules, &claims, false).0.quorate);
    }
}
