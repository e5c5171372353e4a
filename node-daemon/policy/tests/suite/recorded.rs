//! Every recorded cluster survives export: planning the file against it finds no change, and the scheduler decides
//! the same with the file's configuration.

#[path = "../../../../policy-engine/tests/suite/recorded/sample.rs"]
mod sample;

use std::path::{Path, PathBuf};

use cib_model::configuration::trial::{Census, Instances, Trial};
use cib_model::configuration::{Configuration, ExportOptions};
use cib_model::patch::{AttributeOrder, Patch};
use cib_model::{DateTime, Document, schema};
use cluster_policy::{Context, Policy, plan};
use policy_engine::simulate::Request;

fn summary(cib: &Document, now: DateTime) -> policy_engine::report::summary::Summary {
    let mut cib = cib.clone();
    schema::upgrade(&mut cib).unwrap();
    policy_engine::plan(&cib, now, &policy_engine::Options::default()).summary
}

fn configuration(cib: &Document) -> Document {
    Document::from_subtree(cib.root().child("configuration").unwrap())
}

fn check(xml: &[u8]) -> Result<(), Box<dyn std::error::Error>> {
    let original = Document::parse_bytes(xml)?;
    let now = Request { now: Some(DateTime::from_epoch(1_790_000_000, 0)), ..Request::default() }
        .evaluation_time(&original);
    let mut options = ExportOptions::default();
    let mut export = |hide_secrets| {
        options.hide_secrets = hide_secrets;
        Configuration::export(&original, options).map(|export| export.configuration.to_toml())
    };
    let plan = plan(&Policy::parse(export(true)?.as_bytes())?, &original, &Context::at(now))?;
    if let Some(difference) = plan.differences.first() {
        return Err(difference.to_string().into());
    }
    // The rendered CIB differs from the original in form, which makes for many kinds of patches.
    let missing = |active| Census {
        online_nodes: 0,
        resources: vec![Instances { resource: String::new(), active, promoted: 0 }],
    };
    let (reverted, _) =
        Trial::new(&original, plan.cib(), 0, missing(1)).decide(plan.cib(), &missing(0));
    if Patch::between(&configuration(&reverted), &configuration(&original), AttributeOrder::Ignored)
        .is_some()
    {
        return Err("a revert does not restore the configuration".into());
    }
    // The file alone, so that nothing can be carried over from the original but its status.
    let mut alone = Policy::parse(export(false)?.as_bytes())?.to_cib()?;
    let root = alone.root_id();
    alone.remove(alone.root().child("status").unwrap().id());
    original.root().child("status").map(|status| alone.copy_subtree(root, status));
    for (name, value) in original.root().attributes().filter(|(name, _)| *name != "validate-with") {
        alone.set_attribute(root, name, value);
    }
    let expected = summary(&original, now);
    for (name, cib) in [("applied", plan.cib()), ("alone", &alone)] {
        if summary(cib, now) != expected {
            return Err(format!("the transition summary differs ({name})").into());
        }
    }
    Ok(())
}

#[test]
fn the_sample_survives_export() {
    for (name, xml) in sample::inputs(&sample::files()) {
        check(xml.as_bytes()).unwrap_or_else(|error| panic!("{name}: {error}"));
    }
}

#[test]
#[ignore = "a minute; checks the recorded clusters beside the project, if there are any"]
fn all_recorded_clusters_survive_export() {
    let beside = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../shared/cts");
    let directories: Vec<PathBuf> = match std::env::var_os("CIB_MODEL_RECORDED") {
        Some(named) => std::env::split_paths(&named).collect(),
        None if beside.is_dir() => vec![beside.join("scheduler/xml"), beside.join("generated/xml")],
        None => Vec::new(),
    };
    let entries = directories.iter().flat_map(|directory| std::fs::read_dir(directory).unwrap());
    let files: Vec<PathBuf> = entries.map(|entry| entry.unwrap().path()).collect();
    let failure = |file: &PathBuf| {
        Some(format!("{}: {}", file.display(), check(&std::fs::read(file).unwrap()).err()?))
    };
    let failures: Vec<String> = files.iter().filter_map(failure).collect();
    println!("{} of {} clusters", files.len() - failures.len(), files.len());
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}
