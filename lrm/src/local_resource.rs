//! Blocking calls that run one resource on this host.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use std::{fmt, io};

use cib_text::secret::mask;

use crate::agent::{AgentSpec, AgentSpecError};
use crate::driver::{Driver, DriverConfig};
use crate::executor::EventKind;
use crate::operation::{Action, ClientId, Parameters, Request, RequestError, Resource, ResourceId};
use crate::outcome::{ExecStatus, OcfExit, Outcome};

/// Bytes of an agent's output that an error keeps.
const MAX_OUTPUT: usize = 16 * 1024;

/// A resource on this host: an OCF agent, a systemd unit or an init script.
///
/// Each action blocks until it has completed or timed out; for a unit, until systemd reports the new state. Nothing
/// runs between calls, and dropping the value leaves the resource as it is. For recurring monitors, use a [`Driver`].
///
/// Units need the feature `dbus`. As in a cluster, starting one writes a runtime override that disables systemd's own
/// restarts, and stopping it removes the override.
#[doc(alias = "Service")]
pub struct LocalResource {
    resource: Resource,
    parameters: Parameters,
    timeout: Duration,
    ocf_directories: Vec<PathBuf>,
    config: DriverConfig,
}

/// The state that [`LocalResource::monitor`] found. A degraded resource counts as running or promoted.
#[derive(Debug, Clone, Copy, PartialEq, Eq, serde::Serialize)]
#[serde(rename_all = "snake_case")]
pub enum ResourceState {
    /// Active, and not promoted.
    Running,
    /// Active in the promoted role.
    Promoted,
    /// Not active. This includes a unit in systemd's state `failed`.
    Stopped,
}

/// Why a call of [`LocalResource`] failed.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum ResourceError {
    /// The agent's name is invalid.
    #[error(transparent)]
    Agent(#[from] AgentSpecError),
    /// The resource id or a parameter is invalid.
    #[error(transparent)]
    Request(#[from] RequestError),
    /// This parameter was given to a unit or an init script, which would never see it.
    #[error("cannot set parameter `{0}`: agents of this standard take no parameters")]
    UnusedParameter(String),
    /// The action failed or timed out, or the agent is not installed. The resource may be active.
    #[error("{action} of {resource} failed: {}", describe(.outcome, .output))]
    #[non_exhaustive]
    Failed {
        /// The id of the resource.
        resource: ResourceId,
        /// The action that failed.
        action: Action,
        /// The execution status, and the agent's exit code and exit reason.
        outcome: Outcome,
        /// The first 16 KiB of the agent's standard error, or of its standard output if that is empty, without the exit
        /// reason. Stored secrets, and parameters whose names suggest a secret, are masked.
        output: String,
    },
    /// A system call failed, or the [`DriverConfig`] is invalid.
    #[error("failed to run the executor: {0}")]
    System(#[from] io::Error),
}

fn describe(outcome: &Outcome, output: &str) -> String {
    let cause = match outcome.status {
        ExecStatus::Done => outcome.exit.text(),
        status => status.text(),
    };
    let reason = outcome.reason.as_ref().map(|reason| format!(" ({reason})")).unwrap_or_default();
    let separator = if output.is_empty() { "" } else { ": " };
    format!("{cause}{reason}{separator}{output}")
}

impl LocalResource {
    /// Describes a resource with an agent such as `ocf:heartbeat:nginx`, `systemd:nginx` or `lsb:nginx`. Runs nothing.
    ///
    /// # Errors
    /// Fails if the id or the agent's name is malformed.
    pub fn new(id: &str, agent: &str) -> Result<Self, ResourceError> {
        let agent: Arc<AgentSpec> = Arc::new(agent.parse()?);
        Ok(Self {
            resource: Resource { id: ResourceId::new(id)?, agent, drop_recurring: true },
            parameters: Parameters::new(),
            timeout: Duration::from_secs(20),
            ocf_directories: Vec::new(),
            config: DriverConfig {
                // Agents parse the output of other programs.
                environment: vec![("LC_ALL".into(), Some("C".into()))],
                agent_directory: Some("/run/resource-agents".into()),
                ..DriverConfig::default()
            },
        })
    }

    /// Sets a parameter of the agent, replacing an earlier value.
    ///
    /// # Errors
    /// Fails if the agent's standard has no parameters, or an environment variable cannot carry this one.
    pub fn parameter(mut self, name: &str, value: impl AsRef<str>) -> Result<Self, ResourceError> {
        if !self.resource.agent.standard().takes_parameters() {
            return Err(ResourceError::UnusedParameter(name.to_owned()));
        }
        let pairs = [(name, value.as_ref())].into_iter().chain(self.parameters.iter());
        self.parameters = Parameters::from_pairs(pairs)?;
        Ok(self)
    }

    /// Sets the timeout of each action: 20 s by default, at least 1 ms and at most 49 days. An agent that exceeds it is
    /// killed; a systemd job continues.
    #[must_use]
    pub fn timeout(mut self, timeout: Duration) -> Self {
        self.timeout =
            timeout.clamp(Duration::from_millis(1), Duration::from_millis(u32::MAX.into()));
        self
    }

    /// Searches `directory/PROVIDER/TYPE` for an OCF agent, before `/usr/lib/ocf/resource.d`.
    #[must_use]
    pub fn ocf_directory(mut self, directory: impl Into<PathBuf>) -> Self {
        self.ocf_directories.push(directory.into());
        self
    }

    /// Replaces the executor's settings, such as the agents' environment or the D-Bus address. Without this call, agents
    /// get `LC_ALL=C`, and `/run/resource-agents` is created for them.
    #[must_use]
    pub fn driver_config(mut self, config: DriverConfig) -> Self {
        self.config = config;
        self
    }

    /// Starts the resource.
    ///
    /// # Errors
    /// [`ResourceError::Failed`] unless the agent reports success.
    pub fn start(&mut self) -> Result<(), ResourceError> {
        self.change("start")
    }

    /// Stops the resource.
    ///
    /// # Errors
    /// [`ResourceError::Failed`] unless the agent reports success. A missing agent or unit is an error.
    pub fn stop(&mut self) -> Result<(), ResourceError> {
        self.change("stop")?;
        #[cfg(feature = "dbus")]
        self.require_unit(Action::new("stop")?)?;
        Ok(())
    }

    /// Promotes the running resource.
    ///
    /// # Errors
    /// [`ResourceError::Failed`] unless the agent reports success.
    pub fn promote(&mut self) -> Result<(), ResourceError> {
        self.change("promote")
    }

    /// Demotes the resource, which keeps running.
    ///
    /// # Errors
    /// [`ResourceError::Failed`] unless the agent reports success.
    pub fn demote(&mut self) -> Result<(), ResourceError> {
        self.change("demote")
    }

    /// Checks the resource's state once. An OCF agent sees this as a probe.
    ///
    /// # Errors
    /// [`ResourceError::Failed`] if the resource has failed or its state is unknown. A missing agent or unit is an error.
    pub fn monitor(&mut self) -> Result<ResourceState, ResourceError> {
        let action = Action::new("monitor")?;
        let (outcome, output) = self.run(&action)?;
        match (outcome.status, outcome.exit.healthy()) {
            (ExecStatus::Done, OcfExit::Ok) => Ok(ResourceState::Running),
            (ExecStatus::Done, OcfExit::Promoted) => Ok(ResourceState::Promoted),
            (ExecStatus::Done, OcfExit::NotRunning) => {
                #[cfg(feature = "dbus")]
                self.require_unit(action)?;
                Ok(ResourceState::Stopped)
            }
            _ => Err(self.failure(action, outcome, &output)),
        }
    }

    fn change(&self, action: &str) -> Result<(), ResourceError> {
        let action = Action::new(action)?;
        let (outcome, output) = self.run(&action)?;
        match (outcome.status, outcome.exit.healthy()) {
            (ExecStatus::Done, OcfExit::Ok) => Ok(()),
            _ => Err(self.failure(action, outcome, &output)),
        }
    }

    /// Each action has its own driver, because nothing would read a driver's D-Bus connection between calls.
    fn run(&self, action: &Action) -> Result<(Outcome, String), ResourceError> {
        let mut config = self.config.clone();
        config.paths.ocf.splice(0..0, self.ocf_directories.iter().cloned());
        let mut driver = Driver::new(config)?;
        driver.register(self.resource.clone());

        // Agents derive their own deadlines from the timeout.
        let mut parameters = self.parameters.clone();
        parameters.insert("CRM_meta_timeout", &self.timeout.as_millis().to_string())?;
        let request = Request::once(self.resource.id.clone(), action.clone(), self.timeout);
        driver.execute(ClientId(1), request.with(parameters)).map_err(io::Error::other)?;
        loop {
            while let Some(event) = driver.poll_event() {
                if let EventKind::Completed(result) = event.kind {
                    return Ok((result.outcome, result.output.unwrap_or_default()));
                }
            }
            driver.turn(None)?;
        }
    }

    /// systemd reports a unit that does not exist as inactive.
    #[cfg(feature = "dbus")]
    fn require_unit(&self, action: Action) -> Result<(), ResourceError> {
        let agent = &self.resource.agent;
        if *agent.standard() != crate::agent::Standard::Systemd {
            return Ok(());
        }
        // On a thread, because the query has no timeout of its own.
        let (systemd, unit) = (self.config.systemd.clone(), agent.kind().to_owned());
        let (sender, answer) = std::sync::mpsc::channel();
        std::thread::Builder::new()
            .spawn(move || drop(sender.send(crate::driver::describe_unit(&systemd, &unit))))?;
        let outcome = match answer.recv_timeout(self.timeout) {
            Ok(Ok(Some(_))) => return Ok(()),
            Ok(Ok(None)) => crate::systemd::not_found(agent.kind()),
            Err(_) => Outcome::new(OcfExit::Error, ExecStatus::Timeout, "systemd did not reply"),
            Ok(Err(error)) => Outcome::new(OcfExit::Error, ExecStatus::Error, error.to_string()),
        };
        Err(self.failure(action, outcome, ""))
    }

    fn failure(&self, action: Action, mut outcome: Outcome, output: &str) -> ResourceError {
        outcome.reason = outcome.reason.as_deref().map(mask);
        let is_reason = |line: &str| {
            let text = line.strip_prefix("ocf-exit-reason:");
            text.is_some() && text == outcome.reason.as_deref()
        };
        // Masked first, so that the cut leaves no part of a secret.
        let output = mask(output);
        let output = Vec::from_iter(output.lines().filter(|line| !is_reason(line))).join("\n");
        let end = (0..=MAX_OUTPUT).rfind(|end| output.is_char_boundary(*end)).unwrap_or(0);
        let output = output[..end].trim().to_owned();
        ResourceError::Failed { resource: self.resource.id.clone(), action, outcome, output }
    }
}

impl fmt::Debug for LocalResource {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // The environment in the driver's settings may hold secrets.
        f.debug_struct("LocalResource")
            .field("id", &self.resource.id)
            .field("agent", &self.resource.agent)
            .field("parameters", &self.parameters)
            .field("timeout", &self.timeout)
            .finish_non_exhaustive()
    }
}
