//! The report as sentences.

use std::collections::BTreeMap;
use std::fmt::{self, Display, Formatter};

use crate::event::{
    ConfigurationChange, DEVICE_LINK, Decision, Edit, EditKind, Entry, Event, Failure, Operation,
    Ring,
};
use crate::exchange::{Absence, Missing};
use crate::report::{Cause, Incident, NearMiss, NodeEnd, Outage, Step, Timeout, Unavailable};

/// Milliseconds, shown in a unit that suits them.
struct Time(u64);

impl Display for Time {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let seconds = self.0 / 1000;
        match seconds {
            0 => write!(f, "{} ms", self.0),
            1..120 => write!(f, "{:.1} s", self.0 as f64 / 1000.0),
            120..7200 => write!(f, "{} min {} s", seconds / 60, seconds % 60),
            _ => write!(f, "{} h {} min", seconds / 3600, seconds % 3600 / 60),
        }
    }
}

impl Incident {
    /// The timeline with one step for everything that was attempted three times or more.
    pub fn folded_timeline(&self) -> Vec<Step> {
        let mut equal: BTreeMap<String, Vec<usize>> = BTreeMap::new();
        for (index, step) in self.timeline.iter().enumerate() {
            let key = match &step.event {
                Event::Decision(it) => format!("{} {:?}", step.recorded_by, it.fencing),
                Event::Operation(it) => Operation { duration_ms: None, ..it.clone() }.to_string(),
                // Each of these shows a state that holds until the next one.
                Event::Quorum { .. } | Event::Link { .. } => continue,
                _ => step.text.clone(),
            };
            equal.entry(key).or_default().push(index);
        }
        let mut steps: BTreeMap<usize, Step> = self.timeline.iter().cloned().enumerate().collect();
        for indices in equal.values() {
            let [first, _, .., last] = indices[..] else { continue };
            let until = self.timeline[last].offset_ms as f64 / 1000.0;
            let times = format!(" ({} times, until {until:+.3} s)", indices.len());
            steps.entry(first).and_modify(|step| step.text += &times);
            indices[1..].iter().for_each(|index| drop(steps.remove(index)));
        }
        steps.into_values().collect()
    }
}

fn write_reason(f: &mut Formatter<'_>, reason: Option<&String>) -> fmt::Result {
    reason.map_or(Ok(()), |reason| write!(f, ": {reason}"))
}

/// The execution status "error" covers many causes, so the reason replaces it.
fn write_failure(f: &mut Formatter<'_>, failure: Failure, has_reason: bool) -> fmt::Result {
    if has_reason && failure.status == 4 { f.write_str("failed") } else { failure.fmt(f) }
}

impl Display for NodeEnd {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            NodeEnd::FencedEachOther => "lost contact and fenced each other",
            NodeEnd::Halted => "stopped running without a shutdown (power loss, crash or reset)",
            NodeEnd::DaemonExited => "lost the cluster daemon (crashed or killed) without a reboot",
            NodeEnd::Fenced => "had been fenced",
            NodeEnd::Shutdown => "shut down cleanly",
            NodeEnd::Unknown => "may have kept running (record missing)",
        })
    }
}

/// A cause with the resets that followed it, by node and reason. A reset replaces a cause that is only inferred.
pub(crate) fn summary(cause: &Cause, resets: &BTreeMap<String, String>) -> String {
    let cause = match cause {
        _ if resets.is_empty() => Some(cause.to_string()),
        Cause::Halted { .. } | Cause::Silent { .. } | Cause::Unknown { .. } => None,
        Cause::Partition { node } => {
            Some(format!("network failure: {node} could not reach the other nodes"))
        }
        _ => Some(cause.to_string()),
    };
    let resets = resets.iter().map(|(node, reason)| {
        format!("{node} was reset after it had stopped feeding its watchdog, because {reason}")
    });
    Vec::from_iter(cause.into_iter().chain(resets)).join("; ")
}

impl Display for Cause {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self {
            Cause::ClusterDown { nodes } => {
                let verb =
                    if nodes.contains_key(&NodeEnd::Unknown) { "may have been" } else { "was" };
                let ends: Vec<String> = nodes
                    .iter()
                    .map(|(end, nodes)| format!("{} {end}", nodes.join(", ")))
                    .collect();
                write!(f, "the whole cluster {verb} down: {}", ends.join("; "))
            }
            Cause::Stalled { node, duration_ms, token_ms } => {
                write!(
                    f,
                    "{node} stalled for {} (token timeout {})",
                    Time(*duration_ms),
                    Time(*token_ms)
                )
            }
            Cause::Partition { node } => {
                write!(
                    f,
                    "network failure: {node} kept running, but could not reach the other nodes"
                )
            }
            Cause::Halted { node } => write!(
                f,
                "{node} stopped running without warning (power loss, crash, or a freeze until it was reset); \
                 inferred from its record, which shows no network failure before the reboot"
            ),
            Cause::DaemonExited { node } => {
                write!(
                    f,
                    "the cluster daemon on {node} crashed or was killed; the host did not reboot"
                )
            }
            Cause::Silent { node } => write!(
                f,
                "not known: {node} stopped responding, and no record shows whether it lost power, \
                 crashed, froze or lost its network"
            ),
            Cause::Shutdown { node } => {
                write!(f, "the cluster daemon on {node} was asked to shut down")
            }
            Cause::FenceRequest { node, client, origin } => {
                write!(f, "{client} on {origin} requested fencing of {node}")
            }
            Cause::SubsystemExited { node, subsystem } => {
                write!(f, "the {subsystem} process on {node} exited or was killed")
            }
            Cause::LinkDown { link: DEVICE_LINK, .. } => {
                write!(f, "the quorum device (arbiter) stopped voting; quorum was not lost")
            }
            Cause::LinkDown { link, between } => {
                let pairs: Vec<String> = between.iter().map(|pair| pair.join(" and ")).collect();
                write!(
                    f,
                    "link {link} failed between {}; another link kept working",
                    pairs.join(", ")
                )
            }
            Cause::OperationFailed { resource, node, action, failure, exit_reason } => {
                write!(f, "{action} of {resource} on {node} ")?;
                write_failure(f, *failure, exit_reason.is_some())?;
                write_reason(f, exit_reason.as_ref())
            }
            Cause::Configuration(change) => change.fmt(f),
            Cause::Attribute { node, name } if name == "terminate" => {
                write!(f, "fencing of {node} was requested with its node attribute terminate")
            }
            Cause::Attribute { node, name } => write!(f, "node attribute {name} changed on {node}"),
            Cause::Cleanup { node } => write!(f, "a fail count on {node} was cleared"),
            Cause::Ticket { tickets } if tickets.is_empty() => {
                write!(f, "a ticket was granted or revoked")
            }
            Cause::Ticket { tickets } => {
                write!(f, "ticket {} was granted or revoked", tickets.join(" or "))
            }
            Cause::Refused(refused) => refused.fmt(f),
            Cause::NodeJoined { node } => write!(f, "{node} joined the cluster"),
            Cause::QuorumLost => write!(f, "the partition lost quorum"),
            Cause::Unknown { candidates } if candidates.is_empty() => {
                write!(f, "not known: the available records do not show what triggered this")
            }
            Cause::Unknown { candidates } => {
                let candidates: Vec<String> = candidates.iter().map(Cause::to_string).collect();
                write!(f, "not known; it may be any of: {}", candidates.join(" | "))
            }
        }
    }
}

impl Display for Failure {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let meaning = match (self.status, self.exit) {
            (2, _) => return write!(f, "timed out"),
            (0, 0) => "running unpromoted",
            (0, 2) => "invalid parameter",
            (0, 3) => "not implemented",
            (0, 4) => "insufficient privileges",
            (0, 5) => "not installed",
            (0, 6) => "not configured",
            (0, 7) => "not running",
            (0, 8) => "promoted",
            (0, 9) => "failed while promoted",
            (0, _) => "error",
            (status, _) => return write!(f, "failed: {}", execution_status(status)),
        };
        write!(f, "failed: {meaning} (exit code {})", self.exit)
    }
}

fn execution_status(status: i32) -> &'static str {
    match status {
        1 => "it was cancelled",
        3 => "the action is not supported",
        4 => "the agent could not be run, or was killed",
        5 => "the agent cannot run on this node",
        6 => "the agent cannot run on any node",
        7 => "the agent or unit is not installed",
        8 => "no connection to the executor or fencer",
        9 => "the executor could not accept it",
        10 => "the fence device is not registered",
        11 => "its secret parameters could not be read",
        _ => "the executor reported no result",
    }
}

impl Display for ConfigurationChange {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let ConfigurationChange { client, origin, more, .. } = self;
        if let Some(edits) = self.edits_of_roll() {
            let drains = edits.iter().any(|edit| edit.detail.as_deref() == Some("standby=on"));
            let step = if drains { "put a node in" } else { "took a node out of" };
            return write!(f, "a roll, run from {origin}, {step} standby");
        }
        let user = self.user.as_deref().unwrap_or("root or hacluster");
        if !self.edits.is_empty() && self.edits.iter().all(Edit::is_temporary) {
            return write!(
                f,
                "`resource restart` or `resource move` was run on {origin}, by {user}"
            );
        }
        let edits: Vec<String> = self.edits.iter().map(Edit::to_string).collect();
        write!(
            f,
            "{user} changed the configuration with {client} on {origin}: {}",
            edits.join(", ")
        )?;
        if *more > 0 { write!(f, " and {more} more") } else { Ok(()) }
    }
}

impl Edit {
    fn is_temporary(&self) -> bool {
        self.id.as_ref().is_some_and(|id| id.starts_with("cli-") && id.ends_with(".temporary"))
    }
}

impl Display for Edit {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let verb = match self.kind {
            EditKind::Created => "created",
            EditKind::Modified => "modified",
            EditKind::Deleted => "deleted",
            EditKind::Moved => "moved",
        };
        write!(f, "{verb} {}", self.element)?;
        self.id.iter().try_for_each(|id| write!(f, " {id}"))?;
        self.detail.iter().try_for_each(|detail| write!(f, " ({detail})"))
    }
}

impl Display for Entry {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let me = &self.node;
        match &self.event {
            Event::Started { same_boot: true } => write!(f, "the cluster daemon on {me} restarted"),
            Event::Started { same_boot: false } => {
                write!(f, "{me} booted and started the cluster daemon")
            }
            Event::Keepalives { suspended: Some(cause) } => {
                write!(f, "{me} stopped feeding its watchdog, which resets it, because {cause}")
            }
            Event::Keepalives { suspended: None } => write!(f, "{me} feeds its watchdog again"),
            Event::Stopped => write!(f, "{me} left the cluster cleanly"),
            Event::SubsystemExited { subsystem } => {
                write!(f, "the {subsystem} process on {me} exited")
            }
            Event::Ring(ring) => ring.fmt(f),
            Event::Quorum { quorate, members } => {
                let state = if *quorate { "quorum" } else { "no quorum" };
                write!(f, "members are {}, with {state}", members.join(", "))
            }
            Event::Stalled { duration_ms, .. } => {
                write!(f, "{me} resumed after a stall of {}", Time(*duration_ms))
            }
            Event::TokenOverdue => {
                write!(f, "{me} received no token for half of the token timeout")
            }
            Event::Steady { .. } => write!(f, "the token circulates normally again"),
            Event::Link { link: DEVICE_LINK, up, .. } => {
                write!(f, "{me} {} the quorum device's vote", if *up { "regained" } else { "lost" })
            }
            Event::Link { peer, link, up, working } => {
                let state = if *up { "is up" } else { "went down" };
                write!(f, "link {link} from {me} to {peer} {state} (working links: {working})")
            }
            Event::TerminateRequested { node } => {
                write!(f, "{node} (DC) notified {me} that its attribute terminate is set")
            }
            Event::ShutdownRequested { node } => write!(f, "{node} requested its shutdown"),
            Event::Decision(decision) => write!(f, "{me} (DC) {decision}"),
            Event::Operation(operation) => operation.fmt(f),
            Event::Delayed { resources, action } => {
                let resources = Vec::from_iter(resources.iter().map(String::as_str)).join(", ");
                write!(f, "recovery of {resources} waits for the {action}")
            }
            Event::Refused(refused) => refused.fmt(f),
            Event::RefusalEnded(ended) => {
                write!(f, "{} of {} is no longer refused", ended.action, ended.resource)
            }
            Event::SlowOperation(slow) => {
                write!(f, "{} of {} took {}", slow.action, slow.resource, Time(slow.duration_ms))
            }
            Event::FenceRequested { target, client } => {
                let client = client.as_deref().unwrap_or("the DC");
                write!(f, "{client} on {me} requested fencing of {target}")
            }
            Event::FenceAgentStarted { target, device } => {
                write!(f, "{me} began fencing {target} with device {device}")
            }
            Event::FenceAgentFailed { target, device, reason } => {
                write!(f, "device {device} on {me} failed to fence {target}: {reason}")
            }
            Event::FenceDelayed { target, reason } => {
                write!(f, "fencing of {target} was delayed: {reason}")
            }
            Event::Collective(it) => write!(f, "{} contains {}", it.id, it.primitives.join(", ")),
            Event::Fenced { target, action, executor, ok, reason, .. } => {
                let result = if *ok { "succeeded" } else { "failed" };
                write!(f, "fencing of {target} ({action})")?;
                executor.iter().try_for_each(|executor| write!(f, " by {executor}"))?;
                write!(f, " {result}")?;
                write_reason(f, reason.as_ref())
            }
            Event::ConfigurationChanged(change) => change.fmt(f),
            Event::Unknown => write!(f, "an event of a later release"),
        }
    }
}

impl Display for Ring {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        write!(f, "{} continued without {}", self.members.join(", "), self.left.join(", "))?;
        if self.silence_ms < self.token_ms / 2 {
            return Ok(());
        }
        write!(
            f,
            " after {} without a token (timeout {})",
            Time(self.silence_ms),
            Time(self.token_ms)
        )
    }
}

impl Display for Decision {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "scheduled transition {}",
            self.transition.split(':').next().unwrap_or_default()
        )?;
        self.fencing.iter().try_for_each(|fencing| write!(f, ", fencing {}", fencing.node))?;
        self.input.iter().try_for_each(|input| write!(f, " ({input})"))
    }
}

impl Display for Operation {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        write!(f, "{} of {} on {} ", self.action, self.resource, self.node)?;
        match self.failure {
            Some(failure) => write_failure(f, failure, self.exit_reason.is_some())?,
            None => write!(f, "succeeded")?,
        }
        // The executor reports no duration for the repetitions of a monitor.
        if let Some(duration @ 1..) = self.duration_ms {
            write!(f, " after {}", Time(duration))?;
        }
        write_reason(f, self.exit_reason.as_ref())
    }
}

impl Display for Outage {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let node = &self.node;
        match &self.of {
            Unavailable::Node => write!(f, "{node} was out of the cluster")?,
            Unavailable::Link { link: DEVICE_LINK } => write!(f, "the quorum device did not vote")?,
            Unavailable::Link { link } => write!(f, "link {link} was down")?,
            Unavailable::Resource { resource } => write!(f, "{resource} was down")?,
            Unavailable::PromotedRole { resource } => {
                write!(f, "the promoted role of {resource} was down")?
            }
            Unavailable::Migration { resource } => write!(f, "{resource} was migrating")?,
        }
        let bound = if self.is_upper_bound { "at most " } else { "" };
        let time = self.duration_ms.map(i64::unsigned_abs).map(|time| match self.unnoticed_ms {
            Some(more) => format!("{} to {}", Time(time), Time(time.saturating_add(more))),
            None => format!("{bound}{}", Time(time)),
        });
        match (time, &self.recovered_on) {
            (Some(time), Some(to)) => write!(f, " for {time} ({node} -> {to})"),
            (Some(time), None) => write!(f, " for {time}"),
            (None, _) if self.of.resource().is_some() => {
                write!(f, " on {node}; no recovery is recorded")
            }
            (None, _) => write!(f, "; no recovery is recorded"),
        }
    }
}

impl Display for NearMiss {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match &self.of {
            Timeout::Token => write!(f, "token")?,
            Timeout::Operation { resource, action } => write!(f, "{action} of {resource}")?,
        }
        let (worst, timeout) = (Time(self.worst_ms), Time(self.timeout_ms));
        write!(f, " on {}: {} (worst {worst}, timeout {timeout})", self.node, self.count)
    }
}

impl Display for Missing {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let reason = match self.reason {
            Absence::NotAMember => "down or unreachable",
            Absence::NoAnswer => "did not answer in time",
            Absence::NotAsked => "not among the files that were read",
        };
        write!(f, "{} ({reason})", self.node)
    }
}
