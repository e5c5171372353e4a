//! Detects that a data directory was restored, or written to outside the cluster.

use std::path::PathBuf;

use serde::{Deserialize, Serialize};

use super::System;
use super::history::{History, Lsn, Wal};
use super::record::Past;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize, thiserror::Error)]
#[serde(rename_all = "kebab-case")]
pub enum Integrity {
    /// It has every commit that its node has acknowledged.
    #[error("is intact")]
    Intact,
    #[error("was restored or replaced, and has not caught up with a primary since")]
    Restored,
    #[error("was made writable outside the cluster")]
    Foreign,
}

/// A data directory as it is found.
#[derive(Debug, Clone)]
pub struct Found {
    pub system: System,
    pub wal: Wal,
    /// When `pg_control` was created, in microseconds; 0 if the file system does not record that. Inode numbers
    /// would not do: they are reused, and some change with each mount.
    pub created: u64,
    /// When a server was last started on it, in microseconds.
    pub started: Option<u64>,
    pub has_backup_label: bool,
    pub has_standby_signal: bool,
}

/// What the node remembers about its copy. It is stored outside the data directory, so a restore leaves it alone.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CopyState {
    pub format: u32,
    pub integrity: Integrity,
    /// The timelines to which the agent has led the copy.
    pub history: History,
    pub created: u64,
    pub is_promoted: bool,
    /// The agent has stopped the server, so the remembered position is exact.
    pub is_stopped: bool,
    pub mount_point: Option<PathBuf>,
    /// The target of `pg_wal`, if that is a link.
    pub wal_directory: Option<PathBuf>,
    /// Identifies the state after the resource has been renamed.
    pub pgdata: Option<PathBuf>,
    /// [`Found::started`] of the server that the cluster knows as its primary.
    pub started: Option<u64>,
    /// See [`served_by_hand`].
    #[serde(default)]
    pub by_hand: bool,
    /// The node has found the copy without a state, as after a reinstallation, and nothing shows that it was restored.
    #[serde(default)]
    pub is_unknown: bool,
    /// It streams as a standby whose acknowledgement alone completes a commit.
    #[serde(default)]
    pub acknowledges: bool,
    /// It has commits that may have been acknowledged, and that a primary has lacked.
    #[serde(default)]
    pub is_ahead: bool,
}

/// `reached` is a position that the copy is known to have had.
pub fn assess(
    node: &str,
    found: &Found,
    state: Option<&CopyState>,
    reached: Lsn,
    past: &Past,
) -> Integrity {
    let is_recorded = match past {
        Past::Nothing => return Integrity::Intact,
        Past::Legacy(last) => found.wal.timeline() <= last.timeline,
        // A new host may have got its record from an old backup.
        Past::Recorded(record)
            if state.is_none()
                && found.has_standby_signal
                && found.wal.history.includes(&record.history) =>
        {
            true
        }
        Past::Recorded(record) => record.history.includes(&found.wal.history),
    };
    if !is_recorded && !state.is_some_and(|state| state.history.includes(&found.wal.history)) {
        return Integrity::Foreign;
    }
    if found.has_backup_label {
        return Integrity::Restored;
    }
    let Some(state) = state else {
        return if past.may_be_mixed() { Integrity::Intact } else { Integrity::Restored };
    };
    let is_replaced = state.created != found.created;
    // A promotion by hand can have the timeline and position of the cluster's.
    let may_be_writable =
        state.is_promoted && state.history.includes(&found.wal.history) || past.has_primary(node);
    match state.integrity {
        _ if !found.has_standby_signal && !may_be_writable => Integrity::Foreign,
        Integrity::Foreign if !is_replaced => Integrity::Foreign,
        Integrity::Intact if found.wal.end >= reached && (state.is_stopped || !is_replaced) => {
            Integrity::Intact
        }
        _ => Integrity::Restored,
    }
}

/// Whether the copy has been a primary outside the cluster, perhaps as the only one, and so may have commits that
/// clients rely on.
pub fn served_by_hand(
    node: &str,
    found: &Found,
    state: Option<&CopyState>,
    integrity: Integrity,
    past: &Past,
) -> bool {
    let has_served = match (integrity, state) {
        (_, Some(state)) if state.by_hand && state.created == found.created => true,
        (Integrity::Foreign, _) => state.is_none_or(|state| state.integrity != Integrity::Foreign),
        (Integrity::Intact, Some(CopyState { started: Some(known), .. })) => {
            !found.has_standby_signal && found.started != Some(*known)
        }
        _ => false,
    };
    let is_superseded = past.record().zip(state).is_some_and(|(record, state)| {
        !record.has_had_outage(&state.history, &found.wal)
            && !record.is_continued_by(node, &found.wal)
    });
    has_served && !is_superseded && *past != Past::Nothing
}

#[cfg(test)]
mod tests {
    use super::Integrity::{Foreign, Intact, Restored};
    use super::*;
    use crate::rules::record::{Quorum, Record, Standbys};

    type Change = fn(&mut Found, &mut CopyState);

    fn past() -> Past {
        let quorum = Quorum { primary: "a".into(), standbys: Standbys::None };
        let mut record = Record::first(1, History::parse(2, "1 0/8"), 8, quorum);
        record.reached.insert("a".into(), 32);
        Past::Recorded(record)
    }

    /// Its state is in the format of 0.4.0.
    fn replica() -> (Found, CopyState) {
        let found = Found {
            system: 1,
            wal: Wal { history: History::parse(2, "1 0/8"), end: 50 },
            created: 2,
            started: Some(3),
            has_backup_label: false,
            has_standby_signal: true,
        };
        let stored = r#"{"format":1,"integrity":"intact","history":[[1,0]],"created":2,
            "is_promoted":false,"is_stopped":false,"mount_point":"/","wal_directory":null}"#;
        (found, serde_json::from_str(stored).unwrap())
    }

    #[test]
    fn service_by_hand_is_noticed_unless_the_cluster_has_continued_without_the_copy() {
        let cases: [(&str, &str, Change, bool); 6] = [
            ("a replica's restart", "b", |_, state| state.started = Some(1), false),
            (
                "a primary whose state has no start time",
                "a",
                |found, _| found.has_standby_signal = false,
                false,
            ),
            (
                "a crashed primary",
                "a",
                |found, state| (found.has_standby_signal, state.started) = (false, Some(3)),
                false,
            ),
            (
                "a primary's restart",
                "a",
                |found, state| (found.has_standby_signal, state.started) = (false, Some(1)),
                true,
            ),
            (
                "a promotion at the end",
                "b",
                |found, _| found.wal.history = History::parse(3, "1 0/8\n2 0/20"),
                true,
            ),
            (
                "an earlier promotion",
                "b",
                |found, _| found.wal.history = History::parse(3, "1 0/8\n2 0/10"),
                false,
            ),
        ];
        for (name, node, change, expected) in cases {
            let (mut found, mut state) = replica();
            state.history = found.wal.history.clone();
            change(&mut found, &mut state);
            let integrity = assess(node, &found, Some(&state), 50, &past());
            assert_eq!(
                served_by_hand(node, &found, Some(&state), integrity, &past()),
                expected,
                "{name}"
            );
        }
    }

    #[test]
    fn each_way_of_going_back_or_astray_is_noticed() {
        let cases: [(&str, Change, Integrity); 10] = [
            ("a crash", |_, _| {}, Intact),
            ("a snapshot", |found, _| found.wal.end = 49, Restored),
            ("a base backup", |found, _| found.has_backup_label = true, Restored),
            ("copied files", |found, _| found.created = 9, Restored),
            (
                "a move while stopped",
                |found, state| (found.created, state.is_stopped) = (9, true),
                Intact,
            ),
            ("a second start", |_, state| state.integrity = Restored, Restored),
            ("a removed signal", |found, _| found.has_standby_signal = false, Foreign),
            (
                "a former primary's manual promotion to the cluster's timeline",
                |found, state| (found.has_standby_signal, state.is_promoted) = (false, true),
                Foreign,
            ),
            ("a signal put back", |_, state| state.integrity = Foreign, Foreign),
            (
                "a manual promotion",
                |found, _| found.wal.history = History::parse(2, "1 0/7"),
                Foreign,
            ),
        ];
        let past = past();
        for (name, change, expected) in cases {
            let (mut found, mut state) = replica();
            assert_eq!(assess("b", &found, None, 0, &past), Restored);
            change(&mut found, &mut state);
            assert_eq!(assess("b", &found, Some(&state), 50, &past), expected, "{name}");
        }
    }
}
