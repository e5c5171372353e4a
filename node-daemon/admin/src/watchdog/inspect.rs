//! The call with which `watchdog on` and `off` examine a node.

use std::time::Duration;

use cib_model::configuration::watchdog::Setting;
use cluster_configuration::NodeSettings;
use cluster_configuration::sbd::Sbd;
use cluster_ipc::Place;
use serde::{Deserialize, Serialize};

use super::Host;
use crate::calls::{Call, Here};
use crate::processes;

#[derive(Serialize, Deserialize)]
pub struct Inspect {
    pub wanted: Option<Setting>,
}

#[derive(Serialize, Deserialize)]
pub struct Inspection {
    /// The shortest timeout that suits the node's `corosync.conf`.
    pub least_timeout: Duration,
    /// The timeout of the watchdog that the host's settings name.
    pub fixed: Option<Duration>,
    /// Why the node cannot arm the wanted watchdog.
    pub obstacle: Option<String>,
    pub is_as_wanted: bool,
    /// Why the node's last attempt to arm or disarm it has failed.
    pub failure: Option<String>,
}

impl Call for Inspect {
    const NAME: &'static str = "watchdog-inspect";
    type Answer = Inspection;
    type Error = Box<dyn std::error::Error>;

    fn answer(self, here: &Here) -> Result<Inspection, Self::Error> {
        let place = Place::from_environment();
        let fixed = match Sbd::in_use(&place) {
            Some(sbd) => Some(sbd.watchdog().timeout),
            None => processes::fixed_watchdog_timeout(processes::supervisor(&here.state)?),
        };
        self.inspect(here, &place, fixed)
    }
}

impl Inspect {
    /// `fixed` is the timeout of the watchdog that the host's settings name.
    pub fn inspect(
        self,
        here: &Here,
        place: &Place,
        fixed: Option<Duration>,
    ) -> Result<Inspection, Box<dyn std::error::Error>> {
        let host = Host::new(&here.state, place);
        let (record, sbd) = (host.record(), Sbd::in_use(place));
        let obstacle = match (sbd, &self.wanted) {
            (Some(sbd), _) if !sbd.resets_failed_node() || sbd.watchdog_device().is_none() => {
                Some("runs sbd with a disk, without a watchdog or with SBD_PACEMAKER=no".to_owned())
            }
            (_, Some(wanted)) if fixed.is_none() => {
                host.check(wanted).err().map(|error| error.to_string())
            }
            _ => None,
        };
        let wanted = self.wanted.map(|wanted| host.settings(&wanted));
        Ok(Inspection {
            least_timeout: least_timeout(&crate::calls::ring_files::settings(here)?),
            fixed,
            obstacle,
            is_as_wanted: fixed.is_some() || record.settings() == wanted,
            failure: record.failure,
        })
    }
}

/// The device gets four fifths of the timeout. It must outlast a stall of 1.2 token timeouts, and the 1.2 of its own
/// timeouts for which an arbiter keeps the vote of a failed node.
pub fn least_timeout(node: &NodeSettings) -> Duration {
    let arbiter =
        node.votes().ok().and_then(|(votes, _)| votes.device).map(|device| device.timeout);
    let longest = node.cluster().ring().timing.token.max(arbiter.unwrap_or_default());
    let device = (longest * 12 / 10).as_secs() + 1;
    Duration::from_secs((device * 5).div_ceil(4))
}
