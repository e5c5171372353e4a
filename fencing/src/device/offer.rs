//! What a fencer tells others of a device.

use super::Delay;
use crate::clock::Seconds;
use crate::name::DeviceId;

/// A device that one fencer can use for an operation.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Offer {
    /// Id of the device.
    pub device: DeviceId,
    /// Whether it answered this fencer since its registration.
    pub verified: bool,
    /// Whether its agent has `on`.
    pub supports_on: bool,
    /// Whether its agent has `reboot`.
    pub supports_reboot: bool,
    /// Whether nodes need it to let them in.
    pub automatic_unfencing: bool,
    /// Terms for the requested action.
    pub requested: ActionTerms,
    /// Terms for `off`, in answer to a reboot.
    pub off: Option<ActionTerms>,
    /// Terms for `on`, in answer to a reboot.
    pub on: Option<ActionTerms>,
}

/// Terms under which a fencer runs one action of a device.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct ActionTerms {
    /// Unfencing is incomplete without it.
    pub required: bool,
    /// This fencer may not run it.
    pub disallowed: bool,
    /// Its own time limit; zero stands for that of the operation.
    pub timeout: Seconds,
    /// How long it waits before a fencing action.
    pub delay: Delay,
}
