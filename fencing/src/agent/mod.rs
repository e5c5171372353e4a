//! Fence agent actions, metadata, options and invocation.

mod invocation;
mod metadata;
pub(crate) mod options;

pub use invocation::{InvocationError, StdinScript, build_parameters};
pub use metadata::{
    AgentAction, AgentParameter, MAX_METADATA, Metadata, MetadataError, normalised_xml,
};

use std::fmt;

/// The standard actions that leave a node running. Compare with [`is_harmless`].
pub(crate) const HARMLESS_ACTIONS: [&str; 14] = [
    "enable",
    "help",
    "hostlist",
    "list",
    "list-status",
    "manpage",
    "metadata",
    "monitor",
    "on",
    "poweron",
    "stat",
    "status",
    "validate-all",
    "version",
];

/// Whether this is a standard action that leaves a node running, in any spelling that an agent or plugin accepts.
pub fn is_harmless(action: &str) -> bool {
    let action = normalised(action);
    HARMLESS_ACTIONS.iter().any(|harmless| normalised(harmless) == action)
}

/// Agents ignore letter case, and strip white space and quotes; some take `_` for `-`.
pub(crate) fn normalised(word: &str) -> String {
    word.chars().filter(char::is_ascii_alphanumeric).map(|c| c.to_ascii_lowercase()).collect()
}

/// A fence device action.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Action {
    /// Power off or isolate the target.
    Off,
    /// Power-cycle the target.
    Reboot,
    /// Power on or unfence the target.
    On,
    /// List the targets that the device can fence.
    List,
    /// Check whether the device can fence a target.
    Status,
    /// Check whether the device is reachable.
    Monitor,
}

impl Action {
    /// All fence device actions.
    pub const ALL: [Self; 6] =
        [Self::Off, Self::Reboot, Self::On, Self::List, Self::Status, Self::Monitor];

    /// Whether the action fences a node, which only `off` and `reboot` do. Delays, watchdog rules and the self-fencing
    /// rule apply only to these.
    pub fn is_fencing(self) -> bool {
        matches!(self, Self::Off | Self::Reboot)
    }

    /// The action's name, as passed to agents.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Off => "off",
            Self::Reboot => "reboot",
            Self::On => "on",
            Self::List => "list",
            Self::Status => "status",
            Self::Monitor => "monitor",
        }
    }

    /// Looks up an action by name.
    pub fn from_name(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|action| action.as_str() == name)
    }
}

impl fmt::Display for Action {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}
