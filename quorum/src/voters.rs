//! Answers whether a set of nodes has quorum, without running the protocol.

use std::collections::BTreeMap;

use crate::id::NodeId;
use crate::memory::{LastQuorate, Memory};
use crate::options::{ConfigurationError, NodeVotes, Section, Settings, TieBreaker};
use crate::votes::{Mandate, Roll, Rules, judge};

/// The nodes of a cluster and their votes, for asking which partitions have quorum.
///
/// Each answer is for a cluster that was complete and quorate, and then lost all other nodes at once. It cannot know
/// whether the nodes really reach each other, or how a quorum device would vote. Nor does it know any history:
///
/// - After a cold start, `wait_for_all` (which `two_node` implies) withholds quorum until all nodes are present.
/// - After successive failures, the tie-breaker refers to the last majority, and `last_man_standing` and
///   `allow_downscale` may have lowered the expected votes.
///
/// A running cluster needs [`Votes`](crate::Votes), which tracks all of these.
#[derive(Clone, Debug)]
pub struct Voters {
    votes: BTreeMap<NodeId, u32>,
    settings: Settings,
}

/// Why [`Voters`] refused a node or a setting.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum VotersError {
    /// A node has the id 0.
    #[error("invalid node id 0; node ids start at 1")]
    ZeroId,
    /// This node is listed twice.
    #[error("node {0} is listed twice")]
    Duplicate(u32),
    /// This node is not among the voters.
    #[error("node {0} is not among the voters")]
    Unknown(u32),
    /// No node has a vote.
    #[error("no node has a vote")]
    NoVotes,
    /// `two_node` does not fit these voters.
    #[error("two_node needs exactly two nodes with equal votes, and no tie-breaker")]
    TwoNode,
    /// The tie-breaker does not fit these voters.
    #[error(
        "a tie-breaker needs an even total of votes and a node to favour, and excludes two_node"
    )]
    TieBreaker,
    /// A cluster would refuse to start with these votes.
    #[error(transparent)]
    Configuration(#[from] ConfigurationError),
}

impl Voters {
    /// Creates voters from node ids, with one vote each.
    ///
    /// # Errors
    /// Fails if there is no node, or an id is 0 or repeated.
    pub fn new(nodes: impl IntoIterator<Item = u32>) -> Result<Self, VotersError> {
        Self::weighted(nodes.into_iter().map(|node| (node, 1)))
    }

    /// Creates voters from pairs of a node id and its votes.
    ///
    /// # Errors
    /// Fails if an id is 0 or repeated, or the total of the votes is 0 or exceeds `u32::MAX`.
    pub fn weighted(nodes: impl IntoIterator<Item = (u32, u32)>) -> Result<Self, VotersError> {
        let mut votes = BTreeMap::new();
        for (node, weight) in nodes {
            if votes.insert(NodeId::new(node).ok_or(VotersError::ZeroId)?, weight).is_some() {
                return Err(VotersError::Duplicate(node));
            }
        }
        Self::configure(votes, &Section::default())
    }

    /// Lets either of two nodes keep quorum alone. After a split both have it, so fencing must decide between them.
    ///
    /// # Errors
    /// Fails unless there are exactly two nodes with equal votes and no tie-breaker.
    pub fn two_node(self) -> Result<Self, VotersError> {
        let is_pair =
            self.votes.len() == 2 && self.votes.values().min() == self.votes.values().max();
        if !is_pair || self.settings.tie_breaker.is_some() {
            return Err(VotersError::TwoNode);
        }
        Self::configure(self.votes, &Section { two_node: true, ..Section::default() })
    }

    /// Gives quorum to one half of an even split.
    ///
    /// # Errors
    /// Fails if the total of the votes is odd, `two_node` is set, or the rule lists no node or an unknown one.
    #[doc(alias = "auto_tie_breaker")]
    pub fn tie_breaker(self, rule: TieBreaker) -> Result<Self, VotersError> {
        if let TieBreaker::List(nodes) = &rule {
            self.roll(nodes.iter().map(|node| node.get()))?;
        }
        let section = Section {
            auto_tie_breaker: true,
            auto_tie_breaker_node: Some(rule.to_string()),
            ..Section::default()
        };
        let voters = Self::configure(self.votes, &section)?;
        if self.settings.two_node || voters.settings.tie_breaker.is_none() {
            return Err(VotersError::TieBreaker);
        }
        Ok(voters)
    }

    /// Whether these nodes, in any order, keep quorum when they lose all others.
    ///
    /// # Errors
    /// Fails if a node is repeated or is not among the voters.
    pub fn has_quorum(&self, nodes: impl IntoIterator<Item = u32>) -> Result<bool, VotersError> {
        let complete = LastQuorate { ring: None, members: Vec::from_iter(self.votes.clone()) };
        let memory = Memory { confirmed: Some(complete), attempts: Vec::new() };
        let (rules, expected) = (Rules::of(&self.settings), self.settings.expected_votes);
        Ok(judge(&rules, &self.roll(nodes)?, expected, &memory, Mandate::Held).quorate)
    }

    fn configure(votes: BTreeMap<NodeId, u32>, section: &Section) -> Result<Self, VotersError> {
        let nodes = Vec::from_iter(votes.iter().map(|(&id, &votes)| NodeVotes { id, votes }));
        // The rules are the same on every node, so any can stand for the local one.
        let local = nodes.iter().find(|node| node.votes > 0).ok_or(VotersError::NoVotes)?;
        let (settings, _) = Settings::start(local.id, section, &nodes)?;
        Ok(Self { votes, settings })
    }

    fn roll(&self, nodes: impl IntoIterator<Item = u32>) -> Result<Roll, VotersError> {
        let mut present = BTreeMap::new();
        for node in nodes {
            let known = NodeId::new(node).and_then(|id| self.votes.get_key_value(&id));
            let (&id, &votes) = known.ok_or(VotersError::Unknown(node))?;
            if present.insert(id, votes).is_some() {
                return Err(VotersError::Duplicate(node));
            }
        }
        let (ids, votes) = present.into_iter().unzip();
        Ok(Roll { ids, votes, device_casts: false })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn voters(count: u32) -> Voters {
        Voters::new(1..=count).unwrap()
    }

    fn list(nodes: &[u32]) -> TieBreaker {
        TieBreaker::List(nodes.iter().copied().filter_map(NodeId::new).collect())
    }

    #[test]
    fn a_tie_breaker_gives_quorum_to_exactly_one_side_of_every_split() {
        for (rule, favoured) in
            [(TieBreaker::Lowest, 1), (TieBreaker::Highest, 4), (list(&[3, 1]), 3)]
        {
            let broken = voters(4).tie_breaker(rule).unwrap();
            for mask in 0..16 {
                let side = Vec::from_iter((1..=4).rev().filter(|node| mask >> (node - 1) & 1 == 1));
                let wins = side.len() > 2 || side.len() == 2 && side.contains(&favoured);
                assert_eq!(broken.has_quorum(side.clone()), Ok(wins), "{side:?}");
                assert_eq!(voters(4).has_quorum(side.clone()), Ok(side.len() > 2), "{side:?}");
            }
        }
    }

    #[test]
    fn weights_and_two_node_change_the_answer() {
        let weighted = Voters::weighted([(1, 0), (2, 1), (3, 2)]).unwrap();
        assert_eq!((weighted.has_quorum([3]), weighted.has_quorum([1, 2])), (Ok(true), Ok(false)));
        let pair = voters(2).two_node().unwrap();
        assert_eq!((pair.has_quorum([2]), pair.has_quorum([])), (Ok(true), Ok(false)));
    }

    #[test]
    fn no_node_or_setting_is_ignored() {
        assert_eq!(voters(3).has_quorum([1, 1]), Err(VotersError::Duplicate(1)));
        assert_eq!(voters(3).has_quorum([1, 4]), Err(VotersError::Unknown(4)));
        for (result, error) in [
            (Voters::new([]), VotersError::NoVotes),
            (Voters::new([0]), VotersError::ZeroId),
            (Voters::new([1, 1]), VotersError::Duplicate(1)),
            (Voters::weighted([(1, u32::MAX), (2, 1)]), ConfigurationError::TooManyVotes.into()),
            (voters(3).two_node(), VotersError::TwoNode),
            (Voters::weighted([(1, 2), (2, 1)]).unwrap().two_node(), VotersError::TwoNode),
            (voters(2).tie_breaker(list(&[1])).unwrap().two_node(), VotersError::TwoNode),
            (voters(2).two_node().unwrap().tie_breaker(list(&[1])), VotersError::TieBreaker),
            (voters(3).tie_breaker(list(&[1])), VotersError::TieBreaker),
            (voters(2).tie_breaker(list(&[])), VotersError::TieBreaker),
            (voters(2).tie_breaker(list(&[3])), VotersError::Unknown(3)),
        ] {
            assert_eq!(result.unwrap_err(), error);
        }
    }
}
