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

/// The unit to start; `None` if it runs.
fn stopped_unit(name: &str) -> Result<Option<UnitName>, Error> {
    if systemd::runs(UNIT) {
        return Err(Error::NodeRunning);
    }
    let unit = UnitName::for_action(name);
    Ok(systemd::run(&["is-active", "--", unit.as_str()]).is_err().then_some(unit))
}

/// Opens the start gate of the unit, and starts it. The cluster takes it over when this node joins again.
fn force_start(unit: &UnitName) -> Result<(), Error> {
    cluster_admin::bus::open_gate(unit.as_str())?;
    systemd::run(&["start", "--", unit.as_str()])?;
    if systemd::runs(unit.as_str()) { Ok(()) } else { Err(Error::Inactive(unit.clone())) }
}
