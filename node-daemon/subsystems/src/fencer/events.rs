//! Writes fencing operations to the node's event log. Unfencing is routine, and is left out.

use std::collections::BTreeMap;

use cluster_incident::event::{Event, agent_text};
use cluster_messages::{FenceVerb, FencingTask, Outputs};
use fencing::agent::Action;
use fencing::delay::Delay;
use fencing::executor::{AgentReport, RunId};
use fencing::fencer::{Notification, Output};
use fencing::name::NodeName;
use fencing::outcome::{ExecutionStatus, Outcome};

pub(super) fn requested(client: &str, task: &FencingTask, out: &mut Outputs) {
    let target = match task {
        FencingTask::Fence { target, action, .. } if *action != FenceVerb::On => target.clone(),
        FencingTask::Confirm { target } => target.clone(),
        _ => return,
    };
    let client = (!client.starts_with("controller.")).then(|| client.to_owned());
    out.record(Event::FenceRequested { target, client });
}

#[derive(Default)]
pub(super) struct Recorder {
    /// The target and device of each agent that is fencing.
    runs: BTreeMap<RunId, (String, String)>,
}

impl Recorder {
    pub fn output(&mut self, output: &Output) -> Vec<Event> {
        match output {
            Output::Run(run) if matches!(run.action, Action::Off | Action::Reboot) => {
                let Some(target) = run.parameters.get("nodename") else { return Vec::new() };
                let (target, device) = (target.to_owned(), run.device.as_str().to_owned());
                self.runs.insert(run.run, (target.clone(), device.clone()));
                let seconds = run.parameters.get("delay").and_then(|text| text.parse::<u32>().ok());
                let delayed = seconds.filter(|seconds| *seconds > 0).map(|seconds| {
                    let reason = format!("the delay parameter of device {device} is {seconds}s");
                    Event::FenceDelayed { target: target.clone(), reason }
                });
                [Event::FenceAgentStarted { target, device }].into_iter().chain(delayed).collect()
            }
            Output::Notify(Notification::Fenced { result, .. }) if result.action != Action::On => {
                vec![Event::Fenced {
                    target: result.target.as_str().to_owned(),
                    operation: result.operation.to_string(),
                    action: result.action.as_str().to_owned(),
                    executor: result.delegate.as_ref().map(|name| name.as_str().to_owned()),
                    ok: result.outcome.is_ok(),
                    reason: failure(&result.outcome, ""),
                }]
            }
            _ => Vec::new(),
        }
    }

    pub fn agent_exited(&mut self, run: RunId, report: &AgentReport, out: &mut Outputs) {
        if let Some((target, device)) = self.runs.remove(&run)
            && let Some(reason) = failure(&report.outcome, &report.error_output)
        {
            out.record(Event::FenceAgentFailed { target, device, reason });
        }
    }
}

fn failure(outcome: &Outcome, stderr: &str) -> Option<String> {
    let summary = match outcome.status {
        _ if outcome.is_ok() => return None,
        ExecutionStatus::Done => format!("the agent exited with code {}", outcome.exit),
        ExecutionStatus::NoFenceDevice => "no fence device can fence it".to_owned(),
        status => status.to_string().to_lowercase(),
    };
    // The standard agents write `TIME ERROR: TEXT`, the cause first.
    let error = stderr.lines().find_map(|line| Some(line.split_once("ERROR:")?.1));
    let detail = outcome.reason.as_deref().or(error).or(stderr.trim().lines().next_back());
    Some(match detail.and_then(agent_text) {
        Some(detail) => format!("{summary} ({detail})"),
        None => summary,
    })
}

pub(super) fn delayed((target, delay): (NodeName, Delay)) -> Event {
    let reason = match delay {
        Delay::Configured(device, time) => format!(
            "device {device} waits {time} as configured (pcmk_delay_base, pcmk_delay_max, priority-fencing-delay or \
             understudy-fence-race-delay)"
        ),
        Delay::WatchdogExpired => {
            "it counted as fenced once its watchdog must have reset it".to_owned()
        }
        _ => "waiting for its watchdog (stonith-watchdog-timeout)".to_owned(),
    };
    Event::FenceDelayed { target: target.as_str().to_owned(), reason }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_failure_has_the_agents_first_error_masked_and_bounded() {
        let stderr = "12:00 WARNING: slow\n12:01 ERROR: bad login, password=x\n12:01 ERROR: use -h";
        let reason = |stderr| failure(&Outcome::exited(1), stderr).unwrap();
        assert_eq!(reason(stderr), "the agent exited with code 1 (bad login, password=****)");
        assert!(reason(&"é".repeat(9000)).len() < 600);
        assert_eq!(failure(&Outcome::timeout("20s"), stderr).unwrap(), "timed out (20s)");
    }
}
