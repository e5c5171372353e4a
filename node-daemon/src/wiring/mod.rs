//! The released paths of the wiring, which is in the crate `cluster-node`, and the memory locking of the daemon.

pub(crate) mod memory;

pub use clock::Clock;
pub use cluster_configuration::{
    NodeSettings, SettingsError, WatchdogSettings, advice, keys, orders, settings, understood,
};
pub use cluster_messaging::{driver as ring, report_socket};
pub(crate) use cluster_node::wiring::{attribute_snapshot, definitions, precedence};
pub use cluster_node::wiring::{event_loop, rooms};
pub use cluster_transport::{Inbox, Mail, Mailboxes, Outbox, clock, connection, incoming};
pub use earlier::*;

/// The names that release 0.1.0 had for what is called otherwise now.
mod earlier {
    pub use super::report_socket as window;
    pub use cluster_transport::{Mailboxes as Postmaster, Outbox as Post};

    #[deprecated(since = "0.2.0", note = "use `node_daemon::wiring::event_loop`")]
    pub mod room {
        pub use crate::wiring::event_loop::{EventLoop as Room, FIRST_TOKEN, Resident};
    }

    #[deprecated(since = "0.2.0", note = "use `cluster_transport::socket`")]
    pub mod hub {
        pub use cluster_transport::socket::{News, SOCKET, SubsystemSocket as Hub, marker, socket};
    }

    #[deprecated(since = "0.2.0", note = "use `cluster_transport::outgoing`")]
    pub mod line {
        pub use cluster_transport::outgoing::{MAX_WAITING, MAX_WAITING_BYTES, Outgoing as Line};
    }

    #[deprecated(since = "0.2.0", note = "use `cluster_transport::mailbox`")]
    pub mod post {
        pub use cluster_transport::mailbox::{
            Gathering, Gone, Inbox, Mail, Mailbox, Mailboxes as Postmaster, Outbox as Post, Queue,
        };
    }
}
