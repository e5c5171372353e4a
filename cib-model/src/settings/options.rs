//! The names, former names, valid values and defaults of cluster options.

use super::ClusterOption::{self, *};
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
type Known = (ClusterOption, &'static str, Kind, &'static str);

const POLICIES: Kind = Kind::Words(&["stop", "freeze", "ignore", "demote", "fence", "suicide"]);
const STRATEGIES: Kind =
    Kind::Words(&["none", "migrate-on-red", "only-green", "progressive", "custom"]);
const PLACEMENTS: Kind = Kind::Words(&["default", "utilization", "minimal", "balanced"]);

/// In the order of the scheduler's messages.
#[rustfmt::skip]
const OF_SCHEDULER: &[Known] = &[
    (NoQuorumPolicy, "", POLICIES, "stop"),
    (SymmetricCluster, "", Kind::Boolean, "true"),
    (StopAllResources, "", Kind::Boolean, "false"),
    (MaintenanceMode, "", Kind::Boolean, "false"),
    (StartFailureIsFatal, "", Kind::Boolean, "true"),
    (EnableStartupProbes, "", Kind::Boolean, "true"),
    (FencingEnabled, "stonith-enabled", Kind::Boolean, "true"),
    (FencingAction, "stonith-action", Kind::ExactWords(&["reboot", "off"]), "reboot"),
    (FencingTimeout, "stonith-timeout", Kind::Duration, "60s"),
    (FencingWatchdogTimeout, "stonith-watchdog-timeout", Kind::Any, "0"),
    (FencingReaction, "fence-reaction", Kind::Words(&["stop", "panic"]), "stop"),
    (FencingMaxAttempts, "stonith-max-attempts", Kind::Positive, "10"),
    (HaveWatchdog, "", Kind::Boolean, "false"),
    (ConcurrentFencing, "", Kind::Boolean, "true"),
    (StartupFencing, "", Kind::Boolean, "true"),
    (PriorityFencingDelay, "", Kind::Duration, "0"),
    (NodePendingTimeout, "", Kind::Duration, "0"),
    (FenceRemoteWithoutQuorum, "", Kind::Boolean, "false"),
    (ClusterDelay, "", Kind::Duration, "60s"),
    (BatchLimit, "", Kind::Integer, "0"),
    (MigrationLimit, "", Kind::Integer, "-1"),
    (StopRemovedResources, "stop-orphan-resources", Kind::Boolean, "true"),
    (CancelRemovedActions, "stop-orphan-actions", Kind::Boolean, "true"),
    (PeErrorSeriesMax, "", Kind::Integer, "-1"),
    (PeWarnSeriesMax, "", Kind::Integer, "5000"),
    (PeInputSeriesMax, "", Kind::Integer, "4000"),
    (NodeHealthStrategy, "", STRATEGIES, "none"),
    (NodeHealthBase, "", Kind::Integer, "0"),
    (NodeHealthGreen, "", Kind::Integer, "0"),
    (NodeHealthYellow, "", Kind::Integer, "0"),
    (NodeHealthRed, "", Kind::Integer, "-INFINITY"),
    (PlacementStrategy, "", PLACEMENTS, "default"),
    (ShutdownLock, "", Kind::Boolean, "false"),
    (ShutdownLockLimit, "", Kind::Duration, "0"),
];

#[rustfmt::skip]
const OF_OTHER_SUBSYSTEMS: &[Known] = &[
    (DcDeadtime, "", Kind::Duration, "20s"),
    (ClusterRecheckInterval, "", Kind::Duration, "15min"),
    (ElectionTimeout, "", Kind::Duration, "2min"),
    (ShutdownEscalation, "", Kind::Duration, "20min"),
    (JoinIntegrationTimeout, "crmd-integration-timeout", Kind::Duration, "3min"),
    (JoinFinalizationTimeout, "crmd-finalization-timeout", Kind::Duration, "30min"),
    (TransitionDelay, "crmd-transition-delay", Kind::Duration, "0s"),
    (EnableAcl, "", Kind::Boolean, "false"),
    (LoadThreshold, "", Kind::Percentage, "80%"),
    (NodeActionLimit, "", Kind::Integer, "0"),
];

fn known(name: &str) -> Option<&'static Known> {
    let mut all = OF_SCHEDULER.iter().chain(OF_OTHER_SUBSYSTEMS);
    all.find(|(present, former, ..)| present.name() == name || *former == name && !name.is_empty())
}

/// The names of the options that the scheduler validates.
pub fn of_scheduler() -> impl Iterator<Item = &'static str> {
    OF_SCHEDULER.iter().map(|(option, ..)| option.name())
}

/// The current name of an option, if `name` is its former one.
pub fn present_name(name: &str) -> Option<&'static str> {
    known(name).map(|(present, ..)| present.name()).filter(|present| *present != name)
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
    let configured = under(present.name()).or_else(|| under(former));
    let valid = configured.map(|(_, text)| text).filter(|text| kind.admits(text));
    Resolved { configured, value: valid.or(Some(default)) }
}
