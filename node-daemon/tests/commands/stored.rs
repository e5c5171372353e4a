//! Today's readers on what each release has stored. `../stored/README.md` describes the recordings.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use cib_model::Document;
use cib_model::configuration::policy_version;
use cib_model::configuration::trial::{Baseline, Trial};
use cib_model::settings::Settings;
use cluster_incident::event::Event;
use cluster_subsystems::cib::{CibFiles, LoadError, Loaded};
use serde_json::Value;

pub const RELEASES: [&str; 6] = ["0.1.0", "0.2.0", "0.3.0", "0.4.0", "0.5.0", "0.6.0"];

/// An unpacked archive of one release.
pub struct Stored(tempfile::TempDir);

impl Stored {
    pub fn unpack(release: &str, name: &str) -> Stored {
        let archive =
            format!("{}/tests/stored/{release}/{name}.tar.gz", env!("CARGO_MANIFEST_DIR"));
        let directory = tempfile::tempdir().unwrap();
        let mut tar = Command::new("tar");
        assert!(tar.args(["-xzf", &archive]).current_dir(&directory).status().unwrap().success());
        Stored(directory)
    }

    pub fn path(&self, name: impl AsRef<Path>) -> PathBuf {
        self.0.path().join(name)
    }

    pub fn text(&self, name: &str) -> String {
        fs::read_to_string(self.path(name)).unwrap()
    }

    /// Standard output and standard error, once the exit status is as expected.
    #[track_caller]
    pub fn run(&self, status: i32, line: &str) -> (String, String) {
        let mut command = Command::new(env!("CARGO_BIN_EXE_node-daemon"));
        command.args(line.split(' ')).current_dir(&self.0).env_clear().stdin(Stdio::null());
        let output = command.output().unwrap();
        let [out, errors] = [output.stdout, output.stderr].map(|it| String::from_utf8(it).unwrap());
        assert_eq!(output.status.code(), Some(status), "{line}\n{out}{errors}");
        (out, errors)
    }

    fn cib(&self, name: &str) -> Document {
        Document::parse(&self.text(name)).unwrap()
    }

    fn load(&self, directory: &str) -> Document {
        match CibFiles::new(&self.path(directory)).unwrap().load() {
            Loaded::Found(cib, _) => cib,
            other => panic!("{other:?}"),
        }
    }

    /// The actions that the scheduler finds for a saved input.
    fn actions(&self, input: &str) -> Vec<String> {
        let (report, _) = self.run(0, &format!("simulate --run --xml-file {input}"));
        let (_, summary) = report.split_once("Transition Summary:").unwrap();
        let words = |line: &str| Vec::from_iter(line.split_whitespace()).join(" ");
        summary.lines().map(words).filter(|line| !line.is_empty()).collect()
    }

    /// Saves a changed copy of a compressed input as `edited.xml`.
    #[track_caller]
    fn edit_input(&self, name: &str, from: &str, to: &str) -> &'static str {
        let text =
            String::from_utf8(cluster_policy::input::read(&self.path(name)).unwrap()).unwrap();
        assert!(text.contains(from), "{from}");
        fs::write(self.path("edited.xml"), text.replace(from, to)).unwrap();
        "edited.xml"
    }
}

/// The node's files of each release from `first` on.
fn since(first: &'static str) -> impl Iterator<Item = (&'static str, Stored)> {
    RELEASES.into_iter().skip_while(move |release| *release != first).map(|release| {
        println!("release {release}");
        (release, Stored::unpack(release, "node"))
    })
}

fn configuration(cib: &Document) -> String {
    cib.root().child("configuration").unwrap().to_xml_compact()
}

/// Whether `read` has every value of `stored`. It may have gained fields.
fn covers(read: &Value, stored: &Value) -> bool {
    match (read, stored) {
        (Value::Object(_), Value::Object(fields)) => {
            fields.iter().all(|(name, field)| read.get(name).is_some_and(|it| covers(it, field)))
        }
        (Value::Array(read), Value::Array(stored)) => {
            read.len() == stored.len() && read.iter().zip(stored).all(|(a, b)| covers(a, b))
        }
        _ => read == stored,
    }
}

#[test]
fn the_cib_and_its_journal_give_the_last_configuration() {
    for (_, stored) in since("0.1.0") {
        let (loaded, held) = (stored.load("cib"), stored.cib("cib.xml"));
        assert_eq!(configuration(&loaded), configuration(&held));
        assert_eq!(loaded.root().attribute("epoch"), held.root().attribute("epoch"));
        assert_ne!(configuration(&loaded), configuration(&stored.cib("cib/cib.xml")));

        let edited = stored.text("cib/cib.xml").replace("node3", "node4");
        fs::write(stored.path("cib/cib.xml"), edited).unwrap();
        let loaded = CibFiles::new(&stored.path("cib")).unwrap().load();
        assert!(matches!(loaded, Loaded::Unusable(LoadError::Modified { .. })), "{loaded:?}");
    }
}

#[test]
fn a_cib_of_an_old_schema_is_upgraded_as_its_release_did() {
    for (_, stored) in since("0.1.0") {
        let mut cib = stored.load("old-schema");
        assert_eq!(cib.root().attribute("validate-with"), Some("pacemaker-2.10"));
        cib_model::schema::upgrade(&mut cib).unwrap();
        assert_eq!(configuration(&cib), configuration(&stored.cib("upgraded.xml")));
    }
}

#[test]
fn the_ring_number_and_the_expected_votes_are_read() {
    for ((_, stored), sequence) in since("0.1.0").zip([4176, 4404, 4182, 4955, 2665, 4338]) {
        let ring = cpg::driver::RingStore::open(&stored.path("ring"), cpg::NodeId::new(1).unwrap());
        assert_eq!(ring.unwrap().sequence(), sequence);
        assert_eq!(quorum::store::Store::open(&stored.path("ring")).load().unwrap().tracking, 3);
    }
}

#[test]
fn every_event_is_read_with_all_its_fields() {
    for (_, stored) in since("0.2.0") {
        let (streams, errors) = cluster_incident::files::read(&stored.path("events"));
        assert_eq!(errors, [""; 0]);
        let files = stored.text("events/incidents") + &stored.text("events/routine");
        let lines = files.lines().filter_map(|line| line.find('{').map(|at| &line[at..]));
        let written: Vec<Value> = lines.map(|json| serde_json::from_str(json).unwrap()).collect();
        let read: Vec<_> =
            streams.iter().flat_map(|it| cluster_incident::format::decode(it)).collect();
        assert!(read.iter().any(|entry| matches!(entry.event, Event::Fenced { .. })));
        let read = serde_json::to_value(read).unwrap();
        assert!(covers(&read, &written.into()), "{read}");
    }
}

#[test]
fn a_policy_file_describes_the_same_cluster() {
    for (_, stored) in since("0.2.0") {
        stored.run(0, "plan export.toml --against cib.xml --no-agents --detailed-exitcode");
        stored.run(0, "plan policy.toml --against before-trial.xml --no-agents");
        assert_eq!(stored.run(0, "export cib.xml").0, stored.text("export.toml"));
        assert!(stored.run(0, "verify policy.toml --no-agents").0.contains("ok: web survives"));
    }
}

#[test]
fn the_record_of_ownership_separates_the_files_settings_from_the_agents() {
    for (_, stored) in since("0.3.0") {
        let policy = stored.text("policy.toml").replace(r#", owner = "shop""#, "");
        let (policy, _) = policy.split_once("[[expect]]").unwrap();
        fs::write(stored.path("less.toml"), policy.replace(r#"rack = "b""#, "")).unwrap();
        let (plan, _) = stored.run(0, "plan less.toml --against cib.xml --no-agents");
        let part = |heading| {
            let lines = plan.lines().skip_while(move |line| *line != heading).skip(1);
            Vec::from_iter(lines.take_while(|line| !line.is_empty()).map(str::trim))
        };
        let removed = [r#"- options.owner = "shop""#, r#"- node.node2.attributes.rack = "b""#];
        assert_eq!(part("Configuration:"), removed, "{plan}");
        let kept = ["web-leader", "note of node1", "constraint web-avoids-node3"];
        assert_eq!(part("Run-time state that stays:"), kept, "{plan}");
    }
}

#[test]
fn saved_agents_check_a_policy() {
    for (_, stored) in since("0.3.0") {
        let (report, _) = stored.run(0, "verify policy.toml");
        assert!(!report.contains("unknown-agent"), "{report}");
        for (from, to, finding) in [
            ("port = 80", "prot = 80", "prot"),
            ("port = 80", "", "port"),
            ("port = 80", r#"port = "http""#, "whole number"),
            ("pcmk_host_list", r#"plugg = "1", pcmk_host_list"#, "plugg"),
        ] {
            let policy = stored.text("policy.toml").replace(r#", owner = "shop""#, "");
            fs::write(stored.path("wrong.toml"), policy.replace(from, to)).unwrap();
            let (report, _) = stored.run(1, "verify wrong.toml --strict");
            assert!(report.contains(finding), "{report}");
        }
    }
}

/// Release 0.2.0 has `monitor-watch` in the digest. In `mixed.bz2`, release 0.3.0 has `failure-threshold` in it.
#[test]
fn the_digests_of_monitors_match_in_saved_inputs() {
    let inputs = since("0.1.0").map(|(_, stored)| (stored, "pe-input.bz2"));
    for (stored, name) in inputs.chain([(Stored::unpack("0.4.0", "node"), "mixed.bz2")]) {
        assert_eq!(stored.actions(name), [""; 0]);
        let (report, _) = stored.run(0, &format!("simulate --simulate --xml-file {name}"));
        assert!(!report.contains("monitor=10000"), "{report}");
        let edited = stored.edit_input(name, r#"op-digest=""#, r#"op-digest="0"#);
        assert_ne!(stored.actions(edited), [""; 0]);
    }
}

#[test]
fn a_hold_without_a_lead_prevents_the_failback() {
    let stored = Stored::unpack("0.4.0", "node");
    assert_eq!(stored.actions("hold.bz2"), [""; 0]);
    let edited = stored.edit_input("hold.bz2", "<understudy_no_failback ", "<ignored ");
    assert_eq!(stored.actions(edited)[0], "* Move web ( node2 -> node1 )");
}

#[test]
fn a_pending_trial_can_be_reverted() {
    for (release, stored) in since("0.2.0") {
        let cib = stored.cib("trial.xml");
        let trial = Trial::read(&cib).unwrap();
        assert!(stored.text("trial.xml").contains(&format!(r#"value="{}""#, trial.deadline)));
        let required = trial.required.resources.iter();
        let required = Vec::from_iter(required.map(|it| (&*it.resource, it.active, it.promoted)));
        assert_eq!(
            (trial.required.online_nodes, required),
            (3, vec![("power", 1, 0), ("web", 1, 0)])
        );
        let reverted = trial.revert(&cib).unwrap();
        fs::write(stored.path("reverted.xml"), reverted.to_xml()).unwrap();
        let [reverted, before, changed] = ["reverted", "before-trial", "trial"]
            .map(|name| stored.run(0, &format!("export {name}.xml")).0);
        assert_eq!(reverted, before);
        assert_ne!(changed, before);

        let Some(baseline) = Baseline::read(&cib) else {
            assert_eq!(release, "0.2.0");
            continue;
        };
        assert_eq!([&baseline.touched, &baseline.exempt].map(Vec::from_iter), [["web"], ["power"]]);
        assert!(baseline.failures.is_empty() && baseline.attributes.is_empty());
        // The recorded status has no times of joining, because `cibadmin` printed it as Pacemaker 2.1 does.
        let members =
            cib.get_by_id("understudy-trial-members").unwrap().attribute("value").unwrap();
        let has_lost_node = |count| {
            let states =
                members.split(' ').take(count).map(|member| member.replace('@', "' in_ccm='"));
            let states =
                String::from_iter(states.map(|state| format!("<node_state id='{state}'/>")));
            baseline.has_lost_node(
                &Document::parse(&format!("<cib><status>{states}</status></cib>")).unwrap(),
            )
        };
        assert_eq!([3, 2].map(has_lost_node), [false, true]);
    }
}

#[test]
fn a_stopped_roll_is_read_with_all_its_fields() {
    for (_, stored) in since("0.2.0") {
        let cib = stored.cib("roll.xml");
        let options = Settings::unconditional(&cib).options();
        let json = options.get("understudy-roll").unwrap();
        let record: cluster_cli::RollRecord = serde_json::from_str(json).unwrap();
        assert_eq!(Some(&*record.summary()), options.get("understudy-roll-summary"));
        let read = serde_json::to_value(record).unwrap();
        assert!(covers(&read, &serde_json::from_str(json).unwrap()), "{read}");
    }
}

#[test]
fn the_version_of_a_policy_still_describes_its_configuration() {
    let stored = include_str!("../stored/0.6.0/files/policy-version.xml");
    let read = |text: &str| policy_version::read(&Document::parse(text).unwrap());
    assert_eq!(read(stored), Some((3, true)));
    assert_eq!(read(&stored.replace("Writer", "Reader")), Some((3, false)));
}
