//! `check`: tests whether a node can start with the current configuration.

use std::path::{Path, PathBuf};
use std::process::ExitCode;

use anstream::{print, println};
use clap::Args;
use cluster_admin::preflight;
use cluster_admin::preflight::{Environment, Findings};
use cluster_configuration::settings::{LogSettings, Places};
use cluster_configuration::{NodeSettings, SettingsError, advice};
use cpg::configuration::Crypto;

use crate::arguments::StateDirectory;
use crate::commands::install;

/// Status of a configuration with which no node starts, the same that `run` ends with.
const UNUSABLE: u8 = 78;

/// A configuration to start from.
const EXAMPLE: &str = include_str!("../../../examples/corosync.conf");

/// Options of `check`.
#[derive(Debug, Clone, Args)]
pub struct Arguments {
    /// Directory of corosync.conf, or the file itself
    #[arg(value_name = "DIR", default_value = "/etc/corosync")]
    config: PathBuf,
    /// This node's name in the nodelist (default: found by host name or address)
    #[arg(long, value_name = "NAME")]
    name: Option<String>,
    #[command(flatten)]
    state: StateDirectory,
    /// Print a corosync.conf for three nodes, with explanations
    #[arg(long)]
    example: bool,
    /// For `adopt`: on success, print a line for each warning and nothing else
    #[arg(long, hide = true)]
    only_warnings: bool,
}

fn complain(error: &SettingsError) {
    eprintln!("{error}");
    if let Some(step) = advice::next_step(error) {
        eprintln!("Next step: {step}.");
    }
}

/// Loads the configuration as a node would and prints the result.
pub fn run(arguments: &Arguments) -> ExitCode {
    if arguments.example {
        print!("{EXAMPLE}");
        return ExitCode::SUCCESS;
    }
    let Some((node, findings)) =
        usable(&arguments.config, arguments.name.as_deref(), &arguments.state)
    else {
        return ExitCode::from(UNUSABLE);
    };
    if arguments.only_warnings {
        findings.warnings().iter().for_each(|warning| println!("{}", warning.replace('\n', " ")));
        return ExitCode::SUCCESS;
    }
    println!("{}", describe(&node));
    for warning in findings.warnings() {
        println!("Note: {warning}");
    }
    println!("The configuration is valid: a node can start.");
    ExitCode::SUCCESS
}

/// Runs the preflight checks. If a node could not start, prints all findings and returns nothing.
pub fn usable(config: &Path, name: Option<&str>, state: &Path) -> Option<(NodeSettings, Findings)> {
    let node = NodeSettings::read(&Places {
        config: config.to_owned(),
        name: name.map(str::to_owned),
        state: state.to_owned(),
        ocf_root: "/usr/lib/ocf".into(),
        fence_agents: "/usr/sbin".into(),
        ipc_directory: None,
        schema: String::new(),
        watchdog: None,
        log: LogSettings::default(),
    });
    let node = node.inspect_err(complain).ok()?;
    let mut findings = preflight::check(&node, &Environment::of_unit());
    // `run` finds out by opening them.
    preflight::check_log_files(&node, &mut findings);
    let of_host = [
        preflight::agent_warnings(&node),
        preflight::service_warnings(&node),
        install::package_warnings(),
        preflight::replaced_units(Path::new("/")),
    ];
    of_host.into_iter().flatten().for_each(|warning| findings.warning(warning));
    if findings.errors().is_empty() {
        return Some((node, findings));
    }
    findings.warnings().iter().for_each(|warning| eprintln!("Note: {warning}"));
    findings.errors().iter().for_each(|error| eprintln!("{error}"));
    None
}

fn describe(node: &NodeSettings) -> String {
    let cluster = node.cluster();
    let mut lines = vec![format!(
        "This host is node {} ({}) of the cluster {}.",
        node.name,
        node.id,
        cluster.cluster_name.as_deref().unwrap_or("without a name")
    )];
    for configured in &cluster.nodes {
        let name = configured.name.as_deref().unwrap_or("without a name");
        let addresses: Vec<String> =
            cluster.addresses(configured).iter().map(|end| end.address.to_string()).collect();
        lines.push(format!("  node {}: {name}, {}", configured.id, addresses.join(" and ")));
    }
    if let Ok((votes, device)) = node.votes() {
        let arbiter = if device.is_some() { ", with a quorum device" } else { "" };
        lines.push(format!("Votes expected: {}{arbiter}.", votes.expected_votes));
    }
    let tolerance = cluster_policy::health::describe_tolerance(cluster.timing.tolerance());
    lines.push(format!("Before it is excluded, {tolerance}."));
    lines.push(match &cluster.crypto {
        Crypto::Off => "Messages are not encrypted.".to_owned(),
        Crypto::On { inline_key: Some(_), .. } => {
            "Messages are encrypted with the key in the file itself.".to_owned()
        }
        Crypto::On { key_file, .. } => {
            format!("Messages are encrypted with the key in {}.", key_file.display())
        }
    });
    lines.join("\n")
}
