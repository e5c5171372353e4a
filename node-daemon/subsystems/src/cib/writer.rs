//! Writes the CIB in a thread of its own, so that the manager never waits for a disk.

use std::collections::VecDeque;
use std::io;
use std::sync::{Arc, Condvar, Mutex, MutexGuard, OnceLock, PoisonError};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use cib_model::Document;
use cib_model::manager::LocalChanges;
use cib_model::patch::versioned;
use cluster_messages::{QuorateVersion, SharedPatch};
use cluster_types::log;
use cluster_types::threads::inherit;

use super::journal::Record;
use super::store::{CibFiles, Health, Loaded, Store};

/// Time without a change after which the whole CIB is written.
const QUIET: Duration = Duration::from_millis(500);
/// How long changes that nobody waits for are gathered before they go to the journal together.
const TOGETHER: Duration = Duration::from_millis(10);
/// Time until a disk that failed is tried again.
const RETRY: Duration = Duration::from_secs(1);
/// How often it is said that the disk still fails.
const REMINDER: Duration = Duration::from_secs(60);
/// Room in the journal, in bytes, that clients' changes leave to those of the cluster while the whole CIB cannot be
/// written.
const RESERVE: usize = 256 << 10;
/// A disk that takes longer for one write counts as one that fails.
pub(super) const WAIT_LIMIT: Duration = Duration::from_secs(15);

/// A store that writes on a background thread, and batches changes that arrive while the disk is busy. A change is
/// appended to the journal immediately if a request waits for it, and after a short delay otherwise. The full CIB is
/// written after a quiet period, and when the journal has grown long.
///
/// The journal is preallocated, so it keeps working for a while on a full disk. While writes fail, the cluster
/// continues in memory; the missing changes are written as soon as the disk recovers.
pub struct BackgroundStore {
    found: Option<Loaded>,
    local_changes: Option<Document>,
    /// The thread sleeps and has to be told of what is waiting.
    asleep: bool,
    shared: Arc<Shared>,
    thread: Option<JoinHandle<()>>,
}

impl std::fmt::Debug for BackgroundStore {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("BackgroundStore").finish_non_exhaustive()
    }
}

#[derive(Default)]
struct Shared {
    state: Mutex<State>,
    changed: Condvar,
    observer: OnceLock<Observer>,
}

type Observer = Box<dyn Fn(&Document) + Send + Sync>;

/// What has become of the CIB since it was written last.
enum Step {
    Changed(SharedPatch, QuorateVersion),
    Certified(QuorateVersion),
    /// The disk has missed some.
    Missed,
}

impl Step {
    /// What goes to the journal; nothing for what only the whole CIB can tell.
    fn record(&self) -> Option<Record> {
        match self {
            Step::Changed(patch, quorate_version) => Record::of(patch, *quorate_version),
            Step::Certified(quorate_version) => Some(Record::certified(*quorate_version)),
            Step::Missed => None,
        }
    }
}

/// What has to be written.
struct Work {
    steps: Vec<Step>,
    /// The CIB before all of them, if it is known.
    base: Option<(Arc<Document>, QuorateVersion)>,
    latest: (Arc<Document>, QuorateVersion),
    /// How many steps there have ever been.
    given: u64,
}

impl Work {
    /// Whether the last change is a commit of `apply` or `rollback`.
    fn is_apply(&self) -> bool {
        matches!(self.steps.last(), Some(Step::Changed(..)))
            && self.latest.0.root().attribute("update-client") == Some("apply")
    }

    /// What goes to the journal: one record for many steps. Nothing if only the whole CIB will do.
    fn records(&mut self) -> Option<Vec<Record>> {
        let base = self.base.take().filter(|_| self.steps.len() > 1);
        let Some((base, _)) = base else { return self.steps.iter().map(Step::record).collect() };
        if self.steps.iter().any(|step| matches!(step, Step::Missed)) {
            return None;
        }
        let (document, quorate_version) = &self.latest;
        let record = match versioned(&base, document) {
            Some(patch) => Record::of(&patch, *quorate_version)?,
            None => Record::certified(*quorate_version),
        };
        Some(vec![record])
    }
}

#[derive(Default)]
struct State {
    waiting: Vec<Step>,
    /// To be carried out before the steps.
    local_changes: Vec<LocalChanges>,
    /// When the first of them came.
    since: Option<Instant>,
    /// The CIB before all of them, if it is known.
    base: Option<(Arc<Document>, QuorateVersion)>,
    /// The CIB after all of them.
    latest: Option<(Arc<Document>, QuorateVersion)>,
    /// How many there were.
    given: u64,
    /// How many of them are durable.
    kept: u64,
    /// Somebody waits until so many are kept.
    awaited: u64,
    closing: bool,
    health: Health,
    /// When the write that is in flight began.
    writes_since: Option<Instant>,
}

impl Shared {
    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl BackgroundStore {
    /// Starts the writer thread for `files`. That thread calls `told` when [announced](Store::announce) data is
    /// durable, and when the [health](Store::health) changes.
    ///
    /// # Errors
    /// When the thread cannot be started.
    pub fn new(files: CibFiles, told: impl Fn() + Send + 'static) -> io::Result<BackgroundStore> {
        BackgroundStore::trying_again(files, RETRY, told)
    }

    /// Sets the function that the writer thread calls with each CIB before it writes it. Only the first call counts.
    pub fn observe(&self, observer: impl Fn(&Document) + Send + Sync + 'static) {
        self.shared.observer.get_or_init(|| Box::new(observer));
    }

    fn trying_again(
        mut files: CibFiles,
        retry: Duration,
        told: impl Fn() + Send + 'static,
    ) -> io::Result<BackgroundStore> {
        let found = Some(files.load());
        let local_changes = files.read_local_changes();
        let shared = Arc::new(Shared::default());
        let theirs = shared.clone();
        let writer = Writer {
            files,
            shared: theirs,
            told,
            retry,
            whole_at: None,
            overdue: None,
            local_changes: VecDeque::new(),
        };
        let builder = thread::Builder::new().name("cib writer".to_owned());
        let thread = builder.spawn(inherit(move || writer.run()))?;
        Ok(BackgroundStore { found, local_changes, asleep: false, shared, thread: Some(thread) })
    }

    fn keep(&mut self, document: &Arc<Document>, step: Step, quorate_version: QuorateVersion) {
        let mut state = self.shared.lock();
        state.given += 1;
        let before = state.latest.replace((document.clone(), quorate_version));
        if state.health == Health::Failing {
            state.waiting = vec![Step::Missed];
            return;
        }
        if state.waiting.is_empty() {
            state.base = before;
            state.since = Some(Instant::now());
            self.asleep = true;
        }
        state.waiting.push(step);
    }
}

/// What came of writing.
struct Written {
    /// The steps are durable.
    kept: bool,
    /// Why the whole CIB could not be written.
    failure: Option<io::Error>,
}

/// The thread that writes.
struct Writer<T> {
    files: CibFiles,
    shared: Arc<Shared>,
    told: T,
    retry: Duration,
    /// When the whole CIB is to be written.
    whole_at: Option<Instant>,
    /// The whole CIB could not be written, as was said last then.
    overdue: Option<Instant>,
    /// Operations that have failed, and those behind them.
    local_changes: VecDeque<LocalChanges>,
}

impl<T: Fn()> Writer<T> {
    fn run(mut self) {
        while let Some(mut work) = self.next() {
            if let Some(observer) = self.shared.observer.get() {
                observer(&work.latest.0);
            }
            self.write_local_changes();
            let Written { kept, failure } = self.write(&mut work);
            let overdue = failure.is_some() || self.overdue.is_some();
            let health = match kept {
                false => Health::Failing,
                true if overdue && self.files.room() < RESERVE => Health::Scarce,
                true => Health::Well,
            };
            if let Some(error) = &failure {
                self.complain(error, health);
            }
            if !self.conclude(&work, kept, health) && failure.is_some() {
                return;
            }
        }
    }

    /// Waits until something has to be written; nothing at the end.
    fn next(&self) -> Option<Work> {
        let mut state = self.shared.lock();
        loop {
            let now = Instant::now();
            let failing = state.health == Health::Failing;
            let since = state.since.filter(|_| !state.waiting.is_empty() && !failing);
            let due = since.map(|since| since + TOGETHER);
            let urgent = state.closing || state.awaited > state.kept;
            let whole = self.whole_at.is_some_and(|at| now >= at || state.closing);
            if whole || due.is_some_and(|at| urgent || now >= at) {
                let latest = state.latest.clone()?;
                state.writes_since = Some(now);
                let (steps, base) = (std::mem::take(&mut state.waiting), state.base.take());
                return Some(Work { steps, base, latest, given: state.given });
            }
            if state.closing {
                return None;
            }
            state = match due.or(self.whole_at) {
                Some(at) => {
                    let waited = self.shared.changed.wait_timeout(state, at - now);
                    waited.unwrap_or_else(PoisonError::into_inner).0
                }
                None => self.shared.changed.wait(state).unwrap_or_else(PoisonError::into_inner),
            };
        }
    }

    /// A failure does not hold up the CIB, whose journal still works on a full disk. The operation stays queued for
    /// the next write.
    fn write_local_changes(&mut self) {
        let has_failed = !self.local_changes.is_empty();
        for operation in std::mem::take(&mut self.shared.lock().local_changes) {
            let replaces = matches!(operation, LocalChanges::Record(_));
            if replaces && matches!(self.local_changes.back(), Some(LocalChanges::Record(_))) {
                self.local_changes.pop_back();
            }
            self.local_changes.push_back(operation);
        }
        while let Some(operation) = self.local_changes.front() {
            if let Err(error) = self.files.write_local_changes(operation) {
                if !has_failed {
                    log::error!(
                        "cib: failed to persist changes made without quorum: {error}; they may be lost if this \
                         node restarts"
                    );
                }
                return;
            }
            self.local_changes.pop_front();
        }
    }

    /// Makes the latest CIB durable.
    fn write(&mut self, work: &mut Work) -> Written {
        // Only a full write leaves a backup, and `rollback` needs the versions before and after each `apply`.
        let needs_backups = self.overdue.is_none() && work.is_apply();
        if let Some((base, quorate_version)) =
            work.base.as_ref().filter(|_| needs_backups && self.whole_at.is_some())
            && let Err(error) = self.files.write_whole(base, *quorate_version)
        {
            log::warn!("cib: failed to back up the CIB before a change: {error}");
        }
        let records = work.records().filter(|records| !records.is_empty());
        // Whether the disk takes the whole CIB has to be known before the journal is full.
        let whole_first = self.overdue.is_none() && self.files.room() < RESERVE;
        let is_appended = !whole_first && self.append(records.as_deref());
        if is_appended && !needs_backups {
            let pause = if self.overdue.is_some() { self.retry } else { QUIET };
            self.whole_at = Some(Instant::now() + pause);
            return Written { kept: true, failure: None };
        }
        let (document, quorate_version) = &work.latest;
        if let Err(error) = self.files.write_whole(document, *quorate_version) {
            self.whole_at = Some(Instant::now() + self.retry);
            let kept = is_appended
                || work.steps.is_empty()
                || whole_first && self.append(records.as_deref());
            return Written { kept, failure: Some(error) };
        }
        self.whole_at = None;
        if self.overdue.take().is_some() {
            log::warn!("cib: disk writes succeed again; the CIB on disk is up to date");
        }
        Written { kept: true, failure: None }
    }

    /// Whether the journal has taken records.
    fn append(&mut self, records: Option<&[Record]>) -> bool {
        let appended = records.map(|records| self.files.append(records));
        appended.is_some_and(|appended| {
            appended.unwrap_or_else(|error| {
                log::warn!("cib: failed to append to the journal: {error}");
                false
            })
        })
    }

    /// Says that the whole CIB cannot be written: when that changes something, and now and then.
    fn complain(&mut self, error: &io::Error, health: Health) {
        let news = self.shared.lock().health != health;
        if !news && self.overdue.is_some_and(|said| said.elapsed() < REMINDER) {
            return;
        }
        self.overdue = Some(Instant::now());
        let consequence = match health {
            Health::Well => "changes are persisted in the journal until it is full",
            Health::Scarce => "the journal is almost full, so changes by clients are refused",
            Health::Failing => {
                "recent changes are in memory only, and changes by clients are refused"
            }
        };
        log::error!("cib: failed to write the CIB to disk: {error}; {consequence}; retrying");
    }

    /// Tells what came of it. False at the end, when nothing more can be done.
    fn conclude(&self, work: &Work, kept: bool, health: Health) -> bool {
        let mut state = self.shared.lock();
        let began = state.writes_since.take();
        let mut news = std::mem::replace(&mut state.health, health) != health;
        news |= began.is_some_and(|began| began.elapsed() > WAIT_LIMIT);
        if kept {
            news |= state.awaited > state.kept;
            state.kept = work.given;
        } else {
            state.waiting = vec![Step::Missed];
        }
        if work.steps.is_empty() && state.waiting.is_empty() && self.whole_at.is_none() {
            // Kept, it would become a second copy of the status section at the next change of that.
            state.latest = None;
        }
        let goes_on = !state.closing || kept && !state.waiting.is_empty();
        drop(state);
        if news {
            (self.told)();
        }
        goes_on
    }
}

impl Store for BackgroundStore {
    fn load(&mut self) -> Loaded {
        self.found.take().unwrap_or(Loaded::Nothing)
    }

    fn save(
        &mut self,
        document: &Arc<Document>,
        patch: &SharedPatch,
        quorate_version: QuorateVersion,
    ) {
        self.keep(document, Step::Changed(patch.clone(), quorate_version), quorate_version);
    }

    fn certify(&mut self, document: &Arc<Document>, quorate_version: QuorateVersion) {
        self.keep(document, Step::Certified(quorate_version), quorate_version);
    }

    fn load_local_changes(&mut self) -> Option<Document> {
        self.local_changes.take()
    }

    fn store_local_changes(&mut self, operation: LocalChanges) {
        self.shared.lock().local_changes.push(operation);
    }

    fn kept(&self) -> u64 {
        self.shared.lock().kept
    }

    fn health(&self) -> Health {
        let state = self.shared.lock();
        let hangs = state.writes_since.is_some_and(|began| began.elapsed() > WAIT_LIMIT);
        if hangs { Health::Failing } else { state.health }
    }

    fn announce(&mut self) {
        let mut state = self.shared.lock();
        state.awaited = state.given;
        self.asleep |= !state.waiting.is_empty();
    }

    fn begin(&mut self) {
        if std::mem::take(&mut self.asleep) {
            self.shared.changed.notify_one();
        }
    }
}

impl Drop for BackgroundStore {
    /// What waits is written before the end.
    fn drop(&mut self) {
        self.shared.lock().closing = true;
        self.shared.changed.notify_one();
        if let Some(thread) = self.thread.take() {
            let _ = thread.join();
        }
    }
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::path::Path;
    use std::sync::mpsc::channel;

    use cib_model::patch::{AttributeOrder, Patch};

    use super::*;
    use crate::cib::apply::empty;

    fn numbered(epoch: u32) -> Document {
        let mut document = empty("pacemaker-3.9");
        let root = document.root_id();
        document.set_attribute(root, "epoch", &epoch.to_string());
        document
    }

    /// The epoch of the CIB that a node would begin with.
    fn epoch(directory: &Path) -> Option<String> {
        match CibFiles::new(directory).unwrap().load() {
            Loaded::Found(document, _) => document.root().attribute("epoch").map(str::to_owned),
            _ => None,
        }
    }

    fn step(store: &mut BackgroundStore, from: u32) {
        let (old, new) = (numbered(from), numbered(from + 1));
        let patch = Patch::between(&old, &new, AttributeOrder::Significant).unwrap();
        store.save(&Arc::new(new), &SharedPatch::new(patch), QuorateVersion::default());
        store.announce();
        store.begin();
    }

    #[test]
    fn what_waits_for_the_disk_is_written_before_the_end() {
        let scratch = tempfile::tempdir().unwrap();
        let files = CibFiles::new(scratch.path()).unwrap();
        let (sender, receiver) = channel();
        let mut store = BackgroundStore::new(files, move || sender.send(()).unwrap()).unwrap();
        for number in 0..50 {
            step(&mut store, number);
        }
        while store.kept() < 50 {
            receiver.recv().unwrap();
        }
        // What is said to be durable is on disk already.
        assert_eq!(epoch(scratch.path()).as_deref(), Some("50"));
        drop(store);
        let text = fs::read_to_string(scratch.path().join("cib.xml")).unwrap();
        assert!(text.contains("epoch=\"50\""), "the whole CIB is not the last one: {text}");
    }

    #[test]
    fn what_was_changed_at_once_is_one_record_with_all_of_it() {
        let scratch = tempfile::tempdir().unwrap();
        let files = CibFiles::new(scratch.path()).unwrap();
        let (sender, receiver) = channel();
        let mut store = BackgroundStore::new(files, move || sender.send(()).unwrap()).unwrap();
        step(&mut store, 0);
        while store.kept() < 1 {
            receiver.recv().unwrap();
        }
        for number in 1..4 {
            let (old, new) = (numbered(number), numbered(number + 1));
            let patch = Patch::between(&old, &new, AttributeOrder::Significant).unwrap();
            store.save(&Arc::new(new), &SharedPatch::new(patch), QuorateVersion::default());
        }
        store.announce();
        store.begin();
        while store.kept() < 4 {
            receiver.recv().unwrap();
        }
        assert_eq!(epoch(scratch.path()).as_deref(), Some("4"));
        let journals =
            ["cib.journal", "cib.journal.2"].map(|name| fs::read(scratch.path().join(name)));
        let text: Vec<u8> = journals.into_iter().flatten().flatten().collect();
        assert_eq!(String::from_utf8_lossy(&text).matches("<diff").count(), 1);
    }

    #[test]
    fn the_versions_around_quick_applies_are_backed_up() {
        let scratch = tempfile::tempdir().unwrap();
        let files = CibFiles::new(scratch.path()).unwrap();
        let (sender, receiver) = channel();
        let mut store = BackgroundStore::new(files, move || sender.send(()).unwrap()).unwrap();
        let mut old = numbered(0);
        for (epoch, client) in (1..).zip(["crmd", "cibadmin", "apply", "apply", "apply", "apply"]) {
            let mut new = numbered(epoch);
            new.set_attribute(new.root_id(), "update-client", client);
            let nodes = new.elements().find(|it| it.name() == "nodes").unwrap().id();
            let node = new.append_element(nodes, "node");
            new.set_attribute(node, "id", &epoch.to_string());
            let patch = Patch::between(&old, &new, AttributeOrder::Significant).unwrap();
            store.save(&Arc::new(new.clone()), &SharedPatch::new(patch), QuorateVersion::default());
            store.announce();
            store.begin();
            while store.kept() < u64::from(epoch) {
                receiver.recv().unwrap();
            }
            old = new;
        }
        for epoch in 1..6 {
            let text = fs::read_to_string(scratch.path().join(format!("cib-{epoch}.raw"))).unwrap();
            assert!(text.contains(&format!(" epoch=\"{epoch}\"")), "{text}");
        }
    }

    #[test]
    fn what_a_disk_has_missed_is_not_called_kept_before_it_is() {
        let scratch = tempfile::tempdir().unwrap();
        let directory = scratch.path().join("cib");
        let files = CibFiles::new(&directory).unwrap();
        let (sender, receiver) = channel();
        let again = Duration::from_millis(20);
        let told = move || sender.send(()).unwrap();
        let mut store = BackgroundStore::trying_again(files, again, told).unwrap();
        fs::remove_dir(&directory).unwrap();
        for number in 0..3 {
            step(&mut store, number);
            while store.health() != Health::Failing {
                receiver.recv().unwrap();
            }
        }
        thread::sleep(again * 3);
        assert_eq!((store.health(), store.kept()), (Health::Failing, 0));
        fs::create_dir(&directory).unwrap();
        while store.health() != Health::Well {
            receiver.recv().unwrap();
        }
        assert_eq!((store.kept(), epoch(&directory).as_deref()), (3, Some("3")));
        step(&mut store, 3);
        while store.kept() != 4 {
            receiver.recv().unwrap();
        }
        assert_eq!(epoch(&directory).as_deref(), Some("4"));
    }

    #[test]
    fn a_full_disk_takes_what_the_journal_has_room_for() {
        let scratch = tempfile::tempdir().unwrap();
        let files = CibFiles::new(scratch.path()).unwrap();
        let (sender, receiver) = channel();
        let again = Duration::from_millis(20);
        let told = move || sender.send(()).unwrap();
        let mut store = BackgroundStore::trying_again(files, again, told).unwrap();
        step(&mut store, 0);
        while store.kept() < 1 {
            receiver.recv().unwrap();
        }
        // No new file can be written.
        let obstacle = scratch.path().join("cib.new");
        fs::create_dir(&obstacle).unwrap();
        let sized = |epoch| {
            let mut document = numbered(epoch);
            let root = document.root_id();
            document.set_attribute(root, "long", &(epoch % 10).to_string().repeat(100_000));
            document
        };
        let mut last = 1;
        while store.health() == Health::Well {
            let (old, new) = (sized(last), sized(last + 1));
            assert!(last < 10, "the journal has no end");
            let patch = Patch::between(&old, &new, AttributeOrder::Significant).unwrap();
            store.save(&Arc::new(new), &SharedPatch::new(patch), QuorateVersion::default());
            store.announce();
            store.begin();
            last += 1;
            while store.kept() < u64::from(last) {
                receiver.recv().unwrap();
            }
        }
        assert_eq!(store.health(), Health::Scarce);
        let expected = Some(last.to_string());
        assert_eq!(epoch(scratch.path()), expected, "what was kept can be read");
        fs::remove_dir(&obstacle).unwrap();
        while store.health() != Health::Well {
            receiver.recv().unwrap();
        }
        let text = fs::read_to_string(scratch.path().join("cib.xml")).unwrap();
        assert!(text.contains(&format!("epoch=\"{last}\"")), "the whole CIB is not written");
    }
}
