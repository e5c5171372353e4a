//! How events reach a node's record, and how a command fetches the records of all members.
//!
//! The command pulls one small page at a time, so a query never queues more than that in front of the cluster's work.

#![allow(missing_docs, reason = "fields are documented where the name does not suffice")]

use std::collections::BTreeSet;
use std::io;
use std::time::Duration;

use cluster_types::NodeId;
use serde::{Deserialize, Serialize};

use crate::event::{Entry, Event};
use crate::format;
use crate::journal::Stream;

/// Several times the pages of a full stream: a peer whose pages never end is cut off.
const MAX_PAGES: usize = 128;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Message {
    /// From a subsystem to messaging.
    Record(Event),
    /// From the command to the local node.
    ListNodes,
    /// All configured nodes, with the reason if one cannot be asked.
    Nodes(Vec<(Node, Option<Absence>)>),
    /// From the command to any member.
    Read(Cursor),
    Page(Page),
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Node {
    pub id: NodeId,
    pub name: String,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Cursor {
    pub node: NodeId,
    pub stream: Stream,
    pub line: u64,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Page {
    pub cursor: Cursor,
    pub lines: String,
    pub next: Option<u64>,
    /// The node's present run, and its monotonic clock when it answered.
    pub run: u32,
    pub uptime_ms: u64,
}

impl Message {
    pub fn encode(&self) -> Vec<u8> {
        serde_json::to_vec(self).expect("messages have no maps or floats")
    }

    pub fn decode(bytes: &[u8]) -> Option<Message> {
        serde_json::from_slice(bytes).ok()
    }
}

/// Why a node's record is missing.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Absence {
    NotAMember,
    NoAnswer,
    /// Only files were read.
    NotAsked,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Missing {
    pub node: String,
    pub reason: Absence,
}

/// The input of the analysis.
#[derive(Debug, Clone, Default)]
pub struct Records {
    pub records: Vec<Record>,
    pub missing: Vec<Missing>,
}

/// One node's record.
#[derive(Debug, Clone)]
pub struct Record {
    pub node: String,
    pub entries: Vec<Entry>,
    /// The present run, and what to add to its `uptime_ms` to get the reader's time since 1970.
    pub clock: Option<(u32, i64)>,
}

impl Record {
    /// `None` if the text of the streams has no entry.
    pub fn from_stored(streams: &[String; 2]) -> Option<Record> {
        let entries: Vec<Entry> = streams.iter().flat_map(|text| current_entries(text)).collect();
        Some(Record { node: entries.last()?.node.clone(), entries, clock: None })
    }
}

/// Ring numbers restart if a cluster's state is deleted. Entries from before that cannot be ordered with later ones.
fn current_entries(text: &str) -> Vec<Entry> {
    let mut entries: Vec<Entry> = format::decode(text).collect();
    let restart = entries.windows(2).rposition(|pair| pair[1].position < pair[0].position);
    entries.split_off(restart.map_or(0, |index| index + 1))
}

impl Records {
    /// Records from files. Members of the rings in them that have no record of their own are missing.
    pub fn from_stored(records: Vec<Record>) -> Records {
        let events = records.iter().flat_map(|record| &record.entries).map(|entry| &entry.event);
        let members: BTreeSet<&String> = events
            .flat_map(|event| match event {
                Event::Quorum { members, .. } => &members[..],
                _ => &[],
            })
            .filter(|member| records.iter().all(|record| record.node != **member))
            .collect();
        let missing = |node: &String| Missing { node: node.clone(), reason: Absence::NotAsked };
        Records { missing: members.into_iter().map(missing).collect(), records }
    }
}

/// The command's connection to the local node.
pub trait Transport {
    fn send(&mut self, message: &Message) -> io::Result<()>;
    /// The next message, or `None` if none arrives in time.
    fn receive(&mut self) -> io::Result<Option<Message>>;
    /// The reader's time since 1970. It must not jump during a query.
    fn now(&self) -> Duration;
}

/// Fetches the record of every member.
///
/// # Errors
/// When the local node does not answer.
pub fn collect(transport: &mut dyn Transport) -> io::Result<Records> {
    let nodes = request(transport, &Message::ListNodes, |answer| match answer {
        Message::Nodes(nodes) => Some(nodes),
        _ => None,
    })?;
    let mut all = Records::default();
    for (node, absence) in nodes.ok_or(io::ErrorKind::TimedOut)? {
        let record = if absence.is_none() { fetch(transport, &node)? } else { None };
        let reason = absence.unwrap_or(Absence::NoAnswer);
        match record {
            Some(record) => all.records.push(record),
            None => all.missing.push(Missing { node: node.name, reason }),
        }
    }
    Ok(all)
}

fn fetch(transport: &mut dyn Transport, node: &Node) -> io::Result<Option<Record>> {
    let mut record = Record { node: node.name.clone(), entries: Vec::new(), clock: None };
    for stream in Stream::ALL {
        let (mut text, mut cursor) = (String::new(), Cursor { node: node.id, stream, line: 0 });
        for _ in 0..MAX_PAGES {
            let page = request(transport, &Message::Read(cursor), |answer| match answer {
                Message::Page(page) if page.cursor == cursor => Some(page),
                _ => None,
            })?;
            let Some(page) = page else { return Ok(None) };
            text += &page.lines;
            // Delay only ever adds to the offset, so the least is the most exact.
            let offset = crate::millis(transport.now()).wrapping_sub(page.uptime_ms).cast_signed();
            let earlier = record.clock.filter(|(run, _)| *run == page.run);
            record.clock = Some((page.run, earlier.map_or(offset, |(_, old)| old.min(offset))));
            let Some(next) = page.next else { break };
            cursor.line = next;
        }
        record.entries.extend(current_entries(&text));
    }
    Ok(Some(record))
}

/// Skips late answers to earlier requests.
fn request<T>(
    transport: &mut dyn Transport,
    message: &Message,
    accept: impl Fn(Message) -> Option<T>,
) -> io::Result<Option<T>> {
    transport.send(message)?;
    while let Some(answer) = transport.receive()? {
        if let Some(accepted) = accept(answer) {
            return Ok(Some(accepted));
        }
    }
    Ok(None)
}
