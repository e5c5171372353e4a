//! XPath 1.0 over a [`Document`], which clients, CLI tools and ACLs use to select parts of a CIB.
//!
//! All of XPath 1.0 is supported except variables and namespaces. A CIB has no text nodes, so `text()` matches nothing
//! and the string value of an element is empty. An evaluation visits at most [`MAX_VISITS`] nodes, which bounds its run
//! time.
//!
//! ```
//! use cib_model::Document;
//! use cib_model::xpath::{Match, XPath};
//!
//! let document = Document::parse(r#"<nodes><node id="1" uname="a"/><node id="2" uname="b"/></nodes>"#)?;
//! let path = XPath::parse("//node[@uname='b']")?;
//! let [Match::Element(node)] = path.select(&document)?[..] else { panic!() };
//! assert_eq!(node.xml_id(), Some("2"));
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

mod axes;
mod evaluate;
mod expression;
mod functions;
mod lexer;
mod parser;
mod reach;
mod value;

use thiserror::Error;

use crate::document::{Document, Element, Node};
use expression::Expression;
pub(crate) use reach::Reach;
use value::Value;

/// How many nodes one evaluation may visit.
pub const MAX_VISITS: u64 = 50_000_000;

/// An XPath expression that was read once and can be evaluated on any document.
#[derive(Clone, Debug)]
pub struct XPath {
    expression: Expression,
}

/// One node an expression selects.
#[derive(Copy, Clone, Debug, PartialEq)]
pub enum Match<'d> {
    /// The document node (`/`), which is the parent of the root element.
    Root,
    /// An element, the outermost one included.
    Element(Element<'d>),
    /// An attribute of an element.
    Attribute {
        /// The element that has the attribute.
        owner: Element<'d>,
        /// The name of the attribute.
        name: &'d str,
        /// The text of the attribute.
        value: &'d str,
    },
    /// A comment, which `comment()` selects.
    Comment(Node<'d>),
}

/// Why an expression cannot be read or evaluated.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum XPathError {
    /// The expression has a syntax error.
    #[error("at character {at}: expected {expected}")]
    Syntax {
        /// The character position of the error, starting at 1.
        at: usize,
        /// A description of the syntax expected at that position.
        expected: &'static str,
    },
    /// A function that does not exist.
    #[error("unknown function {0}()")]
    UnknownFunction(String),
    /// A function with the wrong number of arguments, or arguments of the wrong kind.
    #[error("{function}() takes {takes}")]
    Arguments {
        /// The name of the function, such as `count`.
        function: &'static str,
        /// A description of the arguments that the function takes.
        takes: &'static str,
    },
    /// The expression gives a string, number or boolean where a node set is required.
    #[error("expected an expression that selects nodes")]
    NotNodes,
    /// The evaluation exceeded the limit of [`MAX_VISITS`] node visits.
    #[error("the expression visits more than {MAX_VISITS} nodes")]
    TooExpensive,
}

impl XPath {
    /// Parses an XPath expression.
    ///
    /// # Errors
    /// Fails if the expression is invalid. A syntax error includes its position.
    pub fn parse(text: &str) -> Result<XPath, XPathError> {
        Ok(XPath { expression: parser::parse(text)? })
    }

    /// Returns the nodes that the expression selects, in document order.
    ///
    /// # Errors
    /// Fails if the result is not a node set, a function has invalid arguments, or [`MAX_VISITS`] is exceeded.
    pub fn select<'d>(&self, document: &'d Document) -> Result<Vec<Match<'d>>, XPathError> {
        match evaluate::evaluate(&self.expression, document, MAX_VISITS)? {
            Value::Nodes(nodes) => Ok(nodes.into_iter().map(Match::from).collect()),
            _ => Err(XPathError::NotNodes),
        }
    }

    /// Returns the elements that the expression selects, in document order. Other kinds of node are skipped.
    ///
    /// # Errors
    /// The same as for [`XPath::select`].
    pub fn elements<'d>(&self, document: &'d Document) -> Result<Vec<Element<'d>>, XPathError> {
        let matches = self.select(document)?;
        let element = |one: Match<'d>| match one {
            Match::Element(element) => Some(element),
            _ => None,
        };
        Ok(matches.into_iter().filter_map(element).collect())
    }

    /// Evaluates the expression and converts the result to a string. A node set gives the string value of its first
    /// node.
    ///
    /// # Errors
    /// Fails if a function has invalid arguments or [`MAX_VISITS`] is exceeded.
    pub fn text(&self, document: &Document) -> Result<String, XPathError> {
        Ok(evaluate::evaluate(&self.expression, document, MAX_VISITS)?.to_text())
    }
}

#[cfg(test)]
mod tests;
