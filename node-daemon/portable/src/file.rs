//! Opens the file of a command that needs one CIB or policy.

use std::path::Path;

use anstream::eprintln;
use cib_model::Document;
use cluster_infrastructure::Environment;
use cluster_policy::input::report::CorosyncConf;
use cluster_policy::input::{Error, Input};
pub(crate) use cluster_policy::masked_objects as masked;
use cluster_policy::time::now;
use cluster_policy::{Context, Policy};

#[derive(Clone, Copy, PartialEq)]
pub enum Form {
    Xml,
    Toml,
    Report,
}

pub struct File {
    pub form: Form,
    /// Of a report, its newest CIB.
    pub bytes: Vec<u8>,
    pub corosync_conf: Option<Box<CorosyncConf>>,
}

impl File {
    pub fn open(path: &Path) -> Result<File, Error> {
        File::of(cluster_policy::input::open(path)?)
    }

    /// Prints a note on the member that it takes from a report.
    pub(crate) fn of(input: Input) -> Result<File, Error> {
        let (form, bytes, corosync_conf) = match input {
            Input::Xml(bytes) => (Form::Xml, bytes, None),
            Input::Toml(bytes) => (Form::Toml, bytes, None),
            Input::Report(report) => {
                report.warnings.iter().for_each(|warning| eprintln!("warning: {warning}"));
                let caveat = if report.cib.has_status() { "" } else { "; none has a status" };
                eprintln!("note: using the CIB in {}{caveat}", report.cib.name);
                (Form::Report, report.cib.content()?, report.corosync_conf)
            }
        };
        Ok(File { form, bytes, corosync_conf })
    }

    /// Converts a policy to its cluster at rest, and returns what it assumes.
    pub fn into_xml(self) -> Result<(Vec<u8>, Environment), cluster_policy::Error> {
        if self.form != Form::Toml {
            return Ok((self.bytes, Environment::default()));
        }
        let policy = Policy::parse(&self.bytes)?;
        let cib = policy.at_rest(&Context::at(now()))?;
        Ok((cib.to_xml().into_bytes(), policy.environment(&cib)?))
    }
}

/// Wraps a bare `configuration` element in a CIB.
pub fn whole_cib(document: Document) -> Result<Document, cluster_policy::Error> {
    match document.root().name() {
        "configuration" => Policy::from_cib(document)?.to_cib(),
        _ => Ok(document),
    }
}

pub fn warn_of_masks(cib: &Document) {
    cluster_policy::mask_warning(cib).inspect(|warning| eprintln!("warning: {warning}"));
}

/// Refuses an output file that holds a policy or a report. Naming one is a slip, and it may be the only copy.
pub(crate) fn check_output(path: &Path) -> std::io::Result<()> {
    let form = match path.is_file().then(|| cluster_policy::input::open(path)) {
        Some(Ok(Input::Report(_))) => "a report",
        Some(Ok(Input::Toml(text))) if !text.is_empty() && Policy::parse(&text).is_ok() => {
            "a policy"
        }
        _ => return Ok(()),
    };
    Err(std::io::Error::other(format!("this would overwrite {form}; name another output file")))
}
