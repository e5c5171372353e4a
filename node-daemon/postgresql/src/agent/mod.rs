//! The OCF actions.

mod archive;
mod checks;
mod election;
mod join;
mod logical;
mod primary;
mod promotion;
mod rejoin;
mod replica;
mod shutdown;
mod slots;

use std::ffi::OsString;
use std::process::ExitCode;
use std::time::{Duration, Instant};

use crate::error::{Exit, Result, failed};
use crate::host::cluster::Cluster;
use crate::host::command::SECOND;
use crate::host::data::Data;
use crate::host::queries::{Ping, brief, is_about_a_file};
use crate::host::runtime::Runtime;
use crate::host::server::Server;
use crate::host::settings::Settings;
use crate::host::state::State;
use crate::parameters::{METADATA, Parameters, meta};
use crate::rules::facts::Facts;
use crate::rules::record::{Record, Standbys};

/// The first argument with which the installed agent runs the binary.
pub const SUBCOMMAND: &str = "postgresql-agent";
const USAGE: &str = "usage: postgresql {start|stop|monitor|promote|demote|notify|reload-agent|validate-all|meta-data}";

/// The flag of an instance that counts as started without a server.
const PENDING: &str = "pending";
/// How long a state may last before it is reported. Each switchover passes through several.
const GRACE: Duration = Duration::from_secs(10);
/// The timer from the first notification of a promotion to the last.
const PROMOTION: &str = "promotion";
/// How long a replica skips its monitor's queries and reports after it is notified of a promotion.
const QUICK_PROMOTION: Duration = Duration::from_secs(2);
/// How long a start waits for a rejoin. If that ends in time, the primary admits the replica when it is notified of the
/// start, and not at its next monitor. A longer wait could delay a failover.
const QUICK_REJOIN: Duration = Duration::from_secs(3);
/// How long a server may refuse all connections, as during its own recovery from a backend's crash.
const CRASH_RECOVERY: Duration = Duration::from_secs(20);

/// Runs an action. The parameters are in the environment.
pub fn main(arguments: &[OsString]) -> ExitCode {
    let arguments = Vec::from_iter(arguments.iter().filter_map(|word| word.to_str()));
    let parameters = &Parameters::from_environment();
    let deadline =
        (arguments.first() != Some(&"job")).then(|| Instant::now() + parameters.timeout * 3 / 4);
    let agent = Agent {
        parameters,
        cluster: Cluster::new(parameters, deadline),
        server: Server(parameters),
        data: Data(parameters),
        settings: Settings(parameters),
        state: State(parameters),
        runtime: Runtime(&parameters.run),
    };
    let exit = agent.run(&arguments).unwrap_or_else(|error| {
        let prefix = std::env::var("OCF_EXIT_REASON_PREFIX").unwrap_or("ocf-exit-reason:".into());
        eprintln!("{prefix}{error}");
        error.exit
    });
    ExitCode::from(exit as u8)
}

struct Agent<'p> {
    parameters: &'p Parameters,
    cluster: Cluster<'p>,
    server: Server<'p>,
    data: Data<'p>,
    settings: Settings<'p>,
    state: State<'p>,
    runtime: Runtime<'p>,
}

/// For a step whose failure must not fail the action.
fn attempt<T>(result: Result<T>) {
    if let Err(error) = result {
        eprintln!("{error}");
    }
}

impl Agent<'_> {
    fn run(&self, arguments: &[&str]) -> Result<Exit> {
        match arguments {
            ["monitor", ..] => return self.monitor(),
            ["start", ..] => self.start()?,
            ["stop", ..] => self.stop()?,
            ["promote", ..] => self.promote()?,
            ["demote", ..] => self.demote()?,
            ["notify", ..] => attempt(self.notify()),
            ["validate-all", ..]
                if std::env::var("OCF_CHECK_LEVEL").is_ok_and(|level| level == "10") =>
            {
                self.parameters.validate().and_then(|()| self.validate_host())?;
            }
            ["validate-all" | "reload-agent", ..] => self.parameters.validate()?,
            ["meta-data", ..] => print!("{METADATA}"),
            ["usage" | "help", ..] => println!("{USAGE}"),
            ["job", rejoin::JOB, method, primary] => self.rejoin(method, primary)?,
            ["job", archive::JOB] => self.tend_archive()?,
            ["job", checks::JOB] => self.check_access().and(self.tend_replica_slots())?,
            ["job", promotion::JOB] => _ = self.server.sql("CHECKPOINT")?,
            _ => return Err(Exit::Unimplemented.because(USAGE)),
        }
        Ok(Exit::Ok)
    }

    fn start(&self) -> Result {
        self.parameters.validate()?;
        self.parameters.validate_clone()?;
        attempt(self.cluster.forbid_promotion_by_default());
        self.validate_host()?;
        // Failing once keeps the instance stopped until its next retry.
        if let Some(reason) = self.runtime.get(rejoin::FAILURE) {
            self.runtime.clear(rejoin::FAILURE);
            return Err(failed(reason));
        }
        let past = self.cluster.past()?;
        if let Some(last) = past.promotion().filter(|_| self.data.is_complete()) {
            self.check_system(self.data.control()?.system, last.system)?;
        }
        if !self.runtime.runs(rejoin::JOB) && (!self.data.is_standby() || !self.server.is_guarded())
        {
            self.server.halt()?;
        }
        self.cluster.retract_vote()?;
        self.runtime.set(PENDING, "")?;
        self.converge(None)?;
        self.runtime.wait_for(rejoin::JOB, QUICK_REJOIN.min(self.parameters.timeout / 4));
        Ok(())
    }

    fn is_replica(&self) -> bool {
        self.runtime.has(PENDING) || self.server.runs() && self.data.is_standby()
    }

    /// Whether a replica was just notified of a promotion. Its monitor would delay the next notification, and its
    /// reports would abort the transition, which repeats the votes.
    fn awaits_promotion(&self) -> bool {
        self.runtime.age(PROMOTION).is_some_and(|age| age < QUICK_PROMOTION) && self.is_replica()
    }

    /// Whether commits can do without this stopped server until its monitor starts it. All that depends on a promotion,
    /// such as an address, waits for the notifications.
    fn can_start_later(&self) -> bool {
        let is_spare = |record: &Record| match &record.quorum.standbys {
            Standbys::Named { count, of } => {
                of.iter().filter(|node| **node != self.parameters.node).count() >= *count
            }
            _ => false,
        };
        !self.server.runs()
            && self.cluster.past().is_ok_and(|past| past.record().is_some_and(is_spare))
    }

    fn notify(&self) -> Result {
        let event = format!("{}-{}", meta("notify_type"), meta("notify_operation"));
        let is_failover = !meta("notify_promote_uname").is_empty();
        let is_replica = self.is_replica();
        if matches!(event.as_str(), "pre-demote" | "pre-promote" | "post-promote") {
            self.runtime.lasting(PROMOTION, is_failover && event != "post-promote");
        }
        match event.as_str() {
            "pre-promote" if is_replica => {
                self.cancel_rejoin()?;
                self.vote_for(&meta("notify_promote_uname"))
            }
            "post-promote" if is_replica && !self.can_start_later() => {
                self.converge(None).map(drop)
            }
            "post-start" if is_replica && !is_failover => {
                self.converge(self.server.facts().ok().as_ref()).map(drop)
            }
            "pre-start" if !is_replica && self.is_known_primary() => {
                self.report_hanging_commits();
                Ok(())
            }
            "post-start" | "post-stop"
                if !is_replica && !is_failover && self.is_known_primary() =>
            {
                self.manage_standbys(&self.server.facts()?).map(drop)
            }
            _ => Ok(()),
        }
    }

    fn monitor(&self) -> Result<Exit> {
        attempt(self.server.remember());
        let is_pending = self.runtime.has(PENDING);
        let is_probe = self.parameters.interval.is_zero();
        if is_pending && self.server.runs() && !self.data.is_standby() {
            return Err(Exit::FailedPromoted.because(primary::NOT_PROMOTED));
        }
        if !is_probe && self.awaits_promotion() {
            return Ok(Exit::Ok);
        }
        let (mut facts, mut warnings) = (None, Vec::new());
        if !(is_pending || self.server.is_starting() && self.data.is_standby()) {
            if !self.server.runs() {
                let pgdata = self.parameters.pgdata.display();
                let problem = format!("PostgreSQL has processes, but no postmaster in {pgdata}");
                return Exit::Failed
                    .unless(!self.server.has_processes(), problem)
                    .map(|()| Exit::NotRunning);
            }
            facts = self.query(&mut warnings)?;
        }
        let is_replica =
            facts.as_ref().map_or(is_pending || self.data.is_standby(), |facts| facts.is_replica);
        if !is_replica {
            self.confirm_primary()?;
        } else if facts.as_ref().is_some_and(|facts| !self.server.uses_our_configuration(facts)) {
            return Err(failed("this replica was started outside the cluster"));
        }
        if !is_probe {
            match &facts {
                Some(facts) if !is_replica => warnings.extend(self.monitor_primary(facts)),
                _ if is_replica => warnings.extend(self.monitor_replica(facts.as_ref())?),
                _ => {}
            }
            warnings.extend(self.warnings(facts.as_ref()));
        }
        let (fine, degraded) = if is_replica {
            (Exit::Ok, Exit::Degraded)
        } else {
            (Exit::Promoted, Exit::DegradedPromoted)
        };
        degraded.unless(is_probe || warnings.is_empty(), warnings.join("; ")).map(|()| fine)
    }

    /// `None` for a server that is alive, but refuses the agent.
    fn query(&self, warnings: &mut Vec<String>) -> Result<Option<Facts>> {
        let facts = self.server.facts().map_err(brief);
        let ping = match facts.as_ref().map_err(|error| (self.server.ping(), error)) {
            Ok(_) => Ping::Alive,
            // With a failed disk, the server refuses every client.
            Err((Ping::Alive, error)) if is_about_a_file(error) || !self.data.is_writable() => {
                Ping::Busy
            }
            Err((ping, _)) => ping,
        };
        // A server that crashes again and again is ready in between, so the timer outlasts a short success.
        let is_calm = self.runtime.lasting("ready", ping == Ping::Alive) >= 5 * SECOND;
        if is_calm {
            self.runtime.lasting("busy", false);
        }
        let Err(error) = facts else { return Ok(facts.ok()) };
        let is_hopeless = || {
            self.runtime.lasting("busy", true) >= CRASH_RECOVERY || self.lack_of_space().is_some()
        };
        if ping == Ping::Silent || ping == Ping::Busy && is_hopeless() {
            return Err(failed(
                self.parameters.see_log(&format!("PostgreSQL does not answer: {error}")),
            ));
        }
        warnings.push(format!("PostgreSQL runs, but refuses the agent: {error}"));
        Ok(None)
    }
}
