//! `export`, `verify`, `plan` and `apply` on files: exit statuses, refusals and JSON.

use std::fs;
use std::process::{Command, Stdio};

use policy_engine::lint::Code;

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

#[test]
#[ignore = "slow"]
fn all_tools_report_a_finding_until_the_cib_suppresses_it() {
    let directory = Directory::new();
    let risky = directory.run(0, "export").replace("[options]", "[options]\nbatch-limit = '1k'");
    directory.save("risky.toml", &risky);
    directory.run(0, "apply risky.toml --no-agents --yes --suppress misread-number:batch-limit");
    for (status, line) in [
        (0, "verify cluster.xml --no-agents"),
        (0, "plan risky.toml --no-agents"),
        (1, "status --json"),
    ] {
        let text = directory.run(status, line);
        assert!(
            text.contains("misread-number") && text.contains(Code::MisreadNumber.remedy()),
            "{text}"
        );
    }
    directory.run(0, "status --suppress misread-number:batch-limit");
    for (status, tool) in [(3, "status"), (1, "verify risky.toml")] {
        let text = directory.run(status, &format!("{tool} --suppress no-quorum:cluster"));
        assert!(text.contains("cannot be suppressed"), "{text}");
    }

    let entry =
        "[[suppress]]\ncode = \"misread-number\"\nsubject = \"batch-limit\"\nreason = \"a test\"\n";
    directory.save("accepted.toml", &(risky + entry));
    directory.run(0, "apply accepted.toml --no-agents --yes");
    directory.run(0, "status");
    directory.run(0, "verify cluster.xml --no-agents --strict");
    assert_eq!(directory.run(0, "plan accepted.toml --no-agents"), "No changes\n");
    assert!(directory.run(0, "export").contains(entry));
    directory.run(0, "apply risky.toml --no-agents --yes");
    directory.run(1, "status");
}

#[test]
fn the_policy_of_another_cluster_is_refused() {
    let directory = Directory::new();
    let other = directory
        .run(0, "export --no-run-time-state")
        .replace("cluster-name = \"shop", "cluster-name = \"staging");
    directory.save("other.toml", &other);
    assert!(
        directory.run(1, "apply other.toml --no-agents --yes").contains("error[other-cluster]")
    );
    directory.run(0, "plan other.toml --no-agents --suppress other-cluster:cluster-name");
}

#[test]
fn the_manual_lists_the_catalogue_of_findings() {
    let row = |code: &Code| {
        let (severity, urgency, meaning) = code.entry();
        let severity = if code.is_run_time() { "-".to_owned() } else { severity.to_string() };
        let urgency = format!("{urgency:?}").to_lowercase();
        format!("| `{code}` | {severity} | {urgency} | {meaning} |\n")
    };
    let table = String::from_iter(Code::ALL.iter().map(row));
    let page = include_str!("../../../docs/reference/findings.md");
    assert!(page.contains(&format!("---|\n{table}\n")), "the table must be:\n{table}");
}

#[test]
#[ignore = "needs Debian's agents"]
fn saved_metadata_gives_the_findings_of_the_installed_agents() {
    let directory = Directory::new();
    directory.save("shop.toml", &SHOP.replace("{ ip =", "{ ipp ="));
    let installed = directory.run(1, "verify shop.toml");
    assert_eq!(installed.matches("unknown-parameter").count(), 2, "{installed}");
    directory.run(0, "save-agents shop.toml -o saved.xml");
    let saved = directory.run(1, "verify shop.toml --agents saved.xml");
    assert_eq!(saved.replace("note: using the agents in saved.xml\n", ""), installed);
}
