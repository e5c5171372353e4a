//! Watchdog self-fencing: which nodes use it, how long to wait for it, and the watchdog device itself.

#[cfg(feature = "driver")]
mod device;
mod feeder;
mod plan;
mod policy;

#[cfg(feature = "driver")]
pub use device::{
    HardwareWatchdog, HostReset, PanicAction, SelfReset, Watchdog, WatchdogError,
    parse_panic_action,
};
pub use feeder::{Feeder, FeederInput, FeederOutput};
pub use plan::{FeedingPlan, least_wait};
pub(crate) use policy::WatchdogRefusal;
pub use policy::{WatchdogMismatch, WatchdogOption, WatchdogPolicy, check_own_watchdog};
