//! Access control: which users may connect, and with which rights.

use nix::unistd::{Gid, Uid};

use crate::accounts::{self, Account, Key};
use crate::{Access, Credentials};

/// The cluster user, which is privileged like root.
pub const CLUSTER_USER: &str = "hacluster";
/// The group whose members may connect.
const GROUP: &str = "haclient";
/// User of a process whose user has no name; no access is granted to it by any ordinary ACL.
const NAMELESS: &str = "#unprivileged";

/// Decides the access rights of clients from the system's users and groups.
#[derive(Debug, Clone)]
pub struct Authority {
    own: Uid,
    own_name: Option<String>,
    cluster_user: Option<Uid>,
    cluster_group: Option<Gid>,
}

impl Authority {
    /// Looks up the cluster user and group on this host.
    pub fn of_system() -> Authority {
        let own = Uid::effective();
        Authority {
            own,
            own_name: accounts::system_name(own),
            cluster_user: accounts::cluster_user().map(|(uid, _)| Uid::from_raw(uid)),
            cluster_group: accounts::system_group(GROUP),
        }
    }

    /// The group whose members may connect, if it exists on this host.
    pub fn group(&self) -> Option<Gid> {
        self.cluster_group
    }

    /// The access rights of a client; `None` if it may not connect. It may wait for a directory server.
    pub fn access(&self, client: Credentials) -> Option<Access> {
        self.privileged_access(client)
            .or_else(|| self.access_with(client, &accounts::wait_for(&Key::Id(client.uid)), false))
    }

    /// The access rights of a client of which only the user id is known; `None` if it may not connect.
    pub fn access_of_user(&self, uid: u32) -> Option<Access> {
        self.access(Credentials { pid: 0, uid, gid: u32::MAX })
    }

    /// The access rights of a privileged client, which need no lookup.
    pub fn privileged_access(&self, client: Credentials) -> Option<Access> {
        let user = match Uid::from_raw(client.uid) {
            uid if uid.is_root() => "root",
            uid if Some(uid) == self.cluster_user => CLUSTER_USER,
            uid if uid == self.own => self.own_name.as_deref().unwrap_or(NAMELESS),
            _ => return None,
        };
        Some(Access { pid: client.pid, user: user.to_owned(), privileged: true })
    }

    /// The access rights of an unprivileged client. `has_group` is whether its process has [`Authority::group`].
    pub fn access_with(
        &self,
        client: Credentials,
        account: &Account,
        has_group: bool,
    ) -> Option<Access> {
        let group = self.cluster_group?.as_raw();
        let user = account.name.as_deref().unwrap_or(NAMELESS).to_owned();
        (has_group || client.gid == group || account.group_ids.contains(&group)).then_some(Access {
            pid: client.pid,
            user,
            privileged: false,
        })
    }

    pub(super) fn is_privileged(&self, uid: u32) -> bool {
        let uid = Uid::from_raw(uid);
        uid.is_root() || uid == self.own || Some(uid) == self.cluster_user
    }
}

/// The names of a user's groups on this host; empty for an unknown user. It may wait for a directory server.
pub fn groups_of(user: &str) -> Vec<String> {
    accounts::wait_for(&Key::Name(user.to_owned())).groups.unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn client(uid: u32, gid: u32) -> Credentials {
        Credentials { pid: 1, uid, gid }
    }

    #[test]
    fn root_the_daemons_and_the_clusters_user_are_privileged() {
        let authority = Authority {
            own: Uid::from_raw(4_000_000_001),
            own_name: None,
            cluster_user: Some(Uid::from_raw(4_000_000_002)),
            cluster_group: Some(Gid::from_raw(4_000_000_003)),
        };
        let privileged =
            |uid, gid| authority.access(client(uid, gid)).map(|access| access.privileged);
        assert_eq!(privileged(0, 0), Some(true));
        assert_eq!(privileged(4_000_000_001, 9), Some(true));
        assert_eq!(privileged(4_000_000_002, 9), Some(true));
        assert_eq!(privileged(4_000_000_009, 4_000_000_003), Some(false));
        assert_eq!(privileged(4_000_000_009, 9), None);
        assert_eq!(authority.access(client(4_000_000_009, 4_000_000_003)).unwrap().user, NAMELESS);
    }
}
