//! Decides at accept time whether to serve a connection, so that other users cannot use up all connections and lock
//! root out.
//!
//! Unprivileged users have a connection quota, both per user and in total. A refused client reads its error only after
//! it has sent its handshake, so refused connections wait for the handshake in a small separate pool.

use std::collections::{BTreeMap, BTreeSet};

use super::{Authority, ConnectionId};
use crate::Credentials;

/// Most connections of one unprivileged user.
const MAX_PER_USER: usize = 256;
/// Most connections of all unprivileged users together.
const MAX_UNPRIVILEGED: usize = 512;
/// Most refused connections that wait for their handshake; beyond, the oldest is closed.
const MAX_REFUSED: usize = 64;
/// A user who is not known to be allowed gets a connection only below these counts: its own, and of all unprivileged users.
const MAX_UNKNOWN: (usize, usize) = (16, 128);

/// How a connection is counted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Class {
    Privileged,
    Unprivileged { uid: u32 },
    Refused { errno: i32 },
}

#[derive(Debug)]
pub(super) struct Admission {
    authority: Authority,
    /// Most connections that are served.
    capacity: usize,
    privileged: usize,
    by_user: BTreeMap<u32, usize>,
    refused: BTreeSet<ConnectionId>,
}

impl Admission {
    pub fn new(authority: Authority, capacity: usize) -> Admission {
        let (by_user, refused) = (BTreeMap::new(), BTreeSet::new());
        Admission { authority, capacity, privileged: 0, by_user, refused }
    }

    pub fn limit(&mut self, capacity: usize) {
        self.capacity = self.capacity.min(capacity);
    }

    /// Classifies a new connection and counts it against the connection quotas. `is_allowed` is whether the server's
    /// access check accepts the client.
    pub fn enter(&mut self, id: ConnectionId, client: Credentials, is_allowed: bool) -> Class {
        let class = self.classify(client.uid, is_allowed);
        match class {
            Class::Privileged => self.privileged += 1,
            Class::Unprivileged { uid } => *self.by_user.entry(uid).or_default() += 1,
            Class::Refused { .. } => drop(self.refused.insert(id)),
        }
        class
    }

    pub fn may_await_lookup(&self, uid: u32) -> bool {
        self.by_user.get(&uid).is_none_or(|count| *count < MAX_UNKNOWN.0)
            && self.by_user.values().sum::<usize>() < MAX_UNKNOWN.1.min(self.capacity / 8)
    }

    fn classify(&self, uid: u32, is_allowed: bool) -> Class {
        let unprivileged: usize = self.by_user.values().sum();
        let has_quota = unprivileged < MAX_UNPRIVILEGED.min(self.capacity / 2)
            && self.by_user.get(&uid).is_none_or(|count| *count < MAX_PER_USER);
        let too_many = Class::Refused { errno: libc::EMFILE };
        match () {
            () if !is_allowed => Class::Refused { errno: libc::EACCES },
            () if self.privileged + unprivileged >= self.capacity => too_many,
            () if self.authority.is_privileged(uid) => Class::Privileged,
            () if has_quota => Class::Unprivileged { uid },
            () => too_many,
        }
    }

    pub fn leave(&mut self, id: ConnectionId, class: Class) {
        match class {
            Class::Privileged => self.privileged -= 1,
            Class::Unprivileged { uid } => match self.by_user.get_mut(&uid) {
                Some(count) if *count > 1 => *count -= 1,
                _ => drop(self.by_user.remove(&uid)),
            },
            Class::Refused { .. } => drop(self.refused.remove(&id)),
        }
    }

    /// A refused connection to close now, if too many refused connections are waiting to be sent their error.
    pub fn surplus(&self) -> Option<ConnectionId> {
        self.refused.first().copied().filter(|_| self.refused.len() > MAX_REFUSED)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const USER: u32 = 4_000_000_000;
    const TOO_MANY: Class = Class::Refused { errno: libc::EMFILE };

    struct Clients {
        admission: Admission,
        next: usize,
    }

    impl Clients {
        fn new(capacity: usize) -> Clients {
            Clients { admission: Admission::new(Authority::of_system(), capacity), next: 0 }
        }

        fn connect(&mut self, uid: u32, is_allowed: bool) -> Class {
            self.next += 1;
            let client = Credentials { pid: 1, uid, gid: uid };
            self.admission.enter(ConnectionId(self.next), client, is_allowed)
        }

        /// How many connections a user gets.
        fn fill(&mut self, uid: u32) -> usize {
            std::iter::repeat_with(|| self.connect(uid, true))
                .take_while(|c| *c != TOO_MANY)
                .count()
        }
    }

    #[test]
    fn unprivileged_users_leave_room_for_each_other_and_for_root() {
        let mut clients = Clients::new(4096);
        assert_eq!([USER, USER + 1, USER + 2, 0].map(|uid| clients.fill(uid)), [256, 256, 0, 3584]);
        clients.admission.leave(ConnectionId(1), Class::Unprivileged { uid: USER });
        assert_eq!(clients.fill(USER + 2), 1);

        let mut few_descriptors = Clients::new(100);
        assert_eq!([USER, 0].map(|uid| few_descriptors.fill(uid)), [50, 50]);
    }

    #[test]
    fn refused_connections_take_no_capacity_and_the_oldest_is_closed() {
        let mut clients = Clients::new(10);
        for _ in 0..=MAX_REFUSED {
            assert_eq!(clients.admission.surplus(), None);
            assert_eq!(clients.connect(USER, false), Class::Refused { errno: libc::EACCES });
        }
        assert_eq!(clients.admission.surplus(), Some(ConnectionId(1)));
        assert_eq!(clients.fill(0), 10);
    }
}
