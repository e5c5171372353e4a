//! The thread that starts an embedded node, supervises it, and waits until nothing of it is left.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{Sender, channel};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};
use std::{fs, thread};

use cluster_admin::calls::Embedded;
use cluster_admin::preflight::{Environment, check_start_with};
use cluster_client::Cluster;
use cluster_configuration::NodeSettings;
use cluster_types::log;
use cluster_types::threads::{ThreadGroup, inherit};
use lrm::operation::ResourceId;

use crate::events::Log;
use crate::policy::Wanted;
use crate::settings::Settings;
use crate::statuses::Latest;
use crate::supervisor::News;
use crate::supervisor::instance::Instance;
use crate::supervisor::threads::{self, Threads};
use crate::tasks::Tasks;
use crate::wiring::{Agents, Program};
use crate::{Error, Event, Node, policy};

/// How long the threads of a node that has ended may take to exit.
const EXIT_TIMEOUT: Duration = Duration::from_secs(30);
/// How long a node that has ended waits for the program's logger.
const LOG_TIMEOUT: Duration = Duration::from_secs(1);
const POLL: Duration = Duration::from_millis(5);
/// For a thread that has missed [`EXIT_TIMEOUT`].
const SLOW_POLL: Duration = Duration::from_secs(1);

/// What a node's handle and its threads share.
pub(crate) struct Shared {
    pub settings: NodeSettings,
    pub news: Sender<News>,
    pub threads: ThreadGroup,
    pub log: Arc<Log>,
    pub status: Arc<Latest>,
    pub tasks: Arc<Tasks>,
    is_ending: AtomicBool,
    /// Set before [`Event::Stopped`].
    pub end: OnceLock<End>,
}

pub(crate) struct End {
    pub result: Result<(), Error>,
    /// Whether all threads but the supervisor's have exited.
    pub is_complete: bool,
}

impl Shared {
    pub fn client(&self) -> Cluster {
        Cluster::at(self.settings.ipc.clone()).with_name(env!("CARGO_PKG_NAME"))
    }

    /// Whether the subsystems are gone or about to go.
    pub fn is_ending(&self) -> bool {
        self.is_ending.load(Ordering::Acquire)
    }
}

pub(crate) fn start(
    settings: Settings,
    agents: Agents,
    policy: Option<Wanted>,
) -> Result<Node, Error> {
    let (started, has_started) = channel();
    let supervise = move || {
        let instance = threads::claim(&settings.state).map_err(Error::failed)?;
        let (queue, logging) = log::Queue::start().map_err(Error::failed)?;
        let group = ThreadGroup::with_log(queue.clone());
        group.enter();
        let finish_log = move || queue.finish(logging, LOG_TIMEOUT);
        let program = Program::new(&settings.name, agents);
        match launch(&settings, &program, policy, &group) {
            Ok((threads, shared)) => {
                let _ = started.send(shared.clone());
                supervise(threads, &shared, instance, &program.unstopped, finish_log);
            }
            Err(error) => {
                await_exit(&group);
                finish_log();
                return Err(error);
            }
        }
        Ok(())
    };
    let thread = thread::Builder::new().name("supervisor".to_owned()).spawn(supervise);
    let thread = thread.map_err(Error::failed)?;
    match has_started.recv() {
        Ok(shared) => Ok(Node::new(shared, thread)),
        Err(_) => Err(match thread.join() {
            Ok(Err(error)) => error,
            _ => Error::failed("its supervisor panicked"),
        }),
    }
}

fn launch(
    settings: &Settings,
    program: &Program,
    policy: Option<Wanted>,
    group: &ThreadGroup,
) -> Result<(Threads, Arc<Shared>), Error> {
    let node = settings.load()?;
    let devices = Vec::from_iter(program.agents.fence_devices.keys().map(String::as_str));
    let findings = check_start_with(&node, &Environment::of_process(), &devices);
    findings.warnings().iter().for_each(|warning| log::warn!("{warning}"));
    if !findings.errors().is_empty() {
        return Err(Error::Settings(findings.errors().join("; ")));
    }
    let calls = Embedded {
        place: node.ipc.clone(),
        has_settings_from_code: settings.files.is_none(),
        agents: program.agents.names().collect(),
    };
    let calls = Arc::new(move |here: &_, request: &_| calls.serve(here, request));
    let threads =
        Threads::start_with(&node, None, Some((program, calls))).map_err(Error::failed)?;
    let (log, status, is_ending, end) = Default::default();
    let (news, group, tasks) = (threads.news(), group.clone(), program.tasks.clone());
    let shared = Arc::new(Shared {
        settings: node,
        news,
        threads: group,
        log,
        status,
        tasks,
        is_ending,
        end,
    });
    // With the files of `init`, the cluster has its defaults.
    if policy.is_some() || settings.files.is_none() {
        let shared = shared.clone();
        let configure = inherit(move || policy::establish(&shared, policy.as_ref()));
        thread::Builder::new().name("policy".to_owned()).spawn(configure).map_err(Error::failed)?;
    }
    Ok((threads, shared))
}

fn supervise(
    threads: Threads,
    shared: &Shared,
    instance: Instance,
    unstopped: &OnceLock<Vec<ResourceId>>,
    finish_log: impl FnOnce(),
) {
    let mut result =
        threads.run().map_err(|failure| failure.cause.map_or(Error::Killed, Error::Failed));
    shared.is_ending.store(true, Ordering::Release);
    if let Err(error @ Error::Failed(_)) = &result {
        shared.log.add(Event::Failed(error.clone()));
    }
    let is_complete = await_exit(&shared.threads);
    let leftover = || {
        let ids = Vec::from_iter(unstopped.get().into_iter().flatten().map(ResourceId::as_str));
        (!ids.is_empty())
            .then(|| format!("these resources have failed to stop: {}", ids.join(", ")))
    };
    let problem = if is_complete { leftover() } else { Some(running(&shared.threads)) };
    // A resource may still be active, and a new node in this process would not find it. The lock keeps one from starting.
    let held = problem.is_some().then_some(instance);
    if let Some(problem) = problem {
        let error = Error::Failed(format!("{problem}; exit the program"));
        log::error!("supervisor: {error}");
        shared.log.add(Event::Failed(error.clone()));
        result = Err(error);
    }
    finish_log();
    shared.status.close();
    shared.end.get_or_init(|| End { result, is_complete });
    shared.log.add(Event::Stopped);
    while !is_complete && !shared.threads.is_empty() {
        thread::sleep(SLOW_POLL);
    }
    if leftover().is_some() {
        std::mem::forget(held);
    }
}

fn running(threads: &ThreadGroup) -> String {
    let names = threads.tasks().into_iter().flat_map(|task| fs::read_to_string(task.join("comm")));
    let names = Vec::from_iter(names.map(|name| name.trim_end().to_owned()));
    format!("these threads have not exited: {}", names.join(", "))
}

/// Returns whether all threads have exited in time.
fn await_exit(threads: &ThreadGroup) -> bool {
    let deadline = Instant::now() + EXIT_TIMEOUT;
    while !threads.is_empty() {
        if Instant::now() > deadline {
            return false;
        }
        thread::sleep(POLL);
    }
    true
}
