//! Access control for clients of corosync's services.

use cluster_ipc::Credentials;

use crate::messaging::services::map::{Entries, Value};

/// Why a client's connection is refused.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum Refused {
    /// The initial membership has not formed yet; clients retry.
    #[error("the initial membership is still forming")]
    NotReady,
    /// The client is not root, and no `uidgid.*` cmap key allows it.
    #[error("access denied: no uidgid.* cmap key allows this user or group")]
    Access,
    /// There are too many clients.
    #[error("too many clients are connected")]
    TooMany,
}

impl Refused {
    /// The errno that is reported to the client library.
    pub fn errno(self) -> i32 {
        match self {
            Refused::NotReady => 11,
            Refused::Access => 13,
            Refused::TooMany => 24,
        }
    }
}

/// Whether a client may connect: root's user and group may, and those to whom a key of the map gives the right. The
/// groups that a user is in besides do not count.
pub(crate) fn is_allowed(client: Credentials, configuration: &Entries) -> bool {
    let given = |kind: &str, id: u32| {
        let keys = [format!("uidgid.{kind}.{id}"), format!("uidgid.config.{kind}.{id}")];
        keys.iter().any(|key| configuration.get(key) == Some(&Value::U8(1)))
    };
    let Credentials { uid, gid, .. } = client;
    uid == 0 || gid == 0 || given("uid", uid) || given("gid", gid)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn root_and_those_named_in_the_map_are_allowed() {
        let key = |name: &str, value| (name.to_owned(), value);
        let entries = Entries::from([
            key("uidgid.uid.7", Value::U8(1)),
            key("uidgid.config.gid.8", Value::U8(1)),
            key("uidgid.uid.9", Value::U8(0)),
            key("uidgid.uid.10", Value::U32(1)),
        ]);
        let allowed = |uid, gid| is_allowed(Credentials { pid: 1, uid, gid }, &entries);
        for (uid, gid) in [(0, 50), (50, 0), (7, 50), (50, 8)] {
            assert!(allowed(uid, gid), "{uid} {gid}");
        }
        for (uid, gid) in [(8, 7), (9, 50), (10, 50), (50, 50)] {
            assert!(!allowed(uid, gid), "{uid} {gid}");
        }
    }
}
