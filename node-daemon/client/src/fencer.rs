//! The fencer's client protocol: devices, topology levels, fencing requests and their history.

use std::time::Duration;

use cib_model::Document;
use cluster_ipc::client::{Client, ClientError};
use cluster_ipc::{Endpoint, Place};

use crate::TIMEOUT;

/// The call is synchronous, and a node may fence itself.
const SYNCHRONOUS_SELF: u32 = 4096 + 2;

/// A connection to the fencer of a node.
#[derive(Debug)]
pub struct Fencer {
    client: Client,
    call: u32,
    timeout: u32,
    wait_limit: Duration,
}

/// The result of a request to the fencer.
#[doc(alias = "FenceResult")]
#[derive(Debug)]
pub struct Ended {
    /// The answer as the fencer sent it.
    pub document: Document,
    exit: i32,
    status: i32,
    /// The exit reason, as reported by the component that failed.
    pub reason: Option<String>,
}

impl Ended {
    fn read(text: &str) -> Ended {
        let document = Document::parse(text).unwrap_or_else(|_| Document::new("st-reply"));
        let root = document.root();
        let number = |name| root.attribute(name).and_then(|v| v.parse().ok());
        let (exit, status) = (number("rc-code").unwrap_or(1), number("op-status").unwrap_or(4));
        let reason = root.attribute("exit-reason").map(str::to_owned);
        Ended { exit, status, reason, document }
    }

    /// Whether the request succeeded.
    pub fn is_ok(&self) -> bool {
        self.exit == 0 && self.status == 0
    }

    /// The result as a negative errno.
    pub fn error_number(&self) -> i32 {
        let root = self.document.root();
        root.attribute("st_rc").and_then(|v| v.parse::<i32>().ok()).unwrap_or(-61)
    }

    /// A description of the error code.
    pub fn error(&self) -> &'static str {
        match self.error_number() {
            -2 => "No such file or directory",
            -13 => "Permission denied",
            -19 => "No such device",
            -22 => "Invalid argument",
            -62 | -110 => "Timer expired",
            -71 => "Protocol error",
            -95 => "Operation not supported",
            -107 => "Transport endpoint is not connected",
            -113 => "No route to host",
            -125 => "Operation canceled",
            _ => "No data available",
        }
    }

    /// The exit reason, or else the description of the error code.
    pub fn why(&self) -> &str {
        self.reason.as_deref().unwrap_or_else(|| self.error())
    }
}

/// Builds an XML element for a request.
pub fn element(name: &str, attributes: &[(&str, &str)]) -> Document {
    let mut element = Document::new(name);
    let root = element.root_id();
    for (key, value) in attributes {
        element.set_attribute(root, key, value);
    }
    element
}

impl Fencer {
    /// Connects to the fencer with this client name, and a timeout for calls in seconds.
    ///
    /// # Errors
    /// When the fencer does not answer.
    pub fn connect(place: &Place, name: &str, timeout: u32) -> Result<Fencer, ClientError> {
        let mut client = Client::connect(place, Endpoint::Fencer)?;
        let register = element(
            "stonith_command",
            &[("t", "stonith-ng"), ("st_op", "register"), ("st_clientname", name)],
        );
        client.ask(&register.root().to_xml_compact(), TIMEOUT)?;
        // Whoever does the work gets all the time there is.
        let wait_limit = Duration::from_secs(u64::from(timeout) + 10);
        Ok(Fencer { client, call: 1, timeout, wait_limit })
    }

    /// Sets how long to wait for answers.
    pub fn with_wait_limit(self, wait_limit: Duration) -> Fencer {
        Fencer { wait_limit, ..self }
    }

    /// The timeout for calls, in seconds.
    pub fn timeout(&self) -> u32 {
        self.timeout
    }

    fn message(&mut self, operation: &str, options: u32, data: Option<&Document>) -> String {
        self.call += 1;
        let mut message = element(
            "stonith_command",
            &[
                ("t", "stonith-ng"),
                ("st_op", operation),
                ("st_callid", &self.call.to_string()),
                ("st_callopt", &options.to_string()),
                ("st_timeout", &self.timeout.to_string()),
            ],
        );
        let root = message.root_id();
        if let Some(data) = data {
            let parent = message.append_element(root, "st_calldata");
            message.copy_subtree(parent, data.root());
        }
        message.root().to_xml_compact()
    }

    /// Sends a request and waits for the answer.
    ///
    /// # Errors
    /// When the fencer does not answer.
    pub fn call(
        &mut self,
        operation: &str,
        options: u32,
        data: Option<&Document>,
    ) -> Result<Ended, ClientError> {
        let message = self.message(operation, SYNCHRONOUS_SELF | options, data);
        self.client.ask(&message, self.wait_limit).map(|text| Ended::read(&text))
    }

    /// Requests fencing of a node and waits for the result, with the timeout that the fencer reports.
    ///
    /// # Errors
    /// When the fencer does not answer.
    pub fn fence(&mut self, order: &Document) -> Result<Ended, ClientError> {
        let message = self.message("st_fence", 2, Some(order));
        self.client.send(&message, false, TIMEOUT)?;
        let mut wait_limit = self.wait_limit;
        loop {
            let ended = Ended::read(&self.client.event(wait_limit)?);
            let root = ended.document.root();
            match root.name() {
                "st-async-timeout-value" => {
                    let seconds = root.attribute("st_timeout").and_then(|s| s.parse::<u64>().ok());
                    wait_limit = Duration::from_secs(seconds.unwrap_or(0).min(86_400) + 10);
                }
                _ if root.attribute("st_op") == Some("st_fence") => return Ok(ended),
                _ => {}
            }
        }
    }
}
