//! `--restart`: stops a resource with all that depends on it, and lets it start again.
//!
//! Without `--node`, it sets `target-role`, unlike `resource restart`: Pacemaker's output shows that, and ACLs rely on it.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use cib_model::configuration::TimeSpan;
use cib_model::settings::MetaAttribute;
use cib_text::without_number;
use clap::ArgMatches;
use cluster_admin::pipeline;
use cluster_admin::pipeline::Error;
use cluster_cli::source;
use cluster_cli::source::Failure;
use cluster_client::Place;
use cluster_client::edit::resource::Settings;
use policy_engine::Options;
use policy_engine::report::snapshot::{PrimitiveStatus, ResourceStatus};
use policy_engine::transition::ActionKind;
use understudy_policy::interrupt::Interrupt;

use super::parameters::{assign, clone_of, unset};
use super::{Work, failed, leaves, queries};
use crate::pacemaker::command_line::{given, text};
use crate::pacemaker::exit;
use crate::pacemaker::output::Output;

/// How long stopping and starting may take together, if nothing else is said, besides what operations may
/// take.
const WAIT_LIMIT: Duration = Duration::from_secs(60);

const ROLE: &str = MetaAttribute::TargetRole.name();
/// Pacemaker's spelling for a restart. Other commands write `Stopped`.
const OWN_STOP: &str = "stopped";

/// What stops and starts as one: a primitive, alone or in a group, or a whole clone or bundle.
struct Unit<'s> {
    name: &'s str,
    parts: Vec<&'s PrimitiveStatus>,
}

impl Unit<'_> {
    fn is_active(&self) -> bool {
        self.parts.iter().any(|part| part.active)
    }

    /// Whether it runs and nothing is being done about it.
    fn is_settled(&self) -> bool {
        self.is_active() && self.parts.iter().all(|part| part.pending.is_none())
    }
}

fn units(work: &Work) -> Vec<Unit<'_>> {
    let mut units = Vec::new();
    for status in &work.seen.snapshot.resources {
        match status {
            ResourceStatus::Primitive(primitive) => {
                units.push(Unit { name: &primitive.facts.id, parts: vec![primitive] });
            }
            ResourceStatus::Group { members, .. } => {
                let members = members.iter().flat_map(leaves);
                units.extend(members.map(|m| Unit { name: &m.facts.id, parts: vec![m] }));
            }
            ResourceStatus::Clone { facts, .. } | ResourceStatus::Bundle { facts, .. } => {
                units.push(Unit { name: &facts.id, parts: leaves(status) });
            }
        }
    }
    units
}

fn names<'s>(units: &[Unit<'s>], shown: impl Fn(&Unit<'s>) -> bool) -> Vec<String> {
    units.iter().filter(|unit| shown(unit)).map(|unit| unit.name.to_owned()).collect()
}

/// What is active now and stays so, whatever is in flight; and how long an operation may take.
fn staying(work: &Work) -> (BTreeSet<String>, Duration) {
    let planned = policy_engine::plan(&work.current, source::now(), &Options::of(&work.current));
    let (mut stopping, mut starting) = (BTreeSet::new(), BTreeSet::new());
    let mut longest = Duration::ZERO;
    for action in planned.transition.synapses().iter().map(|synapse| &synapse.action) {
        let Some(resource) = &action.resource else { continue };
        if action.head.kind == ActionKind::Pseudo {
            continue;
        }
        let id = resource.long_id.as_ref().unwrap_or(&resource.id).clone();
        match &*action.head.operation {
            "stop" => drop(stopping.insert(id)),
            "start" => drop(starting.insert(id)),
            _ => {}
        }
        let timeout = action.attributes.get("CRM_meta_timeout").and_then(|ms| ms.parse().ok());
        longest = longest.max(Duration::from_millis(timeout.unwrap_or(0)));
    }
    let ends = |part: &PrimitiveStatus| {
        stopping.contains(&part.facts.id) && !starting.contains(&part.facts.id)
    };
    let stays = |unit: &Unit<'_>| unit.parts.iter().any(|part| part.active && !ends(part));
    (names(&units(work), stays).into_iter().collect(), longest)
}

/// Polls until the condition holds. Returns false after the deadline or a signal.
fn wait_until(
    work: &mut Work,
    end: Instant,
    interrupt: &Interrupt,
    holds: impl Fn(&Work) -> bool,
) -> Result<bool, Failure> {
    cluster_client::poll(end.saturating_duration_since(Instant::now()), || {
        work.refresh()?;
        let is_reached = holds(work);
        Ok((is_reached, is_reached || interrupt.has_arrived()))
    })
}

fn tell(what: &str, units: &[String], out: &mut Output) {
    if out.quiet {
        return;
    }
    out.line(format!("Waiting for {} resources to {what}:", units.len()));
    units.iter().for_each(|unit| out.line(format!(" * {unit}")));
}

pub fn run(work: &mut Work, matches: &ArgMatches, resource: &str, out: &mut Output) -> u8 {
    let mut owner = without_number(resource).to_owned();
    let parent = clone_of(work, &owner).map(str::to_owned);
    let instance = work.primitives(&work.seen.lines, resource).first().map(|line| line.id.clone());
    if let Some(node) = text(matches, "node") {
        if instances_on(work, resource, node).is_empty() {
            out.error(format!("{resource} is not running on {node} and so cannot be restarted"));
            return failed(out, exit::text(exit::NO_SUCH), exit::NO_SUCH);
        }
        let whole =
            work.top(&owner).filter(|top| matches!(top.name(), "clone" | "master" | "bundle"));
        if let Some(whole) = whole.and_then(|top| top.xml_id()).map(str::to_owned) {
            return restart_instance(work, matches, &whole, node, out).err().unwrap_or(exit::OK);
        }
    }
    if !work.primitives_active(resource) {
        out.error(format!("{resource} is not running anywhere and so cannot be restarted"));
        return failed(out, exit::text(exit::NO_SUCH), exit::NO_SUCH);
    }
    let mut told = String::new();
    if let Some(parent) = parent.filter(|_| !given(matches, "force")) {
        let instance = instance.unwrap_or_else(|| resource.to_owned());
        told = format!("of '{ROLE}' on '{parent}', the parent of '{instance}'");
        owner = parent;
    }
    let restart = Restart { owner, told };
    match restart.run(work, matches, out) {
        Ok(code) => code,
        Err(failure) => failed(out, exit::text(failure.exit()), failure.exit()),
    }
}

fn timeout(matches: &ArgMatches, longest: Duration) -> Duration {
    let seconds =
        text(matches, "timeout").and_then(|t| t.trim_end_matches('s').parse::<u32>().ok());
    seconds.map_or(WAIT_LIMIT + 2 * longest, |seconds| Duration::from_secs(seconds.into()))
}

fn instances_on<'w>(work: &'w Work, resource: &str, node: &str) -> Vec<&'w PrimitiveStatus> {
    let mut all = queries::primitives(work, resource);
    all.retain(|it| it.nodes.iter().any(|(name, ..)| name.eq_ignore_ascii_case(node)));
    all
}

/// Bans a clone from one node until it has stopped there, so that its other instances keep running.
fn restart_instance(
    work: &mut Work,
    matches: &ArgMatches,
    clone: &str,
    node: &str,
    out: &mut Output,
) -> Result<(), u8> {
    if !work.source.is_live() {
        out.error("A restart needs a running cluster");
        return Err(failed(out, exit::text(exit::DISCONNECTED), exit::DISCONNECTED));
    }
    let timeouts = work.cib.elements().filter_map(|it| {
        let default = it.attribute("value").filter(|_| it.attribute("name") == Some("timeout"));
        TimeSpan::from(it.attribute("timeout").or(default)?).duration()
    });
    let interrupt = Interrupt::default();
    interrupt.catch();
    let options = pipeline::Options {
        place: Place::from_environment(),
        environment: Default::default(),
        dry_run: false,
        timeout: timeout(matches, timeouts.max().unwrap_or(WAIT_LIMIT)),
        confirm: &|| true,
        is_cancelled: &|| interrupt.has_arrived(),
    };
    let Err(error) =
        cluster_cli::commands::resource::restart(clone, Some(node), &options, &mut |_| {})
    else {
        return Ok(());
    };
    let code = match error.cause() {
        Error::Client(error) => exit::of_error(error),
        Error::Hidden => exit::PERMISSION,
        Error::Interrupted => exit::ERROR,
        _ => exit::TIMEOUT,
    };
    out.error(format!("Could not complete restart of {clone} on {node}: {error}"));
    Err(failed(out, exit::text(code), code))
}

struct Restart {
    /// The resource whose role is set.
    owner: String,
    /// Why it is not the one that was named.
    told: String,
}

impl Restart {
    fn run(&self, work: &mut Work, matches: &ArgMatches, out: &mut Output) -> Result<u8, Failure> {
        let before = names(&units(work), Unit::is_active);
        let role = Settings::META.value(&work.cib, &self.owner, ROLE).map(str::to_owned);
        let interrupt = Interrupt::default();
        interrupt.catch();
        self.announce("update", out);
        let code = quietly(out, |out| {
            assign(work, Settings::META, &self.owner, (ROLE, OWN_STOP), out).map(drop)
        });
        if code != exit::OK {
            return Ok(code);
        }
        work.refresh()?;
        let (staying, longest) = staying(work);
        let stopped: Vec<String> =
            before.into_iter().filter(|unit| !staying.contains(unit)).collect();
        let end = Instant::now() + timeout(matches, longest);
        tell("stop", &stopped, out);
        let left = |work: &Work| {
            let active = |unit: &Unit<'_>| {
                unit.is_active() && stopped.iter().any(|stopped| stopped == unit.name)
            };
            names(&units(work), active).len()
        };
        let ended = wait_until(work, end, &interrupt, |work| left(work) == 0);
        let remaining = left(work);
        if Settings::META.value(&work.cib, &self.owner, ROLE) != Some(OWN_STOP) {
            out.error(format!(
                "Another command has changed the {ROLE} of {}, and that stays",
                self.owner
            ));
            return Ok(failed(out, exit::text(exit::ERROR), exit::ERROR));
        }
        // Whatever became of it, it is to run again.
        self.announce("delete", out);
        let code = quietly(out, |out| match &role {
            Some(role) => assign(work, Settings::META, &self.owner, (ROLE, role), out).map(drop),
            None => unset(work, Settings::META, &self.owner, ROLE, out),
        });
        if code == exit::OK && interrupt.has_arrived() {
            return Ok(self.interrupted(out));
        }
        if code != exit::OK || !ended? {
            let owner = &self.owner;
            out.error(format!(
                "Could not complete shutdown of {owner}, {remaining} resources remaining"
            ));
            let code = if code == exit::OK { exit::TIMEOUT } else { code };
            return Ok(failed(out, exit::text(code), code));
        }
        tell("start again", &stopped, out);
        let missing = |work: &Work| {
            let settled = names(&units(work), Unit::is_settled);
            stopped.iter().filter(|unit| !settled.contains(unit)).count()
        };
        if !wait_until(work, end, &interrupt, |work| missing(work) == 0)? {
            if interrupt.has_arrived() {
                return Ok(self.interrupted(out));
            }
            let (owner, remaining) = (&self.owner, missing(work));
            out.error(format!(
                "Could not complete restart of {owner}, {remaining} resources remaining"
            ));
            return Ok(failed(out, exit::text(exit::TIMEOUT), exit::TIMEOUT));
        }
        Ok(exit::OK)
    }

    fn interrupted(&self, out: &mut Output) -> u8 {
        out.error(format!(
            "Interrupted; the {ROLE} of {} is restored, so it starts again",
            self.owner
        ));
        failed(out, exit::text(exit::ERROR), exit::ERROR)
    }

    fn announce(&self, what: &str, out: &mut Output) {
        if !self.told.is_empty() && !out.quiet {
            out.line(format!("Performing {what} {}", self.told));
        }
    }
}

/// Does something without a word, if no words are wanted.
fn quietly(out: &mut Output, mut act: impl FnMut(&mut Output) -> Result<(), u8>) -> u8 {
    out.hold(out.quiet);
    let code = act(out).err().unwrap_or(exit::OK);
    out.hold(false);
    code
}
