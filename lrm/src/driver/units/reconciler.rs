//! A thread that keeps the gate and the overrides in step with the cluster's configuration and with the unit files.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender, channel};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use cluster_types::log;
use cluster_types::threads::inherit;

use super::gate::{self, LIMIT, List, Permit};
use super::overrides::{self, RUN_DIRECTORY};
use super::service::Service;
use super::systemctl::{self, Unit};
use crate::driver::follow_up::STACK;
use crate::systemd::{Access, ManagedUnits};

/// Each start and stop reloads systemd, so reloads come in bursts. This is also the pause before a retry.
const QUIET: Duration = Duration::from_secs(1);

enum Change {
    Configuration(Arc<ManagedUnits>),
    UnitFiles,
}

pub(super) struct Reconciler {
    changes: Sender<Change>,
    singles: Arc<Mutex<BTreeSet<String>>>,
}

impl Reconciler {
    pub(super) fn start() -> io::Result<Reconciler> {
        let ((changes, received), singles) = (channel(), Arc::default());
        let worker = Worker { singles: Arc::clone(&singles), ..Worker::default() };
        let thread = std::thread::Builder::new().name("units".into()).stack_size(STACK);
        thread.spawn(inherit(move || worker.run(&received)))?;
        Ok(Reconciler { changes, singles })
    }

    pub(super) fn configure(&self, managed: Arc<ManagedUnits>) {
        let _ = self.changes.send(Change::Configuration(managed));
    }

    pub(super) fn unit_files_changed(&self) {
        let _ = self.changes.send(Change::UnitFiles);
    }

    /// See [`Service::is_single`]. False until that is known.
    pub(super) fn is_single(&self, unit: &str) -> bool {
        self.singles.lock().unwrap_or_else(PoisonError::into_inner).contains(unit)
    }
}

#[derive(Default)]
struct Worker {
    managed: Arc<ManagedUnits>,
    singles: Arc<Mutex<BTreeSet<String>>>,
    /// The units that may have files of ours.
    known: BTreeSet<String>,
    needs_reload: bool,
    /// The last one that was logged.
    error: Option<String>,
}

impl Worker {
    fn run(mut self, changes: &Receiver<Change>) {
        self.known.extend(gate::read_list().into_iter().filter_map(|line| line.into_iter().next()));
        let mut is_due = false;
        loop {
            match changes.recv_timeout(if is_due { QUIET } else { Duration::MAX }) {
                Ok(Change::Configuration(managed)) => self.managed = managed,
                Ok(Change::UnitFiles) => {
                    is_due = true;
                    continue;
                }
                Err(RecvTimeoutError::Timeout) => {}
                Err(RecvTimeoutError::Disconnected) => return,
            }
            for change in changes.try_iter() {
                if let Change::Configuration(managed) = change {
                    self.managed = managed;
                }
            }
            let result = self.reconcile();
            is_due = !matches!(result, Ok(true));
            let error = result.err().map(|error| error.to_string());
            if let Some(error) = error.as_ref().filter(|_| error != self.error) {
                log::error!(
                    "executor: failed to update the start gate of systemd units: {error}; retrying. \
                     Meanwhile systemd may start a unit that runs on another node"
                );
            }
            self.error = error;
        }
    }

    /// Returns false if something has to wait.
    fn reconcile(&mut self) -> io::Result<bool> {
        let managed = Arc::clone(&self.managed);
        let silence = || io::Error::other("systemd does not answer");
        for (unit, _) in managed.iter().filter(|(_, access)| *access != Access::ByHand) {
            Permit::ByHand.revoke(unit)?;
        }
        let names = Vec::from_iter(managed.iter().map(|(unit, _)| unit));
        let units = Unit::show(&names, LIMIT).ok_or_else(silence)?;
        let services = units.into_iter().map(|main| Service::around(main, &managed, LIMIT));
        let services: Vec<_> = services.collect::<Option<_>>().ok_or_else(silence)?;
        let all = || managed.iter().zip(&services);
        *self.singles.lock().unwrap_or_else(PoisonError::into_inner) =
            all().filter(|(_, it)| it.is_single()).map(|((unit, _), _)| unit.to_owned()).collect();

        let mut is_complete = true;
        for ((unit, access), service) in all() {
            if access != Access::ByHand || Permit::ByHand.is_granted(unit) {
                continue;
            }
            // The start that the boot has queued must still find the gate closed.
            if service.own().any(|it| it.is_changing() && it.get("ActiveState") == "inactive") {
                is_complete = false;
            } else {
                Permit::ByHand.grant(unit)?;
            }
        }

        let late = ordered_after_cluster().ok_or_else(silence)?;
        for ((unit, _), _) in all().filter(|(_, service)| late.contains(service.main().id())) {
            self.needs_reload |= overrides::remove_ordering(unit);
        }
        let removed = Vec::from_iter(self.known.iter().filter(|it| !managed.contains(it)).cloned());
        for unit in &removed {
            self.needs_reload |= overrides::remove(RUN_DIRECTORY.as_ref(), unit);
        }
        self.known = names.iter().map(|unit| (*unit).to_owned()).chain(removed.clone()).collect();
        let (list, former, mut written) = (list(all()), gate::read_list(), Ok(()));
        if gate::is_installed() && list != former {
            written = gate::write_list(&list);
            self.needs_reload |= written.is_ok();
        }
        if self.needs_reload {
            systemctl::run(&["daemon-reload"], &[], LIMIT).ok_or_else(silence)?;
            self.needs_reload = false;
        }
        written?;
        for (((_, access), service), line) in all().zip(&list) {
            let before = former.iter().find(|it| it.len() > 1 && it[0] == line[0]);
            if let Some(before) = before.filter(|_| access == Access::Claim) {
                stop_new_parts(service, before, line);
            }
        }
        for unit in &removed {
            Unit::show(&[unit], LIMIT).iter().flatten().for_each(|it| it.revive_triggers(LIMIT));
            [Permit::Claim, Permit::ByHand].iter().try_for_each(|permit| permit.revoke(unit))?;
            self.known.remove(unit);
        }
        Ok(is_complete)
    }
}

/// A package that adds a part to a gated unit also starts it, sooner than the gate covers it.
fn stop_new_parts(service: &Service, before: &[String], after: &[String]) {
    let owner = &after[0];
    if service.main().is_active() || Permit::Claim.is_granted(owner) {
        return;
    }
    let new = Vec::from_iter(after.iter().filter(|it| !before.contains(it)).map(String::as_str));
    let units = Unit::show(&new, LIMIT).unwrap_or_default();
    for part in units.iter().filter(|it| it.is_active() || it.is_changing()) {
        log::warn!(
            "executor: stopping {}, a new part of {owner}, which may not run here",
            part.id()
        );
        systemctl::run(&["stop", "--no-block"], &[part.id()], LIMIT);
    }
}

/// A unit that two resources need is not gated, because either may run without the other.
fn list<'s>(all: impl Iterator<Item = ((&'s str, Access), &'s Service)> + Clone) -> List {
    let mut users = BTreeMap::<&str, usize>::new();
    for unit in all.clone().flat_map(|(_, service)| service.own()) {
        *users.entry(unit.id()).or_default() += 1;
    }
    let lines = all.map(|((name, access), service)| {
        // Such a socket starts a new instance for each connection.
        let count = if service.main().get("Accept") == "yes" { 1 } else { usize::MAX };
        let own = service.own().take(count).map(Unit::id);
        let mut gated =
            BTreeSet::from_iter(own.filter(|id| users[id] == 1 && access != Access::Free));
        // The resource may use an alias.
        if gated.contains(service.main().id()) {
            gated.insert(name);
        }
        [name].into_iter().chain(gated).map(str::to_owned).collect()
    });
    lines.collect()
}

/// The units that start after the cluster. An override that orders one before it would close a cycle, which systemd
/// breaks at shutdown by skipping a stop, possibly the cluster's.
fn ordered_after_cluster() -> Option<BTreeSet<String>> {
    let (mut late, mut next) = (BTreeSet::new(), overrides::cluster_units());
    while !next.is_empty() {
        let units = Unit::show(&Vec::from_iter(next.iter().map(String::as_str)), LIMIT)?;
        let later = units.iter().flat_map(|unit| unit.names(&["Before"]));
        next = later.filter(|name| late.insert(name.clone())).collect();
    }
    Some(late)
}
