//! Recorded configurations all parse, and all but those that claim `none` are brought to the newest schema, to which
//! they then conform.

#[path = "../../../policy-engine/tests/suite/recorded/sample.rs"]
mod sample;

use std::path::{Path, PathBuf};

use cib_model::Document;
use cib_model::schema::{Schema, upgrade};
use cib_model::validate::validate;

/// Directories with more configurations: `CIB_MODEL_RECORDED` (separated by ':'), else those beside the project, if any.
fn directories() -> Vec<PathBuf> {
    if let Some(named) = std::env::var_os("CIB_MODEL_RECORDED") {
        return std::env::split_paths(&named).collect();
    }
    let beside = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../shared/cts");
    let names = if beside.is_dir() { &["scheduler/xml", "generated/xml"][..] } else { &[] };
    names.iter().map(|name| beside.join(name)).collect()
}

fn check(name: &str, text: &[u8]) {
    let mut document = Document::parse_bytes(text).unwrap_or_else(|e| panic!("{name}: {e}"));
    let report = upgrade(&mut document).unwrap_or_else(|e| panic!("{name}: {e}"));
    if report.to != Schema::None {
        assert_eq!(report.to, Schema::NEWEST, "{name}");
        assert_eq!(validate(&document, Schema::NEWEST), [], "{name}");
    }
}

#[test]
fn recorded_configurations_are_acceptable() {
    for (name, text) in sample::inputs(&sample::files()) {
        check(name, text.as_bytes());
    }
    for directory in directories() {
        let entries = std::fs::read_dir(&directory);
        let entries = entries.unwrap_or_else(|e| panic!("{}: {e}", directory.display()));
        let mut files: Vec<PathBuf> = entries.map(|entry| entry.unwrap().path()).collect();
        files.retain(|path| path.extension().is_some_and(|extension| extension == "xml"));
        assert!(!files.is_empty(), "{} has no XML file", directory.display());
        files.sort();
        for file in files {
            check(&file.display().to_string(), &std::fs::read(&file).unwrap());
        }
    }
}
