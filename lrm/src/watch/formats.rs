//! Parsers for pid files, the pid file directives of web servers, and the mount table.

use std::collections::BTreeSet;

use cib_text::mounts::unescape;

/// The process id on the first line of a pid file. Init, which never exits, is rejected.
pub(crate) fn pid_in(text: &str) -> Option<i32> {
    let line = text.trim_start_matches('\u{feff}').trim_start().lines().next()?;
    line.trim_end_matches(|c: char| c.is_whitespace() || c == '\0')
        .parse()
        .ok()
        .filter(|pid| *pid > 1)
}

pub(super) fn nginx_pid(configuration: &str) -> Option<&str> {
    let lines = configuration.lines().filter_map(|line| line.split('#').next());
    directive(lines.flat_map(|line| line.split(';')), "pid")
}

pub(super) fn apache_pid(configuration: &str) -> Option<&str> {
    directive(configuration.lines(), "PidFile").filter(|path| !path.contains('$'))
}

/// The argument of the first statement with this name, if it is an absolute path.
fn directive<'t>(statements: impl Iterator<Item = &'t str>, name: &str) -> Option<&'t str> {
    let (_, argument) = statements
        .filter_map(|text| text.trim_start_matches('\u{feff}').trim().split_once([' ', '\t']))
        .find(|(word, _)| word.eq_ignore_ascii_case(name))?;
    Some(argument.trim().trim_matches(['"', '\''])).filter(|path| path.starts_with('/'))
}

/// The mount points in the content of `/proc/self/mountinfo`.
pub(crate) fn mount_points(table: &[u8]) -> BTreeSet<Vec<u8>> {
    let lines = table.split(|byte| *byte == b'\n');
    lines.filter_map(|line| line.split(|byte| *byte == b' ').nth(4)).map(unescape).collect()
}
