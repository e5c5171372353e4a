//! The hosts of a cluster. They are reached through ssh, because no ring exists while the stacks are switched.

use std::{panic, thread};

use super::Error;
use crate::shell;

const SSH: [&str; 7] =
    ["ssh", "-o", "BatchMode=yes", "-o", "ConnectTimeout=10", "-o", "ServerAliveInterval=10"];
/// The exit status of ssh for its own failures.
const SSH_FAILED: i32 = 255;

/// A node of `corosync.conf`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Host {
    /// Its name, or its address if it has none.
    pub name: String,
    /// The destination for ssh; none for this host.
    login: Option<String>,
}

impl Host {
    pub fn local(name: String) -> Host {
        Host { name, login: None }
    }

    /// Another host, by the first of its names and addresses that ssh reaches.
    pub fn reach(names: &[String]) -> Result<Host, Error> {
        let node = names.first().ok_or(Error::UnnamedNode)?.clone();
        let mut errors = Vec::new();
        for name in names {
            let host = Host { name: node.clone(), login: Some(format!("root@{name}")) };
            match shell::run(&host.shell(), "true", b"") {
                Err(shell::Error::Failed { status, .. }) if status.code() != Some(SSH_FAILED) => {
                    return Ok(host);
                }
                Err(error) => errors.push(error),
                Ok(_) => return Ok(host),
            }
        }
        Err(Error::Unreachable { node, errors })
    }

    pub fn is_local(&self) -> bool {
        self.login.is_none()
    }

    fn shell(&self) -> Vec<&str> {
        self.login.as_deref().map_or(vec!["sh", "-c"], |login| [&SSH[..], &[login]].concat())
    }

    /// Runs a command line and returns its output.
    pub fn run(&self, line: &str) -> Result<String, Error> {
        self.run_with_input(line, "")
    }

    pub fn run_with_input(&self, line: &str, input: &str) -> Result<String, Error> {
        match shell::run(&self.shell(), line, input.as_bytes()) {
            Ok(output) => Ok(String::from_utf8_lossy(&output).into_owned()),
            Err(error) => Err(Error::Command { node: self.name.clone(), line: line.into(), error }),
        }
    }
}

/// The command's own message comes first, because the line may be a long script.
pub fn describe_failure(line: &str, error: &shell::Error) -> String {
    match error {
        shell::Error::Failed { status, output, .. }
            if status.code() != Some(SSH_FAILED) && !output.is_empty() =>
        {
            format!("{output}\n  the failed command ({status}): {line}")
        }
        _ => format!("`{line}`: {error}"),
    }
}

/// Runs `action` for all items at once.
pub fn for_all<I: Sync, T: Send>(
    items: &[I],
    action: impl Fn(&I) -> Result<T, Error> + Sync,
) -> Result<Vec<T>, Error> {
    let mut errors = Vec::new();
    let values = thread::scope(|scope| {
        let runs: Vec<_> = items.iter().map(|item| scope.spawn(|| action(item))).collect();
        let results =
            runs.into_iter().map(|run| run.join().unwrap_or_else(|it| panic::resume_unwind(it)));
        results.filter_map(|result| result.map_err(|error| errors.push(error)).ok()).collect()
    });
    if errors.is_empty() { Ok(values) } else { Err(Error::OnNodes(errors)) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_failure_begins_with_the_message_of_the_command() {
        let error = Host::local("n1".into()).run("echo it is missing >&2; exit 1").unwrap_err();
        assert_eq!(error.to_string().lines().next(), Some("n1: it is missing"));
    }
}
