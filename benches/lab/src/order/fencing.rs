//! A node is fenced only for a fault of its own, and only once.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::state::State;
use super::{Event, LATENCY, Rule, Violation};

/// The time within which a fencing is repeated if a partition has kept its result from the node that asked for it.
const REPEAT: Duration = Duration::from_secs(5);

#[derive(Default)]
pub struct Fencing<'t> {
    /// When the nodes that are still off were fenced.
    fenced: BTreeMap<&'t str, Duration>,
    /// Those to which a migration has succeeded since. The cluster cannot rule out that they have rebooted and run it.
    migrated_to: BTreeSet<&'t str>,
    /// When each node was last fenced.
    latest: BTreeMap<&'t str, Duration>,
    partitions: Vec<Duration>,
}

impl<'t> Fencing<'t> {
    pub fn check(&mut self, state: &State<'t>, event: &'t Event) -> Option<Violation> {
        if let Event::Fenced(node) = event
            && let Some(last) = self.latest.insert(node, state.now)
            && state.now <= last + REPEAT
            && self.partitions.iter().any(|time| time.abs_diff(last) <= LATENCY)
        {
            self.fenced.insert(node, state.now);
            return None;
        }
        let text = match event {
            Event::Partitioned => {
                self.partitions.push(state.now);
                return None;
            }
            Event::PoweredOn(node) => {
                self.fenced.remove(node.as_str());
                return None;
            }
            Event::Ended { id, status: Some(0) } => {
                let call = state.pending.get(id)?.call;
                if call.action == "migrate_to" && self.fenced.contains_key(call.effect().1) {
                    self.migrated_to.insert(call.effect().1);
                }
                return None;
            }
            Event::Fenced(node) => match self.fenced.insert(node, state.now) {
                None if !state.is_faulty(node) => format!("{node} was fenced without a fault"),
                Some(_) if self.migrated_to.remove(node.as_str()) => return None,
                // As in Pacemaker, once every node has failed to reconnect.
                Some(first) if state.is_remote(node) && state.now > first + LATENCY => return None,
                // The result may have been lost with the DC.
                Some(first) if !state.dc_lost_since(first) => format!("{node} was fenced again"),
                _ => return None,
            },
            Event::Began(call) if call.action == "stop" && state.changes_role(call) => {
                let guest = state.guest(&call.resource).filter(|guest| !state.is_faulty(guest))?;
                let (inside, _) =
                    state.active("start").into_iter().find(|place| place.1 == guest)?;
                format!("{guest} was stopped without a fault while {inside} was active in it")
            }
            _ => return None,
        };
        Some(state.violation(Rule::Fencing, text))
    }
}
