//! Read access: copyable views of elements and nodes.

use super::{AttributeData, Document, NONE, Name, NodeId, NodeKind};

/// A view of one node: an element, a comment or a CDATA section.
#[derive(Clone, Copy)]
pub struct Node<'d> {
    pub(super) document: &'d Document,
    pub(super) id: u32,
}

impl<'d> Node<'d> {
    /// The id of this node within its document.
    pub fn id(self) -> NodeId {
        NodeId(self.id)
    }

    /// Whether the node is an element, a comment or a CDATA section.
    #[inline]
    pub fn kind(self) -> NodeKind {
        self.document.data(self.id).kind
    }

    /// The node as an element, if it is one.
    #[inline]
    pub fn as_element(self) -> Option<Element<'d>> {
        (self.kind() == NodeKind::Element).then_some(Element(self))
    }

    /// The text of a comment or CDATA section; empty for an element.
    pub fn text(self) -> &'d str {
        let data = self.document.data(self.id);
        match data.kind {
            NodeKind::Element => "",
            NodeKind::Comment | NodeKind::CData => self.document.text_at(data.start, data.len),
        }
    }

    /// The element that contains this node.
    pub fn parent(self) -> Option<Element<'d>> {
        self.linked(self.document.data(self.id).parent).map(Element)
    }

    /// The next node with the same parent.
    #[inline]
    pub fn next_sibling(self) -> Option<Node<'d>> {
        self.linked(self.document.data(self.id).next)
    }

    /// The previous node with the same parent.
    pub fn previous_sibling(self) -> Option<Node<'d>> {
        self.linked(self.document.data(self.id).previous)
    }

    /// How many siblings (of any kind) come before this node.
    pub fn position(self) -> usize {
        std::iter::successors(self.previous_sibling(), |node| node.previous_sibling()).count()
    }

    /// The node's line number in the parsed text, starting at 1; 0 if the node was created after parsing.
    pub fn line(self) -> u32 {
        self.document.data(self.id).line
    }

    fn linked(self, id: u32) -> Option<Node<'d>> {
        (id != NONE).then_some(Node { document: self.document, id })
    }

    /// The next node of a document-order walk that stays within `top`.
    fn following(self, top: u32) -> Option<Node<'d>> {
        let data = self.document.data(self.id);
        if data.first_child != NONE {
            return self.linked(data.first_child);
        }
        let mut node = self;
        while node.id != top {
            let data = node.document.data(node.id);
            if data.next != NONE {
                return node.linked(data.next);
            }
            node = node.linked(data.parent)?;
        }
        None
    }
}

impl PartialEq for Node<'_> {
    /// The same node of the same document.
    fn eq(&self, other: &Node<'_>) -> bool {
        self.id == other.id && std::ptr::eq(self.document, other.document)
    }
}

impl Eq for Node<'_> {}

impl std::fmt::Debug for Node<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&cib_text::secret::mask(&self.to_xml_compact()))
    }
}

/// A borrowed, `Copy` view of one XML element.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct Element<'d>(pub(super) Node<'d>);

impl<'d> Element<'d> {
    /// The node id of this element within its document. For the `id` attribute, see [`Element::xml_id`].
    pub fn id(self) -> NodeId {
        self.0.id()
    }

    /// The element as a generic [`Node`].
    pub fn as_node(self) -> Node<'d> {
        self.0
    }

    /// The document this element is in.
    pub fn document(self) -> &'d Document {
        self.0.document
    }

    /// The tag name, such as `primitive`.
    #[inline]
    pub fn name(self) -> &'d str {
        let document = self.document();
        document.names.get(document.data(self.0.id).name)
    }

    /// The tag name as an interned [`Name`].
    #[inline]
    pub fn tag(self) -> Name {
        self.document().data(self.0.id).name
    }

    /// Whether the tag name equals a predefined [`Name`].
    #[inline]
    pub fn is(self, name: Name) -> bool {
        self.tag() == name
    }

    /// The value of the attribute with a predefined [`Name`].
    #[inline]
    pub fn value(self, name: Name) -> Option<&'d str> {
        let document = self.document();
        let slot = document.attributes_of(self.0.id).iter().find(|slot| slot.name == name)?;
        Some(document.text_at(slot.start, slot.len))
    }

    /// The value of an attribute. An empty attribute gives `Some("")`.
    #[inline]
    pub fn attribute(self, name: &str) -> Option<&'d str> {
        let document = self.document();
        let mut slots = document.attributes_of(self.0.id).iter();
        let slot = slots.find(|slot| document.names.get(slot.name) == name)?;
        Some(document.text_at(slot.start, slot.len))
    }

    /// All attributes in document order.
    #[inline]
    pub fn attributes(self) -> Attributes<'d> {
        let document = self.document();
        Attributes { document, slots: document.attributes_of(self.0.id).iter() }
    }

    /// The number of attributes.
    pub fn attribute_count(self) -> usize {
        self.document().data(self.0.id).len as usize
    }

    /// The value of the `id` attribute, if present.
    #[inline]
    pub fn xml_id(self) -> Option<&'d str> {
        self.value(Name::ID)
    }

    /// The child elements in document order.
    pub fn children(self) -> Children<'d> {
        Children(self.child_nodes())
    }

    /// The child elements of one name, in document order.
    pub fn children_named<'n>(
        self,
        name: &'n str,
    ) -> impl Iterator<Item = Element<'d>> + use<'d, 'n> {
        self.children().filter(move |child| child.name() == name)
    }

    /// The first child element of this name.
    pub fn child(self, name: &str) -> Option<Element<'d>> {
        self.children().find(|child| child.name() == name)
    }

    /// The children of all kinds, in document order.
    #[inline]
    pub fn child_nodes(self) -> ChildNodes<'d> {
        let data = self.document().data(self.0.id);
        ChildNodes { front: self.0.linked(data.first_child), back: self.0.linked(data.last_child) }
    }

    /// Whether there is no child of any kind.
    pub fn is_empty(self) -> bool {
        self.document().data(self.0.id).first_child == NONE
    }

    /// The element that contains this one.
    pub fn parent(self) -> Option<Element<'d>> {
        self.0.parent()
    }

    /// This element, its parent, and so on up to the root.
    pub fn ancestors(self) -> Ancestors<'d> {
        Ancestors(Some(self))
    }

    /// This element and all elements below it, in document order.
    pub fn descendants(self) -> Descendants<'d> {
        Descendants { next: Some(self.0), top: self.0.id }
    }

    /// The element's line number in the parsed text, starting at 1; 0 if the element was created after parsing.
    pub fn line(self) -> u32 {
        self.0.line()
    }
}

impl std::fmt::Debug for Element<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.0.fmt(f)
    }
}

/// Attributes of an element as (name, value), in document order.
#[derive(Clone)]
pub struct Attributes<'d> {
    document: &'d Document,
    slots: std::slice::Iter<'d, AttributeData>,
}

impl std::fmt::Debug for Attributes<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Attributes").finish_non_exhaustive()
    }
}

impl<'d> Iterator for Attributes<'d> {
    type Item = (&'d str, &'d str);

    #[inline]
    fn next(&mut self) -> Option<Self::Item> {
        let slot = self.slots.next()?;
        Some((self.document.names.get(slot.name), self.document.text_at(slot.start, slot.len)))
    }

    fn size_hint(&self) -> (usize, Option<usize>) {
        self.slots.size_hint()
    }
}

impl ExactSizeIterator for Attributes<'_> {}

/// Iterator over an element's child nodes, including comments and CDATA sections.
#[derive(Clone)]
pub struct ChildNodes<'d> {
    front: Option<Node<'d>>,
    back: Option<Node<'d>>,
}

impl std::fmt::Debug for ChildNodes<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("ChildNodes").finish_non_exhaustive()
    }
}

impl<'d> ChildNodes<'d> {
    fn take(&mut self, node: Node<'d>) -> Option<Node<'d>> {
        if self.front == self.back {
            (self.front, self.back) = (None, None);
        }
        Some(node)
    }
}

impl<'d> Iterator for ChildNodes<'d> {
    type Item = Node<'d>;

    #[inline]
    fn next(&mut self) -> Option<Node<'d>> {
        let node = self.front?;
        if self.front != self.back {
            self.front = node.next_sibling();
            return Some(node);
        }
        self.take(node)
    }
}

impl DoubleEndedIterator for ChildNodes<'_> {
    fn next_back(&mut self) -> Option<Self::Item> {
        let node = self.back?;
        if self.front != self.back {
            self.back = node.previous_sibling();
            return Some(node);
        }
        self.take(node)
    }
}

/// The child elements in document order, without comments and CDATA sections.
#[derive(Clone)]
pub struct Children<'d>(ChildNodes<'d>);

impl std::fmt::Debug for Children<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Children").finish_non_exhaustive()
    }
}

impl<'d> Iterator for Children<'d> {
    type Item = Element<'d>;

    #[inline]
    fn next(&mut self) -> Option<Element<'d>> {
        self.0.find_map(Node::as_element)
    }
}

impl DoubleEndedIterator for Children<'_> {
    fn next_back(&mut self) -> Option<Self::Item> {
        self.0.by_ref().rev().find_map(Node::as_element)
    }
}

/// Iterator over an element and its ancestors, ending at the root.
#[derive(Clone)]
pub struct Ancestors<'d>(Option<Element<'d>>);

impl std::fmt::Debug for Ancestors<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Ancestors").finish_non_exhaustive()
    }
}

impl<'d> Iterator for Ancestors<'d> {
    type Item = Element<'d>;

    #[inline]
    fn next(&mut self) -> Option<Element<'d>> {
        let element = self.0?;
        self.0 = element.parent();
        Some(element)
    }
}

/// An element and everything below it, in document order.
#[derive(Clone)]
pub struct Descendants<'d> {
    next: Option<Node<'d>>,
    top: u32,
}

impl std::fmt::Debug for Descendants<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Descendants").finish_non_exhaustive()
    }
}

impl<'d> Iterator for Descendants<'d> {
    type Item = Element<'d>;

    #[inline]
    fn next(&mut self) -> Option<Element<'d>> {
        loop {
            let node = self.next?;
            self.next = node.following(self.top);
            if let Some(element) = node.as_element() {
                return Some(element);
            }
        }
    }
}
