//! Runs the real [`Replica`]. Each distinct replica is stored once and each call is made once, so that a state of the
//! cluster is a few numbers.

use std::collections::HashMap;
use std::hash::{BuildHasherDefault, Hash, Hasher};
use std::rc::Rc;
use std::time::Duration;

use cluster_tenure::evidence::{Operation, Outcome};
use cluster_tenure::terms::{GatedAction, Terms};
use cluster_tenure::{
    Claim, Holder, Message, NodeId, Output, Refusal, Replica, Role, Stamp, StoredClaims, Ticket,
};

use crate::family::Family;

/// A cluster node counted from 0, or [`REMOTE`].
pub type Site = u8;
pub const REMOTE: Site = 4;

/// The nodes whose bits are set.
pub fn sites(set: u8) -> impl Iterator<Item = Site> + Clone {
    (0..REMOTE).filter(move |site| set >> site & 1 == 1)
}

pub fn node_id(site: Site) -> NodeId {
    NodeId::new(u32::from(site) + 1).unwrap()
}

pub fn holder(site: Site) -> Holder {
    if site == REMOTE { Holder::Remote("remote".into()) } else { Holder::Node(node_id(site)) }
}

/// SipHash would take most of the time of a search.
#[derive(Default)]
pub struct FoldHasher(u64);

impl Hasher for FoldHasher {
    fn write(&mut self, bytes: &[u8]) {
        bytes.iter().for_each(|byte| self.write_u8(*byte));
    }

    fn write_u8(&mut self, value: u8) {
        self.write_u64(value.into());
    }

    fn write_u32(&mut self, value: u32) {
        self.write_u64(value.into());
    }

    fn write_usize(&mut self, value: usize) {
        self.write_u64(value as u64);
    }

    fn write_u64(&mut self, value: u64) {
        let product = u128::from(self.0 ^ value ^ 0x243f_6a88_85a3_08d3) * 0x9e37_79b9_7f4a_7c15;
        self.0 = product as u64 ^ (product >> 64) as u64;
    }

    fn finish(&self) -> u64 {
        self.0
    }
}

pub type Fold = BuildHasherDefault<FoldHasher>;

/// A position in a [`Pool`].
pub type Id = u32;

pub struct Pool<T> {
    values: Vec<Rc<T>>,
    ids: HashMap<Rc<T>, Id, Fold>,
}

impl<T: Hash + Eq> Pool<T> {
    fn new() -> Pool<T> {
        Pool { values: Vec::new(), ids: HashMap::default() }
    }

    pub fn add(&mut self, value: T) -> Id {
        *self.ids.entry(Rc::new(value)).or_insert_with_key(|value| {
            self.values.push(value.clone());
            self.values.len() as Id - 1
        })
    }

    pub fn get(&self, id: Id) -> &T {
        &self.values[id as usize]
    }
}

/// The agent call that a request is for.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Purpose {
    Start(Site),
    MigrateTo(Site),
    MigrateFrom(Site),
}

/// A call of a method of [`Replica`].
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub enum Call {
    Install { ring: u8, members: u8 },
    Suspend,
    SetQuorate(bool),
    Receive { from: Site, message: Id },
    Open,
    Close { only_if_idle: bool },
    Request { id: u8, purpose: Purpose, terms: Terms },
    Result { site: Site, is_stop: bool, outcome: Outcome, began: Id },
    SetTime(u8),
    SetForgotten(u8),
    Connect,
    Confirm { ticket: Id },
    Purge(Site),
    Revoke(Site),
    ReleaseMigrating,
    Fenced { ticket: Id },
}

/// An [`Output`].
pub enum Effect {
    Store(Id),
    Send(Id),
    Granted(u8),
    Refused(u8, Refusal),
}

/// The replica after a call, and its outputs.
type Reaction = (Id, Rc<[Effect]>);

pub struct Replicas {
    pub family: Family,
    pub states: Pool<Replica>,
    pub tickets: Pool<Ticket>,
    pub stamps: Pool<Stamp>,
    pub messages: Pool<Message>,
    stores: Pool<StoredClaims>,
    booted: HashMap<(Site, Id), Id, Fold>,
    calls: HashMap<(Id, Call), Reaction, Fold>,
}

/// The id of empty [`StoredClaims`].
pub const NOTHING_STORED: Id = 0;

impl Replicas {
    pub fn new(family: Family) -> Replicas {
        let mut stores = Pool::new();
        stores.add(StoredClaims::default());
        Replicas {
            family,
            states: Pool::new(),
            tickets: Pool::new(),
            stamps: Pool::new(),
            messages: Pool::new(),
            stores,
            booted: HashMap::default(),
            calls: HashMap::default(),
        }
    }

    pub fn boot(&mut self, me: Site, stored: Id) -> Id {
        *self.booted.entry((me, stored)).or_insert_with(|| {
            let nodes: Vec<NodeId> = (0..self.family.nodes).map(node_id).collect();
            self.states.add(Replica::new(node_id(me), &nodes, self.stores.get(stored).clone()))
        })
    }

    pub fn call(&mut self, me: Site, state: Id, call: Call) -> Reaction {
        if let Some(known) = self.calls.get(&(state, call)) {
            return known.clone();
        }
        let mut replica = self.states.get(state).clone();
        self.execute(me, &mut replica, call);
        let effects = std::iter::from_fn(|| replica.poll_output()).map(|output| match output {
            Output::Store(claims) => Effect::Store(self.stores.add(claims)),
            Output::Send(message) => Effect::Send(self.messages.add(message)),
            Output::Granted(id) => Effect::Granted(id as u8),
            Output::Refused(id, refusal) => Effect::Refused(id as u8, refusal),
            other => panic!("the model does not know {other:?}"),
        });
        let effects: Rc<[Effect]> = effects.collect();
        let result = (self.states.add(replica), effects);
        self.calls.insert((state, call), result.clone());
        result
    }

    fn claim(&self, site: Site) -> Claim {
        match self.family.role {
            Role::Promoted => Claim::new(format!("db:{site}"), Role::Promoted),
            role => Claim::new("vm", role),
        }
    }

    fn execute(&self, me: Site, replica: &mut Replica, call: Call) {
        match call {
            Call::Install { ring, members } => {
                replica.install(ring.into(), &sites(members).map(node_id).collect::<Vec<_>>());
            }
            Call::Suspend => replica.suspend(),
            Call::SetQuorate(is_quorate) => replica.set_quorate(is_quorate),
            Call::Receive { from, message } => {
                replica.receive(node_id(from), self.messages.get(message).clone());
            }
            Call::Open => replica.open(),
            Call::Close { only_if_idle: true } => replica.close_if_idle(),
            Call::Close { only_if_idle: false } => replica.close(),
            Call::Request { id, purpose, terms } => {
                let (site, action) = match purpose {
                    Purpose::Start(site) if self.family.role == Role::Promoted => {
                        (site, GatedAction::Promote)
                    }
                    Purpose::Start(site) => (site, GatedAction::Start),
                    Purpose::MigrateTo(target) => (me, GatedAction::MigrateTo(target.to_string())),
                    Purpose::MigrateFrom(source) => {
                        (me, GatedAction::MigrateFrom(source.to_string()))
                    }
                };
                let named = |site: &str| site.parse().ok().map(holder);
                replica.request(
                    id.into(),
                    action.request(holder(site), &self.claim(site).resource, terms, named),
                );
            }
            Call::Result { site, is_stop, outcome, began } => {
                let action = if is_stop { "stop" } else { "monitor" };
                let evidence = Operation::new(action, |_| None, *self.stamps.get(began))
                    .evidence(action, outcome);
                if evidence.observed.contains(&self.family.role) {
                    replica.observe(holder(site), self.claim(site));
                }
                if evidence.released.contains(&self.family.role) {
                    replica.release(holder(site), self.claim(site), evidence.began);
                }
            }
            Call::SetTime(time) => replica.set_time(Duration::from_secs(time.into())),
            Call::SetForgotten(time) => replica.set_forgotten(Duration::from_secs(time.into())),
            Call::Connect => replica.connect(holder(REMOTE).to_string(), None),
            Call::Confirm { ticket } => replica.confirm(self.tickets.get(ticket)),
            Call::Purge(site) => _ = replica.purge(node_id(site)),
            Call::Revoke(site) => replica.revoke(holder(site), self.claim(site)),
            Call::ReleaseMigrating => {
                let began = replica.local_stamp();
                replica.release(holder(me), Claim::new("vm", Role::Migrating), began);
            }
            Call::Fenced { ticket } => replica.fenced(self.tickets.get(ticket).clone()),
        }
    }
}
