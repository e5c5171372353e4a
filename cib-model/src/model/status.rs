//! The `status` section.

use super::history::HistoryEntry;
use super::reader::Reader;
use super::sets::ValueSet;
use crate::document::Element;
use crate::elements::{self, Presence};

/// The `status` section: the recorded state of nodes and tickets.
#[derive(Clone, Debug, Default)]
pub struct Status<'d> {
    /// State of the nodes.
    pub nodes: Vec<NodeState<'d>>,
    /// State of the tickets.
    pub tickets: Vec<TicketState<'d>>,
}

/// The state of one node, with the history of its resources (`node_state`).
#[derive(Clone, Debug)]
pub struct NodeState<'d> {
    /// The source XML element.
    pub element: Element<'d>,
    /// The id of the node; for a remote node its name.
    pub id: &'d str,
    /// The name of the node.
    pub uname: Option<&'d str>,
    /// The node's membership at the cluster (corosync) layer.
    pub in_ccm: Option<Presence>,
    /// The membership of the node's controller in the process group (CPG).
    pub crmd: Option<Presence>,
    /// Progress of joining the cluster: `down`, `pending`, `member` or `banned`.
    pub join: Option<&'d str>,
    /// Expected state: `member` or `down`; other words mean neither.
    pub expected: Option<&'d str>,
    /// The component that last wrote this entry (`crm-debug-origin`).
    pub origin: Option<&'d str>,
    /// Whether the node is a Pacemaker Remote node.
    pub remote: Option<bool>,
    /// The unparsed `node_fenced` attribute: whether the remote node has been fenced since it was last connected.
    pub fenced: Option<&'d str>,
    /// The unparsed attribute that records whether the remote node is in maintenance mode.
    pub in_maintenance: Option<&'d str>,
    /// The legacy `ha` attribute of `node_state`, which is no longer used.
    pub ha: Option<&'d str>,
    /// The legacy `shutdown` attribute of `node_state`, which is no longer used.
    pub shutdown: Option<&'d str>,
    /// Attributes that last until the node leaves the cluster (`transient_attributes`).
    pub attributes: Vec<ValueSet<'d>>,
    /// Transient utilization attributes, which last until the node leaves the cluster.
    pub utilization: Vec<ValueSet<'d>>,
    /// History of the resources on the node.
    pub resources: Vec<ResourceHistory<'d>>,
}

/// An `lrm_resource`: the history of a resource on a node.
#[derive(Clone, Debug)]
pub struct ResourceHistory<'d> {
    /// The source XML element.
    pub element: Element<'d>,
    /// The id of the resource as known to the executor.
    pub id: &'d str,
    /// The resource agent's standard, such as `ocf`.
    pub class: Option<&'d str>,
    /// The resource agent's provider.
    pub provider: Option<&'d str>,
    /// The resource agent's name.
    pub agent: Option<&'d str>,
    /// The id of the container resource that this resource runs in.
    pub container: Option<&'d str>,
    /// Time at which the resource was locked to the node because the node shut down, in seconds
    /// since the epoch.
    pub shutdown_lock: Option<i64>,
    /// The operation history entries, in no particular order.
    pub entries: Vec<HistoryEntry<'d>>,
}

/// The state of one ticket (`ticket_state`).
#[derive(Clone, Debug)]
pub struct TicketState<'d> {
    /// The source XML element.
    pub element: Element<'d>,
    /// Id of the ticket.
    pub id: &'d str,
    /// Whether the ticket is granted to this site, so that dependent resources may run.
    pub granted: Option<bool>,
    /// Whether the ticket is in standby, which stops its dependent resources.
    pub standby: Option<bool>,
    /// Time of the last grant, in seconds since the epoch.
    pub last_granted: Option<i64>,
    /// Further attributes of the element.
    pub attributes: Vec<(&'d str, &'d str)>,
}

impl<'d> Status<'d> {
    pub(super) fn read(reader: &mut Reader, element: Element<'d>) -> Status<'d> {
        let xml = elements::Status(element);
        let nodes = xml.nodes().map(|state| NodeState::read(reader, *state)).collect();
        let tickets = xml
            .tickets()
            .flat_map(elements::Tickets::states)
            .map(|ticket| TicketState::read(reader, *ticket))
            .collect();
        Status { nodes, tickets }
    }
}

impl<'d> NodeState<'d> {
    fn read(reader: &mut Reader, element: Element<'d>) -> NodeState<'d> {
        let xml = elements::NodeState(element);
        let mut state = NodeState {
            element,
            id: reader.id(element),
            uname: xml.uname().text(),
            in_ccm: reader.value(xml.in_ccm()).map(|member| member.0),
            crmd: reader.value(xml.crmd()).map(|online| online.0),
            join: xml.join().text(),
            expected: xml.expected().text(),
            origin: xml.crm_debug_origin().text(),
            remote: reader.value(xml.remote_node()),
            fenced: xml.node_fenced().text(),
            in_maintenance: xml.node_in_maintenance().text(),
            ha: xml.ha().text(),
            shutdown: xml.shutdown().text(),
            attributes: Vec::new(),
            utilization: Vec::new(),
            resources: Vec::new(),
        };
        for transient in element.children_named("transient_attributes") {
            state.attributes.extend(ValueSet::read_all(reader, transient, "instance_attributes"));
            state.utilization.extend(ValueSet::read_all(reader, transient, "utilization"));
        }
        let lists = xml.executors().flat_map(elements::Lrm::lists);
        let resources = lists.flat_map(elements::LrmResources::resources);
        state.resources.extend(resources.map(|resource| ResourceHistory::read(reader, *resource)));
        state
    }
}

impl<'d> ResourceHistory<'d> {
    fn read(reader: &mut Reader, element: Element<'d>) -> ResourceHistory<'d> {
        let xml = elements::LrmResource(element);
        ResourceHistory {
            element,
            id: reader.id(element),
            class: xml.class().text(),
            provider: xml.provider().text(),
            agent: xml.r#type().text(),
            container: xml.container().text(),
            shutdown_lock: reader.value(xml.shutdown_lock()),
            entries: xml.entries().map(|entry| HistoryEntry::read(reader, *entry)).collect(),
        }
    }
}

impl<'d> TicketState<'d> {
    fn read(reader: &mut Reader, element: Element<'d>) -> TicketState<'d> {
        let xml = elements::TicketState(element);
        let own = |name: &str| matches!(name, "id" | "granted" | "standby" | "last-granted");
        TicketState {
            element,
            id: reader.id(element),
            granted: reader.value(xml.granted()),
            standby: reader.value(xml.standby()),
            last_granted: reader.value(xml.last_granted()),
            attributes: element.attributes().filter(|&(name, _)| !own(name)).collect(),
        }
    }
}
