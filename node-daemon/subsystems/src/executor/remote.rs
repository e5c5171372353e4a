//! Runs resource operations on Pacemaker Remote nodes, through the connections to their executors.

use std::sync::Arc;

use cluster_messages::{
    ExecutorEvent, ExecutorPlace, ExecutorRequest, Now, Outputs, RemoteEvent, RemoteNews,
    RemoteOrder, RemoteRequest, SubsystemId,
};
use lrm::agent::AgentSpec;
use lrm::operation::{Action, Interval, Request, ResourceId};

use super::connections::Told;
use super::links::LinkOrder;
use super::{ExecutorSubsystem, LocalExecutor};

/// The name of the node whose executor is meant.
pub(super) fn name_at<'n>(place: &'n ExecutorPlace, here: &'n str) -> &'n str {
    match place {
        ExecutorPlace::Here => here,
        ExecutorPlace::Remote(node) => node,
    }
}

/// Tells the controller what an executor has to tell.
pub(super) fn tell(place: &ExecutorPlace, event: ExecutorEvent, out: &mut Outputs) {
    match place {
        ExecutorPlace::Here => out.here(SubsystemId::Controller, event),
        ExecutorPlace::Remote(node) => {
            let (node, news) = (node.clone(), RemoteNews::Executor(event));
            out.here(SubsystemId::Controller, RemoteEvent { node, news });
        }
    }
}

impl<E: LocalExecutor> ExecutorSubsystem<E> {
    pub(super) fn remote_request(&mut self, now: Now, request: RemoteRequest, out: &mut Outputs) {
        let RemoteRequest { node, order } = request;
        match order {
            RemoteOrder::LetGo => drop(self.connections.send(now, &node, LinkOrder::LetGo)),
            RemoteOrder::GiveUp => self.connections.give_up(now, &node),
            RemoteOrder::Executor(request) => {
                let place = ExecutorPlace::Remote(node);
                // The controller must drop pending records of operations accepted before this point:
                // their results are flagged as deleted and never replace them.
                if let ExecutorRequest::Unregister { resource } = &request {
                    tell(&place, ExecutorEvent::Unregistered { resource: resource.clone() }, out);
                }
                self.asked(now, place, request, out);
            }
        }
    }

    /// Passes on a request that needs nothing of this node.
    pub(super) fn request_there(&mut self, now: Now, node: &str, request: ExecutorRequest) {
        match request {
            ExecutorRequest::Cancel { resource, action, interval_ms } => {
                let names =
                    ResourceId::new(&resource).and_then(|id| Ok((id, Action::new(&action)?)));
                let Ok((resource, action)) = names else { return };
                let interval = Interval::from_millis(interval_ms);
                self.connections.send(now, node, LinkOrder::Cancel { resource, action, interval });
            }
            ExecutorRequest::Unregister { resource } => {
                if let Ok(resource) = ResourceId::new(&resource) {
                    self.connections.send(now, node, LinkOrder::Unregister(resource));
                }
            }
            // Operations are run, alerts are sent where the cluster is, and what a connection has told is
            // not kept.
            ExecutorRequest::Execute(_)
            | ExecutorRequest::Alert(_)
            | ExecutorRequest::Recall
            | ExecutorRequest::Echo(_) => {}
        }
    }

    /// Has an operation run on a Pacemaker Remote node. Without a connection nothing is answered: that the
    /// connection is lost says it all.
    pub(super) fn run_there(
        &mut self,
        now: Now,
        node: &str,
        agent: Arc<AgentSpec>,
        request: Request,
    ) {
        let order = LinkOrder::Execute { agent, request: Box::new(request) };
        self.connections.send(now, node, order);
    }

    pub(super) fn connection_told(&mut self, now: Now, told: Told, out: &mut Outputs) {
        match told {
            Told::Ended(result) => self.completed(ExecutorPlace::Here, &result, out),
            Told::EndedThere(node, result) => {
                self.completed(ExecutorPlace::Remote(node), &result, out);
            }
            Told::NotCancelled(node, resource, action, interval) => {
                let event = ExecutorEvent::NotCancelled {
                    resource: resource.as_str().to_owned(),
                    action: action.as_str().to_owned(),
                    interval_ms: interval.as_millis(),
                };
                tell(&ExecutorPlace::Remote(node), event, out);
            }
            Told::Program(node, message) => {
                if let Some(answer) = self.proxied_clients.hear(&node, message, out) {
                    self.connections.tell_program(now, &node, answer);
                }
            }
            Told::News(node, news) => {
                if matches!(news, RemoteNews::Connected { .. } | RemoteNews::Lost) {
                    self.memory.disconnected(&node);
                    self.gate.disconnected(&node);
                }
                out.here(SubsystemId::Controller, RemoteEvent { node, news });
            }
        }
    }
}
