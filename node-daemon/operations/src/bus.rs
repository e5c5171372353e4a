//! Questions to systemd over D-Bus. Without the feature `systemd`, a host has no units.
#![cfg_attr(not(feature = "systemd"), expect(unused_variables))]

use std::error::Error;
use std::time::Duration;

#[cfg(feature = "systemd")]
use lrm::driver::{SystemdConfig, describe_unit, list_units, unit_timeouts};

pub fn units() -> Vec<String> {
    #[cfg(feature = "systemd")]
    return list_units(&SystemdConfig::default()).unwrap_or_default();
    #[cfg(not(feature = "systemd"))]
    Vec::new()
}

/// `None` if the unit does not exist.
pub fn describe(unit: &str) -> Result<Option<String>, Box<dyn Error + Send + Sync>> {
    #[cfg(feature = "systemd")]
    return Ok(describe_unit(&SystemdConfig::default(), unit)?);
    #[cfg(not(feature = "systemd"))]
    Ok(None)
}

/// The unit's timeout for each action; `None` for no limit.
pub fn timeouts(unit: &str) -> Vec<(&'static str, Option<Duration>)> {
    #[cfg(feature = "systemd")]
    return Vec::from_iter(unit_timeouts(&SystemdConfig::default(), unit));
    #[cfg(not(feature = "systemd"))]
    Vec::new()
}
