//! Compares the twins. It reads only the history and the agents' state, never the cluster's own records.

use std::time::Duration;

use super::history::{Event, History};
use super::layout::{CROWD, needs};
use super::player::{AGENT, Outcome};

const ALLOWANCE: Duration = Duration::from_secs(1);
/// The longest move stops and starts a group of three.
const MOVE: Duration = AGENT.saturating_mul(6);

/// Whether the event makes a stop fail that this service waits for.
fn fails_to_stop(event: Event, service: &str) -> bool {
    let has_failed = |id: &str| match event {
        Event::Hang(hung) => hung == id,
        Event::LostStorage(_) => CROWD.contains(&id),
        _ => false,
    };
    has_failed(service) || needs(service).iter().any(|id| has_failed(id))
}

/// The ways in which `on` is worse than `off`.
pub fn harms(history: &History, on: &Outcome, off: &Outcome) -> Vec<String> {
    let mut harms = Vec::new();
    if on.violations.len() > off.violations.len() {
        harms.push(format!("unsafe: {:?}", on.violations));
    }
    for (events, (on, off)) in history.episodes.iter().zip(on.episodes.iter().zip(&off.episodes)) {
        let mut add =
            |text: String| harms.push(format!("{:?} at {:.0?}: {text}", events[0].0, on.began));
        on.missing.iter().for_each(|service| add(format!("{service:?} does not return")));
        if on.fenced > off.fenced {
            add(format!("{} nodes are lost, not {}", on.fenced, off.fenced));
        }
        if on.command > off.command + ALLOWANCE {
            add(format!("the command takes {:.1?}, not {:.1?}", on.command, off.command));
        }
        for (service, outage) in &on.outages {
            // The limit on fencing trades this outage for nodes, which are compared above.
            if events.iter().any(|(event, _)| fails_to_stop(*event, service.0)) {
                continue;
            }
            let other = match off.outages.get(service) {
                Some(other) if other.is_open => Duration::MAX / 2,
                Some(other) => other.total + other.behind_start,
                None => Duration::ZERO,
            };
            if outage.total > other + ALLOWANCE + MOVE * outage.moves {
                add(format!("{service:?} is down for {:.1?}, not {other:.1?}", outage.total));
            }
        }
    }
    harms
}
