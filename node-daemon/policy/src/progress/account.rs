//! What has happened to resources and nodes while a command waited, compared with what it announced.
//!
//! It reads the operation history, so it also sees a restart that fell between two observations.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use cib_model::{Document, Element};
use cib_text::without_number;
use policy_engine::forecast::Forecast;
use policy_engine::healing::{failures, per_node};
use policy_engine::status::{NodeKind, NodeState, Status};

use crate::progress::in_flight;

/// How many events a summary names.
const NAMED: usize = 8;

/// A resource and a node.
type Place = (String, String);

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Level {
    Stopped,
    Started,
    Promoted,
}

#[derive(Debug, Clone)]
struct Operation {
    transition_key: String,
    level: Level,
    /// The digests of all parameters, and of those that need a restart.
    digests: [Option<String>; 2],
}

#[derive(Debug, Clone, Default)]
struct Member {
    /// When it joined, which differs after a reboot.
    since: Option<String>,
    was_unclean: bool,
    was_leaving: bool,
    /// Whether an operation was running or had newly failed there when it was last seen.
    was_involved: bool,
}

/// The events since the first observation.
#[derive(Debug, Clone, Default)]
pub struct Account {
    last: BTreeMap<Place, Operation>,
    /// By `stop` or `demote`: how often it has happened, less how often it was announced.
    excess: BTreeMap<(Place, &'static str), i32>,
    old_failures: Option<BTreeSet<String>>,
    members: BTreeMap<String, Member>,
    lost: BTreeMap<String, Member>,
    announced_fencing: BTreeSet<String>,
}

/// The fencing, stops, restarts and demotions that a command did not announce.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Unannounced {
    events: Vec<String>,
    /// Whether a node was lost during or after one of its operations. The command has then failed.
    pub has_cost_a_node: bool,
}

impl Account {
    pub fn announce(&mut self, forecast: &Forecast) {
        self.announced_fencing.extend(forecast.fenced.iter().cloned());
        for operation in &forecast.operations {
            let action = match &*operation.action {
                "stop" => "stop",
                "demote" => "demote",
                _ => continue,
            };
            let place = (without_number(&operation.resource).to_owned(), operation.node.clone());
            *self.excess.entry((place, action)).or_default() -= 1;
        }
    }

    pub fn announce_fencing(&mut self, node: &str) {
        self.announced_fencing.insert(node.to_owned());
    }

    /// `status` is that of `cib`.
    pub fn observe(&mut self, cib: &Document, status: &Status) {
        for (node, history) in per_node(cib, "lrm_resource") {
            self.observe_history(node, history);
        }
        let old = self
            .old_failures
            .get_or_insert_with(|| failures(cib).map(|failure| failure.id).collect());
        let failed = failures(cib).filter(|failure| !old.contains(&failure.id));
        let running = in_flight(cib).filter_map(|pending| Some(pending.node()?.to_owned()));
        let involved =
            BTreeSet::from_iter(failed.map(|failure| failure.node.to_owned()).chain(running));
        let joined = BTreeMap::from_iter(
            per_node(cib, "node_state").map(|(node, state)| (node, state.attribute("in_ccm"))),
        );
        let settings = cib_model::settings::Settings::unconditional(cib);
        // A guest comes and goes with its resource.
        let nodes = status
            .nodes()
            .iter()
            .filter(|node| matches!(node.kind, NodeKind::Cluster | NodeKind::Remote));
        for node in nodes {
            let name = &node.name;
            match (node.state, self.members.get_mut(name)) {
                (NodeState::Unclean, Some(member)) => {
                    member.was_unclean = true;
                    member.was_involved |= involved.contains(name);
                }
                (NodeState::Offline, Some(member))
                    if node.kind == NodeKind::Cluster || member.was_unclean =>
                {
                    self.lost.extend(self.members.remove_entry(name));
                    self.last.retain(|(_, on), _| on != name);
                }
                (NodeState::Online, _) => {
                    let since = joined.get(&**name).copied().flatten().map(str::to_owned);
                    let member = Member {
                        since: since.clone(),
                        was_unclean: false,
                        was_leaving: settings
                            .node(name)
                            .get("shutdown")
                            .is_some_and(|time| time != "0"),
                        was_involved: involved.contains(name),
                    };
                    let former = self.members.insert(name.clone(), member);
                    let rebooted =
                        former.filter(|former| former.was_unclean && former.since != since);
                    self.lost.extend(rebooted.map(|former| (name.clone(), former)));
                }
                _ => {}
            }
        }
    }

    fn observe_history(&mut self, node: &str, history: Element<'_>) -> Option<()> {
        // A failure that a client has reported stops nothing.
        let once = history.children().filter(|entry| {
            entry.attribute("interval") == Some("0")
                && entry.attribute("operation") != Some("asyncmon")
        });
        // A pending operation has the call id -1.
        let call = |entry: &Element<'_>| {
            entry.attribute("call-id").and_then(|id| id.parse().ok()).unwrap_or(u32::MAX)
        };
        let entry = once.max_by_key(call)?;
        let (resource, key) = (history.xml_id()?, entry.attribute("transition-key")?);
        let (action, is_pending) = (entry.attribute("operation")?, call(&entry) == u32::MAX);
        let place = (resource.to_owned(), node.to_owned());
        let level = match (action, entry.attribute("rc-code")?) {
            ("monitor", _) if is_pending => return None,
            ("promote", "0") | ("monitor", "8") => Level::Promoted,
            ("start" | "monitor" | "migrate_from", "0")
            | ("promote" | "demote" | "migrate_to", _) => Level::Started,
            _ => Level::Stopped,
        };
        let digests =
            ["op-digest", "op-restart-digest"].map(|name| entry.attribute(name).map(str::to_owned));
        let new = Operation { transition_key: key.to_owned(), level, digests: digests.clone() };
        let old = self.last.insert(place, new)?;
        // The history shows a reload as a start.
        let is_reload =
            digests[0] != old.digests[0] && digests[1].is_some() && digests[1] == old.digests[1];
        let interruption = match action {
            _ if old.transition_key == key => return None,
            "start" if is_reload => return None,
            "stop" | "start" if old.level >= Level::Started => "stop",
            "demote" | "promote" if old.level == Level::Promoted => "demote",
            _ => return None,
        };
        let place = (without_number(resource).to_owned(), node.to_owned());
        *self.excess.entry((place, interruption)).or_default() += 1;
        Some(())
    }

    pub fn unannounced(&self) -> Option<Unannounced> {
        let lost = self.lost.iter().filter(|(node, _)| !self.announced_fencing.contains(*node));
        let nodes = lost.clone().map(|(node, member)| match member.was_unclean {
            true => format!("{node} was fenced"),
            false if member.was_leaving => format!("{node} was shut down"),
            false => format!("{node} left the cluster or was fenced"),
        });
        let resources =
            self.excess.iter().filter(|(_, count)| **count > 0).map(|((place, action), _)| {
                let verb = match (*action, self.last.get(place)) {
                    ("demote", _) => "demoted",
                    (_, Some(last)) if last.level >= Level::Started => "restarted",
                    _ => "stopped",
                };
                format!("{} was {verb} on {}", place.0, place.1)
            });
        let events = Vec::from_iter(nodes.chain(resources));
        let has_cost_a_node = lost
            .clone()
            .any(|(_, member)| member.was_involved && (member.was_unclean || !member.was_leaving));
        (!events.is_empty()).then_some(Unannounced { events, has_cost_a_node })
    }
}

impl fmt::Display for Unannounced {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (named, rest) = self.events.split_at(NAMED.min(self.events.len()));
        f.write_str(&named.join(", "))?;
        if rest.is_empty() { Ok(()) } else { write!(f, ", and {} more", rest.len()) }
    }
}
