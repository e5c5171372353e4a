//! The option `understudy-self-healing`, and what the scheduler, the controller and `status` share of it.

#![allow(missing_docs, reason = "items are documented where the name does not suffice")]

use std::net::IpAddr;
use std::time::Duration;

use ipnet::IpNet;

use crate::agents::AgentKind;
use crate::records::{DeadLink, Record};
use crate::settings::{ClusterOption, MetaAttribute, Settings};
use crate::{DateTime, Document};

pub const OPTION: &str = ClusterOption::SelfHealing.name();
/// A new value of this transient attribute makes every node send a test to each alert.
pub const ALERT_TEST: &str = "understudy-alert-test";
/// How long a start or stop without a timeout of its own waits for systemd, which enforces those of the unit.
pub const UNIT_LIMIT: Duration = Duration::from_secs(15 * 60);

/// Identifies a health check in its [record](crate::records::HealthCheck).
pub fn health_check_digest(primitive: &str, check: &str, timeout_ms: i64) -> String {
    crate::digest::md5_hex(format!("{primitive} {timeout_ms} {check}"))
}

/// Whether a resource has the `migration-threshold` that comes with self-healing, and not an administrator's.
pub fn has_default_threshold(settings: &Settings<'_>, resource: &str) -> bool {
    settings
        .meta(resource)
        .source(MetaAttribute::MigrationThreshold.name())
        .is_some_and(crate::configuration::initial::is_initial_default)
}

/// The parameter that holds the address, if the agent manages a floating one.
pub fn address_parameter(agent: &str) -> Option<&'static str> {
    match AgentKind::of(agent) {
        AgentKind::Address { parameter } => Some(parameter),
        _ => None,
    }
}

/// Each address resource with each dead link that it uses or would use.
pub fn dead_links(cib: &Document, now: DateTime) -> Vec<(&str, DeadLink)> {
    let links = Vec::from_iter(DeadLink::read(cib));
    let (settings, mut found) = (Settings::at(cib, now), Vec::new());
    for resource in settings.resources().take_while(|_| !links.is_empty()) {
        let parameter =
            settings.agent_of(resource).and_then(|agent| address_parameter(agent.agent));
        let Some((id, parameter)) = resource.xml_id().zip(parameter) else { continue };
        for link in &links {
            let parameters = settings.parameters(id, Some(&link.node));
            let address = parameters.get(parameter).unwrap_or_default();
            let is_used = match parameters.get("nic").filter(|name| !name.is_empty()) {
                Some(name) => name.split(':').next() == Some(&link.link),
                None => {
                    let matches = link.networks.split(' ').filter_map(|entry| {
                        let length = prefix_match(entry.trim_start_matches('!'), address)?;
                        Some((length, entry.starts_with('!')))
                    });
                    matches.max().is_some_and(|(_, is_elsewhere)| !is_elsewhere)
                }
            };
            found.extend(is_used.then(|| (id, link.clone())));
        }
    }
    found
}

/// The length of the network's prefix, if the address is in it.
fn prefix_match(network: &str, address: &str) -> Option<u8> {
    let (network, address): (IpNet, IpAddr) = (network.parse().ok()?, address.parse().ok()?);
    network.contains(&address).then(|| network.prefix_len())
}
