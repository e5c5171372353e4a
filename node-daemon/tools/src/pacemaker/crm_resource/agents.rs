//! Lists the installed agents and shows their metadata.

use cluster_admin::installed;
use cluster_admin::installed::{paths, units};
use lrm::agent::{AgentSpec, Standard};

use super::refused;
use crate::pacemaker::exit;
use crate::pacemaker::output::{Output, escape};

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

/// `--list-agents`
pub fn agents(of: &str, out: &mut Output) -> u8 {
    let (standard, provider) = match of.split_once(':') {
        Some((standard, provider)) => (standard, Some(provider)),
        None => (of, None),
    };
    let names = installed::names(&Standard::from_name(standard), provider, &units());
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

/// `--show-metadata`
pub fn metadata(of: &str, out: &mut Output) -> u8 {
    let invalid = || format!("'{of}' is not a valid agent specification");
    let Ok(agent) = of.parse::<AgentSpec>() else {
        return refused(out, &invalid(), exit::NO_SUCH);
    };
    let text = installed::metadata(agent);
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
