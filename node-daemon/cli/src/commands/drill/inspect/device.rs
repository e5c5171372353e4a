//! Queries a fence device, with actions that only read.

use std::sync::Arc;
use std::time::{Duration, Instant};

use cluster_admin::calls::Here;
use cluster_admin::calls::agents::Terms;
use cluster_configuration::settings::secrets_of;
use cluster_policy::drill::answer::{DeviceAnswer, Reach};
use cluster_policy::drill::question::DeviceQuestion;
use fencing::agent::{Action, Metadata, build_parameters};
use fencing::clock::Seconds;
use fencing::device::{AgentKnowledge, Device, DeviceDefinition, HostCheck};
use fencing::executor::AgentReport;
use fencing::name::{AgentName, DeviceId, NodeName};
use fencing::outcome::ExecutionStatus;
use fencing::process::{SecretStore, ask_agent_with, fencer_environment};
use fencing::secret::Parameters;
use fencing::targets::parse_list;

use super::Switch;
use super::program::{self, Censor};

/// As the fencer's default. The first attempt may collide with the device's monitor.
const ATTEMPTS: usize = 2;
const PAUSE: Duration = Duration::from_secs(1);
/// The only commands that are run, whatever `pcmk_*_action` names.
const READ_ONLY: [&str; 5] = ["monitor", "status", "list", "metadata", "validate-all"];
/// Agents take their command from these parameters too.
const COMMAND_NAMES: [&str; 3] = ["action", "option", "operation"];
/// The exit status of `status` for a plug that is off.
const OFF: i32 = 2;

struct Session<'s> {
    here: &'s Here,
    terms: &'s Terms,
    question: &'s DeviceQuestion,
    device: Device,
    /// With secrets, and without commands.
    parameters: Parameters,
    censor: Censor,
}

pub(super) fn inspect(here: &Here, terms: &Terms, question: &DeviceQuestion) -> DeviceAnswer {
    let targets = question.targets.iter().filter_map(|name| NodeName::new(name).ok());
    let opened = Session::open(here, terms, question).and_then(|mut session| {
        session.check_command(&question.action)?;
        session.list();
        session.monitor()?;
        Ok(session)
    });
    let reach = |target: &NodeName| match &opened {
        Ok(session) => session.reach(target),
        Err(fault) => Some(Reach::Failed(fault.clone())),
    };
    targets.filter_map(|target| Some((target.to_string(), reach(&target)?))).collect()
}

/// Runs the agent as the fencer does. Where that would only switch the target off, this switches it on again.
pub(super) fn switch(
    here: &Here,
    Switch { device, action, target }: &Switch,
) -> Result<bool, String> {
    let terms =
        Terms { salt: String::new(), timeout: Duration::from_secs(60), prefers_configured: true };
    let session = Session::open(here, &terms, device)?;
    let target = NodeName::new(target).map_err(|error| error.to_string())?;
    let (device, wanted) = (&session.device, Action::from_name(action).ok_or("unknown action")?);
    device.options.map_error.clone().map_or(Ok(()), Err)?;
    let run = |action| {
        // The cluster unfences the node when it is back, from that node.
        if action == Action::On
            && (device.runs_on_target(action) || device.is_automatic_unfencing())
        {
            return Ok(true);
        }
        let host = device.default_host_argument();
        let parameters =
            build_parameters(&session.parameters, &device.options, host, action, Some(&target));
        let report = session.run(&parameters, device.options.timeout(action));
        match (action, report.outcome.status, report.outcome.exit) {
            (Action::Status, ExecutionStatus::Done, OFF) => Ok(false),
            _ => session.checked(report).map(|_| true),
        }
    };
    let action = device.effective_action(wanted);
    let is_on = run(action)?;
    match wanted == Action::Reboot && device.options.agent_action(action) == "off" {
        true => run(Action::On),
        false => Ok(is_on),
    }
}

impl<'s> Session<'s> {
    fn open(
        here: &'s Here,
        terms: &'s Terms,
        question: &'s DeviceQuestion,
    ) -> Result<Session<'s>, String> {
        let id = DeviceId::new(&question.id).map_err(|error| error.to_string())?;
        let agent = AgentName::new(&question.agent).map_err(|error| error.to_string())?;
        let configured = question
            .parameters
            .iter()
            .fold(Parameters::new(), |all, (name, value)| all.with(name, value));
        let (revealed, secrets) = (SecretStore::new(secrets_of(&here.state))
            .reveal(&id, &configured))
        .map_err(|error| format!("failed to load a secret: {error}"))?;
        let pairs = || revealed.iter().map(|(name, value)| (name, value.expose()));
        let censor = Censor::new(pairs(), |name| secrets.iter().any(|secret| secret == name));
        let parameters = pairs().filter(|(name, _)| !is_command(name));
        let parameters =
            parameters.fold(Parameters::new(), |all, (name, value)| all.with(name, value));
        let (device, _) = Device::new(DeviceDefinition {
            id,
            agent,
            parameters: configured,
            provides_unfencing: false,
        });
        let mut session = Session { here, terms, question, device, parameters, censor };
        if session.device.knowledge == AgentKnowledge::Asked {
            let report = session.run(&Parameters::new().with("action", "metadata"), None);
            let text = session.checked(report)?;
            let metadata = Metadata::parse(&text)
                .map_err(|error| format!("its metadata is invalid: {error}"))?;
            session.device.knowledge = AgentKnowledge::Known(Arc::new(metadata));
        }
        Ok(session)
    }

    /// Checks the command with which the fencer would run the agent.
    fn check_command(&self, action: &str) -> Result<(), String> {
        let action =
            self.device.effective_action(Action::from_name(action).unwrap_or(Action::Reboot));
        let command = self.device.options.agent_action(action);
        let is_known = |name: &str| matches!(&self.device.knowledge, AgentKnowledge::Known(it) if it.action(name).is_some());
        if READ_ONLY.contains(&command) || command == "on" {
            Err(format!("pcmk_{action}_action={command} fences nothing"))
        } else if command != action.as_str()
            && !is_known(command)
            && !self.device.definition.agent.is_plugin()
        {
            Err(format!("the agent has no action '{command}'"))
        } else {
            Ok(())
        }
    }

    /// Learns the targets as the fencer does. If that fails, `status` decides.
    fn list(&mut self) {
        if self.device.host_check() == HostCheck::DynamicList
            && let Some((report, _)) = self.query(Action::List, None)
            && report.outcome.is_ok()
        {
            self.device.targets = Some(parse_list(&report.outcome.output).0);
        }
    }

    fn monitor(&self) -> Result<(), String> {
        self.query(Action::Monitor, None)
            .map_or(Ok(()), |(report, _)| self.checked(report).map(drop))
    }

    fn reach(&self, target: &NodeName) -> Option<Reach> {
        if self.device.host_check() == HostCheck::DynamicList
            && self.device.targets.is_some()
            && !self.device.knows_target(target)
        {
            return None;
        }
        let has_status = self.device.options.agent_action(Action::Status) == "status";
        let Some((report, took)) =
            has_status.then(|| self.query(Action::Status, Some(target))).flatten()
        else {
            return Some(Reach::Untested("it has no `status` action to test with".into()));
        };
        if (report.outcome.status, report.outcome.exit) == (ExecutionStatus::Done, OFF) {
            // The state of this agent for tests is a file that has nothing to do with the node.
            return Some(match self.device.definition.agent.as_str() {
                "fence_dummy" => Reach::Untested("fence_dummy reports the node as off".into()),
                _ => Reach::Failed(
                    "it reports the running node as off, so the plug is another's".into(),
                ),
            });
        }
        Some(self.checked(report).map_or_else(Reach::Failed, |_| Reach::Ready(took)))
    }

    /// Runs an action if the agent has it and it only reads. Returns the milliseconds of the last attempt too.
    fn query(&self, action: Action, target: Option<&NodeName>) -> Option<(AgentReport, u64)> {
        let device = &self.device;
        let parameters = read_only(device, &self.parameters, action, target)
            .filter(|_| device.supports(action))?;
        let mut attempts = 1..ATTEMPTS;
        loop {
            let started = Instant::now();
            let report = self.run(&parameters, device.options.timeout(action));
            let is_refused = report.outcome.status == ExecutionStatus::Done
                && ![0, OFF].contains(&report.outcome.exit);
            if !is_refused || attempts.next().is_none() {
                return Some((report, cluster_incident::millis(started.elapsed())));
            }
            std::thread::sleep(PAUSE);
        }
    }

    fn run(&self, parameters: &Parameters, own_timeout: Option<Seconds>) -> AgentReport {
        super::job::exit_if_cancelled();
        let configured = own_timeout.map(|it| it.duration()).or(self.question.timeout);
        ask_agent_with(
            &self.here.fence_agents,
            &self.device.definition.agent,
            parameters,
            self.terms.timeout_for(configured),
            &fencer_environment(),
        )
    }

    /// The output of a successful run, or the reason of a failure.
    fn checked(&self, report: AgentReport) -> Result<String, String> {
        let AgentReport { outcome, error_output, .. } = report;
        if outcome.is_ok() {
            return Ok(outcome.output);
        }
        let output =
            outcome.reason.unwrap_or_else(|| format!("{}\n{error_output}", outcome.output));
        Err(program::reason(&self.censor.apply(&output), outcome.exit))
    }
}

fn is_command(name: &str) -> bool {
    COMMAND_NAMES.iter().any(|command| name.trim().eq_ignore_ascii_case(command))
}

/// The agent's input as the fencer builds it, unless the configuration makes it do more than read.
fn read_only(
    device: &Device,
    configured: &Parameters,
    action: Action,
    target: Option<&NodeName>,
) -> Option<Parameters> {
    let parameters = build_parameters(
        configured,
        &device.options,
        device.default_host_argument(),
        action,
        target,
    );
    let only_reads = parameters
        .iter()
        .filter(|(name, _)| is_command(name))
        .all(|(_, it)| READ_ONLY.contains(&it.expose()));
    only_reads.then_some(parameters)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_setting_turns_a_query_into_fencing() {
        for (name, value, expected) in [
            ("pcmk_status_action", "monitor", Some("monitor")),
            ("pcmk_status_action", "reboot", None),
            ("pcmk_status_action", "off", None),
            ("action", "off", Some("status")),
            ("option", "off", None),
            ("pcmk_host_argument", "action", None),
        ] {
            let parameters = Parameters::new().with(name, value);
            let (id, agent) = (DeviceId::new("d").unwrap(), AgentName::new("fence_x").unwrap());
            let definition = DeviceDefinition {
                id,
                agent,
                parameters: parameters.clone(),
                provides_unfencing: false,
            };
            let input = read_only(
                &Device::new(definition).0,
                &parameters,
                Action::Status,
                NodeName::new("off").ok().as_ref(),
            );
            assert_eq!(input.as_ref().and_then(|it| it.get("action")), expected, "{name}={value}");
        }
    }
}
