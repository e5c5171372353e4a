//! Sends one alert when the health that `status` reports gets worse for more than a moment, and one when it recovers.
//!
//! A finding that comes or goes without changing the health is reported too, or one standing warning would hide all
//! others. It must last longer, so that the steps of a `roll` do not each cause a message.

use std::collections::BTreeMap;
use std::time::Duration;

use cib_model::Document;
use cib_model::records::{AnnouncedFinding, Record, Records};
use cluster_messages::{Finding, Severity};

use super::healing::publish;
use super::{Leader, Timer};
use crate::context::Context;

/// Between two assessments, and the same while a change waits to be announced.
const INTERVAL: Duration = Duration::from_secs(30);
const SHORT_INTERVAL: Duration = Duration::from_secs(10);
/// How long a change of the health must last, and any other change of the findings.
const HEALTH_DELAY: Duration = Duration::from_secs(30);
const FINDING_DELAY: Duration = Duration::from_secs(120);
/// Each further incident doubles the delay of good news up to this, so a fault that keeps returning is reported once.
const LONGEST_DELAY: Duration = Duration::from_secs(1800);
/// After this long without a message, earlier incidents no longer count.
const CALM: Duration = Duration::from_secs(3600);
/// The titles in one list, before the rest is counted.
const LISTED: usize = 3;
/// Without a DC or a CIB, `status` does not see most faults, so their absence means nothing.
const INCOMPLETE: [(&str, &str); 2] = [("no-dc", "cluster"), ("check-failed", "CIB")];

/// The severity and the title of each finding, by its subject and title.
type Findings = BTreeMap<String, (Severity, String)>;

#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Change {
    Worse,
    Better,
    New(String),
    Resolved(String),
}

#[derive(Default)]
pub(super) struct Health {
    /// `None` until it is read from the CIB, where the previous DC has left it.
    announced: Option<Findings>,
    /// Of the last assessment, the most severe first.
    pub latest: Vec<Finding>,
    /// How it differs from `announced`, and since when.
    changes: BTreeMap<Change, Duration>,
    /// The messages with bad news since it was last calm, and the time of the last message.
    incidents: u32,
    last_message: Duration,
    /// When the last assessment was completed; `None` while one is running.
    assessed: Option<Duration>,
}

impl Leader {
    /// Keeps the CIB's record of the announced findings current. The first call starts the assessments, and
    /// `is_urgent` advances the next one.
    pub(super) fn review_health(&mut self, cx: &mut Context, cib: &Document, is_urgent: bool) {
        if cx.assess.is_none() {
            return;
        }
        let health = &mut self.health;
        if health.announced.is_none() {
            self.timers.arm(Timer::Health, cx.now.elapsed + SHORT_INTERVAL);
        } else if let Some(assessed) = health.assessed.filter(|_| is_urgent) {
            self.timers.arm(Timer::Health, assessed + SHORT_INTERVAL);
        }
        let announced = health.announced.get_or_insert_with(|| {
            let records = AnnouncedFinding::read(cib);
            records.map(|it| (it.key, (severity_of(&it.severity), it.title))).collect()
        });
        // The next DC must repeat a message that this one could not deliver.
        if cx.deliveries.has_pending("") {
            return self.review_in(cx, SHORT_INTERVAL);
        }
        let records = announced.iter().map(|(key, (severity, title))| AnnouncedFinding {
            key: key.clone(),
            title: title.clone(),
            severity: word(Some(*severity)).to_owned(),
        });
        publish(cx, cib, &Records::of(records));
    }

    pub(super) fn request_assessment(&mut self, cx: &Context) {
        self.health.assessed = None;
        match cx.assess.as_ref().filter(|_| cx.has_summaries()) {
            Some(assess) => assess(),
            None => self.health = Health::default(),
        }
    }

    pub fn assessed(&mut self, cx: &mut Context, result: Result<Vec<Finding>, String>) {
        let mut findings = result.unwrap_or_else(|reason| {
            let [code, subject, title] =
                ["check-failed", "CIB", "Cannot check the cluster"].map(str::to_owned);
            vec![Finding { severity: Severity::Unknown, code, subject, title, reason }]
        });
        // A failed delivery is news only to another recipient.
        let alerts = cx.options.alerts.iter().filter(|it| it.has_summaries(cx.self_healing));
        if let [only] = Vec::from_iter(alerts)[..] {
            findings.retain(|it| it.code != "alert-failed" || it.subject != only.id);
        }
        if let Some((health, details)) = self.health.observe(cx.now.elapsed, findings) {
            let (node, name) = (cx.name.clone(), cx.cluster_name.as_deref());
            let cluster = name.map_or("The cluster".to_owned(), |name| format!("Cluster {name}"));
            let text = format!("{cluster}: {}, seen from {node}.{details}", health.to_uppercase());
            crate::alerts::summary(cx, health, "", &node, text);
            self.review_in(cx, Duration::ZERO);
        }
        let pause = if self.health.changes.is_empty() { INTERVAL } else { SHORT_INTERVAL };
        self.timers.arm(Timer::Health, cx.now.elapsed + pause);
    }
}

impl Health {
    /// Returns the health and the sentences to announce, if a change has lasted.
    fn observe(&mut self, now: Duration, latest: Vec<Finding>) -> Option<(&'static str, String)> {
        (self.latest, self.assessed) = (latest, Some(now));
        let announced = self.announced.as_mut()?;
        let is_incomplete =
            self.latest.iter().any(|it| INCOMPLETE.contains(&(&it.code, &it.subject)));
        let mut current = if is_incomplete { announced.clone() } else { Findings::new() };
        current
            .extend(self.latest.iter().rev().map(|it| (key(it), (it.severity, it.title.clone()))));

        let (before, after) = (worst(announced), worst(&current));
        let is_new = |key: &String, severity| announced.get(key).is_none_or(|old| old.0 < severity);
        let mut new = Vec::from_iter(self.latest.iter().filter(|it| is_new(&key(it), it.severity)));
        let resolved =
            Vec::from_iter(announced.iter().filter(|(key, _)| !current.contains_key(*key)));
        let changes = (new.iter().map(|finding| Change::New(key(finding))))
            .chain(resolved.iter().map(|(key, _)| Change::Resolved((*key).clone())))
            .chain((after > before).then_some(Change::Worse))
            .chain((after < before).then_some(Change::Better));
        let since = |change| {
            let since = self.changes.get(&change).copied().unwrap_or(now);
            (change, since)
        };
        self.changes = changes.map(since).collect();

        if now >= self.last_message + CALM {
            self.incidents = 0;
        }
        let factor = 1 << self.incidents.saturating_sub(1).min(16);
        let delay = |change: &Change| match change {
            Change::Worse => HEALTH_DELAY,
            Change::New(_) => FINDING_DELAY,
            Change::Better => (HEALTH_DELAY * factor).min(LONGEST_DELAY),
            Change::Resolved(_) => (FINDING_DELAY * factor).min(LONGEST_DELAY),
        };
        let is_due = |(change, since): &(&Change, &Duration)| now >= **since + delay(change);
        let due = Vec::from_iter(self.changes.iter().filter(is_due).map(|(change, _)| change));
        due.first()?;
        // Good news does not announce a finding that may be about to pass.
        if after <= before && !due.iter().any(|change| matches!(change, Change::New(_))) {
            for key in new.drain(..).map(key) {
                match announced.get(&key) {
                    Some(old) => current.insert(key, old.clone()),
                    None => current.remove(&key),
                };
            }
        }

        let mut text = String::new();
        if let Some((first, others)) = new.split_first() {
            text = format!(" {} {}", sentence(&first.title), sentence(&first.reason));
            text += &list("Also", others.iter().map(|finding| &finding.title));
        }
        text += &list("Resolved", resolved.iter().map(|(_, (_, title))| title));
        let remaining =
            self.latest.iter().filter(|it| !new.iter().any(|new| std::ptr::eq(*new, *it)));
        text += &list("Still open", remaining.map(|finding| &finding.title));
        self.incidents += u32::from(!new.is_empty());
        (*announced, self.last_message) = (current, now);
        self.changes.retain(|change, _| matches!(change, Change::New(_)));
        Some((word(after), text))
    }
}

fn key(finding: &Finding) -> String {
    format!("{}: {}", finding.subject, finding.title)
}

fn worst(findings: &Findings) -> Option<Severity> {
    findings.values().map(|(severity, _)| *severity).max()
}

fn word(severity: Option<Severity>) -> &'static str {
    match severity {
        None => "ok",
        Some(Severity::Warning) => "warning",
        Some(Severity::Unknown) => "unknown",
        Some(Severity::Critical) => "critical",
    }
}

fn severity_of(text: &str) -> Severity {
    let mut others = [Severity::Unknown, Severity::Critical].into_iter();
    others.find(|severity| word(Some(*severity)) == text).unwrap_or(Severity::Warning)
}

fn sentence(text: &str) -> String {
    format!("{}.", text.trim_end_matches('.'))
}

/// Such as ` Resolved: a; b; c; and 2 more.`, or nothing.
fn list<'t>(heading: &str, mut titles: impl Iterator<Item = &'t String>) -> String {
    let first = titles.by_ref().take(LISTED).map(|title| title.trim_end_matches('.'));
    match (Vec::from_iter(first).join("; "), titles.count()) {
        (first, _) if first.is_empty() => first,
        (first, 0) => format!(" {heading}: {first}."),
        (first, rest) => format!(" {heading}: {first}; and {rest} more."),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Plays phases of so many seconds with these findings, and returns the messages with their times. A name in upper
    /// case is critical.
    fn messages(phases: &[(u64, &str)]) -> Vec<String> {
        let finding = |name: &str| {
            let (severity, code) = match name {
                "CIB" => (Severity::Unknown, "check-failed"),
                _ if name == name.to_uppercase() => (Severity::Critical, ""),
                _ => (Severity::Warning, ""),
            };
            let [code, subject, title, reason] = [code, name, name, "Why"].map(str::to_owned);
            Finding { severity, code, subject, title, reason }
        };
        let mut health = Health { announced: Some(Findings::new()), ..Health::default() };
        let samples = phases.iter().flat_map(|(time, names)| (0..time / 10).map(move |_| names));
        let sent = (0..).step_by(10).zip(samples).filter_map(|(now, names)| {
            let findings = names.split_whitespace().map(finding).collect();
            let (word, text) = health.observe(Duration::from_secs(now), findings)?;
            Some(format!("{now} {word}{text}"))
        });
        sent.collect()
    }

    #[test]
    fn a_lasting_fault_and_its_end_are_each_reported_once() {
        assert_eq!(
            messages(&[(30, "brief"), (70, ""), (1500, "offline votes"), (600, "")]),
            ["130 warning offline. Why. Also: votes.", "1630 ok Resolved: offline; votes."]
        );
    }

    #[test]
    fn a_standing_warning_hides_no_other() {
        assert_eq!(
            messages(&[(100, "old"), (200, "old offline"), (300, "old")]),
            [
                "30 warning old. Why.",
                "220 warning offline. Why. Still open: old.",
                "540 warning Resolved: offline. Still open: old."
            ]
        );
    }

    #[test]
    fn the_steps_of_a_roll_are_not_reported() {
        let roll = [(20, "roll"), (90, "roll a"), (90, "roll b"), (90, "roll c"), (90, "")];
        assert_eq!(
            messages(&roll),
            [
                "30 warning roll. Why. Also: a.",
                "230 warning Resolved: a. Still open: roll; c.",
                "320 ok Resolved: roll."
            ]
        );
    }

    #[test]
    fn changing_symptoms_are_reported_and_a_flapping_fault_falls_silent() {
        assert_eq!(messages(&[(10, "FAILED"), (10, "STOPPED")].repeat(180)).len(), 1);
        let flapping = messages(&[(100, "link"), (100, "")].repeat(15));
        assert_eq!(flapping.len(), 5, "{flapping:?}");
        assert!(flapping[4].contains("warning"));
    }

    #[test]
    fn a_failed_check_resolves_nothing() {
        assert_eq!(
            messages(&[(100, "DOWN"), (200, "CIB")]),
            ["30 critical DOWN. Why.", "220 critical CIB. Why."]
        );
    }
}
