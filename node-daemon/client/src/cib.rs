//! The CIB manager: the configuration and the status of the cluster, to read and to change.

use std::path::PathBuf;
use std::time::Duration;

use cib_model::operation::{CallOptions, Operation};
use cib_model::{Document, schema, validate};
use cluster_ipc::client::{Client, ClientError};
use cluster_ipc::parts::{MAX_TEXT, MessageError};
use cluster_ipc::{Endpoint, Place};

use crate::edit::Edit;
use crate::fencer::element;
use crate::{Cluster, TIMEOUT};

/// How many schema violations an error message names.
const NAMED_FINDINGS: usize = 3;

/// A request to the CIB manager: an update or a query.
#[derive(Debug, Clone, Default)]
pub struct Call<'c> {
    /// The CIB section, or the XPath expression, that the request applies to.
    pub section: Option<&'c str>,
    /// The bitwise OR of the option bits of [`CallOptions`].
    pub options: u32,
    /// The XML input of the request.
    pub data: Option<Document>,
}

/// Why a call failed.
#[derive(Debug, thiserror::Error)]
pub enum CibError {
    /// The CIB manager is unreachable, or does not answer.
    #[error(transparent)]
    Connection(#[from] ClientError),
    /// The CIB manager refused the request. The error message explains the result code, and names any schema
    /// violations.
    #[error("the CIB manager refused: {}", refusal(*.code, .reason.as_deref(), .output.as_deref()))]
    Refused {
        /// Negative code of the CIB manager, as [`cib_model::operation::OperationError::code`] gives them.
        code: i32,
        /// The reason as text, if the CIB manager provides one.
        reason: Option<String>,
        /// The XML output that came with the refusal.
        output: Option<Box<Document>>,
    },
    /// The answer is malformed.
    #[error("malformed answer from the CIB manager")]
    Senseless,
}

pub(crate) fn refusal(code: i32, reason: Option<&str>, output: Option<&Document>) -> String {
    let meaning = match crate::error::meaning(code).1 {
        Some(text) => text.to_owned(),
        None if (-133..0).contains(&code) => std::io::Error::from_raw_os_error(-code).to_string(),
        None => format!("unknown result code {code}"),
    };
    // With this code the output is the rejected CIB.
    let findings = output.filter(|_| code == -203).map(violations).unwrap_or_default();
    let details: Vec<_> = reason.map(str::to_owned).into_iter().chain(findings).collect();
    if details.is_empty() { meaning } else { format!("{meaning}: {}", details.join("; ")) }
}

fn violations(cib: &Document) -> Vec<String> {
    let Ok(schema) = schema::claimed(cib) else { return Vec::new() };
    let findings = validate::validate(cib, schema).into_iter().take(NAMED_FINDINGS);
    findings
        .map(|finding| {
            let id = finding.xml_id.map(|id| format!(" id={id:?}")).unwrap_or_default();
            format!("<{}{id}>: {}", finding.name, finding.problem)
        })
        .collect()
}

#[doc(hidden)]
pub use cib_model::acl::with_schema;

/// A connection to the CIB manager.
#[derive(Debug)]
pub struct Cib {
    client: Client,
    call: u32,
    user: Option<String>,
    as_2_1: bool,
    /// The cluster of this connection, and the state directory of its node.
    #[doc(hidden)]
    pub node: (Cluster, PathBuf),
}

fn command(attributes: &[(&str, &str)]) -> Document {
    element("cib_command", attributes)
}

impl Cib {
    /// Connects to the CIB manager with `program` as the client name.
    ///
    /// # Errors
    /// When the connection fails.
    pub fn connect(place: &Place, program: &str) -> Result<Cib, CibError> {
        let mut client = Client::connect(place, Endpoint::CibWrite)?;
        let register = command(&[
            ("t", "cib"),
            ("cib_op", "register"),
            ("cib_clientname", program),
            ("cib_callopt", "4096"),
        ]);
        let reply = client.ask(&register.root().to_xml_compact(), TIMEOUT)?;
        let reply = Document::parse(&reply).map_err(|_| CibError::Senseless)?;
        let node = (Cluster::at(place.clone()).with_name(program), place.state_directory());
        match reply.root().attribute("cib_clientid") {
            Some(_) => Ok(Cib { client, call: 1, user: None, as_2_1: false, node }),
            None => Err(CibError::Senseless),
        }
    }

    /// Makes requests on a user's behalf; only root and the cluster's user may.
    pub fn act_for(&mut self, user: Option<&str>) {
        self.user = user.map(str::to_owned);
    }

    /// Asks the node to convert the CIB as it does for clients of Pacemaker 2.1.
    pub fn use_dialect_2_1(&mut self) {
        self.as_2_1 = true;
    }

    /// Sends a request and returns its output.
    ///
    /// # Errors
    /// When the CIB manager refuses the request, or does not answer.
    pub fn call(
        &mut self,
        operation: Operation,
        call: &Call<'_>,
    ) -> Result<Option<Document>, CibError> {
        let text = self.command(operation, call, CallOptions::SYNCHRONOUS).root().to_xml_compact();
        // The server would close the connection without saying why. Its limit includes a NUL at the end.
        if text.len() >= MAX_TEXT {
            return Err(ClientError::from(MessageError::TooLong { limit: MAX_TEXT }).into());
        }
        let reply = self.client.ask(&text, TIMEOUT)?;
        let reply = Document::parse(&reply).map_err(|_| CibError::Senseless)?;
        let root = reply.root();
        let code = root.attribute("cib_rc").and_then(|code| code.parse().ok());
        let data = root.child("cib_calldata").and_then(|data| data.children().next());
        let output = data.map(Document::from_subtree);
        match code.ok_or(CibError::Senseless)? {
            0 => Ok(output),
            code => {
                let reason = root.attribute("cib_reason").map(str::to_owned);
                Err(CibError::Refused { code, reason, output: output.map(Box::new) })
            }
        }
    }

    fn command(&mut self, operation: Operation, call: &Call<'_>, options: CallOptions) -> Document {
        self.call += 1;
        let options = call.options | options.0;
        let mut command = command(&[("t", "cib"), ("cib_op", operation.wire_name())]);
        let root = command.root_id();
        if let Some(section) = call.section {
            command.set_attribute(root, "cib_section", section);
        }
        if let Some(user) = &self.user {
            command.set_attribute(root, "cib_user", user);
        }
        if self.as_2_1 {
            command.set_attribute(root, "cib_dialect", "2.1");
        }
        command.set_attribute(root, "cib_callid", &self.call.to_string());
        command.set_attribute(root, "cib_callopt", &options.to_string());
        if let Some(data) = &call.data {
            let parent = command.append_element(root, "cib_calldata");
            command.copy_subtree(parent, data.root());
        }
        command
    }

    /// Applies all edits or none.
    pub fn apply(&mut self, edits: &[Edit]) -> Result<(), CibError> {
        match edits {
            [] => return Ok(()),
            [edit] => return self.call(edit.operation, &edit.call()).map(drop),
            _ => {}
        }
        let mut transaction = Document::new("cib_transaction");
        for edit in edits {
            let command = self.command(edit.operation, &edit.call(), CallOptions::TRANSACTION);
            transaction.copy_subtree(transaction.root_id(), command.root());
        }
        let commit = Call { data: Some(transaction), ..Call::default() };
        self.call(Operation::CommitTransaction, &commit).map(drop)
    }

    /// The whole CIB, filtered by the caller's ACLs.
    ///
    /// # Errors
    /// When the CIB manager refuses the request, or does not answer.
    pub fn query(&mut self) -> Result<Document, CibError> {
        self.call(Operation::Query, &Call::default())?.ok_or(CibError::Senseless)
    }
}

/// Raw notifications of the CIB's changes. [`Watch`](crate::Watch) interprets them, and reconnects.
#[derive(Debug)]
pub struct Changes(Client);

impl Changes {
    /// Subscribes to CIB changes with `program` as the client name.
    ///
    /// # Errors
    /// When the connection fails.
    pub fn subscribe(place: &Place, program: &str) -> Result<Changes, ClientError> {
        let mut client = Client::connect(place, Endpoint::CibRead)?;
        for attributes in [
            &[("t", "cib"), ("cib_op", "register"), ("cib_clientname", program)][..],
            &[
                ("cib_op", "cib_notify"),
                ("cib_notify_type", "cib_diff_notify"),
                ("cib_notify_activate", "1"),
            ],
        ] {
            client.ask(&command(attributes).root().to_xml_compact(), TIMEOUT)?;
        }
        Ok(Changes(client))
    }

    /// Waits for the next change, and returns a `notify` element with the diff.
    ///
    /// # Errors
    /// When `wait_limit` expires, or the connection is closed.
    pub fn next(&mut self, wait_limit: Duration) -> Result<String, ClientError> {
        self.0.event(wait_limit)
    }
}
