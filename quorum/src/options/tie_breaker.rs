//! Decides which half has quorum if the cluster splits evenly.

use std::fmt;

use crate::id::NodeId;
use crate::mutation::{self, Mutation};

/// The rule that selects one of two equal halves.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum TieBreaker {
    /// Quorum goes to the half that contains the lowest node id of the last membership that was quorate without a
    /// tie-breaker.
    Lowest,
    /// Quorum goes to the half that contains the highest node id of the last membership that was quorate without a
    /// tie-breaker.
    Highest,
    /// Quorum goes to the half that contains the first listed node that belonged to the last membership that was
    /// quorate without a tie-breaker.
    List(Vec<NodeId>),
}

impl TieBreaker {
    /// Reads `auto_tie_breaker_node`: `lowest`, `highest`, or node ids separated by blanks.
    #[must_use]
    pub fn parse(text: &str) -> Option<TieBreaker> {
        match text {
            "lowest" => Some(TieBreaker::Lowest),
            "highest" => Some(TieBreaker::Highest),
            list => {
                let ids: Option<Vec<_>> = list
                    .split_ascii_whitespace()
                    .map(|id| id.parse().ok().and_then(NodeId::new))
                    .collect();
                ids.filter(|ids| !ids.is_empty()).map(TieBreaker::List)
            }
        }
    }

    /// Whether the half of a split cluster that consists of `members` wins the tie. `before` is the last membership
    /// that was quorate without a tie-breaker. Both lists must be sorted.
    ///
    /// Both halves know `before`, so at most one of them wins. A node that is not in `before` is ignored, even if it
    /// has rejoined since.
    #[must_use]
    pub fn favours(&self, members: &[NodeId], before: &[NodeId]) -> bool {
        if mutation::planted(Mutation::EitherHalfBreaksTheTie) {
            return true;
        }
        let is_member = |id: &NodeId| members.binary_search(id).is_ok();
        match self {
            TieBreaker::Lowest => before.first().is_some_and(is_member),
            TieBreaker::Highest => before.last().is_some_and(is_member),
            TieBreaker::List(list) => {
                list.iter().find(|id| before.binary_search(id).is_ok()).is_some_and(is_member)
            }
        }
    }

    /// The tie-breaker's numeric code, as published in the cmap key `runtime.votequorum.atb_type`.
    #[must_use]
    pub fn number(&self) -> u32 {
        match self {
            TieBreaker::Lowest => 1,
            TieBreaker::Highest => 2,
            TieBreaker::List(_) => 3,
        }
    }
}

impl fmt::Display for TieBreaker {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            TieBreaker::Lowest => f.write_str("lowest"),
            TieBreaker::Highest => f.write_str("highest"),
            TieBreaker::List(list) => {
                let ids: Vec<_> = list.iter().map(NodeId::to_string).collect();
                f.write_str(&ids.join(" "))
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ids(ids: &[u32]) -> Vec<NodeId> {
        ids.iter().copied().filter_map(NodeId::new).collect()
    }

    #[test]
    fn the_string_is_lowest_highest_or_ids() {
        assert_eq!(TieBreaker::parse("lowest"), Some(TieBreaker::Lowest));
        assert_eq!(TieBreaker::parse("3 1"), Some(TieBreaker::List(ids(&[3, 1]))));
        for bad in ["", "  ", "Lowest", "1 x", "0", "1,2"] {
            assert_eq!(TieBreaker::parse(bad), None, "{bad:?}");
        }
    }

    #[test]
    fn at_most_one_half_is_favoured_and_a_dead_breaker_is_passed_over() {
        let all = ids(&[1, 2, 3, 4]);
        for (rule, left, right) in [
            ("lowest", true, false),
            ("highest", false, true),
            ("3 1", false, true),
            ("9 2", true, false),
            ("9", false, false),
        ] {
            let rule = TieBreaker::parse(rule).unwrap();
            assert_eq!(rule.favours(&ids(&[1, 2]), &all), left, "{rule}");
            assert_eq!(rule.favours(&ids(&[3, 4]), &all), right, "{rule}");
        }
        let list = TieBreaker::parse("3 1").unwrap();
        assert!(list.favours(&ids(&[1, 4]), &ids(&[1, 2, 4])));
        assert!(!list.favours(&ids(&[3, 5, 6]), &ids(&[1, 2, 4, 6])), "3 came back too late");
        assert!(TieBreaker::Lowest.favours(&ids(&[2, 3]), &ids(&[2, 3, 4])));
        assert!(!TieBreaker::Lowest.favours(&ids(&[1]), &[]), "nobody is remembered");
    }
}
