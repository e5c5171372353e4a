//! States of tickets.

use crate::cluster::Cluster;
use crate::cluster::constraint::Ticket;
use crate::model::ids::TicketId;
use cib_model::Element;
use cib_model::elements::Tickets;

pub(super) fn unpack<'d>(cluster: &mut Cluster<'d>, section: Element<'d>) {
    for state in Tickets(section).states() {
        let Some(id) = state.xml_id().filter(|id| !id.is_empty()) else { continue };
        let ticket = ensure(cluster, id);
        let ticket = &mut cluster.tickets[ticket.index()];
        ticket.attributes.extend(state.attributes().filter(|(name, _)| *name != "id"));
        ticket.granted = state.granted().get() == Some(true);
        ticket.standby = state.standby().get() == Some(true);
        if let Some(epoch) = state.last_granted().get() {
            ticket.last_granted = epoch;
        }
    }
}

/// The ticket of that id. One that only a constraint names is not granted.
pub(super) fn ensure<'d>(cluster: &mut Cluster<'d>, id: &'d str) -> TicketId {
    if let Some(known) = cluster.ticket_index.get(id) {
        return *known;
    }
    let ticket = TicketId::from(cluster.tickets.len());
    cluster.tickets.push(Ticket {
        id,
        granted: false,
        standby: false,
        last_granted: -1,
        attributes: Vec::new(),
    });
    cluster.ticket_index.insert(id, ticket);
    ticket
}
