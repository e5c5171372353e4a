//! The names of known settings, as types: a misspelt one does not compile.

/// The name of a setting. A program may implement it for its own attributes.
pub trait Key: Copy {
    /// The name in the CIB.
    fn name(self) -> &'static str;
}

macro_rules! keys {
    ($(#[$doc:meta])* $kind:ident { $($variant:ident = $name:literal,)* }) => {
        $(#[$doc])*
        #[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
        #[non_exhaustive]
        pub enum $kind {
            $(#[doc = concat!("`", $name, "`")] $variant,)*
        }

        impl $kind {
            /// The name in the CIB.
            pub const fn name(self) -> &'static str {
                match self {
                    $($kind::$variant => $name,)*
                }
            }
        }

        impl Key for $kind {
            fn name(self) -> &'static str {
                $kind::name(self)
            }
        }
    };
}

keys! {
    /// A cluster option, by its current name.
    ClusterOption {
        BatchLimit = "batch-limit",
        CancelRemovedActions = "cancel-removed-actions",
        ClusterDelay = "cluster-delay",
        ClusterName = "cluster-name",
        ClusterRecheckInterval = "cluster-recheck-interval",
        ConcurrentFencing = "concurrent-fencing",
        DcDeadtime = "dc-deadtime",
        DcVersion = "dc-version",
        ElectionTimeout = "election-timeout",
        EnableAcl = "enable-acl",
        EnableStartupProbes = "enable-startup-probes",
        FenceRaceDelay = "understudy-fence-race-delay",
        FenceRemoteWithoutQuorum = "fence-remote-without-quorum",
        FencingAction = "fencing-action",
        FencingEnabled = "fencing-enabled",
        FencingMaxAttempts = "fencing-max-attempts",
        FencingReaction = "fencing-reaction",
        FencingTimeout = "fencing-timeout",
        FencingWatchdogTimeout = "fencing-watchdog-timeout",
        HaveWatchdog = "have-watchdog",
        JoinFinalizationTimeout = "join-finalization-timeout",
        JoinIntegrationTimeout = "join-integration-timeout",
        LoadThreshold = "load-threshold",
        MaintenanceMode = "maintenance-mode",
        MigrationLimit = "migration-limit",
        NoQuorumPolicy = "no-quorum-policy",
        NodeActionLimit = "node-action-limit",
        NodeHealthBase = "node-health-base",
        NodeHealthGreen = "node-health-green",
        NodeHealthRed = "node-health-red",
        NodeHealthStrategy = "node-health-strategy",
        NodeHealthYellow = "node-health-yellow",
        NodePendingTimeout = "node-pending-timeout",
        PeErrorSeriesMax = "pe-error-series-max",
        PeInputSeriesMax = "pe-input-series-max",
        PeWarnSeriesMax = "pe-warn-series-max",
        PlacementStrategy = "placement-strategy",
        PriorityFencingDelay = "priority-fencing-delay",
        SelfHealing = "understudy-self-healing",
        ShutdownEscalation = "shutdown-escalation",
        ShutdownLock = "shutdown-lock",
        ShutdownLockLimit = "shutdown-lock-limit",
        StartFailureIsFatal = "start-failure-is-fatal",
        StartupFencing = "startup-fencing",
        StopAllResources = "stop-all-resources",
        StopRemovedResources = "stop-removed-resources",
        SymmetricCluster = "symmetric-cluster",
        TransitionDelay = "transition-delay",
    }
}

keys! {
    /// A meta attribute of a resource or an operation.
    MetaAttribute {
        AllowMigrate = "allow-migrate",
        AllowUnhealthyNodes = "allow-unhealthy-nodes",
        CloneMax = "clone-max",
        CloneMin = "clone-min",
        CloneNodeMax = "clone-node-max",
        Collocated = "collocated",
        Container = "container",
        ContainerAttributeTarget = "container-attribute-target",
        Critical = "critical",
        ExternalIp = "external-ip",
        FailureThreshold = "failure-threshold",
        FailureTimeout = "failure-timeout",
        GloballyUnique = "globally-unique",
        HealthCheck = "health-check",
        HealthCheckStartup = "health-check-startup",
        HealthCheckTimeout = "health-check-timeout",
        Interleave = "interleave",
        InternalRsc = "internal_rsc",
        IntervalOrigin = "interval-origin",
        IsManaged = "is-managed",
        Maintenance = "maintenance",
        MasterMax = "master-max",
        MasterNodeMax = "master-node-max",
        MigrationThreshold = "migration-threshold",
        MonitorWatch = "monitor-watch",
        MultipleActive = "multiple-active",
        Notify = "notify",
        OnFail = "on-fail",
        Ordered = "ordered",
        Priority = "priority",
        Promotable = "promotable",
        PromotedMax = "promoted-max",
        PromotedNodeMax = "promoted-node-max",
        Provides = "provides",
        RecordPending = "record-pending",
        RemoteNode = "remote-node",
        Requires = "requires",
        ResourceStickiness = "resource-stickiness",
        StartDelay = "start-delay",
        TargetRole = "target-role",
        Timeout = "timeout",
    }
}

keys! {
    /// A node attribute that the cluster itself reads.
    NodeAttribute {
        Maintenance = "maintenance",
        Standby = "standby",
    }
}
