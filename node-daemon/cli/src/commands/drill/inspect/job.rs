//! Passes each inspection that runs an agent to the executor, which starts this binary for it.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};
use std::{fs, io, thread};

use agent_process::Command;
use cluster_admin::calls::Here;
use cluster_admin::calls::agents::Terms;
use cluster_ipc::client::Client;
use cluster_ipc::{Endpoint, Place, check};
use cluster_policy::drill::question::{DeviceQuestion, ResourceQuestion};
use rustix::process::{Pid, Signal, kill_process_group};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use signal_hook::iterator::Signals;

use super::known::WithKnown;
use super::sandbox::Sandboxed;
use super::{agent, device, program, read_text};

/// How long a job waits for the cluster's own actions.
pub(super) const QUEUE_TIMEOUT: Duration = Duration::from_secs(10);
const PAUSE: Duration = Duration::from_millis(50);

static IS_CANCELLED: AtomicBool = AtomicBool::new(false);

/// Messaging and the executor may be of different releases, so it may only gain fields that have defaults.
#[derive(Serialize, Deserialize)]
pub(super) enum Job {
    Resource(Here, Terms, WithKnown<ResourceQuestion>),
    Device(Here, Terms, DeviceQuestion),
    Sandbox(Sandboxed),
    Switch(Here, super::Switch),
}

#[derive(Debug, thiserror::Error)]
pub(super) enum Error {
    #[error("the executor does not answer: {0}")]
    NoAnswer(#[from] cluster_client::ClientError),
    #[error(transparent)]
    Encode(#[from] serde_json::Error),
    #[error("{0}")]
    Failed(String),
    #[error("the executor runs another release")]
    OtherRelease,
    #[error("the node is busy with an action of the cluster")]
    Busy,
}

/// Runs a job between the actions of `resource`, unless that is empty.
pub(super) fn in_executor<A: DeserializeOwned>(
    resource: &str,
    job: &Job,
    timeout: Duration,
) -> Result<A, Error> {
    let request = check::request(resource, &serde_json::to_string(job)?);
    let mut executor = Client::connect(&Place::from_environment(), Endpoint::Executor)?;
    let began = Instant::now();
    while began.elapsed() < QUEUE_TIMEOUT {
        let response = executor.ask(&request, timeout)?;
        if let Some(reason) = response.strip_prefix(check::FAILED) {
            return Err(Error::Failed(reason.to_owned()));
        } else if response != check::BUSY {
            return serde_json::from_str(&response).map_err(|_| Error::OtherRelease);
        }
        thread::sleep(PAUSE);
    }
    Err(Error::Busy)
}

pub(super) fn in_child<A: DeserializeOwned>(job: &Job, timeout: Duration) -> io::Result<A> {
    let (arguments, input) = (&[check::SUBCOMMAND.to_owned()], &serde_json::to_vec(job)?);
    let ran = program::run(
        &Command { arguments, input, ..Command::new("/proc/self/exe".as_ref()) },
        timeout,
    )?;
    serde_json::from_str(&ran.stdout).map_err(|_| io::Error::other("its process gave no result"))
}

/// Runs a job and returns its answer. It needs a process of its own, which exits if the job is cancelled.
pub fn serve(job: impl io::Read) -> io::Result<Vec<u8>> {
    let answer = match serde_json::from_reader(job)? {
        Job::Sandbox(program) => serde_json::to_vec(&program.serve()),
        Job::Resource(here, terms, WithKnown { content: question, mut known }) => {
            kill_children_on_sigterm()?;
            let answer = agent::inspect(&here, &terms, &question, &mut known);
            serde_json::to_vec(&WithKnown::new(answer, known))
        }
        Job::Device(here, terms, question) => {
            kill_children_on_sigterm()?;
            serde_json::to_vec(&device::inspect(&here, &terms, &question))
        }
        Job::Switch(here, switch) => {
            kill_children_on_sigterm()?;
            serde_json::to_vec(&device::switch(&here, &switch))
        }
    };
    exit_if_cancelled();
    Ok(answer?)
}

/// The job then exits only after its agent, so that the action which waits for it does not overlap with the agent.
fn kill_children_on_sigterm() -> io::Result<()> {
    let mut signals = Signals::new([libc::SIGTERM])?;
    let kill = move || {
        signals.forever().next();
        IS_CANCELLED.store(true, Ordering::SeqCst);
        loop {
            for task in fs::read_dir("/proc/self/task").into_iter().flatten().flatten() {
                let children = read_text(task.path().join("children"));
                for child in children.split(' ').filter_map(|it| Pid::from_raw(it.parse().ok()?)) {
                    // It may have exited.
                    let _ = kill_process_group(child, Signal::KILL);
                }
            }
            thread::sleep(PAUSE);
        }
    };
    thread::Builder::new().spawn(kill).map(drop)
}

pub(super) fn exit_if_cancelled() {
    if IS_CANCELLED.load(Ordering::SeqCst) {
        std::process::exit(1);
    }
}
