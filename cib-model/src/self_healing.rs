//! The option `understudy-self-healing`, and the records that controllers keep in the CIB's status for it. The
//! scheduler and `status` read them there, so forecasts and saved inputs agree with the live cluster.

#![allow(missing_docs, reason = "items are documented where the name does not suffice")]

use std::net::IpAddr;
use std::time::Duration;

use crate::agents::AgentKind;
use crate::settings::{ClusterOption, MetaAttribute, Settings};
use crate::{DateTime, Document, Element};

pub const OPTION: &str = ClusterOption::SelfHealing.name();
/// A new value of this transient attribute makes every node send a test to each alert.
pub const ALERT_TEST: &str = "understudy-alert-test";
/// How long a start or stop without a timeout of its own waits for systemd, which enforces those of the unit.
pub const UNIT_LIMIT: Duration = Duration::from_secs(15 * 60);

/// The meaning of a [`Record`]. The DC writes the kinds before [`Kind::DeadLink`], and each node its own records of the others.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Kind {
    /// The primitive `subject` is tried again at `time`, and `text` lists the nodes once that has begun. Without a time,
    /// `text` names what a retry would disturb. `lead` is the longest of its recent failed starts, in milliseconds.
    Retry,
    /// The fencing of `node` is tried again at `time`. Without a time, the configured limit is reached.
    FencingRetry,
    /// A stop of `subject` has failed. Only on `node`, if any, does that lead to fencing, which was last decided at `time`.
    /// `text` lists the nodes on which the stop was part of a retry. `lead` is when it last had a stuck agent.
    FailedStop,
    /// The top-level resource `subject` does not fail back to `node` while it runs, or is promoted, on the node `text`.
    /// `lead` is how far the location constraints favoured `node` at the retry.
    /// A stored hold of 0.4.0 lacks it, and applies to any resource, not only a primary.
    NoFailback,
    /// The address `subject` may not run on `node`, because of its link there.
    LinkBan,
    /// The alerts were last notified at `time` that the resource `subject` is in the state `text`.
    Announced,
    /// The `subject`, which is `resources` or `nodes`, that `text` lists have been unmanaged since their last probes.
    Unmanaged,
    /// A client asks the DC to probe all that is unmanaged. The DC removes the record when it has.
    ProbeRequest,
    /// One change has removed the primitives that `subject` lists, which were active, and added those in `text`.
    Replaced,
    /// The primitive `subject` stops after those in `text`, by a former ordering of removed resources.
    StopsAfter,
    /// The startup fencing of `node` waits, because `text` is `stopped` (`stop-all-resources`) or `new` (the cluster has never
    /// started anything).
    StartupWait,
    /// The link `subject` of `node` is down. `text` lists its networks, as in `192.0.2.0/24 2001:db8::/64`, and after `!`
    /// the parts that another link carries. The longest prefix counts.
    DeadLink,
    /// The last delivery of the alert `subject` from `node` failed at `time`, for the reason `text`.
    AlertFailure,
    /// `node` has completed the test whose value of [`ALERT_TEST`] is `text`. `subject` counts the recipients.
    AlertTest,
    /// An agent of the resource `subject` on `node` cannot be killed. `text` names its action and process.
    StuckAgent,
    /// `node` cannot write the CIB to its disk.
    DiskFailure,
    /// On `node`, the health check with the digest `subject` has `passed`, or is `failing` without ever having passed.
    HealthCheck,
}

/// Identifies a health check in a record of [`Kind::HealthCheck`].
pub fn health_check_digest(primitive: &str, check: &str, timeout_ms: i64) -> String {
    crate::digest::md5_hex(format!("{primitive} {timeout_ms} {check}"))
}

/// A child of `status`. The fields that its [`Kind`] does not mention are empty.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub struct Record {
    pub subject: String,
    pub node: String,
    /// In seconds since 1970.
    pub time: Option<i64>,
    pub text: String,
    pub lead: Option<i64>,
}

impl Record {
    pub fn new(subject: &str, node: &str, time: Option<i64>, text: &str) -> Record {
        let [subject, node, text] = [subject, node, text].map(str::to_owned);
        Record { subject, node, time, text, lead: None }
    }
}

impl Kind {
    pub const fn tag(self) -> &'static str {
        match self {
            Kind::Retry => "understudy_retry",
            Kind::FencingRetry => "understudy_fencing_retry",
            Kind::FailedStop => "understudy_failed_stop",
            Kind::NoFailback => "understudy_no_failback",
            Kind::LinkBan => "understudy_link_ban",
            Kind::Announced => "understudy_announced",
            Kind::Unmanaged => "understudy_unmanaged",
            Kind::ProbeRequest => "understudy_probe_request",
            Kind::Replaced => "understudy_replaced",
            Kind::StopsAfter => "understudy_stops_after",
            Kind::StartupWait => "understudy_startup_wait",
            Kind::DeadLink => "understudy_dead_link",
            Kind::AlertFailure => "understudy_alert_failure",
            Kind::AlertTest => "understudy_alert_test",
            Kind::StuckAgent => "understudy_stuck_agent",
            Kind::DiskFailure => "understudy_disk_failure",
            Kind::HealthCheck => "understudy_health_check",
        }
    }

    fn elements(self, cib: &Document) -> impl Iterator<Item = Element<'_>> {
        cib.root()
            .child("status")
            .into_iter()
            .flat_map(move |status| status.children_named(self.tag()))
    }

    pub fn read(self, cib: &Document) -> impl Iterator<Item = Record> {
        self.elements(cib).map(|element| {
            let text = |name| element.attribute(name).unwrap_or_default();
            let [time, lead] = ["time", "lead"].map(|name| text(name).parse().ok());
            Record { lead, ..Record::new(text("subject"), text("node"), time, text("text")) }
        })
    }

    /// The id of a record's element. It is a digest, because the name of a link may contain quotes.
    pub fn id(self, record: &Record) -> String {
        let digest = crate::digest::md5_hex(format!("{} {}", record.subject, record.node));
        format!("{}-{}", self.tag(), &digest[..16])
    }

    pub fn element(self, record: &Record) -> Document {
        let Record { subject, node, time, text, lead } = record;
        let (id, time) = (self.id(record), time.map(|time| time.to_string()).unwrap_or_default());
        let mut element = Document::new(self.tag());
        for (name, value) in
            [("id", &id), ("subject", subject), ("node", node), ("time", &time), ("text", text)]
        {
            element.set_attribute(element.root_id(), name, value);
        }
        if let Some(lead) = lead {
            element.set_attribute(element.root_id(), "lead", &lead.to_string());
        }
        element
    }

    /// Replaces all records of this kind.
    pub fn write<'r>(self, cib: &mut Document, records: impl IntoIterator<Item = &'r Record>) {
        Vec::from_iter(self.elements(cib).map(Element::id))
            .into_iter()
            .for_each(|old| cib.remove(old));
        let Some(status) = cib.root().child("status").map(Element::id) else { return };
        for record in records {
            cib.copy_subtree(status, self.element(record).root());
        }
    }
}

/// Whether a resource has the `migration-threshold` that comes with self-healing, and not an administrator's.
pub fn has_default_threshold(settings: &Settings<'_>, resource: &str) -> bool {
    settings
        .meta(resource)
        .source(MetaAttribute::MigrationThreshold.name())
        .is_some_and(crate::configuration::initial::is_initial_default)
}

/// The parameter that holds the address, if the agent manages a floating one.
pub fn address_parameter(agent: &str) -> Option<&'static str> {
    match AgentKind::of(agent) {
        AgentKind::Address { parameter } => Some(parameter),
        _ => None,
    }
}

/// Each address resource with each [`Kind::DeadLink`] that it uses or would use.
pub fn dead_links(cib: &Document, now: DateTime) -> Vec<(&str, Record)> {
    let links = Vec::from_iter(Kind::DeadLink.read(cib));
    let (settings, mut found) = (Settings::at(cib, now), Vec::new());
    for resource in settings.resources().take_while(|_| !links.is_empty()) {
        let parameter =
            settings.agent_of(resource).and_then(|agent| address_parameter(agent.agent));
        let Some((id, parameter)) = resource.xml_id().zip(parameter) else { continue };
        for link in &links {
            let parameters = settings.parameters(id, Some(&link.node));
            let address = parameters.get(parameter).unwrap_or_default();
            let is_used = match parameters.get("nic").filter(|name| !name.is_empty()) {
                Some(name) => name.split(':').next() == Some(&link.subject),
                None => {
                    let matches = link.text.split(' ').filter_map(|entry| {
                        let length = prefix_match(entry.trim_start_matches('!'), address)?;
                        Some((length, entry.starts_with('!')))
                    });
                    matches.max().is_some_and(|(_, is_elsewhere)| !is_elsewhere)
                }
            };
            found.extend(is_used.then(|| (id, link.clone())));
        }
    }
    found
}

/// The length of the network's prefix, if the address is in it.
fn prefix_match(network: &str, address: &str) -> Option<u32> {
    let (base, length) = network.split_once('/')?;
    let common = match (base.parse().ok()?, address.parse().ok()?) {
        (IpAddr::V4(base), IpAddr::V4(address)) => {
            (base.to_bits() ^ address.to_bits()).leading_zeros()
        }
        (IpAddr::V6(base), IpAddr::V6(address)) => {
            (base.to_bits() ^ address.to_bits()).leading_zeros()
        }
        _ => return None,
    };
    length.parse().ok().filter(|length| common >= *length)
}
