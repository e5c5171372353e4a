//! A client of the attribute manager, which holds transient node attributes. These last until the node leaves the
//! cluster.

use std::time::Duration;

use cib_model::Document;
use cluster_ipc::client::{Client, ClientError};
use cluster_ipc::{Endpoint, Place};

use crate::{Error, ErrorKind, Node, Result, TIMEOUT};

/// A connection to the attribute manager of a node.
#[derive(Debug)]
pub struct Attributes(Client);

impl Attributes {
    /// Connects to the attribute manager.
    ///
    /// # Errors
    /// When the connection fails.
    pub fn connect(place: &Place) -> Result<Attributes, ClientError> {
        Client::connect(place, Endpoint::Attributes).map(Attributes)
    }

    /// Sends a request, which is an `attrd_op` element, and returns the answer.
    ///
    /// # Errors
    /// When the attribute manager does not answer.
    pub fn ask(&mut self, request: &Document) -> Result<Document, ClientError> {
        let answer = self.0.ask(&request.root().to_xml_compact(), TIMEOUT)?;
        Ok(Document::parse(&answer).unwrap_or_else(|_| Document::new("ack")))
    }

    /// The values of an attribute, with the names of the nodes that have it.
    ///
    /// # Errors
    /// When the attribute manager does not answer.
    pub fn values(&mut self, name: &str) -> Result<Vec<(String, String)>, ClientError> {
        let answer = self.ask(&request([("task", Some("query")), ("attr_name", Some(name))]))?;
        Ok(values(&answer).map(|(node, value)| (node.to_owned(), value.to_owned())).collect())
    }

    /// As [`Attributes::ask`], but an acknowledgement that reports a failure is an error.
    fn submit(&mut self, client: &str, fields: &[(&str, Option<&str>)]) -> Result<Document> {
        let answer =
            self.ask(&request([("src", Some(client))].into_iter().chain(fields.to_vec())))?;
        let (kind, reason) = match answer.root().attribute("status") {
            None | Some("0" | "112") => return Ok(answer),
            Some("4") => (ErrorKind::PermissionDenied, "permission denied"),
            Some("76") => {
                (ErrorKind::Protocol, "it is malformed, or too many requests are waiting")
            }
            Some("124") => (ErrorKind::Timeout, "not all nodes confirmed it in time"),
            Some(_) => (ErrorKind::Rejected, "it was refused"),
        };
        Err(Error::new(kind, format!("the attribute manager failed the request: {reason}")))
    }

    pub(crate) fn query(
        &mut self,
        client: &str,
        name: &str,
        node: Option<&str>,
    ) -> Result<Vec<(String, Option<String>)>> {
        let fields = [("task", Some("query")), ("attr_name", Some(name)), ("attr_host", node)];
        let answer = self.submit(client, &fields)?;
        Ok(entries(&answer)
            .map(|(node, value)| (node.to_owned(), value.map(str::to_owned)))
            .collect())
    }

    pub(crate) fn update(&mut self, client: &str, update: &Update<'_>) -> Result<()> {
        let task = match update.task {
            Task::Value => "update",
            Task::Dampening => "update-delay",
            Task::Both => "update-both",
            Task::Rewrite => return self.submit(client, &[("task", Some("refresh"))]).map(drop),
        };
        let flag = |on| Some(if on { "1" } else { "0" });
        let kind = if update.utilization { "utilization" } else { "instance_attributes" };
        let fields = [
            ("task", Some(task)),
            ("attr_name", update.name),
            ("attr_regex", update.pattern),
            ("attr_value", update.value),
            ("attr_set_type", Some(kind)),
            ("attr_set", update.set),
            ("attr_dampening", update.dampening),
            ("attr_host", update.node),
            ("attr_is_remote", flag(update.remote)),
            ("attr_is_private", flag(update.private)),
            ("attr_sync_point", update.sync_point),
        ];
        self.submit(client, &fields).map(drop)
    }

    pub(crate) fn clear_failures(
        &mut self,
        client: &str,
        resource: Option<&str>,
        node: Option<&str>,
        operation: Option<(&str, Duration)>,
    ) -> Result<()> {
        let interval = operation.map(|(_, interval)| format!("{}ms", interval.as_millis()));
        let fields = [
            ("task", Some("clear-failure")),
            ("attr_host", node),
            ("attr_resource", resource),
            ("attr_clear_operation", operation.map(|(name, _)| name)),
            ("attr_clear_interval", interval.as_deref()),
            ("attr_is_remote", Some("0")),
        ];
        self.submit(client, &fields).map(drop)
    }
}

/// What an [`Update`] changes.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Task {
    /// The value.
    #[default]
    Value,
    /// The delay before a value is written to the CIB.
    Dampening,
    /// The value and the delay.
    Both,
    /// Change no value, but rewrite all transient attributes to the CIB.
    Rewrite,
}

/// An update of transient attributes.
#[derive(Debug, Clone, Default)]
pub struct Update<'a> {
    /// What to change.
    pub task: Task,
    /// The name of the attribute.
    pub name: Option<&'a str>,
    /// A regular expression that selects the attributes to update, used instead of an attribute name.
    pub pattern: Option<&'a str>,
    /// The attribute's new value; `None` deletes the attribute.
    pub value: Option<&'a str>,
    /// The node whose attribute is updated; `None` for the local node.
    pub node: Option<&'a str>,
    /// Whether `node` is a remote node.
    pub remote: bool,
    /// The id of the set in the CIB.
    pub set: Option<&'a str>,
    /// Whether it is a utilization attribute.
    pub utilization: bool,
    /// The delay, such as `5s`.
    pub dampening: Option<&'a str>,
    /// Whether it stays out of the CIB.
    pub private: bool,
    /// Where the update must be applied before it is acknowledged: `local` or `cluster`.
    pub sync_point: Option<&'a str>,
}

impl<'a> Update<'a> {
    /// Sets exactly this value on all nodes' attribute managers.
    pub(crate) fn literal(node: &'a Node, name: &'a str, value: Option<&'a str>) -> Result<Self> {
        // The protocol takes any five characters for the word in `value++` and `value+=N`.
        let operator = value.map(|value| value.chars().skip(5).take(2).collect::<String>());
        if matches!(operator.as_deref(), Some("++" | "+=")) {
            let message = format!("the value of '{name}' would be evaluated as an increment");
            return Err(Error::new(ErrorKind::InvalidInput, message));
        }
        Ok(Update {
            name: Some(name),
            value,
            node: Some(&node.name),
            remote: node.remote,
            sync_point: Some("cluster"),
            ..Update::default()
        })
    }
}

/// Builds a request to the attribute manager from name-value pairs, omitting the pairs whose value is `None`.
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

/// The node names and values in the answer to a query.
pub(crate) fn values(answer: &Document) -> impl Iterator<Item = (&str, &str)> {
    entries(answer).filter_map(|(node, value)| Some((node, value?)))
}

fn entries(answer: &Document) -> impl Iterator<Item = (&str, Option<&str>)> {
    let nodes = answer.root().children_named("node");
    nodes
        .map(|node| (node.attribute("attr_host").unwrap_or_default(), node.attribute("attr_value")))
}
