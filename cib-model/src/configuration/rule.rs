//! Rules: conditions on node attributes, the date, the agent or the operation.

use serde::{Deserialize, Deserializer, Serialize, de};

use super::read::Reader;
use super::record::{Forms, Record};
use super::write::{Writer, exactly_one};
use super::{
    CompareAs, CompareWith, Error, KeyPath, Operator, Role, ScoreValue, Text, TimeSpan, rule_text,
};
use crate::{Element, ElementId};

/// A rule, in text or table form.
#[derive(Debug, Clone, PartialEq, Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(untagged)]
#[non_exhaustive]
pub enum Rule {
    /// Tests of node attributes, joined by either `and` or `or`: `not defined pingd or pingd < 1`.
    Text(String),
    /// Full form: a table that can express any rule.
    Table(Box<RuleTable>),
}

record! {
    /// A rule in table form. Set exactly one of `all`, `any`, `attribute`, `date`, `calendar`, `agent`, `operation` and
    /// `ref`.
    RuleTable {
        values {
            /// Optional XML id of the rule, needed only if something refers to it.
            id: String,
            /// Id of another rule, which is used in place of this one.
            #[serde(rename = "ref")]
            reference: String = "id-ref",
            /// The score of the location constraints that use the rule.
            score: ScoreValue = "score",
            /// The node attribute whose value is used as the score, instead of `score`.
            score_attribute: String = "score-attribute",
            /// The role to which location constraints that use the rule are limited.
            role: Role = "role",
            /// A test of a node attribute.
            attribute: AttributeTest,
            /// A period of time.
            date: DateTest,
            /// A test of the resource's agent.
            agent: AgentTest,
            /// A test of the operation's name and interval.
            operation: OperationTest,
        }
        maps {
            /// Recurring times, such as `hours = "9-16"` and `weekdays = "1-5"`.
            calendar: Text,
        }
        lists {
            /// Conditions that must all hold.
            all: Rule,
            /// Conditions of which at least one must hold.
            any: Rule,
        }
    }
}

record! {
    /// A test of a node attribute.
    AttributeTest {
        values {
            /// Name of the attribute.
            name: String = "attribute",
            /// The comparison operator.
            is: Operator = "operation",
            /// The value to compare the attribute with.
            value: Text = "value",
            /// The data type used for the comparison.
            #[serde(rename = "as")]
            compare_as: CompareAs = "type",
            /// Whether `value` is a literal, or the name of a resource parameter or meta-attribute.
            value_source: CompareWith = "value-source",
        }
    }
}

record! {
    /// A period of time: `after`, `before`, or a range that includes its ends. Dates are in ISO 8601.
    DateTest {
        values {
            /// The test passes after this date and time.
            after: String,
            /// The test passes before this date and time.
            before: String,
            /// Start of the range.
            start: String = "start",
            /// End of the range.
            end: String = "end",
        }
        maps {
            /// Length of the range, such as `months = 1`.
            duration: Text,
        }
    }
}

record! {
    /// A test of a resource's agent, in resource and operation defaults.
    AgentTest {
        values {
            /// The standard, such as `ocf`.
            class: String = "class",
            /// The provider, such as `heartbeat`.
            provider: String = "provider",
            /// The agent's name.
            #[serde(rename = "type")]
            name: String = "type",
        }
    }
}

record! {
    /// A test of an operation, in operation defaults.
    OperationTest {
        values {
            /// The action, such as `monitor`.
            name: String = "name",
            /// The interval of the operation.
            interval: TimeSpan = "interval",
        }
    }
}

impl From<&str> for Rule {
    fn from(text: &str) -> Rule {
        Rule::Text(text.to_owned())
    }
}

impl From<RuleTable> for Rule {
    fn from(table: RuleTable) -> Rule {
        Rule::Table(Box::new(table))
    }
}

impl Forms for Rule {
    const EXPECTED: &'static str = "a rule such as \"site == north\", or a table";

    fn scalar<E: de::Error>(text: String) -> Result<Rule, E> {
        Ok(Rule::Text(text))
    }

    fn table<'de, D: Deserializer<'de>>(table: D) -> Result<Rule, D::Error> {
        RuleTable::deserialize(table).map(Rule::from)
    }
}
deserialize_by_forms!(Rule);

impl Rule {
    pub(super) fn table(&self, path: &KeyPath) -> Result<RuleTable, Error> {
        match self {
            Rule::Text(text) => rule_text::parse(text).map_err(|message| path.error(message)),
            Rule::Table(table) => Ok((**table).clone()),
        }
    }

    fn shortest(table: RuleTable) -> Rule {
        rule_text::print(&table).map_or_else(|| table.into(), Rule::Text)
    }
}

impl RuleTable {
    fn is_single_test(&self) -> bool {
        self.all.is_empty() && self.any.is_empty() && self.reference.is_none()
    }
}

/// Rules are read recursively. The scheduler rejects deeper ones, too.
const MAX_DEPTH: usize = 100;

impl Reader<'_> {
    /// Score and role count only in a location constraint, which reads them itself, or through a reference.
    pub(super) fn rule(&mut self, element: Element<'_>) -> Result<Rule, Error> {
        if element.ancestors().nth(MAX_DEPTH).is_some() {
            return Err(Error::new(format!(
                "{}rules are nested too deeply",
                crate::document::line_prefix(element.line())
            )));
        }
        let mut table = match self.id(element) {
            Some(id) => RuleTable::read(self, element)?.id(id),
            None => {
                RuleTable { reference: self.attribute(element, "id-ref")?, ..RuleTable::default() }
            }
        };
        let mut parts =
            element.children().map(|part| self.condition(part)).collect::<Result<Vec<_>, _>>()?;
        let is_simple = table.id.is_none()
            && element
                .children()
                .all(|part| part.attribute("id-ref").is_none() && self.id(part).is_none());
        if is_simple && parts.len() == 1 {
            return Ok(parts.remove(0));
        }
        match element.attribute("boolean-op") {
            Some(word) if word.eq_ignore_ascii_case("or") => table.any = parts,
            _ => table.all = parts,
        }
        Ok(Rule::shortest(table))
    }

    fn condition(&mut self, element: Element<'_>) -> Result<Rule, Error> {
        let table = RuleTable { id: self.id(element), ..RuleTable::default() };
        Ok(Rule::shortest(match element.name() {
            "rule" => return self.rule(element),
            "expression" => table.attribute(AttributeTest::read(self, element)?),
            "rsc_expression" => table.agent(AgentTest::read(self, element)?),
            "op_expression" => table.operation(OperationTest::read(self, element)?),
            _ => self.date(element, table)?,
        }))
    }

    fn date(&mut self, element: Element<'_>, table: RuleTable) -> Result<RuleTable, Error> {
        let fields = |tag| {
            let attributes = element.child(tag).into_iter().flat_map(Element::attributes);
            attributes
                .filter(|(name, _)| *name != "id")
                .map(|(name, text)| (name.to_owned(), text.into()))
                .collect()
        };
        let range = DateTest::read(self, element)?;
        Ok(match element.attribute("operation") {
            Some("gt") => table.date(DateTest { after: range.start, ..DateTest::default() }),
            Some("lt") => table.date(DateTest { before: range.end, ..DateTest::default() }),
            Some("date_spec") => match (RuleTable { calendar: fields("date_spec"), ..table }) {
                // Without fields it always holds.
                table if table.calendar.is_empty() => table.calendar("months", "1-12"),
                table => table,
            },
            _ => table.date(DateTest { duration: fields("duration"), ..range }),
        })
    }
}

impl Writer {
    pub(super) fn rule(
        &mut self,
        parent: ElementId,
        rule: &Rule,
        path: &KeyPath,
    ) -> Result<ElementId, Error> {
        let table = rule.table(path)?;
        check(&table, path)?;
        let element = self.record(parent, "rule", table.id.as_deref(), &table, path)?;
        if table.is_single_test() {
            self.test(element, None, &table, path)?;
        }
        if !table.any.is_empty() {
            self.cib.set_attribute(element, "boolean-op", "or");
        }
        for (key, parts) in [("all", &table.all), ("any", &table.any)] {
            for (index, part) in parts.iter().enumerate() {
                let path = path.key(key).index(index);
                let inner = part.table(&path)?;
                if inner.is_single_test() && inner.attributes().iter().all(|text| *text == Ok(None))
                {
                    check(&inner, &path)?;
                    self.note_replaced(&inner, &path);
                    self.test(element, inner.id.as_deref(), &inner, &path)?;
                } else {
                    self.rule(element, part, &path)?;
                }
            }
        }
        Ok(element)
    }

    fn test(
        &mut self,
        rule: ElementId,
        id: Option<&str>,
        table: &RuleTable,
        path: &KeyPath,
    ) -> Result<(), Error> {
        if let Some(test) = &table.attribute {
            self.record(rule, "expression", id, test, &path.key("attribute"))?;
        } else if let Some(test) = &table.agent {
            self.record(rule, "rsc_expression", id, test, &path.key("agent"))?;
        } else if let Some(test) = &table.operation {
            self.record(rule, "op_expression", id, test, &path.key("operation"))?;
        } else if let Some(test) = &table.date {
            self.date(rule, id, test, &path.key("date"))?;
        } else {
            let element = self.element(rule, "date_expression", id, path)?;
            self.cib.set_attribute(element, "operation", "date_spec");
            self.date_fields(element, "date_spec", &table.calendar, &path.key("calendar"))?;
        }
        Ok(())
    }

    fn date(
        &mut self,
        rule: ElementId,
        id: Option<&str>,
        test: &DateTest,
        path: &KeyPath,
    ) -> Result<(), Error> {
        self.note_replaced(test, path);
        let is_range = test.start.is_some() || test.end.is_some() || !test.duration.is_empty();
        exactly_one(
            &[
                ("after", test.after.is_some()),
                ("before", test.before.is_some()),
                ("start` and `end", is_range),
            ],
            path,
        )?;
        let (operation, bounds) = match (&test.after, &test.before) {
            (Some(after), _) => ("gt", DateTest::default().start(after)),
            (_, Some(before)) => ("lt", DateTest::default().end(before)),
            _ => ("in_range", test.clone()),
        };
        let element = self.record(rule, "date_expression", id, &bounds, path)?;
        self.cib.set_attribute(element, "operation", operation);
        if !test.duration.is_empty() {
            self.date_fields(element, "duration", &test.duration, &path.key("duration"))?;
        }
        Ok(())
    }

    fn date_fields(
        &mut self,
        parent: ElementId,
        tag: &str,
        fields: &indexmap::IndexMap<String, Text>,
        path: &KeyPath,
    ) -> Result<(), Error> {
        let element = self.element(parent, tag, None, path)?;
        for (name, Text(text)) in fields {
            if !crate::document::is_name(name) {
                return Err(path.key(name).error("unknown key"));
            }
            self.attribute(element, name, text, &path.key(name))?;
        }
        Ok(())
    }
}

fn check(table: &RuleTable, path: &KeyPath) -> Result<(), Error> {
    let forms = [
        ("all", !table.all.is_empty()),
        ("any", !table.any.is_empty()),
        ("attribute", table.attribute.is_some()),
        ("date", table.date.is_some()),
        ("calendar", !table.calendar.is_empty()),
        ("agent", table.agent.is_some()),
        ("operation", table.operation.is_some()),
        ("ref", table.reference.is_some()),
    ];
    exactly_one(&forms, path)
}
