//! What `/proc` shows of the node's processes. Nothing here opens a watchdog, which would arm it.

use std::path::{Path, PathBuf};
use std::time::Duration;
use std::{fs, io};

use cluster_configuration::sbd::{Sbd, parse_timeout};
use cluster_ipc::Place;
use cluster_policy::health::Watchdog;

/// The kernel appends this to the target of a link in `/proc` once the file is unlinked.
const DELETED: &str = " (deleted)";

fn in_proc(pid: u32, entry: &str) -> PathBuf {
    format!("/proc/{pid}/{entry}").into()
}

fn at<T>(path: &Path, access: impl FnOnce(&Path) -> io::Result<T>) -> io::Result<T> {
    access(path)
        .map_err(|error| io::Error::new(error.kind(), format!("{}: {error}", path.display())))
}

/// The process id of the supervisor.
pub fn supervisor(state: &Path) -> io::Result<u32> {
    at(&state.join("supervisor.lock"), |lock| {
        let pid = fs::read_to_string(lock)?.trim().parse().ok();
        let running = pid.filter(|pid| in_proc(*pid, "").exists());
        running.ok_or_else(|| io::Error::other("the supervisor is not running"))
    })
}

/// The path of the first of these processes' binaries that now has other content, or none.
pub fn replaced_binary(pids: impl Iterator<Item = u32>) -> io::Result<Option<String>> {
    for pid in pids {
        let running = in_proc(pid, "exe");
        let target = at(&running, |link| fs::read_link(link))?;
        if let Some(path) = target.to_string_lossy().strip_suffix(DELETED)
            && !is_same(&running, Path::new(path))
        {
            return Ok(Some(path.to_owned()));
        }
    }
    Ok(None)
}

/// Reinstalling a release replaces the file with a copy.
fn is_same(running: &Path, installed: &Path) -> bool {
    let length = |path| fs::metadata(path).map(|file| file.len()).ok();
    length(running) == length(installed)
        && matches!((fs::read(running), fs::read(installed)), (Ok(old), Ok(new)) if old == new)
}

/// Which of the supervisor and sbd has a watchdog device open.
pub fn watchdog(supervisor: u32) -> io::Result<Watchdog> {
    if let Some(device) = open_watchdog(supervisor)? {
        return Ok(Watchdog::Own(device));
    }
    let pids = fs::read_dir("/proc")?
        .flatten()
        .filter_map(|entry| entry.file_name().to_str()?.parse().ok());
    for sbd in pids.filter(|pid| fs::read(in_proc(*pid, "comm")).is_ok_and(|name| name == b"sbd\n"))
    {
        match open_watchdog(sbd) {
            Ok(Some(device)) => return Ok(Watchdog::Sbd(device)),
            Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
            _ => {}
        }
    }
    Ok(Watchdog::Unused)
}

/// The timeout that the other nodes assume for that watchdog.
pub fn watchdog_timeout(state: &Path, supervisor: u32, watchdog: &Watchdog) -> Option<Duration> {
    match watchdog {
        Watchdog::Unused => None,
        Watchdog::Sbd(_) => Some(Sbd::in_use(&Place::from_environment())?.watchdog().timeout),
        Watchdog::Own(_) => fixed_watchdog_timeout(supervisor).or_else(|| {
            let host = crate::watchdog::Host::new(state, &Place::from_environment());
            Some(crate::watchdog::Host::guaranteed_timeout(&host.record().settings()?))
        }),
    }
}

/// The timeout of the watchdog that the supervisor's arguments or variables name.
pub fn fixed_watchdog_timeout(supervisor: u32) -> Option<Duration> {
    let value = |file, name| {
        let text = fs::read_to_string(in_proc(supervisor, file)).ok()?;
        text.split(['\0', '=']).skip_while(|word| *word != name).nth(1).map(str::to_owned)
    };
    let given = |option, variable| value("cmdline", option).or_else(|| value("environ", variable));
    given("--watchdog", "SBD_WATCHDOG_DEV").filter(|device| !device.is_empty())?;
    parse_timeout(&given("--watchdog-timeout", "SBD_WATCHDOG_TIMEOUT").unwrap_or_default()).ok()
}

fn open_watchdog(pid: u32) -> io::Result<Option<String>> {
    let descriptors = at(&in_proc(pid, "fd"), |directory| fs::read_dir(directory))?.flatten();
    let targets = descriptors.filter_map(|descriptor| fs::read_link(descriptor.path()).ok());
    Ok(targets
        .map(|target| target.display().to_string())
        .find(|path| path.starts_with("/dev/watchdog")))
}

/// Whether sbd may keep feeding this host's watchdog after the node has failed.
pub fn is_always_fed() -> bool {
    Sbd::in_use(&Place::from_environment()).is_some_and(|sbd| !sbd.resets_failed_node())
}

#[cfg(test)]
mod tests {
    use std::io::{BufRead, BufReader};
    use std::process::{Command, Stdio};

    use super::*;

    #[test]
    fn a_binary_counts_as_replaced_once_its_content_differs() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().canonicalize().unwrap().join("sh");
        // A file that this process wrote could still be open in another test's fork, and not be executable.
        let install = |source| {
            assert!(
                Command::new("cp")
                    .args(["--remove-destination", source])
                    .arg(&path)
                    .status()
                    .unwrap()
                    .success()
            );
        };
        install("/bin/sh");
        let mut shell = Command::new(&path);
        let shell =
            shell.args(["-c", "echo; read line"]).stdin(Stdio::piped()).stdout(Stdio::piped());
        let mut child = shell.spawn().unwrap();
        BufReader::new(child.stdout.take().unwrap()).read_line(&mut String::new()).unwrap();
        let replaced = || replaced_binary([child.id()].into_iter()).unwrap();
        assert_eq!(replaced(), None);
        install("/bin/sh");
        assert_eq!(replaced(), None);
        install("/bin/cat");
        assert_eq!(replaced().as_deref(), path.to_str());
        child.wait().unwrap();
    }
}
