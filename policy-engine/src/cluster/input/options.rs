//! Cluster options: names, defaults, validation.

use super::blocks::Context;
use super::sections::Sections;
use crate::cluster::Cluster;
use crate::cluster::options::{HealthStrategy, NoQuorumPolicy, Options, PlacementStrategy};
use crate::model::notes::{Level, Notes};
use cib_model::elements::{Cib, Nvpair};
use cib_model::nvpair::{BOOTSTRAP_OPTIONS, Blocks, NameValues};
use cib_model::scalar::{HealthScores, is_true, parse_interval_ms};
use cib_model::settings::{ClusterOption, options};
use cib_model::{Element, Score};

/// Configured values, valid or replaced by the default.
struct Values<'a> {
    table: &'a NameValues<'a>,
    notes: Notes,
}

impl<'a> Values<'a> {
    fn text(&self, option: ClusterOption) -> &'a str {
        options::resolve(self.table, option.name()).value.unwrap_or_default()
    }

    fn validate(&mut self, name: &str) {
        let resolved = options::resolve(self.table, name);
        let Some((spelling, text)) = resolved.configured else { return };
        if spelling != name {
            let text = format!(
                "Support for legacy name '{spelling}' for cluster option '{name}' is deprecated"
            );
            self.notes.message(Level::Info, text);
        }
        if resolved.value != Some(text) {
            let text = format!(
                "Using default value for cluster option '{name}' because '{text}' is invalid"
            );
            self.notes.invalid_value(Level::Error, spelling, text);
        }
    }

    fn flag(&self, option: ClusterOption) -> bool {
        is_true(Some(self.text(option)))
    }

    fn score(&self, option: ClusterOption) -> Score {
        Score::parse(self.text(option)).unwrap_or(Score::ZERO)
    }

    fn ms(&self, option: ClusterOption) -> u64 {
        parse_interval_ms(self.text(option)).unwrap_or(0)
    }
}

/// Reads the options section into the model.
pub(super) fn unpack<'d>(cluster: &mut Cluster<'d>, sections: &Sections<'d>) {
    let mut table = NameValues::default();
    if let Some(section) = sections.crm_config {
        let (first, now) = (Some(BOOTSTRAP_OPTIONS), cluster.now);
        let references = &cluster.lookups.references;
        let blocks = Blocks::read(section, "cluster_property_set", first, references, now);
        cluster.report_problems(&blocks);
        cluster.fill_from(&blocks, Context::default(), &mut table);
    }
    let mut values = Values { table: &table, notes: Notes::default() };
    let only_tasks = crate::cluster::rust_agents::has_only_tasks(cluster.document);
    let options = read(&mut values, cluster.document.root(), cluster.quorate, only_tasks);
    cluster.options = options;
    cluster.notes.extend(&values.notes);
    cluster.fence_device_exists = cluster.options.have_watchdog;
    cluster.unfencing = unfencing_in_use(sections);
}

fn read(values: &mut Values<'_>, root: Element<'_>, quorate: bool, only_tasks: bool) -> Options {
    options::of_scheduler().for_each(|name| values.validate(name));
    let fencing_enabled = values.flag(ClusterOption::FencingEnabled) && !only_tasks;
    let health_strategy = match lower(values.text(ClusterOption::NodeHealthStrategy)).as_str() {
        "migrate-on-red" => HealthStrategy::MigrateOnRed,
        "only-green" => HealthStrategy::OnlyGreen,
        "progressive" => HealthStrategy::Progressive,
        "custom" => HealthStrategy::Custom,
        _ => HealthStrategy::None,
    };
    let health = health_words(health_strategy, values);
    let options = Options {
        no_quorum_policy: NoQuorumPolicy::Stop,
        symmetric: values.flag(ClusterOption::SymmetricCluster),
        stop_all_resources: values.flag(ClusterOption::StopAllResources),
        maintenance_mode: values.flag(ClusterOption::MaintenanceMode),
        self_healing: values.flag(ClusterOption::SelfHealing),
        start_failure_is_fatal: values.flag(ClusterOption::StartFailureIsFatal),
        startup_probes: values.flag(ClusterOption::EnableStartupProbes),
        fencing_enabled,
        only_tasks,
        fencing_action: values.text(ClusterOption::FencingAction).to_owned(),
        fencing_timeout: values.text(ClusterOption::FencingTimeout).to_owned(),
        have_watchdog: values.flag(ClusterOption::HaveWatchdog),
        concurrent_fencing: values.flag(ClusterOption::ConcurrentFencing),
        startup_fencing: fencing_enabled && values.flag(ClusterOption::StartupFencing),
        priority_fencing_delay_ms: values.ms(ClusterOption::PriorityFencingDelay),
        node_pending_timeout_ms: values.ms(ClusterOption::NodePendingTimeout),
        fence_remote_without_quorum: values.flag(ClusterOption::FenceRemoteWithoutQuorum),
        cluster_delay: values.text(ClusterOption::ClusterDelay).to_owned(),
        batch_limit: values.text(ClusterOption::BatchLimit).to_owned(),
        migration_limit: values.text(ClusterOption::MigrationLimit).to_owned(),
        stop_removed_resources: values.flag(ClusterOption::StopRemovedResources),
        cancel_removed_actions: values.flag(ClusterOption::CancelRemovedActions),
        health_strategy,
        health_base: values.score(ClusterOption::NodeHealthBase),
        health_red: health.red,
        health_yellow: health.yellow,
        health_green: health.green,
        placement_strategy: match lower(values.text(ClusterOption::PlacementStrategy)).as_str() {
            "utilization" => PlacementStrategy::Utilization,
            "minimal" => PlacementStrategy::Minimal,
            "balanced" => PlacementStrategy::Balanced,
            _ => PlacementStrategy::Default,
        },
        shutdown_lock: values.flag(ClusterOption::ShutdownLock),
        shutdown_lock_limit_ms: values.ms(ClusterOption::ShutdownLockLimit),
        cluster_name: values.table.get(ClusterOption::ClusterName.name()).map(str::to_owned),
    };
    let policy = lower(values.text(ClusterOption::NoQuorumPolicy));
    let no_quorum_policy = no_quorum_policy(&policy, fencing_enabled, root, quorate, values);
    if !quorate && no_quorum_policy != NoQuorumPolicy::Ignore {
        let text = "Fencing and resource management disabled due to lack of quorum";
        values.notes.message(Level::Warning, text);
    }
    Options { no_quorum_policy, ..options }
}

fn lower(text: &str) -> String {
    text.to_ascii_lowercase()
}

/// The policy in effect. `fence` falls back to `stop` if fencing is disabled or the cluster never
/// had quorum, since a cluster that starts would fence itself.
fn no_quorum_policy(
    policy: &str,
    fencing_enabled: bool,
    root: Element<'_>,
    quorate: bool,
    values: &mut Values<'_>,
) -> NoQuorumPolicy {
    match policy {
        "ignore" => NoQuorumPolicy::Ignore,
        "freeze" => NoQuorumPolicy::Freeze,
        "demote" => NoQuorumPolicy::Demote,
        "fence" | "suicide" if !fencing_enabled => {
            let text = "Resetting no-quorum-policy to 'stop' because fencing is disabled";
            values.notes.message(Level::Error, text);
            NoQuorumPolicy::Stop
        }
        "fence" | "suicide" => {
            let panicking = Cib(root).no_quorum_panic().saturated().is_some_and(|n| n != 0);
            if panicking || quorate {
                NoQuorumPolicy::Fence
            } else {
                let text =
                    "Resetting no-quorum-policy to 'stop' because cluster has never had quorum";
                values.notes.message(Level::Notice, text);
                NoQuorumPolicy::Stop
            }
        }
        _ => NoQuorumPolicy::Stop,
    }
}

/// The scores that `red`, `yellow` and `green` stand for under a strategy.
fn health_words(strategy: HealthStrategy, values: &mut Values<'_>) -> HealthScores {
    let mut words = HealthScores { red: Score::ZERO, yellow: Score::ZERO, green: Score::ZERO };
    match strategy {
        HealthStrategy::None => {}
        HealthStrategy::MigrateOnRed => words.red = Score::MINUS_INFINITY,
        HealthStrategy::OnlyGreen => {
            words.red = Score::MINUS_INFINITY;
            words.yellow = Score::MINUS_INFINITY;
        }
        HealthStrategy::Progressive | HealthStrategy::Custom => {
            words.red = values.score(ClusterOption::NodeHealthRed);
            words.yellow = values.score(ClusterOption::NodeHealthYellow);
            words.green = values.score(ClusterOption::NodeHealthGreen);
        }
    }
    words
}

/// Does any resource, or do the resource defaults, require or provide unfencing? Rules and
/// references are ignored.
fn unfencing_in_use(sections: &Sections<'_>) -> bool {
    let speaks = |block: Element<'_>| {
        block.descendants().any(|pair| {
            pair.name() == "nvpair"
                && matches!(Nvpair(pair).name().text(), Some("provides" | "requires"))
                && Nvpair(pair).value().text() == Some("unfencing")
        })
    };
    let in_resources = sections.resources.is_some_and(|resources| {
        resources.descendants().any(|e| e.name() == "meta_attributes" && speaks(e))
    });
    in_resources
        || sections
            .rsc_defaults
            .is_some_and(|defaults| defaults.children_named("meta_attributes").any(speaks))
}

impl Cluster<'_> {
    pub fn health_scores(&self) -> HealthScores {
        let o = &self.options;
        HealthScores { red: o.health_red, yellow: o.health_yellow, green: o.health_green }
    }

    /// Reads a score: a number, ±INFINITY, or one of the words `red`, `yellow` and `green`.
    pub fn parse_score(&self, text: &str) -> Option<Score> {
        Score::parse_with(text, &self.health_scores()).ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::input::fixture::{self, cib};

    fn options(pairs: &str, root: &str) -> Options {
        let set = format!("<cluster_property_set id='o'>{pairs}</cluster_property_set>");
        fixture::with(&cib(root, &set, "", "", "", ""), |c| c.options.clone())
    }

    fn pair(name: &str, value: &str) -> String {
        format!("<nvpair id='{name}' name='{name}' value='{value}'/>")
    }

    #[test]
    fn invalid_values_fall_back_and_old_names_count() {
        let o = options(&pair("stonith-enabled", "off"), "");
        assert!(!o.fencing_enabled);
        let both = pair("stonith-enabled", "off") + &pair("fencing-enabled", "on");
        assert!(options(&both, "").fencing_enabled, "the new name wins");
        let o = options(&(pair("fencing-action", "Off") + &pair("symmetric-cluster", "maybe")), "");
        assert_eq!(o.fencing_action, "reboot", "fencing-action is compared exactly");
        assert!(o.symmetric);
        let o = options(&pair("placement-strategy", "BALANCED"), "");
        assert_eq!(o.placement_strategy, PlacementStrategy::Balanced);
    }

    #[test]
    fn fencing_policy_needs_fencing_and_some_quorum_history() {
        let fence = pair("no-quorum-policy", "suicide");
        for (pairs, root, expected) in [
            (fence.clone(), "have-quorum='1'", NoQuorumPolicy::Fence),
            (fence.clone(), "have-quorum='0'", NoQuorumPolicy::Stop),
            (fence.clone(), "have-quorum='0' no-quorum-panic='1'", NoQuorumPolicy::Fence),
            (fence + &pair("fencing-enabled", "false"), "have-quorum='1'", NoQuorumPolicy::Stop),
        ] {
            assert_eq!(options(&pairs, root).no_quorum_policy, expected, "{root}");
        }
    }

    #[test]
    fn health_words_follow_the_strategy() {
        let o = options(&pair("node-health-strategy", "only-green"), "");
        assert_eq!((o.health_red, o.health_yellow), (Score::MINUS_INFINITY, Score::MINUS_INFINITY));
        let o = options(&pair("node-health-red", "-5"), "");
        assert_eq!(o.health_red, Score::ZERO, "no strategy, no value");
        let o =
            options(&(pair("node-health-strategy", "custom") + &pair("node-health-red", "-5")), "");
        assert_eq!(o.health_red, Score::from(-5));
    }
}
