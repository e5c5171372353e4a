//! The histories of the sweep, and what each must leave running.

use std::collections::BTreeSet;

use fastrand::Rng;
use regex::Regex;

use super::Fault::*;
use super::Role::{A, B, C, Remote};
use super::layout::UNRELATED;
use super::{Fault, Held, History, Layout, Operation, Role};

const SUBSYSTEMS: [&str; 6] =
    ["controller", "executor", "cib", "fencer", "scheduler", "attributes"];

/// Histories that a release has failed.
pub const REGRESSIONS: &[&str] = &[
    // The service of a dead remote node stayed down.
    "remote restart dc=c hold=app.start@c lose:remote",
    // A healthy remote node was fenced.
    "remote unrelated dc=c old=rejoin:remote old=reconnect:c lose-late:c",
    // A new DC overtook a stop or a promotion.
    "drbd switchover dc=c hold=fs.stop@a lose:c",
    "drbd switchover dc=c hold=disk.promote@b lose:c",
    "unprobed move dc=c hold=db.stop@a lose:c",
    // Notifications about the fenced instance were lost.
    "primary restart dc=c hold=app.start@c lose:a",
    // A file system was stopped under a deleted service.
    "group move dc=b hold=app.stop@a delete lose:c",
    // The target of a migration was overcommitted.
    "migration move dc=a hold=vm1.migrate_to@a lose:c",
    // A resource ran twice after a subsystem had restarted during its stop.
    "unprobed move dc=c hold=db.stop@a unconstrain kill:a:cib",
    "unprobed shutdown dc=c hold=db.stop@a kill:a:executor",
    // Notifications were lost with a demoting node, a starting node, an executor, and the DC.
    "primary switchover dc=c hold=db.demote@a lose:a",
    "primary start dc=a hold=db.start@c lose:c",
    "broker start dc=b hold=queue.start@b lose:a",
    "primary restart dc=c hold=app.stop@c kill:a:executor rejoin:a",
    "broker shutdown dc=c hold=queue.pre-stop@b lose:c",
];

/// Whether a failure, given as `KIND: HISTORY: TEXT`, is one that Pacemaker has too.
pub fn is_shared_with_pacemaker(failure: &str) -> bool {
    let lines = include_str!("../../differences/shared-with-pacemaker.txt").lines();
    let mut patterns = lines.filter(|line| !line.is_empty() && !line.starts_with('#'));
    patterns.any(|pattern| Regex::new(&format!("^(?:{pattern})")).unwrap().is_match(failure))
}

impl History {
    /// Without faults.
    pub fn new(layout: &'static Layout, operation: Operation) -> History {
        History { layout, operation, dc: C, old_failures: vec![], held: None, faults: vec![] }
    }

    /// Three, and two more in standby if quorum needs them.
    pub fn nodes(&self) -> usize {
        if self.endangered().len() > 1 { 5 } else { 3 }
    }

    /// The cluster nodes that may leave the membership.
    fn endangered(&self) -> BTreeSet<Role> {
        let faulted = self.faults.iter().filter_map(|fault| match fault {
            Lose(node) | LoseLate(node) | Rejoin(node) | Kill(node, _) => Some(*node),
            _ => None,
        });
        let leaving = (self.operation == Operation::Shutdown).then_some(A);
        faulted.chain(leaving).filter(|node| *node != Remote).collect()
    }

    /// The resources that must run at the end, given the cluster nodes that are still up.
    pub fn expected(&self, is_up: impl Fn(Role) -> bool) -> Vec<String> {
        let is_host = |node: &Role| is_up(*node) && !self.faults.contains(&Standby(*node));
        let services = match Role::MEMBERS.into_iter().filter(is_host).collect::<Vec<_>>()[..] {
            [] => return Vec::new(),
            [last] if self.layout.insufficient.contains(&last) => Vec::new(),
            _ => self.layout.services(),
        };
        let ids = services.into_iter().map(|service| service.id).chain(UNRELATED.map(String::from));
        ids.filter(|id| id != self.layout.dependent || !self.faults.contains(&Delete)).collect()
    }

    /// Whether the sweep holds this call of the operation. One node stands for all in probes and notifications.
    pub fn covers(&self, call: &Held) -> bool {
        if UNRELATED.contains(&&*call.resource) {
            self.operation == Operation::Unrelated && call.action == "start"
        } else if call.action == "monitor" {
            call.resource == self.layout.dependent && call.node == Some(B)
        } else {
            !call.action.contains('-') || call.node == Some(B)
        }
    }

    /// This history with each fault in turn.
    pub fn with_each_fault(&self, random: &mut Rng) -> Vec<History> {
        let node = self.held.as_ref().and_then(|held| held.node);
        let actor = node.filter(|node| *node != Remote).unwrap_or(A);
        let bystander = if actor == C { A } else { C };
        let third = if actor == B { A } else { B };
        let mut cases = vec![
            (bystander, vec![Lose(bystander)]),
            (third, vec![Lose(third)]),
            (actor, vec![Lose(actor)]),
            (third, vec![Lose(bystander)]),
            (actor, vec![Lose(third)]),
            (bystander, vec![Lose(actor)]),
            (third, vec![Rejoin(bystander)]),
            (bystander, vec![Kill(bystander, "controller".into())]),
            (bystander, vec![Kill(actor, "controller".into())]),
            (bystander, vec![Kill(actor, "executor".into())]),
            // An edit alone only aborts the transition. The loss makes the DC act on it early.
            (third, vec![Delete, Lose(bystander)]),
            (third, vec![Edit(self.layout.services().remove(0).id), Lose(bystander)]),
        ];
        if ["<rsc_order", "<rsc_colocation"].iter().any(|it| self.layout.constraints.contains(it)) {
            cases.push((third, vec![Unconstrain, Lose(bystander)]));
        }
        if self.layout.remote.is_some() {
            cases.extend([Lose(Remote), Rejoin(Remote), LoseLate(A)].map(|it| (C, vec![it])));
        }
        cases.extend(self.layout.guests.iter().map(|it| (C, vec![Crash(it.resource.into())])));
        cases
            .into_iter()
            .map(|(dc, faults)| History { dc, faults, ..self.clone() }.with_effect(random.bool()))
            .collect()
    }

    /// Lets the held call take effect before the faults, unless a guest then crashes before it is connected: the
    /// connection would wait for it until its timeout.
    fn with_effect(mut self, lingers: bool) -> History {
        if let Some(held) = &mut self.held {
            let is_guest = self.layout.guests.iter().any(|guest| guest.resource == held.resource);
            held.lingers =
                lingers && !(is_guest && self.faults.contains(&Crash(held.resource.clone())));
        }
        self
    }

    /// This history with old failures and two faults.
    pub fn with_random_pair(&self, random: &mut Rng) -> History {
        let mut history = History { dc: random.choice(Role::MEMBERS).unwrap(), ..self.clone() };
        let lingers = random.bool();
        let old = &mut history.old_failures;
        if self.operation != Operation::Start {
            old.push(Crash(random.choice(self.layout.services()).unwrap().id));
        }
        // With a reconnect interval, the remote node would still be offline.
        if self.layout.remote == Some("") {
            old.extend([Rejoin(Remote), Reconnect(random.choice(Role::MEMBERS).unwrap())]);
        } else {
            old.extend(random.choice(Role::MEMBERS).filter(|it| *it != history.dc).map(Rejoin));
        }
        loop {
            history.faults = vec![self.random_fault(random), self.random_fault(random)];
            // An edit would create the deleted resource again.
            let recreates = matches!(history.faults[..], [Delete, Edit(_)]);
            // `migrate_from` would wait for the crashed VM until its timeout.
            let hangs = self.held.as_ref().is_some_and(|held| {
                held.action.starts_with("migrate_")
                    && history.faults.contains(&Crash(held.resource.clone()))
            });
            if history.endangered().len() < 3 && !recreates && !hangs {
                return history.with_effect(lingers);
            }
        }
    }

    fn random_fault(&self, random: &mut Rng) -> Fault {
        let node = random.choice(Role::MEMBERS).unwrap();
        let service = random.choice(self.layout.services()).unwrap().id;
        match random.u8(..if self.layout.remote.is_some() { 20 } else { 14 }) {
            0..=3 => Lose(node),
            4 | 5 => Rejoin(node),
            6 | 7 => Kill(node, random.choice(SUBSYSTEMS).unwrap().into()),
            8 => Crash(service),
            9 => Attribute,
            10 => Standby(node),
            11 => Edit(service),
            12 => Unconstrain,
            13 => Delete,
            14 => Lose(Remote),
            15 => Rejoin(Remote),
            16 => Reconnect(node),
            _ => LoseLate(node),
        }
    }
}
