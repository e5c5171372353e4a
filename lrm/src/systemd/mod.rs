//! systemd units as resources: unit names, and the sequence of D-Bus calls for each action. This module does no I/O;
//! the driver owns the bus connection.

mod action;
mod managed;
mod state;
mod unit;
#[cfg(feature = "dbus")]
mod watch;

pub use action::{Call, Progress, Reply, Step, UnitAction};
#[cfg(feature = "dbus")]
pub(crate) use action::{SERVICE_PROPERTIES, not_found, state_outcome};
#[doc(hidden)]
pub use managed::{Access, ManagedUnits};
#[cfg(feature = "dbus")]
pub(crate) use state::Active;
pub use unit::{UnitName, unit_agents};
#[cfg(feature = "dbus")]
pub(crate) use watch::{UnitState, WatchedUnits};
