//! Exit codes for the errors of the native client.

use cluster_client::cib::CibError;
use cluster_client::fencer::Ended;
use cluster_client::{Cause, ClientError, Error, ErrorKind};
pub use understudy_policy::exit::*;

/// The exit code for a failed request to a daemon.
pub fn of_connection(error: &ClientError) -> u8 {
    match error {
        ClientError::Timeout(_) => TIMEOUT,
        ClientError::Message(_) | ClientError::Handshake(_) => PROTOCOL,
        _ => DISCONNECTED,
    }
}

/// The exit code for the error of a typed call.
pub fn of_error(error: &Error) -> u8 {
    match (error.details(), error.kind()) {
        (Some(Cause::Connection(error)), _) => of_connection(error),
        (Some(Cause::Cib(CibError::Refused { code, .. })), _) => of_cib(*code),
        (Some(Cause::Fencer(ended)), _) => of_fencer(ended),
        (_, ErrorKind::Timeout) => TIMEOUT,
        (_, ErrorKind::PermissionDenied) => PERMISSION,
        (_, ErrorKind::NotFound) => NO_SUCH,
        (_, ErrorKind::Protocol) => PROTOCOL,
        _ => ERROR,
    }
}

/// The exit code for a result from the fencer.
pub fn of_fencer(ended: &Ended) -> u8 {
    match (ended.is_ok(), ended.error_number()) {
        (true, _) => OK,
        (_, -62 | -110) => TIMEOUT,
        (_, -19 | -2) => NO_SUCH,
        (_, -13) => PERMISSION,
        (_, -22) => SOFTWARE,
        (_, -71) => PROTOCOL,
        (_, -95) => UNSUPPORTED,
        (_, -107) => DISCONNECTED,
        _ => ERROR,
    }
}
