//! Peers that change their addresses. A link moves only while it is down, so nothing can take over one that works.

use std::net::{IpAddr, SocketAddr};

use bytes::BytesMut;
use cluster_types::log;

use super::Links;
use crate::identity::NodeId;
use crate::link::path::Path;
use crate::security::{DerivedKeys, Frame};
use crate::time::Time;

impl Links {
    pub(crate) fn set_movable(&mut self, links: impl IntoIterator<Item = (NodeId, u8)>) {
        self.movable = links.into_iter().map(|link| (link, None)).collect();
    }

    /// Takes the answer of a name server. That may be outdated, so a peer that has just been heard stays where it is.
    pub(crate) fn resolved(&mut self, node: NodeId, link: u8, address: IpAddr, now: Time) {
        let is_quiet = |heard: &Option<Time>| {
            heard.is_none_or(|at| now.since(at) > self.configuration.silence)
        };
        if self.movable.get(&(node, link)).is_some_and(is_quiet) {
            self.move_path(node, link, address, now);
        }
    }

    /// Moves a link to the sender of a datagram, if that has the key. A replayed datagram only delays the link's return.
    pub(super) fn follow_sender(
        &mut self,
        link: u8,
        from: SocketAddr,
        frame: &Frame,
        datagram: &BytesMut,
        now: Time,
    ) {
        if self.movable.contains_key(&(frame.sender, link))
            && self.sealer.keyring.is_some()
            && self.down_path(frame.sender, link).is_some()
            && self.sealer.open(frame, &mut DerivedKeys::default(), datagram.clone()).is_ok()
        {
            self.movable.insert((frame.sender, link), Some(now));
            self.move_path(frame.sender, link, from.ip(), now);
        }
    }

    fn down_path(&mut self, node: NodeId, link: u8) -> Option<&mut Path> {
        let at = self.peer(node)?;
        self.peers[at].paths.iter_mut().find(|path| path.link == link && !path.up)
    }

    fn move_path(&mut self, node: NodeId, link: u8, address: IpAddr, now: Time) {
        let mtu = self.mtu;
        let Some(path) = self.down_path(node, link) else { return };
        if path.address.ip() != address && path.address.is_ipv4() == address.is_ipv4() {
            log::info!("link: host: {node} link: {link} is now at {address}");
            *path = Path::new(link, SocketAddr::new(address, path.address.port()), now);
            path.limit_mtu(mtu);
            self.next = now;
        }
    }
}
