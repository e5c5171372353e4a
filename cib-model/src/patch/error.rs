//! Why a patch cannot be read or applied.

use thiserror::Error;

use crate::cib_version::CibVersion;

/// Why a patch cannot be read or applied.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum PatchError {
    /// The XML is not a `diff` element of format 2.
    #[error("line {line}: expected <diff format=\"2\">, found <{element}> with format {format}")]
    Format {
        /// The line of the root element; 0 if it was not read from a text.
        line: u32,
        /// The name of the root element.
        element: String,
        /// The value of the `format` attribute; `1` if it is absent.
        format: String,
    },
    /// A required attribute or child is missing, or a number is invalid.
    #[error("line {line}: <{element}> of a patch needs {needed}")]
    Malformed {
        /// The line of the element; 0 if it was not read from a text.
        line: u32,
        /// The name of the element.
        element: String,
        /// A description of the required attribute or child.
        needed: &'static str,
    },
    /// The document is newer than the patch's source version, or the patch would not raise the version.
    #[error("outdated patch from {source_version} to {target}: the CIB is at {current}")]
    OldData {
        /// The version of the document.
        current: CibVersion,
        /// The version the patch applies to.
        source_version: CibVersion,
        /// The version that the patch produces.
        target: CibVersion,
    },
    /// The document is older than the patch's source version, so an earlier patch was missed.
    #[error("the patch applies to {source_version}, but the CIB is at the older version {current}")]
    Ahead {
        /// The version of the document.
        current: CibVersion,
        /// The version the patch applies to.
        source_version: CibVersion,
    },
    /// The patch refers to a node that does not exist.
    #[error("cannot {operation} {path}: no matching element")]
    NotFound {
        /// The path of the missing node.
        path: String,
        /// The patch operation that failed.
        operation: &'static str,
    },
    /// A node could not be moved to the position given in the patch.
    #[error("{path} cannot be moved to position {position}")]
    Misplaced {
        /// The path of the node that was to be moved.
        path: String,
        /// The requested position among the node's siblings.
        position: usize,
    },
    /// The patch contains an unknown operation.
    #[error(
        "line {line}: unknown operation {operation:?}: expected delete, modify, create or move"
    )]
    UnknownOperation {
        /// The operation as it is written in the patch.
        operation: String,
        /// The line of the change; 0 if it was not read from a text.
        line: u32,
    },
    /// The patched document does not match the digest in the patch.
    #[error("digest mismatch after patching: got {actual}, expected {expected}")]
    Digest {
        /// The digest of the result.
        actual: String,
        /// The digest in the patch.
        expected: String,
    },
}

/// The category of a [`PatchError`], which determines how a replica recovers.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum PatchFailure {
    /// The patch is malformed.
    Invalid,
    /// The CIB already includes the patch, which can be ignored.
    OldData,
    /// The patch does not apply, so the replica needs a full copy of the CIB.
    DiffFailed,
}

impl PatchError {
    /// How a replica has to react to the error.
    pub fn failure(&self) -> PatchFailure {
        match self {
            PatchError::Format { .. } | PatchError::Malformed { .. } => PatchFailure::Invalid,
            PatchError::OldData { .. } => PatchFailure::OldData,
            _ => PatchFailure::DiffFailed,
        }
    }
}
