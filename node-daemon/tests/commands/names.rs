//! `agent`, and the completion of names in the installed script.

use std::process::Command;

const SETUP: &str = r#"mkdir -p bin ocf/resource.d/{one,two}; ln -s "$PROGRAM" bin/understudy
    install "$UNDERSTUDY_FENCE_AGENTS/Demo" ocf/resource.d/one; cp ocf/resource.d/{one/Demo,two}
    export PATH=$PWD/bin:$PATH OCF_ROOT=$PWD/ocf; exec 2>&1"#;

fn bash(script: &str) -> (Option<i32>, String) {
    let home = tempfile::tempdir().unwrap();
    let output = Command::new("bash")
        .args(["-c", &format!("{SETUP}\n{script}")])
        .current_dir(home.path())
        .env("PROGRAM", env!("CARGO_BIN_EXE_node-daemon"))
        .env(
            "UNDERSTUDY_FENCE_AGENTS",
            concat!(env!("CARGO_MANIFEST_DIR"), "/tests/commands/agents"),
        )
        .env("CIB_file", concat!(env!("CARGO_MANIFEST_DIR"), "/examples/shop.xml"))
        .output()
        .unwrap();
    (output.status.code(), String::from_utf8(output.stdout).unwrap())
}

#[test]
fn agents_are_found_by_a_part_of_their_name() {
    for (line, status, expected) in [
        ("list DEMO", 0, "ocf:one:Demo\nocf:two:Demo\nstonith:fence_demo\n"),
        ("list two:d --json", 0, r#"{"agents":["ocf:two:Demo"]}"#),
        ("describe ocf:one:Demo", 0, "\n  start (timeout "),
        ("describe fence_demo --json", 0, r#""agent":"stonith:fence_demo""#),
        ("describe demo", 1, "choose one of ocf:one:Demo, ocf:two:Demo"),
        ("describe fence_dmeo", 1, "did you mean stonith:fence_demo?"),
        ("describe ocf:one:../two/Demo --json", 1, r#"{"error":"no agent"#),
    ] {
        let (code, output) = bash(&format!("understudy agent {line}"));
        assert!(code == Some(status) && output.contains(expected), "{line}: {code:?} {output}");
    }
}

#[test]
#[ignore = "slow"]
fn bash_completes_the_names_that_a_command_expects() {
    let cases = [
        ("resou", "resource"),
        ("resource move sh", "shop shop-ip shop-web"),
        ("resource move --timeout 5s shop ", "anna bert cleo"),
        ("resource cleanup --node b", "bert"),
        ("resource stop --dry", "--dry-run"),
        ("node standby sh", ""),
        ("maintenance on c", "cleo"),
        ("why st", "storage"),
        ("agent describe ocf:t", "two:Demo"),
    ];
    let script = r#"understudy install --only node --root "$PWD" >/dev/null
        . usr/share/bash-completion/completions/understudy
        tab() {
            COMP_LINE="understudy $1"; COMP_POINT=${#COMP_LINE}; COMP_WORDS=($COMP_LINE); COMP_CWORD=$((${#COMP_WORDS[@]} - 1))
            _understudy_names understudy "${1##*[ :]}" "${COMP_WORDS[-2]}"; echo "${COMPREPLY[*]}"
        }"#;
    let (_, output) =
        bash(&(script.to_owned() + &cases.map(|(typed, _)| format!("\ntab '{typed}'")).concat()));
    assert_eq!(Vec::from_iter(output.lines()), cases.map(|(_, completed)| completed));
}
