//! Finds the files, users and interfaces that a resource's settings name, and observes them.

use std::fs::Metadata;
use std::os::unix::fs::{FileTypeExt, MetadataExt};
use std::path::Path;

use cib_text::secret::mask_with;
use cluster_admin::calls::Here;
use cluster_admin::calls::agents::{Terms, read};
use cluster_policy::drill::answer::{Found, Need, Origin};
use nix::ifaddrs::getifaddrs;
use nix::net::if_::InterfaceFlags;
use nix::unistd::{Group, User};
use rustix::fs::{StatVfsMountFlags, statvfs};

use super::read_text;

/// With these bounds, the answers about a batch of resources fit into a call.
const MAX_NEEDS: usize = 32;
const MAX_VALUE: usize = 256;
/// A file system counts as full with less free space than this, and less than a hundredth.
const LEAST_FREE_BYTES: u64 = 64 << 20;
/// Where systemd looks for a program.
const PROGRAMS: [&str; 4] = ["/usr/local/sbin", "/usr/local/bin", "/usr/sbin", "/usr/bin"];
/// The ways to name a block device for `mount`, and the directories of such names.
const DEVICE_NAMES: [(&str, &str); 6] = [
    ("UUID=", "uuid"),
    ("-U", "uuid"),
    ("--uuid", "uuid"),
    ("LABEL=", "label"),
    ("-L", "label"),
    ("--label", "label"),
];

pub(super) struct Needs<'n> {
    here: &'n Here,
    terms: &'n Terms,
    found: Vec<Need>,
}

impl<'n> Needs<'n> {
    pub fn new(here: &'n Here, terms: &'n Terms) -> Needs<'n> {
        Needs { here, terms, found: Vec::new() }
    }

    pub fn finish(self) -> Vec<Need> {
        self.found
    }

    /// Adds whatever a value may name. A wrong guess is harmless, because it is missing on the active node too.
    pub fn parameter(&mut self, name: &str, value: &str, origin: Origin) {
        let lower = name.to_ascii_lowercase();
        let ends = |endings: &[&str]| endings.iter().any(|ending| lower.ends_with(ending));
        if ends(&["user", "owner", "dba", "group"]) {
            self.account(name, value, origin);
        } else if ["nic", "interface", "iface"].contains(&&*lower) {
            let interface = value.split(':').next().unwrap_or_default();
            self.add(name, interface, origin, || interface_state(interface));
        } else if lower == "fstype" && !value.is_empty() {
            self.path(name, &format!("/sbin/mount.{value}"), origin);
        } else if let Some(path) = device_path(value).filter(|_| lower == "device") {
            self.path(name, &path, origin);
        }
        // Options may hold a password that looks like a path.
        let value = mask_with(value, &|_| false);
        value
            .split(|c: char| c.is_whitespace() || ",=:;\"'".contains(c))
            .for_each(|word| self.path(name, word, origin));
    }

    pub fn account(&mut self, name: &str, account: &str, origin: Origin) {
        let id = || match name.to_ascii_lowercase().ends_with("group") {
            true => Group::from_name(account).ok().flatten().map(|group| group.gid.as_raw()),
            false => User::from_name(account).ok().flatten().map(|user| user.uid.as_raw()),
        };
        let found =
            || account.parse().ok().or_else(id).map_or(Found::Missing, |id| Found::Account { id });
        self.add(name, account, origin, found);
    }

    /// Adds a program that is certainly run, and its interpreter.
    pub fn program(&mut self, name: &str, program: &str) {
        let candidates = PROGRAMS.map(|directory| Path::new(directory).join(program));
        let path = candidates.iter().find(|path| path.exists()).unwrap_or(&candidates[3]);
        self.path(name, &path.to_string_lossy(), Origin::Program);
        if let Some(interpreter) =
            read_text(path).strip_prefix("#!").and_then(|it| it.split_whitespace().next())
        {
            self.path("interpreter", interpreter, Origin::Program);
        }
    }

    /// Adds an absolute path, and ignores any other text.
    pub fn path(&mut self, name: &str, path: &str, origin: Origin) {
        if !path.starts_with('/')
            || path.starts_with("//")
            || path == "/"
            || path.contains(['$', '%'])
        {
            return;
        }
        let (here, terms, file) = (self.here, self.terms, Path::new(path));
        let is_configuration =
            [name, path].iter().any(|it| it.to_ascii_lowercase().contains("conf"));
        let found = || match file.metadata() {
            Ok(found) if found.is_file() => Found::File {
                mode: found.mode() & 0o777,
                owner: owner(&found),
                fingerprints: read(file).filter(|_| is_configuration).map_or(
                    Vec::new(),
                    |content| {
                        vec![
                            terms.fingerprint(&content),
                            terms.fingerprint(neutral(&content, &own_names(here))),
                        ]
                    },
                ),
            },
            Ok(found) if found.is_dir() => Found::Directory {
                mode: found.mode() & 0o777,
                owner: owner(&found),
                is_mount: is_mount(file),
            },
            Ok(found)
                if found.file_type().is_block_device() || found.file_type().is_char_device() =>
            {
                Found::Device
            }
            Ok(_) => Found::Other,
            Err(_) => Found::Missing,
        };
        if let Some(need) = self.add(name, path, origin, found) {
            let real = file.canonicalize().ok().filter(|real| real != file);
            need.real = real.map(|it| it.display().to_string()).filter(|it| it.len() <= MAX_VALUE);
            need.unwritable = unwritable(file).map(str::to_owned);
        }
    }

    fn add(
        &mut self,
        name: &str,
        value: &str,
        origin: Origin,
        found: impl FnOnce() -> Found,
    ) -> Option<&mut Need> {
        let fits = (1..=MAX_VALUE).contains(&value.len()) && name.len() <= MAX_VALUE / 4;
        if !fits
            || self.found.len() == MAX_NEEDS
            || self
                .found
                .iter()
                .any(|it| it.value == value && (it.name == name || value.starts_with('/')))
        {
            return None;
        }
        let (name, value) = (name.to_owned(), value.to_owned());
        self.found.push(Need { name, value, origin, found: found(), real: None, unwritable: None });
        self.found.last_mut()
    }
}

fn device_path(value: &str) -> Option<String> {
    DEVICE_NAMES.iter().find_map(|(prefix, kind)| {
        Some(format!(
            "/dev/disk/by-{kind}/{}",
            value.strip_prefix(prefix)?.trim_matches([' ', '=', '"'])
        ))
    })
}

fn owner(file: &Metadata) -> String {
    User::from_uid(file.uid().into())
        .ok()
        .flatten()
        .map_or_else(|| file.uid().to_string(), |user| user.name)
}

/// A bind mount is on the device of its parent, so only the mount table shows it.
fn is_mount(directory: &Path) -> bool {
    let real = directory.canonicalize().unwrap_or_default();
    let table = read_text("/proc/self/mounts");
    cib_text::mounts::entries(&table).any(|entry| Path::new(&entry.point) == real)
}

fn interface_state(name: &str) -> Found {
    let interface = getifaddrs().into_iter().flatten().find(|it| it.interface_name == name);
    interface.map_or(Found::Missing, |it| Found::Interface {
        is_up: it.flags.contains(InterfaceFlags::IFF_RUNNING),
    })
}

/// Why the file system on which `path` is or would be takes no more data.
pub(super) fn unwritable(path: &Path) -> Option<&'static str> {
    let system = path.ancestors().find_map(|path| statvfs(path).ok())?;
    let is_full = system.f_bavail < system.f_blocks.div_ceil(100)
        && system.f_bavail.saturating_mul(system.f_frsize) < LEAST_FREE_BYTES;
    match () {
        () if system.f_flag.contains(StatVfsMountFlags::RDONLY) => Some("is read-only"),
        () if is_full => Some("is full"),
        () if system.f_files > 0 && system.f_favail == 0 => Some("has no free inodes"),
        () => None,
    }
}

pub(super) fn own_addresses() -> impl Iterator<Item = String> {
    getifaddrs().into_iter().flatten().filter_map(|interface| {
        let address = interface
            .address
            .filter(|_| !interface.flags.contains(InterfaceFlags::IFF_LOOPBACK))?;
        let v4 = address.as_sockaddr_in().map(|it| it.ip().to_string());
        v4.or_else(|| address.as_sockaddr_in6().map(|it| it.ip().to_string()))
    })
}

fn own_names(here: &Here) -> Vec<String> {
    [here.node.clone(), cluster_admin::host_name()].into_iter().chain(own_addresses()).collect()
}

/// A configuration without comments, layout, and the names and addresses that must differ between nodes.
fn neutral(content: &[u8], own_names: &[String]) -> String {
    let text = String::from_utf8_lossy(content);
    let lines = text.lines().filter(|line| !line.trim_start().starts_with('#'));
    let words = lines.flat_map(str::split_whitespace).collect::<Vec<_>>().join(" ");
    own_names.iter().fold(words, |text, name| text.replace(name, "\0"))
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn values_name_paths_accounts_and_interfaces() {
        let path = || "/".into();
        let here = Here {
            node: "anna".into(),
            state: path(),
            configuration: path(),
            ocf_root: path(),
            fence_agents: path(),
        };
        let terms =
            Terms { salt: String::new(), timeout: Duration::ZERO, prefers_configured: false };
        for (name, value, expected) in [
            ("options", "-c /no/a --dir=/no/b,/no/a http://host/c", &["/no/a", "/no/b"][..]),
            ("options", "--password=/no/secret", &[]),
            ("device", "UUID=\"12-34\"", &["/dev/disk/by-uuid/12-34"]),
            ("pgdba", "no-such-user", &["no-such-user"]),
            ("nic", "none7:label", &["none7"]),
        ] {
            let mut needs = Needs::new(&here, &terms);
            needs.parameter(name, value, Origin::Configured);
            let needs = needs.finish();
            assert_eq!(needs.iter().map(|it| &it.value).collect::<Vec<_>>(), expected);
            assert!(needs.iter().all(|it| it.found == Found::Missing));
        }
    }

    #[test]
    fn comments_and_own_names_are_no_difference() {
        let on = |node: &str, text: &str| neutral(text.as_bytes(), &[node.to_owned()]);
        assert_eq!(on("anna", "# new\r\nname  anna;\r\n"), on("bert", "name bert;"));
        assert_ne!(on("anna", "port 80;"), on("bert", "port 81;"));
    }
}
