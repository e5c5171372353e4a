//! Stops the resources of a node that has no quorum. No I/O.
//!
//! The node runs the scheduler on a private ledger in which it is alone. That begins with probes, because the
//! replicated history lacks the results since quorum was lost.

use std::collections::{BTreeSet, VecDeque};

use cib_model::settings::ClusterOption;
use cib_model::status;
use lrm::outcome::OcfExit;
use policy_engine::{Options, plan};

use crate::ledger::{Basis, Change, Ledger};
use crate::removals::Removals;
use crate::report::Ending;
use crate::run::Run;
use crate::{Order, OrderKind, attributes, configuration, location, now};

/// Keeps the private transition keys apart from those of the leader's orders that are still in flight.
const VERSION_OFFSET: u64 = 1 << 30;

pub(crate) struct Isolation {
    ledger: Ledger,
    me: u32,
    run: Option<Run>,
    /// Only an order that is not among these causes another plan, so a failing one is not repeated for ever.
    issued: BTreeSet<String>,
    /// Claimed resources that no result has shown to be stopped. The scheduler may not probe all of them.
    claimed: BTreeSet<String>,
    wants_plan: bool,
    stops_all: bool,
    pub ready: VecDeque<Order>,
}

impl Isolation {
    pub fn new(shared: &Ledger, me: u32) -> Isolation {
        let mut cib = shared.cib.clone();
        for (node, name) in &shared.names {
            status::node_was_fenced(&mut cib, &node.to_string(), name);
        }
        cib.set_attribute(cib.root_id(), "have-quorum", "0");
        // Otherwise the scheduler leaves all other stops to fencing once one has failed.
        configuration::set_option(&mut cib, ClusterOption::FencingEnabled.name(), "false");
        let mut ledger = Ledger::new(cib, shared.names.clone());
        ledger.version = shared.version + VERSION_OFFSET;
        let (run, issued, ready) = Default::default();
        let claimed = shared.claims_of(me).map(str::to_owned).collect();
        let mut isolation = Isolation {
            ledger,
            me,
            run,
            issued,
            claimed,
            wants_plan: true,
            stops_all: false,
            ready,
        };
        isolation.apply(Change::Join { start: 0 });
        isolation
    }

    fn apply(&mut self, change: Change) {
        drop(self.ledger.change(self.me, now().epoch(), change));
    }

    /// Stops all managed resources, whatever `no-quorum-policy` is.
    pub fn stop_all(&mut self) {
        let cib = &mut self.ledger.cib;
        cib.set_attribute(cib.root_id(), "have-quorum", "1");
        attributes::set(cib, self.me, "standby", Some("on"));
        self.wants_plan |= !std::mem::replace(&mut self.stops_all, true);
    }

    /// Takes attributes and the results of its own orders.
    pub fn report(&mut self, ending: &Ending) {
        match ending {
            Ending::Attribute { name, value } => {
                attributes::set(&mut self.ledger.cib, self.me, name, value.as_deref());
            }
            Ending::Ran(result)
                if self.ledger.orders_of(self.me).any(|it| it.key == *result.user_data) =>
            {
                if let ("stop", OcfExit::Ok) | ("monitor", OcfExit::NotRunning) =
                    (result.action.as_str(), result.outcome.exit)
                {
                    self.claimed.remove(result.resource.as_str());
                }
                self.apply(Change::Report(ending.clone()));
            }
            _ => {}
        }
    }

    pub fn is_busy(&self) -> bool {
        self.ledger.is_busy()
    }

    pub fn is_drained(&self) -> bool {
        self.claimed.is_empty() && location::is_drained(&self.ledger, self.me)
    }

    pub fn advance(&mut self) {
        if self.run.is_none() && !self.is_busy() && std::mem::take(&mut self.wants_plan) {
            let transition = plan(&self.ledger.cib, now(), &Options::default()).transition;
            let basis = Basis { leader: self.me, version: self.ledger.version };
            self.run = Some(Run::new(basis, transition));
        }
        let Some(mut run) = self.run.take().filter(|run| self.ledger.accepts(run.basis)) else {
            return;
        };
        let mut refused = Vec::new();
        for change in run.advance(&self.ledger, &BTreeSet::new(), &Removals::default(), now()) {
            use OrderKind::{Action, Demote, Probe, Stop};
            let Change::Order(_, order, _) = &change else { continue };
            if matches!(order.kind(), Probe | Demote | Stop | Action("notify")) {
                self.wants_plan |= self.issued.insert(order.to_string());
                self.ready.push_back(Order::clone(order));
                self.apply(change);
            } else {
                refused.push(order.key.clone());
            }
        }
        self.ledger.refused.extend(refused);
        self.run = (!run.is_complete()).then_some(run);
    }
}
