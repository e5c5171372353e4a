//! Determines statically in which parts of a document an XPath expression's result may depend on elements with given
//! tag names.

use super::XPath;
use super::expression::{Axis, Expression, Function, NodeTest, Path, Start, Step};

/// Where the result of an expression depends on elements of certain names, below which there are no others.
#[derive(Debug)]
pub(crate) enum Reach {
    Nowhere,
    /// Below what this selects, which itself does not depend on them.
    Below(XPath),
    Anywhere,
}

impl XPath {
    /// Errs on the side of more.
    pub(crate) fn reach(&self, names: &[&str]) -> Reach {
        let ignores = |step: &Step| match (&step.test, step.axis) {
            (_, Axis::Attribute | Axis::ThisNode | Axis::Parent) => true,
            (NodeTest::Name(name), _) => !names.contains(&name.as_str()),
            _ => false,
        };
        let blind = Rule { step: &ignores, from_root: true };
        if blind.holds(&self.expression) {
            return Reach::Nowhere;
        }
        let Expression::Path(Path { start: Start::Root, steps }) = &self.expression else {
            return Reach::Anywhere;
        };
        let descends = |step: &Step| {
            use Axis::{Attribute, Child, Descendant, DescendantOrSelf, ThisNode};
            matches!(step.axis, Attribute | Child | Descendant | DescendantOrSelf | ThisNode)
        };
        let downward = Rule { step: &descends, from_root: false };
        let is_named = |step: &Step| matches!(step.test, NodeTest::Name(_));
        let head = steps.iter().take_while(|step| is_named(step) && blind.holds_for(step));
        let (head, rest) = steps.split_at(head.count());
        if head.is_empty() || !rest.iter().all(|step| downward.holds_for(step)) {
            return Reach::Anywhere;
        }
        let head = Path { start: Start::Root, steps: head.to_vec() };
        Reach::Below(XPath { expression: Expression::Path(head) })
    }
}

/// What is demanded of all steps of an expression, those in predicates included.
struct Rule<'r> {
    step: &'r dyn Fn(&Step) -> bool,
    /// Whether a path may begin at the root.
    from_root: bool,
}

impl Rule<'_> {
    fn holds(&self, expression: &Expression) -> bool {
        match expression {
            Expression::Literal(_) | Expression::Number(_) => true,
            Expression::Binary(_, left, right) | Expression::Union(left, right) => {
                self.holds(left) && self.holds(right)
            }
            Expression::Negate(inner) => self.holds(inner),
            Expression::Call(Function::Id, _) => false,
            Expression::Call(_, arguments) => self.holds_for_all(arguments),
            Expression::Path(Path { start, steps }) => {
                let begins = match start {
                    Start::Context => true,
                    Start::Root => self.from_root,
                    Start::Filter(inner, tests) => self.holds(inner) && self.holds_for_all(tests),
                };
                begins && steps.iter().all(|step| self.holds_for(step))
            }
        }
    }

    fn holds_for(&self, step: &Step) -> bool {
        (self.step)(step) && self.holds_for_all(&step.predicates)
    }

    fn holds_for_all(&self, expressions: &[Expression]) -> bool {
        expressions.iter().all(|expression| self.holds(expression))
    }
}
