//! Location, colocation, ordering and ticket constraints.

use serde::{Deserialize, Deserializer, Serialize};

use super::read::Reader;
use super::record::{Forms, Record};
use super::write::{Writer, exactly_one};
use super::{
    Action, Configuration, Discovery, Error, KeyPath, LossPolicy, OneOrMany, OrderKind, Resource,
    Role, Rule, RuleTable, ScoreValue, SetOrdering, Text,
};
use crate::{Element, ElementId, Score};

record! {
    /// A location constraint: gives `resource`, `pattern` or `sets` a score on one `node`, or on the nodes that match a
    /// `rule`.
    Location {
        values {
            /// The id of the constraint, which explanations refer to.
            id: String = "id",
            /// A resource, a template or a tag.
            resource: String = "rsc",
            /// A regular expression for the ids of resources.
            pattern: String = "rsc-pattern",
            /// The role to which the constraint is limited.
            role: Role = "role",
            /// The name of the node that gets the score.
            node: String = "node",
            /// The rule that selects the nodes that get the score.
            rule: Rule,
            /// The strength of the preference; `-INFINITY` is a ban.
            score: ScoreValue = "score",
            /// With `rule`, the node attribute that holds the score.
            score_attribute: String,
            /// Whether the resource is probed on these nodes; `always` by default.
            resource_discovery: Discovery = "resource-discovery",
        }
        lists {
            /// The resource sets that the constraint applies to.
            sets: ResourceSet,
        }
    }
}

record! {
    /// A colocation constraint: places `resource` relative to `with`, or the resources in `sets` relative to each
    /// other.
    Colocation {
        values {
            /// The id of the constraint, which explanations refer to.
            id: String = "id",
            /// The dependent resource.
            resource: String = "rsc",
            /// The role of the dependent to which the constraint is limited.
            role: Role = "rsc-role",
            /// The primary resource.
            with: String = "with-rsc",
            /// The role of the primary to which it is limited.
            with_role: Role = "with-rsc-role",
            /// The colocation score, `INFINITY` by default. A negative score keeps the resources apart.
            score: ScoreValue = "score",
            /// The node attribute whose value must match on both resources' nodes; by default the node name.
            node_attribute: String = "node-attribute",
            /// Whether the primary moves for the sake of the dependent; by default the dependent's `critical`.
            influence: Text = "influence",
        }
        lists {
            /// The resource sets that the constraint applies to.
            sets: ResourceSet,
        }
    }
}

record! {
    /// An ordering constraint: orders `first` before `then`, or orders the resources in `sets`.
    Order {
        values {
            /// The id of the constraint, which explanations refer to.
            id: String = "id",
            /// The resource whose action comes first.
            first: String = "first",
            /// The action of `first`; `start` by default.
            first_action: Action = "first-action",
            /// The resource whose action waits for `first`.
            then: String = "then",
            /// The action of `then`; the same as `first-action` by default.
            then_action: Action = "then-action",
            /// `Mandatory` (the default), `Optional` if both act anyway, or `Serialize` for never at once.
            kind: OrderKind = "kind",
            /// Deprecated alternative to `kind`.
            score: ScoreValue = "score",
            /// Whether the opposite actions run in the opposite order; `true` by default, except for `Serialize`.
            symmetrical: bool = "symmetrical",
            /// Whether `then` waits for all instances of a clone; `true` by default.
            require_all: bool = "require-all",
        }
        lists {
            /// The resource sets that the constraint applies to.
            sets: ResourceSet,
        }
    }
}

record! {
    /// A ticket constraint: lets `resource`, or the resources in `sets`, run only while a ticket is granted.
    Ticket {
        values {
            /// The id of the constraint, which explanations refer to.
            id: String = "id",
            /// The id of the ticket.
            ticket: String = "ticket",
            /// The resource that depends on the ticket.
            resource: String = "rsc",
            /// The role that needs the ticket.
            role: Role = "rsc-role",
            /// What happens when the ticket is revoked; by default `stop`, or `demote` for the promoted role.
            loss_policy: LossPolicy = "loss-policy",
        }
        lists {
            /// The resource sets that the constraint applies to.
            sets: ResourceSet,
        }
    }
}

/// A resource set in a constraint.
#[derive(Debug, Clone, PartialEq, Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(untagged)]
#[non_exhaustive]
pub enum ResourceSet {
    /// Short form: only the ids of the resources.
    List(Vec<String>),
    /// Full form: a table with the set's options.
    Table(Box<ResourceSetTable>),
}

record! {
    /// A resource set with its options.
    ResourceSetTable {
        lists {
            /// The ids of the resources.
            resources: String,
        }
        values {
            /// Optional XML id of the set, needed only if something refers to it.
            id: String,
            /// Id of another set, which is used in place of this one.
            #[serde(rename = "ref")]
            reference: String = "id-ref",
            /// Whether the constraint also holds among the members; `true` by default.
            sequential: bool = "sequential",
            /// Whether the next set waits for all members; `true` by default.
            require_all: bool = "require-all",
            /// The direction of colocation among the members; `group` by default.
            ordering: SetOrdering = "ordering",
            /// The action of the members that an ordering constraint applies to.
            action: Action = "action",
            /// The role of the members that the constraint applies to.
            role: Role = "role",
            /// The score within the set.
            score: ScoreValue = "score",
            /// The kind of ordering within the set.
            kind: OrderKind = "kind",
        }
    }
}

impl From<ResourceSetTable> for ResourceSet {
    fn from(table: ResourceSetTable) -> ResourceSet {
        if table == ResourceSetTable::default().resources(&table.resources) {
            ResourceSet::List(table.resources)
        } else {
            ResourceSet::Table(Box::new(table))
        }
    }
}

impl Forms for ResourceSet {
    const EXPECTED: &'static str = "a list of resources, or a table";

    fn list<'de, D: Deserializer<'de>>(list: D) -> Result<ResourceSet, D::Error> {
        Vec::deserialize(list).map(ResourceSet::List)
    }

    fn table<'de, D: Deserializer<'de>>(table: D) -> Result<ResourceSet, D::Error> {
        ResourceSetTable::deserialize(table).map(ResourceSet::from)
    }
}
deserialize_by_forms!(ResourceSet);

impl Reader<'_> {
    pub(super) fn constraint(
        &mut self,
        element: Element<'_>,
        into: &mut Configuration,
    ) -> Result<(), Error> {
        let mut sets = Vec::new();
        for set in element.children_named("resource_set") {
            let mut table =
                ResourceSetTable { id: self.id(set), ..ResourceSetTable::read(self, set)? };
            // Transitions name the wait for one of its members after the set.
            if table.require_all == Some(false) {
                table.id = set.xml_id().map(str::to_owned);
            }
            sets.push(table.resources(set.children().filter_map(Element::xml_id)).into());
        }
        match element.name() {
            "rsc_location" => into.location.push(Location { sets, ..self.location(element)? }),
            "rsc_colocation" => {
                let colocation = Colocation::read(self, element)?;
                // The CIB's default differs from ours.
                let score = Some(colocation.score.unwrap_or(Score::ZERO.into()));
                let score = score.filter(|score| !score.0.is_infinity());
                into.colocation.push(Colocation { sets, score, ..colocation });
            }
            "rsc_order" => into.order.push(Order { sets, ..Order::read(self, element)? }),
            _ => into.ticket.push(Ticket { sets, ..Ticket::read(self, element)? }),
        }
        Ok(())
    }

    fn location(&mut self, element: Element<'_>) -> Result<Location, Error> {
        let location = Location::read(self, element)?;
        let Some(rule) = element.child("rule") else { return Ok(location) };
        // The scheduler takes role and score from the rule. One that others refer to keeps them.
        let RuleTable { role, score, score_attribute, .. } = if self.id(rule).is_some() {
            RuleTable::default()
        } else {
            RuleTable::read(self, rule)?
        };
        let mut condition = self.rule(rule)?;
        // The schema allows a rule without a score, but we require one unless the rule has an id.
        if ["score", "score-attribute", "id-ref"].iter().all(|name| rule.attribute(name).is_none())
        {
            let (table, id) =
                (condition.table(&KeyPath::default())?, rule.xml_id().map(str::to_owned));
            condition = RuleTable { id, ..table }.into();
        }
        Ok(Location { rule: Some(condition), role, score, score_attribute, ..location })
    }
}

impl Writer {
    pub(super) fn constraints(
        &mut self,
        section: ElementId,
        of: &Configuration,
    ) -> Result<(), Error> {
        let root = KeyPath::default();
        for (key, resources) in [("template", &of.template), ("resource", &of.resource)] {
            for (id, resource) in resources {
                self.short_constraints(section, id, resource, &root.key(key).key(id))?;
            }
        }
        for (index, location) in of.location.iter().enumerate() {
            self.location(section, location, &root.key("location").index(index))?;
        }
        for (index, colocation) in of.colocation.iter().enumerate() {
            self.colocation(section, colocation, &root.key("colocation").index(index))?;
        }
        for (index, order) in of.order.iter().enumerate() {
            let path = root.key("order").index(index);
            exactly_one(
                &[("first", order.first.is_some()), ("sets", !order.sets.is_empty())],
                &path,
            )?;
            exactly_one(
                &[("then", order.then.is_some()), ("sets", !order.sets.is_empty())],
                &path,
            )?;
            self.constraint(section, "rsc_order", order, &order.sets, &path)?;
        }
        for (index, ticket) in of.ticket.iter().enumerate() {
            let path = root.key("ticket").index(index);
            exactly_one(
                &[("resource", ticket.resource.is_some()), ("sets", !ticket.sets.is_empty())],
                &path,
            )?;
            self.constraint(section, "rsc_ticket", ticket, &ticket.sets, &path)?;
        }
        Ok(())
    }

    fn short_constraints(
        &mut self,
        section: ElementId,
        id: &str,
        resource: &Resource,
        path: &KeyPath,
    ) -> Result<(), Error> {
        let items = |list: &Option<OneOrMany<String>>| list.clone().unwrap_or_default().0;
        let on = |node: &str| Location::default().resource(id).node(node);
        for (node, score) in &resource.prefers {
            self.location(section, &on(node).score(*score), &path.key("prefers").key(node))?;
        }
        for node in items(&resource.avoids) {
            self.location(section, &on(&node).score(Score::MINUS_INFINITY), &path.key("avoids"))?;
        }
        for primary in items(&resource.with) {
            self.colocation(
                section,
                &Colocation::default().resource(id).with(primary),
                &path.key("with"),
            )?;
        }
        for first in items(&resource.after) {
            self.constraint(
                section,
                "rsc_order",
                &Order::default().first(first).then(id),
                &[],
                &path.key("after"),
            )?;
        }
        for first in items(&resource.waits_for) {
            let order = Order::default().first(first).then(id).symmetrical(false);
            self.constraint(section, "rsc_order", &order, &[], &path.key("waits-for"))?;
        }
        Ok(())
    }

    fn location(
        &mut self,
        section: ElementId,
        location: &Location,
        path: &KeyPath,
    ) -> Result<(), Error> {
        let Location { resource, pattern, sets, node, rule, role, score, score_attribute, .. } =
            location;
        exactly_one(
            &[
                ("resource", resource.is_some()),
                ("pattern", pattern.is_some()),
                ("sets", !sets.is_empty()),
            ],
            path,
        )?;
        exactly_one(&[("node", node.is_some()), ("rule", rule.is_some())], path)?;
        let Some(rule) = rule else {
            if score.is_none() || score_attribute.is_some() {
                return Err(path
                    .error("a location with `node` needs `score`, and has no `score-attribute`"));
            }
            return self.constraint(section, "rsc_location", location, sets, path).map(drop);
        };
        let mut table = rule.table(&path.key("rule"))?;
        let scores = [
            ("score", score.is_some()),
            ("score-attribute", score_attribute.is_some()),
            ("rule.score", table.score.is_some()),
            ("rule.score-attribute", table.score_attribute.is_some()),
            ("rule.ref", table.reference.is_some()),
        ];
        if table.id.is_none() || scores.iter().any(|(_, is_given)| *is_given) {
            exactly_one(&scores, path)?;
        }
        if role.is_some() && (table.role.is_some() || table.reference.is_some()) {
            return Err(path.key("role").error("the rule already determines the role"));
        }
        table.role = table.role.or(role.clone());
        table.score = table.score.or(*score);
        table.score_attribute = table.score_attribute.or(score_attribute.clone());
        let outer = Location { role: None, score: None, ..location.clone() };
        let element = self.constraint(section, "rsc_location", &outer, sets, path)?;
        self.rule(element, &table.into(), &path.key("rule")).map(drop)
    }

    fn colocation(
        &mut self,
        section: ElementId,
        colocation: &Colocation,
        path: &KeyPath,
    ) -> Result<(), Error> {
        let sets = ("sets", !colocation.sets.is_empty());
        exactly_one(&[("resource", colocation.resource.is_some()), sets], path)?;
        exactly_one(&[("with", colocation.with.is_some()), sets], path)?;
        let colocation =
            colocation.clone().score(colocation.score.unwrap_or(Score::INFINITY.into()));
        self.constraint(section, "rsc_colocation", &colocation, &colocation.sets, path).map(drop)
    }

    fn constraint(
        &mut self,
        section: ElementId,
        tag: &str,
        constraint: &impl Record,
        sets: &[ResourceSet],
        path: &KeyPath,
    ) -> Result<ElementId, Error> {
        let element = self.record(section, tag, None, constraint, path)?;
        for (index, set) in sets.iter().enumerate() {
            let path = path.key("sets").index(index);
            let (table, members_path) = match set {
                ResourceSet::List(ids) => {
                    (&ResourceSetTable::default().resources(ids), path.clone())
                }
                ResourceSet::Table(table) => (&**table, path.key("resources")),
            };
            exactly_one(
                &[("resources", !table.resources.is_empty()), ("ref", table.reference.is_some())],
                &path,
            )?;
            let set = self.record(element, "resource_set", table.id.as_deref(), table, &path)?;
            self.references(set, "resource_ref", &table.resources, &members_path)?;
        }
        Ok(element)
    }
}
