//! A tree of elements that can be changed. The product's own would let it judge itself.

use std::fmt::{self, Display};

use super::Pairs;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Element {
    pub name: String,
    pub attributes: Pairs,
    pub children: Vec<Element>,
}

impl Element {
    pub fn new(name: &str, attributes: &[(&str, &str)]) -> Element {
        let attributes = attributes.iter().map(|(n, v)| (n.to_string(), v.to_string())).collect();
        Element { name: name.into(), attributes, children: Vec::new() }
    }

    pub fn parse(text: &str) -> Option<Element> {
        fn convert(node: roxmltree::Node) -> Element {
            let attributes: Vec<_> = node.attributes().map(|a| (a.name(), a.value())).collect();
            let children =
                node.children().filter(|child| child.is_element()).map(convert).collect();
            Element { children, ..Element::new(node.tag_name().name(), &attributes) }
        }
        Some(convert(roxmltree::Document::parse(text).ok()?.root_element()))
    }

    /// Empty if the attribute is missing.
    pub fn get(&self, name: &str) -> &str {
        self.attributes.iter().find(|(known, _)| known == name).map_or("", |(_, value)| value)
    }

    /// An empty value removes the attribute.
    pub fn set(&mut self, name: &str, value: &str) {
        match self.attributes.iter_mut().find(|(known, _)| known == name) {
            Some((_, old)) => *old = value.into(),
            None => self.attributes.push((name.into(), value.into())),
        }
        self.attributes.retain(|(known, value)| known != name || !value.is_empty());
    }

    /// The first element that matches, depth first.
    pub fn find(&mut self, matches: &dyn Fn(&Element) -> bool) -> Option<&mut Element> {
        if matches(self) {
            return Some(self);
        }
        self.children.iter_mut().find_map(|child| child.find(matches))
    }

    /// The first child that matches, after appending `new` if there is none.
    pub fn child_or(&mut self, matches: impl Fn(&Element) -> bool, new: Element) -> &mut Element {
        let index = self.children.iter().position(matches).unwrap_or_else(|| {
            self.children.push(new);
            self.children.len() - 1
        });
        &mut self.children[index]
    }

    pub fn section(&mut self, name: &str) -> &mut Element {
        self.child_or(|child| child.name == name, Element::new(name, &[]))
    }

    /// Children come before their parent.
    pub fn visit(&mut self, visitor: &mut impl FnMut(&mut Element)) {
        self.children.iter_mut().for_each(|child| child.visit(visitor));
        visitor(self);
    }
}

impl Display for Element {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "<{}", self.name)?;
        for (name, value) in &self.attributes {
            let value = value.replace('&', "&amp;").replace('<', "&lt;").replace('"', "&quot;");
            write!(out, " {name}=\"{value}\"")?;
        }
        write!(out, ">")?;
        self.children.iter().try_for_each(|child| child.fmt(out))?;
        write!(out, "</{}>", self.name)
    }
}
