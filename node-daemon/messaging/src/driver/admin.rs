//! Handles control requests from administrators and corosync clients.

use cluster_configuration::keys::{Effect, KeyChange};
use cluster_configuration::orders::{Answer, Caller, Code, Counters, Order};
use cluster_control::Response;
use cluster_services::map::Value;
use cluster_services::{Client, Code as Outcome, Order as Wanted};
use cpg::node::NodeEvent;
use mio::Token;
use quorum::votes::{Refusal, Request};

use super::programs::Programs;
use super::{RingError, RingLoop, Wish, reopened};
use crate::driver::logging;
use crate::reload;

/// Callers from this number on are corosync clients; the others use the control socket.
pub(super) const FIRST_CLIENT: u64 = 1 << 62;

fn caller(client: Client) -> Caller {
    Caller(FIRST_CLIENT + client.0)
}

/// The same result as client libraries know it.
fn result(answer: &Answer) -> Outcome {
    match answer.refused.as_ref().map(|refused| refused.code) {
        None if answer.errors.is_empty() => Outcome::Ok,
        None => Outcome::FailedOperation,
        Some(Code::InvalidParam) => Outcome::InvalidParam,
        Some(Code::NameNotFound) => Outcome::NameNotFound,
        Some(Code::TryAgain) => Outcome::TryAgain,
        Some(Code::Access) => Outcome::Access,
        Some(Code::NotExist) => Outcome::NotExist,
        Some(Code::NameTooLong) => Outcome::NameTooLong,
        Some(Code::NoMemory) => Outcome::NoMemory,
    }
}

impl RingLoop {
    /// Answers an order. A program sees what it has changed from then on.
    pub(super) fn answer(&mut self, caller: Caller, answer: &Answer) {
        match caller.0.checked_sub(FIRST_CLIENT) {
            None => self.control.respond(caller, &Response::Admin(answer.clone())),
            Some(client) => self.answer_program(Client(client), result(answer)),
        }
    }

    /// Passes on what the votes have decided on a request.
    pub(super) fn answer_ruled(&mut self, caller: Caller, ruling: Result<(), Refusal>) {
        match caller.0.checked_sub(FIRST_CLIENT) {
            None => self.answer(caller, &ruling.into()),
            Some(client) => {
                self.answer_program(
                    Client(client),
                    ruling.map_or_else(Outcome::from, |()| Outcome::Ok),
                );
            }
        }
    }

    fn answer_program(&mut self, client: Client, result: Outcome) {
        self.show_programs();
        if let Some(programs) = &mut self.programs {
            programs.answer(client, result);
        }
    }

    pub(super) fn execute(&mut self, caller: Caller, order: Order) -> Result<(), RingError> {
        let answer = match order {
            Order::Reload => {
                self.reload_input(reload::Input::Request(caller.0));
                return Ok(());
            }
            Order::ShutDown => {
                self.answer(caller, &Answer::default());
                (self.tell)(Wish::ShutDown);
                return Ok(());
            }
            Order::Kill(node) => self.kill(node),
            Order::ReopenLogs => {
                (self.tell)(Wish::FollowLog);
                reopened(logging::configure(&self.running.node.cluster().logging))
            }
            Order::ClearCounters(counters) => {
                self.driver.clear_counters(
                    matches!(counters, Counters::Ring | Counters::All),
                    matches!(counters, Counters::Links | Counters::All),
                    matches!(counters, Counters::Misses | Counters::All),
                );
                Answer::default()
            }
            Order::Key(change) => match self.own_keys.change(&self.running.node, &change) {
                Ok(Effect::CancelWaiting) => return self.ask(caller, Request::CancelWaiting),
                effect => self.follow(effect)?,
            },
            Order::Expected(expected) => return self.ask(caller, Request::SetExpected(expected)),
            Order::CancelWaiting => return self.ask(caller, Request::CancelWaiting),
            Order::Votes { node, votes } => match self.messaging.node_of(&node) {
                Some(id) => {
                    return self.ask(caller, Request::SetVotes { node: Some(id.into()), votes });
                }
                None => {
                    let reason = format!("node {node} is not known");
                    Answer::refused(Code::NameNotFound, &reason)
                }
            },
        };
        self.answer(caller, &answer);
        Ok(())
    }

    /// Has the votes decide; the answer comes later.
    fn ask(&mut self, caller: Caller, request: Request) -> Result<(), RingError> {
        self.messaging.ask(self.now(), caller.0, request);
        Ok(())
    }

    /// Has a member of the ring end at once.
    fn kill(&mut self, node: u32) -> Answer {
        let ring = self.driver.endpoint().node().protocol().ring();
        let member = ring.and_then(|(_, members)| members.iter().find(|id| id.get() == node));
        match member.copied() {
            Some(member) => {
                self.messaging.order_end(member.into());
                Answer::default()
            }
            None => {
                Answer::refused(Code::NotExist, &format!("node {node} is not a member of the ring"))
            }
        }
    }

    /// Takes what programs ask, and what they order.
    pub(super) fn serve_programs(&mut self, ready: &[Token]) -> Result<(), RingError> {
        let now = self.now().elapsed;
        let Some(programs) = &mut self.programs else { return Ok(()) };
        programs.note(ready);
        self.unshown |= programs.are_due_to_count(now);
        if !programs.rest(now) {
            self.show_programs();
        }
        if let Some(programs) = &mut self.programs {
            self.driver.act(|node, time| programs.serve(node, time))?;
        }
        while let Some((client, wanted)) = self.programs.as_mut().and_then(|p| p.poll_order()) {
            let order = match wanted {
                Wanted::Nodes => {
                    let report = self.report("");
                    if let Some(programs) = &mut self.programs {
                        programs.show_nodes(client, &report);
                    }
                    continue;
                }
                // The built-in client is the only one: a second would take its session or unregister its votes.
                Wanted::Votes(Request::Device(_)) => {
                    log::warn!(
                        "refused a program's quorum device request: this node has its own client, \
                         and does not need corosync-qdevice"
                    );
                    self.answer_program(client, Outcome::Access);
                    continue;
                }
                Wanted::Votes(request) => {
                    self.ask(caller(client), request)?;
                    continue;
                }
                Wanted::Kill { node, reason } => {
                    log::warn!("a corosync client requested that node {node} be killed: {reason}");
                    Order::Kill(node.get())
                }
                Wanted::Key { key, value } => {
                    let shown = |value: Value| (value.type_name().to_owned(), value.to_string());
                    Order::Key(KeyChange { key, value: value.map(shown) })
                }
                Wanted::Reload => Order::Reload,
                Wanted::ReopenLogs => Order::ReopenLogs,
                Wanted::Stop => Order::ShutDown,
            };
            self.execute(caller(client), order)?;
        }
        Ok(())
    }

    /// Gives a program what is for it; other events come back.
    pub(super) fn tell_programs(&mut self, event: NodeEvent) -> Option<NodeEvent> {
        match (&mut self.programs, event) {
            (Some(programs), NodeEvent::Client(id, event)) => {
                programs.group_event(id, event).map(|event| NodeEvent::Client(id, event))
            }
            (_, event) => Some(event),
        }
    }

    /// Shows programs the node as it is now, if that is news.
    fn show_programs(&mut self) {
        if !std::mem::take(&mut self.unshown) {
            return;
        }
        let (report, now) = (self.report(""), self.now().elapsed);
        if let Some(programs) = &mut self.programs {
            programs.show(&report, now);
        }
    }

    /// Tells programs what the votes say, and sends what there is for them.
    pub(super) fn carry_to_programs(&mut self) -> Result<(), RingError> {
        let mut rulings = Vec::new();
        while let Some(ruling) = self.messaging.poll_ruling() {
            rulings.push(ruling);
        }
        self.unshown |= self.messaging.take_votes_changed() || !rulings.is_empty();
        // The report grows with the cluster, and a new ring is the worst moment to make one for nobody.
        if self.programs.as_ref().is_some_and(Programs::are_connected) {
            self.show_programs();
        }
        let Some(programs) = &mut self.programs else { return Ok(()) };
        if !rulings.is_empty() {
            let has_device = self.messaging.votes().status().device.is_some();
            rulings.into_iter().for_each(|ruling| programs.ruling(ruling, has_device));
        }
        self.driver.act(|node, time| programs.carry_out(node, time))?;
        Ok(())
    }
}
