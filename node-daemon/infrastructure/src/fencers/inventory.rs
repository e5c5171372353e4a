//! The parts of the configuration that a drill tests on the nodes.

use fencing::device::Device;
use fencing::name::NodeName;
use fencing::topology::Topology;

use super::{Fencers, is_watchdog};

impl Fencers {
    /// The devices with an agent that may fence `target`, once for each other node that may use them.
    pub fn candidates(&self, target: &NodeName) -> Vec<(&str, &Device)> {
        let mut topology = Topology::default();
        topology.replace(&self.common.levels);
        let levels = topology.levels(target, &self.common.attributes);
        let devices = self.devices.iter().filter(|(it, _)| {
            let is_in_level = levels.iter().flatten().any(|(_, ids)| ids.contains(it.id()));
            !is_watchdog(it) && self.may_know(it, target) && (levels.is_none() || is_in_level)
        });
        let all = devices.flat_map(|(it, users)| users.iter().map(move |node| (node.as_str(), it)));
        all.filter(|(node, _)| *node != target.as_str()).collect()
    }
}
