//! The checks that precede the start of a node. `run`, `check` and `adopt` all call [`check`], so they agree.
//!
//! A check only reads: it must be safe while Understudy or Pacemaker is running.

mod agents;
mod cib;
pub mod dlm;
pub mod fence_devices;
mod files;
mod network;
mod ports;
mod quorum;
#[cfg(feature = "remote")]
mod remote_key;
mod services;
mod unit_files;
pub mod variables;
mod watchdog;

pub use self::quorum::quorum_warnings;
pub use agents::agent_warnings;
pub use cib::unsupported;
pub use cluster_configuration::environment::Environment;
pub use cluster_configuration::findings::{Findings, with_next_step};
pub use files::check_log_files;
pub use ports::socket;
pub use services::service_warnings;
pub use unit_files::{REPLACES, replaced_units};

use cluster_configuration::NodeSettings;
use cluster_configuration::findings::ReloadChecks;

pub const RELOAD: ReloadChecks =
    ReloadChecks { refusal: fence_devices::shifted_keys, new_warnings, quorum_warnings };

/// Runs every check: those of [`check_start`], that of a key in an NSS database, and the one that the fencer makes once it has the CIB.
pub fn check(node: &NodeSettings, environment: &Environment) -> Findings {
    let mut findings = check_start(node, environment);
    quorum::check_nss_key(node, &mut findings);
    if let Some(cib) = stored_cib(node) {
        watchdog::check_cib(node, environment, &cib, &mut findings);
    }
    findings
}

pub fn stored_cib(node: &NodeSettings) -> Option<cib_model::Document> {
    cib::read(&cib::path(node)).ok()?
}

/// The checks before a whole node starts.
pub fn check_start(node: &NodeSettings, environment: &Environment) -> Findings {
    check_start_with(node, environment, &[])
}

/// [`check_start`] for a program that has these fence agents built in.
pub fn check_start_with(
    node: &NodeSettings,
    environment: &Environment,
    built_in: &[&str],
) -> Findings {
    let mut findings = check_host(node, environment, built_in);
    watchdog::check(node, environment, &mut findings);
    findings
}

/// The findings about votes and the watchdog that a change of the settings would add.
pub fn new_warnings(
    old: &NodeSettings,
    new: &NodeSettings,
    environment: &Environment,
) -> Vec<String> {
    let warnings = |node| {
        let mut findings = Findings::default();
        watchdog::check(node, environment, &mut findings);
        [findings.errors(), &quorum_warnings(node), findings.warnings()].concat()
    };
    // A warning may begin with a line number, which an edit shifts.
    let place = format!("{}:", old.map().file());
    let text = |warning: &str| {
        let rest = warning.strip_prefix(&place).unwrap_or(warning);
        rest.trim_start_matches(|c: char| c.is_ascii_digit()).to_owned()
    };
    let known: Vec<String> = warnings(old).iter().map(|warning| text(warning)).collect();
    warnings(new).into_iter().filter(|warning| !known.contains(&text(warning))).collect()
}

/// The checks before messaging alone starts. They leave out sbd, which starts at the same time.
pub fn check_messaging(node: &NodeSettings, environment: &Environment) -> Findings {
    check_host(node, environment, &[])
}

fn check_host(node: &NodeSettings, environment: &Environment, built_in: &[&str]) -> Findings {
    let mut findings = Findings::default();
    for warning in &node.cluster().warnings {
        findings.warning(warning);
    }
    network::check(node, &mut findings);
    if let Err(error) = node.key() {
        findings.unusable(&error);
    }
    quorum::check(node, &mut findings);
    variables::check(environment, variables::Daemon::Cluster, &mut findings);
    files::check(node, &mut findings);
    #[cfg(feature = "remote")]
    remote_key::check(environment, &mut findings);
    cib::check(node, environment, built_in, &mut findings);
    findings
}
