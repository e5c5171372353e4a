//! One client.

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
    /// The Pacemaker Remote node on which it runs; none for this node.
    pub remote: Option<String>,
    /// The executor's id for a proxied client, which has no local socket.
    pub proxy: Option<u64>,
    /// Bytes of the largest frame it takes.
    pub size: usize,
    /// Of the last message received.
    pub layout: Layout,
    /// Name that the client gave itself.
    pub client: Option<String>,
    /// Identifies the connection in messages.
    pub uuid: String,
    /// Number of the last event.
    pub events: i32,
    /// The number of requests in flight.
    pub pending: usize,
    /// Its subscription to changes of the CIB.
    pub subscriber: Option<Subscriber>,
    /// The fencing notifications to which the client subscribed.
    pub fencing: BTreeSet<News>,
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
        }
    }

    /// The client's name for logs and records, or its process if it gave no name.
    pub fn name(&self) -> String {
        self.client.clone().unwrap_or_else(|| self.access.pid.to_string())
    }

    /// The user for whom a request is made. A privileged client may name another than its own.
    pub fn user(&self, wanted: Option<&str>) -> Option<String> {
        if let Some(remote) = &self.remote {
            // Another machine's users are not those of this one, so its name stands for all of
            // them.
            return Some(remote.clone());
        }
        match (self.access.privileged, wanted) {
            (false, _) => Some(self.access.user.clone()),
            (true, Some(wanted)) if !matches!(wanted, "" | "root" | "hacluster") => {
                Some(wanted.to_owned())
            }
            (true, _) => None,
        }
    }
}
