//! Checks that the nodes have the agents and units that a plan introduces.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use cib_model::{Document, Element};
use cib_text::without_number;
use policy_engine::Options;
use policy_engine::explain::Placement;
use policy_engine::forecast::Forecast;
use policy_engine::lint::{self, Code, Severity, Suppression};
use policy_engine::status::{NodeKind, NodeState, Status};

use crate::{Finding, Plan};

/// Agents that the cluster implements itself.
const BUILT_IN: [&str; 2] = ["ocf:pacemaker:remote", "stonith:fence_watchdog"];
/// The ends of the names of agents and units that make files appear.
const MOUNTS: [&str; 4] = [":Filesystem", ":ZFS", ":symlink", ".mount"];

/// Whether a node has an agent.
#[derive(Debug, Clone)]
pub enum Presence {
    Installed,
    /// With the node's description of the fault.
    Missing(String),
    /// With the reason why the node did not answer.
    Unknown(String),
}

/// The agents to look for, by node.
pub type Questions<'q> = BTreeMap<&'q str, BTreeSet<&'q str>>;
/// By node and agent.
pub type Answers = BTreeMap<(String, String), Presence>;

/// The agent of each primitive. That of a bundle's primitive is in the image, and is left out.
fn agents(cib: &Document) -> BTreeMap<&str, String> {
    let section = cib.root().child("configuration").and_then(|it| it.child("resources"));
    let primitives = section.into_iter().flat_map(Element::descendants).filter(|it| {
        it.name() == "primitive" && it.parent().is_some_and(|parent| parent.name() != "bundle")
    });
    let named = primitives.filter_map(|it| {
        let source = it.attribute("template").and_then(|id| cib.get_by_id(id)).unwrap_or(it);
        let provider =
            source.attribute("provider").filter(|_| source.attribute("class") == Some("ocf"));
        let parts = [source.attribute("class"), provider, source.attribute("type")];
        Some((it.xml_id()?, Vec::from_iter(parts.into_iter().flatten()).join(":")))
    });
    named.collect()
}

/// The primitives that start on a node, in order.
fn starts<'f>(forecast: &'f Forecast, node: &'f str) -> impl Iterator<Item = &'f str> {
    let all = forecast.operations.iter().filter(move |it| it.action == "start" && it.node == node);
    all.map(|it| without_number(&it.resource))
}

/// Whether location constraints allow a primitive on a node.
fn may_run(placements: &[Placement], id: &str, node: &str) -> bool {
    let allows = |placement: &Placement| {
        placement.nodes.iter().filter(|it| it.node == node).any(|it| {
            !it.contributions.iter().any(|step| {
                matches!(step.source.kind, "location" | "discovery" | "nesting")
                    && step.after.value() < 0
                    && step.change() < 0
            })
        })
    };
    placements.iter().filter(|it| it.base_id == id).any(|own| {
        allows(own) && placements.iter().filter(|it| it.parts.contains(&own.resource)).all(allows)
    })
}

impl Plan {
    /// Adds a finding for each new agent that a node lacks. `ask` is called only if the plan introduces one.
    pub fn check_installed(&mut self, ask: impl FnOnce(Questions<'_>) -> Option<Answers>) {
        let Some(forecast) = &self.forecast else { return };
        let (old, new) = (agents(&self.current), agents(&self.rendered.cib));
        let introduced = Vec::from_iter(new.iter().filter(|(id, agent)| {
            old.get(*id) != Some(agent) && !BUILT_IN.contains(&agent.as_str())
        }));
        if introduced.is_empty() {
            return;
        }
        let (cib, now) = (forecast.cib(), self.proposal.now());
        let status = Status::of_current(cib, now);
        let explained =
            policy_engine::plan(cib, now, &Options { explain: true, ..Options::default() });
        let placements = explained.record.map(|it| it.placements).unwrap_or_default();
        let (mut questions, mut places) = (Questions::new(), Vec::new());
        for node in status.nodes().iter().filter(|node| node.state == NodeState::Online) {
            for &(&id, agent) in &introduced {
                let is_started = starts(forecast, &node.name).any(|it| it == id);
                if is_started || may_run(&placements, id, &node.name) {
                    places.push((id, agent, node.name.as_str(), is_started));
                    if node.kind == NodeKind::Cluster {
                        questions.entry(&node.name).or_default().insert(agent);
                    }
                }
            }
        }
        let Some(answers) = ask(questions) else { return };
        let remote = Presence::Unknown("it is a remote or guest node".to_owned());
        let (mut missing, mut unknown) =
            (BTreeMap::<_, Vec<_>>::new(), BTreeMap::<_, BTreeSet<_>>::new());
        for (id, agent, node, is_started) in places {
            let on = |node: &str| answers.get(&(node.to_owned(), agent.clone())).unwrap_or(&remote);
            // A file system does not hold the agent if that is missing where it is already mounted.
            let may_hold = |mount: &&str| {
                new.get(mount).is_some_and(|it| MOUNTS.iter().any(|end| it.ends_with(end)))
                    && !forecast
                        .before
                        .nodes_of(mount)
                        .iter()
                        .any(|it| matches!(on(it), Presence::Missing(_)))
            };
            match on(node) {
                Presence::Installed => {}
                Presence::Unknown(reason) => {
                    unknown.entry((node, reason)).or_default().insert(agent.as_str());
                }
                Presence::Missing(fault) => {
                    let mut earlier =
                        starts(forecast, node).take_while(|it| is_started && *it != id);
                    missing
                        .entry((id, fault, is_started, earlier.find(may_hold)))
                        .or_default()
                        .push(node);
                }
            }
        }
        self.verification.notes.extend(unknown.into_iter().map(|((node, reason), agents)| {
            format!(
                "not checked whether {node} has {}: {reason}",
                Vec::from_iter(agents).join(", ")
            )
        }));
        let findings = missing.into_iter().map(|((id, fault, is_started, mount), nodes)| {
            let verb = if is_started { "would start" } else { "may run" };
            let mut text = format!("{id} {verb} on {}, where {fault}", nodes.join(", "));
            text.extend(mount.map(|mount| format!(", unless {mount} provides it")));
            let mut finding = lint::Finding::new(Code::MissingAgent, id, text);
            if !is_started || mount.is_some() {
                finding.severity = Severity::Warning;
            }
            finding
        });
        self.add_findings(findings.collect());
    }

    fn add_findings(&mut self, findings: Vec<lint::Finding>) {
        // `plan` has already rejected invalid ones.
        let unstored = self.proposal.policy.unstored_suppressions().unwrap_or_default();
        let (open, suppressed) = Suppression::split(findings, &self.rendered.cib, &unstored);
        let positions = self.proposal.policy.positions();
        let position = |id: &str| positions.as_ref()?.of(self.rendered.path_of(id)?);
        let all = &mut self.verification.findings;
        all.extend(
            open.into_iter().map(|lint| Finding { position: position(&lint.subject), lint }),
        );
        all.sort_by_key(|finding| Reverse(finding.lint.severity));
        self.verification.suppressed += suppressed.len();
    }
}
