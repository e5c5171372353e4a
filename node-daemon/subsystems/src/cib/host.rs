//! Checks that the local node makes on CIB requests before it multicasts them.

use cib_model::Document;
use cib_model::manager::{self, Host};
use cib_model::schema::Schema;
use cluster_messages::mutation::{Mutation, planted};
use cluster_messages::{Address, CibUpdate, SubsystemId};

use crate::fencer::{WatchdogCheck, concerns_watchdog};

/// A function that returns the names of a user's groups, for ACL checks.
pub type GroupsOf = fn(&str) -> Vec<String>;

/// Whether the CIB manager that receives this update must check it locally before multicasting it.
pub fn concerns_one_node(update: &CibUpdate) -> bool {
    matches!(update, CibUpdate::Upgrade) || concerns_watchdog(update)
}

pub(super) struct Node {
    pub groups_of: GroupsOf,
    /// Those of the user of the next request, if they were looked up beforehand.
    pub groups: Option<Vec<String>>,
    pub watchdog: Option<WatchdogCheck>,
    pub newest_schema: Schema,
}

impl Host for Node {
    type Client = Address;

    fn waits_for_disk(client: Address) -> bool {
        client.subsystem == SubsystemId::Clients
    }

    /// Another node's full disk must not fail an agent's action.
    fn needs_copies(origin: &manager::UpdateOrigin) -> bool {
        !super::agents::is_local_agent(origin, origin.node)
    }

    fn groups_of(&self, user: &str) -> Vec<String> {
        self.groups.clone().unwrap_or_else(|| (self.groups_of)(user))
    }

    fn newest_schema(&self) -> Schema {
        self.newest_schema
    }

    fn examines(&self, update: &CibUpdate) -> bool {
        self.watchdog.is_some() && concerns_watchdog(update)
    }

    fn approve(&self, before: &Document, after: &Document) -> Result<(), String> {
        let Some(watchdog) = &self.watchdog else { return Ok(()) };
        watchdog.judge(before, after).map_err(|mismatch| mismatch.to_string())
    }

    fn planted(mutation: manager::Mutation) -> bool {
        planted(match mutation {
            manager::Mutation::JoinByVersion => Mutation::JoinByVersion,
            manager::Mutation::ForgetOvertaken => Mutation::ForgetOvertaken,
            manager::Mutation::AcknowledgeEarly => Mutation::AcknowledgeEarly,
            manager::Mutation::AcknowledgeOpen => Mutation::AcknowledgeOpen,
        })
    }
}
