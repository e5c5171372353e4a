//! The process that answers a call from another node.

use std::io::{self, BufRead, Write};

use cluster_admin::calls::{Entry, Here, OF_ALL_NODES, entry};
use cluster_client::control::Reply;

/// The calls that need a process of their own.
const OF_THE_DAEMON: &[Entry] = &[
    entry::<crate::commands::cluster::Daemons>(),
    entry::<crate::commands::join::standby::StandbyIfUnfenceable>(),
    entry::<crate::commands::roll::fencing::Boot>(),
    entry::<crate::commands::roll::fencing::Cancel>(),
    entry::<crate::commands::roll::calls::Conclude>(),
    entry::<crate::commands::roll::calls::Inspect>(),
    entry::<crate::commands::roll::calls::Output>(),
    entry::<crate::commands::roll::calls::Prepare>(),
    entry::<crate::commands::roll::calls::Progress>(),
    entry::<crate::commands::roll::calls::Task>(),
    entry::<crate::commands::drill::inspect::InspectHost>(),
    entry::<crate::commands::drill::inspect::InspectResources>(),
    entry::<crate::commands::drill::inspect::InspectDevice>(),
    entry::<crate::commands::drill::inspect::Switch>(),
    entry::<crate::commands::drill::proofs::Store>(),
    entry::<crate::commands::report::calls::Collect>(),
    entry::<crate::commands::report::calls::NextPiece>(),
    entry::<cluster_admin::watchdog::inspect::Inspect>(),
    entry::<crate::commands::status::boot::IsDisabled>(),
    entry::<crate::commands::status::findings::Findings>(),
    entry::<crate::unit_log::Read>(),
];

fn answer(here: &Here, name: &str, json: &str) -> Reply {
    let known = OF_ALL_NODES.iter().chain(OF_THE_DAEMON).find(|(known, _)| *known == name);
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
