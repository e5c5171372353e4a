//! Creates the actions and orderings that operation history and constraints require, and the actions that clear fail
//! counts.

use super::relations::{anti_colocation, configured};
use crate::actions::Graph;
use crate::actions::flags::Event;
use crate::actions::order::Order;
use crate::actions::relations::End;
use crate::cluster::demand::{Clearing, Demand};
use crate::cluster::situation::Situation;
use crate::model::ids::ActionId;
use crate::model::task::{Key, Task};

/// Creates the actions that operation history and constraints require, in the order in which the requirements were
/// found in the CIB.
pub fn create(graph: &mut Graph<'_, '_>) {
    let cluster = graph.cluster;
    for demand in &cluster.demands {
        match *demand {
            Demand::Operation { resource, task, site: Some(site) } => {
                graph.request_at(site, resource, task, 0, false);
            }
            Demand::Operation { resource, task, site: None } => {
                graph.require_anywhere(cluster, resource, task, 0);
            }
            Demand::Recurs { resource, task, interval_ms, site } => {
                graph.request_at(site, resource, task, interval_ms, true);
            }
            Demand::Clearing(ref clearing) => {
                clear_failcount(graph, clearing);
            }
            Demand::NoStop { resource, node } => {
                if let Some(stop) = graph.actions.oldest(resource, Key::op(Task::Stop), Some(node))
                {
                    graph.update(stop, Event::FoundInactive);
                }
            }
            Demand::Fencing(ref fencing) => {
                let id = graph.fencing_with(fencing.node, None, |_, _| fencing.devices.clone());
                graph.set_reason(id, fencing.reason.clone(), false);
                if fencing.delayed {
                    graph.delay_by_priority(id, fencing.node);
                }
            }
            Demand::Ordering(ref ordering) => configured::create(graph, ordering),
            Demand::Colocations(ref range) => {
                for colocation in &cluster.colocations[range.clone()] {
                    anti_colocation::create(graph, colocation);
                }
            }
        }
    }
}

pub fn clear_failcount(graph: &mut Graph<'_, '_>, clearing: &Clearing) -> ActionId {
    let id = graph.request_at(clearing.site, clearing.resource, Task::ClearFailcount, 0, false);
    graph.actions[id].set_meta("op_no_wait", "true");
    graph.set_reason(id, clearing.reason, true);
    if let Some((remote, devices)) = &clearing.after_fencing {
        let fencing = graph.fencing_with(*remote, None, |_, _| devices.clone());
        graph.actions.relate(fencing, id, Order::FIRST_REQ);
    }
    id
}

/// Clears the fail counts of resources that are no longer configured.
pub fn clear_removed_failcounts(graph: &mut Graph<'_, '_>) {
    if !graph.cluster.options.stop_removed_resources {
        return;
    }
    for &r in graph.placement.order() {
        if !graph.resource(r).flags.removed {
            continue;
        }
        for &node in &graph.cluster.node_order {
            if !graph.presence(node).online {
                continue;
            }
            if graph.cluster.fail_count(r, node, None).count.value() == 0 {
                continue;
            }
            let clearing =
                graph.noting(|at, notes| Clearing::of(at, r, node, "it is removed", notes));
            let clear = clear_failcount(graph, &clearing);
            let stop = End::of(r, Task::Stop);
            graph.defer(End::Action(clear), stop, Order::ORDER);
        }
    }
}
