//! The other nodes, for the operations that fall back to a remote shell when a call fails.

use std::path::Path;

use cluster_admin::calls::CallError;
use cluster_client::control::Control;
use cluster_client::controller::{Controller, Request};
use cluster_client::{ClientError, Place};

use crate::shell;

/// Neither a call nor the remote shell has worked.
#[derive(Debug, thiserror::Error)]
#[error("{call}, and {shell}")]
pub struct Unreachable {
    pub call: CallError,
    pub shell: shell::Error,
}

/// The name of this node, and those of the other nodes that the controller or messaging knows.
pub fn list(state: &Path, client: &str) -> Result<(String, Vec<String>), ClientError> {
    let known =
        Controller::connect(&Place::from_environment(), client).and_then(|mut controller| {
            let all =
                controller.ask("list-nodes", &Request { system: "crmd", ..Request::default() })?;
            let nodes = all.root().descendants().filter(|element| element.name() == "node");
            let nodes = nodes
                .filter_map(|it| Some([it.xml_id()?, it.attribute("uname")?].map(String::from)));
            Ok((controller.name_of(None)?, Vec::from_iter(nodes)))
        });
    let ring = Control::at(state).status();
    let (mut own, mut nodes) = if ring.is_ok() { known.unwrap_or_default() } else { known? };
    if let Ok(ring) = ring {
        for node in ring.nodes {
            if node.node == ring.node {
                own.get_or_insert(node.name);
            } else if !nodes.iter().any(|[id, _]| *id == node.node.to_string()) {
                nodes.push([node.node.to_string(), node.name]);
            }
        }
    }
    let own = own.unwrap_or_else(cluster_admin::host_name);
    let others = nodes.into_iter().map(|[_, name]| name).filter(|name| *name != own).collect();
    Ok((own, others))
}

/// Runs a command line at `destination` with `rsh`, or else with ssh.
pub fn run(
    rsh: Option<&str>,
    destination: &str,
    line: &str,
    input: &[u8],
) -> Result<Vec<u8>, shell::Error> {
    let mut words = Vec::from_iter(rsh.unwrap_or("ssh -T").split_whitespace());
    if words.is_empty() || destination.starts_with('-') {
        return Err(shell::Error::InvalidRemote);
    }
    words.push(destination);
    shell::run(&words, line, input)
}

/// Adds a file that only root may read.
pub fn append(
    archive: &mut tar::Builder<impl std::io::Write>,
    path: &Path,
    content: &[u8],
) -> std::io::Result<()> {
    let mut header = tar::Header::new_gnu();
    header.set_mode(0o600);
    header.set_uid(0);
    header.set_gid(0);
    header.set_size(content.len() as u64);
    archive.append_data(&mut header, path, content)
}
