//! The record of the version of a program's policy that was last in effect.

use super::{records, versions};
use crate::digest::md5_hex;
use crate::{Document, Element};

pub(super) const ID: &str = "understudy-policy-version";

/// The recorded version, and whether the configuration is still as it was then.
pub fn read(cib: &Document) -> Option<(u32, bool)> {
    let set = records::find_in(cib.root().child("configuration")?, ID)?;
    Some((
        records::value(set, "version")?.parse().ok()?,
        records::value(set, "digest") == Some(&digest(cib)),
    ))
}

/// The set of cluster options that records this configuration as `version`.
pub fn record(cib: &Document, version: u32) -> Document {
    records::new(ID, [("version", version.to_string()), ("digest", digest(cib))])
}

/// Without run-time state, and without what the cluster adds when a node first joins or leads.
fn digest(cib: &Document) -> String {
    let mut cib = versions::settings(cib);
    let is_added = |it: &Element<'_>| match it.name() {
        "node" => it.children().next().is_none(),
        _ => it.attribute("name") == Some("cluster-name"),
    };
    Vec::from_iter(cib.elements().filter(is_added).map(Element::id))
        .into_iter()
        .for_each(|it| cib.remove(it));
    md5_hex(versions::text(&cib))
}
