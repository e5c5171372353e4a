//! Errors of CIB operations, with Pacemaker's error codes.

use thiserror::Error;

use crate::document::Document;
use crate::patch::{PatchError, PatchFailure};

/// A failure, with what goes back with the reply.
pub(super) struct Failure {
    pub error: OperationError,
    /// The object or other detail that the error refers to, if the request does not already identify it.
    pub about: Option<String>,
    pub output: Option<Box<Document>>,
}

impl From<OperationError> for Failure {
    fn from(error: OperationError) -> Failure {
        Failure { error, about: None, output: None }
    }
}

impl From<PatchError> for Failure {
    fn from(error: PatchError) -> Failure {
        let about = Some(error.to_string());
        let error = match error.failure() {
            PatchFailure::Invalid => OperationError::Invalid,
            PatchFailure::OldData => OperationError::OldData,
            PatchFailure::DiffFailed => OperationError::DiffFailed,
        };
        Failure { error, about, output: None }
    }
}

/// Why a CIB operation failed.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Error)]
pub enum OperationError {
    /// There is no such object.
    #[error("No such device or address")]
    NotFound,
    /// The object already exists.
    #[error("File exists")]
    Exists,
    /// The request is malformed or has invalid arguments.
    #[error("Invalid argument")]
    Invalid,
    /// The user's ACLs deny the operation.
    #[error("Permission denied")]
    Denied,
    /// The update is older than the current CIB.
    #[error("Update was older than existing configuration")]
    OldData,
    /// The result would not conform to its schema.
    #[error("Update does not conform to the configured schema")]
    Schema,
    /// The configuration cannot be converted to a newer schema.
    #[error("Schema transform failed")]
    Transform,
    /// The schema is the newest already.
    #[error("Schema is already the latest available")]
    SchemaUnchanged,
    /// The patch could not be applied to the current CIB.
    #[error("Application of update diff failed")]
    DiffFailed,
    /// The data does not match the digest in the request.
    #[error("Update digest does not match")]
    DigestMismatch,
    /// The update has a newer feature set than this software supports.
    #[error("Protocol not supported")]
    ProtocolNotSupported,
    /// The operation is unknown, or not supported in this context.
    #[error("Operation not supported")]
    NotSupported,
    /// No transaction is active.
    #[error("No transaction")]
    NoTransaction,
    /// The stored configuration is damaged.
    #[error("Local copy of the configuration is corrupt")]
    Corrupt,
    /// The CIB manager does not have the role (primary or secondary) that the operation requires.
    #[error("Operation not permitted")]
    NotPermitted,
    /// An XPath expression exceeds the limit of [`MAX_VISITS`](crate::xpath::MAX_VISITS).
    #[error("The XPath expression exceeds the limit of visited nodes")]
    TooExpensive,
}

impl OperationError {
    /// The negative Pacemaker error code that is sent in replies.
    pub fn code(self) -> i32 {
        -match self {
            OperationError::NotPermitted => 1,
            OperationError::NotFound | OperationError::NoTransaction => 6,
            OperationError::TooExpensive => 7,
            OperationError::Denied => 13,
            OperationError::Exists => 17,
            OperationError::Invalid => 22,
            OperationError::ProtocolNotSupported => 93,
            OperationError::NotSupported => 95,
            OperationError::Schema => 203,
            OperationError::Transform => 204,
            OperationError::OldData => 205,
            OperationError::DiffFailed => 206,
            OperationError::DigestMismatch => 207,
            OperationError::SchemaUnchanged => 211,
            OperationError::Corrupt => 212,
        }
    }

    /// The exit status that a CLI tool uses for this error.
    pub fn exit_code(self) -> u8 {
        match self {
            OperationError::DiffFailed | OperationError::TooExpensive => 1,
            OperationError::NotSupported => 3,
            OperationError::Denied | OperationError::NotPermitted => 4,
            OperationError::Invalid => 70,
            OperationError::ProtocolNotSupported => 76,
            OperationError::Schema | OperationError::Transform | OperationError::Corrupt => 78,
            OperationError::SchemaUnchanged => 0,
            OperationError::OldData => 103,
            OperationError::DigestMismatch => 104,
            OperationError::NotFound | OperationError::NoTransaction => 105,
            OperationError::Exists => 108,
        }
    }
}
