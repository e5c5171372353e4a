//! The calls of a roll.

use std::path::Path;
use std::time::{Duration, Instant};
use std::{io, thread};

use cluster_admin::calls;
use cluster_admin::calls::{Call, CallError, Here};
use cluster_policy::health::{Code, Finding, Severity, assess};
use serde::{Deserialize, Serialize};

use super::files::{COMMAND, DRIVER, Files, RESULT, WAITING};
use super::record::{Driver, Record};
use super::view::{Concern, Job, Kind, Report};
use super::{host, job};

pub const TIMEOUT: Duration = Duration::from_secs(40);
/// For a detached process to begin its work.
const STARTUP: Duration = Duration::from_secs(30);

pub fn ask<C: Call>(state: &Path, node: &str, call: &C) -> Result<C::Answer, CallError> {
    calls::ask(state, node, call, TIMEOUT)
}

/// The work of a detached process, which may be of a later release than the node that starts it.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub enum Task {
    Drive { roll: u64, driver: Driver },
    Run { roll: u64, node: String, attempt: u32 },
    AwaitReset { roll: u64, attempt: u32, method: cluster_policy::drill::Method },
}

/// Starts the task, and returns when it has begun. Starting it twice is harmless.
impl Call for Task {
    const NAME: &'static str = "roll-start";
    type Answer = ();
    type Error = io::Error;

    fn answer(self, here: &Here) -> io::Result<()> {
        let has_begun = || -> io::Result<bool> {
            match &self {
                Task::Drive { roll, driver } => {
                    Ok(Files::of(&here.state, *roll).path(&driver_file(driver)).exists())
                }
                Task::Run { roll, attempt, .. } | Task::AwaitReset { roll, attempt, .. } => {
                    Ok(job::inspect(&Files::of(&here.state, *roll), *attempt)?.0 != Job::NotStarted)
                }
            }
        };
        if let Task::Run { roll, .. } = self
            && !Files::of(&here.state, roll).path(COMMAND).exists()
        {
            return Err(io::Error::other("the node does not have the command; abort this roll"));
        }

        let (state, task) = (std::path::absolute(&here.state)?, serde_json::to_string(&self)?);
        host::detach(&["roll", "--state", &state.to_string_lossy(), "--serve", &task])?;
        let deadline = Instant::now() + STARTUP;
        while !has_begun()? {
            if Instant::now() >= deadline {
                return Err(io::Error::other("its process did not start; see the node's journal"));
            }
            thread::sleep(Duration::from_millis(20));
        }
        Ok(())
    }
}

pub fn driver_file(driver: &Driver) -> String {
    format!("{DRIVER}-{}", driver.since)
}

/// Stores the command, and deletes the files of earlier rolls.
#[derive(Serialize, Deserialize)]
pub struct Prepare {
    pub roll: u64,
    pub command: Vec<String>,
}

impl Call for Prepare {
    const NAME: &'static str = "roll-prepare";
    type Answer = ();
    type Error = io::Error;

    fn answer(self, here: &Here) -> io::Result<()> {
        let files = Files::only(&here.state, self.roll);
        files.and_then(|files| files.write(COMMAND, &self.command))
    }
}

/// Stores the last revision of a record, and deletes the command.
#[derive(Serialize, Deserialize)]
pub struct Conclude(pub Record);

impl Call for Conclude {
    const NAME: &'static str = "roll-conclude";
    type Answer = ();
    type Error = io::Error;

    fn answer(self, here: &Here) -> io::Result<()> {
        let files = Files::only(&here.state, self.0.id)?;
        files.remove(COMMAND)?;
        files.write(RESULT, &self.0)
    }
}

#[derive(Serialize, Deserialize)]
pub struct Inspect {
    pub roll: u64,
    pub attempt: u32,
    /// Whether to assess the cluster's health too, which takes a run of the scheduler.
    pub health: bool,
}

impl Call for Inspect {
    const NAME: &'static str = "roll-inspect";
    type Answer = Report;
    type Error = io::Error;

    fn answer(self, here: &Here) -> io::Result<Report> {
        // The job comes first: a reboot that it has requested is pending by the time that it has ended.
        let (job, rebooted) = job::inspect(&Files::of(&here.state, self.roll), self.attempt)?;
        let mut rolls = Files::all(&here.state)?.into_iter();
        let is_busy = rolls.any(|files| files.is_locked(job::LOCK).unwrap_or(false));
        let unsettled =
            is_busy.then_some("the command of a roll still runs").or_else(host::unsettled);
        let facts = self
            .health
            .then(|| crate::commands::status::live_facts(&here.state, &here.configuration));
        let findings = facts.map(|facts| assess(&facts).findings).unwrap_or_default();
        let concerns = findings.iter().filter_map(concern).collect();
        Ok(Report { job, rebooted, unsettled: unsettled.map(str::to_owned), concerns })
    }
}

pub fn is_code(text: &str) -> bool {
    text.parse::<policy_engine::lint::Code>().is_ok()
}

fn concern(finding: &Finding) -> Option<Concern> {
    let is_severe = finding.severity >= Severity::Unknown;
    let kind = match finding.code {
        Code::ResourceStopped | Code::ResourceNotPromoted if is_severe => Kind::Outage,
        Code::AgentOutage | Code::AgentWaiting => Kind::Outage,
        Code::OperationFailed => Kind::Failure,
        Code::NodePending | Code::LinkDown | Code::QuorumDevice | Code::ResourceFailed => {
            Kind::Fault
        }
        Code::Maintenance if finding.subject == "cluster" => Kind::Fault,
        // A failed stop needs fencing. A roll neither causes nor cures other mistakes in the configuration.
        Code::NoFencing | Code::UnfenceableNode | Code::WrongFenceTarget => Kind::Fault,
        code if !code.in_catalogue().is_run_time() => return None,
        _ if is_severe => Kind::Fault,
        _ => return None,
    };
    let code = finding.code.in_catalogue().to_string();
    let text = format!("{}. {}", finding.title, finding.reason);
    Some(Concern { code, subject: finding.subject.clone(), text, kind })
}

/// Asks what a driver waits for. The answer is `None` if it does not run.
#[derive(Serialize, Deserialize)]
pub struct Progress {
    pub roll: u64,
    pub driver: Driver,
}

impl Call for Progress {
    const NAME: &'static str = "roll-progress";
    type Answer = Option<String>;
    type Error = io::Error;

    fn answer(self, here: &Here) -> io::Result<Option<String>> {
        let files = Files::of(&here.state, self.roll);
        let waiting = std::fs::read_to_string(files.path(WAITING)).unwrap_or_default();
        Ok(files.is_locked(&driver_file(&self.driver))?.then_some(waiting))
    }
}

/// Reads the command's output. The answer is a part of it, and the offset of the next.
#[derive(Serialize, Deserialize)]
pub struct Output {
    pub roll: u64,
    pub attempt: u32,
    pub offset: u64,
}

impl Call for Output {
    const NAME: &'static str = "roll-output";
    type Answer = (Vec<u8>, u64);
    type Error = io::Error;

    fn answer(self, here: &Here) -> io::Result<Self::Answer> {
        let files = Files::of(&here.state, self.roll);
        files.chunk(&job::output_file(self.attempt), self.offset)
    }
}
