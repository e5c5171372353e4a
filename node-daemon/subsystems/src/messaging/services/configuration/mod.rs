//! The cfg service: node and link status, configuration reloads, and node shutdown.

mod messages;
mod stopping;

pub use messages::{Link, NodeLinks, Request, Stop};

use std::collections::BTreeMap;
use std::time::Duration;

use cpg::NodeId;

use self::stopping::{Outcome, Stopping};
use crate::messaging::services::fields::Layout;
use crate::messaging::services::{Client, Code, Order, Outputs};

/// The clients of the service.
#[derive(Debug)]
pub(crate) struct Configuration {
    me: NodeId,
    /// With what was ordered for each and is not done yet.
    seats: BTreeMap<Client, Option<Request>>,
    stopping: Stopping,
}

impl Configuration {
    pub(crate) fn new(me: NodeId) -> Configuration {
        Configuration { me, seats: BTreeMap::new(), stopping: Stopping::default() }
    }

    pub(crate) fn connect(&mut self, client: Client) {
        self.seats.insert(client, None);
    }

    pub(crate) fn disconnect(&mut self, client: Client, out: &mut Outputs) {
        self.seats.remove(&client);
        let outcome = self.stopping.forget(client);
        self.conclude(outcome, out);
    }

    /// `wait_limit` is how long those who follow may take to answer when the node is to stop.
    pub(crate) fn request(
        &mut self,
        client: Client,
        request: Request,
        (now, wait_limit): (Duration, Duration),
        out: &mut Outputs,
    ) {
        let Some(seat) = self.seats.get_mut(&client) else { return };
        let order = match &request {
            Request::EnableLinks => {
                return out.answer(client, request.result(Code::NotSupported));
            }
            Request::LocalId => {
                return out.answer(client, request.result(Code::Ok).u32(24, self.me.get()));
            }
            Request::Track => {
                self.stopping.follow(client);
                return out.answer(client, request.result(Code::Ok));
            }
            Request::StopTracking => {
                let outcome = self.stopping.forget(client);
                out.answer(client, request.result(Code::Ok));
                return self.conclude(outcome, out);
            }
            Request::Vote(yes) => {
                let code = if self.stopping.is_asked(client) { Code::Ok } else { Code::Access };
                out.answer(client, request.result(code));
                let outcome = self.stopping.vote(client, *yes);
                return self.conclude(outcome, out);
            }
            Request::Stop(how) => {
                match self.stopping.begin(client, *how, now + wait_limit) {
                    Err(code) => out.answer(client, request.result(code)),
                    Ok(asked) => {
                        let told = u32::from(*how == Stop::Tell);
                        let question = Layout::new(10, 32, Code::Ok).u32(24, told);
                        asked.into_iter().for_each(|one| out.event(one, question.clone()));
                        let outcome = self.stopping.outcome(now);
                        self.conclude(outcome, out);
                    }
                }
                return;
            }
            Request::Links | Request::Addresses(_) | Request::Node { .. } => Order::Nodes,
            Request::Kill { node, reason } => match NodeId::new(*node) {
                None => return out.answer(client, request.result(Code::NotExist)),
                Some(node) => Order::Kill { node, reason: reason.clone() },
            },
            Request::Reload => Order::Reload,
            Request::ReopenLogs => Order::ReopenLogs,
        };
        *seat = Some(request);
        out.order(client, order);
    }

    /// What was ordered has been done, or not.
    pub(crate) fn answer(&mut self, client: Client, code: Code, out: &mut Outputs) {
        if let Some(request) = self.seats.get_mut(&client).and_then(Option::take) {
            out.answer(client, request.result(code));
        }
    }

    /// The nodes that a client has asked for.
    pub(crate) fn show(&mut self, client: Client, nodes: &[NodeLinks], out: &mut Outputs) {
        let Some(request) = self.seats.get_mut(&client).and_then(Option::take) else { return };
        let find = |wanted| nodes.iter().find(|node| node.node == wanted);
        let shown = match &request {
            Request::Links => Ok(messages::old_links(nodes, self.me)),
            Request::Addresses(node) => {
                let node = find(node.unwrap_or(self.me)).ok_or(Code::NotExist);
                node.map(NodeLinks::put_addresses)
            }
            Request::Node { node, version } => {
                let node = NodeId::new(*node).and_then(find).ok_or(Code::FailedOperation);
                node.and_then(|node| node.status(request.result(Code::Ok), *version))
            }
            _ => Err(Code::FailedOperation),
        };
        out.answer(client, shown.unwrap_or_else(|code| request.result(code)));
    }

    pub(crate) fn handle_timeout(&mut self, now: Duration, out: &mut Outputs) {
        let outcome = self.stopping.outcome(now);
        self.conclude(outcome, out);
    }

    pub(crate) fn poll_timeout(&self) -> Option<Duration> {
        self.stopping.deadline()
    }

    fn conclude(&mut self, outcome: Option<Outcome>, out: &mut Outputs) {
        let Some(Outcome { asker, accepted }) = outcome else { return };
        let code = if accepted { Code::Ok } else { Code::Busy };
        out.answer(asker, Request::Stop(Stop::Ask).result(code));
        if accepted {
            out.order(asker, Order::Stop);
        }
    }
}
