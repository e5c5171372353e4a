//! The process that answers a call from another node.

use std::io::{self, BufRead, Write};
use std::process::ExitCode;

pub(crate) use cluster_operations::calls::{Call, Here, Reply, Version, run};

fn answer(here: &Here, name: &str, json: &str) -> Reply {
    type Run = fn(&Here, &str) -> Reply;
    const fn entry<C: Call>() -> (&'static str, Run) {
        (C::NAME, run::<C>)
    }
    #[rustfmt::skip]
    const CALLS: &[(&str, Run)] = &[
        entry::<Version>(),
        entry::<cluster_operations::arbiter::Probe>(),
        entry::<cluster_operations::ring::files::Read>(),
        entry::<cluster_operations::ring::files::KeyId>(),
        entry::<cluster_operations::ring::files::Stage>(),
        entry::<cluster_operations::ring::files::Discard>(),
        entry::<cluster_operations::ring::files::Retire>(),
        entry::<cluster_operations::token::Locate>(),
        entry::<cluster_operations::token::Revoke>(),
        entry::<cluster_operations::roll::calls::Conclude>(),
        entry::<cluster_operations::roll::calls::Inspect>(),
        entry::<cluster_operations::roll::calls::Output>(),
        entry::<cluster_operations::roll::calls::Prepare>(),
        entry::<cluster_operations::roll::calls::Progress>(),
        entry::<cluster_operations::roll::calls::Task>(),
        entry::<cluster_operations::drill::inspect::InspectHost>(),
        entry::<cluster_operations::drill::inspect::InspectResources>(),
        entry::<cluster_operations::drill::inspect::InspectDevice>(),
        // Answered but never sent: the releases that know only these names run agents outside the executor.
        ("drill-resources", run::<cluster_operations::drill::inspect::InspectResources>),
        ("drill-device", run::<cluster_operations::drill::inspect::InspectDevice>),
        entry::<cluster_operations::drill::store::StorePiece>(),
        entry::<cluster_operations::report::calls::Collect>(),
        entry::<cluster_operations::report::calls::NextPiece>(),
        entry::<cluster_operations::cibsecret::List>(),
        entry::<cluster_operations::cibsecret::Store>(),
    ];
    let known = CALLS.iter().find(|(known, _)| *known == name);
    known.map_or(Reply::UnknownCall, |(_, run)| run(here, json))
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
