//! Converts the actions selected for the transition into its steps (synapses).

mod attributes;
mod element;
mod sweep;

use super::{Outline, Synapse, Transition};
use crate::actions::Graph;
use crate::cluster::Cluster;
use crate::cluster::situation::Situation;
use crate::model::ids::ActionId;
use crate::model::notes::Notes;
use crate::ordering::{Pick, Selected};
use element::Elements;
use sweep::Sweeper;

/// Builds the transition with the number `transition_id`. Also returns the log messages and recheck time of all
/// scheduler stages.
pub fn build(selected: &Selected<'_, '_>, transition_id: u32) -> (Transition, Notes) {
    let graph = selected.graph();
    let actions = selected.picks().iter().filter(|pick| matches!(pick, Pick::Action(_)));
    let mut outline = Outline {
        steps: Vec::with_capacity(actions.count()),
        numbers: graph.sweeps.numbers().to_vec(),
        ..Outline::default()
    };
    let mut sweeper = Sweeper::new(graph, &mut outline);
    let mut elements = Elements::new(graph);
    for pick in selected.picks() {
        match pick {
            Pick::Probes(r, rows) => {
                sweeper.add(graph, &mut elements, &mut outline, *r, rows.clone())
            }
            Pick::Action(id) => {
                sweeper.await_probes(graph, &mut outline, *id);
                let position = outline.steps.len() + sweeper.steps;
                outline.steps.push(step(graph, &mut elements, *id, position));
            }
        }
    }
    let mut notes = graph.all_notes();
    notes.extend(&elements.into_notes());
    let root = root(graph.cluster, transition_id, notes.recheck_by);
    (Transition::outlined(root, outline), notes)
}

fn step<'d>(
    graph: &Graph<'_, 'd>,
    elements: &mut Elements<'d>,
    id: ActionId,
    position: usize,
) -> Synapse {
    let action = &graph.actions[id];
    let mut inputs = Vec::with_capacity(action.before.len());
    for input in action.before.iter().filter(|input| input.in_graph) {
        inputs.push(elements.head(graph, input.other));
    }
    let own = action.resource.map_or(0, |r| graph.priority(r).value());
    let priority = own.max(action.priority.value()).max(0);
    let head = elements.head(graph, id);
    Synapse { id: position as u32, priority, action: elements.full(graph, action, head), inputs }
}

fn root(
    cluster: &Cluster<'_>,
    transition_id: u32,
    recheck_by: Option<i64>,
) -> Vec<(String, String)> {
    let o = &cluster.options;
    let start_offset = if o.start_failure_is_fatal { "INFINITY" } else { "1" };
    let mut out: Vec<(&str, String)> = vec![
        ("cluster-delay", o.cluster_delay.clone()),
        ("fencing-timeout", o.fencing_timeout.clone()),
        ("failed-stop-offset", "INFINITY".to_owned()),
        ("failed-start-offset", start_offset.to_owned()),
        ("batch-limit", o.batch_limit.clone()),
        ("transition_id", transition_id.to_string()),
    ];
    let limit = cib_model::scalar::parse_integer(&o.migration_limit);
    if limit.is_some_and(|limit| limit > 0) {
        out.push(("migration-limit", o.migration_limit.clone()));
    }
    if let Some(by) = recheck_by {
        out.push(("recheck-by", by.to_string()));
    }
    out.into_iter().map(|(n, v)| (n.to_owned(), v)).collect()
}
