//! `pacemakerd`: shows the version or shuts the node down, for agents and scripts that call it.

use std::ffi::OsString;
use std::time::Duration;

use cluster_client::Place;
use cluster_client::supervisor::Supervisor;

use super::command_line::{flag, given, tool};
use super::output::Output;
use super::{exit, version};

/// How long all services of a node may take to stop.
const WAIT_LIMIT: Duration = Duration::from_secs(30 * 60);

pub fn command() -> clap::Command {
    tool("pacemakerd", "Show the version, or stop the node; to start one, use `node-daemon run`")
        .arg(flag("features", 'F', "Show the version and the features and exit"))
        .arg(flag("shutdown", 'S', "Stop the node on this machine, and wait until it has exited"))
}

/// Runs the tool with these arguments and returns its exit code.
pub fn run(arguments: &[OsString]) -> u8 {
    let (matches, mut out) = match Output::begin(command(), arguments) {
        Ok(begun) => begun,
        Err(code) => return code,
    };
    if given(&matches, "features") {
        version::features(&mut out);
    } else if given(&matches, "shutdown") {
        let place = Place::from_environment();
        let asked = Supervisor::connect(&place, "pacemakerd");
        if let Err(error) = asked.and_then(|supervisor| supervisor.shut_down(WAIT_LIMIT)) {
            eprintln!(
                "pacemakerd: Could not request shutdown of existing Pacemaker instance: {error}"
            );
            return exit::of_connection(&error);
        }
    } else {
        eprintln!(
            "pacemakerd: here a node is run by understudy.service (systemctl start understudy)"
        );
        return exit::USAGE;
    }
    out.finish(exit::OK)
}
