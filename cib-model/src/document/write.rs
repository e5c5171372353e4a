//! Serializes a document in exactly Pacemaker's format, because digests are computed over the text.

use std::fmt::{self, Write};

use cib_text::escape::{Place, write_escaped};

use super::{Document, Element, Node, NodeKind};

/// Bytes of the result of an operation, which is most of what is written.
const USUAL_MESSAGE: usize = 1000;

/// How to lay out the text.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Layout {
    /// Two spaces per level and one node per line.
    Pretty,
    /// No white space between nodes.
    Compact,
}

impl Document {
    /// Serializes the document as indented XML, as in CIB files and tool output: two spaces per level, one tag per
    /// line, no XML declaration, and a trailing newline.
    pub fn to_xml(&self) -> String {
        self.root().to_xml()
    }
}

impl Element<'_> {
    /// Serializes this element as indented XML, as if it were the root.
    pub fn to_xml(self) -> String {
        let mut out = String::new();
        write(self.as_node(), Layout::Pretty, 0, &keep_all, &mut out).unwrap_or_default();
        out
    }

    /// Serializes this element as indented XML, starting at indentation level `depth`.
    pub fn to_xml_at(self, depth: usize) -> String {
        let mut out = String::new();
        write(self.as_node(), Layout::Pretty, depth, &keep_all, &mut out).unwrap_or_default();
        out
    }

    /// This element on one line, without a newline at the end.
    pub fn to_xml_compact(self) -> String {
        self.as_node().to_xml_compact()
    }

    /// Writes the compact form with only those attributes whose name `keep` accepts.
    pub fn write_compact(self, out: &mut impl Write, keep: impl Fn(&str) -> bool) -> fmt::Result {
        write(self.as_node(), Layout::Compact, 0, &keep, out)
    }
}

impl Node<'_> {
    /// This node on one line, without a newline at the end.
    pub fn to_xml_compact(self) -> String {
        let mut out = String::with_capacity(USUAL_MESSAGE);
        write(self, Layout::Compact, 0, &keep_all, &mut out).unwrap_or_default();
        out
    }
}

fn keep_all(_: &str) -> bool {
    true
}

fn write(
    top: Node<'_>,
    layout: Layout,
    depth: usize,
    keep: &impl Fn(&str) -> bool,
    out: &mut impl Write,
) -> fmt::Result {
    let mut node = top;
    let mut level = depth;
    loop {
        if let Some(packed) = node.as_element().filter(|element| element.packed().is_some()) {
            write(Document::from_subtree(packed).root().as_node(), layout, level, keep, out)?;
        } else {
            indent(layout, level, out)?;
            let first_child = start(node, keep, out)?;
            end_line(layout, out)?;
            if let Some(child) = first_child {
                node = child;
                level += 1;
                continue;
            }
        }
        // Up until there is a next sibling, closing elements on the way.
        loop {
            if node == top {
                return Ok(());
            }
            if let Some(sibling) = node.next_sibling() {
                node = sibling;
                break;
            }
            let Some(parent) = node.parent() else { return Ok(()) };
            level -= 1;
            indent(layout, level, out)?;
            write!(out, "</{}>", parent.name())?;
            end_line(layout, out)?;
            node = parent.as_node();
        }
    }
}

/// Writes a node up to its content, and returns the first child if there is content.
fn start<'d>(
    node: Node<'d>,
    keep: &impl Fn(&str) -> bool,
    out: &mut impl Write,
) -> Result<Option<Node<'d>>, fmt::Error> {
    let Some(element) = node.as_element() else {
        match node.kind() {
            NodeKind::CData => write!(out, "<![CDATA[{}]]>", node.text())?,
            _ => write!(out, "<!--{}-->", node.text())?,
        }
        return Ok(None);
    };
    out.write_char('<')?;
    out.write_str(element.name())?;
    for (name, value) in element.attributes().filter(|(name, _)| keep(name)) {
        out.write_char(' ')?;
        out.write_str(name)?;
        out.write_str("=\"")?;
        write_escaped(value, Place::CibAttribute, out)?;
        out.write_char('"')?;
    }
    let first_child = element.child_nodes().next();
    out.write_str(if first_child.is_some() { ">" } else { "/>" })?;
    Ok(first_child)
}

fn indent(layout: Layout, level: usize, out: &mut impl Write) -> fmt::Result {
    match layout {
        Layout::Pretty => (0..level).try_for_each(|_| out.write_str("  ")),
        Layout::Compact => Ok(()),
    }
}

fn end_line(layout: Layout, out: &mut impl Write) -> fmt::Result {
    match layout {
        Layout::Pretty => out.write_char('\n'),
        Layout::Compact => Ok(()),
    }
}
