//! Typed log messages of the quorum service, in corosync's wording.

use std::fmt;

use crate::id::NodeId;
use crate::options::ConfigurationError;

/// The log level of a notice.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Severity {
    /// A critical error: the quorum configuration is invalid.
    Critical,
    /// An abnormal condition.
    Warning,
    /// A normal but significant event.
    Notice,
    /// An informational event.
    Info,
}

/// One message for the log. Its `Display` text may hold several lines.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Notice {
    /// The `quorum` section has an unknown key, which is ignored.
    UnknownKey {
        /// The unknown key, as written in corosync.conf.
        key: String,
        /// The line number of the key in corosync.conf, from 1.
        line: u32,
    },
    /// A reload found an invalid combination of options.
    Configuration(ConfigurationError),
    /// After an invalid reload, the running settings are kept.
    KeepRunningData,
    /// `two_node` is disabled because a quorum device is registered.
    DeviceDisablesTwoNode,
    /// `two_node` is allowed because the configured quorum device has not registered.
    TwoNodeDisablesDevice,
    /// The quorum device is disabled because it conflicts with the reloaded configuration.
    DeviceDisabled,
    /// `two_node` is disabled because `auto_tie_breaker` is also set.
    TwoNodeWithTieBreaker,
    /// `auto_tie_breaker` is disabled because the cluster has an odd number of nodes and `wait_for_all` is not set.
    OddTieBreaker,
    /// `auto_tie_breaker_node` is invalid, so the tie-breaker is disabled.
    TieBreakerNodeInvalid,
    /// `auto_tie_breaker_node` is set, but `auto_tie_breaker` is off.
    TieBreakerNodeWithoutTieBreaker,
    /// Last man standing needs one vote per node.
    LastManNeedsSingleVotes,
    /// `wait_for_all` withholds quorum until all nodes are present.
    WaitingForAll {
        /// The total votes of the current members.
        votes: u32,
        /// The expected votes: the total when all nodes are present.
        expected: u32,
    },
    /// An administrator cancelled `wait_for_all`.
    WaitingCancelled {
        /// The node on which the request was made.
        by: NodeId,
    },
    /// Quorum gained.
    Primary,
    /// Quorum lost.
    NonPrimary,
    /// The members at the time the quorum state is announced.
    Members(Vec<NodeId>),
    /// The members of the new ring, logged when quorum synchronisation starts.
    SyncMembers(Vec<NodeId>),
    /// The nodes that joined the new ring, logged when quorum synchronisation starts.
    SyncJoined(Vec<NodeId>),
    /// Members of the previous ring that are gone, or restarted since.
    SyncLeft(Vec<NodeId>),
    /// The quorum device did not poll within its timeout.
    DeviceLost {
        /// Name of the device.
        name: String,
    },
    /// Quorum calculation for a new ring is waiting for the quorum device to report its vote.
    WaitingForDevice {
        /// Name of the device.
        name: String,
        /// The maximum time to wait for the quorum device, in milliseconds.
        millis: u128,
    },
    /// A member runs with different quorum settings, so the nodes may disagree on quorum.
    SettingsDiffer {
        /// The member whose settings differ from the local ones.
        node: NodeId,
    },
    /// Too many messages arrived while quorum was being synchronised for a new ring. All members drop the same excess
    /// messages.
    SynchronisationOverrun,
    /// A message was dropped because it is malformed or of another protocol version.
    Unreadable {
        /// The node that sent the unreadable message.
        from: NodeId,
        /// The decoding error.
        reason: crate::wire::WireError,
    },
}

impl Notice {
    /// Level to log at.
    #[must_use]
    pub fn severity(&self) -> Severity {
        match self {
            Notice::Configuration(_)
            | Notice::KeepRunningData
            | Notice::DeviceDisablesTwoNode
            | Notice::TwoNodeDisablesDevice
            | Notice::DeviceDisabled
            | Notice::TwoNodeWithTieBreaker
            | Notice::OddTieBreaker => Severity::Critical,
            Notice::UnknownKey { .. }
            | Notice::TieBreakerNodeInvalid
            | Notice::TieBreakerNodeWithoutTieBreaker
            | Notice::LastManNeedsSingleVotes
            | Notice::SettingsDiffer { .. }
            | Notice::SynchronisationOverrun
            | Notice::Unreadable { .. } => Severity::Warning,
            Notice::WaitingCancelled { .. }
            | Notice::DeviceLost { .. }
            | Notice::WaitingForDevice { .. } => Severity::Info,
            _ => Severity::Notice,
        }
    }
}

impl fmt::Display for Notice {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Notice::UnknownKey { key, line } => {
                write!(f, "line {line}: quorum.{key} is not known and has no effect")
            }
            Notice::Configuration(error) => error.fmt(f),
            Notice::KeepRunningData => f.write_str("will continue with current runtime data"),
            Notice::DeviceDisablesTwoNode => {
                f.write_str("quorum device is registered, disabling two_node")
            }
            Notice::TwoNodeDisablesDevice => {
                f.write_str("quorum device is not registered, allowing two_node")
            }
            Notice::DeviceDisabled => f.write_str("disabling quorum device operations"),
            Notice::TwoNodeWithTieBreaker => f.write_str(
                "two_node and auto_tie_breaker are both specified but are not compatible.\n\
                 two_node has been disabled, please fix your corosync.conf",
            ),
            Notice::OddTieBreaker => f.write_str(
                "auto_tie_breaker is set and the cluster has an odd number of nodes.\n\
                 wait_for_all needs to be set for this configuration but it is missing\n\
                 Therefore auto_tie_breaker has been disabled. Please fix your corosync.conf",
            ),
            Notice::TieBreakerNodeInvalid => f.write_str(
                "auto_tie_breaker_nodes is not valid. It must be 'lowest', 'highest' or a \
                 space-separated list of node IDs. auto_tie_breaker is disabled",
            ),
            Notice::TieBreakerNodeWithoutTieBreaker => {
                f.write_str("auto_tie_breaker_node: is meaningless if auto_tie_breaker is set to 0")
            }
            // The blank is missing where operators look for it, too.
            Notice::LastManNeedsSingleVotes => f.write_str(
                "Last Man Standing feature is supported only when allcluster nodes votes are set \
                 to 1. Disabling LMS.",
            ),
            Notice::WaitingForAll { votes, expected } => write!(
                f,
                "Waiting for all cluster members. Current votes: {votes} expected_votes: {expected}"
            ),
            Notice::WaitingCancelled { by } => {
                write!(f, "wait_for_all_status reset by user on node {by}.")
            }
            Notice::Primary => {
                f.write_str("This node is within the primary component and will provide service.")
            }
            Notice::NonPrimary => f.write_str(
                "This node is within the non-primary component and will NOT provide any services.",
            ),
            Notice::Members(ids) => id_list(f, "Members", ids),
            Notice::SyncMembers(ids) => id_list(f, "Sync members", ids),
            Notice::SyncJoined(ids) => id_list(f, "Sync joined", ids),
            Notice::SyncLeft(ids) => id_list(f, "Sync left", ids),
            Notice::DeviceLost { name } => write!(f, "lost contact with quorum device {name}"),
            Notice::WaitingForDevice { name, millis } => {
                write!(f, "waiting for quorum device {name} poll (but maximum for {millis} ms)")
            }
            Notice::SettingsDiffer { node } => {
                write!(
                    f,
                    "node {node} runs with different quorum settings; the nodes may disagree on whether the partition is quorate"
                )
            }
            Notice::SynchronisationOverrun => f.write_str(
                "too many quorum requests during membership synchronisation; dropped the excess",
            ),
            Notice::Unreadable { from, reason } => {
                write!(f, "dropped an invalid quorum message from node {from}: {reason}")
            }
        }
    }
}

/// `prefix[count]: ids`; a line holds at most 63 characters of ids, a broken one ends in `\` and
/// the next repeats the prefix.
fn id_list(f: &mut fmt::Formatter<'_>, prefix: &str, ids: &[NodeId]) -> fmt::Result {
    const WIDTH: usize = 63;
    let mut line = String::new();
    for id in ids {
        let text = format!(" {id}");
        if line.len() + text.len() > WIDTH {
            writeln!(f, "{prefix}[{}]:{line}\\", ids.len())?;
            line.clear();
        }
        line.push_str(&text);
    }
    write!(f, "{prefix}[{}]:{line}", ids.len())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn id_lists_are_broken_after_63_characters() {
        let ids = |n| (1..=n).filter_map(NodeId::new).collect::<Vec<_>>();
        assert_eq!(Notice::Members(ids(3)).to_string(), "Members[3]: 1 2 3");
        assert_eq!(Notice::Members(vec![]).to_string(), "Members[0]:");
        let text = Notice::SyncLeft(ids(40)).to_string();
        let lines: Vec<_> = text.lines().collect();
        assert_eq!(lines.len(), 2);
        assert!(lines[0].ends_with('\\') && lines[0].len() <= "Sync left[40]:".len() + 64);
        assert!(lines[1].starts_with("Sync left[40]: "));
    }
}
