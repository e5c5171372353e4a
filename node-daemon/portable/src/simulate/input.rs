//! Reading and preparing the simulator's input.

use cib_model::Document;
use cib_model::acl::with_schema;
use cib_model::schema::{UpgradeError, claimed, upgrade};
use cib_model::validate::{Finding, conforms, validate};
use cluster_infrastructure::Environment;

use super::Voice;
use crate::cib_file::visible;
use crate::file::{File, whole_cib};
use crate::host::{Failure, Host};
pub use cluster_policy::input::cause;
use std::io::ErrorKind;
use std::path::Path;

use cluster_policy::input::{Error, Input};

/// Findings that are printed at most.
const SHOWN_FINDINGS: usize = 10;

/// An error in reading or validating the simulator's input.
#[derive(Debug, thiserror::Error)]
pub enum InputError {
    /// The input is unreadable or is not XML.
    #[error("{tool}: Could not read input XML: {reason}")]
    Unreadable {
        /// Name of the tool, for the message.
        tool: String,
        /// What is wrong, where, and what would be right.
        reason: String,
    },
    /// A command of pcs or crmsh is not understood.
    #[error("{tool}: {reason}")]
    Commands {
        /// Name of the tool, for the message.
        tool: String,
        /// The file, the line and the cause.
        reason: String,
    },
    /// The live CIB cannot be fetched.
    #[error("{tool}: CIB query failed: {}", live_reason(.failure, *.classic))]
    Live {
        /// Name of the tool, for the message.
        tool: String,
        /// The error from the CIB manager or the connection to it.
        failure: Failure,
        /// Whether to use the wording of Pacemaker's `crm_simulate`.
        classic: bool,
    },
    /// The input cannot be upgraded to a supported schema.
    #[error("{error}{}", listed(findings))]
    Schema {
        /// The schema upgrade error.
        error: UpgradeError,
        /// The input's violations of its declared schema.
        findings: Vec<Finding>,
    },
    /// Does not conform to its schema.
    #[error("the configuration does not conform to its schema:{}", listed(findings))]
    Invalid {
        /// The schema violations.
        findings: Vec<Finding>,
    },
}

/// The first findings, a line each.
fn listed(findings: &[Finding]) -> String {
    let mut out: String =
        findings.iter().take(SHOWN_FINDINGS).map(|finding| format!("\n  {finding}")).collect();
    if findings.len() > SHOWN_FINDINGS {
        out.push_str(&format!("\n  and {} more", findings.len() - SHOWN_FINDINGS));
    }
    out
}

impl InputError {
    /// The exit code for this error.
    pub fn exit_code(&self) -> u8 {
        match self {
            InputError::Unreadable { .. } | InputError::Commands { .. } => 65,
            InputError::Live { .. } => 66,
            InputError::Schema { .. } | InputError::Invalid { .. } => 78,
        }
    }

    /// What is printed, if anything.
    pub fn text(&self, voice: Voice) -> Option<String> {
        match self {
            InputError::Unreadable { .. }
            | InputError::Commands { .. }
            | InputError::Live { .. } => Some(self.to_string()),
            _ if !voice.classic => Some(format!("{}: {self}", voice.tool)),
            InputError::Schema { error, .. } => error.is_printed().then(|| error.to_string()),
            InputError::Invalid { .. } => None,
        }
    }
}

/// Reads a file, or standard input, decompressed.
pub fn read(voice: Voice, path: Option<&Path>) -> Result<Vec<u8>, InputError> {
    let path = path.unwrap_or(Path::new("-"));
    Ok(open(voice, path)?.into_xml().map_err(unreadable(voice, path))?.0)
}

/// `crm_simulate` takes only XML.
pub(crate) fn open(voice: Voice, path: &Path) -> Result<File, InputError> {
    let input = match voice.classic {
        true => cluster_policy::input::read(path).map(Input::Xml).map_err(Error::Io),
        false => cluster_policy::input::open(path),
    };
    input.and_then(File::of).map_err(|error| {
        if let Error::Commands(error) = &error {
            return InputError::Commands {
                tool: voice.tool.to_owned(),
                reason: format!("{}: {error}", path.display()),
            };
        }
        let is_too_large = matches!(&error, Error::Io(it) if it.kind() == ErrorKind::FileTooLarge);
        unreadable(voice, if is_too_large { Path::new("-") } else { path })(error)
    })
}

/// The prepared CIB of a file, with what a policy assumes. Warnings go to standard error.
pub(crate) fn load(
    host: &dyn Host,
    voice: Voice,
    path: &Path,
    file: File,
) -> Result<(Document, Environment), InputError> {
    let (bytes, assumed) = file.into_xml().map_err(unreadable(voice, path))?;
    let cib = prepare(host, voice, bytes, &mut |line| eprintln!("{line}"))?;

    Ok((cib, assumed))
}

/// Standard input is not named.
fn unreadable<E: std::fmt::Display>(voice: Voice, path: &Path) -> impl Fn(E) -> InputError {
    let name = if path == Path::new("-") { String::new() } else { format!("{}: ", path.display()) };
    move |error| InputError::Unreadable {
        tool: voice.tool.to_owned(),
        reason: format!("{name}{error}"),
    }
}

/// Why the running cluster's CIB cannot be had.
fn live_reason(failure: &Failure, classic: bool) -> String {
    if classic { "Input file not available".to_owned() } else { failure.advice() }
}

/// Asks the running cluster for its CIB.
pub fn read_live(host: &dyn Host, voice: Voice) -> Result<Document, InputError> {
    host.connect(voice.tool).map(|(_, cib)| with_schema(cib)).map_err(refused(voice))
}

fn refused(voice: Voice) -> impl Fn(Failure) -> InputError {
    move |failure| InputError::Live { tool: voice.tool.to_owned(), failure, classic: voice.classic }
}

/// Parses, adds a status section, upgrades, validates. `warn` gets lines for standard error.
pub fn prepare(
    host: &dyn Host,
    voice: Voice,
    bytes: Vec<u8>,
    warn: &mut dyn FnMut(&str),
) -> Result<Document, InputError> {
    let unnamed = Path::new("-");
    let mut document =
        cluster_policy::input::cib::parse(bytes).map_err(unreadable(voice, unnamed))?;
    if !voice.classic {
        document = whole_cib(document).map_err(unreadable(voice, unnamed))?;
    }
    complete(voice, visible(host, document).map_err(refused(voice))?, warn)
}

/// Adds a status section, upgrades, validates. `warn` gets lines for standard error.
pub fn complete(
    voice: Voice,
    mut document: Document,
    warn: &mut dyn FnMut(&str),
) -> Result<Document, InputError> {
    if document.root().child("status").is_none() {
        let root = document.root_id();
        document.append_element(root, "status");
    }
    let report = upgrade(&mut document).map_err(|error| {
        let findings = match claimed(&document) {
            Ok(claim) if !voice.classic => validate(&document, claim),
            _ => Vec::new(),
        };
        InputError::Schema { error, findings }
    })?;
    if let Some(warning) = report.warning() {
        warn(warning);
    }
    // A document that was brought to another schema was found to conform to it.
    if report.from == report.to && !conforms(&document, report.to) {
        let findings = if voice.classic { Vec::new() } else { validate(&document, report.to) };
        return Err(InputError::Invalid { findings });
    }
    Ok(document)
}
