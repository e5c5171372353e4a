//! The supervisor's client protocol: the state of a node's daemons, and shutdown.

use std::time::{Duration, Instant};

use cib_model::Document;
use cluster_ipc::client::{Client, ClientError};
use cluster_ipc::{Endpoint, Place};

use crate::TIMEOUT;
use crate::controller::{Request, envelope, payload};

/// A connection to the supervisor of a node.
#[derive(Debug)]
pub struct Supervisor {
    client: Client,
    name: String,
}

impl Supervisor {
    /// Connects to the supervisor with `program` as the client name.
    ///
    /// # Errors
    /// When the connection fails.
    pub fn connect(place: &Place, program: &str) -> Result<Supervisor, ClientError> {
        let client = Client::connect(place, Endpoint::Supervisor)?;
        Ok(Supervisor { client, name: format!("{}_{program}", std::process::id()) })
    }

    fn order(&mut self, task: &str) -> Result<(), ClientError> {
        let request = Request { system: "pacemakerd", ..Request::default() };
        self.client.ask(&envelope(&self.name, task, 1, &request), TIMEOUT).map(drop)
    }

    /// The state of the daemons, such as `running`, and when it was observed, in epoch seconds.
    ///
    /// # Errors
    /// When the supervisor does not answer.
    pub fn state(&mut self) -> Result<(String, i64), ClientError> {
        self.order("ping")?;
        let event = self.client.event(TIMEOUT)?;
        let answer = Document::parse(&event).unwrap_or_else(|_| Document::new("message"));
        let ping = payload(&answer);
        let text = |name| ping.and_then(|ping| ping.attribute(name)).unwrap_or_default();
        Ok((text("pacemakerd_state").to_owned(), text("crm-timestamp").parse().unwrap_or(0)))
    }

    /// Makes the node leave the cluster and shut down, and waits until it stops responding.
    ///
    /// # Errors
    /// When the supervisor does not answer, or is still running after `wait_limit`.
    pub fn shut_down(mut self, wait_limit: Duration) -> Result<(), ClientError> {
        self.order("quit")?;
        let end = Instant::now() + wait_limit;
        while Instant::now() < end {
            match self.client.event(end - Instant::now()) {
                Ok(_) => {}
                Err(ClientError::Timeout(waited)) => return Err(ClientError::Timeout(waited)),
                Err(_) => return Ok(()),
            }
        }
        Ok(())
    }
}
