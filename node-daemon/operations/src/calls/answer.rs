//! The process that answers a call from another node.

use std::io::{self, BufRead, Write};

use super::{Call, Here, Reply, Version, run};

pub(super) fn answer(here: &Here, name: &str, json: &str) -> Reply {
    type Run = fn(&Here, &str) -> Reply;
    const fn entry<C: Call>() -> (&'static str, Run) {
        (C::NAME, run::<C>)
    }
    #[rustfmt::skip]
    const CALLS: &[(&str, Run)] = &[
        entry::<Version>(),
        entry::<crate::arbiter::Probe>(),
        entry::<crate::ring::files::Read>(),
        entry::<crate::ring::files::KeyId>(),
        entry::<crate::ring::Recipient>(),
        entry::<crate::ring::files::Stage>(),
        entry::<crate::ring::files::Discard>(),
        entry::<crate::ring::files::Retire>(),
        entry::<crate::join::standby::StandbyIfUnfenceable>(),
        entry::<crate::token::Locate>(),
        entry::<crate::token::Revoke>(),
        entry::<crate::roll::fencing::Boot>(),
        entry::<crate::roll::fencing::Cancel>(),
        entry::<crate::roll::calls::Conclude>(),
        entry::<crate::roll::calls::Inspect>(),
        entry::<crate::roll::calls::Output>(),
        entry::<crate::roll::calls::Prepare>(),
        entry::<crate::roll::calls::Progress>(),
        entry::<crate::roll::calls::Task>(),
        entry::<crate::drill::inspect::InspectHost>(),
        entry::<crate::drill::inspect::InspectResources>(),
        entry::<crate::drill::inspect::InspectDevice>(),
        entry::<crate::drill::inspect::Switch>(),
        entry::<crate::drill::proofs::Store>(),
        entry::<crate::drill::store::StorePiece>(),
        entry::<crate::report::calls::Collect>(),
        entry::<crate::report::calls::NextPiece>(),
        entry::<crate::cibsecret::List>(),
        entry::<crate::cibsecret::Store>(),
        entry::<crate::self_healing::Supported>(),
        entry::<crate::watchdog::inspect::Inspect>(),
        entry::<crate::status::boot::IsDisabled>(),
        entry::<crate::unit_log::Read>(),
    ];
    let known = CALLS.iter().find(|(known, _)| *known == name);
    known.map_or(Reply::UnknownCall, |(_, run)| run(here, json))
}

/// Reads the node's description and a request, and writes the reply.
pub fn serve(input: impl BufRead, mut output: impl Write) -> io::Result<()> {
    let lines = input.lines().take(3).collect::<io::Result<Vec<_>>>()?;
    let [here, name, json] = &lines[..] else {
        return Err(io::Error::other("only a node runs this command"));
    };
    let reply = serde_json::to_string(&answer(&serde_json::from_str(here)?, name, json))?;
    // On a line of its own, in case a child process has printed something.
    write!(output, "\n{reply}").and_then(|()| output.flush())
}
