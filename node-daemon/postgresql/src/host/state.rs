//! Stores the [`CopyState`], and two positions: how far the copy has reached, and how far commits were acknowledged.

use std::fs;
use std::path::{Path, PathBuf};

use cluster_types::files::{AtomicFile, sync_parent};

use super::cluster::Cluster;
use super::data::Data;
use crate::error::{Context, Result};
use crate::parameters::Parameters;
use crate::rules::history::{History, Lsn, Wal, is_end_of_record};
use crate::rules::integrity::{CopyState, Found, Integrity, assess, served_by_hand};
use crate::rules::record::Past;

/// Not the node's directory, which is reset when a node leaves or joins a cluster.
const DIRECTORY: &str = "/var/lib/understudy-postgresql";
const FORMAT: u32 = 1;
/// The extensions of the files with the positions.
const REACHED: &str = "position";
const ACKNOWLEDGED: &str = "acknowledged";

fn read(path: &Path) -> Option<CopyState> {
    let state: CopyState = serde_json::from_slice(&fs::read(path).ok()?).ok()?;
    (state.format == FORMAT).then_some(state)
}

#[derive(Clone, Copy)]
pub struct State<'p>(pub &'p Parameters);

impl State<'_> {
    pub fn path(self, extension: &str) -> PathBuf {
        format!("{DIRECTORY}/{}.{extension}", self.0.name).into()
    }

    pub fn load(self) -> Option<CopyState> {
        read(&self.path("json"))
    }

    /// Takes over the files that this copy had under another resource id. They are moved, so that deleting the current
    /// ones always makes the copy count as restored.
    fn follow_rename(self) -> Result {
        let paths = fs::read_dir(DIRECTORY).into_iter().flatten().flatten().map(|file| file.path());
        let mut others = paths.filter(|path| {
            path.extension().is_some_and(|extension| extension == "json")
                && *path != self.path("json")
        });
        let describes_copy = |state: CopyState| state.pgdata.as_ref() == Some(&self.0.pgdata);
        let Some(former) = others.find(|path| read(path).is_some_and(describes_copy)) else {
            return Ok(());
        };
        for extension in [REACHED, ACKNOWLEDGED] {
            let _ = fs::rename(former.with_extension(extension), self.path(extension));
        }
        fs::rename(&former, self.path("json"))
            .and_then(|()| sync_parent(&former))
            .context(format!("cannot rename {}", former.display()))
    }

    fn write(self, extension: &str, content: &[u8]) -> Result {
        let path = self.path(extension);
        if fs::read(&path).is_ok_and(|stored| stored == content) {
            return Ok(());
        }
        if fs::create_dir(DIRECTORY).is_ok() {
            sync_parent(DIRECTORY.as_ref()).context(format!("cannot create {DIRECTORY}"))?;
        }
        AtomicFile::new(&path).write(content).context(format!("cannot write {}", path.display()))
    }

    /// An intact copy stays usable if the system disk is full: its old state can only make it count for less, or be
    /// judged by an older position.
    fn save(self, state: &CopyState) -> Result {
        let state = CopyState { pgdata: Some(self.0.pgdata.clone()), ..state.clone() };
        let result = self.write("json", &serde_json::to_vec(&state).context("invalid state")?);
        match result {
            Err(error) if state.integrity == Integrity::Intact => eprintln!("{error}"),
            other => other?,
        }
        Ok(())
    }

    pub fn update(self, change: impl FnOnce(&mut CopyState)) -> Result {
        let Some(mut state) = self.load() else { return Ok(()) };
        change(&mut state);
        self.save(&state)
    }

    /// Whether the copy counts as intact, and is still the one that was inspected.
    pub fn is_current(self) -> bool {
        self.load().is_some_and(|state| {
            state.integrity == Integrity::Intact && state.created == Data(self.0).created()
        })
    }

    pub fn has_served_by_hand(self) -> bool {
        self.load().is_some_and(|state| state.by_hand)
    }

    /// The copy's commits are the cluster's from now on: as the running primary's, or by following a primary.
    pub fn adopt(self, is_primary: bool) -> Result {
        let started = Data(self.0).started().filter(|_| is_primary);
        self.update(|state| (state.by_hand, state.started) = (false, started))
    }

    fn position(self, extension: &str) -> Lsn {
        let text = fs::read_to_string(self.path(extension));
        text.ok().and_then(|text| text.parse().ok()).unwrap_or(0)
    }

    /// Not synced, so that a slow disk cannot fail a monitor.
    fn raise(self, extension: &str, position: Lsn) -> Result {
        if !is_end_of_record(position) || position <= self.position(extension) {
            return Ok(());
        }
        let path = self.path(extension);
        let written = AtomicFile::new(&path).no_sync().write(position.to_string().as_bytes());
        written.context(format!("cannot write {}", path.display()))
    }

    fn forget(self, extension: &str) {
        let _ = fs::remove_file(self.path(extension));
    }

    pub fn advance(self, flushed: Lsn) -> Result {
        self.raise(REACHED, flushed)
    }

    pub fn note_acknowledged(self, position: Lsn) -> Result {
        self.raise(ACKNOWLEDGED, position)
    }

    /// For a copy that is about to receive WAL without acknowledging it.
    pub fn stop_acknowledging(self) -> Result {
        if self.load().is_some_and(|state| state.acknowledges)
            && let Some(found) = Data(self.0).find()?
            && let Err(error) = self.note_acknowledged(self.acknowledged(&found.wal))
        {
            eprintln!("{error}");
        }
        self.update(|state| state.acknowledges = false)
    }

    /// The position up to which this copy may hold acknowledged commits. What it wrote outside the cluster is left out.
    pub fn acknowledged(self, wal: &Wal) -> Lsn {
        let Some(state) = self.load() else { return 0 };
        let position = match (state.integrity, state.acknowledges) {
            (Integrity::Restored, _) => 0,
            (Integrity::Intact, true) => wal.end,
            (Integrity::Foreign, true) => self.position(REACHED),
            (_, false) => self.position(ACKNOWLEDGED),
        };
        position.min(wal.shared_with(&state.history).unwrap_or(0))
    }

    fn describe(self, found: &Found, integrity: Integrity, history: History) -> CopyState {
        CopyState {
            format: FORMAT,
            integrity,
            history,
            created: found.created,
            is_promoted: !found.has_standby_signal,
            is_stopped: false,
            mount_point: Data(self.0).mount_point(),
            wal_directory: fs::read_link(Data(self.0).path("pg_wal")).ok(),
            pgdata: None,
            started: None,
            by_hand: false,
            is_unknown: false,
            acknowledges: false,
            is_ahead: false,
        }
    }

    /// Assesses the copy, and stores the result, because a start removes the evidence.
    pub fn inspect(self, past: &Past) -> Result<Option<(Found, Integrity)>> {
        self.follow_rename()?;
        let (old, reached) = (self.load(), self.position(REACHED));
        let Some(found) = Data(self.0).find()? else {
            // A disk may yet be mounted, so the state stays.
            return Ok(None);
        };
        if past.promotion().is_some_and(|last| last.system != found.system) {
            // The right disk may yet be mounted, so its state stays.
            return Ok(Some((found, Integrity::Foreign)));
        }
        let mut integrity = assess(&self.0.node, &found, old.as_ref(), reached, past);
        if integrity == Integrity::Foreign {
            // The copy may have streamed from a node that was promoted after `past` was read.
            let past = Cluster::new(self.0, None).past()?;
            integrity = assess(&self.0.node, &found, old.as_ref(), reached, &past);
        }
        if integrity != old.as_ref().map_or(Integrity::Intact, |old| old.integrity) {
            self.0.log(&format!("this copy {integrity}"));
        }
        let by_hand = served_by_hand(&self.0.node, &found, old.as_ref(), integrity, past);
        let is_same_copy =
            |old: &CopyState| old.created == found.created && old.integrity == integrity;
        let same = old.as_ref().filter(|old| is_same_copy(old) && *past != Past::Nothing);
        let mut history = old.as_ref().map(|old| old.history.clone()).unwrap_or_default();
        if integrity != Integrity::Foreign && !history.includes(&found.wal.history) {
            history = found.wal.history.recent();
        }
        if *past == Past::Nothing {
            self.forget(REACHED);
            self.forget(ACKNOWLEDGED);
        }
        self.save(&CopyState {
            by_hand,
            started: old.as_ref().and_then(|old| old.started),
            is_unknown: !found.has_backup_label
                && integrity != Integrity::Intact
                && (old.is_none() || same.is_some_and(|old| old.is_unknown)),
            acknowledges: *past != Past::Nothing
                && old.as_ref().is_some_and(|old| old.acknowledges),
            is_ahead: same.is_some_and(|old| old.is_ahead),
            ..self.describe(&found, integrity, history)
        })?;
        Ok(Some((found, integrity)))
    }

    /// For a copy that has all acknowledged commits, and continues on `history`.
    pub fn trust(self, found: &Found, history: &History, is_promoted: bool) -> Result {
        if self.position(REACHED) > found.wal.end {
            self.forget(REACHED);
        }
        self.forget(ACKNOWLEDGED);
        self.save(&CopyState {
            is_promoted,
            ..self.describe(found, Integrity::Intact, history.recent())
        })
    }

    /// After a clean shutdown, all WAL is on disk.
    pub fn note_stop(self, past: &Past) -> Result {
        if let Some((found, Integrity::Intact)) = self.inspect(past)?
            && Data(self.0).control()?.is_shut_down
        {
            self.write(REACHED, found.wal.end.to_string().as_bytes())?;
            self.update(|state| state.is_stopped = true)?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod stored;
