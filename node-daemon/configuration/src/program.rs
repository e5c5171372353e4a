//! The name under which the binary was called, for usage, help and errors.

use std::path::Path;

/// The binary's file name.
pub const BINARY: &str = "node-daemon";
/// The link to it that people type.
pub const LINK: &str = "understudy";

/// [`LINK`] if the binary was called through it, or else [`BINARY`].
pub fn name() -> &'static str {
    let called = std::env::args_os().next().unwrap_or_default();
    if Path::new(&called).file_name().is_some_and(|name| name == LINK) { LINK } else { BINARY }
}

/// A subcommand as it was typed, such as `understudy page`.
#[macro_export]
macro_rules! command_name {
    ($subcommand:literal) => {
        match $crate::program::name() {
            $crate::program::LINK => concat!("understudy ", $subcommand),
            _ => concat!("node-daemon ", $subcommand),
        }
    };
}
