//! Opens the files that commands are given: CIBs, policies, reports, and the commands of pcs and crmsh. Their form is recognised by content.

#![forbid(unsafe_code)]

pub mod archive;
pub mod cib;
mod commands;
mod compression;
mod file;
mod members;
pub mod report;
mod supportconfig;
mod text;
pub mod votes;

use std::io::{self, Read};
use std::path::Path;

use cluster_incident::exchange::Records;

use crate::time;

pub use commands::Commands;
pub use compression::{Compression, uncompressed_name};
pub use file::{LARGEST, cause, read};
use members::{Budget, Members};
pub use report::Report;

pub enum Input {
    /// Also text of no known form, so that the XML parser reports the error.
    Xml(Vec<u8>),
    Toml(Vec<u8>),
    Report(Report),
    /// Of pcs or crmsh.
    Commands(Box<Commands>),
}

/// The messages do not name the file.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("{}", cause(.0))]
    Io(#[from] io::Error),
    #[error(transparent)]
    Commands(#[from] commands::Error),
    #[error(transparent)]
    Limit(#[from] crate::limits::Exceeded),
    #[error("this is {form}, not a CIB; {advice}")]
    Unsupported { form: &'static str, advice: &'static str },
    #[error("it has no pe-input-N, pe-warn-N, pe-error-N or cib.xml, and no supportconfig with a CIB{}", .warnings.first().map(|it| format!(" ({it})")).unwrap_or_default())]
    NoCib { warnings: Vec<String>, records: Option<Records> },
    #[error("{0} and {1} are of different clusters; pass the folder or archive of one of them")]
    SeveralClusters(String, String),
}

/// Opens a file or a folder; `-` is standard input.
pub fn open(path: &Path) -> Result<Input, Error> {
    if path != Path::new("-") && path.is_dir() {
        let budget = Budget::new();
        let mut members = Members::new(&budget);
        members.add_folder(path, Path::new(""))?;
        return Ok(Input::Report(Report::new(members)?));
    }
    from_stream(path, file::open(path)?, path.metadata().map_or(0, |file| file.len()))
}

/// `name` only decides which parser gets a text of no known form, such as an empty one.
pub fn from_reader(name: &Path, from: impl Read) -> Result<Input, Error> {
    from_stream(name, from, 0)
}

fn from_stream(name: &Path, from: impl Read, expected_size: u64) -> Result<Input, Error> {
    let budget = Budget::new();
    let (start, content) = file::peek(compression::decoder(budget.packed(from))?)?;
    let mut members = Members::new(&budget);
    if archive::is_tar(&start) {
        members.add_archive(Path::new(""), &mut { content })?;
    } else if supportconfig::starts(&start) {
        let modified = time::now().epoch();
        members.add(
            Path::new(""),
            Path::new("ha.txt"),
            archive::Member::File(modified, &mut { content }),
        )?;
    } else {
        text::refuse_zip(&start)?;
        return text::recognise(name, file::bounded_with_capacity(content, expected_size)?);
    }
    Ok(Input::Report(Report::new(members)?))
}
