//! The statements that define resources.

use cib_model::ElementId;

use super::{Cib, META, PARAMETERS, Result, Words, fill, id_spec, is_among, sets};
use crate::input::commands::edits::agent;

const OPERATION_ATTRIBUTES: &str = "id interval timeout role enabled on-fail start-delay interval-origin record-pending requires description";

pub fn primitive(cib: &mut Cib, tag: &str, words: &mut Words<'_>) -> Result {
    let resource = cib.define("resources", tag, words.name("an id")?)?;
    let name = words.name_but("params meta op").ok_or_else(|| words.expected("an agent"))?;
    cib.set(
        resource,
        &name
            .strip_prefix('@')
            .map_or_else(|| agent(name), |template| vec![("template", template)]),
    )?;
    cib.set(resource, &words.pairs_named("description"))?;
    if words.peek().is_some_and(|it| it.contains(['=', '@'])) {
        let set = cib.add(resource, PARAMETERS, id_spec(words).as_slice())?;
        fill(cib, set, words)?;
    }
    loop {
        sets(cib, resource, "params meta utilization", words)?;
        match words.keyword("operations op") {
            Some("op") => operation(cib, resource, words)?,
            Some(_) => {
                let operations = cib.child(resource, "operations");
                cib.set(operations, id_spec(words).as_slice())?;
            }
            None => return Ok(()),
        }
    }
}

fn operation(cib: &mut Cib, resource: ElementId, words: &mut Words<'_>) -> Result {
    let operations = cib.child(resource, "operations");
    let operation =
        cib.add(operations, "op", &[("name", words.name("an operation")?), ("interval", "0")])?;
    for (name, value) in words.pairs() {
        match is_among(name.trim_start_matches('$'), OPERATION_ATTRIBUTES) {
            true => cib.set(operation, &[(name.trim_start_matches('$'), value)])?,
            false => cib.update(operation, PARAMETERS, &[(name, value)])?,
        }
    }
    sets(cib, operation, "op_params op_meta", words)
}

/// `monitor RESOURCE[:ROLE] INTERVAL[:TIMEOUT]`
pub fn monitor(cib: &mut Cib, words: &mut Words<'_>) -> Result {
    let (mut target, times) =
        (words.name("a resource")?.splitn(2, ':'), words.name("an interval")?.splitn(2, ':'));
    let resource = cib.resource(target.next().unwrap_or_default())?;
    let attributes =
        [("name", "monitor")].into_iter().chain(["interval", "timeout"].into_iter().zip(times));
    let operations = cib.child(resource, "operations");
    cib.add(operations, "op", &Vec::from_iter(attributes.chain(target.map(|role| ("role", role)))))
        .map(drop)
}

pub fn collective(cib: &mut Cib, keyword: &str, words: &mut Words<'_>) -> Result {
    let whole = cib.define(
        "resources",
        if keyword == "group" { keyword } else { "clone" },
        words.name("an id")?,
    )?;
    cib.orders_by_members = true;
    while let Some(id) = words.name_but("meta params utilization") {
        let member = cib.member(id)?;
        cib.adopt(whole, member, usize::MAX)?;
        if !cib.replaces {
            cib.redirect_constraints(id, whole, true)?;
        }
    }
    cib.set(whole, &words.pairs_named("description"))?;
    sets(cib, whole, "params meta utilization", words)?;
    cib.update(
        whole,
        META,
        is_among(keyword, "ms master").then_some(("promotable", "true")).as_slice(),
    )
}

pub fn bundle(cib: &mut Cib, words: &mut Words<'_>) -> Result {
    let bundle = cib.define("resources", "bundle", words.name("an id")?)?;
    cib.set(bundle, &words.pairs_named("description"))?;
    loop {
        sets(cib, bundle, "params meta", words)?;
        let (parent, tag) = match words
            .keyword("docker podman rkt network storage port-mapping storage-mapping primitive")
        {
            Some("primitive") => {
                let member = cib.member(words.name("a primitive")?)?;
                cib.orders_by_members = true;
                cib.adopt(bundle, member, usize::MAX)?;
                continue;
            }
            Some(tag @ "port-mapping") => (cib.child(bundle, "network"), tag),
            Some(tag @ "storage-mapping") => (cib.child(bundle, "storage"), tag),
            Some(tag) => (bundle, tag),
            None => return Ok(()),
        };
        cib.add(parent, tag, &words.pairs())?;
    }
}
