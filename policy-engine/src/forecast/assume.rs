//! Writes assumed node attributes, promotion scores and tickets into the CIB's status section.

use super::{Assumptions, Error};
use crate::cluster::Cluster;
use crate::cluster::input::generate;
use crate::cluster::published::transient;
use crate::model::assumptions::Assumed;
use crate::model::nearest::{did_you_mean, nearest};
use crate::simulate::attributes::score_attributes;
use crate::simulate::{Working, read};
use cib_model::{DateTime, Document};
use std::collections::BTreeMap;

/// Refuses assumptions that would have no effect because of a wrong name.
pub(super) fn validate(
    cib: &Document,
    now: DateTime,
    assumptions: &Assumptions,
) -> Result<(), Error> {
    if !assumptions.has_status() {
        return Ok(());
    }
    let generated = generate(cib);
    let cluster = Cluster::read_configuration(cib, &generated, now).with_constraints();
    let refuse = |cause: String| Err(Error::Inapplicable(format!("invalid assumption: {cause}")));
    let all = assumptions.attributes.iter().chain(&assumptions.promotion_scores);
    for node in all.filter_map(|assumed| assumed.node.as_deref()) {
        if cluster.find_node(None, Some(node)).is_none() {
            return refuse(cluster.no_such_node(node));
        }
    }
    for Assumed { name, .. } in &assumptions.promotion_scores {
        if cluster.resource_named(name).is_none() {
            return refuse(cluster.no_such_resource(name));
        }
        if score_attributes(&cluster, name).is_empty() {
            return refuse(format!(
                "{name} has a promotion score, but not the meta attribute promotable=true"
            ));
        }
    }
    for id in &assumptions.tickets {
        if !cluster.ticket_index.contains_key(id.as_str()) {
            let hint = did_you_mean(nearest(id, cluster.tickets.iter().map(|ticket| ticket.id)));
            return refuse(format!("no constraint names the ticket {id}{hint}"));
        }
    }
    Ok(())
}

/// Sets what is assumed and not recorded. Names that this CIB does not have are skipped.
pub(super) fn apply(
    working: &mut Working,
    now: DateTime,
    assumptions: &Assumptions,
) -> Result<(), Error> {
    if !assumptions.has_status() {
        return Ok(());
    }
    let cib = working.snapshot();
    let generated = generate(&cib);
    let cluster = read(&cib, &generated, now);
    let mut assumed: Vec<Assumed> = assumptions.attributes.clone();
    for score in &assumptions.promotion_scores {
        let names = score_attributes(&cluster, &score.name);
        assumed.extend(names.into_iter().map(|name| Assumed { name, ..score.clone() }));
    }
    assumed.sort_by_key(|assumed| assumed.node.is_some());
    let transient =
        BTreeMap::from_iter(transient(&cib).map(|pair| ((pair.node, pair.name), pair.is_presumed)));
    for node in cluster.nodes.iter().filter(|node| node.online || node.is_pacemaker_remote()) {
        let is_open =
            |name: &str| match (transient.get(&(&*node.name, name)), node.attributes.get(name)) {
                (_, None) => true,
                (Some(is_presumed), _) => *is_presumed,
                // An agent's permanent score of -INFINITY holds only until it sets a transient one.
                (None, Some(permanent)) => {
                    name.starts_with("master-") && &permanent[..] == "-INFINITY"
                }
            };
        let applies = |assumed: &&Assumed| {
            assumed.node.as_ref().is_none_or(|name| name.eq_ignore_ascii_case(&node.name))
                && is_open(&assumed.name)
        };
        let values: BTreeMap<&str, &str> =
            assumed.iter().filter(applies).map(|a| (a.name.as_str(), a.value.as_str())).collect();
        for (name, value) in values {
            let state = working.node_state(&node.name, Some(&node.id))?;
            working.replace_transient(state, name, Some(value));
        }
    }
    for id in assumptions.tickets.iter().filter(|id| !cluster.ticket_index.contains_key(&***id)) {
        working.set_ticket(id, "granted", "true");
    }
    working.commit();
    Ok(())
}
