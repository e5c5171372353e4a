//! The records that controllers keep in the CIB's status. The scheduler and `status` read them there, so forecasts and
//! saved inputs agree with the live cluster.
//!
//! Each is a child of `status` with the attributes `subject`, `node`, `time`, `text` and `lead`, whose meaning depends on
//! its tag. Times are in seconds since 1970.

#![allow(missing_docs, reason = "items are documented where the name does not suffice")]

use std::collections::BTreeSet;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::{Document, Element};

pub type Names = BTreeSet<String>;

pub trait Record: Sized {
    const TAG: &str;

    fn from_attributes(attributes: &Attributes) -> Self;

    fn attributes(&self) -> Attributes;

    fn read(cib: &Document) -> impl Iterator<Item = Self> {
        elements(cib, Self::TAG).map(|element| Self::from_attributes(&Attributes::of(element)))
    }

    fn stored(&self) -> Stored {
        Stored { tag: Self::TAG.to_owned(), attributes: self.attributes() }
    }
}

/// The text of a record. What its type does not use is empty.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Attributes {
    subject: String,
    node: String,
    time: String,
    text: String,
    lead: String,
}

impl Attributes {
    fn of(element: Element<'_>) -> Attributes {
        let [subject, node, time, text, lead] = ["subject", "node", "time", "text", "lead"]
            .map(|name| element.attribute(name).unwrap_or_default().to_owned());
        Attributes { subject, node, time, text, lead }
    }
}

/// A record of any type.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Stored {
    pub tag: String,
    attributes: Attributes,
}

impl Stored {
    /// The id of its element. It is a digest, because the name of a link may contain quotes.
    pub fn id(&self) -> String {
        let Attributes { subject, node, .. } = &self.attributes;
        format!("{}-{}", self.tag, &crate::digest::md5_hex(format!("{subject} {node}"))[..16])
    }

    pub fn path(&self) -> String {
        format!("/cib/status/{}[@id='{}']", self.tag, self.id())
    }

    pub fn element(&self) -> Document {
        let Attributes { subject, node, time, text, lead } = &self.attributes;
        let (mut element, id) = (Document::new(&self.tag), self.id());
        let always =
            [("id", &id), ("subject", subject), ("node", node), ("time", time), ("text", text)];
        for (name, value) in always.into_iter().chain((!lead.is_empty()).then_some(("lead", lead)))
        {
            element.set_attribute(element.root_id(), name, value);
        }
        element
    }
}

/// All records of one type that a CIB should have.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Records {
    pub tag: String,
    wanted: BTreeSet<Stored>,
}

impl Records {
    pub fn of<R: Record>(records: impl IntoIterator<Item = R>) -> Records {
        let wanted = records.into_iter().map(|record| record.stored()).collect();
        Records { tag: R::TAG.to_owned(), wanted }
    }

    pub fn none<R: Record>() -> Records {
        Records::of::<R>([])
    }

    /// The records to remove from the CIB, and those to add after that.
    pub fn changes(&self, cib: &Document) -> (Vec<Stored>, Vec<Stored>) {
        let stored =
            |element| Stored { tag: self.tag.clone(), attributes: Attributes::of(element) };
        let present = BTreeSet::from_iter(elements(cib, &self.tag).map(stored));
        (
            present.difference(&self.wanted).cloned().collect(),
            self.wanted.difference(&present).cloned().collect(),
        )
    }

    pub fn are_in(&self, cib: &Document) -> bool {
        self.changes(cib) == Default::default()
    }

    pub fn write(&self, cib: &mut Document) {
        for old in Vec::from_iter(elements(cib, &self.tag).map(Element::id)) {
            cib.remove(old);
        }
        let Some(status) = cib.root().child("status").map(Element::id) else { return };
        for record in &self.wanted {
            cib.copy_subtree(status, record.element().root());
        }
    }
}

fn elements<'c>(cib: &'c Document, tag: &'c str) -> impl Iterator<Item = Element<'c>> {
    cib.root().child("status").into_iter().flat_map(move |status| status.children_named(tag))
}

/// A value in one attribute.
trait Field {
    fn parse(text: &str) -> Self;
    fn format(&self) -> String;
}

impl Field for String {
    fn parse(text: &str) -> String {
        text.to_owned()
    }

    fn format(&self) -> String {
        self.clone()
    }
}

/// `None` is empty.
impl<T: std::str::FromStr + ToString> Field for Option<T> {
    fn parse(text: &str) -> Self {
        text.parse().ok().filter(|_| !text.is_empty())
    }

    fn format(&self) -> String {
        self.as_ref().map(T::to_string).unwrap_or_default()
    }
}

impl Field for Names {
    fn parse(text: &str) -> Names {
        text.split_whitespace().map(str::to_owned).collect()
    }

    fn format(&self) -> String {
        Vec::from_iter(self.iter().cloned()).join(" ")
    }
}

/// An enum of two words. Any other text reads as the second.
macro_rules! words {
    ($name:ident { $(#[$one_doc:meta])* $one:ident = $one_text:literal, $(#[$other_doc:meta])* $other:ident = $other_text:literal }) => {
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
        pub enum $name {
            $(#[$one_doc])* $one,
            $(#[$other_doc])* $other,
        }

        impl $name {
            pub const fn word(self) -> &'static str {
                match self {
                    $name::$one => $one_text,
                    $name::$other => $other_text,
                }
            }
        }

        impl Field for $name {
            fn parse(text: &str) -> $name {
                if text == $one_text { $name::$one } else { $name::$other }
            }

            fn format(&self) -> String {
                self.word().to_owned()
            }
        }
    };
}

words!(Scope { Nodes = "nodes", Resources = "resources" });
words!(StartupReason {
    /// The cluster has never started anything.
    NewCluster = "new",
    /// `stop-all-resources` is set.
    AllStopped = "stopped"
});
words!(CheckResult {
    /// It has never passed.
    Failing = "failing",
    Passed = "passed"
});

/// Each field is followed by the attribute that stores it.
macro_rules! records {
    ($($(#[$doc:meta])* $name:ident = $tag:literal {
        $($(#[$field_doc:meta])* $field:ident: $type:ty = $attribute:ident,)*
    })*) => {$(
        $(#[$doc])*
        #[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
        pub struct $name {
            $($(#[$field_doc])* pub $field: $type,)*
        }

        impl Record for $name {
            const TAG: &str = $tag;

            fn from_attributes(attributes: &Attributes) -> $name {
                $name { $($field: Field::parse(&attributes.$attribute),)* }
            }

            fn attributes(&self) -> Attributes {
                let mut attributes = Attributes::default();
                $(attributes.$attribute = self.$field.format();)*
                attributes
            }
        }
    )*};
}

// The DC writes these.
records! {
    FencingRetry = "understudy_fencing_retry" {
        node: String = node,
        /// `None` if the configured limit is reached.
        next_attempt: Option<i64> = time,
    }
    FailedStop = "understudy_failed_stop" {
        primitive: String = subject,
        /// The only node on which the failure leads to fencing.
        target: Option<String> = node,
        /// When fencing was last decided.
        fenced_at: Option<i64> = time,
        /// The nodes on which the stop was part of a retry.
        retried_on: Names = text,
        /// When it last had an agent that could not be killed.
        stuck_at: Option<i64> = lead,
    }
    /// A top-level resource does not fail back to `node` while it runs, or is promoted, at `home`.
    NoFailback = "understudy_no_failback" {
        resource: String = subject,
        node: String = node,
        home: String = text,
        /// The score by which the location constraints favoured `node` at the retry. A record of 0.4.0 lacks it, and
        /// applies to any resource, not only a primary.
        lead: Option<i64> = lead,
    }
    /// An address may not run on a node, because of its link there.
    LinkBan = "understudy_link_ban" {
        address: String = subject,
        node: String = node,
    }
    /// What the alerts were last told about a resource.
    Announced = "understudy_announced" {
        resource: String = subject,
        time: Option<i64> = time,
        state: String = text,
    }
    /// A finding of `status` that the alerts have reported, and not yet its end.
    AnnouncedFinding = "understudy_announced_finding" {
        /// Its subject and its title.
        key: String = subject,
        title: String = text,
        severity: String = lead,
    }
    /// What has been unmanaged since its last probes.
    Unprobed = "understudy_unmanaged" {
        scope: Scope = subject,
        names: Names = text,
    }
    /// A client asks the DC to probe all that is unmanaged. The DC removes the record when it has.
    ProbeRequest = "understudy_probe_request" {
        requester: String = subject,
    }
    /// One change has removed active primitives, and added others.
    Replaced = "understudy_replaced" {
        removed: Names = subject,
        added: Names = text,
    }
    /// A former ordering of removed resources.
    StopsAfter = "understudy_stops_after" {
        primitive: String = subject,
        earlier: Names = text,
    }
    /// The startup fencing of a node waits.
    StartupWait = "understudy_startup_wait" {
        node: String = node,
        reason: StartupReason = text,
    }
}

// Each node writes its own of these.
records! {
    DeadLink = "understudy_dead_link" {
        link: String = subject,
        node: String = node,
        /// As in `192.0.2.0/24 2001:db8::/64`, and after `!` the parts that another link carries. The longest prefix counts.
        networks: String = text,
    }
    /// The last delivery of an alert has failed.
    AlertFailure = "understudy_alert_failure" {
        alert: String = subject,
        node: String = node,
        time: Option<i64> = time,
        reason: String = text,
    }
    /// A node has completed a test of its alerts.
    AlertTest = "understudy_alert_test" {
        recipients: Option<usize> = subject,
        node: String = node,
        /// The value of [`crate::self_healing::ALERT_TEST`].
        id: String = text,
    }
    /// An agent cannot be killed.
    StuckAgent = "understudy_stuck_agent" {
        resource: String = subject,
        node: String = node,
        /// Its action and process.
        description: String = text,
    }
    /// A node cannot write the CIB to its disk.
    DiskFailure = "understudy_disk_failure" {
        node: String = node,
    }
    HealthCheck = "understudy_health_check" {
        /// From [`crate::self_healing::health_check_digest`].
        digest: String = subject,
        node: String = node,
        result: CheckResult = text,
    }
}

/// Failures keep a primitive, or one of its instances, down or away from a node. The DC writes it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Retry {
    pub primitive: String,
    pub state: RetryState,
    /// Of its recent failed starts, which a retry erases from the history.
    pub longest_start: Option<Duration>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RetryState {
    Waiting {
        until: i64,
    },
    /// `nodes` are those on which it is probed.
    Running {
        since: i64,
        nodes: Names,
    },
    /// Clearing its failures would cause this harm.
    Prevented {
        obstacle: String,
    },
}

impl Retry {
    /// Whether an attempt is running or planned.
    pub fn is_active(&self) -> bool {
        !matches!(self.state, RetryState::Prevented { .. })
    }
}

impl Record for Retry {
    const TAG: &str = "understudy_retry";

    fn from_attributes(Attributes { subject, time, text, lead, .. }: &Attributes) -> Retry {
        let state = match time.parse() {
            Ok(until) if text.is_empty() => RetryState::Waiting { until },
            Ok(since) => RetryState::Running { since, nodes: Field::parse(text) },
            Err(_) => RetryState::Prevented { obstacle: text.clone() },
        };
        let longest_start = lead.parse().ok().map(Duration::from_millis);
        Retry { primitive: subject.clone(), state, longest_start }
    }

    fn attributes(&self) -> Attributes {
        let (time, text) = match &self.state {
            RetryState::Waiting { until } => (until.to_string(), String::new()),
            RetryState::Running { since, nodes } => (since.to_string(), nodes.format()),
            RetryState::Prevented { obstacle } => (String::new(), obstacle.clone()),
        };
        let lead = self.longest_start.map(|time| time.as_millis()).format();
        Attributes { subject: self.primitive.clone(), node: String::new(), time, text, lead }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn records_of_release_0_5_are_read_and_need_no_rewriting() {
        let cib = Document::parse(
            "<cib><status>
            <understudy_retry id='a' subject='web' node='' time='100' text='n1 n2' lead='61000'/>
            <understudy_retry id='b' subject='db' node='' time='115' text=''/>
            <understudy_retry id='c' subject='ip' node='' time='' text='it would interrupt db'/>
            <understudy_failed_stop id='d' subject='fs' node='' time='90' text='n2' lead='95'/>
            </status></cib>",
        )
        .unwrap();
        let retries = Vec::from_iter(Retry::read(&cib));
        assert_eq!(
            Vec::from_iter(retries.iter().map(|retry| retry.state.clone())),
            [
                RetryState::Running { since: 100, nodes: Field::parse("n1 n2") },
                RetryState::Waiting { until: 115 },
                RetryState::Prevented { obstacle: "it would interrupt db".to_owned() },
            ]
        );
        assert_eq!(retries[0].longest_start, Some(Duration::from_secs(61)));
        let stop = FailedStop::read(&cib).next().unwrap();
        assert_eq!((&stop.target, stop.fenced_at, stop.stuck_at), (&None, Some(90), Some(95)));
        assert!(Records::of(retries).are_in(&cib) && Records::of([stop]).are_in(&cib));
    }
}
