//! Checks that a service answers over TCP or HTTP, or that a command succeeds, and decides whether a restart could help if it does not.

mod command;
mod exchange;
#[cfg(test)]
mod tests;
#[cfg(feature = "https")]
mod tls;

use std::io::{self, ErrorKind};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, ToSocketAddrs};
use std::sync::mpsc::{Receiver, RecvTimeoutError, channel};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use cib_text::health_check::{Check, FORMS, Target};
use cluster_types::log;
use cluster_types::threads::inherit;

use self::command::CommandRun;
use self::exchange::{Exchange, is_local};
use super::process::os_text;
use crate::executor::threshold::HEALTH_CHECK;
use crate::history::NEVER_PASSED;
use crate::operation::Request;

/// The pause between two checks of a service that is starting.
const PAUSE: Duration = Duration::from_millis(200);
/// Covers the resolver's default timeout for two silent name servers.
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(12);
/// As many as the highest default threshold.
const MAX_UNANSWERED: usize = 24;

#[derive(Debug)]
pub(super) struct HealthCheck {
    check: Check,
    record: Record,
    timeout: Duration,
    /// False if the user has set the timeout.
    accepts_late_answers: bool,
    /// The time that a new run of the service has to come up.
    pub(super) startup: Duration,
    is_start: bool,
    history: Arc<Mutex<History>>,
}

/// What the cluster knew about the check when the operation was scheduled.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Record {
    Passed,
    /// It has never passed, although the service had its time to come up.
    Failing,
    Untried,
}

#[derive(Debug)]
enum Attempt {
    Exchange(Exchange),
    Command(CommandRun),
}

impl Attempt {
    fn wait(&mut self, deadline: Instant) -> io::Result<bool> {
        match self {
            Attempt::Exchange(exchange) => exchange.wait(deadline),
            Attempt::Command(run) => run.wait(deadline),
        }
    }
}

/// What the checks of a resource have found since its last stop.
#[derive(Debug, Default)]
pub(super) struct History {
    /// The check that has passed, with its timeout.
    proven: Option<(Check, Duration)>,
    passed_at: Option<Instant>,
    /// The checks in a row that got no answer in time.
    unanswered: Vec<Attempt>,
    /// A lookup of this target that has outlasted its check.
    lookup: Option<(Target, Receiver<io::Result<Vec<SocketAddr>>>)>,
}

/// What a service manager knows about the current run of the service.
#[derive(Debug, Default)]
pub(super) struct ServiceRun {
    /// Why it has exited.
    pub(super) error: Option<String>,
    pub(super) age: Option<Duration>,
}

#[derive(Debug, PartialEq, Eq)]
pub(super) enum Health {
    Healthy,
    /// A restart would not help.
    Degraded(String),
    Failed(String),
}

enum Answer {
    Timely,
    Late,
    Wrong(String),
    NotAsked(String),
}

impl HealthCheck {
    /// The check that follows a successful operation. A probe has none: it asks only whether the resource is active.
    pub(super) fn after(
        request: &Request,
        history: impl FnOnce() -> Arc<Mutex<History>>,
    ) -> Option<HealthCheck> {
        let is_start = request.action.is("start");
        let text = request
            .parameters
            .get(HEALTH_CHECK)
            .filter(|_| is_start || request.is_recurring_monitor())?;
        let Some(check) = Check::parse(text) else {
            log::warn!("ignoring the health-check of {}: it must be {FORMS}", request.resource);
            return None;
        };
        let time = |name| {
            let millis: u32 = request.parameters.get(name)?.parse().ok()?;
            Some(Duration::from_millis(millis.into()))
        };
        Some(HealthCheck {
            check,
            record: match request.parameters.get("CRM_meta_health_check_record") {
                Some("passed") => Record::Passed,
                Some("failing") => Record::Failing,
                _ => Record::Untried,
            },
            timeout: time("CRM_meta_health_check_timeout")?,
            accepts_late_answers: request.parameters.get("CRM_meta_health_check_late").is_some(),
            startup: time("CRM_meta_health_check_startup").unwrap_or_default(),
            is_start,
            history: history(),
        })
    }

    /// Blocks for at most `limit`. `used` is the part of the time to come up that earlier starts have waited.
    pub(super) fn run(
        &self,
        limit: Duration,
        used: Duration,
        service: impl Fn() -> ServiceRun,
    ) -> Health {
        let started = Instant::now();
        let mut history = self.history.lock().unwrap_or_else(PoisonError::into_inner);
        let identity = Some((self.check.clone(), self.timeout));
        let text = |cause: &str| format!("{}: {cause}", self.check);
        let (cause, run) = loop {
            let health = match self.ask(&mut history, limit.saturating_sub(started.elapsed())) {
                Answer::Timely => Health::Healthy,
                Answer::Late => Health::Degraded(text(&format!(
                    "answers take longer than {:.1} s",
                    self.timeout.as_secs_f32()
                ))),
                Answer::NotAsked(cause) => {
                    return Health::Degraded(text(&format!("could not be made: {cause}")));
                }
                Answer::Wrong(cause) => {
                    let (run, startup) = (service(), self.startup.saturating_sub(used).min(limit));
                    if !self.is_start
                        || self.record == Record::Failing
                        || run.error.is_some()
                        || started.elapsed() + 2 * PAUSE >= startup
                    {
                        break (text(&cause), run);
                    }
                    std::thread::sleep(PAUSE);
                    continue;
                }
            };
            (history.proven, history.passed_at) = (identity, Some(Instant::now()));
            return health;
        };
        let is_coming_up = |age: Duration| {
            age < self.startup && history.passed_at.is_none_or(|at| at.elapsed() > age)
        };
        if let Some(error) = run.error.filter(|_| self.is_start) {
            Health::Failed(error)
        } else if self.record != Record::Passed && history.proven != identity {
            Health::Degraded(format!("{cause} ({NEVER_PASSED}, so the service keeps running)"))
        } else if !self.is_start && run.age.is_some_and(is_coming_up) {
            let seconds = self.startup.as_secs();
            Health::Degraded(format!("{cause} (the unit was restarted, and has {seconds} s)"))
        } else {
            Health::Failed(cause)
        }
    }

    fn ask(&self, history: &mut History, limit: Duration) -> Answer {
        let started = Instant::now();
        let lookup_timeout = LOOKUP_TIMEOUT.min(limit.saturating_sub(self.timeout).max(limit / 2));
        let attempt = match &self.check {
            Check::Command(line) => CommandRun::start(line).map(Attempt::Command),
            Check::Connect(target) => match addresses(target, history, lookup_timeout) {
                Ok(addresses) => Exchange::open(target, addresses).map(Attempt::Exchange),
                Err(error) => return Answer::NotAsked(os_text(&error)),
            },
        };
        let timeout = self.timeout.min(limit.saturating_sub(started.elapsed()));
        let unanswered = attempt.and_then(|mut attempt| {
            Ok((!attempt.wait(Instant::now() + timeout)?).then_some(attempt))
        });
        let mut earlier = std::mem::take(&mut history.unanswered);
        let attempt = match unanswered {
            Ok(Some(attempt)) => attempt,
            Ok(None) => return Answer::Timely,
            Err(error) if is_local(&error) => return Answer::NotAsked(os_text(&error)),
            Err(error) => return Answer::Wrong(os_text(&error)),
        };
        let mut has_answered = false;
        if self.accepts_late_answers {
            earlier.retain_mut(|attempt| {
                let result = attempt.wait(Instant::now());
                has_answered |= matches!(result, Ok(true));
                matches!(result, Ok(false))
            });
            earlier.push(attempt);
            earlier.truncate(MAX_UNANSWERED);
            history.unanswered = earlier;
        }
        match has_answered {
            true => Answer::Late,
            false => Answer::Wrong(format!("no answer within {:.1} s", timeout.as_secs_f32())),
        }
    }
}

/// A lookup cannot be interrupted, so it has a thread. A resource has at most one for its target.
fn addresses(
    target: &Target,
    history: &mut History,
    timeout: Duration,
) -> io::Result<Vec<SocketAddr>> {
    let Target { host, port, .. } = target;
    let at = |address: IpAddr| SocketAddr::new(address, *port);
    if let Ok(address) = host.trim_matches(['[', ']']).parse() {
        return Ok(vec![at(address)]);
    } else if host == "localhost" {
        return Ok(vec![at(Ipv4Addr::LOCALHOST.into()), at(Ipv6Addr::LOCALHOST.into())]);
    }
    let lookup = match history.lookup.take().filter(|(former, _)| former == target) {
        Some((_, lookup)) => lookup,
        None => {
            let (name, (sender, lookup)) = (target.to_string(), channel());
            let thread = std::thread::Builder::new().name("lookup".into());
            thread.stack_size(super::follow_up::STACK).spawn(inherit(move || {
                let _ = sender.send(name.to_socket_addrs().map(Iterator::collect));
            }))?;
            lookup
        }
    };
    lookup.recv_timeout(timeout).unwrap_or_else(|error| {
        if error == RecvTimeoutError::Timeout {
            history.lookup = Some((target.clone(), lookup));
        }
        Err(io::Error::new(ErrorKind::TimedOut, "the lookup of its name takes too long"))
    })
}
