//! Every recorded cluster survives export: planning the file against it finds no change, and the scheduler decides
//! the same with the file's configuration.

#[path = "../../../../policy-engine/tests/suite/recorded/sample.rs"]
mod sample;

use cib_model::configuration::trial::{Instances, RunningCounts, Trial};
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
    if let Some(path) =
        Configuration::from_cib(&original)?.render(Some(&original), &|_| Ok(None))?.replaced.first()
    {
        return Err(format!("the conversion itself sets {path} twice").into());
    }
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
    let missing = |active| RunningCounts {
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
#[ignore = "slow"]
fn recorded_clusters_survive_export() {
    for (name, xml) in sample::cibs() {
        check(&xml).unwrap_or_else(|error| panic!("{name}: {error}"));
    }
}
