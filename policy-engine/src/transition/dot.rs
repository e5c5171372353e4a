//! The graph in Graphviz DOT format.

use crate::actions::Graph;
use crate::actions::order::Order;
use crate::cluster::situation::Situation;
use crate::model::ids::ActionId;
use crate::model::task::{Key, NotifyPhase, Task};
use crate::ordering::{Selected, deduplicate};
use std::fmt::Write;

/// Writes DOT. `all` also shows optional and unmanaged actions; `numbers` appends action ids to names.
pub fn dot(selected: &Selected<'_, '_>, all: bool, numbers: bool) -> String {
    let graph = selected.graph();
    let mut out = String::from(" digraph \"g\" {\n");
    let mut shown = vec![false; graph.actions.list.len()];
    let names: Vec<String> = graph
        .actions
        .ids()
        .map(|id| {
            let mut name = name(graph, id).replace('\\', r"\\").replace('"', "\\\"");
            if numbers {
                let _ = write!(name, " ({})", graph.actions[id].number);
            }
            name
        })
        .collect();
    let name = |id: ActionId| names[id.index()].as_str();
    for id in graph.actions.ids().rev() {
        let a = &graph.actions[id];
        let font = if a.pseudo() { "orange" } else { "black" };
        let unmanaged = a.resource.is_some_and(|r| !graph.is_managed(r));
        let (style, color, font, always) = if a.in_graph {
            ("bold", "green", font, true)
        } else if unmanaged {
            ("dashed", "red", "purple", false)
        } else if a.optional() {
            ("dashed", "blue", font, false)
        } else {
            ("dashed", "red", font, true)
        };
        if always || all {
            shown[id.index()] = true;
            let _ = writeln!(
                out,
                "\"{}\" [ style={style} color=\"{color}\" fontcolor=\"{font}\"]",
                name(id)
            );
        }
    }
    for id in graph.actions.ids().rev() {
        let mut inputs = graph.actions[id].before.clone();
        // Those of selected actions are sorted already.
        if !graph.actions[id].in_graph {
            deduplicate(&mut inputs);
        }
        for input in &inputs {
            if !input.in_graph && input.flags.is_empty() {
                continue;
            }
            let both_shown = shown[id.index()] && shown[input.other.index()];
            let style = if input.in_graph { "bold" } else { "dashed" };
            if input.in_graph || all || (both_shown && input.flags != Order::LOAD) {
                let _ = writeln!(
                    out,
                    "\"{}\" -> \"{}\" [ style = {style}]",
                    name(input.other),
                    name(id)
                );
            }
        }
    }
    out.push_str("}\n");
    out
}

/// The name of an action as DOT shows it.
fn name(graph: &Graph<'_, '_>, id: ActionId) -> String {
    let a = &graph.actions[id];
    let host = match a.node {
        Some(node) => Some(&*graph.node(node).name),
        None if a.pseudo() => None,
        None => Some("<none>"),
    };
    let history = a.resource.and_then(|r| graph.resource(r).history_id.as_deref());
    let mut text = match (history, a.task) {
        (Some(history), Task::Notify | Task::Notified) => notify_name(graph, id, history),
        (Some(history), _) => graph.names.key_text(a.key, history),
        (None, Task::Stonith) => {
            let op = a.meta("stonith_action").unwrap_or_default();
            return format!("stonith '{op}' {}", host.unwrap_or_default());
        }
        (None, _) if a.resource.is_some() => graph.key_text(id),
        (None, _) if host.is_some() && a.node.is_some() => named(graph, id),
        (None, _) => return graph.key_text(id),
    };
    if a.task == Task::Cancel {
        text.insert_str(0, "Cancel ");
    }
    if let Some(host) = host {
        text.push(' ');
        text.push_str(host);
    }
    text
}

/// A shutdown shows only its task; other actions without resource show their whole name.
fn named(graph: &Graph<'_, '_>, id: ActionId) -> String {
    match graph.actions[id].task {
        Task::DoShutdown => "do_shutdown".to_owned(),
        _ => graph.key_text(id),
    }
}

fn notify_name(graph: &Graph<'_, '_>, id: ActionId, history: &str) -> String {
    let a = &graph.actions[id];
    let word = |name: &str| a.meta(name).unwrap_or_default();
    let task = Task::from_known_name(word("notify_key_operation")).unwrap_or(a.task);
    let phase = [
        NotifyPhase::Pre,
        NotifyPhase::ConfirmedPre,
        NotifyPhase::Post,
        NotifyPhase::ConfirmedPost,
    ]
    .into_iter()
    .find(|p| p.name() == word("notify_key_type"))
    .unwrap_or(NotifyPhase::Pre);
    graph.names.key_text(Key::Notify { phase, task }, history)
}
