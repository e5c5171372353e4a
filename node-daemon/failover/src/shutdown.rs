//! Clean shutdown: a node drains, and then records that it has left.

use std::fmt;
use std::time::Duration;

use policy_engine::transition::FenceTask;
use serde::Serialize;

use crate::ledger::{Basis, Change, Ledger};
use crate::order::{Order, Work};

/// Set beside `standby` during a shutdown. With the scheduler's `shutdown` attribute, a node that died before it had
/// recorded its exit would not be fenced, and its open tenure would block all starts.
pub(crate) const ATTRIBUTE: &str = "failover-shutdown";
const EXIT_KEY: &str = "exit:";

/// The result of [`Daemon::shutdown`](crate::Daemon::shutdown).
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
#[must_use]
pub enum Shutdown {
    /// The node runs nothing and the cluster knows that. It will not be fenced, and can be removed.
    Clean,
    /// The node has stopped its resources, but had no quorum to record that. A majority that forms without this node
    /// may fence it.
    Unrecorded,
    /// The timeout has passed. Resources may still be active, so the node may be fenced.
    TimedOut,
    /// The node has left unmanaged resources running, as in maintenance. It is not fenced while they stay unmanaged, so
    /// start it again before you end that.
    LeftRunning,
}

impl fmt::Display for Shutdown {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Shutdown::Clean => "shut down cleanly",
            Shutdown::Unrecorded => {
                "stopped all resources without quorum; start this node first to avoid its fencing"
            }
            Shutdown::LeftRunning => {
                "left unmanaged resources running; start this node before they are managed again, or it is fenced"
            }
            Shutdown::TimedOut => {
                "shutdown timed out; resources may be active, and this node may be fenced"
            }
        })
    }
}

/// A shutdown in progress.
#[derive(Clone, Copy, Default)]
pub(crate) struct Leaving {
    /// Until then the node waits for its resources to start elsewhere, and for other nodes that are shutting down.
    pub waits_until: Duration,
    pub deadline: Duration,
    /// Distinguishes the exit from an earlier fencing, which looks the same in the ledger.
    pub was_drained: bool,
    /// The node is about to leave unmanaged resources running.
    pub is_detaching: bool,
    pub is_recorded: bool,
    pub result: Option<Shutdown>,
}

/// Begins to record that the drained node `target` has left.
///
/// Release 0.2.0 has no command for that, so it is a fence order that `me` confirms without running an agent. The order
/// is dropped if the ledger has changed, and no leader plans while it is pending, so the target stays drained.
pub(crate) fn exit(ledger: &Ledger, me: u32, target: u32) -> Change {
    let (version, name) = (ledger.version, ledger.names[&target].clone());
    let work = Work::Fence { target, name, task: FenceTask::Off, timeout: Duration::ZERO };
    let order = Order { key: format!("{EXIT_KEY}{me}:{version}"), node: me, work };
    Change::Order(Basis { leader: me, version }, Box::new(order), None)
}

pub(crate) fn is_exit(key: &str) -> bool {
    key.starts_with(EXIT_KEY)
}
