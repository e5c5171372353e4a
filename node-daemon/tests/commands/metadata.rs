//! Validates the metadata that we ship or generate against the OCF schemas of `pcs`.

use std::process::Command;

use lrm::metadata::{lsb_metadata, systemd_metadata};

/// Fence agents declare no OCF version, so `pcs` reads them as 1.0.
const SCRIPT: &str = r#"
    valid() { echo "${*:2}" >&2; "${@:2}" | xmllint --noout --relaxng "/usr/share/pcs/data/ocf-$1.rng" -; }
    "$PROGRAM" install --only node --root "$PWD"
    for agent in {usr/lib/ocf,"$CHECKOUT"/lrm/agents}/*.d/*/*; do valid 1.1 "$agent" meta-data; done
    for agent in service presence; do valid 1.1 "$PROGRAM" demo-agent $agent . meta-data; done
    for daemon in based controld fenced schedulerd; do valid 1.1 exec -a pacemaker-$daemon "$PROGRAM" metadata; done
    for variable in LSB SYSTEMD; do valid 1.1 printenv $variable; done
    for agent in {usr/libexec/understudy,"$CHECKOUT"/fencing/agents}/fence_*; do valid 1.0 "$agent" <<<action=metadata; done
    valid 1.0 "$PROGRAM" demo-agent fence . <<<action=metadata"#;

#[test]
#[ignore = "needs pcs and xmllint"]
fn all_metadata_is_valid_ocf() {
    let root = tempfile::tempdir().unwrap();
    let output = Command::new("bash")
        .args(["-eo", "pipefail", "-c", SCRIPT])
        .current_dir(root.path())
        .env("PROGRAM", env!("CARGO_BIN_EXE_node-daemon"))
        .env("CHECKOUT", concat!(env!("CARGO_MANIFEST_DIR"), "/.."))
        .env("LSB", lsb_metadata("web", "### BEGIN INIT INFO\n# Provides: <a> & b\n"))
        .env("SYSTEMD", systemd_metadata("web", Some("<a> & b")))
        .output()
        .unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
}
