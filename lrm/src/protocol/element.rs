//! XML elements of the protocol: writing them, and reading their attributes.

use std::collections::BTreeSet;
use std::fmt::{self, Display, Write};
use std::sync::Arc;

use cib_text::escape::{Place, allowed, write_escaped};
use roxmltree::{Document, Node, ParsingOptions};

use super::{MAX_NODES, MAX_TEXT, ProtocolError};
use crate::operation::Parameters;

/// Parses within the protocol's bounds.
pub(super) fn parse(text: &str) -> Result<Document<'_>, ProtocolError> {
    if text.len() > MAX_TEXT {
        return Err(ProtocolError::TooLong(text.len()));
    }
    let options = ParsingOptions { allow_dtd: false, nodes_limit: MAX_NODES, ..Default::default() };
    Document::parse_with_options(text, options)
        .map_err(|error| ProtocolError::Xml(error.to_string()))
}

/// Exactly one well-formed XML element, carried as text inside a message.
#[derive(Clone, PartialEq, Eq)]
pub struct Payload(Arc<str>);

impl Payload {
    /// Checks that the text is one XML element, and drops anything around it.
    ///
    /// # Errors
    /// Fails if the text is not one well-formed element.
    pub fn new(text: &str) -> Result<Self, ProtocolError> {
        let document = parse(text)?;
        Ok(Self::of(document.root_element()))
    }

    /// The element as XML text.
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.0
    }

    pub(super) fn of(node: Node<'_, '_>) -> Self {
        // No namespace is in use here, so the element means the same elsewhere.
        Self(node.document().input_text()[node.range()].into())
    }
}

/// Payloads may hold passwords: only the size is shown.
impl fmt::Debug for Payload {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Payload({} bytes)", self.0.len())
    }
}

/// Builds the XML text of one message.
pub(super) struct Writer {
    text: String,
    /// Number and kind on a connection between machines; written into the root.
    number: Option<(u32, &'static str)>,
    open: Vec<&'static str>,
    in_tag: bool,
}

impl Writer {
    pub(super) fn new(number: Option<(u32, &'static str)>) -> Self {
        Self { text: String::with_capacity(512), number, open: Vec::new(), in_tag: false }
    }

    /// Begins an element; attributes follow.
    pub(super) fn begin(&mut self, name: &'static str) {
        self.end_tag();
        self.text.push('<');
        self.text += name;
        self.open.push(name);
        self.in_tag = true;
    }

    pub(super) fn attribute(&mut self, name: &str, value: impl Display) {
        let _ = write!(self.text, " {name}=\"");
        let _ = write_escaped(&allowed(&value.to_string()), Place::CibAttribute, &mut self.text);
        self.text.push('"');
    }

    pub(super) fn optional(&mut self, name: &str, value: Option<impl Display>) {
        if let Some(value) = value {
            self.attribute(name, value);
        }
    }

    /// Ends the element begun last.
    pub(super) fn end(&mut self) {
        let Some(name) = self.open.pop() else { return };
        if self.open.is_empty()
            && self.in_tag
            && let Some(number) = self.number.take()
        {
            self.write_number(number);
        }
        if std::mem::take(&mut self.in_tag) {
            self.text += "/>";
        } else {
            let _ = write!(self.text, "</{name}>");
        }
    }

    pub(super) fn payload(&mut self, payload: &Payload) {
        self.end_tag();
        self.text += payload.as_str();
    }

    /// Parameters; a name that cannot be an attribute's is written as an element.
    pub(super) fn parameters<'a>(
        &mut self,
        pairs: impl Iterator<Item = (&'a str, Option<&'a str>)>,
    ) {
        let (named, others): (Vec<_>, Vec<_>) =
            pairs.partition(|(name, _)| is_attribute_name(name));
        self.begin("attributes");
        for (name, value) in named {
            self.attribute(name, value.unwrap_or_default());
        }
        for (name, value) in others {
            self.begin("param");
            self.attribute("name", name);
            self.attribute("value", value.unwrap_or_default());
            self.end();
        }
        self.end();
    }

    pub(super) fn finish(mut self) -> String {
        while !self.open.is_empty() {
            self.end();
        }
        self.text
    }

    fn end_tag(&mut self) {
        if self.in_tag {
            if self.open.len() == 1
                && let Some(number) = self.number.take()
            {
                self.write_number(number);
            }
            self.text.push('>');
            self.in_tag = false;
        }
    }

    fn write_number(&mut self, (number, kind): (u32, &str)) {
        self.attribute("lrmd_remote_msg_id", number);
        self.attribute("lrmd_remote_msg_type", kind);
    }
}

fn is_attribute_name(name: &str) -> bool {
    let mut characters = name.chars();
    characters.next().is_some_and(|first| first.is_ascii_alphabetic() || first == '_')
        && characters.all(|next| next.is_ascii_alphanumeric() || matches!(next, '_' | '-' | '.'))
        // Such a name declares a namespace or is reserved.
        && !name.to_ascii_lowercase().starts_with("xml")
}

/// The number of a message between machines.
pub(super) fn message_number(root: Node<'_, '_>) -> Option<u32> {
    root.attribute("lrmd_remote_msg_id")?.trim().parse().ok()
}

/// The value of an attribute without which the message is refused.
pub(super) fn needed<'a>(
    node: Node<'a, '_>,
    attribute: &'static str,
) -> Result<&'a str, ProtocolError> {
    node.attribute(attribute)
        .ok_or_else(|| ProtocolError::Missing { element: node.tag_name().name().into(), attribute })
}

/// A number that is 0 when it is left out.
pub(super) fn number<T: std::str::FromStr + Default>(
    node: Node<'_, '_>,
    attribute: &'static str,
) -> Result<T, ProtocolError> {
    let Some(value) = node.attribute(attribute) else { return Ok(T::default()) };
    value.trim().parse().map_err(|_| ProtocolError::Value {
        attribute,
        value: value.into(),
        expected: "a number in range",
    })
}

/// The first child element of that name.
pub(super) fn child<'a, 'input>(node: Node<'a, 'input>, name: &str) -> Option<Node<'a, 'input>> {
    node.children().find(|child| child.has_tag_name(name))
}

/// The pairs below `attributes`; of equal names the first counts.
pub(super) fn pairs(node: Node<'_, '_>) -> Vec<(String, String)> {
    let Some(attributes) = child(node, "attributes") else { return Vec::new() };
    let named = attributes.attributes().map(|a| (a.name().to_owned(), a.value().to_owned()));
    let others = attributes.children().filter(|child| child.has_tag_name("param")).map(|param| {
        let text = |name| param.attribute(name).unwrap_or_default().to_owned();
        (text("name"), text("value"))
    });
    let mut seen = BTreeSet::new();
    named.chain(others).filter(|(name, _)| seen.insert(name.clone())).collect()
}

/// The parameters below `attributes`.
pub(super) fn parameters(node: Node<'_, '_>) -> Result<Parameters, ProtocolError> {
    let mut parameters = Parameters::new();
    for (name, value) in pairs(node) {
        parameters.insert(&name, &value).map_err(|_| ProtocolError::Value {
            attribute: "name",
            value: name,
            expected: "a parameter name, not empty and without `=`",
        })?;
    }
    Ok(parameters)
}
