//! `crm_error`: explains exit statuses and return codes.

use std::ffi::OsString;

use cib_model::Document;
use clap::{Arg, Command};
use nix::errno::Errno;

use super::command_line::{flag, given, last_given, tool};
use super::exit;
use super::output::Output;

/// Above the numbers of the system: what calls of the CIB manager end with, negated.
const CALLS: [(i32, &str, &str); 16] = [
    (201, "pcmk_err_generic", "Error"),
    (202, "pcmk_err_no_quorum", "Operation requires quorum"),
    (203, "pcmk_err_schema_validation", "Update does not conform to the configured schema"),
    (204, "pcmk_err_transform_failed", "Schema transform failed"),
    (205, "pcmk_err_old_data", "Update was older than existing configuration"),
    (206, "pcmk_err_diff_failed", "Application of update diff failed"),
    (207, "pcmk_err_diff_resync", "Application of update diff failed, requesting full refresh"),
    (208, "pcmk_err_cib_modified", "On-disk configuration was manually modified"),
    (209, "pcmk_err_cib_backup", "Could not archive previous configuration"),
    (210, "pcmk_err_cib_save", "Could not save new configuration to disk"),
    (212, "pcmk_err_cib_corrupt", "Could not parse on-disk configuration"),
    (213, "pcmk_err_multiple", "Resource active on multiple nodes"),
    (214, "pcmk_err_node_unknown", "Node not found"),
    (215, "pcmk_err_already", "Already in requested state"),
    (216, "pcmk_err_bad_nvpair", "Bad name/value pair given"),
    (217, "pcmk_err_unknown_format", "Unknown output format"),
];
/// Understood, but not listed.
const UNCHANGED: (i32, &str, &str) = (211, "Unknown", "Schema is already the latest available");

/// Return codes of the classic libraries, which logs mention.
const RETURNS: [(i32, &str, &str); 43] = [
    (-1043, "pcmk_rc_digest_mismatch", "Digest does not match expected value"),
    (-1042, "pcmk_rc_cs_internal", "Internal corosync error"),
    (-1041, "pcmk_rc_ipc_more", "More IPC message fragments to send"),
    (-1040, "pcmk_rc_no_dc", "DC is not yet elected"),
    (-1039, "pcmk_rc_compression", "Compression/decompression error"),
    (-1038, "pcmk_rc_ns_resolution", "Nameserver resolution error"),
    (-1037, "pcmk_rc_no_transaction", "No active transaction found"),
    (-1036, "pcmk_rc_bad_xml_patch", "Bad XML patch format"),
    (-1035, "pcmk_rc_bad_input", "Bad input value provided"),
    (-1034, "pcmk_rc_disabled", "Disabled"),
    (-1033, "pcmk_rc_duplicate_id", "Two or more XML elements have the same ID"),
    (-1032, "pcmk_rc_unpack_error", "Unable to parse CIB XML"),
    (-1031, "pcmk_rc_invalid_transition", "Cluster simulation produced invalid transition"),
    (-1030, "pcmk_rc_graph_error", "Error writing graph file"),
    (-1029, "pcmk_rc_dot_error", "Error writing dot(1) file"),
    (-1028, "pcmk_rc_underflow", "Value too small to be stored in data type"),
    (-1027, "pcmk_rc_no_input", "Input file not available"),
    (-1026, "pcmk_rc_no_output", "Output message produced no output"),
    (-1025, "pcmk_rc_after_range", "Result occurs after given range"),
    (-1024, "pcmk_rc_within_range", "Result occurs within given range"),
    (-1023, "pcmk_rc_before_range", "Result occurs before given range"),
    (-1022, "pcmk_rc_undetermined", "Result undetermined"),
    (-1021, "pcmk_rc_op_unsatisfied", "Not applicable under current conditions"),
    (-1020, "pcmk_rc_ipc_pid_only", "IPC server process is active but not accepting connections"),
    (-1019, "pcmk_rc_ipc_unresponsive", "IPC server is unresponsive"),
    (-1018, "pcmk_rc_ipc_unauthorized", "IPC server is blocked by unauthorized process"),
    (-1017, "pcmk_rc_no_quorum", "Operation requires quorum"),
    (-1016, "pcmk_rc_schema_validation", "Update does not conform to the configured schema"),
    (-1015, "pcmk_rc_schema_unchanged", "Schema is already the latest available"),
    (-1014, "pcmk_rc_transform_failed", "Schema transform failed"),
    (-1013, "pcmk_rc_old_data", "Update was older than existing configuration"),
    (-1012, "pcmk_rc_diff_failed", "Application of update diff failed"),
    (-1011, "pcmk_rc_diff_resync", "Application of update diff failed, requesting full refresh"),
    (-1010, "pcmk_rc_cib_modified", "On-disk configuration was manually modified"),
    (-1009, "pcmk_rc_cib_backup", "Could not archive previous configuration"),
    (-1008, "pcmk_rc_cib_save", "Could not save new configuration to disk"),
    (-1007, "pcmk_rc_cib_corrupt", "Could not parse on-disk configuration"),
    (-1006, "pcmk_rc_multiple", "Resource active on multiple nodes"),
    (-1005, "pcmk_rc_node_unknown", "Node not found"),
    (-1004, "pcmk_rc_already", "Already in requested state"),
    (-1003, "pcmk_rc_bad_nvpair", "Bad name/value pair given"),
    (-1002, "pcmk_rc_unknown_format", "Unknown output format"),
    (-1001, "pcmk_rc_error", "Error"),
];

/// The highest number that the system uses for errors.
const LAST_ERRNO: i32 = 133;

/// What a number is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Meaning {
    /// An exit code of a tool.
    Exit,
    /// A return code of the classic libraries.
    Return,
    /// What a call ended with, with or without its sign.
    Call,
}

/// A number with its name and what it means.
struct Entry {
    code: i32,
    name: String,
    text: String,
}

impl Entry {
    fn new((code, name, text): (i32, &str, &str)) -> Entry {
        Entry { code, name: name.to_owned(), text: text.to_owned() }
    }

    /// An error of the system; none if it has no such number.
    fn of_system(code: i32) -> Option<Entry> {
        if code == 0 {
            return Some(Entry::new((0, "pcmk_rc_ok", "OK")));
        }
        let errno = Errno::from_raw(code);
        let text = std::io::Error::from_raw_os_error(code).to_string();
        let text = text.split(" (os error").next().unwrap_or_default();
        let known = (1..=LAST_ERRNO).contains(&code) && errno != Errno::UnknownErrno;
        known.then(|| Entry::new((code, &format!("{errno:?}"), text)))
    }
}

impl Meaning {
    fn all(self) -> Vec<Entry> {
        let system = || (0..=LAST_ERRNO).filter_map(Entry::of_system);
        match self {
            Meaning::Exit => {
                exit::ALL.iter().map(|(c, n, t)| Entry::new((i32::from(*c), n, t))).collect()
            }
            Meaning::Return => RETURNS.into_iter().map(Entry::new).chain(system()).collect(),
            Meaning::Call => system().chain(CALLS.into_iter().map(Entry::new)).collect(),
        }
    }

    fn find(self, code: i32) -> Entry {
        let code = if self == Meaning::Call { code.saturating_abs() } else { code };
        if let Some(entry) = self.all().into_iter().find(|entry| entry.code == code) {
            return entry;
        }
        match (self, u8::try_from(code)) {
            (Meaning::Exit, Ok(exit)) => Entry::new((code, "CRM_EX_UNKNOWN", exit::text(exit))),
            (Meaning::Exit, Err(_)) => Entry::new((code, "CRM_EX_UNKNOWN", exit::text(128))),
            (Meaning::Return, _) if code < 0 => Entry::new((code, "Unknown", "Error")),
            _ if code == UNCHANGED.0 => Entry::new(UNCHANGED),
            _ => Entry::new((code, "Unknown", &format!("Unknown error {code}"))),
        }
    }
}

pub fn command() -> Command {
    tool("crm_error", "Show the meaning of exit statuses and return codes")
        .arg(flag("name", 'n', "Also show each code's name"))
        .arg(flag("list", 'l', "List all known codes (the default if no code is given)"))
        .arg(flag("exit", 'X', "Interpret codes as exit statuses of tools"))
        .arg(flag("rc", 'r', "Interpret codes as function return codes, as seen in logs"))
        .arg(
            Arg::new("codes")
                .num_args(0..)
                .value_name("NUMBER")
                .value_parser(clap::value_parser!(i32))
                .allow_negative_numbers(true),
        )
}

/// Runs the tool with these arguments and returns its exit code.
pub fn run(arguments: &[OsString]) -> u8 {
    let (matches, mut out) = match Output::begin(command(), arguments) {
        Ok(begun) => begun,
        Err(code) => return code,
    };
    let meaning = match last_given(&matches, &["exit", "rc"]) {
        Some("exit") => Meaning::Exit,
        Some(_) => Meaning::Return,
        None => Meaning::Call,
    };
    let codes: Vec<i32> = matches.get_many("codes").into_iter().flatten().copied().collect();
    let (with_name, list) = (given(&matches, "name"), given(&matches, "list") || codes.is_empty());
    let entries = match list {
        true => meaning.all(),
        false => codes.into_iter().map(|code| meaning.find(code)).collect(),
    };
    for Entry { code, name, text } in entries {
        out.line(match (list, with_name) {
            (true, true) => format!("{code:>5}: {name:<26}  {text}"),
            (true, false) => format!("{code:>5}: {text}"),
            (false, true) => format!("{name} - {text}"),
            (false, false) => text.clone(),
        });
        let mut element = Document::new("result-code");
        let root = element.root_id();
        element.set_attribute(root, "code", &code.to_string());
        if with_name {
            element.set_attribute(root, "name", &name);
        }
        element.set_attribute(root, "description", &text);
        out.element(element.root());
    }
    out.finish(exit::OK)
}
