//! Logical slots. PostgreSQL 17 and later copy those with the option `failover` to the replicas.

use super::{Agent, attempt};
use crate::error::Result;
use crate::host::cluster::Attribute;
use crate::host::queries::Peer;
use crate::rules::facts::Facts;
use crate::rules::slots::Slot;

/// The names of the slots of which every replica has a usable copy, one on each line.
pub(super) const SYNCED: &str = "synced";

impl Agent<'_> {
    /// On the primary. Returns a warning.
    pub(super) fn watch_logical_slots(&self, facts: &Facts) -> Option<String> {
        // A subscriber must not get a commit that the next primary may lack.
        let is_awaited = |slot: &&Slot| slot.is_ours() && !slot.is_reserve();
        let standbys = names(facts.slots.iter().filter(is_awaited));
        let has_failover_slots = facts.slots.iter().any(|slot| slot.asks_for_failover);
        attempt(self.sync_slots(has_failover_slots, &[("synchronized_standby_slots", &standbys)]));

        let synced = self.runtime.get(SYNCED).unwrap_or_default();
        let is_local =
            |slot: &&Slot| slot.is_logical && !synced.lines().any(|name| name == slot.name);
        let local = names(facts.slots.iter().filter(is_local));
        let held =
            (!local.is_empty()).then(|| format!("logical replication through the slot {local}"));
        self.cluster.report(Attribute::Holds, held.as_deref());
        held.map(|held| format!("a failover would end {held}"))
    }

    pub(super) fn note_synced_slots(&self, replicas: &[Peer]) -> Result {
        let is_everywhere =
            |name: &&String| replicas.iter().all(|peer| peer.facts.synced_slots.contains(name));
        let first = replicas.first().into_iter().flat_map(|peer| &peer.facts.synced_slots);
        self.runtime.set(
            SYNCED,
            &String::from_iter(first.filter(is_everywhere).map(|name| format!("{name}\n"))),
        )
    }

    /// On a replica. The settings cost something, so they apply only while the primary has such a slot.
    pub(super) fn copy_logical_slots(&self, primary: &Peer) -> Result {
        let mut is_wanted = primary.facts.has_failover_slots;
        if is_wanted {
            let facts = self.server.facts()?;
            is_wanted = facts.is_replica && facts.setting("wal_level") == "logical";
            // A former primary's own slot would block the copy of its successor's.
            let is_original = |slot: &&Slot| is_wanted && slot.asks_for_failover && !slot.is_synced;
            facts.slots.iter().filter(is_original).try_for_each(|slot| self.drop_slot(slot))?;
        }
        self.sync_slots(
            is_wanted,
            &[("sync_replication_slots", "on"), ("hot_standby_feedback", "on")],
        )
    }

    fn sync_slots(&self, is_wanted: bool, settings: &[(&str, &str)]) -> Result {
        if self.settings.set_slot_sync(if is_wanted { settings } else { &[] })? {
            self.server.reload();
        }
        Ok(())
    }
}

fn names<'s>(slots: impl Iterator<Item = &'s Slot>) -> String {
    crate::rules::listed(slots.map(|slot| &slot.name))
}
