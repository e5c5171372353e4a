//! The option flags of a CIB request.

use std::fmt;

/// The option flags of a CIB request, as a bit mask. Unknown bits are preserved, because replies echo them.
#[derive(Copy, Clone, Default, PartialEq, Eq, Hash)]
pub struct CallOptions(pub u32);

bitflags::bitflags! {
    impl CallOptions: u32 {
        /// No bit is set.
        const NONE = 0;
        /// The client prefers messages to logs.
        const VERBOSE = 1;
        /// The section is an XPath expression.
        const XPATH = 1 << 1;
        /// All matches are meant.
        const MULTIPLE = 1 << 2;
        /// What is modified may be created.
        const CAN_CREATE = 1 << 3;
        /// No reply is wanted.
        const DISCARD_REPLY = 1 << 4;
        /// A query gives elements without children.
        const NO_CHILDREN = 1 << 5;
        /// A query gives paths instead of elements.
        const XPATH_ADDRESS = 1 << 6;
        /// Nothing is changed.
        const DRY_RUN = 1 << 9;
        /// Part of a transaction.
        const TRANSACTION = 1 << 10;
        /// `name++` and `name+=score` are computed.
        const SCORE_UPDATE = 1 << 11;
        /// The client waits for the reply.
        const SYNCHRONOUS = 1 << 12;
        /// Time and origin of the change are not recorded.
        const NO_MTIME = 1 << 13;
        /// No notification is sent.
        const INHIBIT_NOTIFY = 1 << 16;
    }
}

impl CallOptions {
    /// Whether all of these options are set.
    pub const fn has(self, options: CallOptions) -> bool {
        self.contains(options)
    }
}

impl fmt::Debug for CallOptions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "CallOptions({:#x})", self.0)
    }
}
