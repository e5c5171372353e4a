//! `understudy status` on files and on a running node.

use std::io::{BufRead, BufReader};
use std::path::Path;
use std::process::{Command, Output, Stdio};

const SHOP: &str = include_str!("../../examples/shop.xml");

/// The binary under the name of its link, in a directory with this `cib.xml`.
fn understudy(home: &Path, cib: &str) -> Command {
    let _ = std::os::unix::fs::symlink(env!("CARGO_BIN_EXE_node-daemon"), home.join("understudy"));
    std::fs::write(home.join("cib.xml"), cib).unwrap();
    let mut command = Command::new(home.join("understudy"));
    command.env_clear().current_dir(home);
    command
}

fn run(cib: &str, words: &[&str]) -> (i32, String) {
    let home = tempfile::tempdir().unwrap();
    result(understudy(home.path(), cib).args(words).output().unwrap())
}

fn result(output: Output) -> (i32, String) {
    (
        output.status.code().unwrap(),
        String::from_utf8([output.stdout, output.stderr].concat()).unwrap(),
    )
}

#[test]
fn the_exit_status_and_the_first_line_are_those_of_a_monitoring_plugin() {
    let unfenced =
        SHOP.replace(r#""fencing-enabled" value="true""#, r#""fencing-enabled" value="false""#);
    let saved_on_windows = format!("\u{feff}{}", SHOP.replace('\n', "\r\n"));
    for (cib, words, exit, start) in [
        (SHOP, "status cib.xml", 0, "OK: no problems in what could be checked\n"),
        (&saved_on_windows, "status cib.xml", 0, "OK"),
        (&unfenced, "status cib.xml", 1, "WARNING: Fencing is disabled\n"),
        (
            &SHOP.replace(r#"have-quorum="1""#, r#"have-quorum="0""#),
            "status cib.xml",
            2,
            "CRITICAL: This partition",
        ),
        (&SHOP[..500], "status cib.xml", 3, "UNKNOWN: Cannot check the CIB\n"),
        ("<html/>", "status cib.xml", 3, "UNKNOWN"),
        ("<cib/>", "status cib.xml", 3, "UNKNOWN"),
        (SHOP, "status missing.xml", 3, "UNKNOWN"),
        (SHOP, "status cib.xml --timeout 1e99", 3, "error:"),
        (SHOP, "status --help", 0, "Show the health"),
    ] {
        let (code, text) = run(cib, &words.split(' ').collect::<Vec<_>>());
        assert!(code == exit && text.starts_with(start), "{words}: {code}\n{text}");
    }
}

#[test]
fn many_findings_fit_on_one_screen_without_hiding_a_kind_or_controlling_the_terminal() {
    let stopped: String = (0..40)
        .map(|n| format!(r#"<primitive id="r{n}" class="ocf" provider="a" type="b"/>"#))
        .collect();
    let cib = SHOP
        .replace("</resources>", &(stopped + "</resources>"))
        .replace("shop-likes-bert", "cli-prefer-shop")
        .replace(r#"value="shop""#, "value=\"sh&#155;op\"");
    let (code, text) = run(&cib, &["status", "cib.xml"]);
    assert!(
        code == 2 && text.lines().count() < 24 && text.lines().all(|line| line.len() <= 80),
        "{text}"
    );
    assert!(text.contains("cli-prefer-shop") && text.contains("Not shown: "), "{text}");
    assert!(!text.contains(|c: char| c.is_control() && c != '\n'), "{text:?}");
    assert_eq!(run(&cib, &["status", "cib.xml", "--all"]).1.matches("\nCRITICAL ").count(), 40);
}

#[test]
fn watch_prints_a_line_of_json_for_each_change() {
    let home = tempfile::tempdir().unwrap();
    let mut command = understudy(home.path(), SHOP);
    command.args(["status", "cib.xml", "--json", "--watch", "--interval", "0.1"]);
    let mut child = command.stdout(Stdio::piped()).spawn().unwrap();
    let mut lines = BufReader::new(child.stdout.take().unwrap()).lines();
    let first = lines.next().unwrap().unwrap();
    std::fs::remove_file(home.path().join("cib.xml")).unwrap();
    let second = lines.next().unwrap().unwrap();
    child.kill().unwrap();
    child.wait().unwrap();
    assert!(first.starts_with(r#"{"health":"ok""#), "{first}");
    assert!(second.starts_with(r#"{"health":"unknown""#), "{second}");
}

#[test]
fn under_its_link_the_binary_calls_itself_understudy() {
    for words in [
        "--help",
        "--version",
        "page --help",
        "nonsense",
        "survey missing",
        "simulate missing",
        "page missing",
        "verify missing",
        "claims --state missing",
        "ring status --state missing",
        "ring reload --state missing",
        "keygen cib.xml",
        "check missing",
    ] {
        let (_, text) = run(SHOP, &words.split(' ').collect::<Vec<_>>());
        assert!(text.contains("understudy") && !text.contains("node-daemon"), "{words}: {text}");
    }
}

#[test]
fn it_shows_what_runs_where() {
    let (_, text) = run(SHOP, &["status", "cib.xml"]);
    assert!(text.contains("storage      running on anna, bert, cleo\n"), "{text}");
    let json: serde_json::Value =
        serde_json::from_str(&run(SHOP, &["status", "cib.xml", "--json"]).1).unwrap();
    let shop = serde_json::json!({"resource": "shop", "state": "running", "nodes": ["bert"], "promoted": []});
    assert_eq!(json["resources"][0], shop);
}
