//! Sets node attributes as this project's own agents do.

use super::Working;
use crate::cluster::Cluster;
use crate::cluster::published::{self, Kind, PRIMARY_SCORE, Published, REPLICA_SCORE};
use crate::transition::{ActionResource, GraphAction, Synapse, Transition};
use cib_model::settings::Settings;
use cib_model::{Document, ElementId};
use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

#[derive(Debug, Default)]
pub(crate) struct Agents {
    /// The CIB before its configuration was replaced. A resource stops with the parameters of its start.
    pub replaced: Option<Arc<Document>>,
    /// The resources that have started in this simulation, by `node_state`.
    started: BTreeSet<(ElementId, String)>,
    /// The attributes of the ping resources that have stopped, by `node_state`.
    stopped: BTreeMap<(ElementId, String), Stopped>,
    /// The ping resources whose start in this transition waits for that of another resource, which may take any time.
    delayed: BTreeSet<String>,
    /// The scores of the databases that had neither an active copy nor a score at first. Only those are simulated:
    /// whether a further copy can be promoted depends on its data.
    new_scores: Option<BTreeSet<String>>,
    has_aborted: bool,
}

#[derive(Debug)]
struct Stopped {
    /// The attribute before the stop, and its value if all hosts had answered.
    recorded: Option<String>,
    healthy: String,
}

impl Stopped {
    /// The same share of the hosts answers after a restart.
    fn rescaled(&self, healthy: &str) -> Option<String> {
        let recorded = self.recorded.as_deref()?;
        if healthy == self.healthy {
            return Some(recorded.to_owned());
        }
        let [recorded, old, new] =
            [recorded, &self.healthy, healthy].map(|text| text.parse::<i64>().ok());
        Some(recorded?.checked_mul(new?)?.checked_div(old?)?.to_string())
    }
}

fn waits_for_another_start(graph: &BTreeMap<u32, &Synapse>, start: &Synapse) -> bool {
    let (mut open, mut seen) = (vec![start], BTreeSet::new());
    while let Some(synapse) = open.pop() {
        if started(synapse).is_some_and(|id| Some(id) != started(start)) {
            return true;
        }
        open.extend(
            synapse
                .inputs
                .iter()
                .filter(|input| seen.insert(input.id))
                .filter_map(|input| graph.get(&input.id)),
        );
    }
    false
}

fn started(synapse: &Synapse) -> Option<&str> {
    let resource = synapse.action.resource.as_ref()?;
    matches!(&*synapse.action.head.operation, "start" | "promote").then_some(&resource.id)
}

impl Agents {
    pub fn begin_transition(&mut self, cluster: &Cluster<'_>, transition: &Transition) {
        let (mut pings, mut scores) = (BTreeSet::new(), BTreeMap::<_, bool>::new());
        for (id, Published { name, kind, .. }) in Published::all(cluster) {
            let resource = cluster.resource(id);
            match kind {
                Kind::Ping { .. } => _ = pings.insert(resource.printable_id()),
                Kind::Score => *scores.entry(name).or_default() |= !resource.active_on.is_empty(),
                _ => {}
            }
        }
        self.new_scores.get_or_insert_with(|| {
            scores.retain(|name, is_active| {
                !*is_active && published::transient(cluster.document).all(|pair| pair.name != name)
            });
            scores.into_keys().collect()
        });
        let synapses = || transition.synapses().iter();
        let graph =
            LazyCell::new(|| synapses().map(|synapse| (synapse.action.head.id, synapse)).collect());
        let delayed = synapses().filter_map(|synapse| {
            started(synapse)
                .filter(|id| pings.contains(id) && waits_for_another_start(&graph, synapse))
        });
        self.delayed = delayed.map(str::to_owned).collect();
    }

    /// Follows an action that has succeeded. Returns whether the DC schedules again before the actions that wait for it.
    pub fn follow(
        &mut self,
        working: &mut Working,
        cluster: &Cluster<'_>,
        action: &GraphAction,
    ) -> bool {
        let changed = self.publish(working, cluster, action);
        let aborts = changed.is_some_and(|name| published::is_read(cluster.document, &name));
        self.has_aborted |= aborts;
        aborts
    }

    /// Lets the dampening expire, unless the transition was cut short.
    pub fn end_transition(&mut self, working: &mut Working) {
        if !std::mem::take(&mut self.has_aborted) {
            for (state, name) in self.stopped.keys() {
                working.replace_transient(*state, name, None);
            }
        }
    }

    /// Returns the name of an attribute that has changed at once.
    fn publish(
        &mut self,
        working: &mut Working,
        cluster: &Cluster<'_>,
        action: &GraphAction,
    ) -> Option<String> {
        let ActionResource { id, provider, agent, .. } = action.resource.as_deref()?;
        let parameter = |wanted: &str| {
            let listed = action.params.iter().find(|(name, _)| **name == *wanted);
            listed.map(|(_, value)| &**value).or_else(|| action.attributes.get(wanted))
        };
        let mut published = Published::by(provider.as_deref(), agent, id, parameter)?;
        let ((node, node_id), task) = (action.head.node.as_deref()?, &*action.head.operation);
        let state = working.node_state(node, Some(node_id)).ok()?;
        if task == "start" {
            self.started.insert((state, id.clone()));
        } else if let Some(cib) = &self.replaced
            && task == "stop"
            && !self.started.contains(&(state, id.clone()))
        {
            let former = Settings::at(cib, cluster.now).parameters(id, Some(node));
            published = Published::by(provider.as_deref(), agent, id, |name| former.get(name))?;
        }

        let Published { name, value, kind } = published;
        let immediate = match (kind, task) {
            (Kind::Attribute(_), "start" | "migrate_from" | "reload") => Some(value),
            (Kind::Attribute(inactive), "stop" | "migrate_to") => Some(inactive),
            (Kind::Ping { dampen, start }, "stop") => {
                let recorded = working.transient(state, &name).map(str::to_owned);
                self.stopped.insert((state, name.clone()), Stopped { recorded, healthy: value });
                if dampen >= start && !self.delayed.contains(id) {
                    return None;
                }
                None
            }
            (Kind::Score, "start") if !self.new_scores.as_ref()?.contains(&name) => return None,
            // A recorded or assumed value is better evidence than the healthy one.
            (Kind::Ping { .. } | Kind::Health | Kind::Score, "start") => {
                let stopped = self.stopped.remove(&(state, name.clone()));
                let present = working.transient(state, &name);
                match stopped.map_or(present.map(str::to_owned), |stopped| stopped.rescaled(&value))
                {
                    None => working.presume_transient(state, &name, &value),
                    Some(known) if present != Some(&known) => {
                        working.replace_transient(state, &name, Some(&known))
                    }
                    Some(_) => {}
                }
                return None;
            }
            (Kind::Score, "promote") => {
                let all = published::transient(working.document());
                let former = all.filter(|score| score.name == name && score.value == PRIMARY_SCORE);
                for node in Vec::from_iter(former.map(|score| score.node.to_owned())) {
                    let state = working.node_state(&node, None).ok()?;
                    working.replace_transient(state, &name, Some(REPLICA_SCORE));
                }
                working.replace_transient(state, &name, Some(PRIMARY_SCORE));
                return None;
            }
            _ => return None,
        };
        (working.transient(state, &name) != immediate.as_deref()).then(|| {
            working.replace_transient(state, &name, immediate.as_deref());
            name
        })
    }
}
