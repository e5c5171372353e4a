//! Compares the stored CIB with this host's systemd units and alert agents.

use std::os::unix::fs::PermissionsExt;
use std::time::Duration;

use cib_model::Element;
use cib_model::self_healing::UNIT_LIMIT;
use cib_model::settings::inheritance::DEFAULT_TIMEOUT_MS;
use cib_model::settings::{ClusterOption, MetaAttribute, Settings};
use cluster_configuration::NodeSettings;

/// The operations that time out before their units do, and the alerts that cannot run. It asks systemd, so the start of
/// a node does not wait for it.
pub fn service_warnings(node: &NodeSettings) -> Vec<String> {
    let Some(cib) = super::stored_cib(node) else { return Vec::new() };
    let settings = Settings::at(&cib, cluster_client::now());
    let warnings = cib.elements().flat_map(|element| match (element.name(), element.xml_id()) {
        ("primitive", Some(id)) => short_timeouts(&settings, id),
        ("alert", Some(id)) => Vec::from_iter(missing_agent(element, id)),
        _ => Vec::new(),
    });
    warnings.collect()
}

fn short_timeouts(settings: &Settings<'_>, id: &str) -> Vec<String> {
    let Some(agent) =
        settings.agent(id).filter(|agent| matches!(agent.class, "systemd" | "service"))
    else {
        return Vec::new();
    };
    let follows_unit =
        agent.class == "systemd" && settings.options().flag(ClusterOption::SelfHealing);
    let default = if follows_unit {
        UNIT_LIMIT
    } else {
        Duration::from_millis(DEFAULT_TIMEOUT_MS.unsigned_abs())
    };
    let short = crate::bus::timeouts(agent.agent).into_iter().filter_map(|(action, of_unit)| {
        let configured = settings.operation(id, action, Duration::ZERO).time(MetaAttribute::Timeout).filter(|time| !time.is_zero());
        let timeout = configured.unwrap_or(default);
        let allowed = match of_unit {
            Some(time) if timeout < time => format!("{} s", time.as_secs()),
            // Any timeout is shorter then, so only one that nobody has chosen is reported.
            None if configured.is_none() && !follows_unit => "any time".to_owned(),
            _ => return None,
        };
        let consequence = if action == "stop" { "can get the node fenced" } else { "counts as failed" };
        Some(format!(
            "the {action} of {id} has a timeout of {} s, but its unit may take {allowed}; a slow {action} {consequence}",
            timeout.as_secs()
        ))
    });
    short.collect()
}

fn missing_agent(alert: Element<'_>, id: &str) -> Option<String> {
    let path = alert.attribute("path")?;
    let problem = match std::fs::metadata(path) {
        Ok(file) if file.is_file() && file.permissions().mode() & 0o111 != 0 => return None,
        Ok(_) => "not an executable file".to_owned(),
        Err(error) => error.to_string(),
    };
    Some(format!("alert {id} cannot run: {path}: {problem}"))
}
