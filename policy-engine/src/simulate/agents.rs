//! Sets node attributes as this project's own agents do.

use super::Working;
use crate::cluster::Cluster;
use crate::cluster::published::{self, Kind, PRIMARY_SCORE, Published, REPLICA_SCORE};
use crate::transition::{ActionResource, GraphAction};
use cib_model::settings::Settings;
use cib_model::{Document, ElementId};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

#[derive(Debug, Default)]
pub struct Agents {
    /// The CIB before its configuration was replaced. A resource stops with the parameters of its start.
    pub replaced: Option<Arc<Document>>,
    /// The resources that have started in this simulation, by `node_state`.
    started: BTreeSet<(ElementId, String)>,
    /// The attributes whose deletion is dampened, by `node_state`, with their healthy values.
    dampened: BTreeMap<(ElementId, String), String>,
    has_aborted: bool,
}

impl Agents {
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
            for (state, name) in std::mem::take(&mut self.dampened).into_keys() {
                working.replace_transient(state, &name, None);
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
            (Kind::Ping { dampen, start }, "stop") if dampen < start => None,
            (Kind::Ping { .. }, "stop") => {
                self.dampened.insert((state, name), value);
                return None;
            }
            // A recorded or assumed value is better evidence than the healthy one, unless its scale has changed.
            (Kind::Ping { .. } | Kind::Health | Kind::Score, "start") => {
                let former = self.dampened.remove(&(state, name.clone()));
                if working.transient(state, &name).is_none()
                    || former.is_some_and(|former| former != value)
                {
                    working.presume_transient(state, &name, &value);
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
