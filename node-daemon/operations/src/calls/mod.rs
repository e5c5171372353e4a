//! Runs a function of this program on another member of the ring, in a process that its node starts.
//!
//! A request is the call's name on one line and its JSON on the next. Nodes of different releases call each other, so
//! the types of a call may only gain fields that have defaults.

mod answer;
mod embedded;

use std::convert::Infallible;
use std::fmt::Display;
use std::path::Path;
use std::time::Duration;

pub use cluster_client::control::{CallError, Here};
use cluster_client::control::{CallRequest, Control};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::Value;

pub use self::answer::serve;
pub use self::embedded::Embedded;

/// A request that the addressed node answers with the rights and environment of its daemon.
pub trait Call: Serialize + DeserializeOwned {
    /// Unique, and the same in all releases.
    const NAME: &'static str;
    /// The request or its answer has a secret, so an unencrypted ring gives [`CallError::NotEncrypted`].
    const SECRET: bool = false;
    /// The result that is sent back.
    type Answer: Serialize + DeserializeOwned;

    /// Its text becomes [`CallError::Failed`].
    type Error: Display;

    /// Runs on the addressed node.
    fn answer(self, here: &Here) -> Result<Self::Answer, Self::Error>;
}

/// The same in all releases.
const INVALID_REQUEST: &str = "invalid request: ";

/// The last line of the answering process's output.
#[derive(Serialize, Deserialize)]
enum Reply {
    /// The call succeeded.
    Answer(Value),
    /// The call failed.
    Failed(String),
    /// This release has no call of that name.
    UnknownCall,
}

/// Makes a call through the local node with this state directory. After [`CallError::Timeout`] or
/// [`CallError::NotAMember`] it may or may not have run.
pub fn ask<C: Call>(
    state: &Path,
    node: &str,
    call: &C,
    timeout: Duration,
) -> Result<C::Answer, CallError> {
    let json = serde_json::to_string(call).map_err(|error| CallError::Failed(error.to_string()))?;
    let payload = format!("{}\n{json}", C::NAME);
    let request = CallRequest { node: node.to_owned(), timeout, payload };
    let output = Control::at(state).call(request, C::SECRET)?;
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

/// The error's own text may quote a secret.
fn position(error: &serde_json::Error) -> String {
    format!("{:?} error at column {}", error.classify(), error.column())
}

/// Answers a call of type `C`.
fn run<C: Call>(here: &Here, json: &str) -> Reply {
    run_with(json, |call: C| call.answer(here))
}

fn run_with<C: Call>(json: &str, answer: impl FnOnce(C) -> Result<C::Answer, C::Error>) -> Reply {
    let call = serde_json::from_str::<C>(json);
    let call = call.map_err(|error| format!("{INVALID_REQUEST}{}", position(&error)));
    let answer = call.and_then(|call| answer(call).map_err(|error| error.to_string()));
    let value = answer.and_then(|it| serde_json::to_value(it).map_err(|e| e.to_string()));
    value.map_or_else(Reply::Failed, Reply::Answer)
}

/// Asks for the release of the node's running daemon.
#[derive(Serialize, Deserialize)]
pub struct Version;

impl Call for Version {
    const NAME: &'static str = "version";
    type Answer = String;
    type Error = Infallible;

    fn answer(self, _: &Here) -> Result<String, Infallible> {
        Ok(env!("CARGO_PKG_VERSION").to_owned())
    }
}
