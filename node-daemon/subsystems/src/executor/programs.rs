//! Local clients of the executor's own IPC protocol.

use std::collections::BTreeSet;

use cluster_ipc::frame::flag;
use cluster_messages::{HiddenText, Now, Outputs, RelayAnswer, RelayedClient, SubsystemId};
use lrm::executor::{Event, EventKind};
use lrm::operation::{CallId, ClientId, ResourceId};
use lrm::protocol::{Numbered, ServerMessage};
use lrm::service::{Service, ServiceOutput, Standing};

use super::LocalExecutor;

/// The first number of a program as the executor's client; the controller has a lower one.
const FIRST: u64 = 1 << 32;

/// The programs, and whose resources are whose.
pub(super) struct Programs {
    service: Service,
    /// Registered by the controller.
    clusters: BTreeSet<ResourceId>,
    /// Registrations by the controller that no event has told of yet. It may have forgotten the resource by then.
    untold: BTreeSet<CallId>,
    /// Registered by programs alone.
    own: BTreeSet<ResourceId>,
}

impl Programs {
    pub fn new(now: Now) -> Programs {
        let now = now.into();
        let service = Service::new(now);
        Programs {
            service,
            clusters: BTreeSet::new(),
            untold: BTreeSet::new(),
            own: BTreeSet::new(),
        }
    }

    /// Handles a client's connection, message or disconnection.
    pub fn hear(&mut self, now: Now, local: &mut impl LocalExecutor, word: RelayedClient) {
        let service = &mut self.service;
        match word {
            RelayedClient::Began => local.speak(now, &mut |core, now| service.clear(core, now)),
            RelayedClient::Connected { client, privileged, .. } => {
                let standing = if privileged { Standing::Local } else { Standing::Guest };
                service.connected(ClientId(FIRST + client), standing);
            }
            RelayedClient::Said { client, number, flags, text } => {
                let waits = flags & flag::RESPONSE_WANTED != 0;
                let frame = u32::try_from(number).ok().filter(|_| waits);
                let client = ClientId(FIRST + client);
                local.speak(now, &mut |core, now| {
                    service.received(core, now, client, &text.0, frame);
                });
            }
            RelayedClient::Gone { client } => {
                local.speak(now, &mut |core, now| {
                    service.closed(core, now, ClientId(FIRST + client))
                });
            }
        }
    }

    /// Records that the controller has registered a resource, so that it belongs to the cluster and no longer to a
    /// local IPC client.
    pub fn yield_to_cluster(&mut self, resource: ResourceId, call: CallId) {
        self.own.remove(&resource);
        self.clusters.insert(resource);
        self.untold.insert(call);
    }

    /// Handles the controller unregistering a resource.
    pub fn forgotten_by_cluster(&mut self, resource: &ResourceId) {
        self.clusters.remove(resource);
    }

    /// Notifies clients of an event. Returns whether the controller must receive it too.
    pub fn tell(&mut self, event: &Event) -> bool {
        self.service.event(event);
        match &event.kind {
            EventKind::Registered { resource, call }
                if !self.untold.remove(call) && !self.clusters.contains(resource) =>
            {
                self.own.insert(resource.clone());
            }
            EventKind::Unregistered { resource, busy: false, .. } => {
                self.own.remove(resource);
            }
            EventKind::Completed(result) if result.deleted => {
                return !self.own.remove(&result.resource);
            }
            EventKind::Completed(result) => return !self.own.contains(&result.resource),
            _ => {}
        }
        true
    }

    /// Sends the queued replies and notifications.
    pub fn answer(&mut self, out: &mut Outputs) {
        while let Some(output) = self.service.poll_output() {
            match output {
                ServiceOutput::Send(client, Numbered { number, message }) => {
                    let answer = relay_answer(client.0.saturating_sub(FIRST), number, message);
                    answer.into_iter().for_each(|answer| out.here(SubsystemId::Clients, answer));
                }
                // The node's own watchdog is the fencer's to check, and nobody connects programs of a
                // cluster node with the cluster.
                ServiceOutput::CheckWatchdog(_)
                | ServiceOutput::Units(_)
                | ServiceOutput::Provider(_)
                | ServiceOutput::Proxy(..) => {}
            }
        }
    }
}

/// A message for a program of this machine; none for a reply that it does not wait for.
pub(crate) fn relay_answer(
    client: u64,
    number: Option<u32>,
    message: ServerMessage,
) -> Option<RelayAnswer> {
    let is_reply = matches!(message, ServerMessage::Reply(_));
    let text = HiddenText(Numbered::local(message).to_xml());
    match number.and_then(|number| i32::try_from(number).ok()) {
        Some(number) => Some(RelayAnswer::Respond { client, number, text }),
        None if is_reply => None,
        None => Some(RelayAnswer::Tell { client, text }),
    }
}
