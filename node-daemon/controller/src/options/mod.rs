//! The cluster options that the controller uses.

pub(crate) mod alerts;

use std::time::Duration;

use cib_model::nvpair::BOOTSTRAP_OPTIONS;
use cib_model::scalar::parse_boolean;
use cib_model::settings::{ClusterOption, Settings};
use cib_model::{DateTime, Document, Element};

/// The validated cluster options that the controller uses.
#[derive(Debug, Clone, PartialEq)]
pub struct Options {
    /// How long to wait for a DC before electing one.
    pub dc_deadtime: Duration,
    /// How long an election may take.
    pub election_timeout: Duration,
    /// How long the DC waits for nodes to answer a join offer.
    pub integration_timeout: Duration,
    /// How long the DC waits for nodes to confirm their join.
    pub finalization_timeout: Duration,
    /// How long a graceful shutdown may take.
    pub shutdown_escalation: Duration,
    /// Whether resources stay locked to their node during its clean shutdown, instead of being recovered elsewhere.
    pub shutdown_lock: bool,
    /// Whether nodes may be fenced.
    pub fencing_enabled: bool,
    /// The delay before a new transition is calculated; zero for none.
    pub transition_delay: Duration,
    /// How often to rerun the scheduler for time-based changes; zero disables this.
    pub recheck_interval: Duration,
    /// How long a member may be without a running controller before it is fenced; zero for no limit.
    pub node_pending_timeout: Duration,
    /// How often fencing of a node may fail before the DC stops retrying, if the option is set.
    pub fencing_max_attempts: u32,
    /// Whether a node that learns that it was fenced self-fences, instead of only leaving the cluster.
    pub panic_when_fenced: bool,
    /// Whether a node with a watchdog self-fences when it loses quorum.
    pub panic_without_quorum: bool,
    /// The maximum number of concurrent actions per node.
    pub node_action_limit: u32,
    /// The fraction of CPU capacity above which actions are throttled; it may exceed 1, and 0 disables throttling.
    pub load_threshold: f64,
    /// The configured alert agents and their recipients.
    pub alerts: Vec<alerts::Alert>,
    /// The `nvpair` id, name and value of each configured cluster option, which the DC needs to update its own options.
    pub written: Vec<(String, String, String)>,
    /// Id of the property set to which the DC writes its options.
    pub set: Option<String>,
}

impl Default for Options {
    fn default() -> Options {
        Options::read(&Document::new("configuration"), DateTime::from_epoch(0, 0))
    }
}

impl Options {
    /// Reads the options from a `configuration` element. Invalid values are replaced by their defaults.
    pub fn read(configuration: &Document, now: DateTime) -> Options {
        let (root, values) = (configuration.root(), Settings::at(configuration, now).options());
        let time = |key: ClusterOption| values.time(key).unwrap_or_default();
        let number = |key: ClusterOption| {
            values.number(key).and_then(|score| score.value().try_into().ok()).unwrap_or(0)
        };
        let word = |key: ClusterOption| values.text(key).unwrap_or_default().to_ascii_lowercase();
        let percent =
            word(ClusterOption::LoadThreshold).trim().trim_end_matches('%').parse::<f64>().ok();
        let mut options = Options {
            dc_deadtime: time(ClusterOption::DcDeadtime),
            election_timeout: time(ClusterOption::ElectionTimeout),
            integration_timeout: time(ClusterOption::JoinIntegrationTimeout),
            finalization_timeout: time(ClusterOption::JoinFinalizationTimeout),
            shutdown_escalation: time(ClusterOption::ShutdownEscalation),
            shutdown_lock: values.flag(ClusterOption::ShutdownLock),
            fencing_enabled: values.flag(ClusterOption::FencingEnabled),
            transition_delay: time(ClusterOption::TransitionDelay),
            recheck_interval: time(ClusterOption::ClusterRecheckInterval),
            node_pending_timeout: time(ClusterOption::NodePendingTimeout),
            fencing_max_attempts: number(ClusterOption::FencingMaxAttempts),
            panic_when_fenced: word(ClusterOption::FencingReaction) == "panic",
            panic_without_quorum: matches!(
                &*word(ClusterOption::NoQuorumPolicy),
                "fence" | "suicide"
            ),
            node_action_limit: number(ClusterOption::NodeActionLimit),
            load_threshold: percent.unwrap_or_default() / 100.0,
            alerts: alerts::read(root, now),
            written: Vec::new(),
            set: None,
        };
        if let Some(section) = root.child("crm_config") {
            options.read_written(section);
        }
        options
    }

    fn read_written(&mut self, crm_config: Element<'_>) {
        let sets = crm_config.children_named("cluster_property_set");
        for set in sets.filter(|set| set.child("rule").is_none()) {
            if self.set.is_none() || set.xml_id() == Some(BOOTSTRAP_OPTIONS) {
                self.set = set.xml_id().map(str::to_owned);
            }
            for pair in set.children_named("nvpair") {
                let facts = (pair.xml_id(), pair.attribute("name"), pair.attribute("value"));
                if let (Some(id), Some(name), Some(value)) = facts {
                    self.written.push((id.to_owned(), name.to_owned(), value.to_owned()));
                }
            }
        }
    }
}

/// Whether a string is a boolean true.
pub fn is_true(text: &str) -> bool {
    parse_boolean(text).unwrap_or(false)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_that_verify_accepts_take_effect() {
        let read = |name: &str, value: &str| {
            let text = format!(
                "<configuration><crm_config><cluster_property_set id='s'><nvpair id='p' name='{name}' value='{value}'/>
                 </cluster_property_set></crm_config></configuration>"
            );
            Options::read(&Document::parse(&text).unwrap(), DateTime::from_epoch(0, 0))
        };
        for (value, fraction) in [("10000%", 100.0), ("62.5%", 0.625), ("0", 0.0), ("NaN", 0.8)] {
            assert_eq!(read("load-threshold", value).load_threshold, fraction, "{value}");
        }
        assert_eq!(read("stonith-max-attempts", "INFINITY").fencing_max_attempts, 1_000_000);
        assert_eq!(read("node-action-limit", "99999999999").node_action_limit, 1_000_000);
        assert!(read("fence-reaction", "Panic").panic_when_fenced);
        assert!(read("no-quorum-policy", "Suicide").panic_without_quorum);
    }
}
