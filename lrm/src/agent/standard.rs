//! Standards (calling conventions) of agents and their capabilities.

use std::fmt;
use std::sync::Arc;

/// The calling convention of an agent, also called its class.
///
/// Names are read case-insensitively. A name that is not known is kept: a resource of such a
/// standard may be registered, and running it reports "not installed".
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Standard {
    /// Open Cluster Framework agents, grouped by provider.
    Ocf,
    /// Init scripts; their exit codes are those of the Linux Standard Base.
    Lsb,
    /// systemd units, driven over D-Bus.
    Systemd,
    /// The `service` class: an [`Lsb`](Self::Lsb) script or a [`Systemd`](Self::Systemd) unit, whichever exists under
    /// the name.
    Service,
    /// Fence devices. The executor schedules their operations, and the fencer runs their agents.
    Stonith,
    /// Alert agents; never a resource.
    Alert,
    /// An unrecognised standard, with its name in lower case.
    Unknown(Arc<str>),
}

impl Standard {
    /// Looks up a standard by name.
    #[must_use]
    pub fn from_name(name: &str) -> Self {
        match name.to_ascii_lowercase().as_str() {
            "ocf" => Self::Ocf,
            "lsb" => Self::Lsb,
            "systemd" => Self::Systemd,
            "service" => Self::Service,
            "stonith" => Self::Stonith,
            "alert" => Self::Alert,
            other => Self::Unknown(other.into()),
        }
    }

    /// The name in lower case.
    #[must_use]
    pub fn name(&self) -> &str {
        match self {
            Self::Ocf => "ocf",
            Self::Lsb => "lsb",
            Self::Systemd => "systemd",
            Self::Service => "service",
            Self::Stonith => "stonith",
            Self::Alert => "alert",
            Self::Unknown(name) => name,
        }
    }

    /// Whether agents of this standard require a provider.
    #[must_use]
    pub fn needs_provider(&self) -> bool {
        matches!(self, Self::Ocf)
    }

    /// Whether agents of this standard accept parameters. If not, parameters are dropped before the agent runs.
    #[must_use]
    pub fn takes_parameters(&self) -> bool {
        matches!(self, Self::Ocf | Self::Stonith)
    }

    /// Whether resources of this standard can be globally unique clones.
    #[must_use]
    pub fn allows_unique_clones(&self) -> bool {
        matches!(self, Self::Ocf | Self::Stonith)
    }

    /// Whether resources of this standard can be promoted.
    #[must_use]
    pub fn is_promotable(&self) -> bool {
        matches!(self, Self::Ocf)
    }

    /// Whether this standard uses the action name `status` for `monitor`.
    #[must_use]
    pub fn says_status(&self) -> bool {
        matches!(self, Self::Lsb | Self::Systemd | Self::Service)
    }

    /// Whether agents of this standard receive their parameters on standard input instead of in the environment.
    #[must_use]
    pub fn takes_stdin(&self) -> bool {
        matches!(self, Self::Stonith)
    }

    /// Whether resources of this standard accept the special `pcmk_*` fence device parameters.
    #[must_use]
    pub fn takes_fence_parameters(&self) -> bool {
        matches!(self, Self::Stonith)
    }

    /// Whether CLI tools may run agents of this standard directly.
    #[must_use]
    pub fn runs_from_command_line(&self) -> bool {
        matches!(self, Self::Ocf | Self::Lsb)
    }
}

impl fmt::Display for Standard {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_read_in_any_case_and_unknown_ones_have_no_capabilities() {
        assert_eq!(Standard::from_name("OCF"), Standard::Ocf);
        assert_eq!(Standard::from_name("SystemD"), Standard::Systemd);
        let upstart = Standard::from_name("Upstart");
        assert_eq!(upstart.name(), "upstart");
        assert!(!upstart.takes_parameters() && !upstart.needs_provider());
        assert!(!upstart.says_status() && !upstart.takes_stdin());
    }
}
