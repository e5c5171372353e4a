//! Prints what the cluster would do now: `cargo run -p policy-engine --example plan -- node-daemon/examples/shop.xml`.
#![expect(clippy::disallowed_methods, reason = "the caller reads files and the clock")]

use cib_model::{DateTime, Document, schema};
use policy_engine::{Options, plan};

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let path = std::env::args().nth(1).ok_or("usage: plan CIB_FILE")?;
    let now = DateTime::from_epoch(std::time::UNIX_EPOCH.elapsed()?.as_secs().try_into()?, 0);
    let mut cib = Document::parse(&std::fs::read_to_string(path)?)?;
    schema::upgrade(&mut cib)?;
    let plan = plan(&cib, now, &Options::default());
    println!("{} resources change", plan.summary.resources.len());
    for change in &plan.summary.resources {
        println!("{} {}", change.verb, change.resource);
    }
    Ok(())
}
