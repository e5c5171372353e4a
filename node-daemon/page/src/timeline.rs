//! The incidents that `why` finds in the nodes' records of events.

use crate::board::Board;
use crate::cache::Cache;
use cluster_incident::analysis;
use cluster_incident::event::Event;
use cluster_incident::exchange::Records;
use cluster_incident::report::{Incident, Outage, Report, Step, Unavailable};
use serde::Serialize;

const MAX_INCIDENTS: usize = 20;
/// Outages, and events, of one incident.
const MAX_LINES: usize = 200;

/// Caches the records: fetching them sends up to 4 MiB per node over the ring.
#[derive(Debug, Default)]
pub(crate) struct Timelines(Cache<Result<Records, String>>);

#[derive(Debug, Serialize)]
pub(crate) struct Latest {
    /// The latest first.
    incidents: Vec<Timeline>,
    earlier_incidents: usize,
    near_misses: Vec<String>,
    /// The nodes whose records were read.
    records: Vec<String>,
    /// The other nodes, each with the reason.
    missing: Vec<String>,
}

#[derive(Debug, Serialize)]
struct Timeline {
    /// Since 1970.
    began_ms: i64,
    cause: String,
    outages: Vec<Bar>,
    events: Vec<Point>,
    /// Outages and events beyond the limit.
    omitted: usize,
}

#[derive(Debug, Serialize)]
struct Bar {
    text: String,
    offset_ms: i64,
    /// `None` if no recovery is recorded.
    duration_ms: Option<i64>,
    /// A live migration takes time, but is no outage.
    migration: bool,
}

#[derive(Debug, Serialize)]
struct Point {
    text: String,
    offset_ms: i64,
    /// `fault`, `recovery` or `other`.
    kind: &'static str,
}

impl Timelines {
    /// The latest incidents of the cluster, or of one node or resource.
    pub fn latest(&self, board: &Board, subject: Option<&str>) -> Result<Latest, String> {
        let read = board.records.as_ref().ok_or("a CIB has no record of events")?;
        let records = self.0.get(0, read);
        let records = records.as_ref().as_ref()?;
        let Report { incidents, earlier_incidents, near_misses, .. } =
            analysis::explain(records, subject.unwrap_or_default(), MAX_INCIDENTS);
        let near_misses = if subject.is_some() { near_misses } else { Vec::new() };
        Ok(Latest {
            incidents: incidents.into_iter().map(Timeline::of).collect(),
            earlier_incidents,
            near_misses: near_misses.iter().map(ToString::to_string).collect(),
            records: records.records.iter().map(|record| record.node.clone()).collect(),
            missing: records.missing.iter().map(ToString::to_string).collect(),
        })
    }
}

impl Timeline {
    fn of(incident: Incident) -> Timeline {
        let timeline = incident.folded_timeline();
        let Incident { began_ms, summary, outages, .. } = incident;
        Timeline {
            began_ms,
            cause: summary,
            omitted: outages.len().saturating_sub(MAX_LINES)
                + timeline.len().saturating_sub(MAX_LINES),
            outages: outages.iter().take(MAX_LINES).map(Bar::of).collect(),
            events: timeline.into_iter().take(MAX_LINES).map(Point::of).collect(),
        }
    }
}

impl Bar {
    fn of(outage: &Outage) -> Bar {
        let Outage { offset_ms, duration_ms, .. } = *outage;
        let migration = matches!(outage.of, Unavailable::Migration { .. });
        Bar { text: outage.to_string(), offset_ms, duration_ms, migration }
    }
}

impl Point {
    fn of(step: Step) -> Point {
        let kind = match &step.event {
            Event::Operation(operation) if operation.failure.is_some() => "fault",
            Event::Operation(operation) if ["start", "promote"].contains(&&*operation.action) => {
                "recovery"
            }
            Event::Ring(_)
            | Event::Stalled { .. }
            | Event::SubsystemExited { .. }
            | Event::Link { up: false, .. }
            | Event::Quorum { quorate: false, .. }
            | Event::FenceAgentFailed { .. }
            | Event::Fenced { ok: false, .. } => "fault",
            Event::Link { up: true, .. } => "recovery",
            _ => "other",
        };
        Point { text: step.text, offset_ms: step.offset_ms, kind }
    }
}
