//! Asks the host's systemd with `systemctl`, which for root also works without D-Bus. All functions block.

use std::fs;
use std::path::Path;
use std::time::{Duration, Instant};

use crate::systemd::Active;

/// None of these can contain a line break, which `systemctl` would print as it is.
const PROPERTIES: &str = "Id,LoadState,ActiveState,SubState,Job,Result,Type,RemainAfterExit,Accept,ConditionResult,\
    ConditionTimestampMonotonic,InactiveExitTimestampMonotonic,ActiveEnterTimestampMonotonic,Wants,Requires,BindsTo,\
    ConsistsOf,BoundBy,PropagatesStopTo,Triggers,TriggeredBy,Before,ControlGroup,KillMode,KillSignal,SendSIGKILL,\
    TimeoutStopUSec";
/// Where version 2 of control groups is mounted, and systemd's hierarchy of version 1.
const CONTROL_GROUPS: [&str; 2] = ["/sys/fs/cgroup", "/sys/fs/cgroup/systemd"];
/// `systemctl` fails a call after this time, however long the caller would wait.
const CALL_TIMEOUT: Duration = Duration::from_secs(25);

/// The output, if the command succeeds within the limit.
pub(in crate::driver) fn run(
    arguments: &[&str],
    units: &[&str],
    limit: Duration,
) -> Option<String> {
    let began = Instant::now();
    loop {
        let (attempt, left) = (Instant::now(), limit.saturating_sub(began.elapsed()));
        let words = [&["systemctl", "--no-ask-password"], arguments, &["--"], units].concat();
        let output = agent_process::output_within(left, &words);
        if output.is_some() || attempt.elapsed() < CALL_TIMEOUT || began.elapsed() >= limit {
            return output;
        }
    }
}

/// The properties of a unit at one moment, as lines of `NAME=VALUE`.
#[derive(Debug, Clone)]
pub(in crate::driver) struct Unit(pub(super) String);

impl Unit {
    /// The units in the order of their names.
    pub(in crate::driver) fn show(names: &[&str], limit: Duration) -> Option<Vec<Unit>> {
        if names.is_empty() {
            return Some(Vec::new());
        }
        let text = run(&["show", "--property", PROPERTIES], names, limit)?;
        let units = Vec::from_iter(text.split("\n\n").map(|text| Unit(text.to_owned())));
        (units.len() == names.len()).then_some(units)
    }

    pub(in crate::driver) fn get(&self, name: &str) -> &str {
        self.0
            .lines()
            .find_map(|line| line.strip_prefix(name)?.strip_prefix('='))
            .unwrap_or_default()
    }

    pub(super) fn id(&self) -> &str {
        self.get("Id")
    }

    /// The names in these lists of dependencies. `systemctl` quotes those with a backslash.
    pub(super) fn names(&self, lists: &[&str]) -> Vec<String> {
        lists.iter().flat_map(|list| shlex::split(self.get(list)).unwrap_or_default()).collect()
    }

    /// Zero if the event has not happened.
    pub(super) fn time_of(&self, event: &str) -> u64 {
        self.get(&format!("{event}TimestampMonotonic")).parse().unwrap_or(0)
    }

    pub(super) fn is_active(&self) -> bool {
        Active::of(self.get("ActiveState")) == Active::Yes
    }

    /// Whether systemd is starting or stopping it, or is about to.
    pub(super) fn is_changing(&self) -> bool {
        Active::of(self.get("ActiveState")) == Active::Changing || !self.get("Job").is_empty()
    }

    /// Whether it has exited, and waits for its own `Restart=`.
    pub(super) fn is_restarting(&self) -> bool {
        self.get("SubState").starts_with("auto-restart")
    }

    /// Whether it is a `oneshot` that runs only `true`. `None` if systemd does not answer.
    pub(super) fn does_nothing(&self, limit: Duration) -> Option<bool> {
        if self.get("Type") != "oneshot" {
            return Some(false);
        }
        let text = run(&["show", "--property=ExecStart"], &[self.id()], limit)?;
        let mut paths =
            text.lines().filter_map(|it| it.strip_prefix("ExecStart={ path=")?.split(' ').next());
        Some(paths.all(|path| Path::new(path).ends_with("true")))
    }

    /// A socket fails when the gate keeps refusing the start of its service. This starts such triggers again.
    pub(super) fn revive_triggers(&self, limit: Duration) {
        let names = self.names(&["TriggeredBy"]);
        let triggers = Unit::show(&Vec::from_iter(names.iter().map(String::as_str)), limit);
        for unit in triggers.iter().flatten().filter(|it| it.get("ActiveState") == "failed") {
            run(&["reset-failed"], &[unit.id()], limit);
            run(&["start"], &[unit.id()], limit);
        }
    }

    /// systemd keeps the control group of a stopped unit while processes are left in it.
    pub(super) fn has_processes(&self) -> bool {
        let group = self.get("ControlGroup").trim_start_matches('/');
        !group.is_empty() && CONTROL_GROUPS.iter().any(|root| is_used(&Path::new(root).join(group)))
    }
}

fn is_used(group: &Path) -> bool {
    let mut entries = fs::read_dir(group).into_iter().flatten().flatten().map(|entry| entry.path());
    fs::read(group.join("cgroup.procs")).is_ok_and(|processes| !processes.is_empty())
        || entries.any(|path| path.is_dir() && is_used(&path))
}
