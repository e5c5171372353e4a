//! The IPC endpoints of a node's daemons, and the addresses of their sockets.

use std::fmt;
use std::os::linux::net::SocketAddrExt;
use std::os::unix::net::SocketAddr;
use std::path::PathBuf;

/// An IPC endpoint of one of the node's daemons.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Endpoint {
    /// The CIB manager's read-write endpoint.
    CibWrite,
    /// The CIB manager's read-only endpoint, which allows no privileged operations.
    CibRead,
    /// A second read-write endpoint of the CIB manager, intended for daemons; it behaves like [`Endpoint::CibWrite`].
    CibShared,
    /// The fencer: fencing requests and notifications.
    Fencer,
    /// The attribute manager: transient node attributes.
    Attributes,
    /// The controller: queries about the DC and nodes, and resource cleanup.
    Controller,
    /// The executor, which runs agents on this node.
    Executor,
    /// The supervisor: the state of the node's daemons.
    Supervisor,
}

impl Endpoint {
    /// All IPC endpoints, for example to open a listener on each.
    pub const ALL: [Endpoint; 8] = [
        Endpoint::CibWrite,
        Endpoint::CibRead,
        Endpoint::CibShared,
        Endpoint::Fencer,
        Endpoint::Attributes,
        Endpoint::Controller,
        Endpoint::Executor,
        Endpoint::Supervisor,
    ];

    /// The IPC name that clients connect to, such as `cib_rw`.
    pub const fn name(self) -> &'static str {
        match self {
            Endpoint::CibWrite => "cib_rw",
            Endpoint::CibRead => "cib_ro",
            Endpoint::CibShared => "cib_shm",
            Endpoint::Fencer => "stonith-ng",
            Endpoint::Attributes => "attrd",
            Endpoint::Controller => "crmd",
            Endpoint::Executor => "lrmd",
            Endpoint::Supervisor => "pacemakerd",
        }
    }
}

impl fmt::Display for Endpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

/// Environment variable naming the directory of a node's sockets, for nodes that share a network
/// namespace.
pub const DIRECTORY_VARIABLE: &str = "UNDERSTUDY_IPC_DIRECTORY";
/// The state directory of a node that was given none.
pub const DEFAULT_STATE: &str = "/var/lib/understudy";

/// Length of a name in an abstract address; names are padded with zeros, which are part of them.
const ABSTRACT_LENGTH: usize = 107;

/// The location of a node's IPC sockets.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub enum Place {
    /// Abstract Unix sockets in the network namespace, as Pacemaker's and corosync's tools expect.
    #[default]
    Namespace,
    /// Socket files in a directory.
    Directory(PathBuf),
}

impl Place {
    /// The directory in [`DIRECTORY_VARIABLE`] if that is set, and otherwise [`Place::Namespace`].
    pub fn from_environment() -> Place {
        match std::env::var_os(DIRECTORY_VARIABLE) {
            Some(directory) if !directory.is_empty() => Place::Directory(directory.into()),
            _ => Place::Namespace,
        }
    }

    /// The node's state directory: `UNDERSTUDY_STATE_DIRECTORY`, else this directory if a node keeps its state there,
    /// else the default.
    pub fn state_directory(&self) -> PathBuf {
        let named = std::env::var_os("UNDERSTUDY_STATE_DIRECTORY").filter(|path| !path.is_empty());
        match (named, self) {
            (Some(path), _) => path.into(),
            (None, Place::Directory(path)) if path.join("ring").is_dir() => path.clone(),
            (None, _) => DEFAULT_STATE.into(),
        }
    }

    /// The address of an endpoint.
    ///
    /// # Errors
    /// When the path is too long for a socket.
    pub fn of(&self, endpoint: Endpoint) -> std::io::Result<SocketAddr> {
        self.named(endpoint.name())
    }

    /// The address of an endpoint with this name.
    ///
    /// # Errors
    /// When the path is too long for a socket.
    pub fn named(&self, endpoint: &str) -> std::io::Result<SocketAddr> {
        match self {
            Place::Namespace => abstract_address(endpoint),
            Place::Directory(directory) => SocketAddr::from_pathname(directory.join(endpoint)),
        }
    }

    /// The address of one of a connection's datagram sockets. It is always an abstract Unix socket address, derived
    /// from the name of the connection's directory, which no other user can create.
    ///
    /// # Errors
    /// When the name is too long for a socket.
    pub fn datagram(base: &str, suffix: &str) -> std::io::Result<SocketAddr> {
        abstract_address(&format!("{base}-{suffix}"))
    }
}

fn abstract_address(name: &str) -> std::io::Result<SocketAddr> {
    let mut padded = [0u8; ABSTRACT_LENGTH];
    match padded.get_mut(..name.len()) {
        Some(start) if name.len() < ABSTRACT_LENGTH => start.copy_from_slice(name.as_bytes()),
        _ => {
            return Err(std::io::Error::new(
                std::io::ErrorKind::InvalidInput,
                format!("{name}: too long"),
            ));
        }
    }
    SocketAddr::from_abstract_name(padded)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn abstract_names_are_padded_to_the_full_length() {
        let address = Place::Namespace.of(Endpoint::CibWrite).unwrap();
        let name = address.as_abstract_name().unwrap();
        assert_eq!(name.len(), 107);
        assert_eq!(&name[..7], b"cib_rw\0");
    }

    #[test]
    fn names_that_do_not_fit_are_refused() {
        assert!(Place::datagram(&"x".repeat(100), "request").is_err());
    }
}
