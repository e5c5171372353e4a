//! The settings of a CIB that change what the cluster promises.

use std::collections::BTreeMap;
use std::time::Duration;

use cib_model::Document;

/// Read from the initial configuration, without the product's own option parser.
#[derive(Debug, Default)]
pub struct Policy {
    options: BTreeMap<String, String>,
    /// By resource and name: meta-attributes, and `on-fail` as `ACTION on-fail`.
    resources: BTreeMap<(String, String), String>,
}

impl Policy {
    pub fn of(cib: &Document) -> Policy {
        let mut policy = Policy::default();
        for element in cib.elements() {
            let text = |name| element.attribute(name).unwrap_or_default().to_owned();
            let Some(owner) = element.parent().and_then(|set| set.parent()) else { continue };
            let id = owner.xml_id().unwrap_or_default().to_owned();
            match (owner.name(), element.name()) {
                ("crm_config", "nvpair") => policy.options.insert(text("name"), text("value")),
                ("primitive", "nvpair") => {
                    policy.resources.insert((id, text("name")), text("value"))
                }
                ("primitive", "op") => {
                    policy.resources.insert((id, text("name") + " on-fail"), text("on-fail"))
                }
                _ => None,
            };
        }
        policy
    }

    fn option(&self, name: &str) -> Option<&str> {
        self.options.get(name).map(String::as_str)
    }

    pub(super) fn of_resource(&self, resource: &str, name: &str) -> Option<&str> {
        self.resources.get(&(resource.to_owned(), name.to_owned())).map(String::as_str)
    }

    pub(super) fn without_quorum(&self) -> &str {
        self.option("no-quorum-policy").unwrap_or("stop")
    }

    pub fn ignores_quorum(&self) -> bool {
        self.without_quorum() == "ignore"
    }

    /// Whether a resource has to wait for the fencing of an absent holder.
    pub(super) fn requires_fencing(&self, resource: &str) -> bool {
        self.option("stonith-enabled") != Some("false")
            && !matches!(self.of_resource(resource, "requires"), Some("quorum" | "nothing"))
    }

    pub(super) fn shutdown_escalation(&self) -> Duration {
        let seconds = |text: &str| text.trim_end_matches('s').parse().expect("a time in seconds");
        Duration::from_secs(self.option("shutdown-escalation").map_or(1200, seconds))
    }
}
