//! Node attributes and cluster properties, through the CLI tools.

use std::collections::BTreeMap;
use std::process::{Command, Stdio};

use super::command::{Run, SECOND, in_parallel};
use super::runtime::uptime;
use crate::error::{Context, Exit, Result, failed};
use crate::parameters::Parameters;
use crate::rules::election::{Vote, Votes};
use crate::rules::history::Timeline;
use crate::rules::record::{FORMAT, Past, Promotion, Record};
use crate::rules::{Node, Nodes, slots};

pub const PRIMARY_SCORE: &str = "1000";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Attribute {
    Score,
    Lag,
    Waiting,
    Summary,
    Outage,
    /// `COUNT NODE...`: as the primary, it commits only while so many of these nodes have a replica that is ready.
    Needs,
    /// What clients could go on using if this copy were the primary, separated by commas.
    Holds,
    Force,
    /// A [`Vote`] in JSON.
    Ballot,
    /// A [`Heartbeat`].
    Standby,
}

/// An intact copy is the primary of this timeline, or follows it and asks for a slot. Like every transient attribute, it
/// is deleted when its node leaves the cluster.
pub struct Heartbeat {
    pub timeline: Timeline,
    /// Its server's start time.
    pub started: String,
    /// Changes every few seconds, except while it streams: each change is logged.
    pub stamp: String,
}

#[derive(Clone, Copy)]
pub struct Cluster<'p> {
    parameters: &'p Parameters,
    /// A monitor must finish in time, also if the tools hang.
    deadline: Option<std::time::Instant>,
}

impl<'p> Cluster<'p> {
    pub fn new(parameters: &'p Parameters, deadline: Option<std::time::Instant>) -> Self {
        Cluster { parameters, deadline }
    }

    fn tool(self, name: &str, arguments: &[&str]) -> Result<String> {
        let left = self
            .deadline
            .map_or(30 * SECOND, |end| end.saturating_duration_since(std::time::Instant::now()));
        let path = std::env::var("PATH").unwrap_or("/usr/sbin:/usr/bin:/sbin:/bin".into());
        let mut command = Command::new(name);
        command.env("PATH", format!("/usr/libexec/understudy/bin:{path}"));
        command.args(arguments).stdin(Stdio::null()).text_within(left)
    }

    fn name(self, attribute: Attribute) -> String {
        match attribute {
            Attribute::Score => format!("master-{}", self.parameters.name),
            _ => format!("{}-{}", self.parameters.name, format!("{attribute:?}").to_lowercase()),
        }
    }

    /// `None` deletes it.
    pub fn set(self, attribute: Attribute, value: Option<&str>) -> Result {
        let name = self.name(attribute);
        let mut arguments = vec!["-n", &name, if value.is_some() { "-U" } else { "-D" }];
        arguments.extend(value);
        if matches!(attribute, Attribute::Ballot | Attribute::Standby) {
            arguments.push("-p");
        }
        self.tool("attrd_updater", &arguments)
            .map(drop)
            .context(format!("cannot update node attribute {name}"))
    }

    /// For a value that the next monitor sets again.
    pub fn report(self, attribute: Attribute, value: Option<&str>) {
        if let Err(error) = self.set(attribute, value) {
            eprintln!("{error}");
        }
    }

    pub fn retract(self, attributes: &[Attribute]) {
        in_parallel(attributes, |attribute| self.report(*attribute, None));
    }

    pub fn values(self, attribute: Attribute) -> BTreeMap<Node, String> {
        let text = self.tool("attrd_updater", &["-n", &self.name(attribute), "-Q", "-A"]);
        let pair = |line: &str| {
            let (node, value) =
                line.split_once(" host=\"")?.1.strip_suffix('"')?.split_once("\" value=\"")?;
            (!value.is_empty()).then(|| (node.to_owned(), value.to_owned()))
        };
        text.unwrap_or_default().lines().filter_map(pair).collect()
    }

    pub fn own(self, attribute: Attribute) -> Option<String> {
        self.values(attribute).remove(&self.parameters.node)
    }

    /// A constraint outweighs a missing score, also before the instance has started. Nothing outweighs this permanent
    /// one, which applies whenever the transient score is absent.
    pub fn forbid_promotion_by_default(self) -> Result {
        let name = self.name(Attribute::Score);
        let attribute = ["-t", "nodes", "-n", &name];
        let run = |action: &[&str]| {
            self.tool(
                "crm_attribute",
                &[&attribute, action, &["-N", &self.parameters.node]].concat(),
            )
        };
        if run(&["-G", "-q", "-d", "0"]).is_ok_and(|score| score == "-INFINITY") {
            return Ok(());
        }
        run(&["-v", "-INFINITY"]).map(drop).context(format!("cannot set node attribute {name}"))
    }

    pub fn other_primary(self) -> Option<Node> {
        let mut scores = self.values(Attribute::Score).into_iter();
        scores
            .find(|(node, score)| score == PRIMARY_SCORE && *node != self.parameters.node)
            .map(|(node, _)| node)
    }

    pub fn send_heartbeat(self, timeline: Timeline, started: &str, streams: bool) {
        let tick = if streams { 0 } else { uptime().as_secs() / 4 };
        self.report(Attribute::Standby, Some(&format!("{timeline} {started} {tick}")));
    }

    pub fn heartbeats(self) -> BTreeMap<Node, Heartbeat> {
        let parse = |(node, stamp): (Node, String)| {
            let mut words = stamp.split(' ');
            let (timeline, started) = (words.next()?.parse().ok()?, words.next()?.to_owned());
            Some((node, Heartbeat { timeline, started, stamp }))
        };
        self.values(Attribute::Standby).into_iter().filter_map(parse).collect()
    }

    pub fn cast(self, vote: Option<&Vote>) -> Result {
        self.set(Attribute::Ballot, Some(&serde_json::to_string(&vote).context("invalid vote")?))
    }

    pub fn retract_vote(self) -> Result {
        self.set(Attribute::Ballot, None)
    }

    pub fn votes(self) -> Votes {
        let all = self.values(Attribute::Ballot).into_iter();
        all.filter_map(|(node, text)| Some((node, serde_json::from_str(&text).ok()?))).collect()
    }

    fn property(self, suffix: &str) -> Result<Option<String>> {
        let name = format!("{}-{suffix}", self.parameters.name);
        let arguments = ["-t", "crm_config", "-n", &name, "-G", "-q", "-d", "::"];
        let value =
            self.tool("crm_attribute", &arguments).context(format!("cannot read {name}"))?;
        Ok((value != "::").then_some(value))
    }

    fn set_property(self, suffix: &str, value: &str) -> Result {
        self.write_property(suffix, value, false)
    }

    /// `is_known` saves the query of whether it exists.
    fn write_property(self, suffix: &str, value: &str, is_known: bool) -> Result {
        let [name, set] =
            [suffix, "state"].map(|suffix| format!("{}-{suffix}", self.parameters.name));
        let mut arguments = vec!["-t", "crm_config", "-n", &name, "-v", value];
        // After a rename of the resource, its properties are in the set of its former id.
        if !is_known && self.property(suffix)?.is_none() {
            arguments.extend(["-s", &set]);
        }
        self.tool("crm_attribute", &arguments).map(drop).context(format!("cannot set {name}"))
    }

    /// All nodes of the cluster, online or not.
    pub fn nodes(self) -> Result<Nodes> {
        let text = self.tool("crm_node", &["-l"]).context("cannot list the nodes")?;
        let nodes = Nodes::from_iter(
            text.lines().filter_map(|line| Some(line.split_whitespace().nth(1)?.to_owned())),
        );
        Exit::Failed
            .unless(nodes.contains(&self.parameters.node), "the list of nodes is incomplete")?;
        Ok(nodes)
    }

    /// A change without quorum is discarded when the partitions merge.
    pub fn require_quorum(self) -> Result {
        let has_quorum =
            self.tool("crm_node", &["-q"]).context("cannot read the quorum state")? == "1";
        Exit::Failed.unless(has_quorum, "the partition has no quorum")
    }

    /// Also one that no longer applies.
    pub fn stored_record(self) -> Result<Option<Record>> {
        let Some(text) = self.property("record")? else { return Ok(None) };
        let invalid = format!("{}-record is not a record of format {FORMAT}", self.parameters.name);
        let record: Record = serde_json::from_str(&text).context(&invalid)?;
        Exit::Failed.unless(record.format == FORMAT, invalid).map(|()| Some(record))
    }

    pub fn past(self) -> Result<Past> {
        let Some(text) = self.property("promotion")? else { return Ok(Past::Nothing) };
        let promotion = Promotion::parse(&text).ok_or_else(|| {
            failed(format!("{}-promotion is not SYSTEM:TIMELINE:NODE", self.parameters.name))
        })?;
        Ok(Past::new(promotion, self.stored_record()?))
    }

    /// [`past`](Self::past), with the [`slotless`](Self::slotless) standbys in its quorum.
    pub fn past_in_force(self) -> Result<Past> {
        let mut past = self.past()?;
        if let Past::Recorded(record) = &mut past {
            record.widen(&self.slotless(record)?);
        }
        Ok(past)
    }

    pub fn store(self, record: &Record, past: &Past) -> Result {
        let text = serde_json::to_string(record).context("invalid record")?;
        let is_known = past.record().is_some();
        self.write_property("record", &text, is_known)?;
        match Promotion::of(record) {
            promotion if past.promotion().as_ref() == Some(&promotion) => Ok(()),
            promotion => self.write_property("promotion", &promotion.to_string(), is_known),
        }
    }

    /// Admits this node to the quorum, or ends that. It has a property of its own, because only the primary may write
    /// the record. The property `open` spares the usual reader the search for these.
    pub fn set_slotless(self, promotion: Option<&Promotion>) -> Result {
        let node = &self.parameters.node;
        let Some(promotion) = promotion else {
            return self.set_property(&own_property(node), "no");
        };
        self.set_property("open", &promotion.to_string())?;
        self.set_property(&own_property(node), &format!("{promotion} {node}"))
    }

    /// The standbys that have admitted themselves since the last promotion.
    pub fn slotless(self, record: &Record) -> Result<Nodes> {
        let (promotion, mut nodes) = (Promotion::of(record).to_string(), Nodes::new());
        if self.property("open")?.as_ref() == Some(&promotion) {
            for name in &record.listed {
                let value = self.property(&own_property(name))?.unwrap_or_default();
                nodes.extend(value.strip_prefix(&format!("{promotion} ")).map(str::to_owned));
            }
        }
        Ok(nodes)
    }
}

fn own_property(node: &str) -> String {
    format!("open-{}", slots::name(&node.to_ascii_lowercase()))
}
