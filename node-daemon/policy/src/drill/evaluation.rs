//! One drill: its scenarios, the questions that follow from them, and the report.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use cib_model::settings::Settings;
use cib_model::{CibVersion, DateTime, Document, Element};
use cluster_infrastructure::{Environment, Votes};
use policy_engine::lint::{Code, NoAgents, lint};
use policy_engine::report::monitor::monitor;
use policy_engine::report::status::Display;
use policy_engine::survey::{Depth, Survey};
use policy_engine::transition::{ClusterTask, FenceTask};

use crate::drill::answer::{DeviceAnswer, Host, NoAnswer, ResourceAnswer, Validation};
use crate::drill::duration::{Cost, Model, Schedule, Times, is_fencing};
use crate::drill::fence::Fences;
use crate::drill::hosts::answered;
use crate::drill::question::{DeviceQuestion, ResourceQuestion, Role};
use crate::drill::report::{Check, Failure, Finding, Report, Takeover, Verdict, merged, worst};
use crate::drill::resource::Judge;
use crate::drill::scenario::{Baseline, Primitives, Scenario, primitives};
use crate::drill::{fence, hosts, settings};
use crate::{Impact, Simulation, Topic};

/// The answer of each member of the ring about itself.
pub type Hosts = BTreeMap<String, Result<Host, NoAnswer>>;

/// The answers to the questions of a drill, by node and id.
#[derive(Default)]
pub struct Answers {
    /// To [`Drill::resource_questions`].
    pub resources: BTreeMap<(String, String), Result<ResourceAnswer, NoAnswer>>,
    /// To [`Drill::control_questions`].
    pub controls: BTreeMap<(String, String), Result<ResourceAnswer, NoAnswer>>,
    /// To [`Drill::device_questions`].
    pub devices: BTreeMap<(String, String), Result<DeviceAnswer, NoAnswer>>,
}

/// What a drill starts from.
pub struct Start<'s> {
    /// The live CIB, in the current schema.
    pub cib: &'s Document,
    /// The time at which rules are evaluated.
    pub now: DateTime,
    /// The node on which the drill runs.
    pub node: &'s str,
    /// Primitives that are not checked.
    pub skipped: &'s [String],
    /// The votes of the running cluster.
    pub votes: Option<&'s Votes>,
}

/// The simulated failure of each node.
pub struct Drill {
    /// Without failures and findings.
    heading: Report,
    now: DateTime,
    hosts: Hosts,
    primitives: Primitives,
    skipped: Vec<String>,
    /// The primitives whose parameters depend on rules.
    varying: BTreeSet<String>,
    /// The pairs of resource and node for which an agent may be run.
    discoverable: BTreeSet<(String, String)>,
    /// Of `validate-all`, where one is configured.
    timeouts: BTreeMap<String, Duration>,
    scenarios: Vec<Scenario>,
    /// What follows from the CIB alone.
    findings: Vec<Finding>,
    /// None if fencing is disabled.
    fences: Option<Fences>,
    times: Times,
    action_limit: Option<usize>,
}

impl Drill {
    /// Simulates the failure of each node that is online.
    ///
    /// # Errors
    /// If a skipped resource does not exist.
    pub fn new(start: &Start<'_>, hosts: Hosts) -> Result<Drill, String> {
        let Start { cib, now, node, skipped, votes } = *start;
        let seen = monitor(cib, now, &Display::monitor());
        let (nodes, primitives) = (&seen.snapshot.nodes, primitives(&seen.snapshot.resources));
        if let Some(unknown) = skipped.iter().find(|id| !primitives.contains_key(*id)) {
            return Err(format!("--skip {unknown}: no primitive has this id"));
        }
        let environment = Environment::of(votes.cloned());
        let assumptions = environment.clone().assumptions();
        let survey = Survey { nodes: Depth::Single, ..Survey::default() };
        let cluster = Simulation::new(cib.clone(), now, environment.clone());
        let failed = |error| format!("the cluster cannot be simulated: {error}");
        let surveyor = cluster.survey(&survey).map_err(failed)?;
        let baseline = Baseline::new(cluster, &primitives).map_err(failed)?;
        let stable = Arc::new(baseline.stable.forecast().cib().clone());
        let remotes = || nodes.iter().filter(|node| node.kind == "remote");
        let mut scenarios = Vec::new();
        for failure in surveyor.scenarios() {
            let name = failure.to_string();
            let is_remote = remotes().any(|node| node.name == name);
            scenarios.push(baseline.simulate(&name, is_remote).map_err(failed)?);
        }

        let mut findings = hosts::judge(&hosts, remotes().next().is_some());
        let gaps = lint(cib, now, &assumptions, &NoAgents)
            .into_iter()
            .filter(|it| matches!(it.code, Code::FenceRace | Code::PowerLoss));
        findings.extend(gaps.map(|it| Finding::new(Verdict::AtRisk, Check::Fencing, it.message)));
        findings.extend(skipped.iter().map(|id| skip(id)));
        for idle in surveyor.idle().iter().filter(|idle| !skipped.contains(&idle.resource)) {
            let state = if idle.unpromoted { "promoted" } else { "running" };
            let text = format!("{} is not {state} even now: {}", idle.resource, idle.reason);
            findings.push(Finding::new(Verdict::AtRisk, Check::Placement, text));
        }
        for node in nodes.iter().filter(|node| node.unclean) {
            let text = "the node is unclean: its resources wait until it is fenced";
            findings.push(Finding::new(Verdict::AtRisk, Check::Fencing, text).on(&node.name));
        }
        let off = Some(ClusterTask::Fence(FenceTask::Off));
        let off = scenarios.iter().flat_map(Scenario::actions).any(|it| it.cluster_task() == off);
        let fences = seen
            .facts
            .fencing_enabled
            .then(|| Fences::read(Arc::clone(&stable), now, environment, &scenarios, off));
        let in_force = Settings::at(cib, now);
        let timeout =
            |id: &String| Some((id.clone(), settings::timeout(&in_force, id, "validate-all")?));
        let heading = Report {
            time: now.epoch(),
            node: node.to_owned(),
            cib_version: CibVersion::of(cib.root(), 0).to_string(),
            verdict: Verdict::Ok,
            failures: Vec::new(),
            findings: Vec::new(),
        };
        let (times, action_limit, skipped) =
            (Times::read(cib, &hosts), settings::action_limit(&in_force), skipped.to_vec());
        Ok(Drill {
            heading,
            discoverable: settings::discoverable(&stable, now),
            timeouts: primitives.keys().filter_map(timeout).collect(),
            now,
            hosts,
            primitives,
            skipped,
            varying: varying(cib),
            scenarios,
            findings,
            fences,
            times,
            action_limit,
        })
    }

    /// The questions about resources, for each node that can be asked.
    pub fn resource_questions(&self) -> BTreeMap<&str, Vec<ResourceQuestion>> {
        let none = BTreeMap::new();
        let mut roles = BTreeMap::new();
        let mut add = |node, id, role, parameters| {
            let entry = roles.entry((node, id)).or_insert((role, parameters));
            if role > entry.0 {
                *entry = (role, parameters);
            }
        };
        for step in self.scenarios.iter().flat_map(|scenario| &scenario.moves) {
            let (id, primitive) = (&step.resource, &self.primitives[&step.resource]);
            let role = if primitive.is_replicated { Role::Peer } else { Role::Standby };
            add(&step.target, id, role, &step.parameters);
            step.next.iter().for_each(|(node, parameters)| add(node, id, role, parameters));
            primitive.nodes.iter().for_each(|node| add(node, id, Role::Active, &step.parameters));
        }
        for (id, primitive) in self.primitives.iter().filter(|(_, it)| !it.nodes.is_empty()) {
            // Any node can start a unit or an init script at boot.
            let is_concerned = |node: &&String| {
                primitive.nodes.contains(*node) || !primitive.agent.starts_with("ocf:")
            };
            self.hosts
                .keys()
                .filter(is_concerned)
                .for_each(|node| add(node, id, Role::Bystander, &none));
        }
        let mut out: BTreeMap<&str, Vec<ResourceQuestion>> = BTreeMap::new();
        for ((node, id), (role, parameters)) in roles {
            let primitive = &self.primitives[id];
            let has_agent = !primitive.is_fence_device() && !primitive.is_connection();
            let is_allowed = primitive.nodes.contains(node)
                || self.discoverable.contains(&(id.clone(), node.clone()));
            if has_agent && is_allowed && self.can_ask(node) && !self.skipped.contains(id) {
                let of_start = parameters.get("CRM_meta_timeout").and_then(|it| it.parse().ok());
                let timeout =
                    self.timeouts.get(id).copied().or(of_start.map(Duration::from_millis));
                let (id, agent, parameters) =
                    (id.clone(), primitive.agent.clone(), parameters.clone());
                out.entry(node).or_default().push(ResourceQuestion {
                    id,
                    agent,
                    parameters,
                    role,
                    timeout,
                });
            }
        }
        out
    }

    /// The questions that follow from the answers about resources. Some agents fail `validate-all` with a configuration
    /// that works, which shows on the node where it does.
    pub fn control_questions(&self, answers: &Answers) -> BTreeMap<&str, Vec<ResourceQuestion>> {
        let has_failed =
            |answer: &ResourceAnswer| matches!(answer.validation, Some(Validation::Failed { .. }));
        let failed =
            answers.resources.iter().filter(|(_, answer)| answer.as_ref().is_ok_and(has_failed));
        let failed: BTreeSet<&String> = failed.map(|((_, id), _)| id).collect();
        let mut all = self.resource_questions();
        for (node, questions) in &mut all {
            // With parameters that are meant for another node, an agent might reconfigure the running service.
            questions.retain(|it| {
                it.role == Role::Active && failed.contains(&it.id) && !self.varying.contains(&it.id)
            });
            for question in questions {
                question.role = Role::Control;
                question.parameters.insert("CRM_meta_on_node".to_owned(), (*node).to_owned());
            }
        }
        all
    }

    /// The questions about fence devices, each with the node to ask.
    pub fn device_questions(&self) -> Vec<(&str, DeviceQuestion)> {
        self.fences
            .iter()
            .flat_map(Fences::questions)
            .filter(|(node, device)| self.can_ask(node) && !self.skipped.contains(&device.id))
            .collect()
    }

    fn can_ask(&self, node: &str) -> bool {
        self.hosts.get(node).is_some_and(Result::is_ok)
    }

    /// Makes the report. `later` is the CIB after the answers, so that a resource that has just moved raises no alarm.
    pub fn judge(&self, answers: &Answers, later: &Document) -> Report {
        let later = primitives(&monitor(later, self.now, &Display::monitor()).snapshot.resources);
        let Drill { primitives, hosts, times, .. } = self;
        let judge = Judge { primitives, later: &later, hosts, answers, times };
        let fences = self.fences.as_ref().map(|fences| fences.with(hosts, answers));
        let failures: Vec<Failure> =
            self.scenarios.iter().map(|it| self.failure(it, &judge, fences.as_ref())).collect();
        let of_resources =
            primitives.iter().flat_map(|(id, primitive)| judge.everywhere(id, primitive));
        let findings = merged(self.findings.iter().cloned().chain(of_resources).collect());
        let verdict =
            failures.iter().map(|failure| failure.verdict).fold(worst(&findings), Verdict::max);
        Report { verdict, failures, findings, ..self.heading.clone() }
    }

    fn failure(
        &self,
        scenario: &Scenario,
        judge: &Judge<'_>,
        fences: Option<&fence::Judge<'_>>,
    ) -> Failure {
        let (mut findings, fencing) = match fences {
            Some(fences) => fences.judge(scenario),
            None => {
                let text = "fencing is disabled: a node that only seems dead would keep running its resources";
                (vec![Finding::new(Verdict::AtRisk, Check::Fencing, text)], Vec::new())
            }
        };
        findings.extend(self.obstacles(scenario));
        let (findings, node) = (merged(findings), scenario.node.clone());
        let common = worst(&findings);

        let limit_of =
            |node: &str| self.hosts.get(node)?.as_ref().ok().map(|host| host.action_limit);
        let action_limit =
            |node: &str| self.action_limit.or_else(|| limit_of(node)).unwrap_or(usize::MAX);
        let schedule = self.detection(scenario).map(|detection| {
            Schedule::of(
                scenario,
                &Model { times: &self.times, detection, fencing, action_limit: &action_limit },
            )
        });
        let schedule = |verdict| schedule.as_ref().filter(|_| verdict < Verdict::WouldFail);
        let moved = scenario
            .moves
            .iter()
            .map(|it| (&it.resource, Some(&it.target), judge.takeover(scenario, it)));
        let lost = scenario.lost.iter().map(|(resource, reason)| {
            (resource, None, vec![Finding::new(Verdict::WouldFail, Check::Placement, reason)])
        });
        let takeovers = moved.chain(lost).map(|(resource, target, findings)| {
            let findings =
                if self.skipped.contains(resource) { vec![skip(resource)] } else { findings };
            let verdict = worst(&findings).max(common);
            let duration =
                target.and_then(|target| schedule(verdict)?.of_resource(resource, target));
            Takeover {
                resource: resource.clone(),
                target: target.cloned(),
                verdict,
                findings: merged(findings),
                duration,
            }
        });
        let takeovers: Vec<Takeover> = takeovers.collect();
        let verdict = takeovers.iter().map(|takeover| takeover.verdict).fold(common, Verdict::max);
        Failure {
            node,
            verdict,
            findings,
            takeovers,
            duration: schedule(verdict).map(Schedule::total),
        }
    }

    /// What keeps the whole cluster from recovering, apart from fence devices.
    fn obstacles(&self, scenario: &Scenario) -> Vec<Finding> {
        let mut out = Vec::new();
        if scenario.is_remote {
            let text = "the time to detect the failure of a remote node is not predicted";
            out.push(Finding::new(Verdict::Unknown, Check::Node, text));
        } else if let Some(reason) = &scenario.basis.quorum_lost {
            // With no-quorum-policy=ignore the cluster carries on.
            let recovers = scenario.lost.is_empty()
                && (self.fences.is_none() || scenario.actions().any(is_fencing));
            let verdict = if recovers { Verdict::AtRisk } else { Verdict::WouldFail };
            out.push(Finding::new(verdict, Check::Quorum, format!("quorum is lost: {reason}")));
        }
        // The takeovers show the other results.
        let affected = || scenario.basis.affected.iter();
        let note = |text| Finding::new(Verdict::Ok, Check::Placement, text);
        let restarted = affected().filter(|it| it.impact == Impact::Interrupted && it.collateral);
        let restarted = Vec::from_iter(restarted.map(|it| &*it.resource)).join(", ");
        out.extend(
            (!restarted.is_empty())
                .then(|| note(format!("interrupted on other nodes too: {restarted}"))),
        );
        let accepted = affected().filter(|it| it.impact == Impact::Down && it.accepted);
        out.extend(accepted.map(|service| note(format!("accepted: {}", service.reason))));
        let conditions = scenario
            .basis
            .conditions
            .iter()
            .filter(|condition| condition.topic() == Topic::Quorum)
            .map(|condition| format!("it is not known whether {condition}"));
        let unknown = conditions.chain(scenario.basis.unknown.clone());
        out.extend(unknown.map(|reason| Finding::new(Verdict::Unknown, Check::Quorum, reason)));
        out.extend(
            scenario.unstable.map(|text| Finding::new(Verdict::WouldFail, Check::Placement, text)),
        );
        out
    }

    /// The ring excludes a node that is silent on all links after the token timeout, without waiting for consensus.
    fn detection(&self, scenario: &Scenario) -> Option<Vec<Cost>> {
        let hosts = answered(&self.hosts).map(|(_, host)| host).filter(|_| !scenario.is_remote);
        let mut costs =
            vec![Cost::measured("token", hosts.clone().map(|host| host.token_ms).max()?)];
        if hosts.clone().any(|host| host.votes.as_ref().is_some_and(|votes| votes.device.is_some()))
        {
            costs.push(match hosts.filter_map(|host| host.quorum_ms).max() {
                Some(ms) => Cost::measured("quorum device", ms),
                None => Cost::guessed("quorum device", 0),
            });
        }
        Some(costs)
    }
}

fn varying(cib: &Document) -> BTreeSet<String> {
    let resources = cib.root().child("configuration").and_then(|it| it.child("resources"));
    let all = || resources.into_iter().flat_map(|it| it.descendants());
    let has_rule = |owner: Element<'_>| {
        owner
            .children_named("instance_attributes")
            .any(|set| set.child("rule").is_some() || set.attribute("id-ref").is_some())
    };
    let varies = |primitive: &Element<'_>| {
        let template =
            primitive.attribute("template").and_then(|id| all().find(|it| it.xml_id() == Some(id)));
        std::iter::successors(Some(*primitive), |it| it.parent()).chain(template).any(has_rule)
    };
    let primitives = all().filter(|it| it.name() == "primitive").filter(varies);
    primitives.filter_map(|it| it.xml_id().map(str::to_owned)).collect()
}

fn skip(id: &str) -> Finding {
    Finding::new(Verdict::Unknown, Check::Validation, format!("not checked: --skip {id}"))
}
