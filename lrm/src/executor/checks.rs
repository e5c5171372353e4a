//! Runs checks: processes that inspect a resource between its operations, and give way to them. A check needs no
//! registration and causes no event.

use std::time::Duration;

use super::output::{Now, Output, RunEnd, RunId, Scope, Signal};
use super::timers::Owner;
use super::{Executor, Runner};
use crate::invocation::CommandLine;
use crate::operation::{Request, ResourceId};
use crate::outcome::ProcessEnd;

const MAX_CHECKS: usize = 16;
/// How long a recurring operation waits before it cancels a check. Otherwise a short interval would allow none.
const MONITOR_DELAY: Duration = Duration::from_secs(2);
/// From SIGTERM to SIGKILL, after which no operation waits for the process.
const GRACE: Duration = Duration::from_secs(1);

#[derive(Debug)]
pub(super) struct Check {
    resource: Option<ResourceId>,
    /// Until the driver takes it.
    command: Option<CommandLine>,
    is_cancelled: bool,
}

impl Check {
    /// Any resource may release a file system that the check is reading.
    fn conflicts_with(&self, request: &Request) -> bool {
        self.resource.as_ref() == Some(&request.resource)
            || ["stop", "demote", "migrate_to"].iter().any(|action| request.action.is(action))
    }
}

impl Executor {
    /// Starts a check that excludes the operations of `resource`; `None` if the executor is busy. The caller enforces
    /// the timeout, with [`Executor::cancel_check`].
    pub fn start_check(
        &mut self,
        resource: Option<ResourceId>,
        command: CommandLine,
    ) -> Option<RunId> {
        let check = Check { resource, command: Some(command), is_cancelled: false };
        let is_busy = (self.registrations.iter())
            .flat_map(|(_, it)| it.active.iter().chain(&it.pending).chain(&it.due))
            .any(|op| check.conflicts_with(&self.operations[*op].request));
        if is_busy || self.checks.len() >= MAX_CHECKS {
            return None;
        }
        let run = self.next_run(Runner::Check);
        self.checks.insert(run, check);
        Some(run)
    }

    /// Terminates a check, unless it has finished.
    pub fn cancel_check(&mut self, now: Now, run: RunId) {
        if let Some(check) = self.checks.get_mut(&run).filter(|check| !check.is_cancelled) {
            check.is_cancelled = true;
            self.outputs.push_back(Output::Signal {
                run,
                signal: Signal::Terminate,
                scope: Scope::Group,
            });
            self.timers.set(Owner::Check(run), Some(now.monotonic + GRACE));
        }
    }

    /// The next finished check, with its standard output or the reason why it has no result.
    pub fn poll_check(&mut self) -> Option<(RunId, Result<String, String>)> {
        self.check_results.pop_front()
    }

    #[cfg_attr(not(feature = "driver"), allow(dead_code))]
    pub(crate) fn poll_check_command(&mut self) -> Option<(RunId, CommandLine)> {
        self.checks.iter_mut().find_map(|(run, check)| Some((*run, check.command.take()?)))
    }

    /// Schedules the cancellation of the checks that hold up an operation, and returns whether there are any.
    pub(super) fn preempt_checks(&mut self, now: Now, op: usize) -> bool {
        let (request, mut waits) = (&self.operations[op].request, false);
        for (run, check) in self.checks.iter().filter(|(_, check)| check.conflicts_with(request)) {
            // A start or stop may be queued behind a monitor.
            let can_wait = self.registrations[self.operations[op].registration].pending.is_empty();
            let at = now.monotonic + if can_wait { MONITOR_DELAY } else { Duration::ZERO };
            if !check.is_cancelled && self.timers.get(Owner::Check(*run)).is_none_or(|set| at < set)
            {
                self.timers.set(Owner::Check(*run), Some(at));
            }
            waits = true;
        }
        waits
    }

    pub(super) fn check_due(&mut self, now: Now, run: RunId) {
        if self.checks.get(&run).is_some_and(|check| check.is_cancelled) {
            self.outputs.push_back(Output::Signal {
                run,
                signal: Signal::Kill,
                scope: Scope::Group,
            });
            self.runs.remove(&run);
            self.check_ended(now, run, None);
        } else {
            self.cancel_check(now, run);
        }
    }

    pub(super) fn check_ended(&mut self, now: Now, run: RunId, end: Option<RunEnd>) {
        self.timers.set(Owner::Check(run), None);
        let is_cancelled = self.checks.remove(&run).is_none_or(|check| check.is_cancelled);
        let result = match end.filter(|_| !is_cancelled) {
            None => Err("an action of the cluster interrupted the check".to_owned()),
            Some(RunEnd::Process { end: ProcessEnd::Exited(0), stdout, .. }) => {
                Ok(String::from_utf8_lossy(&stdout).into_owned())
            }
            Some(RunEnd::NotStarted(error)) => Err(error.text),
            Some(_) => Err("the process of the check failed".to_owned()),
        };
        self.check_results.push_back((run, result));
        for registration in Vec::from_iter(self.by_id.values().copied()) {
            self.examine(now, registration);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use crate::executor::{Config, Input};
    use crate::operation::{Action, ClientId, Interval, Resource};
    use crate::outcome::Outcome;

    fn at(seconds: u64) -> Now {
        Now { monotonic: Duration::from_secs(seconds), epoch: 0 }
    }

    fn check(executor: &mut Executor) -> Option<RunId> {
        let (path, arguments, environment, input) = Default::default();
        executor.start_check(
            ResourceId::new("a").ok(),
            CommandLine { path, arguments, environment, input },
        )
    }

    fn execute(executor: &mut Executor, id: &str, action: &str, interval: Interval) {
        let (id, agent) = (ResourceId::new(id).unwrap(), Arc::new("ocf:p:T".parse().unwrap()));
        executor.register(at(0), Resource { id: id.clone(), agent, drop_recurring: false });
        let request = Request::once(id, Action::new(action).unwrap(), Duration::from_secs(60));
        executor.execute(at(0), ClientId(1), request.every(interval)).unwrap();
    }

    /// The outputs of each second, while no process exits.
    fn timeline(executor: &mut Executor) -> String {
        let mut seen = Vec::new();
        for second in 0..9 {
            executor.handle_timeout(at(second));
            while let Some(output) = executor.poll_output() {
                match output {
                    Output::Start(_) => seen.push(format!("{second} Start")),
                    Output::Signal { signal, .. } => seen.push(format!("{second} {signal:?}")),
                    _ => {}
                }
            }
        }
        seen.join(", ")
    }

    #[test]
    fn a_check_excludes_its_resources_actions_and_all_stops() {
        for (id, action, conflicts) in [
            ("a", "start", true),
            ("b", "stop", true),
            ("b", "demote", true),
            ("b", "start", false),
        ] {
            let executor = &mut Executor::new(Config::default());
            check(executor).unwrap();
            execute(executor, id, action, Interval::ONCE);
            let expected = if conflicts { "0 Terminate, 1 Kill, 1 Start" } else { "0 Start" };
            assert_eq!(timeline(executor), expected);
            assert_eq!(matches!(executor.poll_check(), Some((_, Err(_)))), conflicts);
            assert_eq!(check(executor).is_none(), conflicts);
        }
    }

    #[test]
    fn a_recurring_monitor_waits_briefly() {
        let executor = &mut Executor::new(Config::default());
        execute(executor, "a", "monitor", Interval::from_millis(1000));
        executor.handle(at(0), Input::Ended { run: RunId(1), end: RunEnd::Answered(Outcome::OK) });
        check(executor).unwrap();
        assert_eq!(timeline(executor), "0 Start, 3 Terminate, 4 Kill, 4 Start");
    }
}
