//! A throw-away view of the host's files.

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::c_ulong;
use std::fs::{self, File};
use std::io;
use std::os::fd::AsRawFd;
use std::os::unix::fs::{MetadataExt, OpenOptionsExt, chown};
use std::path::Path;

use libc::{MS_BIND, MS_NODEV, MS_NOEXEC, MS_PRIVATE, MS_RDONLY, MS_REC, MS_REMOUNT, MS_SLAVE};

use super::super::agent::is_mounted_at_boot;
use super::sys::{mount, pivot_root};

/// Holds all changes. It exists on every host, and covers nothing that the view needs.
const STAGE: &str = "/proc/fs";
const ROOT: &str = "/proc/fs/root";
/// Other file systems may block on a server or a lock manager, so they are never touched.
const LOCAL: [&str; 14] = [
    "btrfs", "devtmpfs", "erofs", "ext2", "ext3", "ext4", "f2fs", "overlay", "ramfs", "squashfs",
    "tmpfs", "vfat", "xfs", "zfs",
];
/// All other devices can be seen, but not opened.
pub const DEVICES: [&str; 5] =
    ["/dev/null", "/dev/zero", "/dev/full", "/dev/random", "/dev/urandom"];

/// Replaces the root of a new mount namespace. Returns the mount points that are missing or have become read-only.
pub fn enter() -> io::Result<Vec<String>> {
    // Until the old root is gone, an unmount on the host must reach this namespace too.
    mount("", "/", "", MS_REC | MS_SLAVE, "")?;
    let table = fs::read_to_string("/proc/self/mounts")?;
    mount("drill", STAGE, "tmpfs", 0, "size=64m,nr_inodes=16k")?;
    fs::create_dir(ROOT)?;
    let (mut missing, mut read_only) = (vec!["/proc".to_owned(), "/sys".to_owned()], Vec::new());
    let mounts = mounts(&table);
    let fixed = fixed(&mounts, &fs::read_to_string("/etc/fstab").unwrap_or_default());
    for (index, (point, Mount { kind, flags, .. })) in mounts.into_iter().enumerate() {
        if missing.iter().any(|it| Path::new(&point).starts_with(it)) {
            continue;
        }
        if point != "/" && !(LOCAL.contains(&kind) && fixed.contains(&point)) {
            missing.push(point);
        } else if overlay(index, &point, flags).is_err() {
            let target = format!("{ROOT}{point}");
            // A later mount on a parent directory may have covered it.
            if Path::new(&point).exists() {
                bind_read_only(&point, &target, flags)?;
                read_only.push(point);
            }
        }
    }
    for path in DEVICES.iter().chain(&["/sys"]).filter(|it| Path::new(it).exists()) {
        bind_read_only(path, &format!("{ROOT}{path}"), 0)?;
    }
    mount("proc", &format!("{ROOT}/proc"), "proc", MS_RDONLY, "")?;
    std::env::set_current_dir(ROOT)?;
    pivot_root()?;
    mount("", "/", "", MS_REC | MS_PRIVATE, "")?;
    Ok([missing, read_only].concat())
}

struct Mount<'t> {
    source: &'t str,
    kind: &'t str,
    flags: c_ulong,
}

/// The mount points that belong to this host. Any other may move, and a view of it would outlast its unmount.
fn fixed(mounts: &BTreeMap<String, Mount<'_>>, fstab: &str) -> BTreeSet<String> {
    let is_own = |point: &str, mount: &Mount<'_>| {
        let is_below =
            |places: &[&str]| places.iter().any(|place| Path::new(point).starts_with(place));
        matches!(mount.kind, "devtmpfs" | "ramfs" | "tmpfs" | "erofs" | "squashfs")
            || matches!(point, "/" | "/etc" | "/tmp" | "/usr" | "/var" | "/var/lib" | "/var/log")
            || mount.kind == "overlay" && is_below(&["/etc", "/usr"])
            || is_mounted_at_boot(fstab, point.as_ref())
    };
    let own = mounts.iter().filter(|(point, mount)| is_own(point, mount));
    // A bind mount or a subvolume has the device of its origin.
    let devices = BTreeSet::from_iter(
        own.map(|(_, mount)| mount.source).filter(|source| source.starts_with('/')),
    );
    let all = mounts
        .iter()
        .filter(|(point, mount)| is_own(point, mount) || devices.contains(mount.source));
    all.map(|(point, _)| point.clone()).collect()
}

/// The topmost mount on each point. Parents sort before their children.
fn mounts(table: &str) -> BTreeMap<String, Mount<'_>> {
    let entries = cib_text::mounts::entries(table).map(|entry| {
        let flag = |name, flag| if entry.has_option(name) { flag } else { 0 };
        let flags = MS_NODEV | flag("ro", MS_RDONLY) | flag("noexec", MS_NOEXEC);
        (entry.point, Mount { source: entry.source, kind: entry.kind, flags })
    });
    entries.collect()
}

fn overlay(index: usize, point: &str, flags: c_ulong) -> io::Result<()> {
    // The name of a descriptor needs no escaping among the options.
    let lower =
        File::options().read(true).custom_flags(libc::O_PATH | libc::O_DIRECTORY).open(point)?;
    let (upper, work) = (format!("{STAGE}/upper{index}"), format!("{STAGE}/work{index}"));
    [&upper, &work].into_iter().try_for_each(fs::create_dir)?;
    let original = lower.metadata()?;
    chown(&upper, Some(original.uid()), Some(original.gid()))?;
    fs::set_permissions(&upper, original.permissions())?;
    let options =
        format!("lowerdir=/proc/self/fd/{},upperdir={upper},workdir={work}", lower.as_raw_fd());
    mount("drill", &format!("{ROOT}{point}"), "overlay", flags, &options)
}

pub fn bind_read_only(source: &str, target: &str, flags: c_ulong) -> io::Result<()> {
    mount(source, target, "", MS_BIND, "")?;
    mount("", target, "", MS_BIND | MS_REMOUNT | MS_RDONLY | flags, "")
}

#[test]
fn storage_that_can_move_stays_out_of_the_view() {
    let table = "/dev/sda1 / ext4 rw\n/dev/sda1 /srv/bound ext4 rw\n/dev/sda2 /opt ext4 rw\ntmpfs /run tmpfs rw\n\
                 /dev/drbd0 /run/data ext4 rw\n/dev/sdb /usr/sap xfs rw\noverlay /srv/container overlay rw\n";
    let fstab = "/dev/sda2 /opt ext4 defaults 0 0\n/dev/sdb /usr/sap xfs noauto 0 0\n";
    assert_eq!(Vec::from_iter(fixed(&mounts(table), fstab)), ["/", "/opt", "/run", "/srv/bound"]);
}
