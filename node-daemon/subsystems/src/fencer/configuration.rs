//! Extracts one node's fencing configuration from a CIB.

use std::time::Duration;

use cib_model::configuration::watchdog::Setting;
use cib_model::{DateTime, Document};
use cluster_messages::{CibUpdate, Scope};
use fencing::fencer::Configuration;
use fencing::watchdog::WatchdogMismatch;

/// The fencing configuration that a CIB yields at a given time.
pub struct Reading {
    /// The fencer's configuration.
    pub configuration: Configuration,
    /// When date-based rules may evaluate differently, in epoch seconds.
    pub recheck_by: Option<i64>,
}

impl std::fmt::Debug for Reading {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Reading").field("recheck_by", &self.recheck_by).finish_non_exhaustive()
    }
}

/// Reads the fencing configuration for the named node from a CIB or its `configuration` element. `own_watchdog` is the
/// timeout of the node's watchdog, if it has one.
pub fn read(
    document: &Document,
    node: &str,
    own_watchdog: Option<Duration>,
    now: DateTime,
) -> Reading {
    let read = cluster_infrastructure::fence_config::read(document, node, own_watchdog, now);
    Reading { configuration: read.configuration, recheck_by: read.recheck_by }
}

/// The configured watchdog fencing timeout. Rules do not apply to it.
pub fn watchdog_option(document: &Document) -> Option<&str> {
    cluster_infrastructure::fence_config::watchdog_option(document)
}

/// Whether a CIB update may change the watchdog fencing timeout. Assumes that the id of an `nvpair` contains the name
/// of its option.
pub fn concerns_watchdog(update: &CibUpdate) -> bool {
    let tells = |document: &Document| {
        let mut attributes = document.root().descendants().flat_map(|element| element.attributes());
        attributes.any(|(_, value)| value.contains("-watchdog-timeout"))
    };
    match update {
        CibUpdate::Modify { scope: Scope::Section(name), .. } if name == "status" => false,
        CibUpdate::Create { content, .. }
        | CibUpdate::Modify { content, .. }
        | CibUpdate::Replace { content, .. } => tells(content),
        CibUpdate::Patch(patch) => patch.touches_configuration() && tells(&patch.to_document()),
        _ => false,
    }
}

/// Validates a changed watchdog fencing timeout against this node's watchdog.
#[derive(Debug, Clone)]
pub struct WatchdogCheck {
    /// This node's name.
    pub node: String,
    /// The timeout of this node's watchdog, if it has one.
    pub own: Option<Duration>,
}

impl WatchdogCheck {
    /// Validates the CIB change from `before` to `after`.
    ///
    /// # Errors
    /// When it enables watchdog fencing although this node has no watchdog, or sets too short a timeout.
    pub fn judge(&self, before: &Document, after: &Document) -> Result<(), WatchdogMismatch> {
        if watchdog_option(after) == watchdog_option(before)
            && Setting::read(after) == Setting::read(before)
        {
            return Ok(());
        }
        cluster_infrastructure::fence_config::check_watchdog(after, &self.node, self.own)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_changed_time_has_to_suit_the_watchdog_of_the_node_that_is_asked() {
        let cib = |time: &str, device: &str| {
            let pair = format!("<nvpair id='w' name='stonith-watchdog-timeout' value='{time}'/>");
            let text = format!(
                "<cib><configuration><crm_config><cluster_property_set id='o'>{pair}\
                 </cluster_property_set></crm_config><nodes><node id='1' uname='n1'/></nodes>\
                 <resources>{device}</resources></configuration></cib>"
            );
            Document::parse(&text).unwrap()
        };
        let for_others = "<primitive id='watchdog' class='stonith' type='fence_watchdog'>\
            <instance_attributes id='i'><nvpair id='h' name='pcmk_host_list' value='n2'/>\
            </instance_attributes></primitive>";
        for (own, before, after, device, fits) in [
            (Some(5), "0", "10s", "", true),
            (Some(5), "0", "9s", "", false),
            (Some(5), "9s", "9s", "", true),
            (None, "0", "10s", "", false),
            (None, "0", "-1", "", true),
            (None, "10s", "0", "", true),
            (None, "0", "10s", for_others, true),
        ] {
            let check = WatchdogCheck { node: "n1".to_owned(), own: own.map(Duration::from_secs) };
            let judged = check.judge(&cib(before, device), &cib(after, device));
            assert_eq!(judged.is_ok(), fits, "{own:?} {before} {after}: {judged:?}");
        }
    }
}
