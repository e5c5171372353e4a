//! The released API of `survey`.

use std::process::ExitCode;

pub use understudy_policy::survey::Arguments;

/// Runs the survey and prints it.
pub fn run(arguments: &Arguments) -> ExitCode {
    understudy_policy::survey::run(&crate::host::Native, &arguments.clone().into())
}
