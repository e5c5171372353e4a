//! The limits and requirements that the configuration places on starting or promoting a resource, independent of any
//! transition.

use std::collections::BTreeMap;

use cib_model::settings::{NodeAttribute, Settings};
use cib_model::{DateTime, Document, schema};
use cib_text::without_number;

use crate::cluster::options::NoQuorumPolicy;
use crate::cluster::resource::Resource;
use crate::cluster::{Cluster, input};

/// The limits and requirements for starting or promoting one resource.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub struct StartRule {
    /// The maximum number of nodes on which the resource may be active under one id; `None` for an anonymous clone.
    pub max_active: Option<u32>,
    /// The maximum number of promoted instances.
    pub max_promoted: u32,
    /// Whether the resource may start only in a partition with quorum.
    pub needs_quorum: bool,
    /// Whether the resource may start only after lost nodes have been fenced.
    pub needs_fencing: bool,
    is_promotable: bool,
}

/// The [`StartRule`] of every resource.
#[derive(Debug, Clone)]
pub struct StartRules {
    by_resource: BTreeMap<String, StartRule>,
    fencing_enabled: bool,
    fencing_action: String,
    startup_fencing: bool,
    no_quorum_policy: NoQuorumPolicy,
}

impl StartRules {
    /// The rule for a resource or clone instance, in a partition that has quorum or not. A resource that is not
    /// configured gets the strictest rule.
    pub fn of(&self, resource: &str, is_quorate: bool) -> StartRule {
        let base = without_number(resource);
        let strictest = StartRule {
            max_active: Some(1),
            max_promoted: 1,
            needs_quorum: true,
            needs_fencing: true,
            is_promotable: false,
        };
        let rule = self.by_resource.get(base).copied().unwrap_or(strictest);
        // A frozen partition goes on managing what it runs, and cannot fence.
        let is_frozen = !is_quorate && self.no_quorum_policy == NoQuorumPolicy::Freeze;
        let ignores_quorum = is_frozen || self.no_quorum_policy == NoQuorumPolicy::Ignore;
        StartRule {
            needs_quorum: rule.needs_quorum && !ignores_quorum,
            needs_fencing: rule.needs_fencing && self.fencing_enabled && !is_frozen,
            ..rule
        }
    }

    /// The value of the cluster option `fencing-enabled`.
    pub fn fencing_enabled(&self) -> bool {
        self.fencing_enabled
    }

    /// Whether a node that was never seen has to be fenced (`startup-fencing`, if fencing is enabled).
    pub fn startup_fencing(&self) -> bool {
        self.startup_fencing
    }
}

impl StartRules {
    /// Whether a primitive of this id is configured.
    pub fn contains(&self, resource: &str) -> bool {
        self.by_resource.contains_key(resource)
    }

    /// Whether a partition without quorum recovers the resource, and if so, whether it also promotes it.
    pub fn recovery_without_quorum(&self, resource: &str) -> Option<bool> {
        match self.no_quorum_policy {
            NoQuorumPolicy::Freeze => Some(true),
            NoQuorumPolicy::Demote if self.of(resource, true).is_promotable => Some(false),
            _ => None,
        }
    }

    /// The value of `fencing-action`, if a partition with or without quorum may fence a node that it cannot reach.
    pub fn fencing_action(&self, is_quorate: bool) -> Option<&str> {
        let may_fence =
            self.fencing_enabled && (is_quorate || self.no_quorum_policy == NoQuorumPolicy::Ignore);
        may_fence.then_some(&self.fencing_action)
    }
}

/// Reads the rules from the configuration of a CIB of any schema. Pure, like [`plan`](crate::plan()).
///
/// ```
/// use cib_model::{DateTime, Document};
///
/// let cib = Document::parse(r#"<cib validate-with="pacemaker-4.0"><configuration><crm_config/><nodes/>
///   <resources>
///     <primitive id="ip" class="ocf" provider="heartbeat" type="IPaddr2"/>
///     <clone id="all"><primitive id="ping" class="ocf" provider="pacemaker" type="ping"/></clone>
///   </resources><constraints/></configuration><status/></cib>"#)?;
/// let rules = policy_engine::start_rules(&cib, DateTime::from_epoch(1_790_000_000, 0));
/// assert_eq!(rules.of("ip", true).max_active, Some(1));
/// assert_eq!(rules.of("ping", true).max_active, None);
/// # Ok::<(), cib_model::ParseError>(())
/// ```
pub fn start_rules(cib: &Document, now: DateTime) -> StartRules {
    let document = upgraded_configuration(cib);
    let generated = input::generate(&document);
    let cluster = Cluster::read_configuration(&document, &generated, now);
    let mut by_resource = BTreeMap::new();
    for resource in cluster.resources.iter().filter(|resource| resource.is_primitive()) {
        if !by_resource.contains_key(&*resource.base_id) {
            by_resource.insert(resource.base_id.to_string(), rule(&cluster, resource));
        }
    }
    StartRules {
        by_resource,
        fencing_enabled: cluster.options.fencing_enabled,
        fencing_action: cluster.options.fencing_action.clone(),
        startup_fencing: cluster.options.startup_fencing,
        no_quorum_policy: cluster.options.no_quorum_policy,
    }
}

/// Whether a resource could be active on a node that has no quorum and has stopped all that it knew of. That is so if
/// one may start without quorum, or is unmanaged and so may have been started by hand. Reads a CIB or its `configuration`.
pub fn allows_activity_without_quorum(cib: &Document, now: DateTime) -> bool {
    let mut document = Document::new("cib");
    let configuration = cib.root().child("configuration").unwrap_or(cib.root());
    document.copy_subtree(document.root_id(), configuration);
    document.append_element(document.root_id(), "status");
    let generated = input::generate(&document);
    let cluster = Cluster::read_configuration(&document, &generated, now);
    let settings = Settings::at(&document, now);
    let may_start = |resource: &Resource<'_>| match cluster.options.no_quorum_policy {
        NoQuorumPolicy::Ignore | NoQuorumPolicy::Freeze => true,
        NoQuorumPolicy::Demote if resource.flags.promotable => true,
        _ => !rule(&cluster, resource).needs_quorum,
    };
    let mut resources = cluster
        .resources
        .iter()
        .filter(|resource| resource.is_primitive() && !resource.flags.fence_device);
    resources.any(|resource| !resource.flags.managed || may_start(resource))
        || cluster
            .nodes
            .iter()
            .any(|node| settings.permanent(&node.name).flag(NodeAttribute::Maintenance))
}

/// A copy of a CIB or its `configuration`, without the status, which is most of a large CIB.
pub(crate) fn upgraded_configuration(cib: &Document) -> Document {
    let mut copy = Document::new("cib");
    let root = copy.root_id();
    cib.root().attributes().for_each(|(name, value)| copy.set_attribute(root, name, value));
    let whole = Some(cib.root()).filter(|root| root.name() == "configuration");
    if let Some(configuration) = whole.or(cib.root().child("configuration")) {
        copy.copy_subtree(root, configuration);
    }
    copy.append_element(root, "status");
    // A CIB that cannot be upgraded gets no transition either.
    let _ = schema::upgrade(&mut copy);
    copy
}

fn rule(cluster: &Cluster<'_>, resource: &Resource<'_>) -> StartRule {
    let mut ancestors = std::iter::successors(resource.parent, |id| cluster.resource(*id).parent);
    let clone = ancestors.find_map(|id| cluster.resource(id).as_clone());
    StartRule {
        max_active: (clone.is_none() || resource.flags.unique).then_some(1),
        max_promoted: clone.map_or(1, |clone| clone.promoted_max),
        needs_quorum: resource.requires.quorum || resource.requires.fencing,
        needs_fencing: resource.requires.fencing,
        is_promotable: resource.flags.promotable,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn pairs(kind: &str, pairs: &[(&str, &str)]) -> String {
        let pair = |(name, value): &(&str, &str)| {
            format!("<nvpair id='{kind}-{name}' name='{name}' value='{value}'/>")
        };
        format!("<{kind} id='{kind}'>{}</{kind}>", pairs.iter().map(pair).collect::<String>())
    }

    fn rules(options: &[(&str, &str)], resources: &str) -> StartRules {
        let options = pairs("cluster_property_set", options);
        let text = format!(
            "<cib validate-with='pacemaker-3.9' admin_epoch='0' epoch='1' num_updates='0'>\
             <configuration><crm_config>{options}</crm_config>\
             <nodes><node id='1' uname='a'/><node id='2' uname='b'/></nodes><resources>{resources}</resources>\
             <constraints/></configuration><status/></cib>"
        );
        start_rules(&Document::parse(&text).unwrap(), DateTime::from_epoch(0, 0))
    }

    fn primitive(content: &str) -> String {
        format!("<primitive id='r' class='ocf' provider='p' type='T'>{content}</primitive>")
    }

    #[test]
    fn limits_follow_the_kind_of_resource() {
        let r = primitive("");
        let clone = |meta| format!("<clone id='c'>{}{r}</clone>", pairs("meta_attributes", meta));
        for (resources, limits) in [
            (format!("<group id='g'>{r}</group>"), (Some(1), 1)),
            (clone(&[("globally-unique", "true")]), (Some(1), 1)),
            (clone(&[("promotable", "true"), ("promoted-max", "2")]), (None, 2)),
            (format!("<master id='m'><group id='g'>{r}</group></master>"), (None, 1)),
            (
                format!(
                    "<bundle id='b'><podman image='i' replicas='2' promoted-max='2'/>\
                     <network control-port='3121'/>{r}</bundle>"
                ),
                (None, 2),
            ),
        ] {
            let rule = rules(&[], &resources).of("r:1", true);
            assert_eq!((rule.max_active, rule.max_promoted), limits, "{resources}");
        }
    }

    #[test]
    fn requirements_follow_requires_and_the_cluster_options() {
        let policy = |value| ("no-quorum-policy", value);
        for (option, requires, is_quorate, needs) in [
            (policy("stop"), "fencing", false, (true, true)),
            (policy("stop"), "quorum", true, (true, false)),
            (policy("stop"), "nothing", true, (false, false)),
            (policy("ignore"), "fencing", false, (false, true)),
            (policy("freeze"), "fencing", true, (true, true)),
            (policy("freeze"), "fencing", false, (false, false)),
            (("stonith-enabled", "false"), "fencing", true, (true, false)),
        ] {
            let resource = primitive(&pairs("meta_attributes", &[("requires", requires)]));
            let rule = rules(&[option], &resource).of("r", is_quorate);
            assert_eq!((rule.needs_quorum, rule.needs_fencing), needs, "{option:?} {requires}");
        }
    }

    #[test]
    fn only_managed_resources_that_need_quorum_leave_an_idle_node_idle() {
        for (option, class, meta, is_allowed) in [
            (("no-quorum-policy", "stop"), "lsb", ("priority", "1"), false),
            (("no-quorum-policy", "stop"), "stonith", ("requires", "nothing"), false),
            (("no-quorum-policy", "stop"), "lsb", ("requires", "nothing"), true),
            (("no-quorum-policy", "stop"), "lsb", ("is-managed", "false"), true),
            (("no-quorum-policy", "stop"), "lsb", ("maintenance", "true"), true),
            (("no-quorum-policy", "freeze"), "lsb", ("priority", "1"), true),
            (("no-quorum-policy", "ignore"), "lsb", ("priority", "1"), true),
            (("maintenance-mode", "true"), "lsb", ("priority", "1"), true),
        ] {
            let (options, meta) =
                (pairs("cluster_property_set", &[option]), pairs("meta_attributes", &[meta]));
            let text = format!(
                "<configuration><crm_config>{options}</crm_config><nodes><node id='1' uname='a'/></nodes>\
                 <resources><primitive id='r' class='{class}' type='t'>{meta}</primitive></resources></configuration>"
            );
            let found = allows_activity_without_quorum(
                &Document::parse(&text).unwrap(),
                DateTime::from_epoch(0, 0),
            );
            assert_eq!(found, is_allowed, "{text}");
        }
    }
}
