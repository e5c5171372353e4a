//! Typed, unevaluated `rule` elements. To evaluate rules, see [`crate::rule`].

use super::reader::Reader;
use crate::document::Element;
use crate::elements::{self, BooleanOp, Comparison, ComparisonType, DateOperation, ValueSource};
use crate::scalar::Score;
use std::time::Duration;

/// A `rule` element: either a definition or a reference to another rule.
#[derive(Clone, Debug, PartialEq)]
pub enum Rule<'d> {
    /// A reference (`id-ref`) to another rule.
    Reference {
        /// The source XML element.
        element: Element<'d>,
        /// The id of the referenced rule.
        id_ref: &'d str,
    },
    /// A rule that is defined in place.
    Definition(RuleBody<'d>),
}

/// The conditions and attributes of a rule that is defined in place.
#[derive(Clone, Debug, PartialEq)]
pub struct RuleBody<'d> {
    /// The source XML element.
    pub element: Element<'d>,
    /// The `id` attribute; empty if the element has none.
    pub id: &'d str,
    /// Whether the conditions are combined with `and` or `or`.
    pub boolean_op: BooleanOp,
    /// The unparsed role that the rule is limited to; for location constraints only.
    pub role: Option<&'d str>,
    /// The score for nodes that match the rule; for location constraints only.
    pub score: Option<RuleScore<'d>>,
    /// The rule's conditions in document order.
    pub conditions: Vec<Condition<'d>>,
}

/// The score a rule gives.
#[derive(Clone, Debug, PartialEq)]
pub enum RuleScore<'d> {
    /// The same score for every node.
    Fixed(Score),
    /// The value of this node attribute.
    Attribute(&'d str),
}

/// One condition of a rule.
#[derive(Clone, Debug, PartialEq)]
pub enum Condition<'d> {
    /// A nested rule.
    Rule(Rule<'d>),
    /// An `expression` over a node attribute.
    NodeAttribute {
        /// The source XML element.
        element: Element<'d>,
        /// The `id` attribute; empty if the element has none.
        id: &'d str,
        /// The name of the node attribute.
        attribute: &'d str,
        /// The comparison operator.
        operation: Comparison,
        /// The unparsed value to compare with; `None` for `defined` and `not_defined`.
        value: Option<&'d str>,
        /// The data type used for the comparison; `None` means that it is inferred from the operator and the operands.
        value_type: Option<ComparisonType>,
        /// Where the value comes from.
        value_source: ValueSource,
    },
    /// The current time is compared (`date_expression`).
    Date {
        /// The source XML element.
        element: Element<'d>,
        /// The `id` attribute; empty if the element has none.
        id: &'d str,
        /// How dates are compared.
        operation: DateOperation,
        /// The unparsed start date.
        start: Option<&'d str>,
        /// The unparsed end date.
        end: Option<&'d str>,
        /// A length of time from the start.
        duration: Option<DateFields<'d>>,
        /// A specification of matching dates.
        date_spec: Option<DateFields<'d>>,
    },
    /// The agent of the resource is compared (`rsc_expression`).
    Resource {
        /// The source XML element.
        element: Element<'d>,
        /// The `id` attribute; empty if the element has none.
        id: &'d str,
        /// The standard, such as `ocf`; absent means any.
        class: Option<&'d str>,
        /// The provider, such as `heartbeat`; absent means any.
        provider: Option<&'d str>,
        /// The name of the agent (attribute `type`); absent means any.
        agent: Option<&'d str>,
    },
    /// The operation is compared (`op_expression`).
    Operation {
        /// The source XML element.
        element: Element<'d>,
        /// The `id` attribute; empty if the element has none.
        id: &'d str,
        /// The name of the operation.
        name: &'d str,
        /// The interval of the operation; absent means any.
        interval: Option<Duration>,
    },
}

/// The fields of a `date_spec` (ranges) or `duration` (numbers), as written, in document order.
#[derive(Clone, Debug, PartialEq)]
pub struct DateFields<'d> {
    /// The source XML element.
    pub element: Element<'d>,
    /// The `id` attribute; empty if the element has none.
    pub id: &'d str,
    /// The name of each field, such as `hours`, and its text.
    pub fields: Vec<(&'d str, &'d str)>,
}

/// Rules within rules deeper than this are left out.
const MAX_DEPTH: usize = 100;

impl<'d> Rule<'d> {
    pub(super) fn read(reader: &mut Reader, element: Element<'d>, depth: usize) -> Rule<'d> {
        let xml = elements::Rule(element);
        if let Some(id_ref) = xml.id_ref().text() {
            return Rule::Reference { element, id_ref };
        }
        let score = match xml.score_attribute().text() {
            Some(name) => Some(RuleScore::Attribute(name)),
            None => reader.value(xml.score()).map(RuleScore::Fixed),
        };
        let id = reader.id(element);
        let boolean_op = reader.value(xml.boolean_op()).unwrap_or(BooleanOp::And);
        let mut conditions = Vec::new();
        for child in element.children() {
            conditions.extend(Condition::read(reader, child, depth));
        }
        let role = xml.role().text();
        Rule::Definition(RuleBody { element, id, boolean_op, role, score, conditions })
    }

    pub(super) fn read_all(reader: &mut Reader, parent: Element<'d>) -> Vec<Rule<'d>> {
        parent.children_named("rule").map(|rule| Rule::read(reader, rule, 0)).collect()
    }
}

impl<'d> Condition<'d> {
    fn read(reader: &mut Reader, element: Element<'d>, depth: usize) -> Option<Condition<'d>> {
        match element.name() {
            "rule" if depth >= MAX_DEPTH => {
                reader.form(element, "rules nested at most 100 deep");
                None
            }
            "rule" => Some(Condition::Rule(Rule::read(reader, element, depth + 1))),
            "expression" => {
                let xml = elements::Expression(element);
                let id = reader.id(element);
                let attribute = reader.required(xml.attribute());
                reader.required(xml.operation());
                Some(Condition::NodeAttribute {
                    element,
                    id,
                    attribute,
                    operation: reader.value(xml.operation())?,
                    value: xml.value().text(),
                    value_type: reader.value(xml.r#type()),
                    value_source: reader.value(xml.value_source()).unwrap_or(ValueSource::Literal),
                })
            }
            "date_expression" => {
                let xml = elements::DateExpression(element);
                let id = reader.id(element);
                let fields = |reader: &mut Reader, name| {
                    element.child(name).map(|child| DateFields::read(reader, child))
                };
                Some(Condition::Date {
                    element,
                    id,
                    operation: reader.value(xml.operation()).unwrap_or(DateOperation::InRange),
                    start: xml.start().text(),
                    end: xml.end().text(),
                    duration: fields(reader, "duration"),
                    date_spec: fields(reader, "date_spec"),
                })
            }
            "rsc_expression" => {
                let xml = elements::RscExpression(element);
                Some(Condition::Resource {
                    element,
                    id: reader.id(element),
                    class: xml.class().text(),
                    provider: xml.provider().text(),
                    agent: xml.r#type().text(),
                })
            }
            "op_expression" => {
                let xml = elements::OpExpression(element);
                Some(Condition::Operation {
                    element,
                    id: reader.id(element),
                    name: reader.required(xml.name()),
                    interval: reader.value(xml.interval()),
                })
            }
            _ => {
                reader.unknown(
                    element,
                    "rule, expression, date_expression, rsc_expression and op_expression",
                );
                None
            }
        }
    }
}

impl<'d> DateFields<'d> {
    fn read(reader: &mut Reader, element: Element<'d>) -> DateFields<'d> {
        let id = reader.id(element);
        let fields = element.attributes().filter(|(name, _)| *name != "id").collect();
        DateFields { element, id, fields }
    }
}
