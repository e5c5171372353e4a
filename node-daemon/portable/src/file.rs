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

#[derive(PartialEq)]
pub enum Form {
    Xml,
    Toml,
    Report,
    /// Of pcs or crmsh, with the CIB that they build.
    Commands(Box<Document>),
}

impl Form {
    pub(crate) fn name(&self) -> &'static str {
        match self {
            Form::Xml => "CIB",
            Form::Toml => "policy file",
            Form::Report => "report",
            Form::Commands(_) => "commands",
        }
    }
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
            Input::Commands(commands) => {
                commands.notes.iter().for_each(|note| eprintln!("note: {note}"));
                (Form::Commands(Box::new(commands.cib)), Vec::new(), None)
            }
            Input::Report(report) => {
                report.warnings.iter().for_each(|warning| eprintln!("warning: {warning}"));
                let caveat = if report.cib.has_status() { "" } else { "; none has a status" };
                eprintln!("note: using the CIB in {}{caveat}", report.cib.name);
                (Form::Report, report.cib.content()?, report.corosync_conf)
            }
        };
        Ok(File { form, bytes, corosync_conf })
    }

    /// Unlike [`Policy::parse`], it does not take an empty file for an empty policy.
    pub(crate) fn policy(&self) -> Result<Policy, cluster_policy::Error> {
        match &self.form {
            Form::Toml => Policy::parse(&self.bytes),
            Form::Commands(cib) => Policy::from_cib(Document::clone(cib)),
            Form::Xml | Form::Report => Policy::from_cib(Document::parse_bytes(&self.bytes)?),
        }
    }

    /// Converts a policy or commands to their cluster at rest, and returns what a policy assumes.
    pub fn into_xml(self) -> Result<(Vec<u8>, Environment), cluster_policy::Error> {
        if matches!(self.form, Form::Xml | Form::Report) {
            return Ok((self.bytes, Environment::default()));
        }
        let policy = self.policy()?;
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

/// Refuses an output file that holds a policy, commands or a report. Naming one is a slip, and it may be the only copy.
pub(crate) fn check_output(path: &Path) -> std::io::Result<()> {
    let form = match path.is_file().then(|| cluster_policy::input::open(path)) {
        Some(Ok(Input::Report(_))) => "a report",
        Some(Ok(Input::Commands(_))) => "the commands of pcs or crmsh",
        Some(Ok(Input::Toml(text))) if !text.is_empty() && Policy::parse(&text).is_ok() => {
            "a policy"
        }
        _ => return Ok(()),
    };
    Err(std::io::Error::other(format!("this would overwrite {form}; name another output file")))
}
