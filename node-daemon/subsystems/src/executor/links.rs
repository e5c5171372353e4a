//! The transport to the executors of Pacemaker Remote nodes: TLS connections, or a simulation of them.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use cluster_messages::Now;
use lrm::agent::AgentSpec;
use lrm::executor::OperationResult;
use lrm::operation::{Action, Interval, Request, ResourceId};
use lrm::protocol::ProxyMessage;
use mio::Registry;

/// A command for the connection to one Pacemaker Remote node.
#[doc(alias = "command")]
#[derive(Debug, Clone)]
pub enum LinkOrder {
    /// Connect, closing any earlier connection. Answered with [`LinkEvent::Opened`] or [`LinkEvent::Failed`].
    Open {
        /// Host name or address of the remote node.
        server: String,
        /// The TCP port on which the Pacemaker Remote node's executor listens.
        port: u16,
        /// The connection timeout.
        within: Duration,
    },
    /// Close the connection, or abort the attempt to connect. No further events are reported for it.
    Close,
    /// Check that the remote executor responds. Answered with [`LinkEvent::Answered`] if it does.
    Poke,
    /// Tell the node which units the cluster manages. It may be answered like a [`LinkOrder::Poke`].
    Units(lrm::systemd::ManagedUnits),
    /// Run an operation, registering the resource if necessary. Its result, or the failure to start it, is reported as
    /// [`LinkEvent::Completed`].
    Execute {
        /// The agent that the resource is registered with.
        agent: Arc<AgentSpec>,
        /// The operation to run.
        request: Box<Request>,
    },
    /// Cancel a queued or recurring operation. An unknown operation is reported as [`LinkEvent::NotCancelled`].
    Cancel {
        /// The resource of the operation.
        resource: ResourceId,
        /// The action of the operation.
        action: Action,
        /// The interval of the operation.
        interval: Interval,
    },
    /// Unregister a resource from the remote executor.
    Unregister(ResourceId),
    /// Accept the remote node's shutdown request: it may exit once the connection is closed.
    LetGo,
    /// A message for a client process on the Pacemaker Remote node whose connection to a cluster daemon is proxied.
    Program(ProxyMessage),
}

/// An event on the connection to a Pacemaker Remote node.
#[derive(Debug, Clone)]
pub enum LinkEvent {
    /// The connection is established, and both sides are authenticated.
    Opened {
        /// The uptime of the remote executor, if it reports one.
        uptime: Option<Duration>,
        /// The start state that the node requests, such as `standby`.
        start_state: Option<String>,
    },
    /// The attempt to connect failed.
    Failed {
        /// Why the connection attempt failed, for logs and operation results.
        reason: String,
        /// Whether a retry would also fail, for example because the key is wrong.
        is_final: bool,
    },
    /// The remote executor responded to [`LinkOrder::Poke`].
    Answered,
    /// The result of an operation, which may be a recurring one that another cluster node requested.
    Completed(Box<OperationResult>),
    /// The operation to cancel was not found.
    NotCancelled {
        /// The resource of the operation.
        resource: ResourceId,
        /// The action of the operation.
        action: Action,
        /// The interval of the operation.
        interval: Interval,
    },
    /// Another cluster node has taken over the connection to the remote node.
    TakenOver,
    /// The remote node requests a graceful shutdown.
    Leaving,
    /// A message to a cluster daemon, proxied from a client process on the Pacemaker Remote node.
    Program(ProxyMessage),
    /// An established connection was lost.
    Lost,
}

/// Connections to Pacemaker Remote nodes, identified by node name.
pub trait Links {
    /// Registers current and future connections with `mio`, using tokens from `first` upwards.
    ///
    /// # Errors
    /// When a system call fails.
    fn register(&mut self, registry: &Registry, first: usize) -> io::Result<()> {
        let _ = (registry, first);
        Ok(())
    }

    /// Handles a command. Commands other than [`LinkOrder::Open`] are ignored unless the connection is open.
    fn order(&mut self, now: Now, node: &str, order: LinkOrder);

    /// Has a connected node check its watchdog against `fencing-watchdog-timeout`. Its daemon exits if it has none.
    fn check_watchdog(&mut self, _now: Now, _node: &str, _timeout: &str) {}

    /// The next event, with the name of its remote node.
    fn poll_event(&mut self) -> Option<(String, LinkEvent)>;

    /// Handles expired timers and received data.
    fn turn(&mut self, now: Now);

    /// When to call [`Links::turn`] at the latest.
    fn poll_timeout(&self) -> Option<Duration>;
}

/// A [`Links`] implementation for a node that never connects to Pacemaker Remote nodes.
#[derive(Debug, Default)]
pub struct NoLinks(Vec<String>);

impl Links for NoLinks {
    fn order(&mut self, _: Now, node: &str, order: LinkOrder) {
        if matches!(order, LinkOrder::Open { .. }) {
            self.0.push(node.to_owned());
        }
    }

    fn poll_event(&mut self) -> Option<(String, LinkEvent)> {
        let reason = "this program lacks the feature `remote` of cluster-node".to_owned();
        self.0.pop().map(|node| (node, LinkEvent::Failed { reason, is_final: true }))
    }

    fn turn(&mut self, _: Now) {}

    fn poll_timeout(&self) -> Option<Duration> {
        None
    }
}
