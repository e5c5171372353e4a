//! Production layouts after vendors' public guides, each with a broken twin, judged from the CIB alone.

#![cfg(unix)]

use std::path::Path;

use serde_json::Value;

use crate::inputs::Folder;

fn read(name: &str) -> String {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/suite/layouts");
    std::fs::read_to_string(folder.join(name).with_extension("toml")).unwrap()
}

fn twins() -> toml::Table {
    read("twins").parse().unwrap()
}

/// A folder with the policy's running cluster as `cib.xml`, and the same without its status as `bare.xml`.
fn cluster(policy: &str) -> Folder {
    let folder = Folder::with(&[("policy.toml", policy)]);
    folder.run(
        0,
        "u simulate policy.toml -QS -O cib.xml; sed '/<status>/,/<.status>/d' cib.xml >bare.xml",
    );
    folder
}

fn json(folder: &Folder, line: &str) -> Value {
    serde_json::from_str(&folder.run(0, line).0).unwrap()
}

#[test]
fn a_sound_layout_gets_a_plain_or_conditional_answer() {
    for name in twins().keys() {
        let folder = cluster(&read(name));
        for file in ["cib.xml", "bare.xml"] {
            let survey = json(&folder, &format!("u survey --single --json {file}"));
            for outcome in survey["outcomes"].as_array().unwrap() {
                let harm = ["lost", "unpromoted", "uncertain", "skipped"]
                    .map(|list| outcome[list].as_array().unwrap().len());
                assert!(
                    harm == [0; 4] && outcome["ending"] == "Stable",
                    "{name}/{file}: {outcome}"
                );
            }
            let [uncertain, conditional] =
                ["not_checked", "conditions"].map(|map| survey[map].as_object().unwrap().len());
            assert_eq!(uncertain, conditional, "{name}/{file}: {}", survey["not_checked"]);
        }
        // The guides with management boards really cannot recover from a power loss.
        folder.run(0, "u verify --strict --no-agents --suppress power-loss:fencing cib.xml");
    }
}

#[test]
fn the_fault_of_each_twin_is_named() {
    for (name, twin) in twins() {
        let [sound, broken, named] =
            ["replace", "with", "named"].map(|key| twin[key].as_str().unwrap());
        let survey =
            json(&cluster(&read(&name).replace(sound, broken)), "u survey --single --json cib.xml");
        let diagnosis = format!("{}{}", survey["reasons"], survey["unfenced"]);
        assert!(diagnosis.contains(named), "{name}: {diagnosis}");
    }
}

#[test]
fn an_export_verifies_like_its_cluster() {
    for name in twins().keys() {
        let folder = cluster(&read(name));
        folder.run(0, r"{ u export cib.xml; sed -n '/^\[\[expect/,$p' policy.toml; } >export.toml");
        let [original, exported] = ["policy", "export"].map(|file| {
            let all = json(&folder, &format!("u verify --no-agents --json {file}.toml"));
            let results = all["expectations"].as_array().unwrap().iter();
            Vec::from_iter(
                results.map(|result| (result["status"].clone(), result["conditions"].clone())),
            )
        });
        assert_eq!(exported, original, "{name}");
    }
}

#[test]
fn a_conditional_answer_fails_strict_until_its_fact_is_supplied() {
    let folder = cluster(&read("nfs-lvm-scsi"));
    let (text, _) = folder.run(1, "u verify --no-agents --strict policy.toml");
    assert!(
        text.contains("conditional: nfs survives any 1 node failure, if two_node is set")
            && text.contains("--corosync-conf"),
        "{text}"
    );
    assert_eq!(
        json(&folder, "u verify --no-agents --json policy.toml")["expectations"][0]["status"],
        "unchecked"
    );
    folder.run(0, r"printf 'quorum {\nexpected_votes: 2\ntwo_node: 1\n}\n' >votes; u verify --no-agents --strict --corosync-conf votes policy.toml");
    assert!(folder.run(0, "u export --corosync-conf votes cib.xml").0.contains("two-node = true"));
}
