//! `watchdog on` and `off`.
//!
//! Each takes two changes of the CIB: one arms or disarms the watchdogs, and one makes the nodes rely on them or stop
//! to. Nobody relies on a disarmed watchdog in between, so either command may be interrupted.

pub mod device;
mod host;
pub mod inspect;

pub use host::{DeviceError, Host, Record};

use std::io::ErrorKind;
use std::path::Path;
use std::time::{Duration, Instant};

use cib_model::configuration::watchdog::{ID, MAX_TIMEOUT, Setting};
use cib_model::operation::Operation;
use cib_model::settings::{ClusterOption, Scope, Settings};
use cib_model::{Document, Element};
use cluster_client::control::Control;
use cluster_client::edit::{self, Edit};
use cluster_configuration::program;
use cluster_infrastructure::fence_config::{remotes_with_watchdog, watchdog_option};
use fencing::watchdog::{FeedingPlan, WatchdogOption, least_wait};
use policy_engine::forecast::infrastructure::Partition;
use policy_engine::status::NodeKind;

use self::inspect::{Inspect, Inspection};
use crate::pipeline::settings::Change;
use crate::pipeline::{self, Error, Event, Events, Options, Outcome, Pipeline};
use crate::processes;

const CALL_TIMEOUT: Duration = Duration::from_secs(30);
/// For this long after a change, a node may still report the failure of an earlier attempt.
const STALE_FAILURE: Duration = Duration::from_secs(3);

/// The administrator's choices. Without a device, the present one stays.
#[derive(Debug, Default)]
#[non_exhaustive]
pub struct Choices {
    pub device: Option<String>,
    pub softdog: bool,
    /// In whole seconds.
    pub timeout: Option<Duration>,
}

/// Arms the watchdogs of all nodes, and then turns watchdog fencing on.
pub fn on(
    choices: &Choices,
    state: &Path,
    options: &Options<'_>,
    events: Events<'_>,
) -> Result<Outcome, Error> {
    pipeline::run(options, events, |pipeline| {
        let (nodes, absent) = nodes(pipeline, state, "on")?;
        if !absent.is_empty() {
            return Err(refusal(
                "on",
                format!("it needs all nodes online, including {}", absent.join(", ")),
            ));
        }
        check_quorum(pipeline, &nodes)?;
        check_other_uses(pipeline, &nodes[0])?;
        let (setting, wait) = plan(choices, pipeline.status.cib(), state, &nodes)?;
        // A change of the timeout needs no interval without watchdog fencing.
        let present = WatchdogOption::parse(watchdog_option(pipeline.status.cib()));
        let interim = present.effective(Some(setting.timeout)).map(|present| present.max(wait));

        note_costs(pipeline, &setting);
        let mut preview = write(pipeline.status.cib(), &setting, Some(wait));
        preview.extend(dc_flag(pipeline, "true")?);
        let changes = Change::from(preview.clone()).has_effect_on(pipeline.status.cib());
        if !pipeline.announce(&pipeline.forecast(&preview)?, changes)? {
            return Ok(Outcome::DryRun);
        }
        pipeline.commit(&write(pipeline.status.cib(), &setting, interim))?;
        await_nodes(pipeline, state, &nodes, Some(&setting))?;
        pipeline.commit(&write(pipeline.status.cib(), &setting, Some(wait)))?;
        // Until the DC has set the flag, `apply` would find no means of fencing.
        pipeline.until(|now| {
            let is_set = Settings::unconditional(now.status.cib())
                .options()
                .flag(ClusterOption::HaveWatchdog);
            Ok((!is_set).then(|| "the DC".to_owned()))
        })?;
        Ok(Outcome::Reached(format!(
            "Watchdog fencing is on for {}. A lost node counts as fenced after {} s or more, once its fence devices have failed",
            nodes.join(", "),
            wait.as_secs()
        )))
    })
}

/// Turns watchdog fencing off, and then disarms the watchdogs of the nodes that are online. If this node is not running,
/// only it is concerned.
pub fn off(state: &Path, options: &Options<'_>, events: Events<'_>) -> Result<Outcome, Error> {
    if state.is_dir()
        && processes::supervisor(state)
            .is_err_and(|error| error.kind() != ErrorKind::PermissionDenied)
    {
        return exempt_this_node(state, options, events);
    }
    pipeline::run(options, events, |pipeline| {
        let (nodes, _) = nodes(pipeline, state, "off")?;
        let is_armed = Setting::read(pipeline.status.cib()).is_some();
        let unset = unset_wait(pipeline.status.cib(), "");
        if !is_armed && unset.is_empty() {
            return Ok(Outcome::Reached("Watchdog fencing is off already".to_owned()));
        }
        let mut preview = unset.clone();
        if is_armed {
            preview.extend(dc_flag(pipeline, "false")?);
        }
        let has_device = pipeline.status.resources().iter().any(|resource| {
            resource.agent.strip_prefix("stonith:").is_some_and(|agent| agent != "fence_watchdog")
        });
        pipeline.note(match has_device {
            true => "a lost node's resources are then recovered only if its fence device answers",
            false => {
                "the cluster has no fence device, so it then cannot start or recover resources"
            }
        });
        if !pipeline.announce(&pipeline.forecast(&preview)?, true)? {
            return Ok(Outcome::DryRun);
        }
        pipeline.commit(&unset)?;
        if !is_armed {
            return Ok(Outcome::Reached("Watchdog fencing is off".to_owned()));
        }
        let mut set = Document::new("cluster_property_set");
        set.set_attribute(set.root_id(), "id", ID);
        pipeline.commit(&[Edit::new(Operation::Delete, "crm_config", set)])?;
        await_nodes(pipeline, state, &nodes, None)?;
        Ok(Outcome::Reached("Watchdog fencing is off".to_owned()))
    })
}

/// The stored CIB may be outdated, so it is not edited. The node reports that it is unarmed when it joins.
fn exempt_this_node(
    state: &Path,
    options: &Options<'_>,
    events: Events<'_>,
) -> Result<Outcome, Error> {
    let host = Host::new(state, &options.place);
    if !host.is_exempt() {
        if !options.dry_run && !(options.confirm)() {
            return Err(refusal("off", "it was not confirmed".to_owned()));
        }
        events(Event::Changing);
    }
    if options.dry_run {
        return Ok(Outcome::DryRun);
    }
    let exempted = host.set_exempt(true);
    exempted.map_err(|error| refusal("off", format!("{}: {error}", state.display())))?;
    Ok(Outcome::Reached(format!(
        "This node is not running. It will start without arming its watchdog; then run `{} watchdog off` again for the whole cluster",
        program::name()
    )))
}

fn refusal(wanted: &str, reason: String) -> Error {
    Error::Impossible { subject: "watchdog fencing".to_owned(), wanted: wanted.to_owned(), reason }
}

/// The nodes of `corosync.conf` that are online, and the others.
fn nodes(
    pipeline: &Pipeline<'_>,
    state: &Path,
    wanted: &str,
) -> Result<(Vec<String>, Vec<String>), Error> {
    let report = Control::at(state).status()?;
    if !report.quorate {
        return Err(refusal(wanted, "this partition has no quorum".to_owned()));
    }
    let names = report.nodes.into_iter().map(|node| node.name);
    Ok(names.partition(|name| pipeline.status.node(name).is_some_and(|node| node.is_online())))
}

/// A watchdog resets the side without quorum, so in a split exactly one side must have it.
fn check_quorum(pipeline: &Pipeline<'_>, nodes: &[String]) -> Result<(), Error> {
    let votes = pipeline.options.environment.votes.as_ref();
    let has_quorum = |members: &[String], rivals: &[String]| {
        let partition = Partition { before: nodes, had_quorum: true, members, rivals };
        votes.is_some_and(|votes| votes.quorum(&partition).decision.is_possible())
    };
    for lost in nodes.chunks(1) {
        let rest = Vec::from_iter(nodes.iter().filter(|node| !lost.contains(node)).cloned());
        let problem = if rest.is_empty() || !has_quorum(&rest, &[]) {
            format!("the loss of {} leaves no quorum", lost[0])
        } else if has_quorum(&rest, lost) && has_quorum(lost, &rest) {
            "both sides of a network split keep quorum".to_owned()
        } else {
            continue;
        };
        let remedy = format!(
            "It needs three nodes, or two and an arbiter; see `{} arbiter --help`",
            program::name()
        );
        return Err(refusal("safe", format!("{problem}. {remedy}")));
    }
    Ok(())
}

/// The command covers exactly the nodes of `corosync.conf`, and must not change another selection silently.
fn check_other_uses(pipeline: &Pipeline<'_>, node: &str) -> Result<(), Error> {
    let cib = pipeline.status.cib();
    let has_host_list = |device: &Element<'_>| {
        device.attribute("type") == Some("fence_watchdog")
            && device.descendants().any(|pair| pair.attribute("name") == Some("pcmk_host_list"))
    };
    let reason = if let Some(device) = cib.elements().find(has_host_list).and_then(Element::xml_id)
    {
        format!(
            "the fence device {device} selects the nodes for it. Remove its pcmk_host_list first"
        )
    } else if let Some(remote) = remotes_with_watchdog(cib, node).first() {
        format!(
            "sbd fences the remote node {remote}, which this command does not cover. To accept that, run `watchdog off` first"
        )
    } else {
        return Ok(());
    };
    Err(refusal("on", reason))
}

/// The setting that suits all nodes, and how long they must wait for each other.
fn plan(
    choices: &Choices,
    cib: &Document,
    state: &Path,
    nodes: &[String],
) -> Result<(Setting, Duration), Error> {
    let inspect_all = |wanted: Option<&Setting>| {
        let all = nodes.iter().map(|node| {
            inspect(state, node, wanted)
                .map_err(|error| refusal("on", format!("{node} was not checked: {error}")))
        });
        all.collect::<Result<Vec<_>, Error>>()
    };
    let least = inspect_all(None)?.iter().map(|node| node.least_timeout).max().unwrap_or_default();
    let mut setting = Setting::read(cib).unwrap_or_default();
    setting.device = choices.device.clone().unwrap_or(setting.device);
    setting.softdog |= choices.softdog;
    setting.timeout = choices.timeout.unwrap_or(setting.timeout.max(least));
    if !(least..=MAX_TIMEOUT).contains(&setting.timeout) {
        let (least, most) = (least.as_secs(), MAX_TIMEOUT.as_secs());
        let reason = format!(
            "with the timeouts in corosync.conf, the watchdog timeout must be {least} s to {most} s"
        );
        return Err(refusal("safe", reason));
    }
    let inspected = inspect_all(Some(&setting))?;
    let obstacles = nodes
        .iter()
        .zip(&inspected)
        .filter_map(|(name, node)| Some(format!("{name} {}", node.obstacle.as_ref()?)));
    match Vec::from_iter(obstacles).join(". ") {
        obstacles if !obstacles.is_empty() => Err(refusal("on", obstacles)),
        _ => {
            let longest =
                inspected.iter().filter_map(|node| node.fixed).fold(setting.timeout, Duration::max);
            Ok((setting, least_wait(longest)))
        }
    }
}

fn note_costs(pipeline: &mut Pipeline<'_>, setting: &Setting) {
    pipeline.note(format!(
        "a node resets its host if it hangs for about {} s, or has no quorum for as long while resources may be active \
         on it. So a long network outage resets the nodes that cannot stop theirs in time",
        FeedingPlan::new(setting.timeout).device.as_secs()
    ));
    pipeline.note(
        "a paused VM needs a working fence device. Without one it counts as fenced, and runs its resources for some \
         seconds when it resumes",
    );
    if setting.softdog {
        pipeline.note("softdog does not reset a host whose kernel hangs");
    }
    if pipeline.status.typed().nodes().iter().any(|node| node.kind == NodeKind::Remote) {
        pipeline.note("remote nodes are not covered, and still need a fence device");
    }
}

fn inspect(
    state: &Path,
    node: &str,
    wanted: Option<&Setting>,
) -> Result<Inspection, crate::calls::CallError> {
    crate::calls::ask_when_free(state, node, &Inspect { wanted: wanted.cloned() }, CALL_TIMEOUT)
}

/// Waits until each node has armed the wanted watchdog, or none.
fn await_nodes(
    pipeline: &mut Pipeline<'_>,
    state: &Path,
    nodes: &[String],
    wanted: Option<&Setting>,
) -> Result<(), Error> {
    let start = Instant::now();
    pipeline.until(|now| {
        let failed = |subject, reason| {
            let wanted = if wanted.is_some() { "armed" } else { "disarmed" }.to_owned();
            Err(Error::Failed { subject, wanted, reason })
        };
        if Setting::read(now.status.cib()).as_ref() != wanted {
            return failed(
                "the watchdog".to_owned(),
                "another command has changed its settings".to_owned(),
            );
        }
        for node in nodes {
            let subject = format!("the watchdog of {node}");
            match inspect(state, node, wanted) {
                Ok(Inspection { is_as_wanted: true, .. }) => {}
                Ok(Inspection { failure: Some(reason), .. }) if start.elapsed() > STALE_FAILURE => {
                    return failed(subject, reason);
                }
                Ok(_) => return Ok(Some(subject)),
                Err(error) => return failed(subject, error.to_string()),
            }
        }
        Ok(None)
    })
}

/// The change of `have-watchdog` that the DC will make.
fn dc_flag(pipeline: &Pipeline<'_>, value: &str) -> Result<Vec<Edit>, Error> {
    Ok(edit::settings(pipeline.status.cib(), |editor| {
        editor.set(Scope::Cluster, ClusterOption::HaveWatchdog.name(), value)
    })?)
}

/// Removes the timeout for watchdog fencing from all sets but the one with the id `kept`. That includes sets with rules,
/// which do not apply to this option.
fn unset_wait(cib: &Document, kept: &str) -> Vec<Edit> {
    let others = cib.root().descendants().filter(|pair| {
        matches!(
            pair.attribute("name"),
            Some("fencing-watchdog-timeout" | "stonith-watchdog-timeout")
        ) && pair.parent().and_then(Element::xml_id) != Some(kept)
    });
    others
        .map(|pair| Edit::new(Operation::Delete, "crm_config", Document::from_subtree(pair)))
        .collect()
}

fn write(cib: &Document, setting: &Setting, wait: Option<Duration>) -> Vec<Edit> {
    let mut section = Document::new("crm_config");
    section.copy_subtree(section.root_id(), setting.to_set(wait).root());
    let mut edits = unset_wait(cib, ID);
    edits.push(Edit::new(Operation::Modify, "crm_config", section));
    edits
}
