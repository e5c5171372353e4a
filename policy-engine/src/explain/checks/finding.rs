//! The catalogue of all findings, and the findings of `lint`.

use crate::model::nearest::{did_you_mean, nearest};
use serde::{Serialize, Serializer};
use std::fmt::{self, Display, Formatter};
use std::str::FromStr;

/// A lint finding: a probable mistake in the configuration.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Finding {
    /// The code of the check that produced the finding.
    pub code: Code,
    /// The severity of the finding.
    pub severity: Severity,
    /// The id of a resource or constraint, or the name of a node or cluster option. Together with the
    /// code it identifies the finding across edits.
    pub subject: String,
    /// The XML id of the element at fault, if there is a single one.
    pub element: Option<String>,
    /// A description of the problem, which names the subject.
    pub message: String,
    /// What to do about it, in one sentence.
    pub remedy: &'static str,
    /// How it affects the health of a running cluster.
    #[serde(skip)]
    pub urgency: Urgency,
    /// The scheduler's messages about the same mistake.
    #[serde(skip)]
    pub(super) replaces: Vec<String>,
}

/// The severity of a lint finding.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum Severity {
    /// The configuration works, but could be improved.
    Note,
    /// The configuration is probably a mistake, but may be intended.
    Warning,
    /// The configuration cannot work as written.
    Error,
}

/// The severity of a finding in `status`, where a warning alerts someone and so must be more than a matter of style.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Urgency {
    /// The cluster is healthy.
    Note,
    /// Redundancy or protection is reduced.
    Warning,
    /// The health cannot be determined.
    Unknown,
    /// A service is down, or cannot be recovered.
    Critical,
}

macro_rules! codes {
    ($(#[doc = $doc:literal] $variant:ident = $name:literal, $severity:ident, $urgency:ident, $remedy:literal;)*) => {
        /// Identifies the check that produced a finding: one of `lint`, or one of a running cluster's health. Code names
        /// are stable across releases.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
        #[non_exhaustive]
        pub enum Code {
            $(#[doc = $doc] $variant,)*
        }

        impl Code {
            /// All codes.
            pub const ALL: &[Code] = &[$(Code::$variant,)*];

            /// The name, such as `unknown-option`.
            pub fn as_str(self) -> &'static str {
                match self {
                    $(Code::$variant => $name,)*
                }
            }

            /// What to do about such a finding, in one sentence.
            pub fn remedy(self) -> &'static str {
                match self {
                    $(Code::$variant => $remedy,)*
                }
            }

            /// The usual severities, and the meaning.
            pub fn entry(self) -> (Severity, Urgency, &'static str) {
                match self {
                    $(Code::$variant => (Severity::$severity, Urgency::$urgency, $doc.trim_start()),)*
                }
            }
        }
    };
}

codes! {
    /// A cluster option is not recognised.
    UnknownOption = "unknown-option", Warning, Note,
        "Correct the name, or remove the option.";
    /// A meta-attribute is not recognised.
    UnknownMetaAttribute = "unknown-meta-attribute", Warning, Note,
        "Correct the name, or remove the meta attribute.";
    /// An agent is not installed on this host, so its resource is not checked.
    UnknownAgent = "unknown-agent", Warning, Note,
        "Check the agent's name, and run the check on a host that has the agent.";
    /// A parameter that the agent does not have.
    UnknownParameter = "unknown-parameter", Warning, Note,
        "Use a parameter that `understudy agent describe` lists for the agent.";
    /// An operation that the agent does not have.
    UnknownOperation = "unknown-operation", Warning, Note,
        "Use an action that `understudy agent describe` lists for the agent.";
    /// A location constraint names a node that does not exist.
    UnknownNode = "unknown-node", Warning, Note,
        "Correct the node's name, or remove the reference to it.";
    /// A constraint reads a node attribute whose name looks misspelt.
    UnknownAttribute = "unknown-attribute", Warning, Note,
        "Correct the attribute's name, or set it on the nodes.";
    /// An option, a meta-attribute or an IP address has an invalid value.
    InvalidValue = "invalid-value", Error, Warning,
        "Write the value in the expected form.";
    /// A parameter that the agent requires is not set.
    MissingParameter = "missing-parameter", Error, Warning,
        "Set the parameter.";
    /// Two resources have the same values for all parameters that must be unique, or a local file system is cloned.
    DuplicateResource = "duplicate-resource", Warning, Warning,
        "Give each resource its own value, or remove one of them.";
    /// A name is set twice in one block, to different values; or a builder call replaces an earlier value.
    DuplicateSetting = "duplicate-setting", Warning, Note,
        "Keep only the intended value.";
    /// A valid setting has no effect in the place where it is set.
    IneffectiveSetting = "ineffective-setting", Warning, Note,
        "Remove the setting, or configure what it depends on.";
    /// An option or meta-attribute is set under a deprecated name.
    FormerName = "former-name", Note, Note,
        "Use the new name once all nodes support it.";
    /// An operation's timeout is shorter than its agent advises.
    ShortTimeout = "short-timeout", Note, Note,
        "Raise the timeout to the advised value.";
    /// Two recurring operations have the same name and interval, so that only one can run.
    DuplicateOperation = "duplicate-operation", Error, Warning,
        "Give each of the operations its own interval.";
    /// A fencing level names a resource that is not a fence device, or has an invalid index.
    InvalidFencingLevel = "invalid-fencing-level", Error, Warning,
        "List only fence devices, and use an index from 1 to 9.";
    /// A resource, or its promoted role, has no recurring monitor.
    NoMonitor = "no-monitor", Warning, Warning,
        "Add a recurring monitor for each role.";
    /// A constraint from a manual move or ban is still there; for `status`, a note once it has expired.
    LeftoverConstraint = "leftover-constraint", Warning, Warning,
        "Remove the constraint with `understudy resource clear`.";
    /// A location constraint's rule matches no node, or has expired.
    IneffectiveConstraint = "ineffective-constraint", Warning, Note,
        "Correct the rule, or remove the constraint.";
    /// Two colocations contradict each other.
    Contradiction = "contradiction", Error, Warning,
        "Remove one of the colocations.";
    /// Orderings form a cycle.
    DependencyCycle = "dependency-cycle", Error, Warning,
        "Remove or reverse one of the orderings.";
    /// Two resources have an ordering constraint but no colocation, so they may run on different nodes.
    OrderWithoutColocation = "order-without-colocation", Warning, Note,
        "Colocate the resource with the instance that it needs on its node. For a dependency over the network, use `waits-for` or symmetrical=false.";
    /// A constraint or setting requires the promotion of a resource that is not promotable.
    NotPromotable = "not-promotable", Warning, Warning,
        "Name an action or role that the resource has, or use a promotable clone of an agent that can promote.";
    /// A resource can run on no node, even if all are up.
    NoNode = "no-node", Error, Warning,
        "Relax the constraints, or add capacity, until a node qualifies.";
    /// Fencing is disabled; for `status`, a note in a cluster of one node.
    FencingDisabled = "fencing-disabled", Warning, Warning,
        "Configure a fence device, then enable fencing.";
    /// Quorum is ignored in a cluster of more than two nodes.
    QuorumIgnored = "quorum-ignored", Warning, Warning,
        "Set no-quorum-policy to stop, demote or freeze.";
    /// No other node can fence a node.
    UnfenceableNode = "unfenceable-node", Error, Critical,
        "Add, enable or correct a fence device for the node.";
    /// An error or warning of the scheduler.
    Scheduler = "scheduler", Warning, Note,
        "Correct the element that the message names.";
    /// Fencing a node would switch a management board or plug that another node has too.
    WrongFenceTarget = "wrong-fence-target", Error, Critical,
        "Give each node the address of its own management board, or its own plug.";
    /// In a network split, two nodes fence each other at the same time.
    FenceRace = "fence-race", Warning, Warning,
        "Set pcmk_delay_base on the fence device of the node that should survive, or add a quorum device.";
    /// Fencing is enabled, with neither a device nor a watchdog.
    NoFencing = "no-fencing", Error, Critical,
        "Add a fence device, or run `understudy watchdog on`.";
    /// A resource follows any instance of a promotable clone, not the promoted one.
    AnyInstance = "any-instance", Warning, Warning,
        "Colocate it with the promoted role, and order its start after the promote action.";
    /// A promotable agent handles notifications, but its clone sends none.
    NoNotify = "no-notify", Warning, Warning,
        "Set the meta attribute notify=true on the clone.";
    /// An integer, such as a utilization, has a unit or a fraction.
    MisreadNumber = "misread-number", Warning, Warning,
        "Write a whole number, in the same unit everywhere.";
    /// A calendar field has a name, a list, a clock time, a reversed range or a number out of range; or a period ends before it starts.
    InvalidCalendar = "invalid-calendar", Error, Warning,
        "Write one number or one ascending range, and combine several tests with `or`.";
    /// A parameter does not have the type that its agent declares.
    ParameterType = "parameter-type", Warning, Note,
        "Use a value that `understudy agent describe` describes for the agent.";
    /// A parameter contains a variable such as `${NAME}`, which the cluster does not expand.
    UnexpandedVariable = "unexpanded-variable", Warning, Warning,
        "Write the value itself, or `{ env = 'NAME' }` in a policy file.";
    /// A floating address is a node's own address in the running cluster.
    RingAddress = "ring-address", Error, Warning,
        "Choose an address that no host has.";
    /// A policy's `cluster-name` is not that of the cluster that it is planned for.
    OtherCluster = "other-cluster", Error, Warning,
        "Use the policy file of this cluster, or correct its cluster-name.";

    // Run-time findings, causes before effects.

    /// The node, its resource manager or the arbiter is not running; a note on a host that runs only an arbiter.
    NotRunning = "not-running", Error, Critical,
        "Start the node.";
    /// A daemon did not answer, or a file could not be read.
    CheckFailed = "check-failed", Warning, Unknown,
        "Run the check as root on a cluster node, and read the log.";
    /// The nodes are agreeing on a new membership.
    MembershipForming = "membership-forming", Warning, Unknown,
        "Check the network if this lasts.";
    /// This partition has no quorum.
    NoQuorum = "no-quorum", Error, Critical,
        "Start or reconnect the absent nodes.";
    /// No DC is known, so nodes and resources are not assessed.
    NoDc = "no-dc", Warning, Unknown,
        "Read the log if this lasts.";
    /// A node is lost and not yet fenced.
    NodeUnclean = "node-unclean", Error, Critical,
        "If fencing fails, power the node off and then confirm that to the fencer.";
    /// A node is offline.
    NodeOffline = "node-offline", Warning, Warning,
        "Start the cluster on that node.";
    /// A node has not finished joining.
    NodePending = "node-pending", Warning, Warning,
        "Read its log if this lasts.";
    /// The quorum device does not vote for this partition.
    QuorumDevice = "quorum-device", Warning, Warning,
        "Check the arbiter and the connection to it.";
    /// The next failure loses quorum; a note if a complete cluster relies on its tie-breaker.
    QuorumAtRisk = "quorum-at-risk", Warning, Warning,
        "Bring the absent votes back, or add a quorum device.";
    /// A link to a member is down.
    LinkDown = "link-down", Warning, Warning,
        "Repair the network of that link.";
    /// The last attempt to fence a node failed.
    FencingFailed = "fencing-failed", Warning, Warning,
        "Repair the device, then clean up the fencing history.";
    /// Watchdog fencing is on, and a node's watchdog is not armed; a warning if a fence device remains, only the DC lacks one, or absent nodes could form a second quorum.
    Watchdog = "watchdog", Error, Critical,
        "Run `understudy check` on that node.";
    /// A fence device is stopped or disabled.
    FenceDevice = "fence-device", Warning, Warning,
        "Repair or enable the device.";
    /// The last drill found a fault.
    DrillAlarm = "drill-alarm", Warning, Warning,
        "Fix the fault, then run the drill again.";
    /// A roll is in progress, or has stopped.
    RollUnfinished = "roll-unfinished", Warning, Warning,
        "Wait for the roll, or resume or abort it.";
    /// The cluster or a node is in maintenance mode.
    Maintenance = "maintenance", Warning, Warning,
        "End maintenance when the work is done.";
    /// A node is in standby.
    NodeStandby = "node-standby", Warning, Warning,
        "End standby when the work is done.";
    /// A health attribute keeps resources off a node.
    NodeUnhealthy = "node-unhealthy", Warning, Warning,
        "Fix the fault that the attribute reports.";
    /// All resources are disabled.
    StopAllResources = "stop-all-resources", Warning, Warning,
        "Set stop-all-resources to false.";
    /// A resource needs an administrator.
    ResourceBlocked = "resource-blocked", Error, Critical,
        "Make sure that it is stopped, then clean it up.";
    /// A resource is active on several nodes.
    ResourceMultipleActive = "resource-multiple-active", Error, Critical,
        "Stop the extra copies, and find out what started them.";
    /// A resource is not recovered yet; a warning if another instance runs.
    ResourceFailed = "resource-failed", Error, Critical,
        "Fix the cause, then clean the resource up.";
    /// A resource runs nowhere; a warning while it starts, or if it is unmanaged.
    ResourceStopped = "resource-stopped", Error, Critical,
        "Remove the cause that the finding names.";
    /// A promotable clone has no promoted instance.
    ResourceNotPromoted = "resource-not-promoted", Error, Critical,
        "Remove the cause that the finding names.";
    /// Some instances are stopped; a note for an anonymous clone.
    ResourceDegraded = "resource-degraded", Warning, Warning,
        "Remove the cause that the finding names.";
    /// Failures or a fail count are still recorded.
    OperationFailed = "operation-failed", Warning, Warning,
        "Fix the cause, then clean the resource up.";
    /// The cluster does not recover a resource.
    ResourceUnmanaged = "resource-unmanaged", Warning, Warning,
        "Manage the resource again when the work is done.";
    /// The scheduler reports errors for the current CIB, apart from suppressed findings.
    ConfigurationError = "configuration-error", Warning, Warning,
        "Correct what `crm_verify --live-check --verbose` lists.";
    /// The binary on disk is not the running one, or a change in `corosync.conf` needs a restart.
    RestartDue = "restart-due", Warning, Warning,
        "Restart the nodes, one at a time.";
    /// A change in `corosync.conf` is not in effect.
    ReloadDue = "reload-due", Warning, Warning,
        "Reload the file.";
    /// A resource's `target-role` is `Stopped`.
    ResourceDisabled = "resource-disabled", Note, Note,
        "Set target-role to Started if it should run.";
    /// Actions are pending; a warning if an action of a running resource is refused.
    Transition = "transition", Note, Note,
        "Wait for the actions to complete.";
    /// An `apply` or `rollback` has stopped resources and has not committed its change yet, or its change is on trial.
    ApplyUnfinished = "apply-unfinished", Warning, Warning,
        "Wait for it; if it was interrupted, run it again or undo it with `rollback --unfinished`.";
    /// A node lacks an agent or unit that a plan introduces; a warning unless the resource would start there.
    MissingAgent = "missing-agent", Error, Warning,
        "Correct the name, install it on that node, or ban the resource from the node.";
    /// The cluster's version of Pacemaker ignores a setting; an error if it rejects it.
    UnsupportedSetting = "unsupported-setting", Warning, Note,
        "Use the spelling of that version, or remove the setting.";
    /// The token took more than half of its timeout in the last 24 hours; a note if seldom and by little.
    LateToken = "late-token", Warning, Warning,
        "Remove the cause of the delays, or raise the token timeout.";
    /// A node is fenced only by a device that loses power with it.
    PowerLoss = "power-loss", Warning, Note,
        "Add a power switch as a second fencing level, or use the watchdog, which needs three nodes or two and an arbiter: `understudy watchdog on`, and `watchdog-fencing = true` in a policy's `assume` table.";
    /// DLM cannot ask the cluster about fencing, so its locks stay frozen after a node failure.
    DlmCannotFence = "dlm-cannot-fence", Error, Critical,
        "Install the library that the finding names.";
    /// The network link of a floating address is down on a node; critical if the address is there.
    AddressLinkDown = "address-link-down", Warning, Warning,
        "Repair the link.";
    /// A resource runs, but its agent or its health check reports a problem.
    AgentDegraded = "agent-degraded", Warning, Warning,
        "Remove the cause that the finding names.";
    /// No replica could be promoted if the primary failed.
    NoPromotableReplica = "no-promotable-replica", Warning, Warning,
        "Start a replica, or let it catch up.";
    /// The last delivery of an alert failed.
    AlertFailed = "alert-failed", Warning, Warning,
        "Correct the alert's path or recipient, then test it.";
    /// Self-healing has been turned neither on nor off, so failed resources wait for a cleanup.
    NoSelfHealing = "no-self-healing", Note, Note,
        "Turn self-healing on or off.";
    /// A resource runs, but its agent reports that it does not serve its clients.
    AgentOutage = "agent-outage", Error, Critical,
        "Remove the cause that the finding names.";
    /// An instance has started, but its agent reports that it is not ready.
    AgentWaiting = "agent-waiting", Note, Note,
        "Wait, or remove the cause that the finding names.";
    /// An agent has outlived SIGKILL, so it waits in the kernel, usually for storage.
    AgentStuck = "agent-stuck", Error, Critical,
        "Repair the storage that the agent uses, or fence its node.";
    /// A node cannot write the configuration to its disk, so it refuses changes.
    DiskFailing = "disk-failing", Warning, Warning,
        "Repair or free the file system of `/var/lib/pacemaker` on that node.";

    // Results of forecasts, which only a suppression names.

    /// A failure leaves a service down. Suppress it for a resource whose loss you accept.
    ServiceDown = "service-down", Warning, Note,
        "Let another node run the resource.";
    /// An expectation of the policy that the web UI shows does not hold.
    BrokenExpectation = "broken-expectation", Error, Warning,
        "Change the policy, or the expectation.";
    /// A forecast depends on a fact that its input lacks. Suppress it if you know that the fact is true.
    Unconfirmed = "unconfirmed", Note, Note,
        "Supply the fact as the forecast describes.";

    /// A node does not start at boot, so it stays out of the cluster after a reboot or fencing.
    NotEnabled = "not-enabled", Note, Note,
        "Enable its unit, unless you start nodes by hand.";
}

impl Code {
    /// [`Code::remedy`] for a user who has only Pacemaker's tools and `understudy-policy`.
    pub fn remedy_without_daemon(self) -> &'static str {
        match self {
            Code::UnknownParameter => {
                "Use a parameter that `crm_resource --show-metadata` lists for the agent."
            }
            Code::UnknownOperation => {
                "Use an action that `crm_resource --show-metadata` lists for the agent."
            }
            Code::LeftoverConstraint => "Remove the constraint with `crm_resource --clear`.",
            Code::NoFencing => "Add a fence device, or set up sbd.",
            Code::ParameterType => {
                "Use a value that `crm_resource --show-metadata` describes for the agent."
            }
            Code::ApplyUnfinished => "Wait for it; if it was interrupted, run it again.",
            Code::PowerLoss => {
                "Run `understudy watchdog on`, or add a power switch as a second fencing level."
            }
            _ => self.remedy(),
        }
    }

    /// Whether the finding is about the state of a cluster. `lint` reports only the others.
    pub fn is_run_time(self) -> bool {
        (Code::NotRunning as u8..=Code::ApplyUnfinished as u8).contains(&(self as u8))
            || matches!(self, Code::LateToken | Code::NotEnabled)
            || (Code::DlmCannotFence as u8..=Code::DiskFailing as u8).contains(&(self as u8))
    }
}

/// Error for text that is not the name of a lint [`Code`].
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("there is no finding code {name}{}", did_you_mean(*nearest))]
pub struct UnknownCode {
    name: String,
    nearest: Option<&'static str>,
}

impl FromStr for Code {
    type Err = UnknownCode;

    fn from_str(name: &str) -> Result<Code, UnknownCode> {
        Code::ALL.iter().copied().find(|code| code.as_str() == name).ok_or_else(|| UnknownCode {
            name: name.to_owned(),
            nearest: nearest(name, Code::ALL.iter().map(|code| code.as_str())),
        })
    }
}

impl Serialize for Code {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(self.as_str())
    }
}

impl Finding {
    /// A finding with the severity and remedy of its code.
    pub fn new(code: Code, subject: &str, message: String) -> Finding {
        let ((severity, urgency, _), subject) = (code.entry(), subject.to_owned());
        Finding {
            code,
            severity,
            subject,
            element: None,
            message,
            remedy: code.remedy(),
            urgency,
            replaces: Vec::new(),
        }
    }

    /// The finding that fencing is enabled without a device.
    pub fn no_fencing() -> Finding {
        let text = "fencing is enabled without a device, so resources do not start and lost nodes are not recovered";
        Finding::new(Code::NoFencing, "fencing", text.to_owned())
    }

    /// Whether this finding stands for a message of the scheduler.
    pub fn explains(&self, message: &str) -> bool {
        self.message == message
            || self.replaces.iter().any(|replaced| replaced == message)
            || self.code == Code::NoFencing && message == crate::model::notes::NO_FENCE_DEVICE
    }

    /// For a subject that is the element at fault.
    pub(super) fn on(code: Code, id: &str, message: String) -> Finding {
        Finding::new(code, id, message).at(Some(id))
    }

    pub(super) fn at(self, element: Option<&str>) -> Finding {
        Finding { element: element.map(str::to_owned), ..self }
    }

    /// An unknown name may be someone's own, but one that is close to a known name is an error.
    pub(super) fn suggesting(mut self, nearest: Option<&str>) -> Finding {
        self.message.push_str(&did_you_mean(nearest));
        Finding { severity: nearest.map_or(self.severity, |_| Severity::Error), ..self }
    }
}

impl Display for Code {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        f.pad(self.as_str())
    }
}

impl Display for Severity {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Severity::Note => "note",
            Severity::Warning => "warning",
            Severity::Error => "error",
        })
    }
}

impl Display for Finding {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        write!(f, "{}[{}] {}: {}", self.severity, self.code, self.subject, self.message)
    }
}
