//! Persists the node lists under which a member had quorum, in the file `node-lists` in its state directory. The file
//! has the header line `node-lists 1`, then one list of node ids per line.

use std::collections::BTreeSet;
use std::path::Path;
use std::{fs, io};

use cluster_types::files::AtomicFile;

use crate::node_lists::List;

pub(crate) const NAME: &str = "node-lists";
const HEADER: &str = "node-lists 1";

pub(crate) fn load(path: &Path) -> io::Result<BTreeSet<List>> {
    let text = match fs::read_to_string(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(BTreeSet::new()),
        result => result?,
    };
    // The content was synced before the rename, but the rename itself may not be durable.
    cluster_types::files::sync_parent(path)?;
    let mut lines = text.lines();
    let list = |line: &str| line.split(' ').map(|id| id.parse().ok()).collect();
    let lists = (lines.next() == Some(HEADER)).then(|| lines.map(list).collect()).flatten();
    lists.ok_or_else(|| io::Error::new(io::ErrorKind::InvalidData, "not a file of format 1"))
}

pub(crate) fn store(path: &Path, lists: &BTreeSet<List>) -> io::Result<()> {
    let line = |list: &List| list.iter().map(u32::to_string).collect::<Vec<_>>().join(" ") + "\n";
    let text = format!("{HEADER}\n{}", lists.iter().map(line).collect::<String>());
    AtomicFile::new(path).mode(0o644).write(text.as_bytes())
}
