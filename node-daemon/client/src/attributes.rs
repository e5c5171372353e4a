//! The attribute manager: attributes of nodes that last until the node leaves the cluster.

use cib_model::Document;
use cluster_ipc::client::{Client, ClientError};
use cluster_ipc::{Endpoint, Place};

use crate::TIMEOUT;

/// A connection to the attribute manager of a node.
#[derive(Debug)]
pub struct Attributes(Client);

impl Attributes {
    /// Connects.
    ///
    /// # Errors
    /// When nobody answers there.
    pub fn connect(place: &Place) -> Result<Attributes, ClientError> {
        Client::connect(place, Endpoint::Attributes).map(Attributes)
    }

    /// Sends a request, an element `attrd_op`; gives the answer.
    ///
    /// # Errors
    /// When it does not answer.
    pub fn ask(&mut self, request: &Document) -> Result<Document, ClientError> {
        let answer = self.0.ask(&request.root().to_xml_compact(), TIMEOUT)?;
        Ok(Document::parse(&answer).unwrap_or_else(|_| Document::new("ack")))
    }

    /// The values of an attribute, with the names of the nodes that have it.
    ///
    /// # Errors
    /// When it does not answer.
    pub fn values(&mut self, name: &str) -> Result<Vec<(String, String)>, ClientError> {
        let answer = self.ask(&request([("task", Some("query")), ("attr_name", Some(name))]))?;
        Ok(values(&answer).map(|(node, value)| (node.to_owned(), value.to_owned())).collect())
    }
}

/// A request with those of these fields that have a value.
pub fn request<'f>(fields: impl IntoIterator<Item = (&'f str, Option<&'f str>)>) -> Document {
    let mut request = Document::new("attrd_op");
    let root = request.root_id();
    request.set_attribute(root, "t", "attrd");
    for (name, value) in fields {
        if let Some(value) = value {
            request.set_attribute(root, name, value);
        }
    }
    request
}

/// What the answer to a query has of each node that has the attribute: the node's name, and the value.
pub fn values(answer: &Document) -> impl Iterator<Item = (&str, &str)> {
    answer.root().children_named("node").filter_map(|node| {
        Some((node.attribute("attr_host").unwrap_or_default(), node.attribute("attr_value")?))
    })
}
