//! Digests of the parameters of an operation, and their comparison with recorded ones.

use super::entry::Entry;
use crate::cluster::Cluster;
use crate::cluster::situation::Situation;
use crate::model::ids::{NodeId, ResourceId};
use crate::model::notes::Notes;
use cib_model::ElementId;
use cib_model::digest::{ParameterSet, SECURE_DEFAULT};
use cib_model::elements::Cib;
use cib_model::scalar::Version;
use cib_text::digest::{META_TIMEOUT, md5_hex, parameters_text};
use foldhash::HashMap;
use std::borrow::Cow;
use std::rc::Rc;

/// Result of comparing a recorded operation with its present definition.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Verdict {
    /// The recorded digest matches the configured parameters.
    Match,
    /// The history entry has no digest to compare.
    Unknown,
    /// Parameters changed, none of them known to need a restart.
    Mismatch,
    /// A parameter changed whose change needs a restart.
    Restart,
}

/// Digests of one operation of a resource on a node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Digests {
    /// The digest of all parameters.
    pub all: Rc<str>,
    /// The digest of the parameters whose change requires a restart; only for agents that support reload.
    pub restart: Option<Rc<str>>,
    /// The digest of all parameters and `monitor-watch`, if that is set. The saved inputs of 0.2.0 have it instead of `all`.
    with_watch: Option<Rc<str>>,
    /// The digest of a monitor's failure criteria.
    criteria: Option<String>,
    /// What the saved inputs of 0.3.0 have instead of `all` and `with_watch`.
    with_criteria: Vec<Rc<str>>,
    /// The history entry for which the digests were computed; it lists the secret parameters.
    first: ElementId,
    /// The operation's definition has parameters of its own.
    own_parameters: bool,
}

impl Digests {
    /// Whether the entry is from an executor that takes the criteria for an ordinary parameter.
    fn lacks_criteria(&self, entry: &Entry<'_>) -> bool {
        self.with_criteria.iter().any(|digest| entry.digest() == Some(digest))
    }
}

/// Digests already computed.
#[derive(Debug, Default)]
pub(super) struct Cache<'d> {
    /// By resource, node, task, interval.
    operations: HashMap<(ResourceId, NodeId, &'d str, u64), Rc<Digests>>,
    /// By the text they cover: many resources have the same parameters, or none.
    texts: HashMap<String, Rc<str>>,
}

impl<'d> Cache<'d> {
    /// Computes the digests of the entry's operation, or takes them from the cache.
    fn compute(
        &mut self,
        at: &impl Situation<'d>,
        r: ResourceId,
        node: NodeId,
        entry: &Entry<'d>,
        notes: &mut Notes,
    ) -> Rc<Digests> {
        let key = (r, node, entry.task, entry.interval_ms);
        if let Some(known) = self.operations.get(&key) {
            return Rc::clone(known);
        }
        let sources = Sources::of(at, r, entry.task, entry.interval_ms, node, notes);
        let restart_digest = recorded_restart_digest(at.cluster(), entry);

        let all = sources.parameters();
        let watch = at.cluster().watch_parameter(r, entry.task, entry.interval_ms);
        let criteria = at.cluster().criteria_parameter(r, entry.task, entry.interval_ms);
        let with_criteria = criteria.iter().flat_map(|(name, digest)| {
            [None, watch].map(|watch| {
                self.hash(&ParameterSet::new(
                    all.iter().chain(watch).chain([(*name, &**digest)]),
                    true,
                ))
            })
        });
        let digests = Rc::new(Digests {
            with_criteria: with_criteria.collect(),
            criteria: criteria.map(|(_, digest)| digest),
            with_watch: watch
                .map(|watch| self.hash(&ParameterSet::new(all.iter().chain([watch]), true))),
            all: self.hash(&all),
            restart: restart_digest.map(|_| self.hash(&all.for_restart(entry.force_restart()))),
            first: entry.element.id(),
            own_parameters: sources.own_parameters,
        });
        self.operations.insert(key, Rc::clone(&digests));
        digests
    }

    /// Compares a history entry with the present definition of its operation.
    pub fn compare(
        &mut self,
        at: &impl Situation<'d>,
        r: ResourceId,
        node: NodeId,
        entry: &Entry<'d>,
        notes: &mut Notes,
    ) -> Verdict {
        let digests = self.compute(at, r, node, entry, notes);
        let restart = recorded_restart_digest(at.cluster(), entry);
        if let (Some(computed), Some(recorded)) = (&digests.restart, restart)
            && **computed != *recorded
        {
            return Verdict::Restart;
        }
        match entry.digest() {
            None => Verdict::Unknown,
            Some(recorded) if recorded == &*digests.all => Verdict::Match,
            recorded if recorded == digests.with_watch.as_deref() => Verdict::Match,
            Some(_) if digests.lacks_criteria(entry) => Verdict::Match,
            Some(_) if entry.interval_ms == 0 && digests.own_parameters => Verdict::Restart,
            Some(_) => Verdict::Mismatch,
        }
    }

    /// Whether a monitor whose digest matches must be rescheduled: its failure criteria or `monitor-watch` have changed,
    /// or the latter is in the digest, which Pacemaker's tools take for a pending change, and the node can now record it
    /// separately.
    pub(super) fn is_monitor_outdated(
        &mut self,
        at: &impl Situation<'d>,
        r: ResourceId,
        node: NodeId,
        entry: &Entry<'d>,
        notes: &mut Notes,
    ) -> bool {
        if entry.interval_ms == 0 || entry.is_last_failure() {
            return false;
        }
        let digests = self.compute(at, r, node, entry, notes);
        if digests.lacks_criteria(entry) {
            return false;
        } else if digests.criteria.as_deref() != entry.setting("monitor-criteria") {
            return true;
        }
        let wanted = at.cluster().watch_parameter(r, entry.task, entry.interval_ms);
        let (wanted, recorded) = (wanted.map(|(_, value)| value), entry.setting("monitor-watch"));
        if wanted.or(recorded).is_none() {
            return false;
        }
        if entry.digest() != Some(&*digests.all) {
            return recorded.is_some();
        }
        // A configured parameter of that name overrides the meta attribute.
        let sources = Sources::of(at, r, entry.task, entry.interval_ms, node, notes);
        recorded != wanted
            && sources.parameters().iter().all(|(name, _)| name != Cluster::WATCH_PARAMETER)
    }

    /// Whether the recorded operation differs from the configuration only in private (secret) parameters.
    pub fn only_secrets_changed(
        &mut self,
        at: &impl Situation<'d>,
        r: ResourceId,
        node: NodeId,
        entry: &Entry<'d>,
        notes: &mut Notes,
    ) -> bool {
        let recorded = entry.secure_digest();
        let first = self.compute(at, r, node, entry, notes).first;
        let first = Entry::read(at.cluster().document.element(first));
        let feature_set = first.feature_set().unwrap_or("");
        let secrets = first.secure_params().unwrap_or("");
        let sources = Sources::of(at, r, entry.task, entry.interval_ms, node, notes);
        let public = sources.secure(at.cluster(), r, feature_set, secrets);
        // A report masks by name, also parameters that the agent does not mark as private.
        recorded.is_some_and(|recorded| public.all() == recorded)
            || at.cluster().switches.replay
                && public.iter().any(|(_, value)| crate::cluster::is_mask(value))
    }

    fn hash(&mut self, parameters: &ParameterSet<'_>) -> Rc<str> {
        let text = parameters_text(parameters.iter());
        if let Some(known) = self.texts.get(&text) {
            return Rc::clone(known);
        }
        let digest: Rc<str> = md5_hex(&text).into();
        self.texts.insert(text, Rc::clone(&digest));
        digest
    }
}

/// Digests of a fence device's parameters. A change of these means that the node has to be unfenced
/// again.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct UnfencingDigests {
    /// The digest of all parameters.
    pub all: String,
    /// The digest of the parameters that are not secret.
    pub secure: String,
}

/// An operation's parameter digests for display, each with the parameters that it covers.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Shown {
    /// The digest of all parameters.
    pub all: (String, Vec<(String, String)>),
    /// The digest of the parameters that are not secret.
    pub secure: (String, Vec<(String, String)>),
    /// The digest of the parameters whose change requires a restart; only for agents that support reload.
    pub restart: Option<(String, Vec<(String, String)>)>,
}

/// Names and values; the first value of a name counts.
type Pairs<'d> = Vec<(Cow<'d, str>, Cow<'d, str>)>;

/// Literal that stands for the restart digest of an entry whose failure expired.
const EXPIRED: &str = "calculated-failure-timeout";

/// Feature set from which secure digests cover operation parameters.
const SECURE_WITH_OPERATION: &str = "3.16.0";

/// Digests of a fence device for unfencing a node.
pub fn unfencing<'d>(
    at: &impl Situation<'d>,
    device: ResourceId,
    node: NodeId,
    notes: &mut Notes,
) -> UnfencingDigests {
    let feature_set = Cib(at.cluster().document.root()).crm_feature_set().text().unwrap_or("");
    let sources = Sources::of(at, device, "stonith-on", 0, node, notes);
    UnfencingDigests {
        all: sources.parameters().all(),
        secure: sources.secure(at.cluster(), device, feature_set, SECURE_DEFAULT).all(),
    }
}

/// Computes the parameter digests of an operation for display, with caller-supplied values overriding the configured
/// parameters.
pub fn shown<'d>(
    at: &impl Situation<'d>,
    r: ResourceId,
    node: NodeId,
    (task, interval_ms): (&str, u64),
    entry: Option<&Entry<'d>>,
    changed: &[(String, String)],
    notes: &mut Notes,
) -> Shown {
    let mut sources = Sources::of(at, r, task, interval_ms, node, notes);
    for (name, value) in changed {
        sources.resource.insert(0, (name.clone().into(), value.clone().into()));
    }
    let mut all = sources.parameters();
    for (name, value) in changed {
        all.insert(name, value);
    }
    let secrets = entry.and_then(|entry| entry.secure_params()).unwrap_or(SECURE_DEFAULT);
    let feature_set = entry.and_then(|entry| entry.feature_set()).unwrap_or("");
    let covered = |parameters: &ParameterSet<'_>| {
        let listed = parameters.iter().map(|(name, value)| (name.to_string(), value.to_string()));
        (parameters.all(), listed.collect())
    };
    Shown {
        all: covered(&all),
        secure: covered(&sources.secure(at.cluster(), r, feature_set, secrets)),
        restart: entry
            .filter(|entry| entry.restart_digest().is_some())
            .map(|entry| covered(&all.for_restart(entry.force_restart()))),
    }
}

/// The recorded restart digest. A recurring operation whose failure expired has one that matches
/// nothing, so that it is scheduled again.
fn recorded_restart_digest<'d>(cluster: &Cluster<'d>, entry: &Entry<'d>) -> Option<&'d str> {
    let expired = cluster.history.expired_recurring.contains(&entry.element.id());
    if expired { entry.digest().map(|_| EXPIRED) } else { entry.restart_digest() }
}

/// The configured values from which the digests of one operation are taken.
struct Sources<'d> {
    resource: Pairs<'d>,
    /// With the timeout, if the operation recurs.
    operation: Pairs<'d>,
    recurring: bool,
    own_parameters: bool,
}

impl<'d> Sources<'d> {
    fn of(
        at: &impl Situation<'d>,
        r: ResourceId,
        task: &str,
        interval_ms: u64,
        node: NodeId,
        notes: &mut Notes,
    ) -> Sources<'d> {
        let cluster = at.cluster();
        let pair = |(name, value): (&'d str, &'d str)| (name.into(), value.into());
        let address = at.address_host(r).map(|host| ("addr".into(), at.node(host).name.clone()));
        let mut resource = Pairs::from_iter(address);
        resource.extend(cluster.parameters(r, Some(node), notes).iter().map(pair));
        let own = cluster.operation_parameters(r, task, interval_ms, Some(node), notes);
        let mut operation: Pairs<'d> = own.iter().map(pair).collect();
        let (recurring, own_parameters) = (interval_ms > 0, !operation.is_empty());
        if recurring {
            let mut meta = cluster.operation_meta(r, task, interval_ms, Some(node), false, notes);
            operation.extend(meta.remove("timeout").map(|timeout| (META_TIMEOUT.into(), timeout)));
        }
        Sources { resource, operation, recurring, own_parameters }
    }

    fn parameters(&self) -> ParameterSet<'_> {
        ParameterSet::new(texts(&self.resource).chain(texts(&self.operation)), self.recurring)
    }

    /// The parameters without the secret ones. Entries of older feature sets cover only those of
    /// the resource.
    fn secure(
        &self,
        cluster: &Cluster<'d>,
        r: ResourceId,
        feature_set: &str,
        secrets: &str,
    ) -> ParameterSet<'_> {
        if feature_set.is_empty() || Version(feature_set) >= Version(SECURE_WITH_OPERATION) {
            return self.parameters().without_secrets(secrets);
        }
        let device = cluster.resource(r).flags.fence_device;
        let own = texts(&self.resource).filter(|(name, _)| !(device && is_fencing_parameter(name)));
        ParameterSet::new(own, false).without_secrets(secrets)
    }
}

fn texts<'p>(pairs: &'p Pairs<'_>) -> impl Iterator<Item = (&'p str, &'p str)> {
    pairs.iter().map(|(name, value)| (&**name, &**value))
}

/// Is it a parameter that the fencer uses itself and does not pass to the agent?
fn is_fencing_parameter(name: &str) -> bool {
    const NAMES: [&str; 9] = [
        "provides",
        "stonith-timeout",
        "pcmk_action_limit",
        "pcmk_delay_base",
        "pcmk_delay_max",
        "pcmk_host_argument",
        "pcmk_host_check",
        "pcmk_host_list",
        "pcmk_host_map",
    ];
    NAMES.contains(&name)
        || (name.starts_with("pcmk_")
            && ["_action", "_timeout", "_retries"].iter().any(|end| name.ends_with(end)))
}
