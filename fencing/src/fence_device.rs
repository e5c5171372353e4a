//! Blocking calls that fence a node with one device.

use std::hash::{BuildHasher, RandomState};
use std::io;
use std::path::PathBuf;
use std::time::Duration;

use crate::agent::options::DeviceOptions;
use crate::agent::{Action, is_harmless, normalised};
use crate::clock::Seconds;
use crate::device::DeviceDefinition;
use crate::driver::Standalone;
use crate::executor::{AgentReport, CallId};
use crate::fencer::{FenceOrder, Fencer, Input, Request, Response};
use crate::name::{AgentName, DeviceId, NameError, NodeName};
use crate::outcome::{ExecutionStatus, Outcome};
use crate::process::{AGENT_DIRECTORY, ProcessDriver, SecretStore, fencer_environment};
use crate::secret::Parameters;

/// Not a host name, so that the fencer never takes a target for itself.
const LOCAL: &str = "#local";
const DEVICE: &str = "device";
const MAX_TIMEOUT: Duration = Duration::from_secs(86_400);

/// A fence device, operated from this host through its fence agent.
///
/// Each action blocks, and returns `Ok` only if the agent reported success. It runs in a [`Fencer`], so the `pcmk_*`
/// parameters apply as in a cluster: host maps and lists, delays, retries and timeouts.
///
/// It never resets this host by itself, and refuses `fence_watchdog`. It does not know which node this host is: the
/// agent fences whichever target you name, and actions that must run on the target, such as `on` of `fence_scsi`, are
/// refused. It checks no quorum and notifies no cluster.
///
/// Debug output hides all parameter values, and passwords are removed from the agent's output in errors.
///
/// ```
/// # let nodes = tempfile::tempdir()?;
/// # std::fs::create_dir(nodes.path().join("bert"))?;
/// let mut device = fencing::FenceDevice::new("fence_pidfile")?
///     .agent_directory("agents") // this crate's demonstration agent
///     .parameter("pid_directory", nodes.path().to_string_lossy());
/// device.off("bert")?;
/// assert!(matches!(device.off("carl"), Err(fencing::FenceDeviceError::UnknownTarget(_))));
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
#[derive(Debug)]
pub struct FenceDevice {
    agent: AgentName,
    parameters: Parameters,
    timeout: Seconds,
    directory: PathBuf,
}

/// Why a call of [`FenceDevice`] failed. After any error, the target must be assumed to be running.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum FenceDeviceError {
    /// The name of the agent or the target is invalid.
    #[error(transparent)]
    Name(#[from] NameError),
    /// There is no agent at this path.
    #[error("fence agent {0} is not installed")]
    AgentMissing(PathBuf),
    /// The device's host list, host map or own list of ports does not have this target.
    #[error(
        "the fence device does not know {0}; check pcmk_host_map, pcmk_host_list and pcmk_host_check"
    )]
    UnknownTarget(NodeName),
    /// The agent lacks this action, or can run it only on the target itself.
    #[error("the fence agent does not support '{0}' for another host")]
    Unsupported(Action),
    /// This parameter replaces fencing with an action such as `status` or `help`. The agent was not run.
    #[error("{0} names an action that leaves the target running")]
    Ineffective(&'static str),
    /// The agent did not finish in time, and was killed.
    #[error("the fence agent timed out{}", suffix(.stderr))]
    #[non_exhaustive]
    Timeout {
        /// The agent's standard error.
        stderr: String,
    },
    /// The agent failed or could not be run.
    #[error("the fence agent failed: {}{}", .outcome.summary(), suffix(.stderr))]
    #[non_exhaustive]
    Failed {
        /// The exit status, execution status and reason.
        outcome: Outcome,
        /// The agent's standard error.
        stderr: String,
    },
    /// A system call failed.
    #[error("failed to run the fencer: {0}")]
    System(#[from] io::Error),
}

fn suffix(stderr: &str) -> String {
    if stderr.is_empty() { String::new() } else { format!(": {stderr}") }
}

impl FenceDevice {
    /// Describes a device with an agent such as `fence_ipmilan`. Runs nothing, and fails only for a malformed name.
    pub fn new(agent: &str) -> Result<Self, FenceDeviceError> {
        Ok(Self {
            agent: AgentName::new(agent)?,
            parameters: Parameters::new(),
            timeout: Seconds(60),
            directory: AGENT_DIRECTORY.into(),
        })
    }

    /// Sets a parameter of the agent or a `pcmk_*` option, replacing an earlier value.
    #[must_use]
    pub fn parameter(mut self, name: &str, value: impl AsRef<str>) -> Self {
        self.parameters.set(name, value.as_ref());
        self
    }

    /// Sets the timeout of each action: 60 s by default, rounded up to whole seconds, from 1 s to one day. Reading the
    /// agent's metadata and list of ports, and configured delays, take additional time.
    #[must_use]
    pub fn timeout(mut self, timeout: Duration) -> Self {
        self.timeout = Seconds(timeout.min(MAX_TIMEOUT).as_secs_f64().ceil().max(1.0) as u32);
        self
    }

    /// Takes the agent from this directory instead of `/usr/sbin`.
    #[must_use]
    pub fn agent_directory(mut self, directory: impl Into<PathBuf>) -> Self {
        self.directory = directory.into();
        self
    }

    /// Powers the target off, or cuts its access to storage.
    ///
    /// Parameters that select a standard action that fences nothing are [refused](FenceDeviceError::Ineffective). Any
    /// other `pcmk_off_action`, such as `reboot` or one of the agent's own, is trusted to fence.
    pub fn off(&mut self, target: &str) -> Result<(), FenceDeviceError> {
        self.fence(target, Action::Off)
    }

    /// Power-cycles the target. An agent without `reboot` runs `off` instead.
    pub fn reboot(&mut self, target: &str) -> Result<(), FenceDeviceError> {
        self.fence(target, Action::Reboot)
    }

    /// Powers the target on.
    pub fn on(&mut self, target: &str) -> Result<(), FenceDeviceError> {
        self.fence(target, Action::On)
    }

    /// Checks that the agent can reach the device.
    pub fn monitor(&mut self) -> Result<(), FenceDeviceError> {
        let (device, timeout) = (DeviceId::new(DEVICE)?, self.timeout);
        let request = Request::Execute { device, action: Action::Monitor, target: None, timeout };
        check(call(&mut self.fencer()?, request)?)
    }

    fn fence(&self, target: &str, action: Action) -> Result<(), FenceDeviceError> {
        let target = NodeName::new(target)?;
        if action.is_fencing() {
            // A heuristic reports success without switching anything.
            if self.agent.as_str().starts_with("fence_heuristics_") {
                return Err(FenceDeviceError::Unsupported(action));
            }
            if let Some(name) = self.ineffective_parameter() {
                return Err(FenceDeviceError::Ineffective(name));
            }
        }
        let order = FenceOrder {
            allow_self: false,
            ..FenceOrder::new(target.clone(), action, self.timeout)
        };
        let mut fencer = self.fencer()?;
        let mut report = call(&mut fencer, Request::Fence(order))?;
        match (report.outcome.status, fencer.take_agent_failure()) {
            // A device that cannot be asked for its targets also counts as no device.
            (ExecutionStatus::NoFenceDevice, Some(failure)) => report = failure,
            (ExecutionStatus::NoFenceDevice, None) => {
                let devices = &fencer.fencer().executor().registry;
                let is_unsupported = devices.iter().any(|device| {
                    device.runs_on_target(action)
                        || action == Action::On && !device.supports(action)
                });
                return Err(if is_unsupported {
                    FenceDeviceError::Unsupported(action)
                } else {
                    FenceDeviceError::UnknownTarget(target)
                });
            }
            (_, Some(failure)) => report.error_output = failure.error_output,
            (_, None) => {}
        }
        check(report)
    }

    /// A parameter with which the agent would exit with 0 and leave the target running.
    fn ineffective_parameter(&self) -> Option<&'static str> {
        // `option` is the former name of `action`. Agents obey the last line that names an action.
        const ACTIONS: [&str; 2] = ["action", "option"];
        const FLAGS: [&str; 2] = ["help", "version"];
        let find = |names: [&'static str; 2], name: &str| {
            names.into_iter().find(|known| *known == normalised(name))
        };
        self.parameters.iter().find_map(|(name, value)| {
            let value = value.expose();
            match name {
                // An agent without `reboot` runs `off`.
                "pcmk_off_action" => is_harmless(value).then_some("pcmk_off_action"),
                "pcmk_reboot_action" => is_harmless(value).then_some("pcmk_reboot_action"),
                "pcmk_host_argument" => {
                    find(ACTIONS, value).or(find(FLAGS, value)).and(Some("pcmk_host_argument"))
                }
                _ if DeviceOptions::is_hidden(name) => None,
                _ => find(ACTIONS, name).filter(|_| is_harmless(value)).or_else(|| {
                    let is_set = matches!(&*normalised(value), "1" | "yes" | "on" | "true");
                    find(FLAGS, name).filter(|_| is_set)
                }),
            }
        })
    }

    /// Each action has its own fencer, so that no agent or retry outlives the call.
    fn fencer(&self) -> Result<Standalone, FenceDeviceError> {
        let path = self.directory.join(self.agent.as_str());
        if !self.agent.is_plugin() && !self.agent.is_watchdog() && !path.try_exists()? {
            return Err(FenceDeviceError::AgentMissing(path));
        }
        // The secrets of a cluster on this host belong to other devices.
        let secrets = SecretStore::new("/dev/null");
        let processes = ProcessDriver::new(&self.directory, secrets, Standalone::FIRST_TOKEN)
            .with_environment(fencer_environment());
        // `pcmk_delay_max` must give different delays on two hosts that fence each other.
        let seed = RandomState::new().hash_one(());
        let mut fencer =
            Standalone::new(Fencer::new(NodeName::new(LOCAL)?, "fencer", seed), processes)?;
        let definition = DeviceDefinition {
            id: DeviceId::new(DEVICE)?,
            agent: self.agent.clone(),
            parameters: self.parameters.clone(),
            provides_unfencing: false,
        };
        check(call(&mut fencer, Request::RegisterDevice(definition))?)?;
        Ok(fencer)
    }
}

fn call(fencer: &mut Standalone, request: Request) -> io::Result<AgentReport> {
    let (call, client) = (CallId { client: 1, call: 1 }, "FenceDevice".to_owned());
    fencer.handle(Input::Request { call, client, privileged: true, request });
    loop {
        for (_, response) in fencer.take_replies() {
            match response {
                Response::Ended(outcome) => return Ok(outcome.into()),
                Response::Agent(report) => return Ok(report),
                _ => {}
            }
        }
        fencer.turn(MAX_TIMEOUT)?;
    }
}

fn check(report: AgentReport) -> Result<(), FenceDeviceError> {
    let (outcome, stderr) = (report.outcome, report.error_output.trim().to_owned());
    match outcome.status {
        _ if outcome.is_ok() => Ok(()),
        ExecutionStatus::Timeout => Err(FenceDeviceError::Timeout { stderr }),
        _ => Err(FenceDeviceError::Failed { outcome, stderr }),
    }
}
