//! Judges whether a node can be fenced, and how long that takes.

use std::collections::BTreeMap;
use std::time::Duration;

use cib_model::{DateTime, Document};
use fencing::agent::Action;
use fencing::device::{Device, HostCheck};
use fencing::name::{DeviceId, NodeName};
use fencing::topology::{NodeAttributes, Topology};

use crate::answer::{Fencing, Reach};
use crate::duration::Cost;
use crate::hosts::{answered, unanswered};
use crate::question::DeviceQuestion;
use crate::report::{Check, Finding, Verdict};
use crate::{Answers, Hosts};

/// The fencing configuration of the cluster.
pub(crate) struct Fences {
    /// The devices that each member may use.
    devices: BTreeMap<String, Vec<Device>>,
    topology: Topology,
    attributes: NodeAttributes,
    watchdog: Option<Duration>,
    action: Action,
    /// The nodes that may have to be fenced.
    targets: Vec<NodeName>,
}

/// Whether a device, or a level of devices, fences a target.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum State {
    Works,
    Unknown,
    Fails,
    /// No survivor has a device that knows the target.
    Absent,
}

struct Trial<'f> {
    state: State,
    /// Failures have the verdict [`Verdict::CannotFence`] until another way is found.
    findings: Vec<Finding>,
    /// Each device that would be used, and the time of its status query.
    used: Vec<(&'f Device, u64)>,
}

impl Fences {
    pub fn read(
        cib: &Document,
        now: DateTime,
        hosts: &Hosts,
        targets: &[&str],
        off: bool,
    ) -> Fences {
        let mut fences = Fences {
            devices: BTreeMap::new(),
            topology: Topology::default(),
            attributes: NodeAttributes::new(),
            watchdog: None,
            action: if off { Action::Off } else { Action::Reboot },
            targets: targets.iter().filter_map(|name| NodeName::new(name).ok()).collect(),
        };
        // A member that runs only messaging has no fencer.
        for (node, host) in hosts.iter().filter(|(node, _)| targets.contains(&node.as_str())) {
            let own =
                host.as_ref().ok().and_then(|host| host.watchdog_ms).map(Duration::from_millis);
            let read = cluster_fence_config::read(cib, node, own, now).configuration;
            fences.topology.replace(&read.levels);
            fences.attributes = read.attributes;
            fences.watchdog = fences.watchdog.max(read.watchdog_timeout);
            let devices = read.devices.into_iter().map(|definition| Device::new(definition).0);
            fences.devices.insert(node.clone(), devices.collect());
        }
        fences
    }

    pub fn questions(&self) -> impl Iterator<Item = (&str, DeviceQuestion)> {
        let all = self.devices.iter().flat_map(|(node, all)| all.iter().map(move |it| (node, it)));
        all.filter(|(_, device)| !device.definition.agent.is_watchdog()).filter_map(
            |(node, device)| {
                let targets =
                    self.targets.iter().filter(|it| it.as_str() != node && may_know(device, it));
                let parameters = device.definition.parameters.iter();
                let question = DeviceQuestion {
                    id: device.id().to_string(),
                    agent: device.definition.agent.to_string(),
                    parameters: parameters
                        .map(|(n, v)| (n.to_owned(), v.expose().to_owned()))
                        .collect(),
                    targets: targets.map(ToString::to_string).collect(),
                    action: self.action.as_str().to_owned(),
                };
                (!question.targets.is_empty()).then_some((node.as_str(), question))
            },
        )
    }

    /// The findings about fencing `target`, and the steps that it takes.
    pub fn judge(
        &self,
        target: &str,
        hosts: &Hosts,
        answers: &Answers,
    ) -> (Vec<Finding>, Vec<Cost>) {
        let Ok(target) = NodeName::new(target) else {
            return (vec![cannot("the name of the node is not valid for fencing")], Vec::new());
        };
        let judge = Judge { fences: self, target, hosts, answers };
        let mut trials = judge.trials();
        let best = trials.iter().map(|trial| trial.state).min().unwrap_or(State::Absent);
        let mut findings: Vec<Finding> =
            trials.iter_mut().flat_map(|trial| std::mem::take(&mut trial.findings)).collect();
        if best == State::Absent && findings.is_empty() {
            findings.push(cannot("no other node has a fence device for it"));
        }
        if best <= State::Unknown {
            findings.iter_mut().for_each(|it| it.verdict = it.verdict.min(Verdict::AtRisk));
        }
        let chosen = trials.iter().find(|trial| trial.state == best);
        (findings, chosen.map(|trial| judge.costs(trial)).unwrap_or_default())
    }
}

fn cannot(text: impl Into<String>) -> Finding {
    Finding::new(Verdict::CannotFence, Check::Fencing, text)
}

/// Without a static list, only the device itself knows its targets.
fn may_know(device: &Device, target: &NodeName) -> bool {
    match device.host_check() {
        HostCheck::StaticList => device.is_static_target(target),
        HostCheck::Invalid(_) => false,
        _ => true,
    }
}

/// The plug that the configuration gives a target.
fn plug<'d>(device: &'d Device, target: &NodeName) -> Option<&'d str> {
    let fixed =
        device.definition.parameters.get("plug").filter(|it| !it.eq_ignore_ascii_case("dynamic"));
    fixed.or_else(|| device.options.host_map.port(target))
}

struct Judge<'f> {
    fences: &'f Fences,
    target: NodeName,
    hosts: &'f Hosts,
    answers: &'f Answers,
}

impl<'f> Judge<'f> {
    /// The alternatives in the order in which the fencer tries them: levels, or else single devices.
    fn trials(&self) -> Vec<Trial<'f>> {
        let Fences { devices, topology, attributes, .. } = self.fences;
        if let Some(levels) = topology.levels(&self.target, attributes) {
            return levels.iter().map(|(index, devices)| self.level(*index, devices)).collect();
        }
        let mut ids: Vec<&DeviceId> = devices.values().flatten().map(Device::id).collect();
        ids.sort_unstable();
        ids.dedup();
        ids.retain(|id| !id.is_watchdog());
        let mut trials: Vec<Trial<'f>> = ids.into_iter().map(|id| self.device(id)).collect();
        if trials.iter().all(|trial| trial.state == State::Absent) {
            trials.push(self.watchdog());
        }
        trials
    }

    fn level(&self, index: u8, devices: &[DeviceId]) -> Trial<'f> {
        let mut level = Trial { state: State::Works, findings: Vec::new(), used: Vec::new() };
        for id in devices {
            let trial = if id.is_watchdog() { self.watchdog() } else { self.device(id) };
            if trial.state == State::Absent {
                let text = format!("level {index} needs {id}, which no other node can use for it");
                level.findings.push(cannot(text));
            }
            level.state = level.state.max(trial.state);
            level.findings.extend(trial.findings);
            level.used.extend(trial.used);
        }
        level
    }

    fn device(&self, id: &DeviceId) -> Trial<'f> {
        let mut trial = Trial { state: State::Absent, findings: Vec::new(), used: Vec::new() };
        for (node, devices) in
            self.fences.devices.iter().filter(|(it, _)| *it != self.target.as_str())
        {
            let Some(device) =
                devices.iter().find(|it| it.id() == id && may_know(it, &self.target))
            else {
                continue;
            };
            let Some((state, finding, took)) = self.reach(node, device) else { continue };
            trial.findings.extend(finding);
            if state < trial.state {
                (trial.state, trial.used) = (state, vec![(device, took)]);
            }
        }
        trial
    }

    fn reach(&self, node: &str, device: &Device) -> Option<(State, Option<Finding>, u64)> {
        let id = device.id();
        if let Some(mistake) = self.wrong_plug(device) {
            return Some((State::Fails, Some(cannot(format!("{id} {mistake}"))), 0));
        }
        let key = (node.to_owned(), id.to_string());
        let answer = match (self.hosts.get(node)?, self.answers.devices.get(&key)) {
            (Err(cause), _) | (_, Some(Err(cause))) => {
                return Some((State::Unknown, Some(unanswered(node, cause, Check::Fencing)), 0));
            }
            (_, answer) => answer?.as_ref().ok()?,
        };
        let failed = |text: String| (State::Fails, Some(cannot(text).on(node)), 0);
        Some(match answer.get(self.target.as_str())? {
            Reach::Ready(took) => {
                let needed = self.measured(device).map_or(*took, |last| last.duration_ms);
                match device.options.timeout(self.fences.action).map(|it| it.duration()) {
                    Some(limit) if limit < Duration::from_millis(needed) => failed(format!(
                        "{id} takes longer than its timeout of {} s",
                        limit.as_secs()
                    )),
                    _ => (State::Works, None, *took),
                }
            }
            Reach::Untested(reason) => {
                let finding =
                    Finding::new(Verdict::Unknown, Check::Fencing, format!("{id}: {reason}"));
                (State::Unknown, Some(finding.on(node)), 0)
            }
            Reach::Failed(reason) => failed(format!("{id}: {reason}")),
        })
    }

    /// A wrong plug answers like the right one, but fencing it would leave the target running.
    fn wrong_plug(&self, device: &Device) -> Option<String> {
        let own = plug(device, &self.target).filter(|own| *own != self.target.as_str())?;
        self.fences.targets.iter().filter(|other| **other != self.target).find_map(|other| {
            if own == other.as_str() {
                return Some(format!("would switch off {other} instead"));
            }
            let is_shared = device.is_static_target(other) && plug(device, other) == Some(own);
            is_shared.then(|| format!("has the same plug for {other}"))
        })
    }

    fn watchdog(&self) -> Trial<'f> {
        let trial = |state, finding: Option<Finding>| Trial {
            state,
            findings: finding.into_iter().collect(),
            used: Vec::new(),
        };
        let mut lists = self.fences.devices.values().flatten().filter(|it| it.id().is_watchdog());
        if self.fences.watchdog.is_none() || lists.any(|it| !may_know(it, &self.target)) {
            return trial(State::Absent, None);
        }
        let node = self.target.as_str();
        match self.hosts.get(node) {
            Some(Ok(host)) if host.watchdog_ms.is_none() => trial(
                State::Fails,
                Some(cannot("fencing relies on its watchdog, but nothing feeds one")),
            ),
            Some(Ok(host)) if host.votes.as_ref().is_some_and(|votes| votes.is_shared) => {
                trial(State::Fails, Some(cannot("a watchdog alone cannot fence with two_node")))
            }
            Some(Ok(_)) => trial(State::Works, None),
            Some(Err(cause)) => {
                trial(State::Unknown, Some(unanswered(node, cause, Check::Fencing)))
            }
            None => {
                let text = "the watchdog of a remote node cannot be checked";
                trial(State::Unknown, Some(Finding::new(Verdict::Unknown, Check::Fencing, text)))
            }
        }
    }

    /// The last fencing that is most like this one: of the same target, by the same device, or by the same agent.
    fn measured(&self, device: &Device) -> Option<&'f Fencing> {
        let has_same_agent = |last: &&Fencing| {
            let mut all = self.fences.devices.values().flatten();
            all.any(|it| {
                it.id().as_str() == last.device && it.definition.agent == device.definition.agent
            })
        };
        let all = answered(self.hosts).flat_map(|(_, host)| &host.fencings);
        all.filter(has_same_agent).max_by_key(|last| {
            (last.device == device.id().as_str(), last.target == self.target.as_str(), last.wall_ms)
        })
    }

    fn costs(&self, trial: &Trial<'f>) -> Vec<Cost> {
        let Some((last, _)) = trial.used.last() else {
            let wait = self.fences.watchdog.unwrap_or_default().as_millis();
            return vec![Cost::measured("watchdog", u64::try_from(wait).unwrap_or(u64::MAX))];
        };
        let delays = trial.used.iter().map(|(device, _)| {
            let delay = device.options.delay(Some(&self.target)).effective();
            // The random part is half of its range on average.
            (u64::from(delay.base.0) + u64::from(delay.max.0)) * 500
        });
        let fencing = match self.measured(last) {
            Some(last) => Cost::measured("fencing", last.duration_ms),
            None => Cost::guessed("fencing", trial.used.iter().map(|(_, took)| took).sum()),
        };
        vec![Cost::measured("fencing delay", delays.sum()), fencing]
    }
}
