//! The steps of the model, and their effects.

use std::fmt;

use cluster_tenure::Role;
use cluster_tenure::evidence::Outcome;
use cluster_tenure::terms::Terms;

use crate::family::Quorum;
use crate::replicas::{Call, Purpose, REMOTE, Site, holder, sites};
use crate::world::{Fencing, Finding, Pending, Run, View, ViewId};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Action {
    /// These nodes form a view. The others do not notice yet.
    Form(u8),
    /// The node leaves a view with unprocessed messages. It gets the safe ones before or after the suspension, and
    /// then those of the others whose bits are set in `tail`. Those that need no safe delivery may precede it too.
    Leave {
        node: Site,
        is_safe_first: bool,
        tail: u16,
    },
    /// The next message in this node's held view becomes safe.
    Advance(Site),
    Resume(Site),
    CatchUp(Site),
    /// The quorum device votes for this node's view.
    Vote(Site),
    PowerLoss(Site),
    Restart(Site),
    Close {
        node: Site,
        only_if_idle: bool,
    },
    Reopen(Site),
    Request(Site, Purpose),
    /// A stop, or else a probe. A slow one needs a `Report`.
    Operate {
        node: Site,
        site: Site,
        is_stop: bool,
        is_slow: bool,
    },
    Report(Site),
    /// A slow operation only takes its ticket, and needs a `Cut` and a `FenceResult`.
    Fence {
        node: Site,
        target: Site,
        is_slow: bool,
    },
    Cut(u8),
    FenceResult(u8),
    MoveVm(Site),
    EndMigration(Site),
    /// The node takes over the connection to the remote node.
    Connect(Site),
    /// A probe by the node on the second site fails.
    FailProbe(Site, Site),
    /// An administrator powers the second site off, and confirms that on the first.
    Confirm(Site, Site),
    /// An administrator purges the second site, whatever it runs.
    Purge(Site, Site),
    /// An administrator releases the claim of the second site, where the resource is stopped.
    Revoke(Site, Site),
}

/// Delays the messages of an action, and all later ones in its view.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Delay {
    None,
    Hold(Site),
    Lag(Site),
}

#[derive(Debug, Clone, Copy)]
pub struct Step(pub Action, pub Delay);

impl Run<'_> {
    pub fn act(&mut self, action: Action) {
        self.step(Step(action, Delay::None));
    }

    pub fn step(&mut self, Step(action, delay): Step) {
        self.apply(action);
        match delay {
            Delay::None => {}
            Delay::Hold(node) => self.view(node).unwrap().is_held = true,
            Delay::Lag(node) => self.node(node).is_lagging = true,
        }
        self.settle();
    }

    fn apply(&mut self, action: Action) {
        match action {
            Action::Form(members) => self.form(members),
            Action::Leave { node, is_safe_first, tail } => self.leave(node, is_safe_first, tail),
            Action::Advance(node) => self.view(node).unwrap().safe += 1,
            Action::Resume(node) => self.view(node).unwrap().is_held = false,
            Action::CatchUp(node) => {
                let is_quorate = self.view(node).unwrap().is_quorate;
                self.node(node).is_lagging = false;
                self.call(node, Call::SetQuorate(is_quorate));
            }
            Action::Vote(node) => {
                self.withdraw_vote();
                self.give_quorum(node);
            }
            Action::PowerLoss(site) => self.cut_power(site),
            Action::Restart(node) => self.restart(node),
            Action::Close { node, only_if_idle } => {
                self.node(node).is_closed = true;
                self.call(node, Call::Close { only_if_idle });
            }
            Action::Reopen(node) => {
                self.node(node).is_closed = false;
                self.call(node, Call::Open);
            }
            Action::Request(node, purpose) => self.request(node, purpose, self.terms(node)),
            Action::FailProbe(node, site) => {
                let began = self.replicas.stamps.add(self.replica(node).local_stamp());
                self.call(
                    node,
                    Call::Result { site, is_stop: false, outcome: Outcome::Failed, began },
                );
            }
            Action::Confirm(node, target) => self.confirm(node, target),
            Action::Purge(node, target) => self.call(node, Call::Purge(target)),
            Action::Revoke(node, target) => self.call(node, Call::Revoke(target)),
            Action::Operate { node, site, is_stop, is_slow } => {
                self.operate(node, site, is_stop);
                if !is_slow {
                    self.apply(Action::Report(node));
                }
            }
            Action::Report(node) => {
                let Finding { site, is_stop, outcome, began } =
                    self.node(node).finding.take().unwrap();
                self.call(node, Call::Result { site, is_stop, outcome, began });
            }
            Action::Fence { node, target, is_slow } => {
                let ticket = self.replica(node).summary().ticket(holder(target));
                let ticket = self.replicas.tickets.add(ticket);
                if is_slow {
                    let fencing = Fencing { requester: Some(node), target, ticket, is_cut: false };
                    self.world.fencings.push(fencing);
                } else {
                    self.cut_power(target);
                    self.call(node, Call::Fenced { ticket });
                }
            }
            Action::Cut(index) => {
                let fencing = &mut self.world.fencings[index as usize];
                fencing.is_cut = true;
                let target = fencing.target;
                self.cut_power(target);
                self.world.fencings.retain(|one| one.requester.is_some() || !one.is_cut);
            }
            Action::FenceResult(index) => {
                let Fencing { requester, ticket, .. } = self.world.fencings.remove(index.into());
                self.call(requester.unwrap(), Call::Fenced { ticket });
            }
            Action::MoveVm(source) => {
                let migration = self.node(source).migration.as_mut().unwrap();
                migration.can_move = false;
                let target = migration.target;
                self.world.running = self.world.running & !(1 << source) | 1 << target;
            }
            Action::EndMigration(source) => {
                self.node(source).migration = None;
                self.call(source, Call::ReleaseMigrating);
            }
            Action::Connect(node) => {
                self.world.host = node;
                self.doom(Purpose::Start(REMOTE));
                self.connect();
            }
        }
    }

    pub fn terms(&self, node: Site) -> Terms {
        let is_quorate = self.world.view_of(node).is_some_and(|view| view.is_quorate);
        self.family().policy.terms(self.family().role, is_quorate)
    }

    pub fn request(&mut self, node: Site, purpose: Purpose, terms: Terms) {
        let requests = &mut self.node(node).requests;
        let id = requests.iter().position(Option::is_none).unwrap();
        requests[id] = Some(Pending { purpose, is_doomed: false });
        self.call(node, Call::Request { id: id as u8, purpose, terms });
    }

    fn confirm(&mut self, node: Site, target: Site) {
        self.node(node).confirmed |= 1 << target;
        sites(self.node(node).confirmed).for_each(|site| self.cut_power(site));
        let ticket = self.replica(node).summary().ticket(holder(target));
        let ticket = self.replicas.tickets.add(ticket);
        for call in
            [Call::SetTime(self.world.time + 1), Call::Fenced { ticket }, Call::Confirm { ticket }]
        {
            self.call(node, call);
        }
    }

    fn form(&mut self, members: u8) {
        self.world.time += u8::from(self.family().has_clock);
        let time = self.world.time;
        let ring = sites(members).map(|site| self.world.node(site).ring).max().unwrap() + 1;
        let id = ViewId { ring, members };
        let had_quorum =
            sites(members).any(|site| self.world.view_of(site).is_some_and(|view| view.is_quorate));
        let is_quorate = match self.family().quorum {
            Quorum::Majority => members.count_ones() * 2 > self.family().nodes.into(),
            Quorum::TwoNode => true,
            Quorum::Device => had_quorum,
            Quorum::Ignored => false,
        };
        if is_quorate && self.family().quorum == Quorum::Device {
            self.withdraw_vote();
        }
        let reached = members | (members >> self.world.host & 1) << REMOTE;
        let has_resource =
            self.family().policy.kept_without_quorum.is_some() && self.world.running & reached != 0;
        let view =
            View { id, log: Vec::new(), safe: 0, is_held: false, is_quorate: false, has_resource };
        self.world.views.push(view);
        self.world.views.sort_unstable_by_key(|view| view.id);
        for site in sites(members) {
            let is_first = self.replica(site).table().stamp() == Default::default();
            self.call(site, Call::Suspend);
            let node = self.node(site);
            (node.ring, node.view, node.processed, node.is_lagging) = (ring, Some(id), 0, false);
            (node.last_view, node.confirmed) = (time, node.confirmed & !members);
            self.call(site, Call::SetTime(time));
            self.call(site, Call::Install { ring, members });
            if is_first {
                self.call(site, Call::Open);
            }
        }
        if is_quorate {
            self.give_quorum(members.trailing_zeros() as Site);
        }
    }

    fn leave(&mut self, node: Site, is_safe_first: bool, tail: u16) {
        if !is_safe_first {
            self.call(node, Call::Suspend);
        }
        self.process_safe(node);
        let view = self.view(node).unwrap();
        let unsafe_messages = view.log[view.safe.into()..].to_vec();
        for (index, (from, message)) in unsafe_messages.into_iter().enumerate() {
            let is_delivered = u32::from(tail) >> index & 1 == 1;
            if !is_delivered || self.replicas.messages.get(message).needs_safe_delivery() {
                self.call(node, Call::Suspend);
            }
            if is_delivered {
                self.call(node, Call::Receive { from, message });
            }
        }
        self.call(node, Call::Suspend);
        let node = self.node(node);
        (node.view, node.processed, node.is_lagging) = (None, 0, false);
    }

    /// The device votes for another side only when the former side knows that it has lost quorum.
    fn withdraw_vote(&mut self) {
        self.world.views.iter_mut().for_each(|view| view.is_quorate = false);
        (0..self.family().nodes).for_each(|site| self.call(site, Call::SetQuorate(false)));
    }

    fn give_quorum(&mut self, node: Site) {
        let view = self.view(node).unwrap();
        view.is_quorate = true;
        let id = view.id;
        for site in sites(self.world.present(id)) {
            if !self.node(site).is_lagging {
                self.call(site, Call::SetQuorate(true));
            }
        }
    }

    fn operate(&mut self, node: Site, site: Site, is_stop: bool) {
        let began = self.replicas.stamps.add(self.replica(node).local_stamp());
        if is_stop {
            self.world.running &= !(1 << site);
        }
        let is_running = self.world.is_running(site);
        let outcome = match is_running {
            true if self.family().role == Role::Promoted => Outcome::Promoted,
            false if !is_stop => Outcome::NotRunning,
            _ => Outcome::Succeeded,
        };
        self.node(node).finding = Some(Finding { site, is_stop, outcome, began });
        match &mut self.node(node).migration {
            Some(migration) => migration.can_move &= site != node || is_running,
            None => self.call(node, Call::ReleaseMigrating),
        }
    }
}

impl fmt::Display for Step {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let name = holder;
        let text = match self.0 {
            Action::Form(members) => {
                format!("view {:?} forms", sites(members).map(|site| site + 1).collect::<Vec<_>>())
            }
            Action::Leave { node, is_safe_first, tail } => format!(
                "{} leaves its view: it gets the safe messages {} the suspension, and of the others {:?}",
                name(node),
                if is_safe_first { "before" } else { "after" },
                (1..=16).filter(|place| tail >> (place - 1) & 1 == 1).collect::<Vec<_>>()
            ),
            Action::Advance(node) => format!("one message becomes safe for {}", name(node)),
            Action::Resume(node) => format!("the view of {} resumes", name(node)),
            Action::CatchUp(node) => format!("{} catches up", name(node)),
            Action::Vote(node) => format!("the quorum device votes for the view of {}", name(node)),
            Action::PowerLoss(site) => format!("{} loses power and boots", name(site)),
            Action::Restart(node) => format!("the daemon of {} restarts", name(node)),
            Action::Close { node, only_if_idle } => {
                format!("{} closes{}", name(node), if only_if_idle { " if idle" } else { "" })
            }
            Action::Reopen(node) => format!("{} opens", name(node)),
            Action::Request(node, purpose) => match purpose {
                Purpose::Start(on) => format!("{} requests a start on {}", name(node), name(on)),
                Purpose::MigrateTo(to) => {
                    format!("{} requests migrate_to {}", name(node), name(to))
                }
                Purpose::MigrateFrom(from) => {
                    format!("{} requests migrate_from {}", name(node), name(from))
                }
            },
            Action::Operate { node, site, is_stop, is_slow } => format!(
                "{} {} the resource on {}{}",
                name(node),
                if is_stop { "stops" } else { "probes" },
                name(site),
                if is_slow { "; the result is delayed" } else { "" }
            ),
            Action::Report(node) => format!("the delayed result reaches {}", name(node)),
            Action::Fence { node, target, is_slow } => {
                let verb = if is_slow { "takes a ticket to fence" } else { "fences" };
                format!("{} {verb} {}", name(node), name(target))
            }
            Action::Cut(index) => format!("pending fence operation {} cuts the power", index + 1),
            Action::FenceResult(index) => format!("pending fence operation {} reports", index + 1),
            Action::MoveVm(source) => format!("the VM leaves {} for its target", name(source)),
            Action::EndMigration(source) => format!("migrate_to exits on {}", name(source)),
            Action::FailProbe(_, site) => format!("a probe on {} fails", name(site)),
            Action::Confirm(node, target) => {
                format!("{} is confirmed off on {}", name(target), name(node))
            }
            Action::Purge(node, target) => format!("{} is purged on {}", name(target), name(node)),
            Action::Revoke(node, target) => {
                format!("the claim of {} is released on {}", name(target), name(node))
            }
            Action::Connect(node) => format!("{} connects to the remote node", name(node)),
        };
        match self.1 {
            Delay::None => f.write_str(&text),
            Delay::Hold(_) => write!(f, "{text}; the view holds its messages"),
            Delay::Lag(node) => write!(f, "{text}; {} lags", name(node)),
        }
    }
}
