//! The files and directories that a node must be able to write.

use std::path::Path;

use cluster_configuration::NodeSettings;

use super::Findings;

pub(super) fn check(node: &NodeSettings, findings: &mut Findings) {
    // The state directory is created with its parents.
    let existing = node.state.ancestors().find(|path| path.exists());
    if let Some(path) = existing.filter(|path| !path.is_dir()) {
        findings.error(format!(
            "cannot create the state directory {}: {} is not a directory",
            node.state.display(),
            path.display()
        ));
    }
}

/// Checks the log files of `corosync.conf`, which `--log-file` replaces.
pub fn check_log_files(node: &NodeSettings, findings: &mut Findings) {
    let logging = &node.cluster().logging;
    let all = &logging.global;
    let mut files: Vec<&String> = (logging.subsystems.values().chain([all]))
        .filter(|own| own.to_logfile.or(all.to_logfile) == Some(true))
        .filter_map(|own| own.logfile.as_ref().or(all.logfile.as_ref()))
        .collect();
    files.sort();
    files.dedup();
    for file in files.into_iter().map(Path::new) {
        let directory = file.parent().filter(|parent| !parent.as_os_str().is_empty());
        if file.is_dir() {
            findings.warning(format!("the log file {} is a directory", file.display()));
        } else if let Some(directory) = directory.filter(|directory| !can_exist(directory)) {
            findings.warning(format!(
                "cannot open the log file {}: its directory does not exist. Next step: mkdir -p {}",
                file.display(),
                directory.display()
            ));
        }
    }
}

/// A node creates the directory, but not its parents.
fn can_exist(directory: &Path) -> bool {
    let parent = directory.parent().filter(|parent| !parent.as_os_str().is_empty());
    !is_missing(directory) || !directory.exists() && !parent.is_some_and(is_missing)
}

/// A user other than root may be unable to tell.
fn is_missing(directory: &Path) -> bool {
    match directory.metadata() {
        Ok(found) => !found.is_dir(),
        Err(error) => error.kind() != std::io::ErrorKind::PermissionDenied,
    }
}
