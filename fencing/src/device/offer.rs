//! The description of a device that a fencer sends in reply to a device query.

use super::Delay;
use crate::clock::Seconds;
use crate::name::DeviceId;

/// A device that a fencer can use for an operation, as reported in reply to a device query.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Offer {
    /// Id of the device.
    pub device: DeviceId,
    /// Whether an action on the device has succeeded on this fencer since its registration.
    pub verified: bool,
    /// Whether the device's agent supports the `on` action.
    pub supports_on: bool,
    /// Whether the device's agent supports the `reboot` action.
    pub supports_reboot: bool,
    /// Whether nodes must be unfenced with this device before they run resources.
    pub automatic_unfencing: bool,
    /// The settings for the requested action.
    pub requested: ActionTerms,
    /// The settings for `off`, if a reboot was requested.
    pub off: Option<ActionTerms>,
    /// The settings for `on`, if a reboot was requested.
    pub on: Option<ActionTerms>,
}

/// The timeout, delay and restrictions with which a fencer runs one action of a device.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct ActionTerms {
    /// Whether unfencing requires this device to succeed.
    pub required: bool,
    /// Whether this fencer is not allowed to run the action.
    pub disallowed: bool,
    /// The action's own timeout; zero means the operation's timeout.
    pub timeout: Seconds,
    /// The delay before a fencing action.
    pub delay: Delay,
}
