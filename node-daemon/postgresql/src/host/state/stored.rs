//! The records and files of each release's agent, from `node-daemon/tests/stored`.

use std::fs;
use std::path::PathBuf;

use serde_json::{Value, json};

use crate::rules::Nodes;
use crate::rules::election::{Decision, Election, Obstacle, Vote, Votes};
use crate::rules::history::{History, Lsn, Wal};
use crate::rules::integrity::Integrity;
use crate::rules::record::{Past, Promotion, Record};

fn path(folder: &str, name: &str) -> PathBuf {
    format!("{}/../tests/stored/{folder}/{name}", env!("CARGO_MANIFEST_DIR")).into()
}

fn text(folder: &str, name: &str) -> String {
    fs::read_to_string(path(folder, name)).unwrap()
}

fn promotion(folder: &str) -> Promotion {
    Promotion::parse(text(folder, "db-promotion").trim_end()).unwrap()
}

/// `read` has the fields of the stored file, and otherwise only these defaults.
#[track_caller]
fn assert_whole(read: impl serde::Serialize, stored: &str, mut defaults: Value) {
    let stored: serde_json::Map<_, _> = serde_json::from_str(stored).unwrap();
    defaults.as_object_mut().unwrap().extend(stored);
    assert_eq!(serde_json::to_value(read).unwrap(), defaults);
}

#[test]
fn records_are_read_whole() {
    for (folder, timeline, primary, is_mixed) in [
        ("0.4.0/postgresql-mixed", 2, "anna", true),
        ("0.4.0/postgresql", 3, "bert", false),
        ("0.5.0/postgresql", 4, "anna", false),
        ("0.6.0/postgresql", 2, "bert", false),
    ] {
        let stored = text(folder, "db-record");
        let record: Record = serde_json::from_str(&stored).unwrap();
        let past = Past::new(promotion(folder), Some(record));
        let record = past.record().unwrap();
        assert_whole(record, &stored, json!({ "forced": false }));
        assert_eq!((record.history.timeline(), record.mixed), (timeline, is_mixed));
        assert!(past.has_primary(primary));
    }
}

#[test]
fn the_files_of_a_copy_are_read_whole() {
    for folder in ["0.4.0/postgresql", "0.5.0/postgresql", "0.6.0/postgresql"] {
        let state = super::read(&path(folder, "db.json")).unwrap();
        assert!(text(folder, "db.position").parse::<Lsn>().unwrap() > state.history.begin());
        let defaults = json!({ "pgdata": null, "started": null, "by_hand": false,
 "is_unknown": false, "acknowledges": false, "is_ahead": false });
        assert_whole(state, &text(folder, "db.json"), defaults);
    }
}

#[test]
fn after_a_promotion_without_a_record_the_copies_are_counted() {
    let last = promotion("0.3.0/postgresql");
    assert_eq!((last.system, last.timeline, &*last.primary), (7642011472967116994, 2, "anna"));
    let (system, past) = (last.system, Past::new(last, None));
    let decide = |ends: &[(&str, Lsn)]| {
        let votes = Votes::from_iter(ends.iter().map(|&(node, end)| {
            let (wal, integrity) = (Wal { history: History::parse(2, ""), end }, Integrity::Intact);
            (
                node.into(),
                Some(Vote {
                    system,
                    wal,
                    integrity,
                    serves: true,
                    by_hand: false,
                    is_unknown: false,
                }),
            )
        }));
        Election { past: &past, votes: &votes, copies: 3, present: &Nodes::new() }
            .decide("bert", false)
    };
    assert_eq!(decide(&[("bert", 9)]), Decision::Wait(Obstacle::TooFew { needed: 2, has: 1 }));
    assert_eq!(decide(&[("bert", 9), ("cleo", 10)]), Decision::Fetch("cleo".into()));
    assert!(matches!(decide(&[("bert", 10), ("cleo", 9)]), Decision::Promote { .. }));
}
