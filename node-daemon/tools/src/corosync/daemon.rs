//! The command `corosync`, which only tests a configuration.

use std::ffi::OsString;
use std::path::PathBuf;

use clap::{CommandFactory, FromArgMatches, Parser};
use cluster_cli::commands::check::usable;
use cluster_configuration::settings::default_state;

/// Status with which the classic daemon ends when its configuration cannot be used.
const CLASSIC_UNUSABLE: u8 = 8;

/// Options of the `corosync` command.
#[derive(Debug, Parser)]
#[command(
    name = "corosync",
    about = "Test a corosync.conf; to start a node, use `node-daemon run`",
    disable_version_flag = true
)]
struct Classic {
    /// File to test
    #[arg(short, value_name = "FILE", env = "COROSYNC_MAIN_CONFIG_FILE")]
    #[arg(default_value = "/etc/corosync/corosync.conf")]
    config: PathBuf,
    /// Test the configuration and exit
    #[arg(short)]
    test: bool,
    /// Stay in the foreground
    #[arg(short)]
    foreground: bool,
    /// Print version
    #[arg(short, action = clap::ArgAction::Version)]
    version: Option<bool>,
}

/// The options of the `corosync` command, for its manual page.
pub fn command() -> clap::Command {
    Classic::command().version(env!("CARGO_PKG_VERSION"))
}

pub fn run(words: &[OsString]) -> u8 {
    let matches = command().get_matches_from(words);
    let classic = match Classic::from_arg_matches(&matches) {
        Ok(classic) => classic,
        Err(error) => error.exit(),
    };
    if !classic.test {
        eprintln!(
            "corosync: here a node is run by understudy.service (systemctl start understudy); -t tests {}",
            classic.config.display()
        );
        return 1;
    }
    match usable(&classic.config, None, default_state()) {
        Some(_) => 0,
        None => CLASSIC_UNUSABLE,
    }
}
