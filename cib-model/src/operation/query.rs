//! Returns parts of the CIB.

use cluster_types::log;

use super::change::Place;
use super::error::OperationError;
use super::options::CallOptions;
use super::request::Request;
use super::section::section_element;
use crate::document::{Document, Element};
use crate::patch::path_of;
use crate::xpath::{Match, XPath, XPathError};

/// Copies the selected part of a CIB into a new document. Multiple XPath matches are wrapped in an `xpath-query`
/// element.
///
/// # Errors
/// Fails if nothing matches.
pub(crate) fn part_at(
    document: &Document,
    place: Place<'_>,
    children: bool,
) -> Result<Document, OperationError> {
    let expression = match place {
        Place::Section(section) => {
            let element = section_element(document, section);
            return element.map(|e| copy(e, !children)).ok_or(OperationError::NotFound);
        }
        Place::XPath { expression, .. } => expression,
    };
    match select(document, expression)?[..] {
        [] => Err(OperationError::NotFound),
        [Match::Root] => Ok(copy(document.root(), !children)),
        [Match::Element(element)] => Ok(copy(element, !children)),
        ref matches => Ok(collect(document, matches)),
    }
}

pub(super) fn query(document: &Document, request: &Request) -> Result<Document, OperationError> {
    if let Some(expression) = request.xpath()
        && request.options.has(CallOptions::XPATH_ADDRESS)
    {
        let matches = select(document, expression)?;
        if !matches.is_empty() {
            return Ok(addresses(&matches));
        }
    }
    part_at(document, request.place(), !request.options.has(CallOptions::NO_CHILDREN))
}

fn select<'d>(document: &'d Document, expression: &str) -> Result<Vec<Match<'d>>, OperationError> {
    let path = XPath::parse(expression);
    path.and_then(|path| path.select(document)).map_err(|error| {
        if error == XPathError::TooExpensive {
            return OperationError::TooExpensive;
        }
        log::info!("{expression:?} matches nothing: {error}");
        OperationError::NotFound
    })
}

fn copy(element: Element<'_>, bare: bool) -> Document {
    if !bare {
        return Document::from_subtree(element);
    }
    let mut document = Document::new(element.name());
    let root = document.root_id();
    for (name, value) in element.attributes() {
        document.set_attribute(root, name, value);
    }
    document
}

fn collect(document: &Document, matches: &[Match<'_>]) -> Document {
    let mut result = Document::new("xpath-query");
    let root = result.root_id();
    for one in matches {
        match *one {
            Match::Root => {
                result.copy_subtree(root, document.root());
            }
            Match::Element(element) => {
                result.copy_subtree(root, element);
            }
            Match::Attribute { name, value, .. } => result.set_attribute(root, name, value),
            Match::Comment(comment) => {
                result.append_comment(root, comment.text());
            }
        }
    }
    result
}

fn addresses(matches: &[Match<'_>]) -> Document {
    let mut result = Document::new("xpath-query");
    let root = result.root_id();
    for one in matches {
        if let Match::Element(element) = one {
            let address = result.append_element(root, "xpath-query-path");
            result.set_attribute(address, "id", &path_of(*element));
        }
    }
    result
}
