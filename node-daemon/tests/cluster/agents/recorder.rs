//! Records the input of the oracle for order, and holds a chosen call in flight.

use std::collections::BTreeMap;
use std::time::Duration;

use cluster_lab::order::{self, Event, Trace};
use cluster_lab::sweep::Held;
use cluster_messages::NodeId;
use lrm::operation::Parameters;

use super::Call;
use crate::world::name;

#[derive(Debug, Default)]
pub struct Recorder {
    pub is_on: bool,
    /// The id of a call is the index of its beginning.
    pub trace: Trace,
    pub guest_names: BTreeMap<NodeId, String>,
    /// With the name of its node.
    pub hold: Option<(Held, Option<String>)>,
    pub has_held: bool,
}

/// The action as [`Held`] names it; none for a recurring monitor.
pub fn action_of(call: &order::Call) -> Option<String> {
    if call.action == "notify" {
        return Some(format!("{}-{}", call.meta["notify_type"], call.meta["notify_operation"]));
    }
    call.meta.get("interval").is_none_or(|interval| interval == "0").then(|| call.action.clone())
}

impl Recorder {
    pub fn record(&mut self, at: Duration, node: NodeId, event: impl FnOnce(String) -> Event) {
        if self.is_on {
            let node = self.guest_names.get(&node).cloned().unwrap_or_else(|| name(node));
            self.trace.push((at, event(node)));
        }
    }

    pub(super) fn began(
        &mut self,
        at: Duration,
        call: &Call,
        parameters: &Parameters,
    ) -> Option<u64> {
        let id = self.is_on.then_some(self.trace.len() as u64)?;
        let meta = parameters.iter().filter_map(|(name, value)| {
            Some((name.strip_prefix("CRM_meta_")?.into(), value.into()))
        });
        let (resource, action, meta) = (call.resource.clone(), call.action.clone(), meta.collect());
        self.record(at, call.node, |node| {
            Event::Began(order::Call { id, node, resource, action, meta })
        });
        Some(id)
    }

    pub(super) fn ended(&mut self, at: Duration, id: Option<u64>, code: Option<i32>) {
        let status = code.map(|code| code as u8);
        self.trace.extend(id.map(|id| (at, Event::Ended { id, status })));
    }

    pub fn call(&self, id: u64) -> &order::Call {
        let (_, Event::Began(call)) = &self.trace[id as usize] else { panic!("{id} is no call") };
        call
    }

    pub(super) fn holds(&mut self, id: Option<u64>, has_taken_effect: bool) -> bool {
        let (Some(id), Some((held, node))) = (id, &self.hold) else { return false };
        let call = self.call(id);
        let holds = held.lingers == has_taken_effect
            && held.resource == call.resource
            && node.as_ref().is_none_or(|node| *node == call.node)
            && action_of(call).as_ref() == Some(&held.action);
        self.has_held |= holds;
        holds
    }
}
