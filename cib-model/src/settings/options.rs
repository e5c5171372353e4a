//! The names, former names, valid values and defaults of cluster options.

use crate::Score;
use crate::nvpair::NameValues;
use crate::scalar::{parse_boolean, parse_integer, parse_interval_ms};

/// What values an option accepts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Kind {
    Boolean,
    Duration,
    /// Integer or ±INFINITY.
    Integer,
    Positive,
    Percentage,
    /// One of these words, in any letter case.
    Words(&'static [&'static str]),
    /// One of these words, in this letter case.
    ExactWords(&'static [&'static str]),
    Any,
}

impl Kind {
    fn admits(self, text: &str) -> bool {
        match self {
            Kind::Boolean => parse_boolean(text).is_some(),
            Kind::Duration => parse_interval_ms(text).is_ok(),
            Kind::Integer => Score::parse(text).is_ok() && !is_health_word(text),
            Kind::Positive => {
                parse_integer(text).is_some_and(|n| n > 0)
                    || matches!(text, "INFINITY" | "+INFINITY")
            }
            Kind::Words(words) => words.iter().any(|w| text.eq_ignore_ascii_case(w)),
            Kind::ExactWords(words) => words.contains(&text),
            Kind::Percentage => {
                text.trim().trim_end_matches('%').parse().is_ok_and(|share: f64| share >= 0.0)
            }
            Kind::Any => true,
        }
    }
}

fn is_health_word(text: &str) -> bool {
    ["red", "yellow", "green"].iter().any(|w| text.eq_ignore_ascii_case(w))
}

/// A known option: its name, its older name, the values that it accepts, its default.
type Known = (&'static str, &'static str, Kind, &'static str);

const POLICIES: Kind = Kind::Words(&["stop", "freeze", "ignore", "demote", "fence", "suicide"]);
const STRATEGIES: Kind =
    Kind::Words(&["none", "migrate-on-red", "only-green", "progressive", "custom"]);
const PLACEMENTS: Kind = Kind::Words(&["default", "utilization", "minimal", "balanced"]);

/// In the order of the scheduler's messages.
#[rustfmt::skip]
const OF_SCHEDULER: &[Known] = &[
    ("no-quorum-policy", "", POLICIES, "stop"),
    ("symmetric-cluster", "", Kind::Boolean, "true"),
    ("stop-all-resources", "", Kind::Boolean, "false"),
    ("maintenance-mode", "", Kind::Boolean, "false"),
    ("start-failure-is-fatal", "", Kind::Boolean, "true"),
    ("enable-startup-probes", "", Kind::Boolean, "true"),
    ("fencing-enabled", "stonith-enabled", Kind::Boolean, "true"),
    ("fencing-action", "stonith-action", Kind::ExactWords(&["reboot", "off"]), "reboot"),
    ("fencing-timeout", "stonith-timeout", Kind::Duration, "60s"),
    ("fencing-watchdog-timeout", "stonith-watchdog-timeout", Kind::Any, "0"),
    ("fencing-reaction", "fence-reaction", Kind::Words(&["stop", "panic"]), "stop"),
    ("fencing-max-attempts", "stonith-max-attempts", Kind::Positive, "10"),
    ("have-watchdog", "", Kind::Boolean, "false"),
    ("concurrent-fencing", "", Kind::Boolean, "true"),
    ("startup-fencing", "", Kind::Boolean, "true"),
    ("priority-fencing-delay", "", Kind::Duration, "0"),
    ("node-pending-timeout", "", Kind::Duration, "0"),
    ("fence-remote-without-quorum", "", Kind::Boolean, "false"),
    ("cluster-delay", "", Kind::Duration, "60s"),
    ("batch-limit", "", Kind::Integer, "0"),
    ("migration-limit", "", Kind::Integer, "-1"),
    ("stop-removed-resources", "stop-orphan-resources", Kind::Boolean, "true"),
    ("cancel-removed-actions", "stop-orphan-actions", Kind::Boolean, "true"),
    ("pe-error-series-max", "", Kind::Integer, "-1"),
    ("pe-warn-series-max", "", Kind::Integer, "5000"),
    ("pe-input-series-max", "", Kind::Integer, "4000"),
    ("node-health-strategy", "", STRATEGIES, "none"),
    ("node-health-base", "", Kind::Integer, "0"),
    ("node-health-green", "", Kind::Integer, "0"),
    ("node-health-yellow", "", Kind::Integer, "0"),
    ("node-health-red", "", Kind::Integer, "-INFINITY"),
    ("placement-strategy", "", PLACEMENTS, "default"),
    ("shutdown-lock", "", Kind::Boolean, "false"),
    ("shutdown-lock-limit", "", Kind::Duration, "0"),
];

#[rustfmt::skip]
const OF_OTHER_SUBSYSTEMS: &[Known] = &[
    ("dc-deadtime", "", Kind::Duration, "20s"),
    ("cluster-recheck-interval", "", Kind::Duration, "15min"),
    ("election-timeout", "", Kind::Duration, "2min"),
    ("shutdown-escalation", "", Kind::Duration, "20min"),
    ("join-integration-timeout", "crmd-integration-timeout", Kind::Duration, "3min"),
    ("join-finalization-timeout", "crmd-finalization-timeout", Kind::Duration, "30min"),
    ("transition-delay", "crmd-transition-delay", Kind::Duration, "0s"),
    ("enable-acl", "", Kind::Boolean, "false"),
    ("load-threshold", "", Kind::Percentage, "80%"),
    ("node-action-limit", "", Kind::Integer, "0"),
];

fn known(name: &str) -> Option<&'static Known> {
    let mut all = OF_SCHEDULER.iter().chain(OF_OTHER_SUBSYSTEMS);
    all.find(|(present, former, ..)| *present == name || *former == name && !name.is_empty())
}

/// The names of the options that the scheduler validates.
pub fn of_scheduler() -> impl Iterator<Item = &'static str> {
    OF_SCHEDULER.iter().map(|(name, ..)| *name)
}

/// The current name of an option, if `name` is its former one.
pub fn present_name(name: &str) -> Option<&'static str> {
    known(name).map(|(present, ..)| *present).filter(|present| *present != name)
}

/// How an option gets its value.
#[non_exhaustive]
pub struct Resolved<'n, 'd> {
    /// The name under which it is configured, and that value.
    pub configured: Option<(&'n str, &'d str)>,
    /// The configured value if it is valid, or else the default.
    pub value: Option<&'d str>,
}

impl std::fmt::Debug for Resolved<'_, '_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Resolved").finish_non_exhaustive()
    }
}

/// Looks an option up by any of its names. The current name has precedence.
pub fn resolve<'n, 'd>(table: &NameValues<'d>, name: &'n str) -> Resolved<'n, 'd> {
    let under = |name: &'n str| Some(name).filter(|name| !name.is_empty()).zip(table.get(name));
    let Some(&(present, former, kind, default)) = known(name) else {
        return Resolved { configured: under(name), value: table.get(name) };
    };
    let configured = under(present).or_else(|| under(former));
    let valid = configured.map(|(_, text)| text).filter(|text| kind.admits(text));
    Resolved { configured, value: valid.or(Some(default)) }
}
