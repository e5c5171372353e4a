//! What a primary needs of its replicas, as agents report it in node attributes.

use crate::cluster::published::transient;
use crate::simulate::Places;
use cib_model::Document;
use std::collections::BTreeMap;

/// The attributes `RESOURCE-needs`, `RESOURCE-holds` and `RESOURCE-waiting`, by resource, suffix and node.
#[derive(Debug, Default)]
pub(crate) struct Replication(BTreeMap<String, BTreeMap<(&'static str, String), String>>);

impl Replication {
    pub fn read(cib: &Document) -> Replication {
        let mut reports = Replication::default();
        for pair in transient(cib) {
            for kind in ["-needs", "-holds", "-waiting"] {
                if let Some(id) = pair.name.strip_suffix(kind).filter(|_| !pair.value.is_empty()) {
                    let own = reports.0.entry(id.to_owned()).or_default();
                    own.insert((kind, pair.node.to_owned()), pair.value.to_owned());
                }
            }
        }
        reports
    }

    fn get(&self, id: &str, kind: &'static str, node: &str) -> Option<&str> {
        self.0.get(id)?.get(&(kind, node.to_owned())).map(String::as_str)
    }

    /// The primary, the replicas that it needs, and those that it has.
    fn count<'p>(&self, id: &str, places: &'p Places) -> Option<(&'p str, usize, usize)> {
        let primary = primary(id, places)?;
        let mut words = self.get(id, "-needs", primary)?.split(' ');
        let needed = words.next()?.parse().ok()?;
        let is_listed =
            |node: &str| words.clone().any(|name| name == "*" || name.eq_ignore_ascii_case(node));
        let ready = places.nodes_of(id).into_iter().filter(|node| {
            *node != primary && is_listed(node) && self.get(id, "-waiting", node).is_none()
        });
        Some((primary, needed, ready.count()))
    }

    /// Why the resource cannot commit after a change that has taken a replica from it.
    pub fn shortfall(&self, id: &str, before: &Places, after: &Places) -> Option<String> {
        let (primary, needed, has) = self.count(id, after)?;
        let had = self.count(id, before).map_or(needed, |(.., had)| had);
        (has < needed.min(had)).then(|| {
            format!("{id} cannot commit, because its primary on {primary} has {has} of {needed} synchronous replicas")
        })
    }

    /// Each resource with what it loses.
    pub fn losses(&self, before: &Places, after: &Places) -> Vec<(String, String)> {
        let loss = |id: &str| {
            self.shortfall(id, before, after).or_else(|| {
                let (old, new) = (primary(id, before)?, primary(id, after)?);
                let held =
                    |node| self.get(id, "-holds", node).into_iter().flat_map(|all| all.split(", "));
                let ended = held(old).find(|item| held(new).all(|own| own != *item))?;
                Some(format!("promoting {id} on {new} ends {ended}"))
            })
        };
        self.0.keys().filter_map(|id| Some((id.clone(), loss(id)?))).collect()
    }
}

fn primary<'p>(id: &str, places: &'p Places) -> Option<&'p str> {
    let mut all = places.running.get(id)?.iter();
    all.find(|place| place.is_promoted()).map(|place| place.node.as_str())
}
