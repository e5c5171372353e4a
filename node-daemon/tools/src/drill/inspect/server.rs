//! Lets a server test its own configuration.

use std::collections::BTreeMap;
use std::path::Path;

use agent_process::Command;
use cluster_drill::answer::Validation;

use super::program::{self, Censor};
use super::{Terms, agent};

/// The program, its options for a test, and the option that names the file.
const TESTS: [(&str, &[&str], &str); 6] = [
    ("nginx", &["-t", "-q"], "-c"),
    ("apachectl", &["-t"], "-f"),
    ("apache2ctl", &["-t"], "-f"),
    ("httpd", &["-t"], "-f"),
    ("haproxy", &["-c"], "-f"),
    ("sshd", &["-t"], "-f"),
];

/// Tests the configuration that a server with these arguments would read; `None` if there is no such test.
pub(super) fn test(
    terms: &Terms,
    path: &str,
    arguments: &str,
    censor: &Censor,
) -> Option<Validation> {
    let (name, options, file_option) =
        TESTS.iter().find(|(name, ..)| Path::new(path).ends_with(name))?;
    let mut words = arguments.split_whitespace();
    // Variables and a server root would change which files the server reads.
    if words.clone().any(|word| word.contains('$') || word == "-p" || word == "-d") {
        return None;
    }
    let file =
        words.find(|word| word == file_option).and_then(|option| Some([option, words.next()?]));
    let arguments: Vec<String> =
        options.iter().copied().chain(file.into_iter().flatten()).map(str::to_owned).collect();
    let command = Command { arguments: &arguments, ..Command::new(path.as_ref()) };
    let mut ran = program::run(&command, terms.timeout).ok()?;
    // These servers print the cause before a summary.
    let lines = ran.stderr.lines().filter(|line| !line.ends_with("test failed"));
    ran.stderr = lines.map(str::trim).collect::<Vec<_>>().join(" ");
    Some(agent::validation(&format!("{name} {}", options[0]), &ran, censor))
}

/// The `validate-all` of `apache` never runs this test, and that of `nginx` only if the configuration has a status page.
pub(super) fn test_of_agent(
    terms: &Terms,
    kind: &str,
    parameters: &BTreeMap<String, String>,
    censor: &Censor,
) -> Option<Validation> {
    let get = |name: &str| parameters.get(name).map(String::as_str).filter(|it| !it.is_empty());
    let (usual, file_option) = match kind {
        "nginx" => ("/usr/sbin/nginx", "-c"),
        "apache" if get("options").or(get("envfiles")).is_none() => ("/usr/sbin/apachectl", "-f"),
        _ => return None,
    };
    let file = get("configfile").map(|file| format!("{file_option} {file}")).unwrap_or_default();
    let arguments = format!("{file} {}", get("options").unwrap_or_default());
    test(terms, get("httpd").unwrap_or(usual), &arguments, censor)
}
