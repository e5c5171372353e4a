//! The parts of the configuration that a drill tests on the nodes.

use std::collections::BTreeMap;

use fencing::device::Device;
use fencing::name::NodeName;
use fencing::topology::{Levels, Topology};
use policy_engine::forecast::infrastructure::Isolation;

use super::{Fencers, is_watchdog};
use crate::agents;

impl Fencers {
    /// The devices with an agent that may fence `target`, once for each other node that may use them.
    pub fn candidates(&self, target: &NodeName) -> Vec<(&str, &Device)> {
        let levels = self.levels(target);
        let devices = self.devices.iter().filter(|(it, _)| {
            let is_in_level = levels.iter().flatten().any(|(_, ids)| ids.contains(it.id()));
            !is_watchdog(it) && self.may_know(it, target) && (levels.is_none() || is_in_level)
        });
        let all = devices.flat_map(|(it, users)| users.iter().map(move |node| (node.as_str(), it)));
        all.filter(|(node, _)| *node != target.as_str()).collect()
    }

    /// The sets of devices of which each fences `target` alone: its levels, or else its single devices. Each comes with
    /// what it takes from a target that it leaves running.
    pub fn alternatives(&self, target: &NodeName) -> Vec<(Vec<&Device>, Option<Isolation>)> {
        let devices =
            BTreeMap::from_iter(self.candidates(target).into_iter().map(|(_, it)| (it.id(), it)));
        let sets: Vec<Vec<&Device>> = match self.levels(target) {
            Some(levels) => {
                let set = |(_, ids): &(_, Vec<_>)| {
                    ids.iter().map(|id| devices.get(id).copied()).collect()
                };
                levels.iter().filter_map(set).collect()
            }
            None => devices.into_values().map(|device| vec![device]).collect(),
        };
        sets.into_iter()
            .map(|set| (agents::isolation(&set), set))
            .map(|(it, set)| (set, it))
            .collect()
    }

    fn levels(&self, target: &NodeName) -> Option<Levels> {
        let mut topology = Topology::default();
        topology.replace(&self.common.levels);
        topology.levels(target, &self.common.attributes)
    }
}
