//! What a controller knows of the Pacemaker Remote nodes.

use std::collections::BTreeMap;
use std::time::Duration;

use cluster_messages::{NodeId, Now};

/// A Pacemaker Remote node.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Remote {
    /// Whether the Pacemaker Remote node is up: a cluster node has connected to it, and it has not been stopped or
    /// fenced since.
    pub up: bool,
    /// The cluster node that hosts the connection to the Pacemaker Remote node.
    pub host: Option<NodeId>,
    /// When the connection to the Pacemaker Remote node was established, in milliseconds on the local node's clock.
    pub connected: i64,
    /// When the cluster node that hosted this Pacemaker Remote node's connection was lost.
    pub orphaned: Option<Duration>,
    /// When the Pacemaker Remote node's executor started, in milliseconds on the local node's clock; `None` if it
    /// reports no uptime.
    pub began: Option<i64>,
    /// Whether all controllers have been notified that the Pacemaker Remote node is up.
    pub told: bool,
    /// Whether the Pacemaker Remote node is in maintenance mode, in which a lost connection does not count as a
    /// failure.
    pub in_maintenance: bool,
    /// Whether its daemon has asked to shut down, over this node's connection.
    pub is_leaving: bool,
}

/// All Pacemaker Remote nodes that were ever connected to, by name, which is their id in the CIB.
#[derive(Debug, Clone, Default)]
pub(crate) struct Remotes(BTreeMap<String, Remote>);

impl Remotes {
    /// The cluster node that is connected to a Pacemaker Remote node.
    pub fn host(&self, node: &str) -> Option<NodeId> {
        self.0.get(node)?.host
    }

    /// Whether the named Pacemaker Remote node is up; `None` if no such node is known.
    pub fn is_up(&self, node: &str) -> Option<bool> {
        self.0.get(node).map(|remote| remote.up)
    }

    /// The remote nodes that are up, each with the cluster node that hosts its connection.
    pub fn connected(&self) -> impl Iterator<Item = (&str, NodeId)> {
        self.0.iter().filter_map(|(name, remote)| Some((name.as_str(), remote.host?)))
    }

    /// The remote nodes whose connections a cluster node hosts.
    pub fn connected_to(&self, host: NodeId) -> Vec<String> {
        self.connected().filter(|(_, at)| *at == host).map(|(node, _)| node.to_owned()).collect()
    }

    /// Records that a cluster node was lost, and with it the connections to Pacemaker Remote nodes that it hosted.
    pub fn host_lost(&mut self, host: NodeId, elapsed: Duration) {
        for remote in self.0.values_mut().filter(|remote| remote.host == Some(host)) {
            (remote.host, remote.orphaned) = (None, Some(elapsed));
        }
    }

    /// The uptime of a Pacemaker Remote node's executor, in milliseconds; `None` if the node is down or the uptime is
    /// unknown.
    pub fn running(&self, node: &str, now: Now) -> Option<u64> {
        self.0.get(node).filter(|remote| remote.up)?.began.map(|began| passed(began, now))
    }

    /// Whether a Pacemaker Remote node's executor may have restarted, judged by comparing its reported uptime
    /// `running_ms` with the expected uptime. Allows for clock drift of 0.1 %.
    pub fn is_new(&self, node: &str, running_ms: Option<u64>, now: Now) -> bool {
        let (Some(expected), Some(running)) = (self.running(node, now), running_ms) else {
            return false;
        };
        running < YOUNG || expected.saturating_sub(running) > ROUNDED + expected / 1000
    }

    /// How long a Pacemaker Remote node has been connected to its current cluster node, in milliseconds.
    pub fn connected_for(&self, node: &str, now: Now) -> u64 {
        self.0.get(node).map_or(0, |remote| passed(remote.connected, now))
    }

    pub fn entry(&mut self, node: &str) -> &mut Remote {
        self.0.entry(node.to_owned()).or_default()
    }
}

/// By how many milliseconds two times may differ: executors tell whole seconds, and news takes a moment.
const ROUNDED: u64 = 1100;

/// An executor that has run for fewer milliseconds may have taken the place of one that began within the rounding,
/// before its connection was seen to break.
const YOUNG: u64 = 3000;

/// What was so many milliseconds ago, by this node's clock. That may be before this node began.
pub(crate) fn ago(milliseconds: u64, now: Now) -> i64 {
    let now = i64::try_from(now.elapsed.as_millis()).unwrap_or(i64::MAX);
    now - i64::try_from(milliseconds).unwrap_or(i64::MAX)
}

/// How many milliseconds have passed since.
fn passed(since: i64, now: Now) -> u64 {
    u64::try_from(ago(0, now).saturating_sub(since)).unwrap_or(0)
}
