//! What a running server reports, and which of it is outside the supported range.

use std::collections::BTreeMap;

use serde::Deserialize;

use super::history::Lsn;
use super::slots::{self, Slot};
use super::standby_names::StandbyNames;
use super::{MIB, listed};

/// The result of `host/facts.sql`.
#[derive(Clone, Deserialize)]
pub struct Facts {
    pub is_replica: bool,
    /// The end of the WAL that it has written or received.
    pub flushed: Lsn,
    pub replayed: Lsn,
    /// The bytes that a streaming replica has yet to replay.
    pub lag: Option<u64>,
    pub is_paused: bool,
    /// A query holds up the replay.
    pub has_conflict: bool,
    /// The replay has nothing that it can use.
    pub awaits_wal: bool,
    /// The files set `restore_command`.
    pub has_archive: bool,
    pub standby_names: StandbyNames,
    pub settings: BTreeMap<String, String>,
    /// The limits that are above the values in the files, because a primary has had them.
    pub inherited: Vec<String>,
    /// The names and values in the administrator's files, in their order. They can include passwords.
    pub configured: Vec<(String, String)>,
    pub senders: Vec<Sender>,
    pub slots: Vec<Slot>,
    /// Identifies the oldest commit that waits for a standby.
    pub waiting_commit: Option<String>,
    /// Roles and databases with a weaker `synchronous_commit`.
    pub asynchronous: Vec<String>,
    /// Settings in the files that the agent overrides.
    pub overridden: Vec<String>,
    /// Places in the files that would fail a start.
    pub errors: Vec<String>,
}

#[derive(Debug, Clone, Deserialize)]
pub struct Sender {
    pub name: String,
    pub slot: Option<String>,
    pub flushed: Option<Lsn>,
    pub acknowledges: bool,
}

impl Sender {
    pub fn uses_its_slot(&self) -> bool {
        self.slot == Some(slots::name(&self.name))
    }
}

impl Facts {
    /// Empty if this version lacks it.
    pub fn setting(&self, name: &str) -> &str {
        self.settings.get(name).map_or("", String::as_str)
    }

    /// `None` if it is negative, which means unlimited.
    pub fn number(&self, name: &str) -> Option<u64> {
        self.setting(name).parse().ok()
    }

    pub fn slot(&self, name: &str) -> Option<&Slot> {
        self.slots.iter().find(|slot| slot.name == name)
    }

    /// For how many standbys a commit waits by default.
    pub fn acknowledgements(&self) -> usize {
        self.standby_names.acknowledgements(self.setting("synchronous_commit"))
    }

    pub fn synchrony(&self) -> (&StandbyNames, usize) {
        (&self.standby_names, self.acknowledgements())
    }

    /// The position up to which enough standbys have confirmed the primary's WAL.
    pub fn acknowledged(&self) -> Option<Lsn> {
        let senders = self.senders.iter().filter(|sender| sender.acknowledges);
        let mut positions = Vec::from_iter(senders.filter_map(|sender| sender.flushed));
        positions.sort_unstable();
        positions.into_iter().nth_back(self.acknowledgements().checked_sub(1)?)
    }

    pub fn lack_of_standbys(&self) -> Option<String> {
        let (present, needed) = (
            self.senders.iter().filter(|sender| sender.acknowledges).count(),
            self.acknowledgements(),
        );
        (present < needed).then(|| {
            format!("commits hang: {present} of {needed} synchronous standbys are streaming")
        })
    }

    /// The bytes of WAL that the server may keep without any slot.
    pub fn usual_wal(&self) -> u64 {
        self.number("max_wal_size").max(self.number("wal_keep_size")).unwrap_or(0) * MIB
    }

    pub fn is_read_only(&self) -> bool {
        self.setting("default_transaction_read_only") == "on"
    }

    /// A replica that was started by hand has the user's values of these settings.
    pub fn lacks_overrides(&self) -> bool {
        self.number("recovery_min_apply_delay") > Some(0)
            || !self.setting("promote_trigger_file").is_empty()
    }

    /// Why a failover from this server could lose acknowledged commits.
    pub fn asynchrony(&self) -> Option<String> {
        let commit = self.setting("synchronous_commit");
        let cause = if self.standby_names.count == 0 {
            "synchronous_standby_names is empty".to_owned()
        } else if !matches!(commit, "on" | "remote_apply") {
            format!("synchronous_commit is {commit}")
        } else if self.standby_names.has_wildcard() {
            "synchronous_standby_names has *, which any client matches".to_owned()
        } else if !self.asynchronous.is_empty() && !self.is_replica {
            format!("synchronous_commit is lowered for {}", listed(&self.asynchronous))
        } else {
            return None;
        };
        let verb = if self.is_replica { "would not be" } else { "are not" };
        Some(format!("commits here {verb} synchronous: {cause}"))
    }

    /// Everything else that is outside the supported range, the most harmful first.
    pub fn unsupported(&self, copies: usize) -> Vec<String> {
        let is_off = |name| self.setting(name) == "off";
        let count = self.acknowledgements();
        let checks = [
            (is_off("fsync"), "fsync is off, so a power loss loses commits"),
            (
                is_off("full_page_writes"),
                "full_page_writes is off, so a power loss can corrupt this copy",
            ),
            (
                count > 0 && count + 2 > copies,
                "after a failover, too few copies would be left for synchronous commits",
            ),
            (
                self.number("wal_receiver_status_interval") == Some(0),
                "wal_receiver_status_interval is 0, so this copy acknowledges commits late or never",
            ),
            (
                self.is_read_only(),
                "default_transaction_read_only is on, so writes to this copy fail",
            ),
            (
                !self.is_replica && self.standby_names.names.len() > copies,
                "synchronous_standby_names lists more nodes than clone-max",
            ),
            (self.is_paused, "the replay is paused"),
            (
                is_off("wal_log_hints") && is_off("data_checksums"),
                "wal_log_hints is off, so this copy cannot be rewound",
            ),
            (
                self.number("server_version_num") < Some(150_000),
                "versions before 15 are not supported",
            ),
        ];
        let plain = checks.into_iter().filter(|check| check.0).map(|check| check.1.to_owned());
        let errors =
            self.errors.iter().map(|place| format!("the next start would fail at {place}"));
        let overridden =
            self.overridden.iter().map(|name| format!("{name} is set, but the agent overrides it"));
        let inherited = self.inherited.iter().map(|name| {
            format!(
                "{name} stays at a primary's {}, although this node's files set less",
                self.setting(name)
            )
        });
        let unused = self.slots.iter().filter(|slot| {
            !slot.is_ours() && !slot.is_active && slot.retained > Some(self.usual_wal())
        });
        let unused = unused.map(|slot| {
            format!(
                "the unused slot {} retains more than {} MiB of WAL",
                slot.name,
                self.usual_wal() / MIB
            )
        });
        plain.chain(errors).chain(overridden).chain(inherited).chain(unused).collect()
    }
}
