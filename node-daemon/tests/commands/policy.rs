//! `export`, `verify`, `plan` and `apply` on files: exit statuses, refusals and JSON.

use std::fs;
use std::process::{Command, Stdio};

const SHOP: &str = include_str!("../../examples/shop.toml");

/// A directory in which `cluster.xml` stands for the cluster.
struct Directory(tempfile::TempDir);

impl Directory {
    fn new() -> Directory {
        let directory = Directory(tempfile::tempdir().unwrap());
        directory.save("cluster.xml", include_str!("../../examples/shop.xml"));
        directory.save("shop.toml", SHOP);
        directory
    }

    fn save(&self, name: &str, text: &str) {
        fs::write(self.0.path().join(name), text).unwrap();
    }

    fn load(&self, name: &str) -> String {
        fs::read_to_string(self.0.path().join(name)).unwrap()
    }

    /// Standard output followed by standard error, once the exit status is as expected.
    #[track_caller]
    fn run(&self, status: i32, line: &str) -> String {
        let mut command = Command::new(env!("CARGO_BIN_EXE_node-daemon"));
        command
            .args(line.split(' '))
            .current_dir(self.0.path())
            .env_clear()
            .env("CIB_file", "cluster.xml");
        let output = command.stdin(Stdio::null()).output().unwrap();
        let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        assert_eq!(output.status.code(), Some(status), "{line}\n{text}");
        text
    }
}

#[test]
fn plan_has_detailed_exit_statuses() {
    let directory = Directory::new();
    directory.save("same.toml", &directory.run(0, "export cluster.xml"));
    assert_eq!(directory.run(0, "plan same.toml --no-agents --detailed-exitcode"), "No changes\n");
    directory.run(0, "plan shop.toml --no-agents");
    directory.run(2, "plan shop.toml --no-agents --detailed-exitcode");
    directory.save("careful.toml", &format!("{SHOP}[[expect]]\nrestarts-only = ['fence-power']\n"));
    assert!(
        directory
            .run(1, "plan careful.toml --no-agents --detailed-exitcode")
            .contains("broken: the change restarts only")
    );
    assert!(
        directory
            .run(0, "plan shop.toml --against shop.toml --no-agents")
            .starts_with("No changes\n")
    );
}

#[test]
fn a_refused_apply_changes_nothing() {
    let directory = Directory::new();
    let before = directory.load("cluster.xml");
    let from_file = SHOP.replace("env = \"POWER_PASSWORD\"", "file = \"password\"");
    directory.save("password", "hunter2\r\n");
    directory.save("file.toml", &from_file);
    directory.save(
        "pinned.toml",
        &from_file.replace("prefers = { bert = 50 }", "avoids = ['anna', 'cleo']"),
    );
    directory.save("empty.toml", "# lost in a merge\n");
    for (arguments, cause) in [
        ("shop.toml --yes", "$POWER_PASSWORD is not set, and the cluster has no value"),
        ("file.toml", "not confirmed"),
        ("file.toml --yes --try 10s", "--try needs a running cluster"),
        ("pinned.toml --yes", "unmet expectation"),
        ("empty.toml --yes", "the file is empty"),
    ] {
        let text = directory.run(1, &format!("apply --no-agents {arguments}"));
        assert!(text.contains(cause) && !text.contains("hunter2"), "{text}");
        assert_eq!(directory.load("cluster.xml"), before);
    }
    directory.run(0, "apply --no-agents pinned.toml --yes --force");
    assert!(directory.load("cluster.xml").contains("value=\"hunter2\""));
    assert!(!directory.run(0, "export -L").contains("hunter2"));
}

#[test]
fn findings_have_lines_and_are_suppressed_one_by_one() {
    let directory = Directory::new();
    let json = |status, line| {
        serde_json::from_str::<serde_json::Value>(&directory.run(status, line)).unwrap()
    };
    let sloppy = SHOP.replace("monitor = \"10s\"", "");
    directory.save(
        "sloppy.toml",
        &format!("{sloppy}[[suppress]]\ncode = 'no-monitor'\nsubject = 'shop-ip'\n"),
    );
    let result = json(1, "verify sloppy.toml --no-agents --strict --json");
    assert_eq!(
        (result["findings"].as_array().unwrap().len(), &result["suppressed"]),
        (1, &1.into())
    );
    let finding = &result["findings"][0];
    assert_eq!(
        (&finding["code"], &finding["subject"], &finding["line"]),
        (&"no-monitor".into(), &"shop-web".into(), &16.into())
    );
    directory.run(0, "verify sloppy.toml --no-agents --strict --suppress no-monitor:shop-web");
    assert!(
        directory
            .run(0, "verify shop.toml --no-agents --suppress no-monitor:shop")
            .contains("matches no finding")
    );
    assert!(
        directory
            .run(1, "verify shop.toml --no-agents --suppress no-monitr:shop")
            .contains("no-monitor")
    );

    directory.save("wrong.toml", &SHOP.replace("group", "gruop"));
    let finding = &json(1, "verify wrong.toml --json")["findings"][0];
    assert_eq!(
        (&finding["code"], &finding["line"], &finding["column"]),
        (&"invalid".into(), &8.into(), &1.into())
    );
}

#[test]
fn simulate_never_overwrites_a_policy_with_xml() {
    let directory = Directory::new();
    assert!(directory.run(64, "simulate shop.toml --in-place -f bert").contains("--in-place"));
    assert_eq!(directory.load("shop.toml"), SHOP);
}
