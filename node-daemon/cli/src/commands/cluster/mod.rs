//! `cluster stop` and `cluster start`.
//!
//! `stop-all-resources` is set from before the first node stops until all are back. It keeps resources from moving
//! between the nodes as they stop, and the DC fences no missing node while it is set.

pub mod cli;
mod start;
mod stop;

use std::io;
use std::time::Duration;

use cib_model::settings::{ClusterOption, Scope, Settings};
use cluster_admin::calls::{Call, Here};
use cluster_admin::pipeline::Error;
use cluster_admin::pipeline::settings::{Change, switch};
use cluster_admin::processes;
use cluster_admin::systemd::{self, MESSAGING_UNIT, UNIT};
use cluster_client::control::{Control, Order, RingReport};
use cluster_client::{Status, edit, now};
use cluster_configuration::settings::default_state;
use rustix::process::{Pid, Signal, kill_process};
use serde::{Deserialize, Serialize};

const CALL_TIMEOUT: Duration = Duration::from_secs(120);

/// A request to a node's daemons. The answer is whether its resource manager ran before.
#[derive(Clone, Copy, Serialize, Deserialize)]
pub(crate) enum Daemons {
    Query,
    StartManager,
    /// This and the next only begin the shutdown.
    StopManager,
    StopAll,
}

impl Call for Daemons {
    const NAME: &'static str = "daemons";
    type Answer = bool;
    type Error = io::Error;

    fn answer(self, here: &Here) -> io::Result<bool> {
        let supervisor = processes::supervisor(&here.state).ok();
        let has_units = here.state == default_state()
            && systemd::is_booted()
            && [MESSAGING_UNIT, UNIT].into_iter().any(systemd::runs);
        match (self, has_units) {
            (Daemons::Query, _) => {}
            (Daemons::StartManager, true) => systemd::run(&["start", UNIT])?,
            (Daemons::StartManager, false) if supervisor.is_some() => {}
            (Daemons::StartManager, false) => return Err(io::Error::other(NO_UNITS)),
            (Daemons::StopManager, true) => systemd::run(&["stop", "--no-block", UNIT])?,
            (Daemons::StopManager, false) => {
                let pid = supervisor.and_then(|pid| Pid::from_raw(pid.cast_signed()));
                pid.map_or(Ok(()), |pid| kill_process(pid, Signal::TERM))?;
            }
            (Daemons::StopAll, true) => {
                systemd::run(&["stop", "--no-block", MESSAGING_UNIT, UNIT])?
            }
            (Daemons::StopAll, false) => {
                Control::at(&here.state).order(&Order::ShutDown).map_err(io::Error::other)?;
            }
        }
        Ok(supervisor.is_some())
    }
}

const NO_UNITS: &str = "systemd does not run this node; start it with `understudy run`";

fn is_member(ring: &RingReport, id: u32) -> bool {
    ring.ring.as_ref().is_some_and(|ring| ring.members.contains(&id))
}

fn are_resources_disabled(status: &Status) -> bool {
    Settings::at(status.cib(), now()).options().flag(ClusterOption::StopAllResources)
}

fn disable_resources(status: &Status, on: bool) -> Result<Change, Error> {
    let name = ClusterOption::StopAllResources.name();
    Ok(edit::settings(status.cib(), |editor| switch(editor, Scope::Cluster, name, on))?.into())
}

fn refusal(wanted: &str, reason: impl ToString) -> Error {
    let (subject, wanted) = ("the cluster".to_owned(), wanted.to_owned());
    Error::Impossible { subject, wanted, reason: reason.to_string() }
}
