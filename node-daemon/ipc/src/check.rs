//! The request with which a drill has the executor run a check, on the executor's IPC endpoint. The response is the
//! check's standard output, [`BUSY`] or [`FAILED`]. A client cancels its check by disconnecting.

/// The hidden subcommand that the executor runs.
pub const SUBCOMMAND: &str = "drill-check";
/// The response while an operation is in the way.
pub const BUSY: &str = "busy";
/// Precedes the reason why a check has no result.
pub const FAILED: &str = "failed: ";

/// A request to run a check with this standard input, between the operations of `resource` unless that is empty.
pub fn request(resource: &str, input: &str) -> String {
    format!("{SUBCOMMAND} {resource}\n{input}")
}

/// The arguments of [`request`].
pub fn parse(text: &str) -> Option<(&str, &str)> {
    text.strip_prefix(SUBCOMMAND)?.strip_prefix(' ')?.split_once('\n')
}
