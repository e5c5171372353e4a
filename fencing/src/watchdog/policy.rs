//! Which nodes self-fence by watchdog, and the timeout after which they are assumed fenced.

use std::time::Duration;

use crate::agent::Action;
use crate::clock::Seconds;
use crate::interval;
use crate::name::{AgentName, DeviceId, NodeName};
use crate::watchdog::least_wait;

/// The option `fencing-watchdog-timeout`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum WatchdogOption {
    /// Absent, or zero: no watchdog fencing.
    Off,
    /// Wait this long for a node to self-fence.
    Time(Duration),
    /// Negative or not a valid interval: use the shortest safe timeout, twice that of the local watchdog.
    Automatic,
}

impl WatchdogOption {
    /// Reads the option `fencing-watchdog-timeout`.
    pub fn parse(text: Option<&str>) -> Self {
        let Some(text) = text.filter(|text| !text.trim().is_empty()) else {
            return Self::Off;
        };
        match interval::parse_millis(text) {
            Ok(0) => Self::Off,
            Ok(millis) => Self::Time(Duration::from_millis(millis)),
            Err(_) => Self::Automatic,
        }
    }

    /// How long to wait for a node to self-fence; `None` if watchdog fencing is off. `own` is the local watchdog's
    /// timeout (`SBD_WATCHDOG_TIMEOUT`). Other nodes are assumed to use the same timeout, so the result is never below
    /// [`least_wait`] of `own`.
    pub fn effective(self, own: Option<Duration>) -> Option<Duration> {
        let least = own.filter(|own| !own.is_zero()).map(least_wait);
        match self {
            Self::Off => None,
            Self::Time(time) => Some(time).max(least),
            Self::Automatic => least,
        }
        .filter(|time| !time.is_zero())
    }
}

/// Why `fencing-watchdog-timeout` is incompatible with a node's watchdog.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum WatchdogMismatch {
    /// Watchdog fencing is configured, but no watchdog is active on this node, so it cannot self-fence.
    #[error("fencing-watchdog-timeout configured ({configured}) but SBD not active")]
    NotActive {
        /// The configured value of `fencing-watchdog-timeout`.
        configured: String,
    },
    /// The timeout is too short: other nodes could consider this node fenced before its watchdog resets it.
    #[error("fencing-watchdog-timeout ({configured}) too short (must be at least {least_ms}ms)")]
    TooShort {
        /// The configured value of `fencing-watchdog-timeout`.
        configured: String,
        /// The shortest time that works with the local watchdog, [`least_wait`].
        least_ms: u128,
    },
}

/// Checks `fencing-watchdog-timeout` against the local watchdog, on a node that uses watchdog fencing. `own` is the
/// local watchdog's timeout, or `None` if no watchdog is active. A non-numeric value counts as zero here, which imposes
/// no requirement.
pub fn check_own_watchdog(
    configured: Option<&str>,
    own: Option<Duration>,
) -> Result<(), WatchdogMismatch> {
    let text = configured.unwrap_or_default().trim();
    let wanted = match interval::parse_millis(text) {
        Ok(0) => return Ok(()),
        Ok(millis) => Some(Duration::from_millis(millis)),
        // Automatic: the shortest time that works.
        Err(interval::IntervalError::Negative { .. }) => None,
        Err(_) => return Ok(()),
    };
    let configured = text.to_owned();
    match (own, wanted) {
        (None, _) => Err(WatchdogMismatch::NotActive { configured }),
        (Some(own), Some(wanted)) if wanted < least_wait(own) => {
            Err(WatchdogMismatch::TooShort { configured, least_ms: least_wait(own).as_millis() })
        }
        (Some(_), _) => Ok(()),
    }
}

/// Why a watchdog device is not registered.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(crate) enum WatchdogRefusal {
    /// Watchdog fencing is off.
    #[error("Ignoring watchdog fence device without fencing-watchdog-timeout set")]
    Off,
    /// The device has the id `watchdog`, but its agent is not a watchdog fence agent.
    #[error("Ignoring watchdog fence device with unknown agent '{agent}' (must be fence_watchdog)")]
    Agent {
        /// The agent that was configured.
        agent: AgentName,
    },
    /// The watchdog agent may be used only by the device with the id `watchdog`.
    #[error("Ignoring watchdog fence device named '{id}' (must be 'watchdog')")]
    Id {
        /// The id that was configured.
        id: DeviceId,
    },
}

/// The cluster's watchdog fencing settings: the timeout, and the nodes that use it.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct WatchdogPolicy {
    /// How long to wait before assuming that a node's watchdog has reset it; `None` if watchdog fencing is off.
    pub timeout: Option<Duration>,
    /// Nodes that do watchdog fencing; empty for all.
    pub targets: Vec<NodeName>,
}

impl WatchdogPolicy {
    /// Whether a node does watchdog fencing.
    pub fn covers(&self, node: &NodeName) -> bool {
        self.timeout.is_some() && (self.targets.is_empty() || self.targets.contains(node))
    }

    /// The time to wait for the target to self-fence instead of running an agent, if the operation can rely on its
    /// watchdog.
    pub fn applies(
        &self,
        device: Option<&DeviceId>,
        action: Action,
        target: &NodeName,
    ) -> Option<Seconds> {
        let device_fits = device.is_none_or(DeviceId::is_watchdog);
        if device_fits && action.is_fencing() && self.covers(target) {
            self.seconds()
        } else {
            None
        }
    }

    /// The watchdog fencing timeout in whole seconds, rounded up so that a node is never considered fenced early.
    pub fn seconds(&self) -> Option<Seconds> {
        let millis = self.timeout?.as_millis().div_ceil(1000);
        Some(Seconds(u32::try_from(millis).unwrap_or(u32::MAX)))
    }

    /// Checks that a fence device with the id `watchdog` or a watchdog agent may be registered. Any other device always
    /// passes.
    pub(crate) fn check(&self, id: &DeviceId, agent: &AgentName) -> Result<(), WatchdogRefusal> {
        match (id.is_watchdog(), agent.is_watchdog()) {
            (false, false) => Ok(()),
            _ if self.timeout.is_none() => Err(WatchdogRefusal::Off),
            (true, false) => Err(WatchdogRefusal::Agent { agent: agent.clone() }),
            (false, true) => Err(WatchdogRefusal::Id { id: id.clone() }),
            (true, true) => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn node(name: &str) -> NodeName {
        NodeName::new(name).unwrap()
    }

    #[test]
    fn the_option() {
        let own = Some(Duration::from_secs(5));
        for (text, own, expected) in [
            (None, own, None),
            (Some(""), own, None),
            (Some("0"), own, None),
            (Some("10s"), None, Some(10)),
            (Some("7s"), own, Some(10)),
            (Some("12s"), own, Some(12)),
            (Some("-1"), own, Some(10)),
            (Some("-1"), None, None),
            (Some("long"), own, Some(10)),
        ] {
            let effective = WatchdogOption::parse(text).effective(own);
            assert_eq!(effective.map(|time| time.as_secs()), expected, "{text:?}");
        }
    }

    #[test]
    fn the_option_against_the_local_watchdog() {
        let own = Some(Duration::from_secs(5));
        for (text, own, fits) in [
            (None, None, true),
            (Some("0"), None, true),
            (Some("ten"), None, true),
            (Some("10"), None, false),
            (Some("-1"), None, false),
            (Some("-1"), own, true),
            (Some("10s"), own, true),
            (Some("5s"), own, false),
            (Some("9999ms"), own, false),
        ] {
            assert_eq!(check_own_watchdog(text, own).is_ok(), fits, "{text:?} {own:?}");
        }
        let error = check_own_watchdog(Some("5s"), own).unwrap_err().to_string();
        assert_eq!(error, "fencing-watchdog-timeout (5s) too short (must be at least 10000ms)");
    }

    #[test]
    fn where_it_applies() {
        let policy = WatchdogPolicy {
            timeout: Some(Duration::from_millis(9_100)),
            targets: vec![node("n1")],
        };
        let watchdog = DeviceId::watchdog();
        let other = DeviceId::new("pdu").unwrap();
        assert_eq!(policy.applies(None, Action::Off, &node("N1")), Some(Seconds(10)));
        assert_eq!(policy.applies(Some(&watchdog), Action::Reboot, &node("n1")), Some(Seconds(10)));
        assert_eq!(policy.applies(Some(&other), Action::Off, &node("n1")), None);
        assert_eq!(policy.applies(None, Action::On, &node("n1")), None);
        assert_eq!(policy.applies(None, Action::Off, &node("n2")), None);
        let off = WatchdogPolicy::default();
        assert_eq!(off.applies(None, Action::Off, &node("n1")), None);
    }

    #[test]
    fn devices_that_pose_as_the_watchdog() {
        let on = WatchdogPolicy { timeout: Some(Duration::from_secs(1)), targets: vec![] };
        let other = |id: &str| DeviceId::new(id).unwrap();
        let agent = AgentName::new("fence_x").unwrap();
        assert!(on.check(&DeviceId::watchdog(), &AgentName::watchdog()).is_ok());
        assert!(on.check(&other("d"), &agent).is_ok());
        assert!(on.check(&DeviceId::watchdog(), &agent).is_err());
        assert!(on.check(&other("d"), &AgentName::watchdog()).is_err());
        let refusal =
            WatchdogPolicy::default().check(&DeviceId::watchdog(), &AgentName::watchdog());
        assert_eq!(refusal, Err(WatchdogRefusal::Off));
    }
}
