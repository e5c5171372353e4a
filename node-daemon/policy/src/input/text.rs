//! Distinguishes XML, TOML and commands from each other, and from the files that are mistaken for a CIB.

use std::path::Path;

use cib_model::configuration::{Configuration, Positions};

use crate::input::{Error, Input, commands};

/// Bytes at the start of a file that decide its form.
const HEAD: usize = 64 << 10;

const QUERY: &str = "run `cibadmin --query > cib.xml` on a cluster node";
const PCS_HEADINGS: [&str; 7] = [
    "Cluster Name:",
    "Resources:",
    "Resource:",
    "Group:",
    "Clone:",
    "Location Constraints:",
    "Cluster Properties:",
];

pub(crate) fn refuse_zip(start: &[u8]) -> Result<(), Error> {
    let advice = "run `unzip FILE -d FOLDER`, and pass that folder or a file in it";
    match start {
        [b'P', b'K', 3, 4, ..] | [b'P', b'K', 5, 6, ..] => {
            Err(Error::Unsupported { form: "a zip archive", advice })
        }
        _ => Ok(()),
    }
}

pub(crate) fn recognise(name: &Path, bytes: Vec<u8>) -> Result<Input, Error> {
    // The usual case, without the cost of decoding.
    if bytes.starts_with(b"<cib ") {
        return Ok(Input::Xml(bytes));
    }
    let head = cluster_types::corosync_conf::decode(&bytes[..bytes.len().min(HEAD)]);
    if head.trim_start().starts_with('<') {
        let mut tags = head.split('<').filter(|tag| tag.starts_with(char::is_alphabetic));
        let form = match tags.next().and_then(|tag| tag.split([' ', '\n', '\t', '>', '/']).next()) {
            Some("crm_mon" | "pacemaker-result") => "the XML output of crm_mon or a similar tool",
            _ => return Ok(Input::Xml(bytes)),
        };
        return Err(Error::Unsupported { form, advice: QUERY });
    }
    let lines = Vec::from_iter(head.lines().map(str::trim).filter(|line| !line.is_empty()));
    let first = lines.iter().find(|line| !line.starts_with('#'));
    let has_keys = || {
        let text = Configuration::decode(&bytes).unwrap_or_default();
        let has_statement = text.lines().any(|line| line.trim().starts_with(|it| it != '#'));
        has_statement && text.contains('=') && Positions::new(&text).is_ok()
    };
    let is_named_toml = name.extension().is_some_and(|it| it.eq_ignore_ascii_case("toml"));
    let resembles_toml = is_named_toml
        || first.is_some_and(|it| it.starts_with('[') || it.contains('=') && !it.contains('<'));
    let (has_commands, refusal) = (commands::is_recognised(&head), other_form(&lines));
    let has_cib =
        lines.iter().any(|line| line.starts_with("<cib ") || line.starts_with("<configuration>"));
    // A policy may quote in comments the commands that it replaces.
    let is_table = |line: &str| line.starts_with('[') && line.ends_with(']') && !line.contains(' ');
    let is_policy = is_named_toml
        || first.is_some_and(|it| is_table(it) || it.split_whitespace().nth(1) == Some("="));
    if !(has_commands || has_cib || refusal.is_some())
        || is_policy && refusal.is_none()
        || has_keys()
    {
        return Ok(if resembles_toml || has_keys() {
            Input::Toml(bytes)
        } else {
            Input::Xml(bytes)
        });
    }
    let text = || cluster_types::corosync_conf::decode(&bytes);
    if has_cib {
        return Ok(Input::Xml(without_prompts(&text()).into_bytes()));
    }
    if has_commands && let Some(commands) = commands::convert(&text())? {
        crate::limits::check(&commands.cib)?;
        return Ok(Input::Commands(Box::new(commands)));
    }
    let (form, advice) = refusal.unwrap_or(("a list of commands that configure nothing", QUERY));
    Err(Error::Unsupported { form, advice })
}

/// Empties the lines with a prompt before and after XML that was copied from a terminal.
fn without_prompts(text: &str) -> String {
    let mut lines = Vec::from_iter(text.lines());
    let is_outside =
        |line: &str| line.trim().is_empty() || commands::after_prompt(line.trim()).is_some();
    lines.iter_mut().take_while(|line| is_outside(line)).for_each(|line| *line = "");
    lines.iter_mut().rev().take_while(|line| is_outside(line)).for_each(|line| *line = "");
    lines.join("\n")
}

/// The name of a form that is not read, and how to get XML instead.
fn other_form(lines: &[&str]) -> Option<(&'static str, &'static str)> {
    let starts =
        |texts: &[&str]| lines.iter().any(|line| texts.iter().any(|it| line.starts_with(it)));
    let mut sections = lines.iter().filter_map(|line| line.strip_suffix('{')).map(str::trim);
    if starts(&["Cluster Summary:", "Current DC:"]) {
        Some(("the output of crm_mon, `pcs status` or `crm status`", QUERY))
    } else if starts(&PCS_HEADINGS) {
        Some(("the output of `pcs config`", "run `pcs cluster cib > cib.xml` on a cluster node"))
    } else {
        let advice = "it belongs after --corosync-conf. For the CIB, run `cibadmin --query > cib.xml` on a cluster node";
        sections
            .any(|name| ["totem", "nodelist", "quorum"].contains(&name))
            .then_some(("a corosync.conf", advice))
    }
}
