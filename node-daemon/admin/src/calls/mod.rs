//! Runs a function of this program on another member of the ring, in a process that its node starts.

pub mod agents;
pub mod arbiter;
pub mod drill_result;
mod embedded;
pub mod ring_files;
pub mod sealing;
pub mod secrets;
pub mod tokens;

use std::convert::Infallible;
use std::fmt::Display;
use std::path::Path;
use std::time::Duration;

pub use cluster_client::control::{CallError, Here};
use cluster_client::control::{Control, Reply, retry_while_busy};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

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

/// The name of the call for the findings of `status`, which the DC makes to its own node. Its request is `null`.
pub const FINDINGS: &str = "findings";

/// The name of a call, and the function that answers its JSON.
pub type Entry = (&'static str, fn(&Here, &str) -> Reply);

pub const fn entry<C: Call>() -> Entry {
    (C::NAME, |here, json| run_with(json, |call: C| call.answer(here)))
}

/// The calls that an embedded node answers too. They only use the node's files, or connect to a socket.
pub const OF_ALL_NODES: &[Entry] = &[
    entry::<Version>(),
    entry::<arbiter::Probe>(),
    entry::<crate::calls::drill_result::StorePiece>(),
    entry::<crate::calls::ring_files::Discard>(),
    entry::<crate::calls::ring_files::KeyId>(),
    entry::<crate::calls::ring_files::Read>(),
    entry::<crate::calls::ring_files::Retire>(),
    entry::<crate::calls::ring_files::Stage>(),
    entry::<crate::calls::sealing::Recipient>(),
    entry::<secrets::List>(),
    entry::<secrets::Store>(),
    entry::<tokens::Locate>(),
    entry::<tokens::Revoke>(),
];

fn run_with<R: DeserializeOwned, A: Serialize, E: Display>(
    json: &str,
    answer: impl FnOnce(R) -> Result<A, E>,
) -> Reply {
    let answer = match serde_json::from_str(json) {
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

/// Like [`ask`], but retries for a while if a node is busy.
pub fn ask_when_free<C: Call>(
    state: &Path,
    node: &str,
    call: &C,
    timeout: Duration,
) -> Result<C::Answer, CallError> {
    retry_while_busy(|| ask(state, node, call, timeout))
}
