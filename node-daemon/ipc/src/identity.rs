//! The credentials and access rights of a connection's peer.

/// The credentials of a connection's peer, as the kernel reports them.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Credentials {
    /// The process id of the connection's peer.
    pub pid: i32,
    /// The user id of the peer process.
    pub uid: u32,
    /// The group id of the peer process.
    pub gid: u32,
}

/// The identity and access rights of a client.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Access {
    /// The process id of the connection's peer.
    pub pid: i32,
    /// The user's name, or a placeholder if the user has none.
    pub user: String,
    /// Whether the client is root, the cluster user or the daemon's own user, to whom ACLs do not apply.
    pub privileged: bool,
}
