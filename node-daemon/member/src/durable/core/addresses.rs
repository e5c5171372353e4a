//! Where the nodes are. A node is identified by its state directory, so every address is only a place to try.

use std::collections::BTreeSet;
use std::net::{Ipv4Addr, SocketAddr};

use super::Core;
use crate::cluster::Address;
use crate::durable::StateMachine;
use crate::durable::request::Request;
use crate::durable::roster::{Change, Instance};

fn entry<T>(list: &[(u32, T)], node: u32) -> Option<&T> {
    list.iter().find(|(id, _)| *id == node).map(|(_, address)| address)
}

impl<S: StateMachine> Core<S> {
    /// The configured addresses, and those that peers announce for themselves.
    fn hints(&self) -> impl Iterator<Item = (u32, &Address)> {
        let announced = self.peers.iter().filter_map(|(instance, peer)| {
            entry(&peer.hello.configured, instance.node()).map(|address| (instance.node(), address))
        });
        self.settings.listed.iter().map(|(node, address)| (*node, address)).chain(announced)
    }

    /// The host names that the caller should resolve from time to time, for [`Core::on_resolved`].
    pub fn names(&self) -> BTreeSet<String> {
        self.hints().filter_map(|(_, address)| address.name().map(str::to_owned)).collect()
    }

    pub fn on_resolved(&mut self, name: String, addresses: Vec<SocketAddr>) {
        let names = self.names();
        self.resolved.insert(name, addresses);
        self.resolved.retain(|name, _| names.contains(name));
    }

    fn resolve<'a>(&'a self, address: &'a Address) -> &'a [SocketAddr] {
        match address {
            Address::Socket(address) => std::slice::from_ref(address),
            Address::Name(name) => self.resolved.get(name).map_or(&[], Vec::as_slice),
        }
    }

    /// The configured list with one address each, which is unspecified while a name is unresolved.
    pub(super) fn resolved_list(&self) -> Vec<(u32, SocketAddr)> {
        let first = |address| self.resolve(address).first().copied();
        let (listed, unknown) = (self.settings.listed.iter(), (Ipv4Addr::UNSPECIFIED, 0).into());
        listed.map(|(node, address)| (*node, first(address).unwrap_or(unknown))).collect()
    }

    /// Where a running process says that it can be reached.
    pub(super) fn announced(&self, instance: Instance) -> Vec<SocketAddr> {
        let node = instance.node();
        if instance != self.me {
            let address =
                self.peers.get(&instance).and_then(|it| entry(&it.hello.configured, node));
            return address.map_or(Vec::new(), |address| self.resolve(address).to_vec());
        }
        // A host often resolves its own name to a loopback address, so the peers' results count.
        let own = entry(&self.settings.listed, node).expect("the list includes this node");
        let mut agreeing = self
            .peers
            .values()
            .filter(|it| entry(&it.hello.configured, node) == Some(own))
            .peekable();
        if agreeing.peek().is_none() {
            return self.resolve(own).to_vec();
        }
        let seen = agreeing.filter_map(|peer| entry(&peer.hello.listed, node).copied());
        seen.filter(|address| !address.ip().is_unspecified()).collect()
    }

    /// The addresses to which the transport should stay connected.
    pub fn addresses(&self) -> BTreeSet<SocketAddr> {
        let roster = self.roster();
        let wanted = roster.wanted.iter().map(|(node, wanted)| (*node, wanted.address));
        let members = roster.members.iter().map(|(id, member)| (id.node(), member.address));
        // Without a leader, the stored membership may be out of date.
        let has_leader = self.leader().is_some() && self.applied() > 0;
        let hints = self.hints().filter(|(node, _)| !has_leader || roster.role(*node).is_some());
        let hints = hints.flat_map(|(node, at)| self.resolve(at).iter().map(move |at| (node, *at)));
        // This node may have taken over another's address.
        let own =
            entry(&self.settings.listed, self.me.node()).map_or(&[][..], |at| self.resolve(at));
        let all = wanted.chain(members).chain(hints);
        all.filter(|(node, at)| *node != self.me.node() && !own.contains(at))
            .map(|it| it.1)
            .collect()
    }

    /// The leader stores the new address of a member that has moved.
    pub(super) fn store_new_address(&mut self) {
        self.pending_move.take_if(|pending| pending.take().is_some());
        if self.lease().is_none() || self.pending_move.is_some() {
            return;
        }
        let moved = self.roster().members.iter().find_map(|(instance, member)| {
            let announced = self.announced(*instance);
            let address = announced.first().filter(|_| !announced.contains(&member.address))?;
            Some((*instance, *address))
        });
        if let Some((instance, address)) = moved {
            log::info!("member: node {} has moved to {address}", instance.node());
            let (request, pending) = Request::change(Change::Move(instance, address));
            self.requests.push(self.now, request);
            self.pending_move = Some(pending);
        }
    }
}
