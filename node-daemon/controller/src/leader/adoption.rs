//! Adopts the operations that a joining node reports as pending and that this DC is not waiting for, such as those of
//! the previous DC. Each becomes an overtaken transition with one action in flight.

use std::sync::Arc;
use std::time::Duration;

use cib_model::Element;
use cluster_types::log;
use policy_engine::transition::executor::{Driver, Outcome};
use policy_engine::transition::{
    ActionKind, ActionRef, ActionResource, GraphAction, Synapse, Transition, TransitionKey,
};

use super::Leader;
use super::run::{Run, node};
use crate::context::Context;
use crate::resources::Confirmation;
use crate::resources::history::TIMEOUT;

/// For a node that does not report the operation's timeout. Its executor still enforces the real one.
const ASSUMED_TIMEOUT: Duration = Duration::from_secs(3600);

struct AlreadyStarted;

impl Driver for AlreadyStarted {
    fn fire(&mut self, _: &GraphAction) -> Outcome {
        Outcome::Started
    }
}

impl Leader {
    pub(super) fn adopt_pending(&mut self, cx: &Context, host: &str, confirmation: &Confirmation) {
        // The results of a remote node arrive only over the connection that carried the request.
        let remote = confirmation.remote.iter().filter(|state| {
            confirmation.connected.iter().any(|name| state.root().xml_id() == Some(name))
        });
        let entries = remote.chain([&confirmation.state]).flat_map(|state| state.elements());
        let pending: Vec<_> = entries.filter_map(|entry| pending_action(entry, host)).collect();
        // A result that was sent during an election is lost.
        self.failover.overtaken.retain(|run| {
            let is_here = |action: &GraphAction| {
                action.head.router_node.as_deref().or(node(&action.head)) == Some(host)
            };
            run.adopted.as_ref().is_none_or(|adopted| {
                !run.executor.in_flight().any(is_here)
                    || pending.iter().any(|(key, _)| key == adopted)
            })
        });
        for (key, action) in pending {
            let number = action.head.id;
            let is_awaited = self.runs().any(|run| {
                run.has_key(&cx.uuid, &key)
                    && run.executor.in_flight().any(|action| action.head.id == number)
            });
            if is_awaited {
                continue;
            }
            log::info!(
                "controller: {} is still in flight on {}; related resources wait for it",
                action.head.operation_key,
                node(&action.head).unwrap_or(host)
            );
            let timeout = Some(action.timeout()).filter(|timeout| !timeout.is_zero());
            let step = Synapse { id: 0, priority: 0, action, inputs: Vec::new() };
            let mut run = Run::new(Transition::new(Vec::new(), vec![step]), None);
            run.executor.pass(&mut AlreadyStarted);
            let wait = timeout.unwrap_or(ASSUMED_TIMEOUT) + run.network_delay + cx.tolerance;
            run.deadlines.arm(number, cx.now.elapsed + wait);
            run.before_loss.insert(number);
            (run.id, run.adopted) = (key.transition, Some(key));
            self.failover.overtaken.push(run);
            self.failover.is_active = true;
        }
    }
}

/// The action behind a history entry, if that is pending and not recurring.
fn pending_action(entry: Element<'_>, host: &str) -> Option<(TransitionKey, GraphAction)> {
    if entry.attribute("op-status")? != "-1" || entry.attribute("interval")? != "0" {
        return None;
    }
    let text = |element: Element<'_>, name| element.attribute(name).map(str::to_owned);
    let (history, state) = (entry.parent()?, entry.document().root());
    let key = TransitionKey::parse(entry.attribute("transition-key")?)?;
    let name = text(state, "uname")?;
    let head = ActionRef {
        kind: ActionKind::Resource,
        mode_cib: false,
        id: key.action.cast_unsigned(),
        operation: text(entry, "operation")?.into(),
        operation_key: entry.attribute("operation_key")?.into(),
        internal_operation_key: None,
        router_node: (name != host).then(|| host.to_owned()),
        node: Some(Arc::new((name, text(state, "id")?))),
    };
    let resource = ActionResource {
        id: text(history, "id")?,
        long_id: None,
        class: text(history, "class")?,
        provider: text(history, "provider"),
        agent: text(history, "type")?,
    };
    let meta = [TIMEOUT, "migrate_source", "migrate_target"]
        .into_iter()
        .filter_map(|name| Some((format!("CRM_meta_{name}"), entry.attribute(name)?)));
    let action = GraphAction {
        head: Arc::new(head),
        shutdown_lock: None,
        resource: Some(Arc::new(resource)),
        attributes: meta.collect(),
        params: Vec::new(),
        downed: Vec::new(),
        maintenance: Vec::new(),
    };
    Some((key, action))
}
