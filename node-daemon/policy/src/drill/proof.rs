//! The ways in which `drill --fence` fences a node, and the record of those that have worked.

use std::collections::BTreeMap;

use cib_model::configuration::watchdog::Setting;
use cib_model::{DateTime, Document};
use cluster_infrastructure::{Environment, Fencers};
use fencing::device::Device;
use fencing::name::NodeName;
use serde::{Deserialize, Serialize};

use crate::drill::question::DeviceQuestion;

/// The parameters that decide which machine a device hits.
const ADDRESS: [&str; 7] = ["ip", "ipaddr", "ipport", "plug", "port", "devices", "key_value"];

/// One way to fence a node.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Method {
    /// The devices that act together. Empty for the watchdog.
    pub devices: Vec<String>,
    /// Whether the node loses its disks, and not its power.
    pub takes_disks: bool,
    /// A digest of where the devices are aimed, without secrets. A proof holds until it changes.
    pub aim: String,
}

impl Method {
    /// The methods for `target`. A crash dump and a switch port cannot be tested.
    pub fn all(cib: &Document, now: DateTime, target: &str) -> Vec<Method> {
        Method::of(&Fencers::read(cib, now, &Environment::default()), cib, target)
    }

    pub(crate) fn of(fencers: &Fencers, cib: &Document, target: &str) -> Vec<Method> {
        let Ok(name) = NodeName::new(target) else { return Vec::new() };
        let aim = |device: &&Device| {
            let address = ADDRESS.map(|key| device.definition.parameters.get(key));
            format!(
                "{} {address:?} {:?}",
                device.definition.agent,
                device.options.host_map.port(&name)
            )
        };
        let mut sets = fencers.alternatives(&name);
        sets.retain(|(set, isolation)| {
            isolation.as_ref().is_none_or(|it| !it.network)
                && set.iter().all(|device| device.definition.agent.as_str() != "fence_kdump")
        });
        let by_devices = sets.into_iter().map(|(set, isolation)| Method {
            devices: set.iter().map(|device| device.id().to_string()).collect(),
            takes_disks: isolation.is_some(),
            aim: cib_model::digest::md5_hex(String::from_iter(set.iter().map(aim))),
        });
        let watchdog = Setting::read(cib).filter(|_| fencers.relies_on_watchdog(target));
        let by_watchdog = watchdog.map(|setting| Method {
            devices: Vec::new(),
            takes_disks: false,
            aim: cib_model::digest::md5_hex(format!(
                "{} {}",
                setting.device,
                setting.timeout.as_secs()
            )),
        });
        by_devices.chain(by_watchdog).collect()
    }

    /// For each device in turn: the other nodes that may use it, with its definition there.
    pub fn users(
        &self,
        cib: &Document,
        now: DateTime,
        target: &str,
    ) -> Vec<BTreeMap<String, DeviceQuestion>> {
        let fencers = Fencers::read(cib, now, &Environment::default());
        let candidates =
            Vec::from_iter(NodeName::new(target).iter().flat_map(|it| fencers.candidates(it)));
        let users = |id: &String| {
            let own = candidates.iter().filter(|(_, device)| device.id().as_str() == id);
            own.map(|(node, device)| {
                ((*node).to_owned(), crate::drill::fence::question(cib, now, device))
            })
            .collect()
        };
        self.devices.iter().map(users).collect()
    }
}

impl std::fmt::Display for Method {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match &self.devices[..] {
            [] => f.write_str("its watchdog"),
            devices => f.write_str(&devices.join(" and ")),
        }
    }
}

/// The last test of a method.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Proof {
    /// The node that was fenced.
    pub target: String,
    /// How.
    pub method: Method,
    /// When, in seconds since 1970.
    pub time: i64,
    /// How long the devices took; 0 for the watchdog.
    pub duration_ms: u64,
    /// Whether it has fenced its target, and no other node. False from the start of a test until that has passed.
    pub holds: bool,
}
