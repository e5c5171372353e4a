//! The cache of the current cluster state, shared by all connections.

use std::sync::{Arc, Condvar, Mutex, MutexGuard, OnceLock, PoisonError};
use std::time::Duration;

use cib_model::configuration::{Expectation, Secrets};
use cib_model::{DateTime, Document};
use cluster_incident::exchange::Records;
use cluster_infrastructure::Environment;
use cluster_policy::Verification;
use cluster_policy::health::Assessment;
use policy_engine::{Options, Plan};
use serde::Serialize;

use crate::incident::Incident;
use crate::metrics::Ring;
use crate::picture::{Picture, is_masked};
use crate::secrets::mask;

/// Whether the cached cluster state is live, recorded or stale.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(tag = "contact", rename_all = "lowercase")]
pub enum Contact {
    /// No cluster state has arrived yet.
    Waiting,
    /// The cached state is current.
    Present,
    /// The state comes from a recorded [`Incident`].
    Recorded,
    /// The cluster is unreachable, so the cached state is stale.
    Lost {
        /// Why the cluster is unreachable.
        reason: String,
    },
}

/// A snapshot of the CIB, with the data derived from it.
#[doc(alias = "snapshot")]
#[derive(Debug)]
pub struct Seen {
    /// The sequence number of the snapshot, from 1; it increases with each change.
    pub number: u64,
    /// The CIB, of the current schema.
    pub cib: Document,
    /// The time for which rules and expiries are evaluated.
    pub now: DateTime,
    /// The view model that the web UI renders for this CIB snapshot.
    pub picture: Picture,
    pub(crate) environment: Environment,
    pub(crate) expectations: Vec<Expectation>,
    explained: OnceLock<Plan>,
    verified: OnceLock<Result<Verification, String>>,
    /// The health that this CIB alone shows.
    pub(crate) assessed: OnceLock<Assessment>,
}

impl Seen {
    pub(crate) fn new(number: u64, cib: Document, now: DateTime, environment: Environment) -> Seen {
        let picture = Picture::of(&cib, now);
        let (expectations, explained, verified, assessed) = Default::default();
        Seen { number, cib, now, picture, environment, expectations, explained, verified, assessed }
    }

    pub(crate) fn verified(&self) -> &Result<Verification, String> {
        self.verified.get_or_init(|| crate::checks::verified(self, &self.cib, true))
    }

    /// The scheduler's result for this CIB snapshot, with the reasons for its decisions. Calculated on first use.
    pub fn explained(&self) -> &Plan {
        self.explained.get_or_init(|| {
            let options = Options {
                explain: true,
                sanitized: is_masked(&self.cib),
                ..Options::of(&self.cib)
            };
            policy_engine::plan(&self.cib, self.now, &options)
        })
    }
}

/// The cache of the cluster state that the web UI serves. The embedding program updates it with [`show`](Board::show),
/// and HTTP connections can wait for changes.
#[doc(alias = "StateCache")]
pub struct Board {
    title: String,
    is_file: bool,
    /// The binary whose commands advice names.
    pub(crate) program: &'static str,
    pub(crate) assess: Option<Assess>,
    pub(crate) records: Option<ReadRecords>,
    state: Mutex<State>,
    changed: Condvar,
    ring: Option<LookAtRing>,
    agents: Option<AskAgent>,
    pub(crate) secrets: FindSecrets,
    incident: Option<Incident>,
    serves: Option<crate::load_balancer::Serves>,
    node_attributes: Option<crate::load_balancer::ReadAttribute>,
    drill: Option<std::path::PathBuf>,
}

type AskAgent = Box<dyn Fn(&str, &str) -> Option<u64> + Send + Sync>;
type FindSecrets = Box<dyn Fn(&Document) -> Secrets + Send + Sync>;
type Assess = Box<dyn Fn(Option<Document>) -> Assessment + Send + Sync>;
type ReadRecords = Box<dyn Fn() -> Result<Records, String> + Send + Sync>;
type LookAtRing = Box<dyn Fn() -> Option<Ring> + Send + Sync>;

#[derive(Debug)]
struct State {
    /// Grows by each change, of the cluster or of the contact to it.
    number: u64,
    contact: Contact,
    seen: Option<Arc<Seen>>,
}

/// The contents of the state cache at one moment.
#[derive(Debug, Clone)]
pub struct Snapshot {
    /// A counter that increases whenever the cluster state or the connection status changes.
    pub number: u64,
    /// Whether the state is live, recorded or stale.
    pub contact: Contact,
    /// The latest snapshot of the cluster.
    pub seen: Option<Arc<Seen>>,
}

impl Board {
    /// Creates an empty state cache. The title is the name of the cluster or file.
    pub fn new(title: &str) -> Board {
        let state = State { number: 0, contact: Contact::Waiting, seen: None };
        Board {
            title: title.to_owned(),
            is_file: false,
            program: "understudy",
            assess: None,
            records: None,
            state: Mutex::new(state),
            changed: Condvar::new(),
            ring: None,
            agents: None,
            secrets: Box::new(Secrets::of),
            incident: None,
            serves: None,
            node_attributes: None,
            drill: None,
        }
    }

    /// Creates an empty state cache for a CIB file of this name, which the web UI does not present as a live cluster.
    pub fn of_file(name: &str) -> Board {
        Board { is_file: true, ..Board::new(name) }
    }

    /// For a user who lacks `understudy`.
    #[must_use]
    pub fn standalone(self) -> Board {
        Board { program: cluster_policy::health::STANDALONE, ..self }
    }

    /// Where the state comes from: `live`, `file` or `report`.
    pub(crate) fn source(&self) -> &'static str {
        match (&self.incident, self.is_file) {
            (Some(_), _) => "report",
            (None, true) => "file",
            (None, false) => "live",
        }
    }

    /// Sets the function that assesses a live node. It gets the current CIB, if there is one.
    #[must_use]
    pub fn with_assessment(
        self,
        assess: impl Fn(Option<Document>) -> Assessment + Send + Sync + 'static,
    ) -> Board {
        Board { assess: Some(Box::new(assess)), ..self }
    }

    /// Sets the function that reads the nodes' records of events.
    #[must_use]
    pub fn with_records(
        self,
        read: impl Fn() -> Result<Records, String> + Send + Sync + 'static,
    ) -> Board {
        Board { records: Some(Box::new(read)), ..self }
    }

    /// Sets the function that supplies ring and quorum state for the corosync metrics. It is called for each scrape.
    #[must_use]
    pub fn with_ring(self, look: impl Fn() -> Option<Ring> + Send + Sync + 'static) -> Board {
        Board { ring: Some(Box::new(look)), ..self }
    }

    /// Sets the function that returns the timeout that an agent advises for an operation, in milliseconds.
    #[must_use]
    pub fn with_agents(
        self,
        ask: impl Fn(&str, &str) -> Option<u64> + Send + Sync + 'static,
    ) -> Board {
        Board { agents: Some(Box::new(ask)), ..self }
    }

    /// Sets the function that recognises the secrets of a CIB with the metadata of its agents.
    #[must_use]
    pub fn with_secrets(
        self,
        find: impl Fn(&Document) -> Secrets + Send + Sync + 'static,
    ) -> Board {
        Board { secrets: Box::new(find), ..self }
    }

    pub(crate) fn advised_timeout(&self, agent: &str, operation: &str) -> Option<u64> {
        self.agents.as_ref()?(agent, operation)
    }

    /// Sets the function that answers `/health/RESOURCE`: whether this node runs a resource promoted, unpromoted, or in
    /// any role.
    #[must_use]
    pub fn with_health_check(
        self,
        serves: impl Fn(&str, Option<bool>) -> bool + Send + Sync + 'static,
    ) -> Board {
        Board { serves: Some(Box::new(serves)), ..self }
    }

    pub(crate) fn serves(&self, resource: &str, promoted: Option<bool>) -> bool {
        self.serves.as_ref().is_some_and(|serves| serves(resource, promoted))
    }

    /// Sets the function that reads an attribute of this node for `/health/RESOURCE`.
    #[must_use]
    pub fn with_node_attributes(
        self,
        read: impl Fn(&str) -> Option<String> + Send + Sync + 'static,
    ) -> Board {
        Board { node_attributes: Some(Box::new(read)), ..self }
    }

    pub(crate) fn node_attribute(&self, name: &str) -> Option<String> {
        self.node_attributes.as_ref()?(name)
    }

    /// Sets the file in which `drill` stores its last result.
    #[must_use]
    pub fn with_drill(self, file: std::path::PathBuf) -> Board {
        Board { drill: Some(file), ..self }
    }

    /// The result of the last drill, read from its file on each call.
    pub(crate) fn drill(&self) -> Option<cluster_policy::drill::Report> {
        let file = self.drill.as_ref()?;
        let failed = |error: &_| log::debug!("failed to read {}: {error}", file.display());
        cluster_policy::drill::load(file).inspect_err(failed).ok()?
    }

    /// Serves the recorded transitions of an incident instead of a live state.
    #[must_use]
    pub fn with_incident(self, incident: Incident) -> Board {
        self.change(|state| state.contact = Contact::Recorded);
        Board { incident: Some(incident), ..self }
    }

    /// The recorded incident, if one is being served.
    pub fn incident(&self) -> Option<&Incident> {
        self.incident.as_ref()
    }

    /// The name of the cluster or file.
    pub fn title(&self) -> &str {
        &self.title
    }

    /// The current ring membership, quorum and link state, if the web UI serves a live node.
    pub fn ring(&self) -> Option<Ring> {
        self.ring.as_ref()?()
    }

    pub(crate) fn has_ring(&self) -> bool {
        self.ring.is_some()
    }

    /// Updates the cache with a CIB of the current schema, evaluated at `now`.
    pub fn show(&self, cib: Document, now: DateTime) {
        self.show_in(Environment::default(), cib, now);
    }

    /// The same, with what forecasts need besides the CIB.
    pub fn show_in(&self, environment: Environment, cib: Document, now: DateTime) {
        self.show_expecting(Vec::new(), environment, cib, now);
    }

    /// The same for the cluster of a policy, with its expectations.
    pub fn show_expecting(
        &self,
        expectations: Vec<Expectation>,
        environment: Environment,
        cib: Document,
        now: DateTime,
    ) {
        let number = self.lock().number + 1;
        // The cluster is looked at without the lock: others go on seeing the state before.
        let seen = Arc::new(Seen { expectations, ..Seen::new(number, cib, now, environment) });
        self.change(|state| {
            state.seen = Some(seen);
            state.contact = Contact::Present;
        });
    }

    /// Marks the cluster as unreachable. The last state stays in the cache.
    pub fn lose(&self, reason: &str) {
        let lost = Contact::Lost { reason: mask(reason) };
        if self.lock().contact != lost {
            self.change(|state| state.contact = lost);
        }
    }

    /// The current contents of the cache.
    pub fn snapshot(&self) -> Snapshot {
        Board::copy(&self.lock())
    }

    /// Waits until the change counter differs from `number`, or until `wait_limit` expires.
    pub fn wait(&self, number: u64, wait_limit: Duration) -> Option<Snapshot> {
        let same = |state: &mut State| state.number == number;
        let waited = self.changed.wait_timeout_while(self.lock(), wait_limit, same);
        let (state, timeout) = waited.unwrap_or_else(PoisonError::into_inner);
        (!timeout.timed_out()).then(|| Board::copy(&state))
    }

    fn copy(state: &State) -> Snapshot {
        let State { number, contact, seen } = state;
        Snapshot { number: *number, contact: contact.clone(), seen: seen.clone() }
    }

    fn change(&self, change: impl FnOnce(&mut State)) {
        let mut state = self.lock();
        change(&mut state);
        state.number += 1;
        drop(state);
        self.changed.notify_all();
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        // The state is whole after every statement that changes it.
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl std::fmt::Debug for Board {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Board").field("title", &self.title).finish_non_exhaustive()
    }
}
