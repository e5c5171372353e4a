//! Lints a CIB and checks that each resource survives any one node failure: `expect CIB_FILE`.

#![expect(clippy::disallowed_methods, reason = "the caller of the library reads files and clocks")]

use cib_model::{DateTime, Document, Element, schema};
use policy_engine::expect::{Expectation, Failures, check};
use policy_engine::forecast::{Assumptions, settle};
use policy_engine::lint::{NoAgents, lint};

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let path = std::env::args().nth(1).ok_or("usage: expect CIB_FILE")?;
    let mut cib = Document::parse(&std::fs::read_to_string(path)?)?;
    schema::upgrade(&mut cib)?;
    let now = DateTime::from_epoch(std::time::UNIX_EPOCH.elapsed()?.as_secs().try_into()?, 0);
    let assumptions = Assumptions::default();
    for finding in lint(&cib, now, &assumptions, &NoAgents) {
        println!("{finding}");
    }
    let section = cib.root().child("configuration").and_then(|c| c.child("resources"));
    let resources = section.into_iter().flat_map(Element::children);
    let ids = resources.filter(|element| element.name() != "template").filter_map(Element::xml_id);
    let wanted: Vec<_> = ids.map(|id| Expectation::survives(id, Failures::Nodes(1))).collect();
    for result in check(&settle(&cib, now, &assumptions)?, &wanted, &|_, _| {}) {
        println!("{result}");
    }
    Ok(())
}
