//! The units that a cluster's configuration has, and who may start them on one node.

use std::collections::BTreeMap;
use std::fmt;

use serde::{Deserialize, Serialize};

use super::UnitName;

/// Who may start a unit. Of two resources with one unit, the later variant counts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Access {
    /// Only this node's claim allows a start.
    Claim,
    /// The resource is unmanaged: the administrator may start it, but a boot may not.
    ByHand,
    /// It may run on several nodes, or the cluster ignores it on this one.
    Free,
}

const WORDS: [(Access, &str); 3] =
    [(Access::Claim, "claim"), (Access::ByHand, "by-hand"), (Access::Free, "free")];

/// The units of all configured resources. It is displayed as `claim:web.service free:ssh.service`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ManagedUnits(BTreeMap<String, Access>);

impl ManagedUnits {
    /// Adds the unit of an agent type, unless systemd would reject its name.
    pub fn add(&mut self, kind: &str, access: Access) {
        let unit = UnitName::for_action(kind);
        if unit.is_valid() {
            let known = self.0.entry(unit.to_string()).or_insert(access);
            *known = access.max(*known);
        }
    }

    /// Reads what `Display` writes.
    #[must_use]
    pub fn parse(text: &str) -> ManagedUnits {
        let mut units = ManagedUnits::default();
        for (word, unit) in text.split(' ').filter_map(|entry| entry.split_once(':')) {
            let known = WORDS.iter().find(|(_, known)| *known == word);
            units.add(unit, known.map_or(Access::Free, |(access, _)| *access));
        }
        units
    }

    /// The unit names, in order.
    pub fn iter(&self) -> impl Iterator<Item = (&str, Access)> + Clone {
        self.0.iter().map(|(unit, access)| (&**unit, *access))
    }

    /// Whether a resource has this unit.
    #[must_use]
    pub fn contains(&self, unit: &str) -> bool {
        self.0.contains_key(unit)
    }
}

impl fmt::Display for ManagedUnits {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let entries = self.iter().flat_map(|(unit, access)| {
            let words = WORDS.iter().filter(move |(known, _)| *known == access);
            words.map(move |(_, word)| format!("{word}:{unit}"))
        });
        f.write_str(&Vec::from_iter(entries).join(" "))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_wider_access_counts_and_invalid_names_are_left_out() {
        let mut units = ManagedUnits::default();
        for kind in ["web", "db@a:b", "../x", "a b", "a\nb", "template@", "*"] {
            units.add(kind, Access::Claim);
        }
        units.add("web.service", Access::Free);
        units.add("web", Access::ByHand);
        assert_eq!(units.to_string(), "claim:db@a:b.service free:web.service");
        assert_eq!(ManagedUnits::parse(&units.to_string()), units);
    }
}
