//! Judges whether a node can take over a resource.

use std::net::IpAddr;

use cib_model::agents::AgentKind;

use crate::drill::answer::{Found, Listener, Need, ResourceAnswer, Validation};
use crate::drill::duration::Times;
use crate::drill::hosts::{disagreement, unanswered};
use crate::drill::needs::{Comparison, Provided};
use crate::drill::report::{Check, Finding, Verdict};
use crate::drill::scenario::{Move, Primitive, Primitives, Scenario, subject};
use crate::drill::{Answers, Hosts};

/// Agents whose parameter names a path that exists only while the resource runs.
const PATH_PROVIDERS: [(&str, &str); 2] = [("Filesystem", "directory"), ("symlink", "link")];

fn creates_no_device(agent: &str) -> bool {
    let kind = AgentKind::of(agent);
    kind.is_address()
        || kind == AgentKind::FileSystem
        || matches!(agent, "symlink" | "IPsrcaddr" | "Route" | "Dummy")
}

/// How the shell library of OCF agents reports a missing program.
const NO_COMMAND: &str = "couldn't find command";

pub(crate) struct Judge<'j> {
    pub primitives: &'j Primitives,
    /// The same, read after the nodes have answered.
    pub later: &'j Primitives,
    pub hosts: &'j Hosts,
    pub answers: &'j Answers,
    pub times: &'j Times,
}

impl Judge<'_> {
    /// The findings about a move, including those on the node that would be tried next.
    pub fn takeover(&self, scenario: &Scenario, step: &Move) -> Vec<Finding> {
        let mut out = self.on_node(scenario, step, &step.target);
        for (action, timeout) in step.timeouts.iter().filter(|(_, timeout)| **timeout > 0) {
            let took = self.times.of(&step.resource, action, &step.target).unwrap_or(0);
            if took > timeout / 10 * 9 {
                let verdict = if took > *timeout { Verdict::WouldFail } else { Verdict::AtRisk };
                let text =
                    format!("its last {action} took {took} ms, and the timeout is {timeout} ms");
                out.push(Finding::new(verdict, Check::Placement, text));
            }
        }
        if let Some((next, _)) = &step.next {
            let alarms =
                self.on_node(scenario, step, next).into_iter().filter(|it| it.verdict.is_alarm());
            out.extend(alarms.map(|finding| Finding { verdict: Verdict::AtRisk, ..finding }));
        }
        out
    }

    /// The findings about a resource that do not depend on a failure.
    pub fn everywhere(&self, id: &str, primitive: &Primitive) -> Vec<Finding> {
        let answers =
            || self.hosts.keys().filter_map(|node| Some((node.as_str(), self.answer(node, id)?)));
        let mut out = Vec::new();
        for (node, answer) in answers() {
            let at_risk = |check, text| Finding::new(Verdict::AtRisk, check, text).on(node);
            if let Some(starter) = &answer.started_at_boot {
                let text = format!("{id} is also started at boot, by {starter}");
                out.push(at_risk(Check::Unmanaged, text));
            }
            if answer.is_running && !self.is_active(id, node) {
                out.push(at_risk(
                    Check::Unmanaged,
                    format!("{id} is running outside the cluster's control"),
                ));
            }
            if primitive.nodes.contains(node) {
                let secrets = answer.secrets.values().filter_map(|it| it.as_ref().err());
                out.extend(secrets.map(|fault| at_risk(Check::Secret, format!("{id}: {fault}"))));
                out.extend(
                    answer
                        .unusable
                        .iter()
                        .map(|fault| at_risk(Check::Agent, format!("{id}: {fault}"))),
                );
            }
        }
        let files =
            answers().filter_map(|(node, answer)| Some((node, answer.fingerprint.as_ref()?)));
        out.extend(disagreement(&primitive.agent, files));
        out
    }

    fn answer(&self, node: &str, resource: &str) -> Option<&ResourceAnswer> {
        self.answers.resources.get(&(node.to_owned(), resource.to_owned()))?.as_ref().ok()
    }

    /// Whether the cluster ran the resource there before or after the nodes were asked.
    fn is_active(&self, resource: &str, node: &str) -> bool {
        [self.primitives, self.later]
            .iter()
            .filter_map(|all| all.get(resource))
            .any(|it| it.nodes.contains(node))
    }

    /// A node on which the resource runs, preferably the failed one.
    fn source<'s>(
        &'s self,
        scenario: &Scenario,
        resource: &str,
    ) -> Option<(&'s str, &'s ResourceAnswer)> {
        let nodes = self.primitives.get(resource)?.nodes.iter();
        let answers = nodes.filter_map(|node| Some((node.as_str(), self.answer(node, resource)?)));
        answers.max_by_key(|(node, _)| *node == scenario.node)
    }

    fn on_node(&self, scenario: &Scenario, step: &Move, node: &str) -> Vec<Finding> {
        let (id, primitive) = (&step.resource, &self.primitives[&step.resource]);
        let unknown = |text| vec![Finding::new(Verdict::Unknown, Check::Node, text).on(node)];
        let (host, answer) = match (
            self.hosts.get(node),
            self.answers.resources.get(&(node.to_owned(), id.clone())),
        ) {
            (None, _) => {
                return unknown(
                    "not checked: remote nodes, guest nodes and bundles cannot be asked",
                );
            }
            (Some(Err(cause)), _) | (_, Some(Err(cause))) => {
                return vec![unanswered(node, cause, Check::Node)];
            }
            (Some(Ok(host)), _) if primitive.is_connection() && host.remote_key.is_none() => {
                let text = "the key for remote nodes is missing";
                return vec![Finding::new(Verdict::WouldFail, Check::Prerequisite, text).on(node)];
            }
            (Some(Ok(host)), Some(Ok(answer))) => (host, answer),
            (Some(Ok(_)), None) if !primitive.is_connection() => {
                return unknown(
                    "not checked: the cluster does not probe it there (resource-discovery)",
                );
            }
            (Some(Ok(_)), None) => {
                return unknown("not checked: a test would break the remote node's connection");
            }
        };
        if let Some(fault) = &answer.unusable {
            return vec![Finding::new(Verdict::WouldFail, Check::Agent, fault).on(node)];
        }
        let (source, provided) = (self.source(scenario, id), self.provided(scenario, step));
        let comparison = Comparison {
            target: answer,
            source,
            provided: &provided,
            is_clone: primitive.is_replicated,
            created: (kind(primitive) == "symlink").then_some("link"),
        };
        let mut out: Vec<Finding> = comparison.findings().collect();
        out.extend(secrets(answer, source));
        if !primitive.nodes.is_empty()
            && source.is_none_or(|(_, it)| it.fingerprint.is_none() && it.validation.is_some())
        {
            let text = "not compared with the node on which it runs";
            out.push(Finding::new(Verdict::Unknown, Check::Prerequisite, text));
        }
        let results = [&answer.validation, &answer.configuration_test].into_iter().flatten();
        out.extend(results.filter_map(|result| {
            self.quirk(id, answer, result)
                .or_else(|| validation(result, &comparison, kind(primitive)))
        }));
        // One line suffices for all that cannot be checked.
        let unknown = out.iter().rfind(|it| it.verdict == Verdict::Unknown).cloned();
        out.retain(|it| it.verdict != Verdict::Unknown);
        out.extend(unknown);
        if let Some((_, source)) =
            source.filter(|_| !self.is_active(id, node) && !answer.is_running)
        {
            let stops_another = scenario.actions().any(|action| {
                action.head.operation == "stop" && subject(action).is_some_and(|(_, on)| on == node)
            });
            out.extend(ports(&source.listeners, &host.listeners, stops_another));
        }
        out.into_iter().map(|finding| finding.on(node)).collect()
    }

    /// A failure that also occurs where the resource runs predicts nothing, unless it blames a program or a file,
    /// which may have changed everywhere since the start.
    fn quirk(&self, id: &str, answer: &ResourceAnswer, result: &Validation) -> Option<Finding> {
        let Validation::Failed { reason, .. } = result else { return None };
        let is_blamed = |need: &Need| need.value.starts_with('/') && reason.contains(&need.value);
        if reason.contains(NO_COMMAND) || answer.needs.iter().any(is_blamed) {
            return None;
        }
        let node = self.primitives.get(id)?.nodes.iter().find(|node| {
            let control = self.answers.controls.get(&((*node).clone(), id.to_owned()));
            let control = control.and_then(|it| it.as_ref().ok()?.validation.as_ref());
            matches!(control, Some(Validation::Failed { reason: same, .. }) if same == reason)
        })?;
        let text = format!("the validation also fails on {node}, where it runs ({reason})");
        Some(Finding::new(Verdict::Unknown, Check::Validation, text))
    }

    fn provided(&self, scenario: &Scenario, step: &Move) -> Provided {
        let mut out = Provided::default();
        for other in scenario
            .moves
            .iter()
            .filter(|it| it.target == step.target && it.resource != step.resource)
        {
            let (id, kind) = (&other.resource, kind(&self.primitives[&other.resource]));
            for (name, value) in &other.parameters {
                if PATH_PROVIDERS.contains(&(kind, name)) && value.starts_with('/') {
                    out.paths.push((value.clone(), id.clone()));
                } else if kind.starts_with("IP") && value.parse::<IpAddr>().is_ok() {
                    out.addresses.push((value.clone(), id.clone()));
                }
            }
            let mounts = |answer: Option<&ResourceAnswer>| -> Vec<String> {
                let needs = answer.into_iter().flat_map(|answer| &answer.needs);
                let mounts =
                    needs.filter(|it| matches!(it.found, Found::Directory { is_mount: true, .. }));
                mounts.map(|it| it.real.as_ref().unwrap_or(&it.value).clone()).collect()
            };
            let mounted = mounts(self.answer(&other.target, id));
            let own = mounts(self.source(scenario, id).map(|(_, answer)| answer));
            out.paths.extend(
                own.into_iter().filter(|it| !mounted.contains(it)).map(|it| (it, id.clone())),
            );
            if step.after.contains(id) && !creates_no_device(kind) {
                out.devices = Some(id.clone());
            }
        }
        // A resource's own mount point occurs among the paths of those that use it.
        let own = kind(&self.primitives[&step.resource]);
        out.paths.retain(|(path, _)| {
            !step
                .parameters
                .iter()
                .any(|(name, value)| value == path && PATH_PROVIDERS.contains(&(own, name)))
        });
        out
    }
}

/// The agent's name without standard and provider.
fn kind(primitive: &Primitive) -> &str {
    primitive.agent.rsplit(':').next().unwrap_or_default()
}

fn secrets<'a>(
    answer: &'a ResourceAnswer,
    source: Option<(&'a str, &'a ResourceAnswer)>,
) -> impl Iterator<Item = Finding> {
    answer.secrets.iter().filter_map(move |(name, secret)| match secret {
        Err(fault) => Some(Finding::new(Verdict::WouldFail, Check::Secret, fault)),
        Ok(fingerprint) => {
            let (node, source) = source?;
            let differs = source.secrets.get(name)?.as_ref().ok()? != fingerprint;
            let text = format!("the secret {name} differs from that on {node}");
            differs.then(|| Finding::new(Verdict::AtRisk, Check::Secret, text))
        }
    })
}

/// A failure proves nothing if it may concern something that another resource brings along.
fn validation(result: &Validation, comparison: &Comparison<'_>, kind: &str) -> Option<Finding> {
    let Comparison { target, source, provided, .. } = comparison;
    let (reason, output) = match result {
        Validation::Passed => return None,
        Validation::Inconclusive(reason) => {
            return Some(Finding::new(Verdict::Unknown, Check::Validation, reason));
        }
        Validation::Failed { reason, output, .. } => (reason, output),
    };
    let mut needs = target.needs.iter().chain(source.iter().flat_map(|(_, source)| &source.needs));
    let first_path = provided.paths.first().map(|(_, resource)| resource.as_str());
    let provider = (provided.mentioned(output))
        .or_else(|| needs.find_map(|need| provided.need(need)))
        .or(provided.devices.as_deref().filter(|_| AgentKind::of(kind) == AgentKind::Volume))
        .or(first_path.filter(|_| output.trim().is_empty()));
    Some(match provider {
        Some(provider) => {
            let text = format!("cannot be validated before {provider} runs here ({reason})");
            Finding::new(Verdict::Unknown, Check::Validation, text)
        }
        None if AgentKind::of(kind) == AgentKind::Volume && !reason.contains(NO_COMMAND) => {
            let text = format!("cannot be validated without access to devices ({reason})");
            Finding::new(Verdict::Unknown, Check::Validation, text)
        }
        None => Finding::new(Verdict::WouldFail, Check::Validation, reason),
    })
}

/// `may_be_freed`: the transition stops another resource on the node, which may be the holder.
fn ports<'l>(
    needed: &'l [Listener],
    taken: &'l [Listener],
    may_be_freed: bool,
) -> impl Iterator<Item = Finding> {
    needed.iter().filter_map(move |own| {
        let collides = |other: &&Listener| {
            let ips = [own.address.ip(), other.address.ip()].map(|ip| ip.to_canonical());
            (&own.protocol, own.address.port()) == (&other.protocol, other.address.port())
                && (ips[0] == ips[1] || ips.iter().any(IpAddr::is_unspecified))
        };
        let Listener { protocol, address, process } = taken.iter().find(collides)?;
        let verdict = if may_be_freed { Verdict::Unknown } else { Verdict::WouldFail };
        let text = format!("{protocol} port {} is in use by {process}", address.port());
        Some(Finding::new(verdict, Check::Prerequisite, text))
    })
}
