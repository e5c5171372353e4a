//! Applies policies to the cluster of an embedded node, in the steps of `understudy apply`.

use std::thread;
use std::time::Duration;

use cib_model::Document;
use cib_model::configuration::{initial, policy_version};
use cib_model::operation::Operation;
use cluster_admin::pipeline;
use cluster_client::cib::Cib;
use cluster_client::edit::Edit;
use cluster_client::{Lifetime, Status, now};
use cluster_infrastructure::Environment;
use cluster_policy::{ApplyOptions, Context, Outcome, Plan, Policy};
use cluster_subsystems::clients::missing_feature;
use cluster_types::log;

use crate::lifecycle::Shared;
use crate::{Error, Event};

/// How often a plan is made again when the cluster has changed under it, as when several nodes apply one policy.
const ATTEMPTS: u32 = 10;
const PAUSE: Duration = Duration::from_millis(100);
/// How often a node that waits for quorum checks whether it has ended.
const POLL: Duration = Duration::from_millis(250);

/// How long a version that cannot be applied waits for the next attempt.
const RETRY: Duration = Duration::from_secs(5);
/// The transient attribute with the version that a node carries.
const VERSION: &str = "understudy-policy-version";

/// The policy that a program carries.
pub(crate) struct Wanted {
    pub policy: Policy,
    pub version: Option<u32>,
}

pub(crate) fn parse(text: &[u8]) -> Result<Policy, Error> {
    let policy = Policy::parse(text).map_err(Error::policy)?;
    // Finds invalid references, which a plan would find only once the cluster has formed.
    policy.check_offline().map_err(Error::policy)?;
    // The node would refuse it too, but only once the cluster has formed.
    let cib = policy.to_cib().map_err(Error::policy)?;
    missing_feature(cib.root()).map_or(Ok(policy), |reason| Err(Error::Policy(reason)))
}

/// Runs an administrative operation without a confirmation, and logs its notes.
pub(crate) fn operate(
    node: &Shared,
    timeout: Duration,
    operation: impl FnOnce(
        &pipeline::Options<'_>,
        pipeline::Events<'_>,
    ) -> Result<pipeline::Outcome, pipeline::Error>,
) -> Result<(), Error> {
    let options = pipeline::Options {
        place: node.settings.ipc.clone(),
        environment: Environment::of(cluster_client::store::votes_of_node(&node.settings.state)),
        dry_run: false,
        timeout,
        confirm: &|| true,
        is_cancelled: &|| node.is_ending(),
    };
    let mut log = |event: pipeline::Event<'_>| {
        if let pipeline::Event::Note(note) = event {
            log::info!("{note}");
        }
    };
    operation(&options, &mut log).map(drop).map_err(Error::request)
}

fn connect(node: &Shared) -> Result<Cib, Error> {
    let mut cib = Cib::connect(&node.settings.ipc, "apply").map_err(Error::policy)?;
    cib.node.1.clone_from(&node.settings.state);
    Ok(cib)
}

fn plan(live: &Cib, policy: &Policy, cib: &Document) -> Result<Plan, Error> {
    cluster_policy::plan(policy, cib, &Context::at(now()).cluster(live)).map_err(Error::policy)
}

/// Refuses what `understudy apply` refuses without `--force`.
pub(crate) fn check(plan: &Plan) -> Result<(), Error> {
    let unstoppable = plan.unstoppable.iter().map(|id| format!("{id} cannot be stopped first"));
    let losses = plan.forecast.iter().flat_map(|it| it.replication_losses()).map(|(_, loss)| loss);
    let objections = Vec::from_iter(plan.verification.errors().chain(unstoppable).chain(losses));
    if objections.is_empty() { Ok(()) } else { Err(Error::Policy(objections.join("; "))) }
}

fn is_outdated(error: &cluster_policy::Error) -> bool {
    use cluster_policy::Error::{Busy, OtherEffects, Outdated};
    matches!(error, Outdated | OtherEffects(_) | Busy)
}

/// See [`Node::apply`](crate::Node::apply).
pub(crate) fn apply(node: &Shared, policy: &Policy, timeout: Duration) -> Result<Outcome, Error> {
    apply_if(node, policy, timeout, |_| Ok(()))
}

/// `allow` gets the very CIB that is then changed.
fn apply_if(
    node: &Shared,
    policy: &Policy,
    timeout: Duration,
    allow: impl Fn(&Document) -> Result<(), Error>,
) -> Result<Outcome, Error> {
    let (mut live, is_cancelled) = (connect(node)?, || node.is_ending());
    let mut options = ApplyOptions::default();
    (options.utc_offset, options.is_cancelled) = (now().offset(), &is_cancelled);
    let mut attempts = 0;
    let applied = loop {
        let status = node.client().status().map_err(Error::policy)?;
        if !is_formed(&status) {
            return Err(Error::policy("this node has no quorum, or no DC"));
        }
        allow(status.cib())?;
        let plan = plan(&live, policy, status.cib())?;
        check(&plan)?;
        attempts += 1;
        match plan.apply_with(&mut live, &options) {
            Ok(applied) => break applied,
            Err(error) if is_outdated(&error) && attempts < ATTEMPTS => thread::sleep(PAUSE),
            Err(
                error @ (cluster_policy::Error::Unfinished(_) | cluster_policy::Error::Store(_)),
            ) => {
                return Err(Error::request(error));
            }
            Err(error) => return Err(Error::policy(error)),
        }
    };
    let report = applied.report(&mut live, timeout, &is_cancelled);
    let unknown = |error| {
        Error::Request(format!("the policy was applied, but its outcome is unknown: {error}"))
    };
    Ok(report.map_err(unknown)?.outcome)
}

/// Without both, the local CIB may be outdated.
fn is_formed(status: &Status) -> bool {
    status.has_quorum() && status.dc().is_some()
}

/// Gives a cluster without a configuration the defaults of `init` and the policy, applies a newer version, and reports
/// what became of the policy.
pub(crate) fn establish(node: &Shared, wanted: Option<&Wanted>) {
    let mut attempts = 0;
    let event = loop {
        let Some(status) = await_cluster(node) else { return };
        attempts += 1;
        match configure(node, wanted.map(|it| &it.policy), &status) {
            Ok(Some(event)) => break event,
            Ok(None) => return,
            // Another node may have been faster.
            Err(_) if attempts < ATTEMPTS => thread::sleep(PAUSE),
            Err(error) => break refusal(error),
        }
    };
    match wanted {
        Some(Wanted { policy, version: Some(version) }) => upgrade(node, policy, *version),
        _ => report(node, event),
    }
}

fn refusal(error: Error) -> Event {
    Event::PolicyNotApplied(match error {
        Error::Policy(reason) => reason,
        error => error.to_string(),
    })
}

fn report(node: &Shared, event: Event) {
    if event != Event::PolicyInEffect {
        log::warn!("{event}");
    }
    node.log.add(event);
}

/// Tries until the cluster has this version or a higher one. Each new obstacle is reported once.
fn upgrade(node: &Shared, policy: &Policy, version: u32) {
    let (mut reported, mut planned) = (None, None);
    while let Some(status) = await_cluster(node) {
        let event = match policy_version::read(status.cib()) {
            Some((current, true)) if current == version => {
                let differs = connect(node)
                    .and_then(|live| plan(&live, policy, status.cib()))
                    .map(|it| it.has_changes());
                let reason = format!(
                    "the cluster has another policy as version {version}; raise the version"
                );
                return report(
                    node,
                    match differs {
                        Ok(false) => Event::PolicyInEffect,
                        Ok(true) => Event::PolicyNotApplied(reason),
                        Err(error) => refusal(error),
                    },
                );
            }
            Some((current, _)) if current >= version => {
                let reason = match current > version {
                    true => format!(
                        "the cluster has version {current}, and this node version {version}"
                    ),
                    false => {
                        format!("the configuration has changed since version {version} took effect")
                    }
                };
                return report(node, Event::PolicyNotApplied(reason));
            }
            _ => advance(node, policy, version, &status, &mut planned).err().map(refusal),
        };
        let pause = if event.is_some() { RETRY } else { POLL };
        if let Some(event) = event.filter(|event| reported.as_ref() != Some(event)) {
            report(node, reported.insert(event).clone());
        }
        (0..pause.div_duration_f32(POLL) as u32)
            .take_while(|_| !node.is_ending())
            .for_each(|_| thread::sleep(POLL));
    }
}

/// Takes the next step towards a higher version. `planned` is the last version of the configuration that differed from
/// the policy.
fn advance(
    node: &Shared,
    policy: &Policy,
    version: u32,
    status: &Status,
    planned: &mut Option<[i64; 2]>,
) -> Result<(), Error> {
    let (client, name, text) = (node.client(), &node.settings.name, version.to_string());
    let carries = |name: &str| {
        status
            .node(name)
            .is_some_and(|it| it.is_online() && it.attributes.get(VERSION) == Some(&text))
    };
    if !carries(name) {
        client.set_attribute(name, VERSION, &text, Lifetime::Transient).map_err(Error::policy)?;
    }
    let ([admin_epoch, epoch, _], mut live) = (status.version().fields(), connect(node)?);
    if *planned != Some([admin_epoch, epoch]) {
        if !plan(&live, policy, status.cib())?.has_changes() {
            let mut section = Document::new("crm_config");
            section.copy_subtree(
                section.root_id(),
                policy_version::record(status.cib(), version).root(),
            );
            let record = Edit::new(Operation::Modify, "crm_config", section);
            // If another node was faster, the next turn finds its record.
            let _ = live.apply(&[pipeline::guard(status), record]);
            return Ok(());
        }
        *planned = Some([admin_epoch, epoch]);
    }
    let allow = |cib: &Document| match policy_version::read(cib) {
        Some((_, true)) => Ok(()),
        None if initial::is_unconfigured(cib) => Ok(()),
        Some((current, false)) => Err(Error::Policy(format!(
            "the configuration has changed since version {current} took effect; apply the policy to overwrite that"
        ))),
        None => Err(Error::policy(
            "the cluster has another configuration and no version; apply the policy once",
        )),
    };
    allow(status.cib())?;
    let ring = cluster_client::control::Control::at(&node.settings.state)
        .status()
        .map_err(Error::policy)?;
    if status.dc() == Some(name) && ring.nodes.iter().all(|peer| carries(&peer.name)) {
        apply_if(node, policy, Duration::ZERO, allow)?;
    }
    Ok(())
}

/// `None` if the node ends first.
fn await_cluster(node: &Shared) -> Option<Status> {
    let (client, name) = (node.client(), &node.settings.name);
    let has_joined =
        |status: &Status| is_formed(status) && status.node(name).is_some_and(|own| own.is_online());
    while !node.is_ending() {
        match client.wait_until(Duration::from_secs(60), has_joined) {
            Ok(status) => return Some(status),
            Err(_) => thread::sleep(POLL),
        }
    }
    None
}

fn configure(
    node: &Shared,
    policy: Option<&Policy>,
    status: &Status,
) -> Result<Option<Event>, Error> {
    let mut live = connect(node)?;
    let defaults = initial::missing_in(status.cib());
    if initial::is_unconfigured(status.cib()) && defaults.root().children().next().is_some() {
        let edits =
            [pipeline::guard(status), Edit::new(Operation::Modify, "configuration", defaults)];
        live.apply(&edits).map_err(Error::policy)?;
    }
    let Some(policy) = policy else { return Ok(None) };
    let cib = live.query().map_err(Error::policy)?;
    let plan = plan(&live, policy, &cib)?;
    if plan.has_changes() && !initial::is_unconfigured(&cib) {
        let reason = "the cluster has another configuration, which stays until a policy is applied";
        return Ok(Some(Event::PolicyNotApplied(reason.to_owned())));
    }
    if plan.has_changes() {
        check(&plan)?;
        plan.apply(&mut live, None, now().offset()).map_err(Error::policy)?;
    }
    Ok(Some(Event::PolicyInEffect))
}
