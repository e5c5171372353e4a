//! The units that can be resources. Without the feature `systemd`, a host has no units.
#![cfg_attr(not(feature = "systemd"), expect(unused_variables))]

use std::error::Error;
use std::io;
use std::time::Duration;

#[cfg(feature = "systemd")]
use lrm::driver::{SystemdConfig, describe_unit, list_units, unit_gate, unit_timeouts};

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

/// Whether systemd starts the unit only with the cluster's permission.
pub fn is_gated(unit: &str) -> bool {
    #[cfg(feature = "systemd")]
    return unit_gate::is_gated(unit);
    #[cfg(not(feature = "systemd"))]
    false
}

pub fn open_gate(unit: &str) -> io::Result<()> {
    #[cfg(feature = "systemd")]
    return unit_gate::allow(unit);
    #[cfg(not(feature = "systemd"))]
    Ok(())
}

/// Removes the drop-ins of all resources, or only those that Pacemaker does not have.
pub fn remove_drop_ins(is_for_pacemaker: bool) -> io::Result<()> {
    #[cfg(feature = "systemd")]
    return unit_gate::remove(is_for_pacemaker);
    #[cfg(not(feature = "systemd"))]
    Ok(())
}
