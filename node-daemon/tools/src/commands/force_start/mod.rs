//! Starts a managed systemd unit on a host whose node is stopped.

pub mod cli;

use std::io;

use cluster_admin::systemd;
use cluster_admin::systemd::UNIT;
use lrm::systemd::UnitName;

#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// It would not probe, and so could start a second copy elsewhere.
    #[error(
        "this node is running, and would not notice the start. Let the cluster start the resource, or turn on maintenance \
         and use `systemctl start`. If the cluster cannot work, first run `systemctl stop understudy`"
    )]
    NodeRunning,
    #[error("{0} is not active after its start; see `systemctl status {0}`")]
    Inactive(UnitName),
    #[error(transparent)]
    Systemd(#[from] io::Error),
}

/// Opens the start gate of the unit, and starts it. The cluster takes it over when this node joins again.
pub fn force_start(name: &str) -> Result<UnitName, Error> {
    if systemd::runs(UNIT) {
        return Err(Error::NodeRunning);
    }
    let unit = UnitName::for_action(name);
    cluster_admin::bus::open_gate(unit.as_str())?;
    systemd::run(&["start", "--", unit.as_str()])?;
    if systemd::runs(unit.as_str()) { Ok(unit) } else { Err(Error::Inactive(unit)) }
}
