//! Whether a node's watchdog suits a CIB.

use std::time::Duration;

use cib_model::{DateTime, Document};
use fencing::clock::Moment;
use fencing::fencer::{Fencer, Input};
use fencing::name::NodeName;
use fencing::watchdog::{WatchdogMismatch, check_own_watchdog};

/// Checks the timeout for watchdog fencing against `own`, the timeout of this node's watchdog if it has one.
///
/// # Errors
/// If other nodes would rely on a watchdog that this one lacks, or would not wait long enough for it.
pub fn check_watchdog(
    cib: &Document,
    node: &str,
    own: Option<Duration>,
) -> Result<(), WatchdogMismatch> {
    let checked = check_own_watchdog(crate::watchdog_option(cib), own);
    let (Err(_), Ok(name)) = (&checked, NodeName::new(node)) else { return checked };
    let configuration = crate::read(cib, node, own, DateTime::from_epoch(0, 0)).configuration;
    let mut fencer = Fencer::new(name, "", 0);
    fencer.handle(Moment::default(), Input::Configure(configuration));
    if fencer.executor().watchdog.covers(fencer.local()) { checked } else { Ok(()) }
}
