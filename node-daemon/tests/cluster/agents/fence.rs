//! Simulated fence agents.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use cluster_messages::{NodeId, Now};
use cluster_subsystems::fencer::FenceAgents;
use fencing::agent::{Action as FenceAction, Metadata};
use fencing::executor::{AgentReport, AgentRun};
use fencing::name::AgentName;
use fencing::outcome::Outcome as FenceOutcome;
use fencing::process::Finished;

use super::Reality;

const FENCE_METADATA: &str = r#"<resource-agent name="fence_virtual"><parameters>
<parameter name="plug"><content type="string"/></parameter></parameters><actions>
<action name="off"/><action name="on"/><action name="reboot"/><action name="monitor"/>
<action name="metadata"/></actions></resource-agent>"#;

/// Agents that act on their parameters, with the wiring of `cluster_lab::prediction`. Others always hit their target.
const WIRED: [&str; 3] = ["fence_ipmilan_lab", "fence_switch_lab", "fence_kdump"];
/// From a wired agent's command to the loss of power.
const SWITCHING: Duration = Duration::from_secs(1);

/// What becomes of an order to a fence device.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum FenceMode {
    /// The node loses its power.
    #[default]
    Works,
    /// The agent fails.
    Fails,
    /// The agent says that it worked, and nothing happens.
    Lies,
}

/// A fence agent that has yet to cut the power.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PowerCut {
    pub node: NodeId,
    pub at: Duration,
    target: String,
    reboots: bool,
}

impl Reality {
    /// Nothing kills the agents of a crashed fencer, so they cut the power without anyone learning the result.
    pub fn complete_orphaned(&mut self, cut: &PowerCut) {
        let Some(index) = self.power_cuts.iter().position(|other| other == cut) else { return };
        self.power_cuts.remove(index);
        if self.fencing == FenceMode::Works {
            self.power.push((cut.target.clone(), cut.reboots));
            self.fenced.push(cut.target.clone());
        }
    }
}

/// The agent's own `delay`.
fn delay_of(run: &AgentRun) -> Duration {
    let delay = run.parameters.get("delay").filter(|_| cuts_power(run));
    Duration::from_secs(delay.map_or(0, |seconds| seconds.parse().unwrap()))
}

fn timeout_of(run: &AgentRun) -> Duration {
    Duration::from_secs(run.timeout.0.into())
}

fn cuts_power(run: &AgentRun) -> bool {
    matches!(run.parameters.get("action"), Some("off" | "reboot"))
}

/// Runs a wired agent after its delay. Returns when and how it exits.
fn run_wired(reality: &mut Reality, now: Duration, run: &AgentRun) -> (Duration, FenceOutcome) {
    if !cuts_power(run) {
        return (now, FenceOutcome::ok());
    }
    let outlet = ["ip", "plug", "port"].iter().find_map(|name| run.parameters.get(name));
    let host =
        outlet.and_then(|it| NodeId::new(it.trim_start_matches(char::is_alphabetic).parse().ok()?));
    match host {
        Some(host) if run.agent.as_str() != "fence_kdump" && delay_of(run) < timeout_of(run) => {
            reality.power_commands.push((now + SWITCHING, host));
            (now + SWITCHING + Duration::from_millis(50), FenceOutcome::ok())
        }
        _ => (now, FenceOutcome::exited(1)),
    }
}

fn target_of(run: &AgentRun) -> String {
    run.parameters.get("nodename").unwrap_or_default().to_owned()
}

/// Fence agents that turn virtual nodes off.
pub struct VirtualFence {
    node: NodeId,
    reality: Arc<Mutex<Reality>>,
    work: Vec<(Duration, AgentRun)>,
    lingering: Vec<(Duration, Finished)>,
    done: Vec<Finished>,
}

impl VirtualFence {
    pub fn new(node: NodeId, reality: Arc<Mutex<Reality>>) -> VirtualFence {
        VirtualFence { node, reality, work: Vec::new(), lingering: Vec::new(), done: Vec::new() }
    }
}

impl FenceAgents for VirtualFence {
    fn run(&mut self, now: Now, run: AgentRun) {
        let mut reality = self.reality.lock().unwrap();
        let random = reality.random.u64(5..200);
        let mut takes = Duration::from_millis(reality.agent_ms.unwrap_or(random));
        if WIRED.contains(&run.agent.as_str()) {
            takes += delay_of(&run).min(timeout_of(&run));
        } else if matches!(run.action, FenceAction::Off | FenceAction::Reboot) {
            takes += reality.fence_agent_delay;
            let (node, target) = (self.node, target_of(&run));
            let reboots = run.action == FenceAction::Reboot;
            reality.power_cuts.push(PowerCut { node, at: now.elapsed + takes, target, reboots });
        }
        self.work.push((now.elapsed + takes, run));
    }

    fn read_metadata(&mut self, _: Now, agent: AgentName) {
        let answer = Metadata::parse(FENCE_METADATA).map_err(|error| error.to_string());
        self.done.push(Finished::Metadata(agent, answer));
    }

    fn turn(&mut self, now: Now) {
        while let Some(index) = self.work.iter().position(|(at, _)| *at <= now.elapsed) {
            let (at, run) = self.work.remove(index);
            let mut reality = self.reality.lock().unwrap();
            if WIRED.contains(&run.agent.as_str()) {
                let (exit, outcome) = run_wired(&mut reality, now.elapsed, &run);
                self.lingering.push((exit, Finished::Run(run.run, outcome.into())));
                continue;
            }
            let target = target_of(&run);
            reality
                .power_cuts
                .retain(|cut| (cut.node, cut.at, &cut.target) != (self.node, at, &target));
            let cuts = matches!(run.action, FenceAction::Off | FenceAction::Reboot);
            if cuts {
                reality.orders.push((now.elapsed, self.node, target.clone()));
            }
            let outcome = if cuts && reality.fencing == FenceMode::Fails {
                FenceOutcome::exited(1)
            } else {
                if cuts && reality.fencing == FenceMode::Works {
                    reality.power.push((target.clone(), run.action == FenceAction::Reboot));
                    reality.fenced.push(target.clone());
                }
                if cuts && reality.fencing == FenceMode::Lies {
                    reality.exemptions.falsely_fenced.extend(super::node_named(&target));
                }
                FenceOutcome::ok()
            };
            let report = AgentReport { outcome, pid: Some(1), error_output: String::new() };
            let rest = if cuts {
                std::mem::take(&mut reality.fence_agent_lingers)
            } else {
                Duration::ZERO
            };
            self.lingering.push((now.elapsed + rest, Finished::Run(run.run, report)));
        }
        let ended = self.lingering.extract_if(.., |(at, _)| *at <= now.elapsed);
        self.done.extend(ended.map(|(_, end)| end));
    }

    fn take_finished(&mut self) -> Vec<Finished> {
        std::mem::take(&mut self.done)
    }

    fn poll_timeout(&self) -> Option<Duration> {
        if !self.done.is_empty() {
            return Some(Duration::ZERO);
        }
        let ends = self.lingering.iter().map(|(at, _)| *at);
        self.work.iter().map(|(at, _)| *at).chain(ends).min()
    }
}
