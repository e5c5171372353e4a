//! Lets a server test its own configuration.

use std::collections::BTreeMap;
use std::path::Path;

use cluster_admin::calls::agents::Terms;
use cluster_policy::drill::answer::Validation;

use super::agent;
use super::program::Censor;
use super::sandbox::{NotRun, Sandboxed};

/// The program, its options for a test, and the options with a value that select its configuration.
const TESTS: [(&str, &[&str], &[&str]); 6] = [
    ("nginx", &["-t", "-q"], &["-c", "-p"]),
    ("apachectl", &["-t"], &["-f", "-d", "-D"]),
    ("apache2ctl", &["-t"], &["-f", "-d", "-D"]),
    ("httpd", &["-t"], &["-f", "-d", "-D"]),
    ("haproxy", &["-c"], &["-f", "-C", "-L"]),
    ("sshd", &["-t"], &["-f", "-h"]),
];

/// The result for a command line that cannot be turned into a test; `None` if it names no server that has one.
pub(super) fn untested(path: &str, arguments: &str) -> Option<Validation> {
    let words = || arguments.split_whitespace().chain([path]);
    let (name, ..) =
        TESTS.iter().find(|(name, ..)| words().any(|it| Path::new(it).ends_with(name)))?;
    Some(Validation::Inconclusive(format!(
        "not checked: cannot tell which configuration {name} would read"
    )))
}

/// The selecting options with their values; `None` if they depend on a variable or on the working directory.
fn selection<'a>(arguments: &'a str, selectors: &[&'a str]) -> Option<Vec<&'a str>> {
    let (mut words, mut selected) = (arguments.split_whitespace(), Vec::new());
    while let Some(word) = words.next() {
        if let Some(option) = selectors.iter().find(|it| word.starts_with(**it)) {
            let value = if word == *option { words.next()? } else { &word[option.len()..] };
            (value.starts_with('/') || ["-D", "-L"].contains(option)).then_some(())?;
            selected.extend([*option, value]);
        }
    }
    (!arguments.contains('$') && !arguments.contains(" -- ")).then_some(selected)
}

/// Tests the configuration that a server with these arguments would read; `None` if there is no such test.
pub(super) fn test(
    terms: &Terms,
    path: &str,
    arguments: &str,
    variables: &BTreeMap<String, String>,
    censor: &Censor,
) -> Option<Validation> {
    let known = TESTS.iter().find(|(name, ..)| Path::new(path).ends_with(name));
    let Some(((name, options, _), selected)) =
        known.and_then(|it| Some((it, selection(arguments, it.2)?)))
    else {
        return untested(path, arguments);
    };
    let program = Sandboxed {
        path: path.into(),
        arguments: options.iter().copied().chain(selected).map(str::to_owned).collect(),
        environment: variables.iter().map(|(name, it)| (name.clone(), Some(it.into()))).collect(),
        timeout: terms.timeout,
    };
    let mut ran = match program.run() {
        Ok(ran) => ran,
        Err(NotRun::Sandbox(reason) | NotRun::Program(reason)) => {
            return Some(Validation::Inconclusive(format!("not checked: {reason}")));
        }
    };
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
        "apache" => return untested("httpd", ""),
        _ => return None,
    };
    let file = get("configfile").map(|file| format!("{file_option} {file}")).unwrap_or_default();
    let arguments = format!("{file} {}", get("options").unwrap_or_default());
    test(terms, get("httpd").unwrap_or(usual), &arguments, &BTreeMap::new(), censor)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_command_line_selects_its_files_or_is_unknown() {
        assert_eq!(selection("-Ws -f /a -p /pid -f/b", &["-f"]).unwrap(), ["-f", "/a", "-f", "/b"]);
        for arguments in ["-f /${X}", "-f -p /pid", "-f relative", "-f"] {
            assert_eq!(selection(arguments, &["-f"]), None, "{arguments}");
        }
        assert!(untested("/bin/sh", "-c exec /usr/sbin/haproxy -f $X").is_some());
        assert!(untested("/bin/sleep", "$X").is_none());
    }
}
