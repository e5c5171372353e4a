//! Conditions on a node attribute (`expression`).

use std::cmp::Ordering;

use super::{
    Outcome, RuleError, RuleErrorKind, RuleInput, expand_submatches, keyword, require, require_id,
};
use crate::document::Element;
use crate::elements::{self, Comparison, ComparisonType, ValueSource};
use crate::scalar::{Version, parse_integer};

#[derive(Debug, Clone)]
pub(super) struct Expression<'d> {
    attribute: &'d str,
    test: Test<'d>,
}

#[derive(Debug, Clone, Copy)]
enum Test<'d> {
    Defined,
    NotDefined,
    Compare {
        operator: Operator,
        value: &'d str,
        source: ValueSource,
        as_type: Option<ComparisonType>,
    },
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Operator {
    Less,
    LessOrEqual,
    Greater,
    GreaterOrEqual,
    Equal,
    NotEqual,
}

impl<'d> Expression<'d> {
    pub(super) fn read(element: Element<'d>) -> Result<Expression<'d>, RuleError> {
        let xml = elements::Expression(element);
        require_id(element)?;
        let attribute = require(xml.attribute())?;
        require(xml.operation())?;
        let operation =
            keyword(xml.operation(), "defined, not_defined, eq, ne, lt, lte, gt or gte")?;
        let operator = operation.and_then(|operation| match operation {
            Comparison::Defined | Comparison::NotDefined => None,
            Comparison::Lt => Some(Operator::Less),
            Comparison::Lte => Some(Operator::LessOrEqual),
            Comparison::Gt => Some(Operator::Greater),
            Comparison::Gte => Some(Operator::GreaterOrEqual),
            Comparison::Eq => Some(Operator::Equal),
            Comparison::Ne => Some(Operator::NotEqual),
        });
        let source =
            keyword(xml.value_source(), "literal, param or meta")?.unwrap_or(ValueSource::Literal);
        let as_type = keyword(xml.r#type(), "string, integer, number or version")?;
        let test = match (operator, xml.value().text()) {
            (None, None) if operation == Some(Comparison::Defined) => Test::Defined,
            (None, None) => Test::NotDefined,
            (Some(operator), Some(value)) => Test::Compare { operator, value, source, as_type },
            _ => return Err(RuleError::new(element, RuleErrorKind::Value)),
        };
        Ok(Expression { attribute, test })
    }

    pub(super) fn evaluate(&self, input: &RuleInput<'_>) -> Outcome {
        let name = expand_submatches(self.attribute, input.submatches);
        let actual = input.node_attributes.and_then(|attributes| attributes.value(&name));
        let (operator, value, source, as_type) = match self.test {
            Test::Defined => return Outcome::when(actual.is_some()),
            Test::NotDefined => return Outcome::when(actual.is_none()),
            Test::Compare { operator, value, source, as_type } => {
                (operator, value, source, as_type)
            }
        };
        let reference = match source {
            ValueSource::Literal => Some(value),
            ValueSource::Param => input.parameters.and_then(|parameters| parameters.value(value)),
            ValueSource::Meta => input.meta_attributes.and_then(|meta| meta.value(value)),
        };
        let order = match (actual, reference) {
            (Some(actual), Some(reference)) => {
                let as_type = as_type.unwrap_or_else(|| operator.default_type(actual, reference));
                compare(as_type, actual, reference)
            }
            _ if operator.is_ordering() => return Outcome::Unsatisfied,
            (actual, reference) => actual.is_some().cmp(&reference.is_some()),
        };
        operator.outcome(order)
    }
}

impl Operator {
    fn is_ordering(self) -> bool {
        !matches!(self, Operator::Equal | Operator::NotEqual)
    }

    fn default_type(self, actual: &str, reference: &str) -> ComparisonType {
        if !self.is_ordering() {
            ComparisonType::String
        } else if actual.contains('.') || reference.contains('.') {
            ComparisonType::Number
        } else {
            ComparisonType::Integer
        }
    }

    fn outcome(self, order: Ordering) -> Outcome {
        let (satisfied, otherwise) = match self {
            Operator::Less => (order.is_lt(), Outcome::AfterRange),
            Operator::LessOrEqual => (order.is_le(), Outcome::AfterRange),
            Operator::Greater => (order.is_gt(), Outcome::BeforeRange),
            Operator::GreaterOrEqual => (order.is_ge(), Outcome::BeforeRange),
            Operator::Equal => (order.is_eq(), Outcome::Unsatisfied),
            Operator::NotEqual => (order.is_ne(), Outcome::Unsatisfied),
        };
        if satisfied { Outcome::Pass } else { otherwise }
    }
}

/// Compares two values; what is not a number where one is asked for compares as string.
fn compare(as_type: ComparisonType, a: &str, b: &str) -> Ordering {
    match as_type {
        ComparisonType::String => compare_ignoring_case(a, b),
        ComparisonType::Integer => match (parse_integer(a), parse_integer(b)) {
            (Some(a), Some(b)) => a.cmp(&b),
            _ => compare_ignoring_case(a, b),
        },
        ComparisonType::Number => match (parse_number(a), parse_number(b)) {
            (Some(a), Some(b)) => a.partial_cmp(&b).unwrap_or(Ordering::Equal),
            _ => compare_ignoring_case(a, b),
        },
        ComparisonType::Version => Version(a).cmp(&Version(b)),
    }
}

fn compare_ignoring_case(a: &str, b: &str) -> Ordering {
    let lower = |text: &str| -> Vec<u8> { text.bytes().map(|b| b.to_ascii_lowercase()).collect() };
    lower(a).cmp(&lower(b))
}

/// A decimal floating-point number with anything behind it ignored.
fn parse_number(text: &str) -> Option<f64> {
    let text = text.trim_start();
    let bytes = text.as_bytes();
    let digits = |from: usize| bytes[from..].iter().take_while(|b| b.is_ascii_digit()).count();
    let sign = usize::from(matches!(bytes.first(), Some(b'+' | b'-')));
    let rest = &bytes[sign..];
    for word in ["infinity", "inf", "nan"] {
        if rest.get(..word.len()).is_some_and(|start| start.eq_ignore_ascii_case(word.as_bytes())) {
            return text[..sign + word.len()].parse().ok();
        }
    }
    let whole = digits(sign);
    let mut end = sign + whole;
    let mut fraction = 0;
    if bytes.get(end) == Some(&b'.') {
        fraction = digits(end + 1);
        end += 1 + fraction;
    }
    if whole + fraction == 0 {
        return None;
    }
    if matches!(bytes.get(end), Some(b'e' | b'E')) {
        let sign = usize::from(matches!(bytes.get(end + 1), Some(b'+' | b'-')));
        let start = end + 1 + sign;
        if start < bytes.len() && digits(start) > 0 {
            end = start + digits(start);
        }
    }
    text[..end].parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_are_read_as_far_as_they_go() {
        for (text, number) in [
            ("1", Some(1.0)),
            (" -1.5x", Some(-1.5)),
            ("+.5", Some(0.5)),
            ("2.", Some(2.0)),
            ("1e3", Some(1000.0)),
            ("1e", Some(1.0)),
            ("1e+", Some(1.0)),
            ("1e-2z", Some(0.01)),
            ("INFINITY", Some(f64::INFINITY)),
            ("-inf", Some(f64::NEG_INFINITY)),
            ("", None),
            (".", None),
            ("-", None),
            ("abc", None),
        ] {
            assert_eq!(parse_number(text), number, "{text:?}");
        }
    }
}
