//! `status` against running nodes.

use std::process::Command;

use serde_json::Value;

use crate::bed::{Bed, File};

/// The exit status, and the sorted codes of the findings that are no notes.
fn status(bed: &Bed, n: u32, options: &[&str]) -> (i32, Vec<String>) {
    let state = bed.home(n).join("state");
    let mut command = Command::new(env!("CARGO_BIN_EXE_node-daemon"));
    command.args(["status", "--json", "--config"]).arg(bed.home(n)).arg("--state").arg(&state);
    let output =
        command.args(options).env_clear().env("UNDERSTUDY_IPC_DIRECTORY", state).output().unwrap();
    let json: Value = serde_json::from_slice(&output.stdout).unwrap();
    let problems =
        json["findings"].as_array().unwrap().iter().filter(|one| one["severity"] != "note");
    let mut codes: Vec<String> =
        problems.map(|one| one["code"].as_str().unwrap().to_owned()).collect();
    codes.sort();
    (output.status.code().unwrap(), codes)
}

fn expect(bed: &Bed, options: &[&str], exit: i32, codes: &[&str]) {
    bed.until(&format!("exit status {exit} with {codes:?}"), || {
        let found = status(bed, 1, options);
        found.0 == exit && found.1 == codes
    });
}

#[test]
#[ignore = "waits for real nodes to join and to be lost"]
fn status_follows_members_votes_and_corosync_conf() {
    const ONLY: &[&str] = &["--messaging-only"];
    let bed = Bed::new();
    (1..=3).for_each(|n| bed.configure(n, 3, 7, ""));
    assert_eq!(status(&bed, 1, &[]), (2, vec!["not-running".to_owned()]));

    let _first = bed.start_with(1, ONLY);
    expect(&bed, ONLY, 2, &["no-quorum", "node-offline", "node-offline"]);
    let _second = bed.start_with(2, ONLY);
    expect(&bed, ONLY, 1, &["node-offline", "quorum-at-risk"]);
    let _third = bed.start_with(3, ONLY);
    expect(&bed, ONLY, 0, &[]);
    expect(&bed, &[], 2, &["not-running"]);

    bed.write(1, &File { nodes: 3, totem: "token: 4000\nip_dscp: 10\n", ..File::default() });
    expect(&bed, ONLY, 1, &["reload-due", "restart-due"]);
    std::fs::write(bed.home(1).join("corosync.conf"), "totem {\n").unwrap();
    expect(&bed, ONLY, 3, &["check-failed"]);
}
