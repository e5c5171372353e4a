//! Cluster options that scheduling consults.

use cib_model::Score;

/// What happens without quorum.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, serde::Serialize)]
#[serde(rename_all = "lowercase")]
pub enum NoQuorumPolicy {
    /// Continue managing resources as if there were quorum.
    Ignore,
    /// Leave active resources running, but start no others.
    Freeze,
    /// Stop everything.
    #[default]
    Stop,
    /// Demote what is promoted, stop the rest.
    Demote,
    /// Fence all nodes in this partition.
    Fence,
}

impl NoQuorumPolicy {
    /// The value of the option `no-quorum-policy`.
    pub fn as_str(self) -> &'static str {
        match self {
            NoQuorumPolicy::Ignore => "ignore",
            NoQuorumPolicy::Freeze => "freeze",
            NoQuorumPolicy::Stop => "stop",
            NoQuorumPolicy::Demote => "demote",
            NoQuorumPolicy::Fence => "fence",
        }
    }
}

/// The `placement-strategy` option: how node capacity affects resource placement.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) enum PlacementStrategy {
    /// Capacity is ignored.
    #[default]
    Default,
    /// Capacity limits which nodes can run a resource.
    Utilization,
    /// Capacity is a limit, and resources are packed onto as few nodes as possible.
    Minimal,
    /// Capacity is a limit, and nodes with more free capacity are preferred.
    Balanced,
}

/// The `node-health-strategy` option: how node health attributes affect resource placement.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) enum HealthStrategy {
    /// Node health is ignored.
    #[default]
    None,
    /// A red health attribute bans resources from the node.
    MigrateOnRed,
    /// A red or yellow health attribute bans resources from the node.
    OnlyGreen,
    /// The `node-health-*` options give the scores, which are added to `node-health-base`.
    Progressive,
    /// The `node-health-*` options give the scores.
    Custom,
}

/// The cluster options in effect, with their defaults where they are not set.
#[derive(Debug, Clone, Default)]
pub(crate) struct Options {
    /// The policy in effect: `fence` counts as `stop` where fencing is disabled or the cluster
    /// never had quorum.
    pub no_quorum_policy: NoQuorumPolicy,
    /// `symmetric-cluster`: resources may run on all nodes unless a constraint forbids it.
    pub symmetric: bool,
    /// `stop-all-resources`: no managed resource gets a node.
    pub stop_all_resources: bool,
    /// `maintenance-mode`: the cluster leaves all resources alone.
    pub maintenance_mode: bool,
    /// `start-failure-is-fatal`: a resource that fails to start on a node is not tried there again.
    pub start_failure_is_fatal: bool,
    /// `understudy-self-healing`: the DC's records in the status count, and units have their own timeouts.
    pub self_healing: bool,
    /// `enable-startup-probes`: whether to probe joining nodes for resources that are already running.
    pub startup_probes: bool,
    /// `fencing-enabled`: nodes that fail are fenced.
    pub fencing_enabled: bool,
    /// Only tasks can run, which need no fencing. `fencing_enabled` is then false.
    pub only_tasks: bool,
    /// `fencing-action`: `reboot` or `off`.
    pub fencing_action: String,
    /// The unparsed value of `fencing-timeout`, which is copied to the transition graph.
    pub fencing_timeout: String,
    /// `have-watchdog`: nodes have watchdogs with which they can fence themselves.
    pub have_watchdog: bool,
    /// `concurrent-fencing`: several nodes can be fenced at the same time.
    pub concurrent_fencing: bool,
    /// `startup-fencing` in effect (only with fencing enabled).
    pub startup_fencing: bool,
    /// `priority-fencing-delay` in ms.
    pub priority_fencing_delay_ms: u64,
    /// `node-pending-timeout` in ms.
    pub node_pending_timeout_ms: u64,
    /// `fence-remote-without-quorum`: a partition without quorum may fence Pacemaker Remote nodes.
    pub fence_remote_without_quorum: bool,
    /// `cluster-delay` as configured, copied to the graph.
    pub cluster_delay: String,
    /// `batch-limit` as configured, copied to the graph.
    pub batch_limit: String,
    /// `migration-limit` as configured.
    pub migration_limit: String,
    /// `stop-removed-resources`: whether to stop active resources that have been removed from the configuration.
    pub stop_removed_resources: bool,
    /// `cancel-removed-actions`: recurring operations that are no longer configured are cancelled.
    pub cancel_removed_actions: bool,
    /// `node-health-strategy`: how node health attributes affect resource placement.
    pub health_strategy: HealthStrategy,
    /// `node-health-base`: the base health score of every node under the `progressive` strategy.
    pub health_base: Score,
    /// The effective score of the node health value `red`.
    pub health_red: Score,
    /// The effective score of the node health value `yellow`.
    pub health_yellow: Score,
    /// The effective score of the node health value `green`.
    pub health_green: Score,
    /// `placement-strategy`: how node capacity affects resource placement.
    pub placement_strategy: PlacementStrategy,
    /// `shutdown-lock`: the resources of a cleanly shut down node stay stopped until it returns.
    pub shutdown_lock: bool,
    /// `shutdown-lock-limit` in ms.
    pub shutdown_lock_limit_ms: u64,
    /// `cluster-name`; `None` if it is not set.
    pub cluster_name: Option<String>,
}

impl Options {
    /// Whether nothing keeps a lost node from running what others start.
    pub fn is_unprotected(&self) -> bool {
        !self.fencing_enabled && !self.only_tasks
    }
}
