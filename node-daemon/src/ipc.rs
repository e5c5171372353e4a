//! Local IPC between a node and its CLI tools, agents and other clients. The transport is in the crate [`cluster_ipc`],
//! the protocols in [`cluster_subsystems::clients`].

pub use cluster_ipc::server::groups_of;
pub use cluster_ipc::{client, endpoint, frame, handshake, parts};
pub use cluster_subsystems::clients::{self, Clients, Credentials, MAX_MEMORY, Server, server};
pub use endpoint::{Endpoint, Place};
