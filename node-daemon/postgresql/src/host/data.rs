//! The data directory.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::time::{SystemTime, UNIX_EPOCH};

use super::command::Run;
use super::wal::{Tail, WalDirectory, history_name};
use crate::error::{Context, Result, failed};
use crate::parameters::Parameters;
use crate::rules::history::{History, Lsn, Timeline, parse_lsn};
use crate::rules::integrity::Found;
use crate::rules::{Limit, MIB, System};

/// The output of `pg_controldata`.
pub struct Control {
    pub system: System,
    pub timeline: Timeline,
    pub checkpoint: Lsn,
    /// Where a crash recovery would begin.
    pub redo: Lsn,
    pub is_shut_down: bool,
    /// It was shut down as a primary, so its next start needs no recovery.
    pub is_clean_primary: bool,
    /// A standby is in this state unless it is still recovering from its crash as a primary.
    pub is_in_archive_recovery: bool,
    pub limits: Vec<Limit>,
    pub wal: WalDirectory,
}

impl Control {
    /// `None` if the WAL does not even reach the last checkpoint, as in a backup that relies on an archive.
    pub fn tail(&self) -> Result<Option<Tail>> {
        let tail = self.wal.tail().context(format!("cannot read {}", self.wal.path.display()))?;
        Ok(tail
            .filter(|tail| tail.wal.timeline() >= self.timeline && tail.wal.end > self.checkpoint))
    }

    /// The files of timelines of which this copy has no record. PostgreSQL would aim for the newest, even if that was
    /// abandoned, and would prefer the half-received first file of a timeline to its complete predecessor.
    pub fn unused_timelines(&self) -> Result<Vec<PathBuf>> {
        let mut files =
            self.wal.files().context(format!("cannot read {}", self.wal.path.display()))?;
        files.retain(|(timeline, ..)| *timeline > self.timeline);
        if !files.is_empty() {
            let used = self.tail()?.map_or(Timeline::MAX, |tail| tail.wal.timeline());
            files.retain(|(timeline, ..)| *timeline > used);
        }
        Ok(files.into_iter().map(|(.., path)| path).collect())
    }
}

fn micros(time: std::io::Result<SystemTime>) -> Option<u64> {
    Some(time.ok()?.duration_since(UNIX_EPOCH).ok()?.as_micros() as u64)
}

pub fn is_empty(directory: &Path) -> bool {
    fs::read_dir(directory).map_or(!directory.exists(), |mut entries| entries.next().is_none())
}

pub fn mount_points() -> Vec<PathBuf> {
    let text = fs::read_to_string("/proc/self/mounts").unwrap_or_default();
    cib_text::mounts::entries(&text).map(|entry| entry.point.into()).collect()
}

pub fn fstab_points() -> Vec<PathBuf> {
    let text = fs::read_to_string("/etc/fstab").unwrap_or_default();
    cib_text::mounts::fstab_entries(&text).map(|entry| entry.point.into()).collect()
}

#[derive(Clone, Copy)]
pub struct Data<'p>(pub &'p Parameters);

impl Data<'_> {
    pub fn path(self, name: &str) -> PathBuf {
        self.0.pgdata.join(name)
    }

    pub fn has(self, name: &str) -> bool {
        self.path(name).exists()
    }

    pub fn is_empty(self) -> bool {
        is_empty(&self.0.pgdata)
    }

    pub fn is_complete(self) -> bool {
        self.has("PG_VERSION") && !self.0.work.join("incomplete").exists()
    }

    pub fn is_standby(self) -> bool {
        self.has("standby.signal")
    }

    /// A promotion removes only `standby.signal`. A restore's `recovery.signal` would fail the next crash recovery.
    pub fn make_standby(self) -> Result {
        if !self.is_standby() {
            self.0.write_as_user(&self.path("standby.signal"), b"")?;
        }
        if self.has("recovery.signal") {
            self.0.as_user("rm").arg(self.path("recovery.signal")).run()?;
        }
        Ok(())
    }

    pub fn major_version(self) -> Option<u32> {
        fs::read_to_string(self.path("PG_VERSION")).ok()?.trim().parse().ok()
    }

    pub fn control(self) -> Result<Control> {
        let text = self.0.tool("pg_controldata").arg(&self.0.pgdata).text()?;
        let lines = text.lines().filter_map(|line| line.split_once(':'));
        let fields = BTreeMap::from_iter(lines.map(|(name, value)| (name, value.trim())));
        let size = |name| {
            fields
                .get(name)?
                .parse()
                .ok()
                .filter(|size: &u64| size.is_power_of_two() && (1024..=1 << 30).contains(size))
        };
        let limits = fields.iter().filter(|(name, _)| name.starts_with("max_")).filter_map(
            |(name, value)| {
                Some((
                    name.strip_suffix(" setting")?.replace("xact", "transaction"),
                    value.parse().ok()?,
                ))
            },
        );
        let parse = || {
            let state = fields.get("Database cluster state")?;
            Some(Control {
                system: fields.get("Database system identifier")?.parse().ok()?,
                timeline: fields.get("Latest checkpoint's TimeLineID")?.parse().ok()?,
                checkpoint: parse_lsn(fields.get("Latest checkpoint location")?)?,
                redo: parse_lsn(fields.get("Latest checkpoint's REDO location")?)?,
                is_shut_down: state.starts_with("shut down"),
                is_clean_primary: *state == "shut down",
                is_in_archive_recovery: *state == "in archive recovery",
                limits: limits.collect(),
                wal: WalDirectory {
                    path: self.path("pg_wal"),
                    segment_size: size("Bytes per WAL segment")?,
                    page_size: size("WAL block size")?,
                },
            })
        };
        parse().ok_or_else(|| {
            failed(format!("pg_controldata cannot read {}; check bindir", self.0.pgdata.display()))
        })
    }

    /// `None` without a complete copy and its WAL.
    pub fn find(self) -> Result<Option<Found>> {
        if !self.is_complete() {
            return Ok(None);
        }
        let control = self.control()?;
        Ok(control.tail()?.map(|tail| Found {
            system: control.system,
            wal: tail.wal,
            created: self.created(),
            started: self.started(),
            has_backup_label: self.has("backup_label"),
            has_standby_signal: self.is_standby(),
        }))
    }

    /// See [`Found::created`].
    pub fn created(self) -> u64 {
        micros(self.path("global/pg_control").metadata().and_then(|file| file.created()))
            .unwrap_or(0)
    }

    /// See [`Found::started`]. Each postmaster writes this file.
    pub fn started(self) -> Option<u64> {
        micros(self.path("postmaster.opts").metadata().and_then(|file| file.modified()))
    }

    /// The subdirectories that can each be on a disk of their own.
    pub fn volumes(self) -> Vec<String> {
        let tablespaces = fs::read_dir(self.path("pg_tblspc")).into_iter().flatten().flatten();
        let tablespaces =
            tablespaces.map(|entry| format!("pg_tblspc/{}", entry.file_name().display()));
        ["pg_wal".to_owned(), "base".to_owned()].into_iter().chain(tablespaces).collect()
    }

    /// Undoes `ALTER SYSTEM` for the settings that match by name and quoted value. Returns whether there were any.
    pub fn reset_overrides(self, matches: impl Fn(&str, &str) -> bool) -> Result<bool> {
        let path = self.path("postgresql.auto.conf");
        let text = self.0.as_user("cat").arg(&path).output().context("cannot run cat")?;
        let (mut kept, mut removed) = (Vec::new(), Vec::new());
        for line in text.stdout.split_inclusive(|byte| *byte == b'\n') {
            match String::from_utf8_lossy(line).split_once('=') {
                Some((name, value)) if matches(name.trim(), value.trim()) => {
                    removed.push(name.trim().to_owned())
                }
                _ => kept.extend(line),
            }
        }
        if text.status.success() && !removed.is_empty() {
            self.0.write_as_user(&path, &kept)?;
            self.0.log(&format!("removed {} from {}", removed.join(", "), path.display()));
        }
        Ok(!removed.is_empty())
    }

    /// Writes the missing history files of these timelines. PostgreSQL stops at the first gap when it looks for the
    /// latest timeline or for a free one, so those outside `history` get a file that no replica would follow.
    pub fn write_histories(
        self,
        timelines: std::ops::Range<Timeline>,
        history: &History,
    ) -> Result {
        for timeline in timelines.rev() {
            let path = self.path("pg_wal").join(history_name(timeline));
            if !path.exists() {
                let text =
                    history.up_to(timeline).map_or("# skipped\n".to_owned(), |known| known.file());
                self.0.write_as_user(&path, text.as_bytes())?;
            }
        }
        Ok(())
    }

    /// In bytes, on the file system of this subdirectory.
    pub fn free_space(self, name: &str) -> u64 {
        rustix::fs::statvfs(self.path(name))
            .map_or(u64::MAX, |disk| disk.f_bavail.saturating_mul(disk.f_frsize))
    }

    pub fn is_writable(self) -> bool {
        self.volumes().iter().all(|name| {
            self.free_space(name) >= MIB
                && rustix::fs::access(self.path(name), rustix::fs::Access::WRITE_OK)
                    != Err(rustix::io::Errno::ROFS)
        })
    }

    pub fn mount_point(self) -> Option<PathBuf> {
        let path = self.0.pgdata.canonicalize().ok()?;
        mount_points().into_iter().filter(|point| path.starts_with(point)).max()
    }

    /// Removes the WAL that this copy needs neither for its recovery nor for the archive. PostgreSQL does that only at a
    /// checkpoint, which a replica on a full disk never reaches.
    pub fn remove_old_wal(self) -> Result {
        if !self.is_complete() || self.has("backup_label") {
            return Ok(());
        }
        let Control { wal, redo, .. } = self.control()?;
        let unarchived = Vec::from_iter(self.unarchived().iter().map(|name| wal.path.join(name)));
        let mut files = wal.files().context("cannot list the WAL")?;
        files.retain(|(_, begin, path)| {
            begin.is_some_and(|begin| begin + wal.segment_size <= redo)
                && !unarchived.contains(path)
        });
        files.chunks(1000).try_for_each(|files| {
            self.0.as_user("rm").arg("-f").args(files.iter().map(|(.., path)| path)).run()
        })
    }

    /// The files that wait for the archiver, oldest first.
    pub fn unarchived(self) -> Vec<String> {
        let entries =
            fs::read_dir(self.path("pg_wal/archive_status")).into_iter().flatten().flatten();
        let names = entries.filter_map(|entry| {
            Some(entry.file_name().to_str()?.strip_suffix(".ready")?.to_owned())
        });
        let mut names =
            Vec::from_iter(names.filter(|name| self.path("pg_wal").join(name).exists()));
        names.sort();
        names
    }
}
