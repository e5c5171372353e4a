//! Tells a difference between the schedulers from one in the live cluster.
//!
//! Understudy schedules as Pacemaker 3 does, which its recorded cases check, but Debian 12 has Pacemaker 2.1. So both
//! schedulers are given the inputs that Pacemaker's DC has saved.

use std::collections::BTreeSet;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use super::facts::diff;
use crate::machine::clean_command;
use crate::{Cluster, Outcome};

/// A cluster that does not settle saves thousands.
const MAX_INPUTS: usize = 40;

/// The actions that only one of the schedulers orders, for the inputs since `begun`: `-scheduled web stop on node1`
/// for Pacemaker's, `+scheduled Fencing node1 (reboot)` for Understudy's.
pub fn disagreements(pacemaker: &Cluster, binary: &Path, begun: SystemTime) -> BTreeSet<String> {
    let folders =
        pacemaker.nodes().into_iter().map(|node| node.host_path("/var/lib/pacemaker/pengine"));
    let files =
        folders.flat_map(|folder| folder.read_dir()).flatten().flatten().map(|entry| entry.path());
    let is_input = |file: &PathBuf| {
        file.extension().is_some_and(|extension| extension == "bz2")
            && file.metadata().and_then(|data| data.modified()).is_ok_and(|time| time >= begun)
    };
    let compare = |input: PathBuf| {
        let (theirs, ours) = (actions("crm_simulate".as_ref(), &input)?, actions(binary, &input)?);
        let lines = diff(&theirs, &ours).map(|(side, action)| format!("{side}scheduled {action}"));
        Some(lines.collect::<Vec<_>>())
    };
    files.filter(is_input).take(MAX_INPUTS).filter_map(compare).flatten().collect()
}

/// `None` if the simulation fails, which explains nothing.
fn actions(program: &Path, input: &Path) -> Option<Vec<String>> {
    // Pacemaker's shadow file would appear in the host's CIB directory, which the machines of other tests share.
    let shadows = tempfile::tempdir().unwrap();
    let mut command = clean_command(program);
    command.env("CIB_shadow_dir", shadows.path());
    let text =
        Outcome::of(command.arg0("crm_simulate").args(["--simulate", "-x"]).arg(input)).ok()?;
    let lines = text
        .lines()
        .filter(|line| line.contains("* Resource action:") || line.contains("* Fencing "));
    let action = |line: &str| {
        Vec::from_iter(line.split_whitespace().skip(1)).join(" ").replace("Resource action: ", "")
    };
    let mut actions: Vec<_> = lines.map(action).collect();
    actions.sort();
    Some(actions)
}
