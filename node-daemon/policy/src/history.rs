//! The earlier configurations of a cluster, and the policies that restore them.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::fmt;
use std::str::FromStr;

use cib_model::configuration::{
    Configuration, Difference, DifferenceKind, ExportOptions, OnConflict, trial, versions,
};
use cib_model::settings::{ClusterOption, Settings};
use cib_model::{CibVersion, Document};
use serde::{Serialize, Serializer};

use crate::{Error, Policy};

/// The `admin_epoch` and `epoch` of a CIB, written as `0.42`. It is also parsed from `42` and `0.42.7`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Version(i64, i64);

impl Version {
    fn of(cib: &Document) -> Version {
        let version = CibVersion::of(cib.root(), 0);
        Version(version.admin_epoch, version.epoch)
    }
}

impl fmt::Display for Version {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.0, self.1)
    }
}

impl FromStr for Version {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Version, Self::Err> {
        match text.split('.').map(str::parse).collect::<Result<Vec<i64>, _>>().as_deref() {
            Ok(&[epoch]) => Ok(Version(0, epoch)),
            Ok(&[admin_epoch, epoch] | &[admin_epoch, epoch, _]) => Ok(Version(admin_epoch, epoch)),
            _ => Err("write a version such as 0.42"),
        }
    }
}

impl Serialize for Version {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

/// Successive versions of a CIB that differ only in agents' state, bookkeeping or a stop stage.
#[derive(Debug, Clone, Serialize)]
#[non_exhaustive]
pub struct Revision {
    /// The first of these versions. The time and the author are its own.
    pub version: Version,
    /// The last of them.
    pub last_version: Version,
    /// The CIB's `cib-last-written`.
    pub time: Option<String>,
    /// The user who made the change.
    pub user: Option<String>,
    /// The client that made it, such as `cibadmin`.
    pub client: Option<String>,
    /// The node on which the client ran.
    pub node: Option<String>,
    /// The changes since the revision before; empty for the oldest.
    pub changes: Vec<ChangedKey>,
    /// Whether it has only ever been on trial, as when the DC has reverted it.
    pub only_on_trial: bool,
    /// The last version.
    #[serde(skip)]
    cib: Document,
}

/// A [`Difference`] without its values, because an old CIB does not record which of them were given as secrets.
#[derive(Debug, Clone, Serialize)]
#[non_exhaustive]
pub struct ChangedKey {
    /// How the value differs.
    pub kind: DifferenceKind,
    /// Such as `resource.web.params.port`.
    pub key: String,
}

/// The configurations that a cluster has had.
#[derive(Debug, Clone, Serialize)]
#[non_exhaustive]
pub struct History {
    /// Newest first. The first is the current configuration.
    pub revisions: Vec<Revision>,
    /// Why versions are left out.
    pub notes: Vec<String>,
    #[serde(skip)]
    current: Document,
}

impl History {
    /// Arranges the `saved` CIBs that are older than `current`. Of several with the same version, the first counts.
    ///
    /// # Errors
    /// When `current` is invalid.
    pub fn new(current: &Document, mut saved: Vec<Document>) -> Result<History, Error> {
        Configuration::from_cib(current)?;
        saved.retain(|cib| Version::of(cib) < Version::of(current));
        saved.sort_by_key(|cib| Reverse(Version::of(cib)));
        saved.dedup_by_key(|cib| Version::of(cib));
        let (mut revisions, mut notes) = (Vec::new(), Vec::new());
        let (mut first, mut last) = (current, current);
        for older in &saved {
            match differences(older, first, current) {
                Ok(changes) if changes.is_empty() => first = older,
                Ok(changes) => {
                    revisions.push(Revision::new(first, last, changes));
                    (first, last) = (older, older);
                }
                Err(error) => {
                    notes.push(format!("skipped version {}: {error}", Version::of(older)))
                }
            }
        }
        revisions.push(Revision::new(first, last, Vec::new()));
        Ok(History { revisions, notes, current: current.clone() })
    }

    /// The revision that includes this version.
    pub fn find(&self, version: Version) -> Option<&Revision> {
        self.revisions.iter().find(|it| (it.version..=it.last_version).contains(&version))
    }

    /// The newest revision whose [policy](History::policy) would change anything.
    ///
    /// # Errors
    /// When that revision no longer fits the cluster.
    pub fn previous(&self) -> Result<Option<&Revision>, Error> {
        let current = &self.current;
        for revision in self.revisions.iter().skip(1) {
            let configuration = self.policy(revision)?.configuration;
            let new = configuration.render_with(Some(current), &|_| Ok(None), OnConflict::Keep)?;
            if !differences(current, &new.cib, current)?.is_empty() {
                return Ok(Some(revision));
            }
        }
        Ok(None)
    }

    /// The policy that restores a revision; plan it with [`OnConflict::Keep`]. It has run-time state only for the
    /// resources that come back, and no node that has been removed since.
    ///
    /// # Errors
    /// When the revision is invalid.
    pub fn policy(&self, revision: &Revision) -> Result<Policy, Error> {
        let mut options = ExportOptions::default();
        options.omit_run_time_state = true;
        // The cluster keeps its present name.
        let mut cib = revision.cib.clone();
        Settings::unconditional(&revision.cib)
            .options()
            .source(ClusterOption::ClusterName.name())
            .inspect(|pair| cib.remove(pair.id()));
        let mut restored = Configuration::export(&cib, options)?.configuration;
        let today = Configuration::from_cib(&self.current)?;
        let mut old = Configuration::from_cib(&revision.cib)?;
        let renames = restored.renames_in(&self.current)?;
        old.resource.retain(|id, _| {
            !today.resource.contains_key(id) && !renames.values().any(|new| new == id)
        });
        old.location.retain(|it| {
            it.resource.as_ref().is_some_and(|id| old.resource.contains_key(id))
                && !restored.location.contains(it)
        });
        // An unknown cluster node would be fenced. A remote node comes back with its resource.
        let exists = |name: &String| {
            today.nodes.contains(name)
                || today.node.contains_key(name)
                || old.resource.contains_key(name)
        };
        restored.nodes.retain(exists);
        restored.node.retain(|name, _| exists(name));
        restored.resource.extend(old.resource);
        restored.location.extend(old.location);
        let mut policy = Policy::from(restored);
        policy.is_rollback = true;
        Ok(policy)
    }
}

fn differences(
    old: &Document,
    new: &Document,
    current: &Document,
) -> Result<Vec<Difference>, Error> {
    let Some([old, new]) = versions::differing(old, new, current) else { return Ok(Vec::new()) };
    Ok(Difference::between(&old, &new, &BTreeSet::new())?)
}

impl Revision {
    fn new(first: &Document, last: &Document, changes: Vec<Difference>) -> Revision {
        let text = |name| first.root().attribute(name).map(str::to_owned);
        Revision {
            version: Version::of(first),
            last_version: Version::of(last),
            time: text("cib-last-written"),
            user: text("update-user"),
            client: text("update-client"),
            node: text("update-origin"),
            changes: changes
                .into_iter()
                .map(|it| ChangedKey { kind: it.kind, key: it.key })
                .collect(),
            only_on_trial: last.root().child("configuration").and_then(trial::deadline).is_some(),
            cib: last.clone(),
        }
    }
}
