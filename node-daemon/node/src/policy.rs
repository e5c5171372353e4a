//! Applies policies to the cluster of an embedded node, in the steps of `understudy apply`.

use std::thread;
use std::time::Duration;

use cib_model::Document;
use cib_model::configuration::initial;
use cib_model::operation::Operation;
use cluster_admin::pipeline;
use cluster_client::cib::Cib;
use cluster_client::edit::Edit;
use cluster_client::{Status, now};
use cluster_infrastructure::Environment;
use cluster_policy::{ApplyOptions, Context, Outcome, Plan, Policy};

use crate::lifecycle::Shared;
use crate::{Error, Event};

/// How often a plan is made again when the cluster has changed under it, as when several nodes apply one policy.
const ATTEMPTS: u32 = 10;
const PAUSE: Duration = Duration::from_millis(100);
/// How often a node that waits for quorum checks whether it has ended.
const POLL: Duration = Duration::from_millis(250);

pub(crate) fn parse(text: &[u8]) -> Result<Policy, Error> {
    let policy = Policy::parse(text).map_err(Error::policy)?;
    // Finds invalid references, which a plan would find only once the cluster has formed.
    policy.check_offline().map_err(Error::policy)?;
    Ok(policy)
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
fn check(plan: &Plan) -> Result<(), Error> {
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
    let (mut live, is_cancelled) = (connect(node)?, || node.is_ending());
    let mut options = ApplyOptions::default();
    (options.utc_offset, options.is_cancelled) = (now().offset(), &is_cancelled);
    let mut attempts = 0;
    let applied = loop {
        let status = node.client().status().map_err(Error::policy)?;
        if !is_formed(&status) {
            return Err(Error::policy("this node has no quorum, or no DC"));
        }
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

/// Gives a cluster without a configuration the defaults of `init` and the policy, and reports what became of the policy.
pub(crate) fn configure_new_cluster(node: &Shared, policy: Option<&Policy>) {
    let mut attempts = 0;
    let event = loop {
        let Some(status) = await_cluster(node) else { return };
        attempts += 1;
        match configure(node, policy, &status) {
            Ok(Some(event)) => break event,
            Ok(None) => return,
            // Another node may have been faster.
            Err(_) if attempts < ATTEMPTS => thread::sleep(PAUSE),
            Err(Error::Policy(reason)) => break Event::PolicyNotApplied(reason),
            Err(error) => break Event::PolicyNotApplied(error.to_string()),
        }
    };
    if event != Event::PolicyInEffect {
        log::warn!("{event}");
    }
    node.log.add(event);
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
