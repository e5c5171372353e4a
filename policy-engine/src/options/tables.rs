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
            "Version of the program on the designated controller").generated(),
        option(Controller, "cluster-infrastructure", Kind::Text, "",
            "What carries the cluster's messages").generated(),
        option(Controller, "cluster-name", Kind::Text, "",
            "A name for the cluster. Rules can refer to it as the node attribute #cluster-name"),
        option(Controller, "dc-deadtime", Kind::Duration, "20s",
            "How long a node that starts waits for others before it elects a controller"),
        option(Controller, "cluster-recheck-interval", Kind::Duration, "15min",
            "Longest time between two looks at the cluster. It matters for rules that depend on time"),
        option(Controller, "election-timeout", Kind::Duration, "2min",
            "How long an election of the designated controller may take").advanced(),
        option(Controller, "shutdown-escalation", Kind::Duration, "20min",
            "How long a node may take to stop its resources before it ends without").advanced(),
        option(Controller, "join-integration-timeout", Kind::Duration, "3min",
            "How long nodes may take to ask for membership").advanced(),
        option(Controller, "join-finalization-timeout", Kind::Duration, "30min",
            "How long nodes may take to confirm their membership").advanced(),
        option(Controller, "transition-delay", Kind::Duration, "0s",
            "How long to wait for further events before planning").advanced(),
        option(Scheduler, "no-quorum-policy", Kind::Select(POLICIES), "stop",
            "What a partition without quorum does with its resources"),
        option(Scheduler, "shutdown-lock", Kind::Boolean, "false",
            "Keep resources for a node that is shut down in order, instead of starting them elsewhere"),
        option(Scheduler, "shutdown-lock-limit", Kind::Duration, "0",
            "How long shutdown-lock keeps resources; 0 means for ever"),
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
            "Look for resources that already run on a node that joins").deprecated(),
        option(Scheduler, "fence-remote-without-quorum", Kind::Boolean, "false",
            "Let a partition without quorum fence Pacemaker Remote nodes").advanced(),
        option(Scheduler, "fencing-enabled", Kind::Boolean, "true",
            "Fence nodes that fail. Without it, data that nodes share can be damaged")
            .advanced().formerly("stonith-enabled"),
        option(Scheduler, "fencing-action", Kind::Select(&["reboot", "off"]), "reboot",
            "What is done to a node that is fenced").formerly("stonith-action"),
        option(Controller, "fencing-reaction", Kind::Select(&["stop", "panic"]), "stop",
            "What a node does when it hears that it was fenced").formerly("fence-reaction"),
        option(Scheduler, "fencing-timeout", Kind::Duration, "60s",
            "How long fencing may take").formerly("stonith-timeout"),
        option(Scheduler, "have-watchdog", Kind::Boolean, "false",
            "Nodes have watchdogs with which they can fence themselves").generated(),
        option(Controller, "fencing-watchdog-timeout", Kind::Timeout, "0",
            "After this time a lost node counts as fenced by its watchdog. 0 means that watchdogs do not \
             count, a negative value twice the time for which the watchdog is set")
            .formerly("stonith-watchdog-timeout"),
        option(Controller, "fencing-max-attempts", Kind::Score, "10",
            "How often fencing of a node may fail before it is not tried at once again")
            .formerly("stonith-max-attempts"),
        option(Scheduler, "concurrent-fencing", Kind::Boolean, "true",
            "Fence several nodes at the same time").deprecated(),
        option(Scheduler, "startup-fencing", Kind::Boolean, "true",
            "Fence nodes that have not been seen since the cluster started").advanced(),
        option(Scheduler, "priority-fencing-delay", Kind::Duration, "0",
            "How long to wait before fencing the node with the most important resources. It lets that node \
             win when two halves of a cluster fence each other"),
        option(Scheduler, "node-pending-timeout", Kind::Duration, "0",
            "How long a node may take to join before it is fenced; 0 means for ever"),
        option(Scheduler, "cluster-delay", Kind::Duration, "60s",
            "What is added to the time that an action may take, for its way through the cluster"),
        option(Controller, "load-threshold", Kind::Percentage, "80%",
            "Load of a processor above which a node is given fewer actions at once"),
        option(Controller, "node-action-limit", Kind::Integer, "0",
            "How many actions a node may run at once; 0 means twice its processors"),
        option(Scheduler, "batch-limit", Kind::Integer, "0",
            "How many actions the cluster may run at once; 0 means that the load decides"),
        option(Scheduler, "migration-limit", Kind::Integer, "-1",
            "How many live migrations a node may take part in at once; -1 means any number"),
        option(Cib, "cluster-ipc-limit", Kind::NonNegative, "",
            "Understood for older configurations; it has no effect").deprecated(),
        option(Scheduler, "stop-all-resources", Kind::Boolean, "false",
            "Stop all resources, fence devices too"),
        option(Scheduler, "stop-removed-resources", Kind::Boolean, "true",
            "Stop resources that were removed from the configuration")
            .deprecated().formerly("stop-orphan-resources"),
        option(Scheduler, "cancel-removed-actions", Kind::Boolean, "true",
            "Cancel recurring actions that were removed from the configuration")
            .deprecated().formerly("stop-orphan-actions"),
        option(Scheduler, "pe-error-series-max", Kind::Integer, "-1",
            "How many inputs of plans with errors are kept; -1 means all"),
        option(Scheduler, "pe-warn-series-max", Kind::Integer, "5000",
            "How many inputs of plans with warnings are kept; -1 means all"),
        option(Scheduler, "pe-input-series-max", Kind::Integer, "4000",
            "How many inputs of other plans are kept; -1 means all"),
        option(Scheduler, "node-health-strategy", Kind::Select(HEALTH), "none",
            "What node attributes whose names begin with #health mean for resources"),
        option(Scheduler, "node-health-base", Kind::Score, "0",
            "Health with which a node begins. It counts with the strategy progressive"),
        option(Scheduler, "node-health-green", Kind::Score, "0",
            "Score of the word green in a health attribute"),
        option(Scheduler, "node-health-yellow", Kind::Score, "0",
            "Score of the word yellow in a health attribute"),
        option(Scheduler, "node-health-red", Kind::Score, "-INFINITY",
            "Score of the word red in a health attribute"),
        option(Scheduler, "placement-strategy", Kind::Select(PLACEMENTS), "default",
            "How the capacity of nodes counts when resources are placed"),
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
            "When not all resources can run, those with higher priority do"),
        option("critical", Kind::Boolean, "true",
            "Default for the influence of colocations in which the resource is the dependent, and of groups it \
             is in. Without influence it does not move the others when it fails"),
        option("target-role", Kind::Select(ROLES), "Started",
            "The role that the cluster tries to bring the resource to"),
        option("is-managed", Kind::Boolean, "true",
            "The cluster may start and stop the resource"),
        option("maintenance", Kind::Boolean, "false",
            "Neither start, stop nor monitor the resource"),
        option("resource-stickiness", Kind::Score, "",
            "How much the resource prefers to stay where it is. By default 1 for instances of clones, otherwise 0"),
        option("requires", Kind::Select(NEEDS), "",
            "What must hold before the resource is started. The default depends on fencing and on the kind of \
             resource"),
        option("migration-threshold", Kind::Score, "INFINITY",
            "After how many failures the resource has to leave a node; 0 means never"),
        option("failure-timeout", Kind::Duration, "0",
            "After what time a failure is forgotten; 0 means never"),
        option("multiple-active", Kind::Select(ACTIVE), "stop_start",
            "What to do when the resource runs on more nodes than it should"),
        option("allow-migrate", Kind::Boolean, "",
            "Move the resource while it runs, if its agent can. By default true for ocf:pacemaker:remote, \
             otherwise false"),
        option("allow-unhealthy-nodes", Kind::Boolean, "false",
            "The resource may run on nodes whose health forbids it to others"),
        option("container-attribute-target", Kind::Text, "",
            "Where the promotion score of a resource in a bundle is kept: host means the container's host"),
        option("remote-node", Kind::Text, "",
            "Name of the guest node that the resource launches"),
        option("remote-addr", Kind::Text, "",
            "Address of the guest node. By default its name"),
        option("remote-port", Kind::Port, "3121",
            "Port on which the guest node answers"),
        option("remote-connect-timeout", Kind::Timeout, "60s",
            "How long connecting to the guest node may take"),
        option("remote-allow-migrate", Kind::Boolean, "true",
            "The connection to the guest node may move while it is open"),
    ]
}

/// Parameters that all fence devices have.
#[rustfmt::skip]
pub fn fencing() -> Vec<Described> {
    const CHECKS: &[&str] = &["dynamic-list", "static-list", "status", "none"];
    let option = |name, kind, default, about| Described::new(Fencer, name, kind, default, about);
    let mut all = vec![
        option("pcmk_host_argument", Kind::Text, "",
            "Name of the agent's parameter for the node to fence; none means that it has none").advanced(),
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
            described("action", Kind::Text, action, format!("The agent's action that does what {action} means")),
            described("timeout", Kind::Timeout, "60s", format!("How long {action} may take")),
            described("retries", Kind::Integer, "2", format!("How often {action} is tried within its time")),
        ]);
    }
    all
}
