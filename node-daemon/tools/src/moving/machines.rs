//! Runs shell commands on the nodes of a cluster: locally, or through ssh.

use std::io::Write;
use std::process::{Command, Stdio};
use std::thread;

/// The exit status of ssh for its own failures.
const SSH_FAILED: i32 = 255;

/// A node of `corosync.conf`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Machine {
    /// Its name, or its address if it has none.
    pub name: String,
    /// The host for ssh; none for this machine.
    host: Option<String>,
}

impl Machine {
    pub fn local(name: String) -> Machine {
        Machine { name, host: None }
    }

    /// Another machine, by the first of its names and addresses that ssh reaches.
    pub fn reach(hosts: &[String]) -> Result<Machine, String> {
        let name = hosts.first().ok_or("a node has neither a name nor an address")?;
        let mut errors = Vec::new();
        for host in hosts {
            let machine = Machine { name: name.clone(), host: Some(host.clone()) };
            match machine.command("true").stdin(Stdio::null()).output() {
                Ok(done) if done.status.code() != Some(SSH_FAILED) => return Ok(machine),
                Ok(done) => errors.push(String::from_utf8_lossy(&done.stderr).trim().to_owned()),
                Err(error) => errors.push(format!("ssh: {error}")),
            }
        }
        Err(format!("{name}: cannot log in as root: {}", errors.join("; ")))
    }

    pub fn is_local(&self) -> bool {
        self.host.is_none()
    }

    fn command(&self, line: &str) -> Command {
        let Some(host) = &self.host else {
            let mut command = Command::new("sh");
            command.args(["-c", line]);
            return command;
        };
        let mut command = Command::new("ssh");
        for option in ["BatchMode=yes", "ConnectTimeout=10", "ServerAliveInterval=10"] {
            command.args(["-o", option]);
        }
        command.arg(format!("root@{host}")).arg(line);
        command
    }

    /// Runs a command line and returns its output. An error starts with the machine's name.
    pub fn run(&self, line: &str) -> Result<String, String> {
        self.run_with_input(line, "")
    }

    pub fn run_with_input(&self, line: &str, input: &str) -> Result<String, String> {
        let failed = |error| format!("{}: {line}: {error}", self.name);
        let mut command = self.command(line);
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
        let mut child = command.spawn().map_err(failed)?;
        let stdin = child.stdin.take();
        let done = thread::scope(|scope| {
            // A command that fails before it has read everything reports that itself.
            scope.spawn(move || stdin.map(|mut stdin| stdin.write_all(input.as_bytes())));
            child.wait_with_output()
        });
        let done = done.map_err(failed)?;
        if done.status.success() {
            return Ok(String::from_utf8_lossy(&done.stdout).into_owned());
        }
        let output = if done.stderr.is_empty() { done.stdout } else { done.stderr };
        let output = String::from_utf8_lossy(&output);
        Err(format!("{}: `{line}` failed ({}): {}", self.name, done.status, output.trim()))
    }
}

/// Does something for all items at once. The error has a line for each that failed.
pub fn for_all<I: Sync, T: Send>(
    items: &[I],
    action: impl Fn(&I) -> Result<T, String> + Sync,
) -> Result<Vec<T>, String> {
    let results: Vec<Result<T, String>> = thread::scope(|scope| {
        let runs: Vec<_> = items.iter().map(|item| scope.spawn(|| action(item))).collect();
        let panicked = || Err("a thread panicked".to_owned());
        runs.into_iter().map(|run| run.join().unwrap_or_else(|_| panicked())).collect()
    });
    let errors: Vec<&str> =
        results.iter().filter_map(|one| one.as_ref().err()).map(String::as_str).collect();
    if errors.is_empty() { results.into_iter().collect() } else { Err(errors.join("\n")) }
}

/// A text as one word of a shell.
pub fn quoted(text: &str) -> String {
    format!("'{}'", text.replace('\'', r"'\''"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn words_stay_one_word_and_a_failure_has_its_reason() {
        let local = Machine::local("here".to_owned());
        let odd = "it's; $(no) `command`";
        assert_eq!(local.run(&format!("printf %s {}", quoted(odd))).unwrap(), odd);
        assert_eq!(local.run_with_input("cat", odd).unwrap(), odd);
        assert!(local.run("echo bad >&2; exit 3").unwrap_err().ends_with("(exit status: 3): bad"));
    }
}
