//! Evaluates blocks of name/value pairs (`meta_attributes`, `instance_attributes`, ...). The inputs available to a
//! block's rule depend on the element that contains the block.

use crate::cluster::Cluster;
use crate::model::ids::NodeId;
use crate::model::notes::{Level, Notes};
use cib_model::Element;
use cib_model::nvpair::{Blocks, NameValues};
use cib_model::rule::{Lookup, NextChange, OperationInput, ResourceInput, RuleInput};
use std::rc::Rc;

/// What the rules of a block may look at besides the time; fields are none for what they may not
/// look at.
#[derive(Clone, Copy, Default)]
pub(super) struct Context<'a> {
    /// The node whose attributes are used to evaluate rules.
    pub node: Option<NodeId>,
    /// Agent of the resource that the block belongs to.
    pub resource: Option<ResourceInput<'a>>,
    /// Operation that the block belongs to.
    pub operation: Option<OperationInput<'a>>,
}

impl<'d> Cluster<'d> {
    /// Fills `out` from the blocks of `owner` without overwriting and notes when the result may
    /// change by itself.
    pub(super) fn collect_blocks(
        &mut self,
        owner: Element<'d>,
        block: &'static str,
        context: Context<'_>,
        out: &mut NameValues<'d>,
    ) {
        let blocks = self.blocks(owner, block);
        if !blocks.is_empty() {
            self.fill_from(&blocks, context, out);
        }
    }

    /// The blocks of an owner, read at first use.
    pub(super) fn blocks(&mut self, owner: Element<'d>, block: &'static str) -> Rc<Blocks<'d>> {
        if owner.child(block).is_none() {
            return Rc::clone(&self.lookups.no_blocks);
        }
        let (generated, number) = self.lookups.element_key(owner);
        let key = (generated, number, block);
        if let Some(known) = self.lookups.blocks.get(&key) {
            return Rc::clone(known);
        }
        let blocks = Rc::new(Blocks::read(owner, block, None, &self.lookups.references, self.now));
        self.report_problems(&blocks);
        self.lookups.blocks.insert(key, Rc::clone(&blocks));
        blocks
    }

    pub(super) fn report_problems(&mut self, blocks: &Blocks<'d>) {
        for problem in blocks.problems() {
            self.message(Level::Error, problem.to_string());
        }
    }

    /// Fills `out` from blocks already read.
    pub(super) fn fill_from(
        &mut self,
        blocks: &Blocks<'d>,
        context: Context<'_>,
        out: &mut NameValues<'d>,
    ) {
        self.noting(|cluster, notes| cluster.evaluate(blocks, context, out, notes));
    }

    /// As [`Cluster::collect_blocks`], for blocks that were read with the definition of their owner.
    pub(super) fn evaluate_blocks(
        &self,
        owner: Element<'d>,
        block: &'static str,
        context: Context<'_>,
        out: &mut NameValues<'d>,
        notes: &mut Notes,
    ) {
        let (generated, number) = self.lookups.element_key(owner);
        match self.lookups.blocks.get(&(generated, number, block)) {
            Some(blocks) => self.evaluate(blocks, context, out, notes),
            None => debug_assert!(owner.child(block).is_none(), "{block} was not read"),
        }
    }

    fn evaluate(
        &self,
        blocks: &Blocks<'d>,
        context: Context<'_>,
        out: &mut NameValues<'d>,
        notes: &mut Notes,
    ) {
        let mut input = RuleInput::at(self.now);
        input.node_attributes = context.node.map(|n| &self.node(n).attributes as &dyn Lookup);
        input.resource = context.resource;
        input.operation = context.operation;
        let mut next_change = NextChange::default();
        blocks.fill(&input, out, &mut next_change);
        if let Some(epoch) = next_change.epoch() {
            notes.recheck(epoch, self.now);
        }
    }

    /// Does the owner have a block of this name that depends on a rule?
    pub(super) fn has_rules(&mut self, owner: Element<'d>, block: &'static str) -> bool {
        self.blocks(owner, block).has_rules()
    }
}
