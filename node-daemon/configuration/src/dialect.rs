//! The release of Pacemaker whose output our CLI tools give, where scripts depend on the difference.
//!
//! The setting is in a file that every user can read, because the kernel starts DRBD's handlers without an environment.

use std::path::Path;
use std::sync::LazyLock;
use std::{fs, io};

use cluster_types::files::AtomicFile;
use cluster_types::log;

use crate::environment::Environment;
use crate::findings::Findings;
use crate::settings::default_state;

const FILE: &str = "/etc/default/understudy-tools";
const VARIABLE: &str = "UNDERSTUDY_DIALECT";
const DRBD_HANDLERS: [&str; 2] =
    ["/usr/lib/drbd/crm-fence-peer.9.sh", "/usr/lib/drbd/crm-fence-peer.sh"];
/// Agents of the provider `heartbeat`, each with a text that only its versions for 2.1 contain.
const AGENTS: [(&str, &str); 3] = [
    ("azure-events", "== \"pending\""),
    ("azure-events-az", "== \"pending\""),
    ("rabbitmq-cluster", "[@crmd='online']"),
];

/// The value in the environment, or else in the host's file.
fn setting() -> Option<String> {
    let of_process = std::env::var(VARIABLE).ok().filter(|value| !value.is_empty());
    of_process.or_else(|| Environment::of_files(&[FILE]).get(VARIABLE).map(str::to_owned))
}

/// Whether the tools answer as those of Pacemaker 2.1 do.
pub fn is_2_1() -> bool {
    static IS_2_1: LazyLock<bool> = LazyLock::new(|| setting().is_some_and(|value| value == "2.1"));
    *IS_2_1
}

/// Whether this host has a node from before the setting existed, and no dialect was chosen since.
pub fn is_unset_after_upgrade() -> bool {
    setting().is_none() && default_state().exists()
}

/// Whether the host's node has never run, and has no setting. A node with another state directory is not the host's.
fn is_new_node(state: &Path) -> bool {
    let is_missing = |path: &Path| {
        path.symlink_metadata().is_err_and(|error| error.kind() == io::ErrorKind::NotFound)
    };
    state == default_state()
        && [FILE.into(), state.join("cib"), state.join("pengine")].iter().all(|it| is_missing(it))
}

fn for_new_node() -> &'static str {
    let system = Environment::of_files(&["/etc/os-release"]);
    let is_debian_12 = (system.get("ID"), system.get("VERSION_ID")) == (Some("debian"), Some("12"));
    if is_debian_12 || old_drbd_handler().is_some() { "2.1" } else { "3.0" }
}

/// Writes the setting before a node's first start, so that no later upgrade changes the output.
pub fn initialize(state: &Path) {
    if !is_new_node(state) {
        return;
    }
    let line = format!("{VARIABLE}={}", for_new_node());
    let text =
        format!("# The Pacemaker release whose output scripts expect: 2.1 or 3.0.\n{line}\n");
    match AtomicFile::new(Path::new(FILE)).mode(0o644).write(text.as_bytes()) {
        Ok(()) => log::info!("supervisor: wrote {line} to {FILE}"),
        Err(error) => log::warn!("supervisor: failed to write {line} to {FILE}: {error}"),
    }
}

fn script(path: &Path) -> String {
    path.is_file().then(|| fs::read_to_string(path).ok()).flatten().unwrap_or_default()
}

/// Newer handlers match `in_ccm` against a pattern, to recognize a timestamp. The one for DRBD 8 counts only alone.
fn old_drbd_handler() -> Option<&'static str> {
    let path = DRBD_HANDLERS.into_iter().find(|path| Path::new(path).exists())?;
    let text = script(path.as_ref());
    (text.contains("$in_ccm") && !text.contains("$in_ccm =~")).then_some(path)
}

/// Warns about an invalid setting, and about scripts that would misread our tools. `is_used` takes an agent's name.
pub fn check(node: &crate::NodeSettings, is_used: impl Fn(&str) -> bool, findings: &mut Findings) {
    // The scripts do not get this process's environment.
    let file = Environment::of_files(&[FILE]);
    file.check_files(findings);
    for (name, _) in file.iter().filter(|(name, _)| *name != VARIABLE) {
        findings.warning(format!("{FILE}: {name} has no effect; the only setting is {VARIABLE}"));
    }
    if let Some(value) = setting().filter(|value| value != "2.1" && value != "3.0") {
        findings
            .warning(format!("{VARIABLE} has no effect: {value:?} is not valid; use 2.1 or 3.0"));
    }
    let has_our_tools = ["/usr/sbin/cibadmin", "/usr/local/sbin/cibadmin"]
        .iter()
        .any(|path| fs::canonicalize(path).is_ok_and(|path| !path.ends_with("cibadmin")));
    let dialect = file.get(VARIABLE).or_else(|| is_new_node(&node.state).then(for_new_node));
    if !has_our_tools || dialect == Some("2.1") {
        return;
    }
    let directory = node.ocf_root.join("resource.d/heartbeat");
    let agents = AGENTS
        .into_iter()
        .filter(|(name, text)| is_used(name) && script(&directory.join(name)).contains(text))
        .map(|(name, _)| format!("ocf:heartbeat:{name} will misread the cluster's state"));
    let handler = old_drbd_handler()
        .map(|path| format!("DRBD's fence handler {path} will wait for its whole timeout"));
    for consequence in handler.into_iter().chain(agents) {
        findings.warning(format!(
            "{consequence}: it expects the output of Pacemaker 2.1, and the CLI tools give that of 3.0; \
             run `echo {VARIABLE}=2.1 >{FILE}`, which needs no restart"
        ));
    }
}
