//! The claims and ring directories of each release, from `node-daemon/tests/stored`.

use std::fs;
use std::process::Command;
use std::time::Duration;

use cluster_tenure::StoredClaims;
use serde_json::json;

use super::claims_file::{BOOT_ID, ClaimsFile};
use super::ring_time;

fn unpack(release: &str) -> tempfile::TempDir {
    let archive = format!("{}/../tests/stored/{release}/node.tar.gz", env!("CARGO_MANIFEST_DIR"));
    let directory = tempfile::tempdir().unwrap();
    let mut tar = Command::new("tar");
    assert!(tar.args(["-xzf", &archive]).current_dir(&directory).status().unwrap().success());
    directory
}

#[test]
fn claims_are_read_in_the_same_boot() {
    for release in ["0.2.0", "0.3.0", "0.4.0", "0.5.0", "0.6.0"] {
        let directory = unpack(release);
        let path = directory.path().join("claims");
        let (mut bytes, boot) = (fs::read(&path).unwrap(), fs::read(BOOT_ID).unwrap());
        let start = "understudy claims 1 ".len();
        bytes[start..start + boot.len()].copy_from_slice(&boot);
        fs::write(&path, bytes).unwrap();

        let stored = ClaimsFile::in_directory(directory.path()).read().unwrap();
        let claims: StoredClaims = cluster_messages::decode(&stored).unwrap();
        let expected = json!([[{ "resource": "web", "role": "Active" }, null]]);
        assert_eq!(serde_json::to_value(claims).unwrap(), expected, "{release}");
    }
}

#[test]
fn the_last_ring_has_its_stored_time_or_else_is_taken_to_be_recent() {
    let now = Duration::from_secs(4_000_000_000);
    for (release, seconds) in [
        ("0.1.0", now.as_secs()),
        ("0.2.0", now.as_secs()),
        ("0.3.0", 1799125620),
        ("0.4.0", 1799125620),
        ("0.5.0", 1799125620),
        ("0.6.0", 1799560479),
    ] {
        let directory = unpack(release);
        let (time, _) = ring_time::open(&directory.path().join("ring"), now);
        assert_eq!(time.as_secs(), seconds, "{release}");
    }
}
