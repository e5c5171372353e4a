//! Roles and their order.

use cib_model::elements;
use std::fmt;

/// State of a resource on its node. Comparisons use this order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
pub(crate) enum Role {
    /// Not known, or not decided.
    #[default]
    Unknown,
    /// Not running.
    Stopped,
    /// Running (the only active role outside promotable clones).
    Started,
    /// Running as an unpromoted instance of a promotable clone.
    Unpromoted,
    /// Running as a promoted instance of a promotable clone.
    Promoted,
}

impl Role {
    /// Reads a role name, the legacy `Slave` and `Master` included; letter case does not matter.
    pub fn parse(text: &str) -> Option<Role> {
        let unknown = || text.eq_ignore_ascii_case("unknown").then_some(Role::Unknown);
        elements::Role::parse(text).map(Role::configured).or_else(unknown)
    }

    pub(crate) fn configured(role: elements::Role) -> Role {
        match role {
            elements::Role::Stopped => Role::Stopped,
            elements::Role::Started => Role::Started,
            elements::Role::Unpromoted => Role::Unpromoted,
            elements::Role::Promoted => Role::Promoted,
        }
    }

    /// The name as the configuration and reports write it.
    pub fn name(self) -> &'static str {
        match self {
            Role::Unknown => "Unknown",
            Role::Stopped => "Stopped",
            Role::Started => "Started",
            Role::Unpromoted => "Unpromoted",
            Role::Promoted => "Promoted",
        }
    }
}

impl fmt::Display for Role {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}
