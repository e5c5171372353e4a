//! Distinguishes XML from TOML, and both from the files that are mistaken for a CIB.

use std::path::Path;

use cib_model::configuration::{Configuration, Positions};

use crate::input::{Error, Input};

/// Bytes at the start of a file that decide its form.
const HEAD: usize = 64 << 10;

const QUERY: &str = "run `cibadmin --query > cib.xml` on a cluster node";
const FROM_CRMSH: &str = "run `cibadmin --query > cib.xml` on a cluster node, or convert it without a cluster: \
    `cibadmin --empty > cib.xml && CIB_file=cib.xml crm -F configure load update FILE`";
const FROM_CRM_COMMANDS: &str = "nothing was run. Run `cibadmin --query > cib.xml` on a cluster node, and then each \
    `crm configure` command as `CIB_file=cib.xml crm configure ...`, which changes only that file";
const FROM_PCS_COMMANDS: &str = "nothing was run. Run `pcs cluster cib > cib.xml` on a cluster node, and then each \
    command that defines a resource, constraint or property as `pcs -f cib.xml ...`, which changes only that file. \
    Leave out all others, such as `pcs cluster cib-push`";

const CRMSH_KEYWORDS: &str = "node primitive group clone ms master location colocation order property rsc_defaults \
    op_defaults rsc_template rsc_ticket fencing_topology tag alert role acl_target configure cib";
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
    let is_continued = |index: usize| lines[..index].last().is_some_and(|it| it.ends_with('\\'));
    let first = (0..lines.len())
        .find(|at| !lines[*at].starts_with('#') && !is_continued(*at))
        .map(|at| lines[at]);
    let has_keys = || {
        let text = Configuration::decode(&bytes).unwrap_or_default();
        let has_statement = text.lines().any(|line| line.trim().starts_with(|it| it != '#'));
        has_statement && text.contains('=') && Positions::new(&text).is_ok()
    };
    let is_named_toml = name.extension().is_some_and(|it| it.eq_ignore_ascii_case("toml"));
    let resembles_toml = is_named_toml
        || first.is_some_and(|it| it.starts_with('[') || it.contains('=') && !it.contains('<'));
    // `#` is root's prompt, but a policy may also quote in comments the commands that it replaces.
    let statements = lines.iter().copied().filter(|line| !resembles_toml || !line.starts_with('#'));
    match other_form(first.unwrap_or_default(), &Vec::from_iter(statements)) {
        Some((form, advice)) if !has_keys() => Err(Error::Unsupported { form, advice }),
        _ if resembles_toml || has_keys() => Ok(Input::Toml(bytes)),
        _ => Ok(Input::Xml(bytes)),
    }
}

/// The name of the form, and how to get XML instead. `first` is the first line that is no comment.
fn other_form(first: &str, lines: &[&str]) -> Option<(&'static str, &'static str)> {
    let runs = |name| lines.iter().any(|line| command(line) == Some(name));
    let starts =
        |texts: &[&str]| lines.iter().any(|line| texts.iter().any(|it| line.starts_with(it)));
    let mut sections = lines.iter().filter_map(|line| line.strip_suffix('{')).map(str::trim);
    Some(if starts(&["Cluster Summary:", "Current DC:"]) {
        ("the output of crm_mon, `pcs status` or `crm status`", QUERY)
    } else if starts(&PCS_HEADINGS) {
        ("the output of `pcs config`", "run `pcs cluster cib > cib.xml` on a cluster node")
    } else if sections.any(|name| ["totem", "nodelist", "quorum"].contains(&name)) {
        (
            "a corosync.conf",
            "it belongs after --corosync-conf. For the CIB, run `cibadmin --query > cib.xml` on a cluster node",
        )
    } else if starts(&["<cib ", "<configuration>"]) {
        // The XML parser points at the text before it.
        return None;
    } else if runs("pcs") {
        ("a list of pcs commands", FROM_PCS_COMMANDS)
    } else if starts(&["primitive "]) && !starts(&["#!"])
        || CRMSH_KEYWORDS.split(' ').any(|it| command(first) == Some(it))
    {
        ("crmsh's configuration syntax", FROM_CRMSH)
    } else if runs("crm") || starts(&["crm("]) {
        ("a list of crm commands", FROM_CRM_COMMANDS)
    } else {
        return None;
    })
}

/// The name of a command with arguments, after any prompt, `sudo` and directory.
fn command(line: &str) -> Option<&str> {
    let is_prompt = |text: &str| {
        text.is_empty()
            || !text.contains('=') && (text.contains(['@', '~', ':']) || !text.contains([' ', '[']))
    };
    let typed = line.split_once(['#', '$', '%']).filter(|(prompt, _)| is_prompt(prompt));
    [Some(line), typed.map(|(_, typed)| typed)].into_iter().flatten().find_map(|line| {
        let mut words = line.split_whitespace().skip_while(|word| *word == "sudo");
        let (name, argument) = (words.next()?.rsplit('/').next()?, words.next()?);
        let is_name = name.chars().all(|it| it.is_ascii_lowercase() || it == '_');
        (is_name && argument.starts_with(|it: char| it.is_alphanumeric() || "-$".contains(it)))
            .then_some(name)
    })
}
