//! What options there are, in the order in which they are listed.

use std::borrow::Cow;

use super::Daemon::{Cib, Controller, Fencer, Scheduler};
use super::{Described, Kind};

/// Options of the whole cluster.
#[rustfmt::skip]
pub fn cluster() -> Vec<Described> {
    const POLICIES: &[&str] = &["stop", "freeze", "ignore", "demote", "fence", "suicide"];
    const HEALTH: &[&str] = &["none", "migrate-on-red", "only-green", "progressive", "custom"];
    const PLACEMENTS: &[&str] = &["default", "utilization", "minimal", "balanced"];
    let option = Described::new;
    vec![
        option(Controller, "dc-version", Kind::Version, "",
            "Software version of the designated controller (DC)").generated(),
        option(Controller, "cluster-infrastructure", Kind::Text, "",
            "Name of the messaging layer").generated(),
        option(Controller, "cluster-name", Kind::Text, "",
            "A name for the cluster. Rules can refer to it as the node attribute #cluster-name"),
        option(Controller, "dc-deadtime", Kind::Duration, "20s",
            "How long a starting node waits for an existing DC before it calls an election"),
        option(Controller, "cluster-recheck-interval", Kind::Duration, "15min",
            "Longest time between two scheduler runs. It matters for rules that depend on time"),
        option(Controller, "election-timeout", Kind::Duration, "2min",
            "Timeout for the election of a DC").advanced(),
        option(Controller, "shutdown-escalation", Kind::Duration, "20min",
            "How long a node that is shutting down waits for its resources to stop before it exits anyway").advanced(),
        option(Controller, "join-integration-timeout", Kind::Duration, "3min",
            "Timeout for nodes to answer the DC's join offer").advanced(),
        option(Controller, "join-finalization-timeout", Kind::Duration, "30min",
            "Timeout for nodes to confirm their join").advanced(),
        option(Controller, "transition-delay", Kind::Duration, "0s",
            "How long to wait for further events before the scheduler runs").advanced(),
        option(Scheduler, "no-quorum-policy", Kind::Select(POLICIES), "stop",
            "What a partition without quorum does with its resources"),
        option(Scheduler, "shutdown-lock", Kind::Boolean, "false",
            "Keep the resources of a cleanly shut down node stopped until it returns, instead of starting them \
             elsewhere"),
        option(Scheduler, "shutdown-lock-limit", Kind::Duration, "0",
            "When a shutdown lock expires; 0 means never"),
        option(Cib, "enable-acl", Kind::Boolean, "false",
            "Let access control lists decide who may read and change the configuration"),
        option(Scheduler, "symmetric-cluster", Kind::Boolean, "true",
            "Resources may run on every node unless a constraint forbids it"),
        option(Scheduler, "maintenance-mode", Kind::Boolean, "false",
            "Neither start, stop nor monitor any resource"),
        option(Scheduler, "start-failure-is-fatal", Kind::Boolean, "true",
            "A resource that fails to start on a node is not tried there again. Otherwise its \
             migration-threshold decides"),
        option(Scheduler, "enable-startup-probes", Kind::Boolean, "true",
            "Probe for active resources on a node that joins").deprecated(),
        option(Scheduler, "fence-remote-without-quorum", Kind::Boolean, "false",
            "Let a partition without quorum fence Pacemaker Remote nodes").advanced(),
        option(Scheduler, "fencing-enabled", Kind::Boolean, "true",
            "Fence nodes that fail. Without fencing, a split brain can corrupt shared data")
            .advanced().formerly("stonith-enabled"),
        option(Scheduler, "fencing-action", Kind::Select(&["reboot", "off"]), "reboot",
            "The action with which a node is fenced").formerly("stonith-action"),
        option(Controller, "fencing-reaction", Kind::Select(&["stop", "panic"]), "stop",
            "What a node does when it is notified that it was fenced").formerly("fence-reaction"),
        option(Scheduler, "fencing-timeout", Kind::Duration, "60s",
            "Timeout for a fencing action").formerly("stonith-timeout"),
        option(Scheduler, "have-watchdog", Kind::Boolean, "false",
            "Whether the DC has a watchdog with which it can self-fence").generated(),
        option(Controller, "fencing-watchdog-timeout", Kind::Timeout, "0",
            "Time after which a lost node is assumed to have self-fenced through its watchdog. 0 disables \
             watchdog fencing; a negative value means twice the watchdog's timeout")
            .formerly("stonith-watchdog-timeout"),
        option(Controller, "fencing-max-attempts", Kind::Score, "10",
            "How often fencing a node may fail before the cluster stops retrying. The limit applies only if the \
             option is set")
            .formerly("stonith-max-attempts"),
        option(Scheduler, "concurrent-fencing", Kind::Boolean, "true",
            "Fence several nodes at the same time").deprecated(),
        option(Scheduler, "startup-fencing", Kind::Boolean, "true",
            "Fence nodes that have not been seen since the cluster started").advanced(),
        option(Scheduler, "priority-fencing-delay", Kind::Duration, "0",
            "Delay before fencing the node with the highest total resource priority. It lets that node win the \
             fence race in a split brain"),
        option(Scheduler, "node-pending-timeout", Kind::Duration, "0",
            "How long a member may take to join before it is fenced; 0 means no limit"),
        option(Scheduler, "cluster-delay", Kind::Duration, "60s",
            "Allowance for network delays, added to the timeout of each action"),
        option(Controller, "load-threshold", Kind::Percentage, "80%",
            "CPU load above which a node is given fewer concurrent actions"),
        option(Controller, "node-action-limit", Kind::Integer, "0",
            "How many actions a node may run at once; 0 means twice its number of CPUs"),
        option(Scheduler, "batch-limit", Kind::Integer, "0",
            "How many actions the cluster may run at once; 0 means that the load decides"),
        option(Scheduler, "migration-limit", Kind::Integer, "-1",
            "How many live migrations a node may take part in at once; -1 means no limit"),
        option(Cib, "cluster-ipc-limit", Kind::NonNegative, "",
            "Accepted for older configurations; it has no effect").deprecated(),
        option(Scheduler, "stop-all-resources", Kind::Boolean, "false",
            "Stop all resources, including fence devices"),
        option(Scheduler, "stop-removed-resources", Kind::Boolean, "true",
            "Stop resources that were removed from the configuration")
            .deprecated().formerly("stop-orphan-resources"),
        option(Scheduler, "cancel-removed-actions", Kind::Boolean, "true",
            "Cancel recurring actions that were removed from the configuration")
            .deprecated().formerly("stop-orphan-actions"),
        option(Scheduler, "pe-error-series-max", Kind::Integer, "-1",
            "How many scheduler inputs with errors are saved; -1 means all"),
        option(Scheduler, "pe-warn-series-max", Kind::Integer, "5000",
            "How many scheduler inputs with warnings are saved; -1 means all"),
        option(Scheduler, "pe-input-series-max", Kind::Integer, "4000",
            "How many other scheduler inputs are saved; -1 means all"),
        option(Scheduler, "node-health-strategy", Kind::Select(HEALTH), "none",
            "How node attributes whose names begin with #health affect placement"),
        option(Scheduler, "node-health-base", Kind::Score, "0",
            "Initial health score of a node, with the strategy progressive"),
        option(Scheduler, "node-health-green", Kind::Score, "0",
            "Score of the value green in a health attribute"),
        option(Scheduler, "node-health-yellow", Kind::Score, "0",
            "Score of the value yellow in a health attribute"),
        option(Scheduler, "node-health-red", Kind::Score, "-INFINITY",
            "Score of the value red in a health attribute"),
        option(Scheduler, "placement-strategy", Kind::Select(PLACEMENTS), "default",
            "How utilization and node capacity affect placement"),
    ]
}

/// Meta-attributes of primitives.
#[rustfmt::skip]
pub fn primitive() -> Vec<Described> {
    const ROLES: &[&str] = &["Stopped", "Started", "Unpromoted", "Promoted"];
    const NEEDS: &[&str] = &["nothing", "quorum", "fencing", "unfencing"];
    const ACTIVE: &[&str] = &["block", "stop_only", "stop_start", "stop_unexpected"];
    let option = |name, kind, default, about| Described::new(Scheduler, name, kind, default, about);
    vec![
        option("priority", Kind::Score, "0",
            "When not all resources can run, those with a higher priority are placed first"),
        option("critical", Kind::Boolean, "true",
            "Default for influence in the colocations in which the resource is the dependent, including those \
             of its group. If false, the resource stops after too many failures instead of moving the others"),
        option("target-role", Kind::Select(ROLES), "Started",
            "The role that the cluster tries to bring the resource to"),
        option("is-managed", Kind::Boolean, "true",
            "The cluster may start and stop the resource"),
        option("maintenance", Kind::Boolean, "false",
            "Neither start, stop nor monitor the resource"),
        option("resource-stickiness", Kind::Score, "",
            "How much the resource prefers to stay where it is. By default 1 for instances of clones and with self-healing, otherwise 0"),
        option("requires", Kind::Select(NEEDS), "",
            "What must hold before the resource starts. By default quorum for fence devices and remote \
             connections; for others unfencing if a device provides it, else fencing if that is enabled, else quorum"),
        option("migration-threshold", Kind::Score, "INFINITY",
            "After how many failures the resource has to leave a node; 0 means never"),
        option("failure-timeout", Kind::Duration, "0",
            "Time after the last failure at which the fail count is reset; 0 means never"),
        option("multiple-active", Kind::Select(ACTIVE), "stop_start",
            "What to do when the resource is active on more nodes than it should be"),
        option("allow-migrate", Kind::Boolean, "",
            "Use live migration, if the agent supports it. By default true for ocf:pacemaker:remote, \
             otherwise false"),
        option("allow-unhealthy-nodes", Kind::Boolean, "false",
            "Ignore node health when the resource is placed"),
        option("container-attribute-target", Kind::Text, "",
            "Where a resource in a bundle stores node attributes such as its promotion score: host means the \
             container's host"),
        option("remote-node", Kind::Text, "",
            "Name of the guest node that the resource launches"),
        option("remote-addr", Kind::Text, "",
            "Address of the guest node. By default its name"),
        option("remote-port", Kind::Port, "3121",
            "Port of the remote daemon on the guest node"),
        option("remote-connect-timeout", Kind::Timeout, "60s",
            "Timeout for connecting to the guest node"),
        option("remote-allow-migrate", Kind::Boolean, "true",
            "Allow live migration of the connection to the guest node"),
    ]
}

/// Meta-attributes that only clones and bundles read.
#[rustfmt::skip]
pub fn clone() -> Vec<Described> {
    let option = |name, kind, default, about| Described::new(Scheduler, name, kind, default, about);
    vec![
        option("clone-max", Kind::NonNegative, "",
            "Number of instances. By default the number of nodes"),
        option("clone-node-max", Kind::NonNegative, "1",
            "How many instances a node may run. More than one needs globally-unique"),
        option("clone-min", Kind::NonNegative, "0",
            "How many instances must be able to run before resources ordered after the clone may start"),
        option("globally-unique", Kind::Boolean, "",
            "The instances differ, and the agent distinguishes them by number. By default true if \
             clone-node-max is more than 1"),
        option("interleave", Kind::Boolean, "false",
            "When ordered with another clone, an instance waits only for the instance on its own node"),
        option("notify", Kind::Boolean, "false",
            "Run the agent's notify action on all instances before and after each start, stop, promotion and \
             demotion"),
        option("promotable", Kind::Boolean, "false",
            "Instances start unpromoted, and those with the highest promotion scores are promoted"),
        option("promoted-max", Kind::NonNegative, "1",
            "How many instances may be promoted").formerly("master-max"),
        option("promoted-node-max", Kind::NonNegative, "1",
            "How many instances may be promoted on one node").formerly("master-node-max"),
    ]
}

/// Meta-attributes of groups. Clones read `ordered`, too.
#[rustfmt::skip]
pub fn group() -> Vec<Described> {
    let option = |name, kind, default, about| Described::new(Scheduler, name, kind, default, about);
    vec![
        option("ordered", Kind::Boolean, "",
            "Start members or instances one after the other. By default true for a group, false for a clone"),
        option("collocated", Kind::Boolean, "true",
            "Keep the members of a group on one node"),
    ]
}

/// Meta-attributes of primitives that `--list-options` leaves out, as Pacemaker's does.
#[rustfmt::skip]
pub fn other_meta() -> Vec<Described> {
    let option = |name, kind, default, about| Described::new(Scheduler, name, kind, default, about);
    vec![
        option("monitor-watch", Kind::BooleanOrPath, "true",
            "Run the recurring monitor as soon as the resource's process, unit, address or mount disappears. A path \
             names the pid file of the process to watch"),
        option("health-check", Kind::Text, "",
            "A port, tcp://HOST:PORT or http[s]://HOST:PORT/PATH that must answer, or command:LINE that must succeed, \
             after the start and at each recurring monitor"),
        option("health-check-startup", Kind::Timeout, "60s",
            "How long a start waits for the health check to pass. It is added to the start's timeout. The default grows after failed starts"),
        option("health-check-timeout", Kind::Timeout, "5s",
            "How long one health check may take, within the monitor's timeout. If it is not set, a later answer only makes the resource degraded"),
        option("provides", Kind::Select(&["unfencing"]), "",
            "For a fence device: it must unfence a node before resources are probed or started there"),
        option("description", Kind::Text, "",
            "A comment"),
        option("container", Kind::Text, "",
            "Id of the resource inside which this one runs. By default a failure restarts that resource").advanced(),
        option("external-ip", Kind::Text, "",
            "Address of the bundle replica, which the agent gets as pcmk_external_ip").generated(),
    ]
}

/// Settings of operations.
#[rustfmt::skip]
pub fn operation() -> Vec<Described> {
    const ON_FAIL: &[&str] =
        &["ignore", "block", "demote", "stop", "restart", "standby", "fence", "restart-container"];
    let option = |name, kind, default, about| Described::new(Scheduler, name, kind, default, about);
    vec![
        option("name", Kind::Text, "",
            "The agent's action, such as start, stop or monitor"),
        option("interval", Kind::Duration, "0",
            "How often the operation recurs; 0 means that it does not. A monitor with interval 0 is a probe"),
        option("timeout", Kind::Duration, "20s",
            "Time after which the agent is killed and the operation fails. A probe defaults to the timeout of \
             the most frequent monitor"),
        option("on-fail", Kind::Select(ON_FAIL), "",
            "The reaction to a failure. By default restart; for a stop, fence if fencing is enabled and \
             otherwise block"),
        option("failure-threshold", Kind::NonNegative, "",
            "A meta attribute of a recurring monitor: how many runs in a row must fail before the cluster reacts. \
             By default 1; with a health-check, 3 for errors and timeouts, and more after a relapse"),
        option("role", Kind::Text, "",
            "The role in which a recurring monitor runs: Started, Unpromoted, Promoted or Stopped. Without it, \
             the promoted role is not monitored"),
        option("enabled", Kind::Boolean, "true",
            "If false, the definition is ignored, which suspends a recurring operation"),
        option("start-delay", Kind::Duration, "0",
            "Delay before the operation first runs"),
        option("interval-origin", Kind::Text, "",
            "An ISO 8601 date and time to which the interval is aligned, unless start-delay is set"),
        option("record-pending", Kind::Boolean, "true",
            "Record the operation in the CIB while it runs, so that the status shows it"),
        option("description", Kind::Text, "",
            "A comment"),
    ]
}

/// Parameters that all fence devices have.
#[rustfmt::skip]
pub fn fencing() -> Vec<Described> {
    const CHECKS: &[&str] = &["dynamic-list", "static-list", "status", "none"];
    let option = |name, kind, default, about| Described::new(Fencer, name, kind, default, about);
    let mut all = vec![
        option("pcmk_host_argument", Kind::Text, "",
            "The agent's parameter that gets the node to fence, or none. By default plug or port, if the \
             agent has one").advanced(),
        option("pcmk_host_map", Kind::Text, "",
            "What the device calls the nodes, as node1:1;node2:2,3"),
        option("pcmk_host_list", Kind::Text, "",
            "Nodes that the device can fence"),
        option("pcmk_host_check", Kind::Select(CHECKS), "",
            "How to find out which nodes the device can fence. The default depends on the other parameters"),
        option("pcmk_delay_max", Kind::Duration, "0s",
            "Longest random time to wait before fencing"),
        option("pcmk_delay_base", Kind::Text, "0s",
            "Time to wait before fencing, for all nodes or as node1:5s;node2:0s"),
        option("pcmk_action_limit", Kind::Integer, "1",
            "How many actions the device can do at once; -1 means any number"),
    ];
    for action in ["reboot", "off", "on", "list", "monitor", "status"] {
        let described = |what: &str, kind, default: &str, about: String| Described {
            name: Cow::Owned(format!("pcmk_{action}_{what}")),
            default: Some(Cow::Owned(default.to_owned())),
            about: Cow::Owned(about),
            ..option("", kind, "", "").advanced()
        };
        all.extend([
            described("action", Kind::Text, action, format!("The agent's action to run for {action}")),
            described("timeout", Kind::Timeout, "60s", format!("Timeout for {action}")),
            described("retries", Kind::Integer, "2", format!("How often {action} is attempted within its timeout")),
        ]);
    }
    all
}
