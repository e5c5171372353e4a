//! Ticket constraints. If the ticket is not granted, the resources are banned or their nodes fenced
//! as soon as the constraint is read.

use super::references::Reference;
use super::{ignored, role_filter};
use crate::cluster::Cluster;
use crate::cluster::input::tickets;
use crate::cluster::resource::TicketDependency;
use crate::cluster::situation::Situation;
use crate::model::ids::{ResourceId, TicketId};
use crate::model::notes::Level;
use crate::model::role::Role;
use crate::model::score_trace::Cause;
use cib_model::Score;
use cib_model::elements::{self, LossPolicy, RscTicket};

/// Reads one `rsc_ticket`.
pub(super) fn unpack<'d>(cluster: &mut Cluster<'d>, constraint: RscTicket<'d>) {
    let id = constraint.xml_id().unwrap_or_default();
    let Some(name) = constraint.ticket().text().filter(|t| !t.is_empty()) else {
        return ignored(cluster, id, "it names no ticket");
    };
    let ticket = tickets::ensure(cluster, name);
    if elements::ResourceSet::of(*constraint).next().is_some() {
        for set in cluster.resource_sets(*constraint) {
            let role = set.role;
            if !all_depend(cluster, constraint, ticket, role, &set.members) {
                return;
            }
        }
        return;
    }
    let rsc = constraint.rsc().text().unwrap_or_default();
    match cluster.reference(rsc) {
        Some(Reference::Resource(resource)) => {
            depend(cluster, constraint, ticket, constraint.rsc_role().text(), resource);
        }
        Some(Reference::Members(members)) => {
            all_depend(cluster, constraint, ticket, constraint.rsc_role().text(), &members);
        }
        None => ignored(cluster, id, &format!("'{rsc}' is not a valid resource or tag")),
    }
}

/// Makes all members of a set depend on the ticket. Returns false if one does not exist, which ends
/// the constraint.
fn all_depend<'d>(
    cluster: &mut Cluster<'d>,
    constraint: RscTicket<'d>,
    ticket: TicketId,
    role: Option<&str>,
    members: &[std::borrow::Cow<'d, str>],
) -> bool {
    for member in members {
        match cluster.constrained_resource(member) {
            Some(resource) => depend(cluster, constraint, ticket, role, resource),
            None => {
                let id = constraint.xml_id().unwrap_or_default();
                ignored(cluster, id, &format!("'{member}' is not a valid resource or tag"));
                return false;
            }
        }
    }
    true
}

fn loss_policy(cluster: &mut Cluster<'_>, constraint: RscTicket<'_>, role: Role) -> LossPolicy {
    match constraint.loss_policy().get() {
        Some(LossPolicy::Fence) if !cluster.options.fencing_enabled => {
            let id = constraint.xml_id().unwrap_or_default();
            let text = format!(
                "Resetting 'loss-policy' of '{id}' to 'stop' because fencing is not configured"
            );
            cluster.message(Level::Error, text);
            LossPolicy::Stop
        }
        Some(policy) => policy,
        None if role == Role::Promoted => LossPolicy::Demote,
        None => LossPolicy::Stop,
    }
}

fn depend<'d>(
    cluster: &mut Cluster<'d>,
    constraint: RscTicket<'d>,
    ticket: TicketId,
    role: Option<&str>,
    resource: ResourceId,
) {
    let Some(role) = role_filter(role) else {
        let id = constraint.xml_id().unwrap_or_default();
        return ignored(cluster, id, "its role is invalid");
    };
    let policy = loss_policy(cluster, constraint, role);
    let dependency = TicketDependency { constraint: constraint.xml_id(), ticket, role };
    cluster.resource_mut(resource).tickets.insert(0, dependency);
    let state = &cluster.tickets[ticket.index()];
    let (granted, standby) = (state.granted, state.standby);
    if granted && !standby {
        return;
    }
    for leaf in cluster.leaves(resource) {
        if granted || cluster.resource(leaf).active_on.is_empty() {
            if role != Role::Promoted || policy == LossPolicy::Stop {
                ban(cluster, leaf);
            }
        } else {
            lose(cluster, leaf, role, policy);
        }
    }
}

fn ban(cluster: &mut Cluster<'_>, leaf: ResourceId) {
    cluster.add_score_everywhere(leaf, Score::MINUS_INFINITY, Cause::Ticket);
}

/// Applies the loss policy to an active resource.
fn lose(cluster: &mut Cluster<'_>, leaf: ResourceId, role: Role, policy: LossPolicy) {
    let concerned = role == Role::Unknown || role == cluster.resource(leaf).current_role;
    match policy {
        LossPolicy::Stop => ban(cluster, leaf),
        LossPolicy::Demote if role != Role::Promoted => ban(cluster, leaf),
        LossPolicy::Fence if concerned => {
            ban(cluster, leaf);
            for node in cluster.resource(leaf).active_on.clone() {
                cluster.mark_for_fencing(node, "deadman ticket was lost", false);
            }
        }
        LossPolicy::Freeze if concerned => {
            cluster.resource_mut(leaf).flags.block();
        }
        LossPolicy::Demote | LossPolicy::Fence | LossPolicy::Freeze => {}
    }
}

#[cfg(test)]
mod tests {
    use crate::cluster::input::fixture::{self, cib};

    #[test]
    fn a_missing_ticket_keeps_inactive_resources_down() {
        let resources = "<primitive id='p' class='ocf' provider='p' type='t'/>";
        let nodes = "<node id='1' uname='n'/>";
        let state = |granted: &str, standby: &str| {
            format!(
                "<tickets><ticket_state id='T' granted='{granted}' standby='{standby}'/></tickets>"
            )
        };
        let cases = [
            (String::new(), "", "-INFINITY"),
            (String::new(), "rsc-role='Promoted'", "0"),
            (String::new(), "rsc-role='Promoted' loss-policy='stop'", "-INFINITY"),
            (String::new(), "rsc-role='junk'", "0"),
            (state("true", "false"), "", "0"),
            (state("true", "true"), "", "-INFINITY"),
        ];
        for (status, more, expected) in cases {
            let constraint = format!("<rsc_ticket id='t' rsc='p' ticket='T' {more}/>");
            fixture::with(&cib("", "", nodes, resources, &constraint, &status), |c| {
                crate::cluster::input::constraints(c);
                let p = c.resource(c.find_resource("p").unwrap());
                let score = p.table.get(c.node_order[0]).unwrap().score;
                assert_eq!(score.to_string(), expected, "{status} {more}");
            });
        }
    }
}
