//! Runs a program so that it changes nothing outside itself. This contains side effects; it is no defence against a
//! hostile agent, which the cluster runs as root anyway.

mod files;
mod network;
mod sys;

use std::ffi::OsString;
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::time::Duration;

use agent_process::Command;
use rustix::process::{Signal, set_parent_process_death_signal};
use rustix::thread::{self, CapabilitySet};
use serde::{Deserialize, Serialize};

use self::network::Network;
use super::job::{self, Job};
use super::program::{self, Ran};

/// For setting up, in addition to the program's timeout.
pub(super) const SETUP: Duration = Duration::from_secs(10);
/// Enough for files and for `su`.
const CAPABILITIES: [CapabilitySet; 10] = [
    CapabilitySet::AUDIT_WRITE,
    CapabilitySet::CHOWN,
    CapabilitySet::DAC_OVERRIDE,
    CapabilitySet::FOWNER,
    CapabilitySet::FSETID,
    CapabilitySet::KILL,
    CapabilitySet::NET_BIND_SERVICE,
    CapabilitySet::NET_RAW,
    CapabilitySet::SETGID,
    CapabilitySet::SETUID,
];
/// Parts of error messages, and what the sandbox lacks if it has caused them.
const SYMPTOMS: [(&str, &str); 10] = [
    ("read-only file system", "write access"),
    ("no space left", "disk space"),
    ("not permitted", "privileges"),
    ("permission denied", "privileges"),
    ("no such process", "the host's processes"),
    ("not running", "the host's processes"),
    (" route", "the host's routes"),
    ("gateway", "the host's routes"),
    ("unreachable", "the network"),
    ("connection refused", "the host's services"),
];

#[derive(Serialize, Deserialize)]
pub(super) struct Sandboxed {
    pub path: PathBuf,
    pub arguments: Vec<String>,
    pub environment: Vec<(String, Option<OsString>)>,
    pub timeout: Duration,
}

#[derive(Serialize, Deserialize)]
pub(super) enum NotRun {
    /// The reason why the sandbox failed.
    Sandbox(String),
    /// The reason why the program cannot be executed.
    Program(String),
}

impl Sandboxed {
    pub fn run(self) -> Result<Ran, NotRun> {
        let timeout = self.timeout.saturating_add(SETUP);
        // Only this thread's child gets the new namespace. When it exits, the kernel kills all others in there.
        let thread = std::thread::spawn(move || {
            sys::unshare(libc::CLONE_NEWPID)?;
            job::in_child(&Job::Sandbox(self), timeout)
        });
        thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)).map_err(failed)?
    }

    /// Runs as the first process of the PID namespace.
    pub fn serve(&self) -> Result<Ran, NotRun> {
        let values = self.environment.iter().filter_map(|(_, value)| value.as_ref()?.to_str());
        let settings =
            Vec::from_iter(values.chain(self.arguments.iter().map(String::as_str))).join(" ");
        let (altered, has_interfaces) = enter(&settings).map_err(failed)?;
        let Sandboxed { path, arguments, environment, timeout } = self;
        let command = Command { arguments, environment, shell: true, ..Command::new(path) };
        let mut ran = program::run(&command, *timeout).map_err(|error| match error.kind() {
            _ if !path.exists() => NotRun::Sandbox(format!("the sandbox lacks {}", path.display())),
            io::ErrorKind::NotFound => {
                NotRun::Program(format!("the interpreter of {} does not exist", path.display()))
            }
            _ => NotRun::Program(format!("failed to run {}: {error}", path.display())),
        })?;
        ran.lacked = network::attempt()
            .or_else(|| lacked(&format!("{} {} {settings}", ran.stdout, ran.stderr), &altered))
            .or_else(|| (!has_interfaces).then(|| "the host's interfaces".to_owned()));
        Ok(ran)
    }
}

fn failed(error: io::Error) -> NotRun {
    NotRun::Sandbox(format!("failed to set up the sandbox: {error}"))
}

/// Returns the mount points that differ from the host's, and whether the interfaces were copied.
fn enter(settings: &str) -> io::Result<(Vec<String>, bool)> {
    if std::process::id() != 1 {
        return Err(io::Error::other("it has no PID namespace"));
    }
    set_parent_process_death_signal(Some(Signal::KILL))?;
    // This fails if the parent has died already.
    writeln!(io::stdout())?;
    let network = Network::of_host()?;
    sys::unshare(libc::CLONE_NEWNS | libc::CLONE_NEWNET | libc::CLONE_NEWIPC | libc::CLONE_NEWUTS)?;
    let altered = files::enter()?;
    network.replace_sockets()?;
    let has_interfaces = network.copy_interfaces(settings, SETUP);
    // A child of root gets the bounding and the inheritable set.
    let all = (0..u64::BITS).map(|bit| CapabilitySet::from_bits_retain(1 << bit));
    for capability in all.filter(|it| !CAPABILITIES.contains(it)) {
        match thread::remove_capability_from_bounding_set(capability) {
            Err(rustix::io::Errno::INVAL) => break,
            result => result?,
        }
    }
    let mut sets = thread::capabilities(None)?;
    sets.inheritable = CapabilitySet::empty();
    thread::set_capabilities(None, sets)?;
    Ok((altered, has_interfaces))
}

/// What a program's output or settings refer to, and the sandbox does not offer.
fn lacked(text: &str, altered: &[String]) -> Option<String> {
    let words = text.split(|c: char| c.is_whitespace() || "\"'`()[]<>,;:=".contains(c));
    let mut paths = words.filter(|word| word.starts_with('/') && !files::DEVICES.contains(word));
    let place = paths.find_map(|word| {
        let real = Path::new(word).ancestors().find_map(|it| it.canonicalize().ok())?;
        let mut places = altered.iter().map(String::as_str).chain(["/dev"]);
        places.find(|it| real.starts_with(it) || Path::new(word).starts_with(it))
    });
    let lower = text.to_lowercase();
    let symptom = SYMPTOMS.iter().find(|(symptom, _)| lower.contains(symptom));
    place.map(|it| format!("full access to {it}")).or(symptom.map(|(_, it)| (*it).to_owned()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nothing_runs_without_a_sandbox() {
        let (arguments, environment) = Default::default();
        let program =
            Sandboxed { path: "/bin/true".into(), arguments, environment, timeout: SETUP };
        assert!(matches!(program.serve(), Err(NotRun::Sandbox(_))));
    }

    #[test]
    fn a_failure_may_be_due_to_an_absent_mount() {
        let lacked = |text| lacked(text, &["/no/nfs".to_owned()]);
        assert_eq!(lacked("cannot open '/no/nfs/a'").unwrap(), "full access to /no/nfs");
        assert_eq!(lacked("cannot open /no/nfs2/a >/dev/null"), None);
    }
}
