//! Event-driven monitors: runs a resource's recurring monitor early when its process, systemd unit, address or mount
//! disappears. The agent still decides the result.
//!
//! The [driver](crate::driver) does this for every resource with a recurring monitor. [`SETTING`] turns it off or names
//! a pid file.
#![cfg_attr(not(feature = "dbus"), allow(dead_code, unused_imports))]

mod alarm;
mod formats;
mod target;
#[cfg(test)]
mod tests;
mod watcher;

pub(crate) use alarm::Loss;
pub(crate) use formats::{mount_points, pid_in};
pub(crate) use target::{PidFile, Target};
pub(crate) use watcher::{Command, Finding, WatchId, Watcher};

/// The parameter of a recurring monitor that controls watching: `true` (the default), `false`, or the absolute path of
/// a pid file. The scheduler sets it from the resource's meta attribute `monitor-watch`.
pub const SETTING: &str = "CRM_monitor_watch";

/// Set by the scheduler on a monitor whose next failure reaches `migration-threshold`. Agents do not get it.
pub(crate) const LAST_CHANCE: &str = "CRM_meta_last_chance";
