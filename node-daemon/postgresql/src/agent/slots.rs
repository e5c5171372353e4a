//! Creates, advances and drops the agent's replication slots.

use super::logical::LogicalSlots;
use super::primary::SILENCE;
use super::{Agent, GRACE, attempt};
use crate::error::{Context, Result};
use crate::rules::facts::Facts;
use crate::rules::history::format_lsn;
use crate::rules::slots::{PEERS, Slot};
use crate::rules::{MIB, Nodes, slots};

/// For our slots, unless `max_slot_wal_keep_size` is set. A default for that would also affect other slots.
const SLOT_LIMIT: u64 = 10 * 1024 * MIB;

impl Agent<'_> {
    /// Locks out all but the `admitted`, and enforces the size limit. Returns the facts after that.
    pub(super) fn drop_slots(&self, facts: &Facts, admitted: &Nodes) -> Result<Facts> {
        let wanted = Vec::from_iter(admitted.iter().map(|node| slots::name(node)));
        let mut has_changed = false;
        for slot in facts.slots.iter().filter(|slot| slot.is_ours()) {
            let is_replaced =
                |name: &String| slots::reserve(name) == slot.name && facts.slot(name).is_some();
            if self.is_too_large(facts, slot) {
                self.parameters.log(&format!(
                    "dropping the slot {}, which has exceeded its size limit",
                    slot.name
                ));
            } else if !slot.is_reserve() && !wanted.contains(&slot.name) {
                attempt(self.create_slot(&slots::reserve(&slot.name), Some(slot)));
            } else if !wanted.iter().any(is_replaced) && (slot.name != PEERS || facts.is_replica) {
                continue;
            }
            self.drop_slot(slot)?;
            has_changed = true;
        }
        if has_changed { self.server.facts() } else { Ok(facts.clone()) }
    }

    /// Replaces each idle slot that holds back VACUUM. PostgreSQL cannot clear a slot's `xmin`, so the new slot retains
    /// WAL only from the last checkpoint on. A replica gets some time to reconnect first.
    pub(super) fn renew_idle_slots(&self, facts: &Facts) -> Result {
        for slot in facts.slots.iter().filter(|slot| slot.is_ours()) {
            let is_stale = slot.has_xmin && !slot.is_active;
            let idle = self.runtime.lasting(&format!("idle-{}", slot.name), is_stale);
            if is_stale && (slot.is_reserve() || idle >= SILENCE) {
                self.parameters
                    .log(&format!("renewing the slot {}, which holds back VACUUM", slot.name));
                self.drop_slot(slot)?;
                self.create_slot(&slot.name, None)?;
            }
        }
        Ok(())
    }

    /// Drops the reserves of nodes that have been removed from the cluster.
    pub(super) fn drop_orphaned_slots(&self, facts: &Facts) -> Result {
        let reserves = || facts.slots.iter().filter(|slot| slot.is_ours() && slot.is_reserve());
        if reserves().next().is_none() || !self.runtime.is_due("orphans", GRACE) {
            return Ok(());
        }
        let nodes = self.cluster.nodes()?;
        let wanted = Vec::from_iter(nodes.iter().map(|node| slots::reserve(&slots::name(node))));
        for slot in reserves().filter(|slot| !wanted.contains(&slot.name)) {
            self.parameters
                .log(&format!("dropping the slot {}, whose node was removed", slot.name));
            self.drop_slot(slot)?;
        }
        Ok(())
    }

    fn is_too_large(&self, facts: &Facts, slot: &Slot) -> bool {
        let limit = facts.number("max_slot_wal_keep_size").map_or(SLOT_LIMIT, |_| u64::MAX);
        let kept_anyway = facts.number("wal_keep_size").unwrap_or(0).max(64) * MIB;
        let limit = limit.min(self.data.free_space("pg_wal")).max(kept_anyway);
        slot.retained.is_none_or(|bytes| bytes > limit)
    }

    /// A replica keeps only [`PEERS`], and only if PostgreSQL limits it: in maintenance, nothing advances it.
    pub(super) fn tidy_replica_slots(&self, facts: &Facts) -> Result {
        let is_limited = facts.number("max_slot_wal_keep_size").is_some();
        let is_useful = |slot: &Slot| {
            slot.name == PEERS && is_limited && !slot.has_xmin && !self.is_too_large(facts, slot)
        };
        let ours = || facts.slots.iter().filter(|slot| slot.is_ours());
        if is_limited && facts.slot(PEERS).is_none() {
            attempt(self.create_slot(PEERS, ours().max_by_key(|slot| slot.retained)));
        }
        ours().filter(|slot| !is_useful(slot)).try_for_each(|slot| self.drop_slot(slot))
    }

    pub(super) fn tend_replica_slots(&self) -> Result {
        let Some(upstream) = self.server.upstream().filter(|_| self.data.is_standby()) else {
            return Ok(());
        };
        let primary = self.server.primary(&upstream.node)?;
        attempt(self.logical_slots().copy(&primary, |slot| self.drop_slot(slot)));
        // The slot also keeps the files that a former primary has yet to archive.
        if !self.data.unarchived().is_empty() {
            return Ok(());
        }
        let needed = format_lsn(primary.facts.needed.unwrap_or(primary.wal.end));
        let query = format!(
            "SELECT pg_replication_slot_advance(slot_name, '{needed}') FROM pg_replication_slots
             WHERE slot_name = '{PEERS}' AND restart_lsn < '{needed}'"
        );
        self.server.sql(&query).map(drop)
    }

    pub(super) fn logical_slots(&self) -> LogicalSlots<'_> {
        LogicalSlots { cluster: &self.cluster, server: &self.server, settings: &self.settings }
    }

    fn drop_slot(&self, slot: &Slot) -> Result {
        let name = &slot.name;
        let query = format!(
            "SELECT pg_terminate_backend(active_pid, 1000) FROM pg_replication_slots WHERE slot_name = '{name}';
             SELECT pg_drop_replication_slot('{name}')"
        );
        self.server
            .sql_within(self.parameters.timeout / 6, &query)
            .map(drop)
            .context(format!("cannot drop the slot {name}"))
    }

    /// The nodes that are only `expected` get a reserve slot.
    pub(super) fn create_slots(&self, facts: &Facts, admitted: &Nodes, expected: &Nodes) -> Result {
        let away = expected.difference(admitted).filter(|node| **node != self.parameters.node);
        let mut names = Vec::from_iter(admitted.iter().map(|node| slots::name(node)));
        names.extend(away.map(|node| slots::reserve(&slots::name(node))));
        names.retain(|name| facts.slot(name).is_none());
        let like = |name: &str| facts.slot(&slots::reserve(name)).or(facts.slot(PEERS));
        let queries = Vec::from_iter(names.iter().map(|name| creation(name, like(name))));
        if queries.is_empty() {
            return Ok(());
        }
        self.server
            .sql_within(self.parameters.timeout / 6, &queries.join("; "))
            .map(drop)
            .context(format!("cannot create the slots {}", names.join(", ")))
    }

    fn create_slot(&self, name: &str, like: Option<&Slot>) -> Result {
        self.server
            .sql_within(self.parameters.timeout / 6, &creation(name, like))
            .map(drop)
            .context(format!("cannot create the slot {name}"))
    }
}

fn creation(name: &str, like: Option<&Slot>) -> String {
    match like.filter(|slot| !slot.has_xmin) {
        Some(slot) => {
            format!("SELECT pg_copy_physical_replication_slot('{}', '{name}')", slot.name)
        }
        None => format!("SELECT pg_create_physical_replication_slot('{name}', true)"),
    }
}
