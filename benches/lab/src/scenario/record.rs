//! Joins the player's actions, the agents' calls and the fence device's history into a trace for the oracle.

use std::sync::Mutex;
use std::time::Duration;

use crate::order::{Call, Event, Trace};
use crate::{Cluster, lock, now};

#[derive(Debug, Default)]
pub(super) struct Recorder {
    events: Mutex<Vec<(u128, Event)>>,
    /// The DC each time that the cluster settled.
    dcs: Mutex<Vec<(u128, String)>>,
}

impl Recorder {
    pub fn add(&self, at: u128, event: Event) {
        lock(&self.events).push((at, event));
    }

    pub fn faults(&self, nodes: &[String]) {
        nodes.iter().for_each(|node| self.add(now(), Event::Faulted(node.clone())));
    }

    pub fn settled(&self, dc: Option<String>) {
        lock(&self.dcs).extend(dc.map(|dc| (now(), dc)));
    }

    pub fn trace(&self, cluster: &Cluster) -> Trace {
        let mut events = [lock(&self.events).clone(), calls(cluster)].concat();
        let losses = cluster.agents().events().into_iter().filter(|event| event.action == "off");
        events.extend(losses.map(|event| (event.at, Event::PoweredOff(event.node))));
        let mut fencings = cluster.fence_device().history();
        fencings.retain(|fencing| fencing.worked && fencing.action != "on");
        events.extend(fencings.into_iter().map(|one| (one.at, Event::Fenced(one.target))));
        events.sort_by_key(|(at, _)| *at);

        let (mut trace, dcs, mut lost) = (Trace::new(), lock(&self.dcs), 0);
        for (at, event) in &events {
            let time = Duration::from_nanos((at - events[0].0) as u64);
            trace.push((time, event.clone()));
            // Until the cluster settles again, any node may be the successor of a lost DC.
            if let Event::Faulted(node) | Event::PoweredOff(node) = event
                && let Some((since, dc)) = dcs.iter().rfind(|(since, _)| since < at)
                && (node == dc || lost > *since && !cluster.is_remote(&cluster.machine(node)))
            {
                trace.push((time, Event::DcLost));
                lost = *at;
            }
        }
        trace
    }
}

fn calls(cluster: &Cluster) -> Vec<(u128, Event)> {
    let (calls, mut events) = (cluster.agents().calls(), Vec::new());
    for (index, call) in calls.iter().enumerate() {
        if call.is_recurring() && matches!(call.status, None | Some(0 | 8)) {
            continue;
        }
        let (id, crate::Call { at, node, resource, action, variables, status, .. }) =
            (index as u64, call.clone());
        // A killed call has no record of its end, which precedes the next call.
        let next =
            calls[index + 1..].iter().find(|next| next.node == node && next.resource == resource);
        let meta =
            |(name, value): (String, _)| Some((name.strip_prefix("CRM_meta_")?.into(), value));
        let meta = variables.into_iter().filter_map(meta).collect();
        events.push((at, Event::Began(Call { id, node, resource, action, meta })));
        events.extend(
            call.ended.or(next.map(|next| next.at)).map(|at| (at, Event::Ended { id, status })),
        );
    }
    events
}
