//! Chooses the cluster node that routes actions to a Pacemaker Remote node, when the transition names a node that has
//! no connection to it.

use std::collections::BTreeSet;
use std::sync::Arc;

use policy_engine::transition::{ActionRef, Synapse, Transition};

use super::precautions::with_followers;
use super::run::{connection, node, task};
use crate::task::Task;

/// When the migration of a connection is given up halfway, the plan may send actions through its target, which has no
/// connection. Until a new one is made, they go through the node that has it.
pub(super) fn route_through_hosts<'n>(
    transition: &mut Transition,
    host: impl Fn(&str) -> Option<&'n str>,
) {
    let misrouted = |head: &ActionRef| {
        let (remote, router) = (node(head)?, head.router_node.as_deref()?);
        host(remote).filter(|host| *host != router).map(|host| (remote.to_owned(), host))
    };
    let heads = transition.synapses().iter().map(|step| &*step.action.head);
    for (remote, host) in heads.filter_map(misrouted).collect::<BTreeSet<_>>() {
        let later = with_followers(transition, |step| connects(step, &remote));
        route(transition, &remote, host, |number| !later.contains(&number));
    }
}

/// Once a circle is untied, what follows the start of a connection may have been planned through the one before.
pub(super) fn route_through_next_host(transition: &mut Transition, remote: &str) {
    let start = transition.synapses().iter().find(|step| connects(step, remote));
    let Some(host) = start.and_then(|step| node(&step.action.head)).map(str::to_owned) else {
        return;
    };
    let later = with_followers(transition, |step| connects(step, remote));
    route(transition, remote, &host, |number| later.contains(&number));
}

fn connects(step: &Synapse, remote: &str) -> bool {
    connection(&step.action) == Some(remote)
        && matches!(task(&step.action), Task::Start | Task::MigrateFrom)
}

fn route(transition: &mut Transition, remote: &str, host: &str, is_meant: impl Fn(u32) -> bool) {
    for head in transition.synapses_mut().iter_mut().map(|step| &mut step.action.head) {
        if node(head) == Some(remote) && head.router_node.is_some() && is_meant(head.id) {
            Arc::make_mut(head).router_node = Some(host.to_owned());
        }
    }
}
