//! Requests to fence a node.

use std::time::Duration;

use crate::error::Cause;
use crate::fencer::{Ended, Fencer, element};
use crate::{Cluster, Error, ErrorKind, Result};

/// The call option for fencing that an administrator confirms.
const MANUAL: u32 = 8;

/// A request to fence or unfence a node, for [`Cluster::fence`].
#[derive(Debug, Clone, PartialEq, Eq)]
#[must_use]
pub struct Fence {
    node: String,
    action: &'static str,
    timeout_s: u32,
    /// Negative to skip the devices' own delays.
    delay_s: i64,
    tolerance_s: u32,
}

impl Fence {
    fn new(node: &str, action: &'static str) -> Fence {
        Fence { node: node.to_owned(), action, timeout_s: 120, delay_s: 0, tolerance_s: 0 }
    }

    /// Creates a fencing request that power-cycles a node.
    pub fn reboot(node: &str) -> Fence {
        Fence::new(node, "reboot")
    }

    /// Creates a fencing request that powers a node off.
    pub fn off(node: &str) -> Fence {
        Fence::new(node, "off")
    }

    /// Creates an unfencing request that powers a node on, or restores its access to storage.
    #[doc(alias = "unfence")]
    pub fn on(node: &str) -> Fence {
        Fence::new(node, "on")
    }

    /// Sets the timeout for the fence device; the default is 120 seconds. Like all durations in a fencing request, it
    /// is rounded up to whole seconds.
    pub fn timeout(self, timeout: Duration) -> Fence {
        Fence { timeout_s: seconds(timeout), ..self }
    }

    /// Delays the fencing by this long, in addition to the delays configured on the fence devices.
    pub fn delay(self, delay: Duration) -> Fence {
        Fence { delay_s: seconds(delay).into(), ..self }
    }

    /// Skips the delays that the devices are configured with.
    pub fn without_delay(self) -> Fence {
        Fence { delay_s: -1, ..self }
    }

    /// Makes the request succeed without fencing if the same action on the node succeeded within the last `tolerance`.
    pub fn tolerance(self, tolerance: Duration) -> Fence {
        Fence { tolerance_s: seconds(tolerance), ..self }
    }

    pub(crate) fn execute(&self, cluster: &Cluster) -> Result<()> {
        let order = element(
            "stonith_admin",
            &[
                ("st_target", &self.node),
                ("st_device_action", self.action),
                ("st_timeout", &self.timeout_s.to_string()),
                ("st_tolerance", &self.tolerance_s.to_string()),
                ("st_delay", &self.delay_s.to_string()),
            ],
        );
        let ended = self.connect(cluster)?.fence(&order)?;
        check(ended, cluster, &self.node, &format!("fencing ({}) of {}", self.action, self.node))
    }

    pub(crate) fn confirm(&self, cluster: &Cluster) -> Result<()> {
        let order =
            element("stonith_admin", &[("st_target", &self.node), ("st_device_action", "off")]);
        let ended = self.connect(cluster)?.call("st_fence", MANUAL, Some(&order))?;
        check(ended, cluster, &self.node, &format!("confirming that {} is off", self.node))
    }

    fn connect(&self, cluster: &Cluster) -> Result<Fencer> {
        Ok(Fencer::connect(&cluster.place, &cluster.name, self.timeout_s)?)
    }
}

/// Rounded up, and limited to the protocol's signed 32 bits.
fn seconds(time: Duration) -> u32 {
    time.as_nanos().div_ceil(1_000_000_000).min(i32::MAX as u128) as u32
}

fn check(ended: Ended, cluster: &Cluster, node: &str, subject: &str) -> Result<()> {
    if ended.is_ok() {
        return Ok(());
    }
    // Asked only after a failure: a device may fence a host that the CIB does not list.
    let is_unknown = || cluster.status().is_ok_and(|status| status.known_node(node).is_err());
    let (kind, cause) = match ended.error_number() {
        -19 if is_unknown() => (ErrorKind::NotFound, "the cluster has no such node"),
        -19 => (ErrorKind::NoFenceDevice, "no fence device can fence this node"),
        -2 => (ErrorKind::NoFenceDevice, "the fence agent is not installed"),
        -13 => (ErrorKind::PermissionDenied, "permission denied"),
        -62 | -110 => (ErrorKind::Timeout, "timed out"),
        -22 | -71 | -95 => (ErrorKind::Rejected, ended.error()),
        -107 | -113 => (ErrorKind::Unavailable, ended.error()),
        -125 => (ErrorKind::Failed, "the operation was cancelled"),
        _ => (ErrorKind::Failed, "the fence agent reported an error"),
    };
    let reason = ended.reason.as_ref().map(|reason| format!(" ({reason})")).unwrap_or_default();
    Err(Error::new(kind, format!("{subject} failed: {cause}{reason}"))
        .caused_by(Cause::Fencer(ended)))
}
