//! Reads the current state of addresses, mounts, pid files and daemons. Every function here may block.

use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::{self, Read};
use std::net::IpAddr;
use std::os::fd::AsRawFd;
use std::path::{Path, PathBuf};

use nix::net::if_::InterfaceFlags;
use rustix::fs::{Mode, OFlags};

use super::Degradation;
use super::daemons::{self, Tag};
use super::tables::MOUNT_TABLE;
use crate::driver::process::os_text;
use crate::watch::{Finding, Loss, PidFile, WatchId, mount_points, pid_in};

/// Bytes that are read of a pid file.
const PID_FILE_LIMIT: u64 = 256;
/// Bytes that are read of a web server's configuration.
const CONFIGURATION_LIMIT: u64 = 1024 * 1024;

#[derive(Debug)]
pub(super) enum Question {
    Address(IpAddr),
    Mount(PathBuf),
    PidFile(PidFile),
    Daemons(Tag),
}

#[derive(Debug)]
pub(super) enum Answer {
    Found(Finding),
    /// The content of the pid file, or why it is unusable.
    Pid(Result<i32, String>),
    Daemons(Vec<i32>),
}

#[derive(Debug, Default)]
pub(super) struct Survey {
    addresses: Degradation,
    mounts: Degradation,
    daemons: Degradation,
    homes: BTreeMap<IpAddr, Home>,
}

impl Survey {
    /// Reads each of the kernel's tables at most once.
    pub(super) fn answer_all(
        &mut self,
        questions: impl IntoIterator<Item = (WatchId, Question)>,
    ) -> Vec<(WatchId, Answer)> {
        let addresses = LazyCell::new(addresses);
        let mounts = LazyCell::new(|| std::fs::read(MOUNT_TABLE).map(|text| mount_points(&text)));
        let daemons = LazyCell::new(daemons::scan);
        let mut answer = |question| match question {
            Question::Address(address) => Answer::Found(match &*addresses {
                Ok(all) => find_address(all, address, &mut self.homes),
                Err(error) => self.addresses.report("addresses", error),
            }),
            Question::Mount(path) => Answer::Found(match &*mounts {
                Ok(all) => find_mount(all, &path),
                Err(error) => self.mounts.report("mounts", error),
            }),
            Question::PidFile(file) => Answer::Pid(read_pid(&file)),
            Question::Daemons(tag) => match &*daemons {
                Ok(all) => Answer::Daemons(all.get(&tag).cloned().unwrap_or_default()),
                Err(error) => {
                    Answer::Found(self.daemons.report("daemons without a pid file", error))
                }
            },
        };
        questions.into_iter().map(|(id, question)| (id, answer(question))).collect()
    }
}

/// The link on which an address was last seen.
#[derive(Debug)]
struct Home {
    link: String,
    had_others: bool,
}

pub(super) struct Assigned {
    /// `None` in the entry for the link itself.
    pub address: Option<IpAddr>,
    pub netmask: Option<IpAddr>,
    pub link: String,
    /// The link is enabled, and has a carrier.
    pub is_up: bool,
    pub is_enabled: bool,
}

pub(super) fn addresses() -> nix::Result<Vec<Assigned>> {
    let ip = |socket: nix::sys::socket::SockaddrStorage| {
        let v4 = socket.as_sockaddr_in().map(|socket| IpAddr::V4(socket.ip()));
        v4.or(socket.as_sockaddr_in6().map(|socket| IpAddr::V6(socket.ip())))
    };
    let assigned = nix::ifaddrs::getifaddrs()?.map(|entry| Assigned {
        address: entry.address.and_then(ip),
        netmask: entry.netmask.and_then(ip),
        // An address with a label is listed as `eth0:label`.
        link: entry.interface_name.split(':').next().unwrap_or_default().to_owned(),
        is_up: entry.flags.contains(InterfaceFlags::IFF_UP | InterfaceFlags::IFF_RUNNING),
        is_enabled: entry.flags.contains(InterfaceFlags::IFF_UP),
    });
    Ok(assigned.collect())
}

fn find_address(all: &[Assigned], address: IpAddr, homes: &mut BTreeMap<IpAddr, Home>) -> Finding {
    // Agents find the link by the route that comes with the host's own address.
    let is_other = |other: IpAddr| {
        let is_automatic = matches!(other, IpAddr::V6(it) if it.is_unicast_link_local());
        other != address && other.is_ipv4() == address.is_ipv4() && !is_automatic
    };
    let has_others =
        |link: &str| all.iter().any(|it| it.link == link && it.address.is_some_and(is_other));
    let is_back = |home: &Home| {
        all.iter().any(|it| it.link == home.link && it.is_up)
            && (!home.had_others || has_others(&home.link))
    };
    match all.iter().filter(|it| it.address == Some(address)).max_by_key(|it| it.is_up) {
        Some(Assigned { link, is_up: true, .. }) => {
            homes.insert(address, Home { link: link.clone(), had_others: has_others(link) });
            Finding::Present
        }
        Some(found) => Finding::Lost(Loss::Link(found.link.clone())),
        None => Finding::Lost(match homes.get(&address) {
            Some(home) if !is_back(home) => Loss::Link(home.link.clone()),
            _ => Loss::Address(address),
        }),
    }
}

fn find_mount(all: &BTreeSet<Vec<u8>>, path: &Path) -> Finding {
    let is_listed = |path: PathBuf| all.contains(path.as_os_str().as_encoded_bytes());
    // Resolving symbolic links accesses the file system, which may hang, so it comes second.
    if is_listed(path.components().collect()) || path.canonicalize().is_ok_and(is_listed) {
        Finding::Present
    } else {
        Finding::Lost(Loss::Mount(path.display().to_string()))
    }
}

fn read_pid(file: &PidFile) -> Result<i32, String> {
    let read = |path: &Path, limit| {
        read_regular(path, limit)
            .map_err(|error| format!("failed to read {}: {}", path.display(), os_text(&error)))
    };
    let path = file.path(|configuration| read(configuration, CONFIGURATION_LIMIT))?;
    pid_in(&read(&path, PID_FILE_LIMIT)?)
        .ok_or_else(|| format!("{} does not contain the id of a daemon", path.display()))
}

/// A service's own user can replace the file with a link to anything. Opening a device has side effects, so the type is
/// checked on a descriptor that does not open the file.
fn read_regular(path: &Path, limit: u64) -> io::Result<String> {
    let open = |path: &Path, flags| {
        rustix::fs::open(path, flags | OFlags::CLOEXEC, Mode::empty()).map(File::from)
    };
    let handle = open(path, OFlags::PATH)?;
    let metadata = handle.metadata()?;
    if !metadata.is_file() {
        return Err(io::Error::other("not a regular file"));
    }
    let same = format!("/proc/self/fd/{}", handle.as_raw_fd());
    let mut bytes = Vec::new();
    // The files in /proc have length 0, and some lose the data that is read.
    let length = limit.min(metadata.len());
    open(same.as_ref(), OFlags::RDONLY | OFlags::NONBLOCK)?.take(length).read_to_end(&mut bytes)?;
    Ok(String::from_utf8_lossy(&bytes).into_owned())
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::symlink;

    use super::*;

    #[test]
    fn only_a_regular_file_with_a_process_id_is_a_pid_file() {
        let scratch = tempfile::tempdir().unwrap();
        let at = |name: &str| scratch.path().join(name);
        let pid = |name: &str| read_pid(&PidFile::At(at(name)));
        std::fs::write(at("plain"), "4711\n").unwrap();
        symlink(at("plain"), at("link")).unwrap();
        assert_eq!((pid("plain"), pid("link")), (Ok(4711), Ok(4711)));

        rustix::fs::mkfifoat(rustix::fs::CWD, at("fifo"), Mode::RUSR).unwrap();
        symlink("/dev/zero", at("device")).unwrap();
        symlink(at("loop"), at("loop")).unwrap();
        File::create(at("huge")).unwrap().set_len(1 << 32).unwrap();
        std::fs::write(at("secret"), b"hunter2\xff").unwrap();
        for (name, cause) in [
            ("fifo", "not a regular file"),
            ("device", "not a regular file"),
            (".", "not a regular file"),
            ("loop", "Too many levels of symbolic links"),
            ("missing", "No such file or directory"),
            ("huge", "does not contain the id of a daemon"),
            ("secret", "does not contain the id of a daemon"),
        ] {
            let error = pid(name).unwrap_err();
            assert!(error.ends_with(cause) && !error.contains("hunter2"), "{name}: {error}");
        }
    }
}
