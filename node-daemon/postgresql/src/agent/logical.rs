//! Logical slots. PostgreSQL 17 and later copy those with the option `failover` to the replicas.

use super::attempt;
use crate::error::Result;
use crate::host::cluster::{Attribute, Cluster};
use crate::host::queries::Peer;
use crate::host::server::Server;
use crate::host::settings::Settings;
use crate::rules::facts::Facts;
use crate::rules::listed;
use crate::rules::slots::Slot;

pub(super) struct LogicalSlots<'a> {
    pub cluster: &'a Cluster<'a>,
    pub server: &'a Server<'a>,
    pub settings: &'a Settings<'a>,
}

impl LogicalSlots<'_> {
    /// On the primary. Returns a warning.
    pub(super) fn watch(&self, facts: &Facts) -> Option<String> {
        // A subscriber must not get a commit that the next primary may lack.
        let is_awaited = |slot: &&Slot| slot.is_ours() && !slot.is_reserve();
        let standbys = listed(facts.slots.iter().filter(is_awaited).map(|slot| &slot.name));
        let has_failover_slots = facts.slots.iter().any(|slot| slot.asks_for_failover);
        attempt(self.sync_slots(has_failover_slots, &[("synchronized_standby_slots", &standbys)]));

        let own = self.report(facts);
        if own.is_empty() {
            return None;
        }
        let (held, replicas) =
            (self.cluster.values(Attribute::Holds), self.cluster.values(Attribute::Lag));
        let has = |node, item: &str| {
            held.get(node).is_some_and(|all| all.split(", ").any(|it| it == item))
        };
        let local =
            Vec::from_iter(own.iter().filter(|item| !replicas.keys().all(|node| has(node, item))));
        (!local.is_empty()).then(|| format!("a failover could end {}", listed(local)))
    }

    /// Publishes and returns those that a subscriber can use here, now or after a promotion.
    pub(super) fn report(&self, facts: &Facts) -> Vec<String> {
        let is_usable = |slot: &&Slot| {
            slot.is_logical && slot.retained.is_some() && (slot.is_synced || !facts.is_replica)
        };
        let items = facts.slots.iter().filter(is_usable);
        let items = Vec::from_iter(
            items.map(|slot| format!("logical replication through the slot {}", slot.name)),
        );
        if facts.setting("wal_level") == "logical" {
            self.cluster
                .report(Attribute::Holds, (!items.is_empty()).then(|| listed(&items)).as_deref());
        }
        items
    }

    /// On a replica. The settings cost something, so they apply only while the primary has such a slot.
    pub(super) fn copy(&self, primary: &Peer, drop_slot: impl Fn(&Slot) -> Result) -> Result {
        let mut is_wanted = primary.facts.has_failover_slots;
        if is_wanted {
            let facts = self.server.facts()?;
            is_wanted = facts.is_replica && facts.setting("wal_level") == "logical";
            // A former primary's own slot would block the copy of its successor's.
            let is_original = |slot: &&Slot| is_wanted && slot.asks_for_failover && !slot.is_synced;
            facts.slots.iter().filter(is_original).try_for_each(drop_slot)?;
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
