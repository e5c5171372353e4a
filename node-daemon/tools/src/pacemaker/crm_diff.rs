//! `crm_diff`: compares two configurations, or applies a patch to one.

use std::ffi::OsString;
use std::path::Path;

use cib_model::patch::{AttributeOrder, Patch, PatchFailure};
use cib_model::{Document, digest};
use clap::{ArgMatches, Command};
use cluster_cli::source;

use super::command_line::{flag, given, text, tool, value};
use super::exit;
use super::output::Output;

pub fn command() -> Command {
    tool("crm_diff", "Compare two configurations, or apply a difference as a patch")
        .arg(value("original", 'o', "File with the original XML"))
        .arg(value("original-string", 'O', "The original XML"))
        .arg(value("new", 'n', "File with the XML to compare with the original"))
        .arg(value("new-string", 'N', "The XML to compare with the original"))
        .arg(value("patch", 'p', "File with a patch to apply to the original"))
        .arg(flag("cib", 'c', "Compare or patch the inputs as CIBs, including version fields"))
        .arg(flag("no-version", 'u', "Omit version fields from the difference"))
        .arg(flag("stdin", 's', "Read the XML that is not given as a string from standard input"))
}

/// Runs the tool with these arguments and returns its exit code.
pub fn run(arguments: &[OsString]) -> u8 {
    let (matches, mut out) = match Output::begin(command(), arguments) {
        Ok(begun) => begun,
        Err(code) => return code,
    };
    let code = execute(&matches, &mut out).unwrap_or_else(|code| code);
    out.finish(code)
}

/// Reads XML from the file or the text that an option names.
fn input(
    matches: &ArgMatches,
    (file, string): (&str, &str),
    which: &str,
    out: &mut Output,
) -> Result<Document, u8> {
    let inline = text(matches, string).filter(|_| string != file);
    let path = if given(matches, "stdin") { Some("-") } else { text(matches, file) };
    let bytes = match (inline, path) {
        (Some(text), _) => Ok(text.as_bytes().to_vec()),
        (None, Some(path)) => source::read(Path::new(path)).map_err(|e| format!("{path}: {e}")),
        (None, None) => Err(format!("neither --{file} nor --{string} is given")),
    };
    let read =
        bytes.and_then(|bytes| Document::parse_bytes(&bytes).map_err(|error| error.to_string()));
    read.map_err(|reason| {
        out.error(format!("Could not parse the {which} XML fragment"));
        out.error(format!("crm_diff: {reason}"));
        exit::DATA
    })
}

fn execute(matches: &ArgMatches, out: &mut Output) -> Result<u8, u8> {
    let (as_cib, without) = (given(matches, "cib"), given(matches, "no-version"));
    if as_cib && without {
        out.error("crm_diff: -u/--no-version incompatible with -c/--cib");
        return Err(exit::USAGE);
    }
    let original = input(matches, ("original", "original-string"), "first", out)?;
    if given(matches, "patch") {
        if without {
            out.error("Warning: -u/--no-version ignored with -p/--patch");
        }
        let patch = input(matches, ("patch", "patch"), "second", out)?;
        let patched = apply(&original, &patch, as_cib, out)?;
        out.document_in("updated", &patched.to_xml());
        return Ok(exit::OK);
    }
    let mut new = input(matches, ("new", "new-string"), "second", out)?;
    if without {
        let root = new.root_id();
        for name in ["admin_epoch", "epoch", "num_updates"] {
            if let Some(value) = original.root().attribute(name) {
                new.set_attribute(root, name, value);
            }
        }
    }
    let order = if as_cib { AttributeOrder::Ignored } else { AttributeOrder::Significant };
    let Some(mut patch) = Patch::between(&original, &new, order) else { return Ok(exit::OK) };
    patch.versions = patch.versions.filter(|_| !without);
    patch.digest = as_cib.then(|| digest::on_wire(new.root()));
    out.document_in("patchset", &patch.to_document().to_xml());
    // As of `diff`: there are differences.
    Ok(exit::ERROR)
}

fn apply(
    original: &Document,
    patch: &Document,
    as_cib: bool,
    out: &mut Output,
) -> Result<Document, u8> {
    let patched = Patch::read(patch.root()).and_then(|mut patch| {
        if !as_cib {
            patch.versions = None;
        }
        patch.applied(original)
    });
    patched.map_err(|error| {
        log::debug!("{error}");
        let (code, reason) = match error.failure() {
            PatchFailure::Invalid => (exit::DATA, -22),
            PatchFailure::OldData => (exit::OLD, -205),
            PatchFailure::DiffFailed => (exit::ERROR, -206),
        };
        let reason = exit::text_of_cib(reason);
        out.error(format!("crm_diff: Could not apply patch: {reason}"));
        code
    })
}
