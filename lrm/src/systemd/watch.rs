//! Tracks watched units: which signals concern them, and whether they are down.

use std::collections::BTreeMap;

use super::UnitName;
use super::state::Active;
use crate::watch::{Finding, Loss, WatchId};

/// Properties of a unit that were read in one call.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct UnitState {
    pub(crate) load: String,
    pub(crate) active: String,
    /// The object path of the unit's job.
    pub(crate) job: Option<String>,
}

impl UnitState {
    pub(crate) fn is_down(&self) -> bool {
        Active::of(&self.active) == Active::No
    }
}

#[derive(Debug)]
struct Watched {
    name: UnitName,
    /// The unit's object path. It cannot be derived from the name, which may be an alias.
    object: Option<String>,
    job: Option<String>,
}

#[derive(Debug, Default)]
pub(crate) struct WatchedUnits(BTreeMap<WatchId, Watched>);

impl WatchedUnits {
    pub(crate) fn add(&mut self, id: WatchId, name: UnitName) {
        self.0.entry(id).or_insert(Watched { name, object: None, job: None });
    }

    pub(crate) fn remove(&mut self, id: WatchId) {
        self.0.remove(&id);
    }

    pub(crate) fn loaded(&mut self, id: WatchId, object: String) {
        if let Some(unit) = self.0.get_mut(&id) {
            unit.object = Some(object);
        }
    }

    /// A unit is lost only if systemd has nothing more to do for it. It passes through `inactive` or `failed` during
    /// `systemctl restart` and with `Restart=`, but then has a job or is `activating` by the time it is read.
    pub(crate) fn judge(&mut self, id: WatchId, state: UnitState) -> Finding {
        let Some(unit) = self.0.get_mut(&id) else { return Finding::Unavailable };
        unit.job.clone_from(&state.job);
        if !state.is_down() || state.job.is_some() {
            return Finding::Present;
        }
        let loss = Loss::Unit { name: unit.name.to_string(), state: state.active };
        if state.load == "not-found" { Finding::Missing(loss) } else { Finding::Lost(loss) }
    }

    /// The watches of the unit, or of the job, with this object path.
    pub(crate) fn concerned_by(&self, path: &str) -> impl Iterator<Item = WatchId> {
        let has = move |unit: &Watched| {
            [&unit.object, &unit.job].iter().any(|it| it.as_deref() == Some(path))
        };
        self.0.iter().filter(move |(_, unit)| has(unit)).map(|(id, _)| *id)
    }

    pub(crate) fn all(&self) -> impl Iterator<Item = WatchId> {
        self.0.keys().copied()
    }
}
