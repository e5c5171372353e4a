//! The votes in a corosync.conf, for forecasts.

use std::io::{self, Read};
use std::path::Path;

use cluster_infrastructure::{Votes, node_list};
use cluster_types::corosync_conf::{ConfigurationMap, ParseError};

use crate::input::compression::decoder;
use crate::input::{cause, file};

/// Bytes of the file, as in the daemon.
const MAX_BYTES: u64 = 1 << 20;

#[derive(Debug, Clone, thiserror::Error)]
pub enum Error {
    #[error(transparent)]
    Parse(#[from] ParseError),
    #[error("{file}: {reason}")]
    Invalid { file: String, reason: String },
}

/// No address is resolved, because the file may be of a cluster elsewhere.
pub fn of_file(path: &Path) -> Result<Votes, Error> {
    parse(&path.display().to_string(), file::open(path))
}

pub(crate) fn parse(name: &str, from: io::Result<impl Read>) -> Result<Votes, Error> {
    let invalid = |reason| Error::Invalid { file: name.to_owned(), reason };
    let bytes = from.and_then(|from| file::bounded(decoder(from)?.take(MAX_BYTES + 1)));
    let bytes = bytes.map_err(|error| invalid(cause(&error)))?;
    if bytes.len() as u64 > MAX_BYTES {
        return Err(invalid(format!("it is larger than {} MiB", MAX_BYTES >> 20)));
    }
    let map = ConfigurationMap::parse(name, &bytes)?;
    let texts: Vec<_> = map.iter().map(|(key, value)| (key, value.to_string())).collect();
    let keys: Vec<_> = texts.iter().map(|(key, value)| (*key, &**value)).collect();
    let voters = node_list(&keys);
    Votes::new(name, keys, voters).map_err(invalid)
}
