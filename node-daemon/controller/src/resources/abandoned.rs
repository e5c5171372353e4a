//! Probes resources that were deleted and cleaned up without a stop, so that their claims end if they have stopped.
//! The result is not recorded: the administrator may want the service to keep running outside the cluster.

use std::collections::BTreeSet;

use cib_model::{Document, Element};
use cib_text::without_number;
use cluster_messages::tenure::Terms;
use cluster_messages::{
    Definition, ExecutorEvent, ExecutorPlace, ExecutorRequest, Operation, ToExecutor,
};
use lrm::outcome::OcfExit;

use super::Resources;
use super::history::Known;
use crate::context::Context;

/// No transition has this id; 7 is "not running".
const KEY: &str = "-1:0:7:00000000-0000-0000-0000-000000000000";
const TIMEOUT_MS: u64 = 20_000;

#[derive(Default)]
pub(super) struct Abandoned {
    probed: BTreeSet<(ExecutorPlace, String)>,
    /// The local resources whose probes are in flight.
    pub pending: BTreeSet<String>,
}

/// Whether a resource, clone instance or part of a bundle is in the `resources` section.
pub(crate) fn is_configured(section: Option<Element<'_>>, id: &str) -> bool {
    let base = Some(without_number(id));
    section.into_iter().flat_map(Element::descendants).any(|it| {
        it.xml_id() == base
            || it.name() == "bundle" && it.xml_id().is_some_and(|name| id.starts_with(name))
    })
}

impl Resources {
    /// Probes each such resource once. Every cleanup changes a cluster option, so `configuration` is read after it.
    pub fn probe_abandoned(&mut self, cx: &mut Context, configuration: &Document) {
        let earlier = std::mem::take(&mut self.abandoned.probed);
        let remotes = cx.remotes.connected_to(cx.me).into_iter().map(ExecutorPlace::Remote);
        for place in remotes.chain([ExecutorPlace::Here]) {
            for (resource, started) in self.definitions.at(&place) {
                if self.places.known(&place, &resource).is_none_or(|known| known.is_erased)
                    && Known::new(started.agent.clone()).is_service()
                    && !is_configured(configuration.root().child("resources"), &resource)
                {
                    let key = (place.clone(), resource.clone());
                    if !earlier.contains(&key) {
                        self.probe_unrecorded(cx, &place, resource, started);
                    }
                    self.abandoned.probed.insert(key);
                }
            }
        }
    }

    /// Probes them again before this node leaves, since only fencing could end their claims later.
    pub fn probe_abandoned_again(&mut self, cx: &mut Context) {
        for (place, resource) in std::mem::take(&mut self.abandoned.probed) {
            if let Some(started) = self.definitions.get(&place, &resource).cloned()
                && cx.reaches(&place)
                && self.places.known(&place, &resource).is_none()
            {
                self.probe_unrecorded(cx, &place, resource, started);
            }
        }
    }

    fn probe_unrecorded(
        &mut self,
        cx: &mut Context,
        place: &ExecutorPlace,
        resource: String,
        started: Definition,
    ) {
        if *place == ExecutorPlace::Here && !self.abandoned.pending.insert(resource.clone()) {
            return;
        }
        let mut parameters = (*started.parameters).clone();
        parameters.insert("CRM_meta_interval".to_owned(), "0".to_owned());
        parameters.insert("CRM_meta_timeout".to_owned(), TIMEOUT_MS.to_string());
        let probe = Operation {
            resource,
            agent: started.agent,
            action: "monitor".to_owned(),
            interval_ms: 0,
            timeout_ms: TIMEOUT_MS,
            start_delay_ms: 0,
            parameters: parameters.into(),
            key: KEY.to_owned(),
        };
        cx.out.send(ToExecutor::Execute {
            place: place.clone(),
            operation: Box::new(probe),
            terms: Terms::STRICTEST,
        });
    }

    /// Returns true if the event belongs to such a probe.
    pub(super) fn take_unrecorded(
        &mut self,
        cx: &mut Context,
        place: &ExecutorPlace,
        event: &ExecutorEvent,
    ) -> bool {
        let end = match event {
            ExecutorEvent::Accepted(accepted) => {
                return accepted.entry.iter().any(|(_, value)| value == KEY);
            }
            ExecutorEvent::Ended(end) if end.key == KEY => end,
            _ => return false,
        };
        if *place == ExecutorPlace::Here {
            self.abandoned.pending.remove(&end.resource);
        }
        if self.places.known(place, &end.resource).is_none() {
            if end.exit == OcfExit::NotRunning.code() {
                self.definitions.set(cx, place, &end.resource, None);
            }
            cx.ask_executor(place, ExecutorRequest::Unregister { resource: end.resource.clone() });
        }
        true
    }
}
