//! Runs a function of this program on another member of the ring, in a process that its node starts.
//!
//! A request is the call's name on one line and its JSON on the next. Nodes of different releases call each other, so
//! the types of a call may only gain fields that have defaults.

use std::io::{self, BufRead, Write};
use std::path::Path;
use std::process::ExitCode;
use std::time::Duration;

pub(crate) use cluster_messaging::calls::{CallError, Here};
use cluster_messaging::calls::{Request, socket};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::Value;

/// A request that the addressed node answers with the rights and environment of its daemon.
pub(crate) trait Call: Serialize + DeserializeOwned {
    /// Unique, and the same in all releases.
    const NAME: &'static str;
    type Answer: Serialize + DeserializeOwned;

    /// Runs on the addressed node. An error becomes [`CallError::Failed`].
    fn answer(self, here: &Here) -> Result<Self::Answer, String>;
}

/// The last line of the answering process's output.
#[derive(Serialize, Deserialize)]
enum Reply {
    Answer(Value),
    Failed(String),
    UnknownCall,
}

/// Makes a call through the local node with this state directory. After [`CallError::Timeout`] or
/// [`CallError::NotAMember`] it may or may not have run.
pub(crate) fn ask<C: Call>(
    state: &Path,
    node: &str,
    call: &C,
    timeout: Duration,
) -> Result<C::Answer, CallError> {
    let json = serde_json::to_string(call).map_err(|error| CallError::Failed(error.to_string()))?;
    let payload = format!("{}\n{json}", C::NAME).into_bytes();
    let output = socket::call(state, &Request { node: node.to_owned(), timeout, payload })?;
    let last_line = output.rsplit(|byte| *byte == b'\n').next().unwrap_or_default();
    let invalid = |error| CallError::Failed(format!("invalid answer: {}", position(&error)));
    match serde_json::from_slice(last_line).map_err(invalid)? {
        Reply::Answer(value) => serde_json::from_value(value).map_err(invalid),
        Reply::Failed(reason) => Err(CallError::Failed(reason)),
        Reply::UnknownCall => Err(CallError::OlderRelease),
    }
}

/// The error's own text may quote a secret.
fn position(error: &serde_json::Error) -> String {
    format!("{:?} error at column {}", error.classify(), error.column())
}

fn answer(here: &Here, name: &str, json: &str) -> Reply {
    fn run<C: Call>(here: &Here, json: &str) -> Reply {
        let call = serde_json::from_str::<C>(json);
        let call = call.map_err(|error| format!("invalid request: {}", position(&error)));
        let answer = call.and_then(|call| call.answer(here));
        let value = answer.and_then(|it| serde_json::to_value(it).map_err(|e| e.to_string()));
        value.map_or_else(Reply::Failed, Reply::Answer)
    }
    type Run = fn(&Here, &str) -> Reply;
    const fn entry<C: Call>() -> (&'static str, Run) {
        (C::NAME, run::<C>)
    }
    #[rustfmt::skip]
    const CALLS: &[(&str, Run)] = &[
        entry::<Version>(),
        entry::<crate::arbiter::Probe>(),
        entry::<crate::ring::change::files::Read>(),
        entry::<crate::ring::change::files::KeyId>(),
        entry::<crate::ring::change::files::Stage>(),
        entry::<crate::ring::change::files::Discard>(),
        entry::<crate::ring::change::files::Retire>(),
        entry::<crate::setup::Locate>(),
        entry::<crate::roll::calls::Conclude>(),
        entry::<crate::roll::calls::Inspect>(),
        entry::<crate::roll::calls::Output>(),
        entry::<crate::roll::calls::Prepare>(),
        entry::<crate::roll::calls::Progress>(),
        entry::<crate::roll::calls::Task>(),
        entry::<crate::drill::inspect::InspectHost>(),
        entry::<crate::drill::inspect::InspectResources>(),
        entry::<crate::drill::inspect::InspectDevice>(),
        // Answered but never sent: the releases that know only these names run agents outside the executor.
        ("drill-resources", run::<crate::drill::inspect::InspectResources>),
        ("drill-device", run::<crate::drill::inspect::InspectDevice>),
        entry::<crate::drill::store::StorePiece>(),
    ];
    let known = CALLS.iter().find(|(known, _)| *known == name);
    known.map_or(Reply::UnknownCall, |(_, run)| run(here, json))
}

/// Asks for the release of the node's running daemon.
#[derive(Serialize, Deserialize)]
pub(crate) struct Version;

impl Call for Version {
    const NAME: &'static str = "version";
    type Answer = String;

    fn answer(self, _: &Here) -> Result<String, String> {
        Ok(env!("CARGO_PKG_VERSION").to_owned())
    }
}

/// The answering process: reads its node's description and a request from standard input.
pub fn main() -> ExitCode {
    let serve = || {
        let lines = io::stdin().lock().lines().take(3).collect::<io::Result<Vec<_>>>()?;
        let [here, name, json] = &lines[..] else {
            return Err(io::Error::other("only a node runs this command"));
        };
        let reply = serde_json::to_string(&answer(&serde_json::from_str(here)?, name, json))?;
        // On a line of its own, in case a child process has printed something.
        let mut output = io::stdout().lock();
        write!(output, "\n{reply}").and_then(|()| output.flush())
    };
    serve()
        .inspect_err(|error| eprintln!("{error}"))
        .map_or(ExitCode::FAILURE, |()| ExitCode::SUCCESS)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_drill_of_an_older_release_validates_nothing() {
        let (node, state, configuration, ocf_root, fence_agents) = Default::default();
        let here = Here { node, state, configuration, ocf_root, fence_agents };
        let request = r#"{"terms": {"salt": "", "timeout": {"secs": 20, "nanos": 0}},
            "questions": [{"id": "r", "agent": "ocf:p:T", "parameters": {}, "role": "standby"}]}"#;
        let reply = serde_json::to_value(answer(&here, "drill-resources", request)).unwrap();
        let reason = &reply["Answer"]["r"]["validation"]["inconclusive"];
        assert_eq!(reason, "not checked: the drill was started on an older release");
    }
}
