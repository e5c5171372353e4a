//! Reads the last result, which `drill` stores on every node.

use std::fs::File;
use std::io::{self, Read};
use std::path::Path;

use crate::drill::Report;

/// The size limit of a stored report, in bytes.
pub const MAX_REPORT: u64 = 16 << 20;

/// Reads a stored report; `None` if no drill has run.
///
/// # Errors
/// If the file is unreadable, too large or not a report.
pub fn load(file: &Path) -> io::Result<Option<Report>> {
    let mut bytes = Vec::new();
    match File::open(file) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        opened => opened?.take(MAX_REPORT).read_to_end(&mut bytes)?,
    };
    Ok(Some(serde_json::from_slice(&bytes)?))
}
