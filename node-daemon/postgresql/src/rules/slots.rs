//! The agent's replication slots.
//!
//! A replica streams under its node's name only through its slot, so the primary's slots decide who can acknowledge
//! commits. A reserve slot retains WAL for a node that is away or rejoins. Nothing streams through it.

use serde::Deserialize;

const PREFIX: &str = "understudy_";
const RESERVE: &str = "_reserve";
/// On a replica, it retains the WAL that the others would need after its promotion.
pub const PEERS: &str = "understudy__peers_reserve";

#[derive(Debug, Clone, Deserialize)]
pub struct Slot {
    pub name: String,
    pub is_logical: bool,
    pub is_active: bool,
    /// A logical slot that PostgreSQL 17 and later can copy to the replicas.
    pub asks_for_failover: bool,
    /// It was created as such a copy.
    pub is_synced: bool,
    /// Set by `hot_standby_feedback`, and inherited by a copy of the slot. Only a streaming replica advances it.
    pub has_xmin: bool,
    /// Bytes of WAL; `None` if PostgreSQL has invalidated the slot, or it was never used.
    pub retained: Option<u64>,
}

impl Slot {
    pub fn is_ours(&self) -> bool {
        self.name.starts_with(PREFIX) && !self.is_logical
    }

    pub fn is_reserve(&self) -> bool {
        self.name.ends_with(RESERVE)
    }
}

/// A slot's name has at most 63 lowercase letters, digits and underscores.
pub fn name(node: &str) -> String {
    let is_plain = |letter: &char| letter.is_ascii_lowercase() || letter.is_ascii_digit();
    let plain: String = node.to_ascii_lowercase().chars().filter(is_plain).take(32).collect();
    match plain == node && plain != RESERVE[1..] {
        true => format!("{PREFIX}{plain}"),
        false => format!("{PREFIX}{plain}_{:08x}", crc32c::crc32c(node.as_bytes())),
    }
}

pub fn reserve(slot: &str) -> String {
    format!("{slot}{RESERVE}")
}
