//! Policies for a version of Pacemaker.

use std::fs;
use std::process::Command;

const POLICY: &str = "nodes = ['a']\nresource.web = { agent = 'lsb:web', monitor = '10s' }\n";
const UNFENCED: &str = "options.fencing-enabled = false\n";

struct Directory(tempfile::TempDir);

impl Directory {
    /// `cib.xml` is an empty cluster with these options, and `new.toml` has these further lines.
    fn new(options: &[(&str, &str)], lines: &str) -> Directory {
        let directory = Directory(tempfile::tempdir().unwrap());
        let pairs = options
            .iter()
            .map(|(name, value)| format!("<nvpair id='{name}' name='{name}' value='{value}'/>"));
        let cib = format!(
            "<cib crm_feature_set='3.16.1' validate-with='pacemaker-3.2' admin_epoch='0' epoch='1' num_updates='0'>
            <configuration><crm_config><cluster_property_set id='o'>{}</cluster_property_set></crm_config>
            <nodes><node id='1' uname='a'/></nodes><resources/><constraints/></configuration><status/></cib>",
            String::from_iter(pairs)
        );
        directory.write("cib.xml", &cib);
        directory.write("new.toml", &format!("{POLICY}{lines}"));
        directory
    }

    fn write(&self, name: &str, text: &str) {
        fs::write(self.0.path().join(name), text).unwrap();
    }

    /// Returns standard output and standard error.
    #[track_caller]
    fn run(&self, status: i32, line: &str) -> [String; 2] {
        let mut command = Command::new(env!("CARGO_BIN_EXE_understudy-policy"));
        command.current_dir(&self.0).env_clear().env("PATH", self.0.path());
        let output = command.args(line.split(' ')).output().unwrap();
        let texts = [output.stdout, output.stderr].map(|it| String::from_utf8(it).unwrap());
        assert_eq!(output.status.code(), Some(status), "{line}: {}", texts.concat());
        texts
    }

    #[track_caller]
    fn plan(&self, status: i32, against: &str) -> String {
        self.run(
            status,
            &format!("plan new.toml --no-agents --against {against} --save-cib new.xml"),
        )
        .concat()
    }

    fn saved(&self) -> String {
        fs::read_to_string(self.0.path().join("new.xml")).unwrap()
    }
}

#[track_caller]
fn has(text: &str, part: &str) {
    assert!(text.contains(part), "no `{part}` in:\n{text}");
}

#[test]
fn settings_are_spelt_as_the_dc_reads_them() {
    for (version, name, value) in [
        ("2.1.5-a3f44794f94", "stonith-action", "suicide"),
        ("none", "stonith-action", "suicide"),
        ("3.0.1+20250807", "stonith-action", "fence"),
        ("3.0.2", "fencing-action", "fence"),
        ("3.0.1-understudy-0.5.0", "fencing-action", "fence"),
    ] {
        let lines = "options = { fencing-action = 'off', no-quorum-policy = 'fence' }
            resource.power = { agent = 'stonith:fence_x', params.pcmk_host_list = 'a' }";
        let directory = Directory::new(&[("dc-version", version)], lines);
        let plan = directory.plan(0, "cib.xml");
        assert_eq!(plan.contains("crm_simulate"), !version.contains("understudy"), "{plan}");
        assert!(!plan.contains("former-name"), "{plan}");
        has(&directory.saved(), &format!("name=\"{name}\""));
        has(&directory.saved(), &format!("value=\"{value}\""));
        has(&directory.plan(0, "new.xml"), "No changes");
    }
}

#[test]
fn an_ignored_setting_is_reported_and_neither_counted_on_nor_activated() {
    let directory =
        Directory::new(&[("dc-version", "2.1.5"), ("fencing-enabled", "false")], UNFENCED);
    let plan = directory.plan(0, "cib.xml");
    has(&plan, "Pacemaker 2.1.5 ignores fencing-enabled; it reads stonith-enabled");
    assert!(!plan.contains("start web"), "{plan}");
    let [exported, _] = directory.run(0, "export cib.xml");
    has(&exported, "pacemaker = \"2.1.5\"");
    directory.write("new.toml", &exported);
    has(&directory.plan(0, "cib.xml"), "No changes");
}

#[test]
fn a_file_names_its_target() {
    let directory = Directory::new(
        &[("dc-version", "2.1.5")],
        &format!("{UNFENCED}assume.pacemaker = '2.1.5'"),
    );
    directory.write("old.toml", &format!("{POLICY}{UNFENCED}"));
    has(&directory.plan(0, "old.toml"), "No changes");
    has(&directory.saved(), "pacemaker-3.9");
    for command in ["survey new.toml", "simulate new.toml", "simulate cib.xml"] {
        has(&directory.run(0, command)[1], "that of Pacemaker 2.1.5 may decide otherwise");
    }
    for command in ["simulate -Q cib.xml", "simulate -x cib.xml"] {
        assert_eq!(directory.run(0, command)[1], "");
    }
    for (version, line, message) in [
        ("2.1.5", "fencing-timeut = 5", "did you mean stonith-timeout?"),
        ("2.0.3", "no-quorum-policy = 'demote'", "rejects demote as no-quorum-policy"),
        ("2.1.5", "batch-limit = 1\nnode.b.attributes.x = 'a\tb'", "does not keep the tab"),
        ("2.1", "batch-limit = 1", "write a version such as"),
    ] {
        directory.write(
            "new.toml",
            &format!("{POLICY}{UNFENCED}assume.pacemaker = '{version}'\noptions.{line}"),
        );
        has(&directory.run(1, "verify --no-agents new.toml").concat(), message);
    }
}

#[test]
fn the_schema_is_one_that_the_target_reads() {
    let with = |version, key| {
        let lines = format!(
            "{UNFENCED}resource.all = {{ clone = 'db', meta.promotable = true }}
            resource.db = {{ agent = 'ocf:x:db', monitor = {{ interval = 5, role = 'promoted'{key} }} }}"
        );
        Directory::new(&[("dc-version", version)], &lines)
    };
    let directory = with("2.0.3", "");
    directory.plan(0, "cib.xml");
    has(&directory.saved(), "role=\"Master\"");
    has(&directory.saved(), "pacemaker-3.2");
    let plan = with("2.0.3", ", on-fail = 'demote'").plan(1, "cib.xml");
    has(&plan, "not saved: Pacemaker 2.0.3 reads schemas up to pacemaker-3.2");
    has(&with("1.1.23", "").plan(1, "cib.xml"), "not saved: Pacemaker 1.1.23 is too old");
}

#[test]
#[cfg(unix)]
fn a_patch_that_cibadmin_drops_or_refuses_is_not_reported_as_applied() {
    let directory = Directory::new(&[("dc-version", "2.1.5")], UNFENCED);
    // A file that this process has written could still be open in another test's child, and then cannot be run.
    let mut install = Command::new("install");
    directory.write("mock", "#!/bin/sh\n[ $1 = --query ] && exec /bin/cat cib.xml\n. ./patch");
    assert!(
        install.args(["mock", "cibadmin"]).current_dir(&directory.0).status().unwrap().success()
    );
    for (script, message) in [
        ("exit 0", "this node's CIB is out of date"),
        ("exit 103", "status keeps changing; nothing was applied"),
        ("echo Permission denied >&2; exit 4", "cibadmin: Permission denied"),
    ] {
        directory.write("patch", script);
        has(&directory.run(1, "apply new.toml --no-agents --yes")[1], message);
    }
}

#[test]
fn health_checks_are_refused_where_they_cannot_work() {
    let directory = Directory::new(&[], UNFENCED);
    for (settings, problem) in [
        ("meta.health-check = '80'\n[assume]\npacemaker = '2.1.5'", "ignores health-check"),
        (
            "monitor = { interval = '5s', meta.failure-threshold = 3 }\n[assume]\npacemaker = '2.1.5'",
            "ignores failure-threshold",
        ),
        ("meta.health-check = 'ftp://localhost/'", "health-check"),
        ("meta.health-check = 'http://192.0.2.10/'", "uses the address of ip"),
    ] {
        let policy = format!(
            "nodes = ['a']\noptions.stonith-enabled = false\nresource.shop.group = ['web', 'ip']\n\
             resource.ip = {{ agent = 'ocf:heartbeat:IPaddr2', params.ip = '192.0.2.10' }}\n\
             [resource.web]\nagent = 'systemd:web'\n{settings}"
        );
        directory.write("new.toml", &policy);
        has(&directory.run(1, "verify new.toml --no-agents").concat(), problem);
    }
}

#[test]
fn a_feature_set_names_the_oldest_release_that_has_it() {
    let directory = Directory::new(&[], "");
    let cib = fs::read_to_string(directory.0.path().join("cib.xml")).unwrap();
    for (release, features, schema) in [
        ("2.0.0", "3.1.0", "3.0"),
        ("2.0.1", "3.1.0", "3.2"),
        ("2.0.4", "3.3.0", "3.3"),
        ("2.1.0", "3.10.0", "3.7"),
        ("2.1.8", "3.19.5", "3.10"),
        ("2.1.9", "3.19.6", "3.10"),
    ] {
        directory.write(
            "cib.xml",
            &cib.replace("3.16.1", features).replace("-3.2", &format!("-{schema}")),
        );
        let [policy, _] = directory.run(0, "export cib.xml");
        assert!(policy.contains(&format!("pacemaker = \"{release}\"")), "{release}: {policy}");
    }
}

#[test]
fn delays_for_each_node_and_remote_fencing_depend_on_the_release() {
    let lines = "options.fence-remote-without-quorum = false
        resource.power = { agent = 'stonith:fence_apc', params.pcmk_delay_base = 'a:10s' }";
    for (release, status, is_ignored) in
        [("2.1.1", 1, true), ("2.1.2", 0, true), ("2.1.10", 0, false), ("3.0.0", 0, true)]
    {
        let directory = Directory::new(&[], &format!("{lines}\nassume.pacemaker = '{release}'"));
        let [text, _] = directory.run(status, "verify --no-agents new.toml");
        assert_eq!(text.contains("ignores fence-remote"), is_ignored, "{release}: {text}");
    }
}
