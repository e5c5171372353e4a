//! Lists the installed agents and shows their metadata.

use std::sync::Arc;

use lrm::agent::{AgentSpec, Standard};
use lrm::driver::{AgentPaths, Driver, DriverConfig, SystemdConfig, describe_unit, list_units};
use lrm::executor::EventKind;
use lrm::metadata::systemd_metadata;
use lrm::operation::ClientId;

use super::refused;
use crate::exit;
use crate::output::{Output, escape};

/// The agent search paths, from the environment.
pub fn paths() -> AgentPaths {
    let mut paths = AgentPaths::default();
    if let Some(directory) = std::env::var_os(crate::stonith_admin::AGENTS_VARIABLE) {
        paths.fence = directory.into();
    }
    paths
}

/// Names of units; none without systemd.
fn units() -> Vec<String> {
    list_units(&SystemdConfig::default()).unwrap_or_default()
}

/// `--list-standards`
pub fn standards(out: &mut Output) -> u8 {
    let names: Vec<String> =
        paths().standards(&units()).iter().map(|name| (*name).to_owned()).collect();
    names.iter().for_each(|name| out.line(name));
    out.items("standards", None, &names);
    exit::OK
}

fn listed(open: &str, close: &str, item: &str, names: &[String], out: &mut Output) {
    out.xml(&format!("  <{open}>\n"));
    for name in names {
        out.line(name);
        out.xml(&format!("    <{item}>{}</{item}>\n", escape(name)));
    }
    out.xml(&format!("  </{close}>\n"));
}

/// `--list-ocf-providers`
pub fn providers(out: &mut Output) -> u8 {
    listed("providers standard=\"ocf\"", "providers", "provider", &paths().providers(), out);
    exit::OK
}

/// `--list-ocf-alternatives`
pub fn alternatives(agent: &str, out: &mut Output) -> u8 {
    let names = paths().providers_of(agent);
    if names.is_empty() {
        return refused(out, &format!("No OCF providers found for {agent}"), exit::NO_SUCH);
    }
    let open = format!("providers for=\"{}\"", escape(agent));
    listed(&open, "providers", "provider", &names, out);
    exit::OK
}

/// The installed agents of a standard; for `stonith`, the Linux-HA plugins first.
pub fn installed(standard: &Standard, provider: Option<&str>, units: &[String]) -> Vec<String> {
    let mut names = paths().agents(Some(standard), provider, units).unwrap_or_default();
    if *standard == Standard::Stonith {
        names.splice(0..0, crate::stonith_admin::plugins());
    }
    names
}

/// `--list-agents`
pub fn agents(of: &str, out: &mut Output) -> u8 {
    let (standard, provider) = match of.split_once(':') {
        Some((standard, provider)) => (standard, Some(provider)),
        None => (of, None),
    };
    let names = installed(&Standard::from_name(standard), provider, &units());
    if names.is_empty() {
        let provider = provider.map(|p| format!(" and provider '{p}'")).unwrap_or_default();
        let text = format!("No agents found for standard '{standard}'{provider}");
        return refused(out, &text, exit::ERROR);
    }
    let of_provider = provider.map(|p| format!(" provider=\"{}\"", escape(p))).unwrap_or_default();
    let open = format!("agents standard=\"{}\"{of_provider}", escape(standard));
    listed(&open, "agents", "agent", &names, out);
    exit::OK
}

/// An agent's metadata.
///
/// # Errors
/// When the agent does not exist or returns no metadata.
pub fn described(agent: AgentSpec) -> Result<String, String> {
    match agent.standard() {
        Standard::Stonith => crate::stonith_admin::describe(agent.kind()),
        Standard::Systemd => describe(agent.kind()),
        _ => ask(agent),
    }
}

/// `--show-metadata`
pub fn metadata(of: &str, out: &mut Output) -> u8 {
    let invalid = || format!("'{of}' is not a valid agent specification");
    let Ok(agent) = of.parse::<AgentSpec>() else {
        return refused(out, &invalid(), exit::NO_SUCH);
    };
    let text = described(agent);
    match text {
        Ok(text) => {
            if out.is_xml() {
                let inner = text.replace("]]>", "]]]]><![CDATA[>");
                out.xml(&format!("  <metadata><![CDATA[{inner}]]></metadata>\n"));
            } else {
                out.raw(&text);
            }
            exit::OK
        }
        Err(reason) => {
            log::debug!("{reason}");
            let text = format!("Metadata query for {of} failed: No such device or address");
            refused(out, &text, exit::NO_SUCH)
        }
    }
}

/// What systemd says of a unit, in the form of an agent's metadata.
fn describe(unit: &str) -> Result<String, String> {
    let found =
        describe_unit(&SystemdConfig::default(), unit).map_err(|error| error.to_string())?;
    let description = found.ok_or_else(|| format!("systemd unit {unit} not found"))?;
    Ok(systemd_metadata(unit, Some(&description)))
}

fn ask(agent: AgentSpec) -> Result<String, String> {
    let config = DriverConfig { paths: paths(), ..DriverConfig::default() };
    let mut driver = Driver::new(config).map_err(|error| error.to_string())?;
    driver.metadata(ClientId(1), Arc::new(agent)).map_err(|error| error.to_string())?;
    loop {
        driver.turn(None).map_err(|error| error.to_string())?;
        while let Some(event) = driver.poll_event() {
            if let EventKind::Metadata { result, .. } = event.kind {
                return result;
            }
        }
    }
}
