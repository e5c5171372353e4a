//! Checks each primitive's configuration against its agent's metadata.

use super::agents::{Agent, AgentLookup, Cache, Parameter, full_name};
use super::{Code, Finding, Severity, pairs, settings, values};
use crate::cluster::Cluster;
use crate::cluster::history::definition_changes::Remedy;
use crate::cluster::resource::{OperationDefinition, Resource};
use crate::model::ids::ResourceId;
use crate::model::nearest::nearest;
use crate::model::role::Role;
use crate::options::{self, OPERATIONS};
use cib_model::Element;
use cib_model::configuration::ownership::is_agent_state;
use cib_model::scalar::parse_interval_ms;
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

/// Parameters that OCF agents take without listing them.
const OCF_PARAMETERS: &[&str] = &["trace_ra", "trace_file", "trace_dir", "OCF_CHECK_LEVEL"];
/// Parameters that the fencer reads besides those in its table.
const FENCER_PARAMETERS: &[&str] = &["provides", "stonith-timeout", "priority"];
/// Parameters that the fencer passes to a fence agent.
const SUPPLIED: &[&str] = &["action", "nodename", "plug", "port"];

const LOCAL_FILE_SYSTEMS: &[&str] = &["btrfs", "ext2", "ext3", "ext4", "xfs"];

/// One instance of each `primitive` in the configuration.
pub(super) fn configured(cluster: &Cluster<'_>) -> Vec<ResourceId> {
    let section = cluster.document.root().child("configuration").and_then(|c| c.child("resources"));
    let elements = section.into_iter().flat_map(Element::descendants);
    let ids = elements.filter(|element| element.name() == "primitive").filter_map(Element::xml_id);
    let found = ids.filter_map(|id| cluster.resource_named(id));
    found
        .filter(|r| cluster.resource(*r).is_primitive() && !cluster.resource(*r).flags.removed)
        .collect()
}

pub(super) fn check(cluster: &Cluster<'_>, agents: &Cache, ring: &[IpAddr]) -> Vec<Finding> {
    let healthy = cluster.resources.iter().filter(|r| !r.active_on.is_empty() && !r.flags.failed);
    let running: BTreeSet<&str> = healthy.map(|r| &*r.base_id).collect();
    let redefined = cluster
        .redefinitions
        .iter()
        .filter(|r| matches!(r.remedy, Remedy::Replace | Remedy::Repeat));
    let changed: BTreeSet<&str> =
        redefined.map(|r| &*cluster.resource(r.resource).base_id).collect();
    let mut identities = BTreeMap::new();
    let mut out = Vec::new();
    for id in configured(cluster) {
        let resource = cluster.resource(id);
        let primitive = Primitive { cluster, id, resource, agent: full_name(resource) };
        let runs = running.contains(&*resource.base_id) && !changed.contains(&*resource.base_id);
        let mut described = None;
        match agents.get(&primitive.agent) {
            // The executor implements connections itself.
            _ if resource.flags.remote_connection => continue,
            AgentLookup::Found(agent) => described = Some(agent),
            AgentLookup::Missing { installed } if !runs => {
                out.push(primitive.unknown_agent(installed))
            }
            _ => {}
        }
        if let Some(agent) = described {
            out.extend(primitive.unknown_parameters(agent));
            out.extend(primitive.missing_parameters(agent).filter(|_| !runs));
            out.extend(primitive.duplicate(agent, &mut identities));
            out.extend(primitive.unpromotable(agent));
            out.extend(primitive.unnotified(agent));
            out.extend(primitive.unknown_fence_actions(agent));
        }
        out.extend(primitive.misplaced_meta_attributes(described));
        out.extend(primitive.mounted_twice());
        out.extend(primitive.invalid_parameters(described, ring));
        out.extend(primitive.unknown_operations(described));
        out.extend(primitive.ineffective_operations());
        out.extend(primitive.unmonitored());
    }
    out
}

pub(super) fn short_timeouts(
    cluster: &Cluster<'_>,
    advised: &dyn Fn(&str, &str) -> Option<u64>,
) -> Vec<Finding> {
    let mut out = Vec::new();
    for r in configured(cluster) {
        let (id, agent) = (&cluster.resource(r).base_id, full_name(cluster.resource(r)));
        out.extend(cluster.definition(r).operations.iter().filter_map(|op| {
            let timeout = op.element.attribute("timeout")?;
            let (given, least) = (parse_interval_ms(timeout).ok()?, advised(&agent, op.name)?);
            let (name, seconds) = (op.name, least.div_ceil(1000));
            let text = format!(
                "{name} of {id} has timeout {timeout}; its agent advises at least {seconds} s"
            );
            (given < least)
                .then(|| Finding::new(Code::ShortTimeout, id, text).at(op.element.xml_id()))
        }));
    }
    out
}

struct Primitive<'c, 'd> {
    cluster: &'c Cluster<'d>,
    id: ResourceId,
    resource: &'c Resource<'d>,
    agent: String,
}

/// An agent with the values of its unique parameters.
type Identity<'d> = (String, Vec<Option<&'d str>>);

impl<'c, 'd> Primitive<'c, 'd> {
    fn name(&self) -> &'c str {
        &self.resource.base_id
    }

    fn operations(&self) -> &'c [OperationDefinition<'d>] {
        &self.cluster.definition(self.id).operations
    }

    /// The parameters set on one resource, under any rule.
    fn parameters_of(&self, r: ResourceId) -> Vec<(&'d str, Element<'d>)> {
        let blocks = self.cluster.definition(r).element.children_named("instance_attributes");
        blocks.flat_map(|block| pairs(self.cluster, block)).collect()
    }

    /// The name under which the agent reads a parameter. Fence agents take a hyphen for an underscore.
    fn as_read<'n>(&self, agent: &'n Agent, name: &'n str) -> &'n str {
        let is_lenient =
            self.resource.flags.fence_device && self.resource.agent.starts_with("fence_");
        let own =
            agent.parameter(&name.replace('-', "_")).filter(|own| is_lenient && !own.deprecated);
        own.map_or(name, |own| &own.name)
    }

    fn is_promotable(&self) -> bool {
        self.cluster.resource(self.cluster.top(self.id)).flags.promotable
    }

    /// No other agent is suggested: one with a similar name, such as `external/ssh` for `external/sbd`, does something
    /// else. It is only a note if this host lacks the whole provider, unless that looks misspelt.
    fn unknown_agent(&self, installed: &[String]) -> Finding {
        let (family, _) = self.agent.rsplit_once(':').unwrap_or_default();
        let mut families = installed.iter().filter_map(|name| Some(name.rsplit_once(':')?.0));
        let is_suspect =
            nearest(family, families.clone()).is_some() || families.any(|it| it == family);
        let text = format!(
            "{} is not checked: its agent {} is not installed here",
            self.name(),
            self.agent
        );
        let severity = if is_suspect { Severity::Warning } else { Severity::Note };
        Finding { severity, ..Finding::on(Code::UnknownAgent, self.name(), text) }
    }

    fn invalid_parameters(&self, agent: Option<&Agent>, ring: &[IpAddr]) -> Vec<Finding> {
        let finding = |(name, pair): (&str, Element<'_>)| {
            let value = pair.attribute("value").filter(|it| !values::is_placeholder(it))?;
            let (code, problem) = match values::address(self.resource.agent, name, value, ring) {
                Some((code, problem)) => (code, problem.to_owned()),
                None => (
                    Code::ParameterType,
                    format!(
                        "should be {}",
                        agent?.parameter(self.as_read(agent?, name))?.expected(value)?
                    ),
                ),
            };
            let text = format!("{name} of {} {problem}", self.name());
            Some(Finding::new(code, self.name(), text).at(pair.xml_id()))
        };
        self.parameters_of(self.id).into_iter().filter_map(finding).collect()
    }

    /// Those that need no metadata to be found: a unit or script has no parameters, and few agents have these names.
    fn misplaced_meta_attributes(&self, agent: Option<&Agent>) -> Vec<Finding> {
        let has_none =
            ["systemd:", "lsb:", "service:"].iter().any(|class| self.agent.starts_with(class));
        let is_misplaced = |name: &str| match agent {
            Some(agent) => settings::is_health_setting(name) && agent.parameter(name).is_none(),
            None => {
                settings::is_health_setting(name) || has_none && settings::is_meta_attribute(name)
            }
        };
        let misplaced =
            self.parameters_of(self.id).into_iter().filter(|(name, _)| is_misplaced(name));
        misplaced.map(|(name, pair)| settings::in_wrong_table(self.name(), name, pair)).collect()
    }

    fn unknown_parameters(&self, agent: &Agent) -> Vec<Finding> {
        let is_device = self.resource.flags.fence_device;
        let fencer = if is_device { options::fencing() } else { Vec::new() };
        let implied = if is_device { FENCER_PARAMETERS } else { OCF_PARAMETERS };
        let own = agent.parameters.iter().map(|parameter| parameter.name.as_str());
        let known: Vec<&str> =
            own.chain(fencer.iter().map(|o| &*o.name)).chain(implied.to_vec()).collect();
        let unknown = self
            .parameters_of(self.id)
            .into_iter()
            .filter(|(name, _)| !known.contains(&self.as_read(agent, name)))
            .filter(|(name, pair)| !settings::is_health_setting(name) && !is_agent_state(*pair));
        let (id, agent) = (self.name(), &self.agent);
        let finding = |(name, pair): (&str, Element<'_>)| {
            let text = format!("{id} sets the parameter {name}, which {agent} does not have");
            let mut finding = Finding::new(Code::UnknownParameter, id, text).at(pair.xml_id());
            if settings::is_meta_attribute(name) {
                finding.message.push_str("; it is a meta attribute");
                return finding;
            }
            finding.suggesting(nearest(name, known.iter().copied()))
        };
        unknown.map(finding).collect()
    }

    fn missing_parameters(&self, agent: &Agent) -> Option<Finding> {
        let lineage = std::iter::successors(Some(self.id), |r| self.cluster.resource(*r).parent);
        let pairs = Vec::from_iter(lineage.flat_map(|r| self.parameters_of(r)));
        let mut set = Vec::from_iter(pairs.iter().map(|(name, _)| self.as_read(agent, name)));
        if self.resource.flags.fence_device {
            let arguments = pairs.iter().filter(|(name, _)| *name == "pcmk_host_argument");
            set.extend(arguments.filter_map(|(_, pair)| pair.attribute("value")));
            set.extend(SUPPLIED);
        }
        // Such a fence agent declares its address optional, because the plug can stand in for it.
        let needs_address = agent.parameter("port_as_ip").is_some() && !set.contains(&"port_as_ip");
        let is_missing = |p: &&Parameter| {
            (p.required || needs_address && p.name == "ip")
                && !p.deprecated
                && !p.obsoletes.iter().chain([&p.name]).any(|name| set.contains(&name.as_str()))
        };
        let missing = Vec::from_iter(agent.parameters.iter().filter(is_missing).map(|p| &*p.name));
        let text =
            format!("{} lacks {}, which {} requires", self.name(), missing.join(", "), self.agent);
        (!missing.is_empty()).then(|| Finding::on(Code::MissingParameter, self.name(), text))
    }

    fn duplicate(
        &self,
        agent: &Agent,
        seen: &mut BTreeMap<Identity<'d>, &'c str>,
    ) -> Option<Finding> {
        let values = self.cluster.definition(self.id).plain_parameters.as_ref()?;
        let unique = || agent.parameters.iter().filter(|parameter| parameter.unique);
        let identifying = unique().find(|p| p.required && values.get(&p.name).is_some())?;
        let identity = (self.agent.clone(), unique().map(|p| values.get(&p.name)).collect());
        let other = seen.insert(identity, self.name())?;
        let text = format!("{} has the same {} as {other}", self.name(), identifying.name);
        Some(Finding::on(Code::DuplicateResource, self.name(), text))
    }

    fn mounted_twice(&self) -> Option<Finding> {
        let values = self.cluster.definition(self.id).plain_parameters.as_ref()?;
        let kind = values.get("fstype").filter(|it| LOCAL_FILE_SYSTEMS.contains(it))?;
        let is_cloned = self.cluster.resource(self.cluster.top(self.id)).is_clone();
        let text =
            format!("{} is cloned, but only one node at a time may mount {kind}", self.name());
        let remedy = "Do not clone it, or use a cluster file system.";
        (self.resource.agent == "Filesystem" && is_cloned && values.get("force_clones").is_none())
            .then(|| Finding { remedy, ..Finding::on(Code::DuplicateResource, self.name(), text) })
    }

    fn unknown_fence_actions(&self, agent: &Agent) -> Vec<Finding> {
        let finding = |(name, pair): (&str, Element<'_>)| {
            name.strip_prefix("pcmk_")?.strip_suffix("_action")?;
            let action = pair.attribute("value").filter(|it| !agent.has_action(it))?;
            let text = format!(
                "{name} of {} is '{action}', which {} does not have",
                self.name(),
                self.agent
            );
            Some(Finding::new(Code::UnknownOperation, self.name(), text).at(pair.xml_id()))
        };
        // The metadata of a Linux-HA plugin lists no fencing actions.
        let pairs = self.parameters_of(self.id).into_iter().filter(|_| agent.has_action("off"));
        pairs.filter_map(finding).collect()
    }

    /// Members of a cloned group are left out: only one of them needs to have roles.
    fn unpromotable(&self, agent: &Agent) -> Option<Finding> {
        let is_alone = self.resource.parent.is_some_and(|p| self.cluster.resource(p).is_clone());
        let can = agent.has_action("promote");
        let text =
            format!("{} is promotable, but {} has no promote action", self.name(), self.agent);
        (is_alone && self.is_promotable() && !can)
            .then(|| Finding::on(Code::NotPromotable, self.name(), text))
    }

    /// The demonstration agent `Stateful` accepts notifications, but does not need them.
    fn unnotified(&self, agent: &Agent) -> Option<Finding> {
        let clone = self.cluster.resource(self.cluster.top(self.id));
        let id = &self.cluster.resource(self.cluster.outermost(self.id)).base_id;
        let needs = agent.has_action("promote")
            && agent.has_action("notify")
            && self.resource.agent != "Stateful";
        let text =
            format!("{id} does not set notify, so {} is not notified of promotions", self.agent);
        (needs && self.is_promotable() && !clone.flags.notify && !self.resource.flags.notify)
            .then(|| Finding::on(Code::NoNotify, id, text))
    }

    /// Without metadata, only names that are close to a standard one.
    fn unknown_operations(&self, agent: Option<&Agent>) -> Vec<Finding> {
        let own = agent.into_iter().flat_map(|agent| &agent.actions).map(|(name, _)| name.as_str());
        let known: Vec<&str> = OPERATIONS.iter().copied().chain(own).collect();
        let unknown = self.operations().iter().filter(|op| !known.contains(&op.name));
        let finding = |op: &OperationDefinition<'_>| {
            let meant = nearest(op.name, known.iter().copied());
            let (id, name) = (self.name(), op.name);
            let text = format!("{id} has the operation {name}, which {} does not have", self.agent);
            let finding = Finding::new(Code::UnknownOperation, id, text).at(op.element.xml_id());
            (agent.is_some() || meant.is_some()).then(|| finding.suggesting(meant))
        };
        unknown.filter_map(finding).collect()
    }

    fn ineffective_operations(&self) -> Vec<Finding> {
        const ONE_TIME: [&str; 6] =
            ["start", "stop", "promote", "demote", "migrate_to", "migrate_from"];
        let (id, mut seen) = (self.name(), BTreeSet::new());
        let recurring = self.operations().iter().filter(|op| op.interval_ms > 0 && op.enabled);
        let finding = |op: &'c OperationDefinition<'d>| {
            let (name, interval) = (op.name, op.element.attribute("interval").unwrap_or_default());
            let (code, problem) = if ONE_TIME.contains(&name) {
                (Code::IneffectiveSetting, "is ignored: this action cannot recur")
            } else if !seen.insert((name, op.interval_ms)) {
                (Code::DuplicateOperation, "is defined twice; each role needs another interval")
            } else {
                return None;
            };
            let text = format!("{name} of {id} with interval {interval} {problem}");
            Some(Finding::new(code, id, text).at(op.element.xml_id()))
        };
        recurring.filter_map(finding).collect()
    }

    /// Fence devices are left out: they are used whether or not they are monitored. So is a resource whose only monitors
    /// are disabled, or that gets the default monitor of self-healing.
    fn unmonitored(&self) -> Option<Finding> {
        let mut all = self.operations().iter().filter(|op| op.name == "monitor").peekable();
        if (all.peek().is_some() || self.cluster.options.self_healing) && all.all(|op| !op.enabled)
        {
            return None;
        }
        let monitors = self.operations().iter();
        let monitors =
            monitors.filter(|op| op.name == "monitor" && op.interval_ms > 0 && op.enabled);
        let roles: Vec<Option<Role>> =
            monitors.map(|op| op.element.attribute("role").and_then(Role::parse)).collect();
        let what = if roles.iter().all(|role| *role == Some(Role::Stopped)) {
            ""
        } else if self.is_promotable() && !roles.contains(&Some(Role::Promoted)) {
            " for the promoted role"
        } else if self.is_promotable()
            && roles.iter().all(|role| matches!(role, Some(Role::Promoted | Role::Stopped)))
        {
            " for the unpromoted role"
        } else {
            return None;
        };
        let id = self.name();
        let text =
            format!("{id} has no recurring monitor{what}, so its failure would go unnoticed");
        (!self.resource.flags.fence_device).then(|| Finding::on(Code::NoMonitor, id, text))
    }
}
