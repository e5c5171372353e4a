//! Observes the demo nodes: status through their client sockets, events from their records.

use std::path::Path;
use std::time::Duration;

use cib_model::{DateTime, Document};
use cluster_client::Place;
use cluster_client::cib::Cib;
use cluster_client::controller::{self, Controller};
use cluster_incident::event::Event;
use cluster_incident::{files, format};
use policy_engine::simulate::{self, Request};

const PING_TIMEOUT: Duration = Duration::from_millis(500);

/// How a node sees the cluster.
pub struct View {
    /// State of its controller, as tools show it.
    pub state: String,
    /// Name of the DC that it follows.
    pub dc: Option<String>,
    /// Its replica of the CIB.
    pub cib: Document,
}

impl View {
    /// Asks the node with this IPC directory; `None` if it does not answer.
    pub fn of(directory: &Path) -> Option<View> {
        let place = Place::Directory(directory.to_owned());
        let mut controller =
            Controller::connect(&place, "demo").ok()?.with_wait_limit(PING_TIMEOUT);
        let ping = controller::Request { system: "crmd", ..Default::default() };
        let answer = controller.ask("ping", &ping).ok()?;
        let state = controller::payload(&answer)?.attribute("crmd_state")?.to_owned();
        let cib = Cib::connect(&place, "demo").ok()?.query().ok()?;
        let dc =
            cib.root().attribute("dc-uuid").filter(|id| *id != "0").map(|id| format!("node{id}"));
        Some(View { state, dc, cib })
    }

    /// The status in the format of `crm_mon`.
    pub fn listing(&self) -> String {
        let mut cib = self.cib.clone();
        if cib_model::schema::upgrade(&mut cib).is_err() {
            return String::new();
        }
        let now = jiff::Timestamp::now().as_second();
        let request = Request { now: Some(DateTime::from_epoch(now, 0)), ..Request::default() };
        let text = simulate::run(cib, &request).text;
        let lines =
            text.lines().filter(|line| !line.contains("Current cluster status")).map(str::trim_end);
        let dc = self.dc.as_deref().unwrap_or("none");
        let mut listing = format!("  DC: {dc}\n");
        for line in lines.filter(|line| !line.trim().is_empty()) {
            listing += line;
            listing.push('\n');
        }
        listing
    }

    /// Whether the cluster is idle.
    pub fn is_idle(&self) -> bool {
        self.state == "S_IDLE" || self.state == "S_NOT_DC"
    }

    /// The number of nodes that the CIB records as members with a running controller.
    pub fn online(&self) -> usize {
        let status = self.cib.root().child("status");
        let states = status.into_iter().flat_map(|status| status.children_named("node_state"));
        let there = |element: &cib_model::Element<'_>, name| {
            element.attribute(name).is_some_and(|v| v != "0")
        };
        states
            .filter(|state| {
                there(state, "in_ccm")
                    && there(state, "crmd")
                    && state.attribute("join") == Some("member")
            })
            .count()
    }
}

/// A line of the demo's timeline.
pub struct LogLine {
    /// When, in milliseconds since 1970.
    pub at: i64,
    pub text: String,
}

/// The changes of membership and the fencing that the node with this state directory has recorded since `since_ms`.
pub fn events(state: &Path, since_ms: i64) -> Vec<LogLine> {
    let (texts, _) = files::read(&state.join(files::DIRECTORY));
    let lines = texts.iter().flat_map(|text| format::decode(text)).filter_map(|entry| {
        let text = match entry.event {
            Event::Ring(ring) => format!("the members are now {}", ring.members.join(" and ")),
            Event::Fenced { target, ok: true, .. } => format!("{target} has been fenced"),
            _ => return None,
        };
        Some(LogLine { at: entry.wall_ms.try_into().ok().filter(|at| *at >= since_ms)?, text })
    });
    lines.collect()
}
