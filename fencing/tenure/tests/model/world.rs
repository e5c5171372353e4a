//! The state of the modelled cluster, and its transport: safe delivery with extended virtual synchrony.
//!
//! A view delivers every message to all members at once unless a step delays it. In a *held* view messages become safe
//! one at a time. A *lagging* member has the safe messages but has not processed them. Once a member has left a view,
//! nothing more becomes safe in it, and the others stay there until they form another.

use cluster_tenure::evidence::Outcome;
use cluster_tenure::{Refusal, Replica, State};

use crate::family::Family;
use crate::replicas::{
    Call, Effect, Id, NOTHING_STORED, Purpose, REMOTE, Replicas, Site, node_id, sites,
};

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ViewId {
    pub ring: u8,
    pub members: u8,
}

#[derive(Clone, Hash)]
pub struct View {
    pub id: ViewId,
    /// Senders and messages in their total order, without those that all members have processed.
    pub log: Vec<(Site, Id)>,
    /// How many messages of the log have reached all members.
    pub safe: u8,
    pub is_held: bool,
    pub is_quorate: bool,
    /// Whether the members ran the resource when the view formed. A frozen scheduler starts nothing else.
    pub has_resource: bool,
}

#[derive(Clone, Copy, Hash)]
pub struct Pending {
    pub purpose: Purpose,
    /// The connection that the agent needs is gone, so a grant starts nothing.
    pub is_doomed: bool,
}

/// The result of a stop or a probe.
#[derive(Clone, Copy, Hash)]
pub struct Finding {
    pub site: Site,
    pub is_stop: bool,
    pub outcome: Outcome,
    pub began: Id,
}

#[derive(Clone, Copy, Hash)]
pub struct Migration {
    pub target: Site,
    pub can_move: bool,
}

#[derive(Clone, Copy, Hash)]
pub struct Fencing {
    /// `None` once the requester's daemon has exited.
    pub requester: Option<Site>,
    pub target: Site,
    pub ticket: Id,
    pub is_cut: bool,
}

#[derive(Clone, Copy, Default, Hash)]
pub struct Node {
    pub replica: Id,
    pub stored: Id,
    /// Survives a power loss, as the ring id does on disk.
    pub ring: u8,
    /// When the ring id was stored.
    pub last_view: u8,
    /// The absent nodes that were confirmed here, one bit each.
    pub confirmed: u8,
    pub view: Option<ViewId>,
    /// How many messages of the view's log it has processed.
    pub processed: u8,
    pub is_lagging: bool,
    pub is_closed: bool,
    pub requests: [Option<Pending>; 2],
    pub finding: Option<Finding>,
    pub migration: Option<Migration>,
}

#[derive(Clone, Default, Hash)]
pub struct World {
    pub nodes: [Node; REMOTE as usize],
    pub views: Vec<View>,
    pub fencings: Vec<Fencing>,
    /// The sites where the resource really is active, one bit each.
    pub running: u8,
    /// The node that is connected to the remote node.
    pub host: Site,
    /// Advances with each view, in families with a clock.
    pub time: u8,
    /// A start has relied on a waiver's assumption, and that was false.
    pub is_excused: bool,
}

impl World {
    pub fn node(&self, site: Site) -> &Node {
        &self.nodes[site as usize]
    }

    pub fn view_of(&self, site: Site) -> Option<&View> {
        self.views.iter().find(|view| Some(view.id) == self.node(site).view)
    }

    /// The members that have not left the view.
    pub fn present(&self, view: ViewId) -> u8 {
        let present = sites(view.members).filter(|site| self.node(*site).view == Some(view));
        present.fold(0, |set, site| set | 1 << site)
    }

    pub fn is_intact(&self, view: &View) -> bool {
        self.present(view.id) == view.id.members
    }

    pub fn has_unprocessed(&self, site: Site) -> bool {
        self.view_of(site).is_some_and(|view| view.log.len() > self.node(site).processed.into())
    }

    pub fn is_running(&self, site: Site) -> bool {
        self.running >> site & 1 == 1
    }
}

/// A world while it changes.
pub struct Run<'r> {
    pub world: World,
    pub replicas: &'r mut Replicas,
    /// The answer to the latest request.
    pub answer: Option<Result<(), Refusal>>,
    /// Watched only in families with a remote node.
    pub had_no_current_replica: bool,
    /// The answers, when a trace is wanted.
    pub notes: Option<Vec<String>>,
}

impl<'r> Run<'r> {
    pub fn new(world: World, replicas: &'r mut Replicas) -> Run<'r> {
        Run { world, replicas, answer: None, had_no_current_replica: false, notes: None }
    }

    /// All nodes have just booted.
    pub fn cold(replicas: &'r mut Replicas) -> Run<'r> {
        let mut run = Run::new(World::default(), replicas);
        (0..run.family().nodes).for_each(|site| run.restart(site));
        run
    }

    pub fn family(&self) -> &Family {
        &self.replicas.family
    }

    pub fn node(&mut self, site: Site) -> &mut Node {
        &mut self.world.nodes[site as usize]
    }

    pub fn replica(&self, site: Site) -> &Replica {
        self.replicas.states.get(self.world.node(site).replica)
    }

    pub fn view(&mut self, site: Site) -> Option<&mut View> {
        let id = self.node(site).view;
        self.world.views.iter_mut().find(|view| Some(view.id) == id)
    }

    pub fn call(&mut self, site: Site, call: Call) {
        let (state, effects) = self.replicas.call(site, self.world.node(site).replica, call);
        self.node(site).replica = state;
        self.watch_currency();
        for effect in effects.iter() {
            match effect {
                Effect::Store(stored) => self.node(site).stored = *stored,
                Effect::Send(message) => {
                    if let Some(view) = self.view(site) {
                        view.log.push((site, *message));
                    }
                }
                Effect::Granted(id) => self.answered(site, *id, Ok(())),
                Effect::Refused(id, refusal) => self.answered(site, *id, Err(refusal.clone())),
            }
        }
    }

    fn watch_currency(&mut self) {
        let Family { has_remote, nodes, .. } = *self.family();
        self.had_no_current_replica |=
            has_remote && !(0..nodes).any(|node| self.replica(node).is_current());
    }

    /// A granted start takes effect at once: the executor runs no other operation of the resource before it.
    fn answered(&mut self, site: Site, id: u8, answer: Result<(), Refusal>) {
        let pending = self.node(site).requests[id as usize].take().expect("a second answer");
        if answer.is_ok() && !pending.is_doomed {
            match pending.purpose {
                Purpose::Start(on) => {
                    self.world.is_excused |= self.is_waived(site);
                    self.world.running |= 1 << on;
                }
                Purpose::MigrateTo(target) => {
                    let can_move = self.world.is_running(site);
                    self.node(site).migration = Some(Migration { target, can_move });
                }
                Purpose::MigrateFrom(_) => {}
            }
        }
        if let Some(notes) = &mut self.notes {
            notes.push(match &answer {
                Ok(()) => format!("node {} is granted its request", site + 1),
                Err(refusal) => format!("node {} is refused: {refusal}", site + 1),
            });
        }
        self.answer = Some(answer);
    }

    /// Whether the policy lets this node ignore an absent one that is still active.
    fn is_waived(&self, site: Site) -> bool {
        let (world, policy) = (&self.world, self.family().policy);
        let members = world.view_of(site).map_or(0, |view| view.id.members);
        sites(!members).any(|other| {
            let is_unknown = self.replica(site).table().state(node_id(other)) == State::Unknown;
            let is_ignored = !policy.needs_fencing || !policy.startup_fencing && is_unknown;
            is_ignored && (world.is_running(other) || world.node(other).view.is_some())
        })
    }

    /// Processes the safe messages that the node has not processed yet.
    pub fn process_safe(&mut self, site: Site) -> bool {
        let before = self.node(site).processed;
        while let Some(view) = self.world.view_of(site)
            && self.world.node(site).processed < view.safe
        {
            let (from, message) = view.log[self.world.node(site).processed as usize];
            self.node(site).processed += 1;
            self.call(site, Call::Receive { from, message });
        }
        self.node(site).processed != before
    }

    /// Delivers everything that is not delayed, and drops what no node can see any more.
    pub fn settle(&mut self) {
        for index in (0..self.world.views.len()).rev() {
            let present = self.world.present(self.world.views[index].id);
            if present == 0 {
                self.world.views.remove(index);
                continue;
            }
            let mut is_busy = true;
            while std::mem::take(&mut is_busy) {
                let view = &mut self.world.views[index];
                if !view.is_held && present == view.id.members {
                    view.safe = view.log.len() as u8;
                }
                for site in sites(present) {
                    is_busy |= !self.node(site).is_lagging && self.process_safe(site);
                }
            }
            let done = sites(present).map(|site| self.world.node(site).processed).min().unwrap();
            sites(present).for_each(|site| self.node(site).processed -= done);
            let view = &mut self.world.views[index];
            view.log.drain(..usize::from(done));
            view.safe -= done;
        }
    }

    /// The daemon restarts; resources and agents keep running.
    pub fn restart(&mut self, site: Site) {
        let Node { stored, ring, last_view, migration, .. } = *self.node(site);
        let replica = self.replicas.boot(site, stored);
        *self.node(site) = Node { replica, stored, ring, last_view, migration, ..Node::default() };
        if self.family().has_clock {
            self.call(site, Call::SetForgotten(last_view));
        }
        self.watch_currency();
        for fencing in &mut self.world.fencings {
            fencing.requester = fencing.requester.filter(|requester| *requester != site);
        }
        self.world.fencings.retain(|fencing| fencing.requester.is_some() || !fencing.is_cut);
    }

    /// The node boots again at once. Staying down is the same as joining no view.
    pub fn cut_power(&mut self, site: Site) {
        self.world.running &= !(1 << site);
        self.doom(Purpose::MigrateTo(site));
        self.doom(Purpose::Start(site));
        for node in &mut self.world.nodes {
            if let Some(migration) = &mut node.migration {
                migration.can_move &= migration.target != site;
            }
        }
        if site != REMOTE {
            (self.node(site).stored, self.node(site).migration) = (NOTHING_STORED, None);
            self.restart(site);
        } else {
            self.connect();
        }
    }

    /// Only frozen partitions depend on it, so other families are spared the states.
    pub fn connect(&mut self) {
        if self.family().has_remote && self.family().policy.kept_without_quorum.is_some() {
            self.call(self.world.host, Call::Connect);
        }
    }

    pub fn doom(&mut self, purpose: Purpose) {
        for pending in self.world.nodes.iter_mut().flat_map(|node| &mut node.requests).flatten() {
            pending.is_doomed |= pending.purpose == purpose;
        }
    }
}
