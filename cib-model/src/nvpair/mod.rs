//! Evaluates sets of name/value pairs ("blocks"): decides which value applies when several `instance_attributes`,
//! `meta_attributes`, `utilization` or `cluster_property_set` elements define the same name.
//!
//! Read [`Blocks`] once per parent element, which resolves references and sorts the blocks by precedence. Then fill a
//! [`NameValues`] table for each rule context, for example once per node.
//!
//! ```
//! use cib_model::date::DateTime;
//! use cib_model::document::{Document, References};
//! use cib_model::nvpair::{Blocks, NameValues};
//! use cib_model::rule::{NextChange, RuleInput};
//!
//! let document = Document::parse(
//!     r#"<rsc><meta_attributes id="low"><nvpair id="1" name="a" value="1"/></meta_attributes>
//!        <meta_attributes id="high" score="9"><nvpair id="2" name="a" value="2"/></meta_attributes></rsc>"#,
//! )?;
//! let references = References::new(&document);
//! let now = DateTime::from_epoch(0, 0);
//! let blocks = Blocks::read(document.root(), "meta_attributes", None, &references, now);
//! let mut values = NameValues::default();
//! blocks.fill(&RuleInput::at(now), &mut values, &mut NextChange::default());
//! assert_eq!(values.get("a"), Some("2"));
//! # Ok::<(), cib_model::document::ParseError>(())
//! ```

pub use crate::name_values::NameValues;

use std::cmp::Reverse;
use std::ops::Range;

use thiserror::Error;

use crate::date::DateTime;
use crate::document::{Element, ReferenceError, References};
use crate::elements;
use crate::rule::{NextChange, Rule, RuleError, RuleInput};
use crate::scalar::Score;

/// An error that causes a block or a name/value pair to be ignored.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum BlockError {
    /// The `id-ref` of a block or pair cannot be resolved.
    #[error(transparent)]
    Reference(#[from] ReferenceError),
    /// The block's rule is invalid, so the block never applies.
    #[error(transparent)]
    Rule(#[from] RuleError),
}

/// The name/value sets of one type (such as `meta_attributes`) under one parent element, sorted by precedence.
#[derive(Debug, Clone, Default)]
pub struct Blocks<'d> {
    blocks: Vec<Block<'d>>,
    /// The name, the value and the element that has them.
    pairs: Vec<(&'d str, &'d str, Element<'d>)>,
    problems: Vec<BlockError>,
}

#[derive(Debug, Clone)]
struct Block<'d> {
    element: Element<'d>,
    rule: Option<Rule<'d>>,
    pairs: Range<usize>,
}

/// The id of the cluster option set that takes precedence over all others.
pub const BOOTSTRAP_OPTIONS: &str = "cib-bootstrap-options";

impl<'d> Blocks<'d> {
    /// Reads the children of `parent` named `block_name` and sorts them by precedence: the block whose id is `first`,
    /// then by descending score. Among blocks with equal scores, the *last* in the document takes precedence.
    pub fn read(
        parent: Element<'d>,
        block_name: &str,
        first: Option<&str>,
        references: &References<'d>,
        now: DateTime,
    ) -> Blocks<'d> {
        Blocks::of(parent.children_named(block_name), first, references, now)
    }

    pub(crate) fn of(
        children: impl Iterator<Item = Element<'d>>,
        first: Option<&str>,
        references: &References<'d>,
        now: DateTime,
    ) -> Blocks<'d> {
        let mut read = Blocks::default();
        let mut elements: Vec<(bool, Score, Element<'d>)> = Vec::new();
        for child in children {
            match references.resolve(child) {
                Ok(block) => {
                    let is_first = first.is_some() && block.xml_id() == first;
                    let score = elements::Block(block).score().get().unwrap_or_default();
                    elements.push((is_first, score, block));
                }
                Err(error) => read.problems.push(error.into()),
            }
        }
        elements.reverse();
        elements.sort_by_key(|&(is_first, score, _)| Reverse((is_first, score)));
        for (_, _, element) in elements {
            read.add_block(element, references, now);
        }
        read
    }

    fn add_block(&mut self, element: Element<'d>, references: &References<'d>, now: DateTime) {
        let rule = elements::Block(element).rules().next();
        let rule = match rule.map(|rule| Rule::read(*rule, references, now)) {
            None => None,
            Some(Ok(rule)) => {
                self.problems.extend(rule.first_problem().cloned().map(BlockError::Rule));
                Some(rule)
            }
            Some(Err(error)) => {
                self.problems.push(error.into());
                return;
            }
        };
        // Old documents wrap the pairs in an element of their own.
        let wrapper = element.children().next().filter(|child| child.name() == "attributes");
        let start = self.pairs.len();
        for pair in elements::Block(wrapper.unwrap_or(element)).pairs() {
            match references.resolve(*pair).map(elements::Nvpair) {
                Ok(pair) => {
                    let setting = pair.name().text().zip(pair.value().text());
                    self.pairs.extend(setting.map(|(name, value)| (name, value, *pair)));
                }
                Err(error) => self.problems.push(error.into()),
            }
        }
        self.blocks.push(Block { element, rule, pairs: start..self.pairs.len() });
    }

    /// Adds the name/value pairs of all blocks whose rules pass to the given map, without replacing existing values.
    /// Within a block, the first pair with a given name wins; the value `#default` removes the name.
    pub fn fill(
        &self,
        input: &RuleInput<'_>,
        values: &mut NameValues<'d>,
        next_change: &mut NextChange,
    ) {
        for block in self.blocks.iter().filter(|block| block.applies(input, next_change)) {
            for &(name, value, _) in &self.pairs[block.pairs.clone()] {
                if is_default(value) {
                    values.remove(name);
                } else {
                    values.insert_if_absent(name, value);
                }
            }
        }
    }

    /// Adds the name/value pairs of all blocks whose rules pass to the given map, in reverse order of precedence and
    /// overwriting existing values. Use it to build a map starting from the lowest-priority source.
    pub fn overwrite(
        &self,
        input: &RuleInput<'_>,
        values: &mut NameValues<'d>,
        next_change: &mut NextChange,
    ) {
        for block in self.blocks.iter().rev().filter(|block| block.applies(input, next_change)) {
            for &(name, value, _) in &self.pairs[block.pairs.clone()] {
                if is_default(value) {
                    values.remove(name);
                } else {
                    values.insert(name, value);
                }
            }
        }
    }

    /// Drops the blocks that do not apply. Without an input, these are all that have a rule.
    pub(crate) fn retain_active(&mut self, input: Option<&RuleInput<'_>>) {
        self.blocks.retain(|block| match input {
            Some(input) => block.applies(input, &mut NextChange::default()),
            None => block.rule.is_none(),
        });
    }

    /// The `nvpair` elements, in order of precedence.
    pub(crate) fn pairs(&self) -> impl Iterator<Item = Element<'d>> {
        self.blocks
            .iter()
            .flat_map(|block| &self.pairs[block.pairs.clone()])
            .map(|(.., pair)| *pair)
    }

    /// Whether there are no blocks.
    pub fn is_empty(&self) -> bool {
        self.blocks.is_empty()
    }

    /// Whether any block has a rule, that is, whether the values depend on more than the document.
    pub fn has_rules(&self) -> bool {
        self.blocks.iter().any(|block| block.rule.is_some())
    }

    /// The elements of the blocks, in order of precedence.
    pub fn elements(&self) -> impl Iterator<Item = Element<'d>> {
        self.blocks.iter().map(|block| block.element)
    }

    /// The errors for blocks and pairs that were ignored.
    pub fn problems(&self) -> &[BlockError] {
        &self.problems
    }
}

impl Block<'_> {
    fn applies(&self, input: &RuleInput<'_>, next_change: &mut NextChange) -> bool {
        self.rule.as_ref().is_none_or(|rule| rule.passes(input, next_change))
    }
}

/// The deprecated value that stands for "not set".
pub(crate) fn is_default(value: &str) -> bool {
    value.eq_ignore_ascii_case("#default")
}

/// Reads the name/value blocks under one parent element and evaluates them into a map in a single call (see
/// [`Blocks::fill`]).
pub fn collect<'d>(
    parent: Element<'d>,
    block_name: &str,
    first: Option<&str>,
    references: &References<'d>,
    input: &RuleInput<'_>,
    values: &mut NameValues<'d>,
    next_change: &mut NextChange,
) {
    Blocks::read(parent, block_name, first, references, input.now).fill(input, values, next_change);
}

#[cfg(test)]
mod tests;
