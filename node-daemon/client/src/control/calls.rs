//! The format of calls between nodes. A request is the call's name on one line and its JSON on the next. Nodes of
//! different releases call each other, so the types of a call may only gain fields that have defaults.

use std::thread;
use std::time::Duration;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::{CallError, CallRequest, Control};

const INVALID_REQUEST: &str = "invalid request: ";
const BUSY_PAUSE: Duration = Duration::from_millis(500);
const BUSY_ATTEMPTS: usize = 20;

/// The last line of the answering process's output.
#[derive(Debug, Serialize, Deserialize)]
pub enum Reply {
    /// The call succeeded.
    Answer(Value),
    /// The call failed.
    Failed(String),
    /// This release has no call of that name.
    UnknownCall,
}

impl Reply {
    /// The reply to a request that cannot be parsed.
    pub fn invalid(error: &serde_json::Error) -> Reply {
        Reply::Failed(format!("{INVALID_REQUEST}{}", position(error)))
    }
}

/// The error's own text may quote a secret.
fn position(error: &serde_json::Error) -> String {
    format!("{:?} error at column {}", error.classify(), error.column())
}

impl Control {
    /// Makes the named call on a member. After [`CallError::Timeout`] or [`CallError::NotAMember`] it may or may not have run.
    pub fn ask<A: DeserializeOwned>(
        &self,
        node: &str,
        (name, request): (&str, &impl Serialize),
        is_secret: bool,
        timeout: Duration,
    ) -> Result<A, CallError> {
        let json =
            serde_json::to_string(request).map_err(|error| CallError::Failed(error.to_string()))?;
        let request =
            CallRequest { node: node.to_owned(), timeout, payload: format!("{name}\n{json}") };
        let output = self.call(request, is_secret)?;
        let last_line = output.rsplit('\n').next().unwrap_or_default();
        let invalid = |error| CallError::Failed(format!("invalid answer: {}", position(&error)));
        match serde_json::from_str(last_line).map_err(invalid)? {
            Reply::Answer(value) => serde_json::from_value(value).map_err(invalid),
            Reply::Failed(reason) if reason.starts_with(INVALID_REQUEST) => Err(CallError::Failed(
                format!("the node does not understand this request; upgrade it first ({reason})"),
            )),
            Reply::Failed(reason) => Err(CallError::Failed(reason)),
            Reply::UnknownCall => Err(CallError::OlderRelease),
        }
    }
}

/// Repeats a call for a while if the node is busy.
pub fn retry_while_busy<A>(call: impl Fn() -> Result<A, CallError>) -> Result<A, CallError> {
    let mut attempts = 1..BUSY_ATTEMPTS;
    loop {
        match call() {
            Err(CallError::Busy) if attempts.next().is_some() => thread::sleep(BUSY_PAUSE),
            result => return result,
        }
    }
}
