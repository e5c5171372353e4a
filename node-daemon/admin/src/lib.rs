//! The administration that a node does itself, also when it is embedded in another program. The commands use it too.
//!
//! **Internal to `node-daemon`.**
//!
//! Nothing here prints, prompts or exits.

#![doc(hidden)]
#![deny(unsafe_code)]

pub mod bus;
pub mod calls;
pub mod files;
pub mod installed;
pub mod maintenance;
pub mod pipeline;
pub mod preflight;
pub mod processes;
pub mod systemd;
pub mod watchdog;

/// The name of this host.
pub fn host_name() -> String {
    rustix::system::uname().nodename().to_string_lossy().into_owned()
}
