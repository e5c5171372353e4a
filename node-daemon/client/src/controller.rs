//! The controller's client protocol: node queries, resource cleanup and node removal.

use std::time::Duration;

use cib_model::Document;
use cluster_ipc::client::{Client, ClientError};
use cluster_ipc::{Endpoint, Place};

use crate::TIMEOUT;

/// A connection to the controller of a node.
#[derive(Debug)]
pub struct Controller {
    client: Client,
    name: String,
    count: u32,
    wait_limit: Duration,
}

/// The addressing and contents of a request to the controller.
#[derive(Debug, Clone, Default)]
pub struct Request<'r> {
    /// Additional XML attributes for the request's outer message element.
    pub attributes: &'r [(&'r str, &'r str)],
    /// The recipient of the request: `crmd` for a node's controller, or `dc` for the DC's controller.
    pub system: &'r str,
    /// The name of the target node.
    pub host: Option<&'r str>,
    /// The XML payload of the request.
    pub payload: Option<&'r Document>,
}

impl Controller {
    /// Connects to the controller with `program` as the client name.
    ///
    /// # Errors
    /// When the connection fails.
    pub fn connect(place: &Place, program: &str) -> Result<Controller, ClientError> {
        let client = Client::connect(place, Endpoint::Controller)?;
        let pid = std::process::id();
        let mut controller =
            Controller { client, name: format!("{pid}_{program}"), count: 0, wait_limit: TIMEOUT };
        let mut options = Document::new("options");
        let root = options.root_id();
        let pid = pid.to_string();
        for (name, value) in [
            ("major_version", "1"),
            ("minor_version", "0"),
            ("client_name", program),
            ("client_uuid", pid.as_str()),
        ] {
            options.set_attribute(root, name, value);
        }
        controller.send(
            "hello",
            &Request { system: "crmd", payload: Some(&options), ..Request::default() },
        )?;
        Ok(controller)
    }

    /// Sets the timeout for answers.
    #[doc(alias = "timeout")]
    pub fn with_wait_limit(self, wait_limit: Duration) -> Controller {
        Controller { wait_limit, ..self }
    }

    fn send(&mut self, task: &str, request: &Request<'_>) -> Result<(), ClientError> {
        self.count += 1;
        let message = envelope(&self.name, task, self.count, request);
        self.client.send(&message, false, TIMEOUT).map(drop)
    }

    /// Sends a request and waits for the answer.
    ///
    /// # Errors
    /// When the controller does not answer.
    pub fn ask(&mut self, task: &str, request: &Request<'_>) -> Result<Document, ClientError> {
        self.send(task, request)?;
        loop {
            let answer = self.client.event(self.wait_limit)?;
            if let Ok(answer) = Document::parse(&answer) {
                return Ok(answer);
            }
        }
    }

    /// The name of the node with this id, or of the local node if `id` is `None`. Returns `None` if the controller does
    /// not know the node.
    ///
    /// # Errors
    /// When the controller does not answer.
    pub fn name_of(&mut self, id: Option<&str>) -> Result<Option<String>, ClientError> {
        let id = id.map(|id| ("id", id));
        let request = Request { attributes: id.as_slice(), system: "crmd", ..Request::default() };
        let answer = self.ask("node-info", &request)?;
        Ok(payload(&answer).and_then(|node| node.attribute("uname")).map(str::to_owned))
    }

    /// The name of the DC, once one is elected.
    ///
    /// # Errors
    /// When no controller answers.
    pub fn dc(&mut self) -> Result<Option<String>, ClientError> {
        let answer = self.ask("ping", &Request { system: "dc", ..Request::default() })?;
        Ok(answer.root().attribute("src").map(str::to_owned))
    }

    /// Sends a request without waiting for an answer.
    ///
    /// # Errors
    /// When the connection is closed.
    pub fn tell(&mut self, task: &str, request: &Request<'_>) -> Result<(), ClientError> {
        self.send(task, request)
    }
}

/// Wraps a request in the XML envelope of the controller protocol.
pub(crate) fn envelope(sender: &str, task: &str, count: u32, request: &Request<'_>) -> String {
    let mut message = Document::new("message");
    let root = message.root_id();
    let seconds = jiff::Timestamp::now().as_second();
    let reference = format!("{task}-{sender}-{seconds}-{count}");
    let mut set = |name: &str, value: &str| message.set_attribute(root, name, value);
    set("t", "crmd");
    set("subt", "request");
    set("version", policy_engine::transition::FEATURE_SET);
    set("reference", &reference);
    set("crm_sys_from", sender);
    if let Some(host) = request.host {
        set("crm_host_to", host);
    }
    set("crm_sys_to", request.system);
    set("crm_task", task);
    for (name, value) in request.attributes {
        set(name, value);
    }
    if let Some(payload) = request.payload {
        let parent = message.append_element(root, "crm_xml");
        message.copy_subtree(parent, payload.root());
    }
    message.root().to_xml_compact()
}

/// The payload inside the XML envelope of an answer.
pub fn payload(answer: &Document) -> Option<cib_model::Element<'_>> {
    answer.root().child("crm_xml")?.children().next()
}
