//! Finds the subtrees that a modified copy of an XML document still shares with the original, without comparing their
//! content.

use super::{Document, NONE, Node, NodeKind};

/// The elements of a changed copy that differ from those of the original, or have something below them that does.
pub(crate) struct Kinship {
    /// By index of the copy's nodes. The others are the same in both, with all that is below them.
    differs: Vec<bool>,
}

impl Kinship {
    /// Nothing if one is not a copy of the other, or has been rewritten since.
    pub(crate) fn of(original: &Document, copy: &Document) -> Option<Kinship> {
        // Then equal numbers mean equal names and texts.
        let kin = copy.nodes.len() >= original.nodes.len()
            && original.root == copy.root
            && original.names.begin(&copy.names)
            && copy.text.extends(&original.text);
        if !kin {
            return None;
        }
        let mut differs = vec![false; copy.nodes.len()];
        for id in 0..copy.nodes.len() as u32 {
            let node = copy.data(id);
            let same = original.nodes.get(id as usize) == Some(node)
                && (node.kind != NodeKind::Element
                    || original.attributes_of(id) == copy.attributes_of(id));
            // Whatever was removed or moved away was linked to nodes that are linked otherwise now.
            let mut above = id;
            while !same && above != NONE && !std::mem::replace(&mut differs[above as usize], true) {
                above = copy.data(above).parent;
            }
        }
        Some(Kinship { differs })
    }

    /// Whether a node of the copy is the same in the original, with all that is below it.
    pub(crate) fn is_same(&self, original: Node<'_>, copy: Node<'_>) -> bool {
        original.id() == copy.id() && !self.differs[copy.id().index()]
    }
}
