//! Sets of name/value pairs, and rules.

use std::time::Duration;

use super::attribute::elements;
use super::keywords::{BooleanOp, Comparison, ComparisonType, DateOperation, ValueSource};
use crate::scalar::Score;

elements! {
    /// A set of name/value pairs, such as `meta_attributes` or `cluster_property_set`.
    Block {
        id_ref = "id-ref",
        score: Score = "score",
    } => {
        rules: Rule = "rule",
        pairs: Nvpair = "nvpair",
    }

    /// An `nvpair`.
    Nvpair {
        id_ref = "id-ref",
        name = "name",
        value = "value",
    }

    /// A `rule`.
    Rule {
        id_ref = "id-ref",
        boolean_op: BooleanOp = "boolean-op",
        role = "role",
        score: Score = "score",
        score_attribute = "score-attribute",
    }

    /// An `expression`: a condition on a node attribute.
    Expression {
        attribute = "attribute",
        operation: Comparison = "operation",
        value = "value",
        r#type: ComparisonType = "type",
        value_source: ValueSource = "value-source",
    }

    /// A `date_expression`.
    DateExpression {
        operation: DateOperation = "operation",
        start = "start",
        end = "end",
    }

    /// An `rsc_expression`.
    RscExpression {
        class = "class",
        provider = "provider",
        r#type = "type",
    }

    /// An `op_expression`.
    OpExpression {
        name = "name",
        interval: Duration = "interval",
    }
}
