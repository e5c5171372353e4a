//! The cluster options that the controller uses.

pub(crate) mod alerts;

use std::time::Duration;

use cib_model::document::References;
use cib_model::nvpair::{BOOTSTRAP_OPTIONS, Blocks, NameValues};
use cib_model::rule::{NextChange, RuleInput};
use cib_model::scalar::{parse_boolean, parse_interval_ms};
use cib_model::{DateTime, Document, Element, Score};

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
    /// The delay before a new transition is calculated; zero for none.
    pub transition_delay: Duration,
    /// How often to rerun the scheduler for time-based changes; zero disables this.
    pub recheck_interval: Duration,
    /// How long a member may be without a running controller before it is fenced; zero for no limit.
    pub node_pending_timeout: Duration,
    /// How often fencing of a node may fail before the DC stops retrying.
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
        Options {
            dc_deadtime: Duration::from_secs(20),
            election_timeout: Duration::from_secs(120),
            integration_timeout: Duration::from_secs(180),
            finalization_timeout: Duration::from_secs(1800),
            shutdown_escalation: Duration::from_secs(1200),
            shutdown_lock: false,
            transition_delay: Duration::ZERO,
            recheck_interval: Duration::from_secs(900),
            node_pending_timeout: Duration::ZERO,
            fencing_max_attempts: 10,
            panic_when_fenced: false,
            panic_without_quorum: false,
            node_action_limit: 0,
            load_threshold: 0.8,
            alerts: Vec::new(),
            written: Vec::new(),
            set: None,
        }
    }
}

impl Options {
    /// Reads the options from a `configuration` element. Invalid values are replaced by their defaults.
    pub fn read(configuration: &Document, now: DateTime) -> Options {
        let root = configuration.root();
        let mut options = Options { alerts: alerts::read(root, now), ..Options::default() };
        let Some(crm_config) = root.child("crm_config") else { return options };
        let references = References::new(configuration);
        let mut values = NameValues::default();
        let set = "cluster_property_set";
        Blocks::read(crm_config, set, Some(BOOTSTRAP_OPTIONS), &references, now).fill(
            &RuleInput::at(now),
            &mut values,
            &mut NextChange::default(),
        );
        let given = |names: &[&str]| names.iter().find_map(|name| values.get(name));
        let time = |names: &[&str], default: Duration| {
            let millis = given(names).and_then(|text| parse_interval_ms(text).ok());
            millis.map_or(default, Duration::from_millis)
        };
        let number = |names: &[&str], default: u32| {
            let score = given(names).and_then(|text| Score::parse(text).ok());
            score.and_then(|score| score.value().try_into().ok()).unwrap_or(default)
        };
        let word = |names: &[&str]| given(names).unwrap_or_default().to_ascii_lowercase();
        options.dc_deadtime = time(&["dc-deadtime"], options.dc_deadtime);
        options.election_timeout = time(&["election-timeout"], options.election_timeout);
        options.integration_timeout = time(
            &["join-integration-timeout", "crmd-integration-timeout"],
            options.integration_timeout,
        );
        options.finalization_timeout = time(
            &["join-finalization-timeout", "crmd-finalization-timeout"],
            options.finalization_timeout,
        );
        options.shutdown_escalation = time(&["shutdown-escalation"], options.shutdown_escalation);
        options.shutdown_lock = given(&["shutdown-lock"]).is_some_and(is_true);
        options.transition_delay =
            time(&["transition-delay", "crmd-transition-delay"], Duration::ZERO);
        options.recheck_interval = time(&["cluster-recheck-interval"], options.recheck_interval);
        options.node_pending_timeout = time(&["node-pending-timeout"], Duration::ZERO);
        options.fencing_max_attempts =
            number(&["fencing-max-attempts", "stonith-max-attempts"], options.fencing_max_attempts);
        options.panic_when_fenced = word(&["fencing-reaction", "fence-reaction"]) == "panic";
        options.panic_without_quorum = matches!(&*word(&["no-quorum-policy"]), "fence" | "suicide");
        options.node_action_limit = number(&["node-action-limit"], 0);
        let percent = given(&["load-threshold"]).map(|text| text.trim().trim_end_matches('%'));
        if let Some(percent) = percent.and_then(|text| text.parse::<f64>().ok())
            && percent >= 0.0
        {
            options.load_threshold = percent / 100.0;
        }
        options.read_written(crm_config);
        options
    }

    fn read_written(&mut self, crm_config: Element<'_>) {
        for set in crm_config.children_named("cluster_property_set") {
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
