//! The `constraints` section.

use super::reader::Reader;
use super::rules::Rule;
use crate::document::Element;
use crate::elements::{
    self, Action, Attribute, Discovery, LossPolicy, OrderKind, Role, SetOrdering,
};
use crate::scalar::Score;

/// One constraint of the `constraints` section.
#[derive(Clone, Debug, PartialEq)]
pub enum Constraint<'d> {
    /// Nodes on which a resource may or may not run.
    Location(Location<'d>),
    /// Resources that run on the same node, or on different ones.
    Colocation(Colocation<'d>),
    /// The order of two actions.
    Order(Order<'d>),
    /// Resources that depend on a ticket.
    Ticket(Ticket<'d>),
}

/// A location constraint (`rsc_location`), which gives resources a score on some nodes.
#[derive(Clone, Debug, PartialEq)]
pub struct Location<'d> {
    /// The source XML element.
    pub element: Element<'d>,
    /// `id`, unique in the configuration.
    pub id: &'d str,
    /// The resources that the constraint applies to.
    pub subject: ConstraintSubject<'d>,
    /// The role that the constraint is limited to; `None` for all roles.
    pub role: Option<Role>,
    /// The node and score, or the rules that select nodes.
    pub placement: Placement<'d>,
    /// Whether the resource is probed on these nodes.
    pub discovery: Option<Discovery>,
    /// Legacy `lifetime` rules, which limit when the constraint applies.
    pub lifetime: Vec<Rule<'d>>,
}

/// The resources to which a constraint applies.
#[derive(Clone, Debug, PartialEq)]
pub enum ConstraintSubject<'d> {
    /// The resource, tag or template with this id.
    Resource(&'d str),
    /// Resources whose id matches this regular expression.
    Pattern(&'d str),
    /// The members of these sets.
    Sets(Vec<ResourceSet<'d>>),
}

/// Scores that a location constraint gives to nodes.
#[derive(Clone, Debug, PartialEq)]
pub enum Placement<'d> {
    /// A score for one node.
    Node {
        /// Name of the node.
        node: &'d str,
        /// The score. INFINITY means that the resource runs on this node if it can; −INFINITY bans it.
        score: Score,
    },
    /// Rules that select nodes and give the score. Only the first rule is used.
    Rules(Vec<Rule<'d>>),
}

/// A colocation constraint (`rsc_colocation`), which keeps resources together or apart.
#[derive(Clone, Debug, PartialEq)]
pub struct Colocation<'d> {
    /// The source XML element.
    pub element: Element<'d>,
    /// `id`, unique in the configuration.
    pub id: &'d str,
    /// Positive: on the same node; negative: on different nodes. ±INFINITY is mandatory.
    pub score: Option<Score>,
    /// The unparsed `influence` attribute: whether the dependent resource affects the primary's placement.
    pub influence: Option<&'d str>,
    /// If set, nodes with the same value of this node attribute count as the same location for the colocation.
    pub node_attribute: Option<&'d str>,
    /// The dependent resource and the one it depends on.
    pub pair: Pair<'d, Role>,
    /// Legacy `lifetime` rules, which limit when the constraint applies.
    pub lifetime: Vec<Rule<'d>>,
}

/// The two sides of a colocation or ordering.
#[derive(Clone, Debug, PartialEq)]
pub enum Pair<'d, Detail> {
    /// Two resources, each with an optional role or action.
    Resources {
        /// The dependent resource (`rsc`) of a colocation, or the `first` resource of an ordering.
        first: (&'d str, Option<Detail>),
        /// The primary resource (`with-rsc`) of a colocation, or the `then` resource of an ordering.
        second: (&'d str, Option<Detail>),
    },
    /// Resource sets, used instead of two single resources.
    Sets(Vec<ResourceSet<'d>>),
}

/// The order in which the actions of resources are carried out (`rsc_order`).
#[derive(Clone, Debug, PartialEq)]
pub struct Order<'d> {
    /// The source XML element.
    pub element: Element<'d>,
    /// `id`, unique in the configuration.
    pub id: &'d str,
    /// Whether the ordering is mandatory, as given by `kind` or `score`.
    pub strength: OrderStrength,
    /// Whether the reverse ordering applies to the opposite actions, such as stop for start.
    pub symmetrical: Option<bool>,
    /// Whether the later resource waits for all instances of the first one.
    pub require_all: Option<bool>,
    /// The earlier and the later action.
    pub pair: Pair<'d, Action>,
    /// Legacy `lifetime` rules, which limit when the constraint applies.
    pub lifetime: Vec<Rule<'d>>,
}

/// Whether an ordering is mandatory.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum OrderStrength {
    /// Neither `kind` nor `score` is given.
    Default,
    /// The `kind` attribute, which takes precedence over `score`.
    Kind(OrderKind),
    /// The legacy `score` attribute. A positive score means mandatory.
    Score(Score),
}

/// Resources that may run only while a ticket is granted to this site (`rsc_ticket`).
#[derive(Clone, Debug, PartialEq)]
pub struct Ticket<'d> {
    /// The source XML element.
    pub element: Element<'d>,
    /// `id`, unique in the configuration.
    pub id: &'d str,
    /// Id of the ticket.
    pub ticket: &'d str,
    /// What happens to the resources if the ticket is lost.
    pub loss_policy: Option<LossPolicy>,
    /// The resources that depend on the ticket.
    pub subject: ConstraintSubject<'d>,
    /// The role that depends on the ticket; `None` for all roles.
    pub role: Option<Role>,
}

/// Several resources that one constraint treats alike (`resource_set`).
#[derive(Clone, Debug, PartialEq)]
pub enum ResourceSet<'d> {
    /// A reference to another set.
    Reference {
        /// The source XML element.
        element: Element<'d>,
        /// The id of the referenced set.
        id_ref: &'d str,
    },
    /// A set that is defined in place.
    Definition(ResourceSetBody<'d>),
}

/// The members and options of a resource set that is defined in place.
#[derive(Clone, Debug, PartialEq)]
pub struct ResourceSetBody<'d> {
    /// The source XML element.
    pub element: Element<'d>,
    /// `id`, unique in the configuration.
    pub id: &'d str,
    /// Whether each member depends on the one before it.
    pub sequential: Option<bool>,
    /// Whether the next resource set waits for all members of this set, rather than any one.
    pub require_all: Option<bool>,
    /// The direction in which the members of a colocation set depend on each other.
    pub ordering: Option<SetOrdering>,
    /// The members' action that an ordering constraint applies to.
    pub action: Option<Action>,
    /// The members' role that the constraint applies to.
    pub role: Option<Role>,
    /// Whether the ordering between the set's members is mandatory.
    pub strength: OrderStrength,
    /// The ids of the resources in the set.
    pub members: Vec<&'d str>,
}

impl<'d> Constraint<'d> {
    pub(super) fn read(reader: &mut Reader, element: Element<'d>) -> Option<Constraint<'d>> {
        match elements::Constraint::of(element) {
            Some(elements::Constraint::Location(xml)) => {
                Location::read(reader, xml).map(Constraint::Location)
            }
            Some(elements::Constraint::Colocation(xml)) => {
                Colocation::read(reader, xml).map(Constraint::Colocation)
            }
            Some(elements::Constraint::Order(xml)) => {
                Order::read(reader, xml).map(Constraint::Order)
            }
            Some(elements::Constraint::Ticket(xml)) => {
                Ticket::read(reader, xml).map(Constraint::Ticket)
            }
            _ => {
                reader.unknown(element, "rsc_location, rsc_colocation, rsc_order and rsc_ticket");
                None
            }
        }
    }

    /// `id` of the constraint, of whatever kind it is.
    pub fn id(&self) -> &'d str {
        match self {
            Constraint::Location(location) => location.id,
            Constraint::Colocation(colocation) => colocation.id,
            Constraint::Order(order) => order.id,
            Constraint::Ticket(ticket) => ticket.id,
        }
    }
}

fn lifetime<'d>(reader: &mut Reader, element: Element<'d>) -> Vec<Rule<'d>> {
    element.child("lifetime").map(|child| Rule::read_all(reader, child)).unwrap_or_default()
}

impl<'d> Location<'d> {
    fn read(reader: &mut Reader, xml: elements::RscLocation<'d>) -> Option<Location<'d>> {
        let element = *xml;
        let id = reader.id(element);
        let sets = ResourceSet::read_all(reader, element);
        let subject = match (xml.rsc().text(), xml.rsc_pattern().text()) {
            (Some(resource), None) if sets.is_empty() => ConstraintSubject::Resource(resource),
            (None, Some(pattern)) if sets.is_empty() => ConstraintSubject::Pattern(pattern),
            (None, None) if !sets.is_empty() => ConstraintSubject::Sets(sets),
            _ => {
                reader.form(element, "exactly one of rsc, rsc-pattern and resource sets");
                return None;
            }
        };
        let rules = Rule::read_all(reader, element);
        let placement = match xml.node().text() {
            Some(node) if rules.is_empty() => {
                reader.required(xml.score());
                Placement::Node { node, score: reader.value(xml.score())? }
            }
            None if !rules.is_empty() => Placement::Rules(rules),
            _ => {
                reader.form(element, "either node and score or a rule");
                return None;
            }
        };
        Some(Location {
            element,
            id,
            subject,
            role: reader.value(xml.role()),
            placement,
            discovery: reader.value(xml.resource_discovery()),
            lifetime: lifetime(reader, element),
        })
    }
}

impl<'d, Detail> Pair<'d, Detail> {
    /// Reads the resource sets or, if there are none, the two attributes that name resources.
    fn read(
        reader: &mut Reader,
        element: Element<'d>,
        names: [Attribute<'d>; 2],
        details: [Option<Detail>; 2],
        accepted: &'static str,
    ) -> Option<Pair<'d, Detail>> {
        let sets = ResourceSet::read_all(reader, element);
        let [first, second] = names.map(|name| name.text());
        let [first_detail, second_detail] = details;
        match (first, second) {
            (Some(first), Some(second)) if sets.is_empty() => Some(Pair::Resources {
                first: (first, first_detail),
                second: (second, second_detail),
            }),
            (None, None) if !sets.is_empty() => Some(Pair::Sets(sets)),
            _ => {
                reader.form(element, accepted);
                None
            }
        }
    }
}

impl<'d> Colocation<'d> {
    fn read(reader: &mut Reader, xml: elements::RscColocation<'d>) -> Option<Colocation<'d>> {
        let element = *xml;
        let id = reader.id(element);
        let roles = [reader.value(xml.rsc_role()), reader.value(xml.with_rsc_role())];
        let accepted = "either rsc and with-rsc or resource sets";
        let pair = Pair::read(reader, element, [xml.rsc(), xml.with_rsc()], roles, accepted)?;
        Some(Colocation {
            element,
            id,
            score: reader.value(xml.score()),
            influence: xml.influence().text(),
            node_attribute: xml.node_attribute().text(),
            pair,
            lifetime: lifetime(reader, element),
        })
    }
}

impl OrderStrength {
    fn read(
        reader: &mut Reader,
        kind: Attribute<'_, OrderKind>,
        score: Attribute<'_, Score>,
    ) -> OrderStrength {
        if let Some(kind) = reader.value(kind) {
            OrderStrength::Kind(kind)
        } else {
            reader.value(score).map_or(OrderStrength::Default, OrderStrength::Score)
        }
    }
}

impl<'d> Order<'d> {
    fn read(reader: &mut Reader, xml: elements::RscOrder<'d>) -> Option<Order<'d>> {
        let element = *xml;
        let id = reader.id(element);
        let actions = [reader.value(xml.first_action()), reader.value(xml.then_action())];
        let accepted = "either first and then or resource sets";
        let pair = Pair::read(reader, element, [xml.first(), xml.then()], actions, accepted)?;
        Some(Order {
            element,
            id,
            strength: OrderStrength::read(reader, xml.kind(), xml.score()),
            symmetrical: reader.value(xml.symmetrical()),
            require_all: reader.value(xml.require_all()),
            pair,
            lifetime: lifetime(reader, element),
        })
    }
}

impl<'d> Ticket<'d> {
    fn read(reader: &mut Reader, xml: elements::RscTicket<'d>) -> Option<Ticket<'d>> {
        let element = *xml;
        let id = reader.id(element);
        let sets = ResourceSet::read_all(reader, element);
        let subject = match xml.rsc().text() {
            Some(resource) if sets.is_empty() => ConstraintSubject::Resource(resource),
            None if !sets.is_empty() => ConstraintSubject::Sets(sets),
            _ => {
                reader.form(element, "either rsc or resource sets");
                return None;
            }
        };
        Some(Ticket {
            element,
            id,
            ticket: reader.required(xml.ticket()),
            loss_policy: reader.value(xml.loss_policy()),
            subject,
            role: reader.value(xml.rsc_role()),
        })
    }
}

impl<'d> ResourceSet<'d> {
    fn read_all(reader: &mut Reader, parent: Element<'d>) -> Vec<ResourceSet<'d>> {
        elements::ResourceSet::of(parent).map(|set| ResourceSet::read(reader, *set)).collect()
    }

    fn read(reader: &mut Reader, element: Element<'d>) -> ResourceSet<'d> {
        let xml = elements::ResourceSet(element);
        if let Some(id_ref) = xml.id_ref().text() {
            return ResourceSet::Reference { element, id_ref };
        }
        let id = reader.id(element);
        let members: Vec<&str> = xml.members().map(|member| reader.id(*member)).collect();
        if members.is_empty() {
            reader.form(element, "at least one resource_ref in the set");
        }
        ResourceSet::Definition(ResourceSetBody {
            element,
            id,
            sequential: reader.value(xml.sequential()),
            require_all: reader.value(xml.require_all()),
            ordering: reader.value(xml.ordering()),
            action: reader.value(xml.action()),
            role: reader.value(xml.role()),
            strength: OrderStrength::read(reader, xml.kind(), xml.score()),
            members,
        })
    }
}
