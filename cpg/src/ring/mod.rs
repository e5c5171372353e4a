//! The configuration of a ring: timeouts and flow control.

pub(crate) mod flow;
mod timing;

pub use flow::{FlowLimits, WINDOW_BYTES};
pub use timing::{Reconfiguration, RingConfiguration, Timing};
