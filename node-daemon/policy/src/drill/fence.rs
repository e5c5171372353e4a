//! Passes what the nodes observed of their fence devices to the forecast, and predicts how long fencing takes.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use cib_model::settings::{ClusterOption, Settings};
use cib_model::{DateTime, Document};
use cluster_infrastructure::{Attempt, Environment, Fencers, Reach as Tested};
use fencing::agent::Action;
use fencing::device::Device;
use fencing::name::NodeName;
use fencing::watchdog::least_wait;
use policy_engine::forecast::infrastructure::{Condition, Decision, FenceRequest};

use crate::drill::answer::{Fencing, Reach};
use crate::drill::duration::Cost;
use crate::drill::hosts::{answered, unanswered};
use crate::drill::question::DeviceQuestion;
use crate::drill::report::{Check, Finding, Verdict};
use crate::drill::scenario::Scenario;
use crate::drill::{Answers, Hosts, Method, settings};

/// The fencing configuration of the cluster.
pub(crate) struct Fences {
    cib: Arc<Document>,
    now: DateTime,
    environment: Environment,
    action: Action,
    /// The cluster nodes that are online.
    members: Vec<String>,
    /// Each member, a device that it may use, and a target of that device.
    uses: Vec<(String, Device, String)>,
}

impl Fences {
    pub fn read(
        cib: Arc<Document>,
        now: DateTime,
        environment: Environment,
        scenarios: &[Scenario],
        off: bool,
    ) -> Fences {
        let members =
            Vec::from_iter(scenarios.iter().filter(|it| !it.is_remote).map(|it| it.node.clone()));
        let (fencers, mut uses) = (Fencers::read(&cib, now, &environment), Vec::new());
        for Scenario { node: target, .. } in scenarios {
            let all = NodeName::new(target).into_iter().flat_map(|it| fencers.candidates(&it));
            uses.extend(all.map(|(node, it)| (node.to_owned(), it.clone(), target.clone())));
        }
        uses.retain(|(node, ..)| members.contains(node));
        let action = if off { Action::Off } else { Action::Reboot };
        Fences { cib, now, environment, action, members, uses }
    }

    pub fn questions(&self) -> impl Iterator<Item = (&str, DeviceQuestion)> {
        let mut questions = BTreeMap::new();
        for (node, device, target) in &self.uses {
            let question = questions.entry((node, device.id())).or_insert_with(|| DeviceQuestion {
                action: self.action.as_str().to_owned(),
                timeout: settings::timeout(
                    &Settings::at(&self.cib, self.now),
                    device.id().as_str(),
                    "monitor",
                )
                .max(Some(self.timeout(device))),
                ..question(&self.cib, self.now, device)
            });
            question.targets.push(target.clone());
        }
        questions.into_iter().map(|((node, _), question)| (node.as_str(), question))
    }

    fn timeout(&self, device: &Device) -> Duration {
        let own = device.options.timeout(self.action);
        let general =
            || Settings::at(&self.cib, self.now).options().time(ClusterOption::FencingTimeout);
        own.map(|timeout| timeout.duration()).or_else(general).unwrap_or_default()
    }

    pub fn with<'f>(&'f self, hosts: &'f Hosts, answers: &'f Answers) -> Judge<'f> {
        let (mut environment, mut query_ms) = (self.environment.clone(), BTreeMap::new());
        for (node, device, target) in &self.uses {
            let id = device.id().as_str();
            let tested =
                match (hosts.get(node), answers.devices.get(&(node.clone(), id.to_owned()))) {
                    (Some(Err(cause)), _) | (_, Some(Err(cause))) => {
                        Tested::Unknown(unanswered(node, cause, Check::Fencing).text)
                    }
                    (_, None) => Tested::Unknown(format!("{id} was not checked")),
                    (_, Some(Ok(answer))) => match answer.get(target) {
                        None => Tested::Absent,
                        Some(Reach::Untested(reason)) => Tested::Unknown(format!("{id}: {reason}")),
                        Some(Reach::Failed(reason)) => Tested::Fails(format!("{id}: {reason}")),
                        Some(Reach::Ready(took)) => {
                            query_ms.insert((id, target.as_str()), *took);
                            let last = self.measured(hosts, device, target);
                            let needed =
                                Duration::from_millis(last.map_or(*took, |it| it.duration_ms));
                            match device.options.timeout(self.action) {
                                Some(limit) if limit.duration() < needed => Tested::Fails(format!(
                                    "{id} takes longer than its timeout of {} s",
                                    limit.0
                                )),
                                _ => Tested::Works,
                            }
                        }
                    },
                };
            environment.devices.insert((node.clone(), id.to_owned(), target.clone()), tested);
        }
        let fencers = Fencers::read(&self.cib, self.now, &environment);
        Judge { fences: self, hosts, environment, fencers, query_ms }
    }

    /// The last fencing that is most like this one: of the same target, by the same device, or by the same agent.
    fn measured<'h>(&self, hosts: &'h Hosts, device: &Device, target: &str) -> Option<&'h Fencing> {
        let has_same_agent = |last: &&Fencing| {
            self.uses.iter().any(|(_, it, _)| {
                it.id().as_str() == last.device && it.definition.agent == device.definition.agent
            })
        };
        let all = answered(hosts).flat_map(|(_, host)| &host.fencings);
        all.filter(has_same_agent).max_by_key(|last| {
            (last.device == device.id().as_str(), last.target == target, last.wall_ms)
        })
    }
}

pub(crate) struct Judge<'f> {
    fences: &'f Fences,
    hosts: &'f Hosts,
    environment: Environment,
    fencers: Fencers,
    /// The time of a status query, by device and target.
    query_ms: BTreeMap<(&'f str, &'f str), u64>,
}

impl Judge<'_> {
    /// The findings about fencing the failed node, and the steps that it takes.
    pub fn judge(&self, scenario: &Scenario) -> (Vec<Finding>, Vec<Cost>) {
        let (target, action) = (scenario.node.as_str(), self.fences.action.as_str());
        let members =
            &Vec::from_iter(self.fences.members.iter().filter(|it| *it != target).cloned());
        let has_quorum = scenario.basis.quorum_lost.is_none();
        let attempt = self.fencers.fence(&FenceRequest { target, action, members, has_quorum });
        let decision = &attempt.answer.decision;
        let failure = if decision.is_possible() { Verdict::AtRisk } else { Verdict::CannotFence };
        let tests = self.environment.devices.iter().filter(|((.., it), _)| it == target);
        let mut findings = Vec::from_iter(tests.filter_map(|((node, ..), tested)| match tested {
            Tested::Fails(reason) => Some(finding(failure, reason).on(node)),
            Tested::Unknown(reason) => Some(finding(Verdict::Unknown, reason).on(node)),
            Tested::Works | Tested::If(_) | Tested::Absent => None,
        }));
        let decided = match decision {
            Decision::Yes => None,
            Decision::If(conditions) => Some(finding(
                Verdict::Unknown,
                &format!("it is not known whether {}", Condition::joined(conditions)),
            )),
            Decision::Unknown(reason) => Some(finding(Verdict::Unknown, reason)),
            Decision::No(reason) | Decision::Harmful(reason) => Some(finding(failure, reason)),
        };
        findings.extend(decided.filter(|new| findings.iter().all(|it| it.text != new.text)));
        if decision.is_possible() && attempt.used.iter().all(|it| it.definition.agent.is_watchdog())
        {
            findings.extend(self.unfed_watchdog(target));
        }
        findings.extend(self.proofs(target));
        (findings, self.costs(target, &attempt))
    }

    /// The last tests of the present configuration.
    fn proofs(&self, target: &str) -> Vec<Finding> {
        let all = answered(self.hosts).flat_map(|(_, host)| &host.proofs);
        let own = Vec::from_iter(all.filter(|proof| proof.target == target));
        let latest = |method: Method| {
            let tests = own.iter().filter(|proof| proof.method == method);
            let (time, holds) = tests.map(|it| (it.time, it.holds)).max()?;
            let time = DateTime::from_epoch(time, 0);
            Some(match holds {
                true => finding(Verdict::Ok, &format!("fencing by {method} was proven at {time}")),
                false => finding(
                    Verdict::CannotFence,
                    &format!(
                        "the test of fencing by {method} at {time} did not pass; repair it, and run `drill --fence` again"
                    ),
                ),
            })
        };
        Method::of(&self.fencers, &self.fences.cib, target).into_iter().filter_map(latest).collect()
    }

    /// The fencer only assumes that the target has a watchdog.
    fn unfed_watchdog(&self, node: &str) -> Option<Finding> {
        Some(match self.hosts.get(node) {
            Some(Ok(host)) if host.watchdog_ms.is_some() => return None,
            Some(Ok(_)) => finding(
                Verdict::CannotFence,
                "fencing relies on its watchdog, but nothing feeds one, or sbd also does so for a failed node",
            ),
            Some(Err(cause)) => unanswered(node, cause, Check::Fencing),
            None => finding(Verdict::Unknown, "the watchdog of a remote node cannot be checked"),
        })
    }

    fn costs(&self, target: &str, attempt: &Attempt<'_>) -> Vec<Cost> {
        // A duration is that of a power loss, which a management board does not survive.
        let used = attempt.fallback.as_ref().unwrap_or(&attempt.used);
        let Some(last) = used.iter().rfind(|it| !it.definition.agent.is_watchdog()) else {
            let own = answered(self.hosts).filter_map(|(_, host)| host.watchdog_ms).max();
            let Fences { cib, now, .. } = self.fences;
            let common = cluster_infrastructure::fence_config::without_devices(
                cib,
                own.map(Duration::from_millis),
                *now,
            );
            let least = own.map(|ms| least_wait(Duration::from_millis(ms)));
            let wait = common.watchdog_timeout.max(least).unwrap_or_default().as_millis();
            return vec![Cost::measured("watchdog", u64::try_from(wait).unwrap_or(u64::MAX))];
        };
        // The attempt's delay includes the agent's own, which a measured time has already.
        let delays = used.iter().map(|device| {
            let delay = device.options.delay(NodeName::new(target).ok().as_ref()).effective();
            // The random part is half of its range on average.
            (u64::from(delay.base.0) + u64::from(delay.max.0)) * 500
        });
        let queries = used.iter().filter_map(|it| self.query_ms.get(&(it.id().as_str(), target)));
        let fencing = match self.fences.measured(self.hosts, last, target) {
            Some(last) => Cost::measured("fencing", last.duration_ms),
            None => Cost::guessed("fencing", queries.sum()),
        };
        let delay =
            Cost::measured("fencing delay", delays.sum::<u64>() + attempt.race_delay * 1000);
        let failure = attempt.fallback.as_ref().map(|_| Cost::guessed("the dead board", 0));
        [delay].into_iter().chain(failure).chain([fencing]).collect()
    }
}

fn finding(verdict: Verdict, text: &str) -> Finding {
    Finding::new(verdict, Check::Fencing, text)
}

/// A question without targets.
pub(crate) fn question(cib: &Document, now: DateTime, device: &Device) -> DeviceQuestion {
    let parameters = device.definition.parameters.iter();
    DeviceQuestion {
        id: device.id().to_string(),
        agent: device.definition.agent.to_string(),
        parameters: parameters.map(|(n, v)| (n.to_owned(), v.expose().to_owned())).collect(),
        targets: Vec::new(),
        action: Action::Reboot.as_str().to_owned(),
        timeout: Settings::at(cib, now).options().time(ClusterOption::FencingTimeout),
    }
}
