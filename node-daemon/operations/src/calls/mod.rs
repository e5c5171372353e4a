//! Runs a function of this program on another member of the ring, in a process that its node starts.

mod answer;
mod embedded;

use std::convert::Infallible;
use std::fmt::Display;
use std::path::Path;
use std::time::Duration;

pub use cluster_client::control::{CallError, Here};
use cluster_client::control::{Control, Reply};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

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

/// Makes a call through the local node with this state directory. After [`CallError::Timeout`] or
/// [`CallError::NotAMember`] it may or may not have run.
pub fn ask<C: Call>(
    state: &Path,
    node: &str,
    call: &C,
    timeout: Duration,
) -> Result<C::Answer, CallError> {
    Control::at(state).ask(node, (C::NAME, call), C::SECRET, timeout)
}

/// Answers a call of type `C`.
fn run<C: Call>(here: &Here, json: &str) -> Reply {
    run_with(json, |call: C| call.answer(here))
}

fn run_with<C: Call>(json: &str, answer: impl FnOnce(C) -> Result<C::Answer, C::Error>) -> Reply {
    let answer = match serde_json::from_str::<C>(json) {
        Ok(call) => answer(call).map_err(|error| error.to_string()),
        Err(error) => return Reply::invalid(&error),
    };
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
