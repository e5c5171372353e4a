//! Throttling: a node under high load is given fewer concurrent actions.
//!
//! Only the load average counts. Pacemaker also measures the CPU time of its CIB manager, because all its other daemons
//! wait for that process; here they do not.

use std::collections::BTreeMap;

use cluster_messages::{ControllerPeer, NodeId, Strain};
use cluster_types::log;

use super::Peers;
use crate::options::Options;

/// A function that returns the node's one-minute load average.
pub type Meter = Box<dyn FnMut() -> f64 + Send>;

/// What a controller knows of load.
#[derive(Default)]
pub(crate) struct Load {
    pub meter: Option<Meter>,
    /// This node's own limit on concurrent actions, which overrides the cluster option `node-action-limit` unless it is
    /// 0.
    pub own_limit: u32,
    /// What all were told last.
    told: Option<(Strain, u32)>,
    /// What others told: how they do, and how much they do at most.
    reports: BTreeMap<NodeId, (Strain, u32)>,
}

/// The strain on a node with this load average on so many processors, of whose power this part may be used.
fn strain_of(load: f64, cores: u32, threshold: f64) -> Strain {
    // A single processor is always busy with something.
    let bearable = threshold * if cores <= 1 { 0.6 } else { f64::from(cores) };
    match load / bearable {
        _ if threshold <= 0.0 => Strain::None,
        ratio if ratio > 2.0 => Strain::High,
        ratio if ratio > 1.6 => Strain::Medium,
        ratio if ratio > 1.2 => Strain::Low,
        _ => Strain::None,
    }
}

/// What is left, under strain, of the most that a node does at once.
fn limit_under(strain: Strain, most: u32) -> u32 {
    let left = match strain {
        Strain::None => most,
        Strain::Low => most / 2,
        Strain::Medium => most / 4,
        Strain::High => 1,
    };
    left.max(1)
}

impl Load {
    /// Measures this node's load. Returns the report to broadcast, if it has changed.
    pub fn measure(&mut self, options: &Options) -> Option<ControllerPeer> {
        let strain = strain_of(self.meter.as_mut()?(), cores(), options.load_threshold);
        let limit = if self.own_limit > 0 { self.own_limit } else { own_job_limit(options) };
        let report = (strain, limit);
        if self.told.replace(report) == Some(report) {
            return None;
        }
        if strain != Strain::None {
            log::info!(
                "controller: high system load; limiting the number of concurrent actions on this node"
            );
        }
        self.last_report()
    }

    /// The latest load report, for controllers that join the group.
    pub fn last_report(&self) -> Option<ControllerPeer> {
        self.told.map(|(strain, limit)| ControllerPeer::Load { strain, limit })
    }

    pub fn take_report(&mut self, from: NodeId, strain: Strain, limit: u32) {
        self.reports.insert(from, (strain, limit));
    }

    /// The concurrent action limit of each node by name, and the default for nodes that have not reported one.
    pub fn job_limits(&self, peers: &Peers, options: &Options) -> (BTreeMap<String, u32>, u32) {
        let limit = |(node, (strain, most)): (&NodeId, &(Strain, u32))| {
            (peers.name(*node).to_owned(), limit_under(*strain, *most))
        };
        (self.reports.iter().map(limit).collect(), own_job_limit(options))
    }

    /// The limit on actions in flight, reduced when nodes are overloaded; 0 for no limit.
    pub fn batch_limit(&self, peers: &Peers, wanted: usize) -> usize {
        let active = peers.active();
        let overloaded = |node: &&NodeId| {
            self.reports.get(node).is_some_and(|(strain, _)| *strain == Strain::High)
        };
        match active.iter().find(overloaded) {
            Some(_) if wanted == 0 || wanted > active.len() / 2 => (active.len() / 2).max(1),
            _ => wanted,
        }
    }
}

fn own_job_limit(options: &Options) -> u32 {
    match options.node_action_limit {
        0 => 2 * cores(),
        limit => limit,
    }
}

/// How many processors there are. To find out takes reading files, so it is done once.
fn cores() -> u32 {
    static CORES: std::sync::OnceLock<u32> = std::sync::OnceLock::new();
    *CORES.get_or_init(|| {
        let found = std::thread::available_parallelism();
        found.map_or(1, |n| u32::try_from(n.get()).unwrap_or(u32::MAX))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn load_becomes_strain_and_strain_a_limit() {
        for (load, cores, threshold, strain, limit) in [
            (0.0, 4, 0.8, Strain::None, 8),
            (3.8, 4, 0.8, Strain::None, 8),
            (3.9, 4, 0.8, Strain::Low, 4),
            (5.2, 4, 0.8, Strain::Medium, 2),
            (6.5, 4, 0.8, Strain::High, 1),
            (0.9, 1, 0.8, Strain::Medium, 2),
            (99.0, 4, 0.0, Strain::None, 8),
        ] {
            let got = strain_of(load, cores, threshold);
            assert_eq!((got, limit_under(got, 8)), (strain, limit), "{load} on {cores}");
        }
        assert_eq!(limit_under(Strain::Medium, 2), 1);
    }
}
