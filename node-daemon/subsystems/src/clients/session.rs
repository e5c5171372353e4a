//! The state of one client connection.

use std::collections::BTreeSet;

use cluster_ipc::Access;
use cluster_ipc::endpoint::Endpoint;
use cluster_ipc::frame::Layout;

use super::fencer::News;
use super::subscriptions::Subscriber;

/// Identifies a client connection. Ids are never reused.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct SessionId(pub u64);

/// What is known of a client.
#[derive(Debug)]
pub(super) struct Session {
    pub endpoint: Endpoint,
    pub access: Access,
    /// The Pacemaker Remote node on which the client runs; `None` for a local client.
    pub remote: Option<String>,
    /// The executor's id for the client, if it is proxied from a Pacemaker Remote node and so has no local socket.
    pub proxy: Option<u64>,
    /// The maximum size of an IPC frame that the client accepts, in bytes.
    pub size: usize,
    /// The IPC header layout of the last message received from the client.
    pub layout: Layout,
    /// Name that the client gave itself.
    pub client: Option<String>,
    /// Identifies the connection in messages.
    pub uuid: String,
    /// The sequence number of the last event sent to the client.
    pub events: i32,
    /// The number of requests in flight.
    pub pending: usize,
    /// The client's subscription to CIB changes, if it has one.
    pub subscriber: Option<Subscriber>,
    /// The fencing notifications to which the client subscribed.
    pub fencing: BTreeSet<News>,
    /// Whether the client has announced a cleanup, and will report its end.
    pub is_cleaning_up: bool,
    /// Whether the client is a resource or alert agent, or was started by one.
    pub is_agent: bool,
    /// The groups of its user when it connected, if they are known.
    pub groups: Option<Vec<String>>,
}

impl Session {
    pub fn new(id: SessionId, endpoint: Endpoint, access: Access, size: usize) -> Session {
        let uuid = format!("{:08x}-0000-4000-8000-{:012x}", access.pid, id.0);
        Session {
            endpoint,
            access,
            remote: None,
            proxy: None,
            size,
            layout: Layout::New,
            client: None,
            uuid,
            events: 0,
            pending: 0,
            subscriber: None,
            fencing: BTreeSet::new(),
            is_cleaning_up: false,
            is_agent: false,
            groups: None,
        }
    }

    /// The client's name for logs and records, or a description of its process if it gave no name.
    pub fn name(&self) -> String {
        self.client.clone().unwrap_or_else(|| self.access.pid.to_string())
    }
}
