//! The node attributes that resource agents set.

use super::Cluster;
use super::resource::Resource;
use crate::model::ids::{NodeId, ResourceId};
use crate::model::notes::Notes;
use cib_model::scalar::parse_interval_ms;
use cib_model::{Document, Element};
use std::time::Duration;

/// Ends the id of a transient attribute whose value a simulation has chosen. An assumption replaces such a value.
pub const PRESUMED: &str = "-presumed";

/// The promotion scores of `ocf:understudy:postgresql`.
pub const REPLICA_SCORE: &str = "100";
pub const PRIMARY_SCORE: &str = "1000";

/// The attribute of one resource.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Published {
    pub name: String,
    /// On a healthy node where the resource runs.
    pub value: String,
    pub kind: Kind,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Kind {
    /// `ocf:pacemaker:attribute`, with its value after a stop.
    Attribute(String),
    /// `ocf:pacemaker:ping`. A stop deletes the attribute after `dampen`, unless a start is quicker.
    Ping { dampen: Duration, start: Duration },
    /// `ocf:pacemaker:HealthCPU`. The attribute outlasts a stop.
    Health,
    /// `ocf:understudy:postgresql`.
    Score,
    /// A monitoring agent that this project does not ship, and does not simulate.
    Foreign,
}

impl Published {
    pub fn by<'p>(
        provider: Option<&str>,
        agent: &str,
        id: &str,
        parameter: impl Fn(&str) -> Option<&'p str>,
    ) -> Option<Published> {
        let text = |name, default: &str| {
            parameter(name).filter(|value| !value.is_empty()).unwrap_or(default).to_owned()
        };
        let number = |name, default: i64| text(name, "").trim().parse().unwrap_or(default);
        let all_hosts = || {
            let hosts = text("host_list", "");
            let valid = hosts.split_whitespace().filter(|host| !host.contains(','));
            number("multiplier", 1).saturating_mul(valid.count() as i64).to_string()
        };
        let (name, value, kind) = match (provider?, agent) {
            ("pacemaker", "attribute") => (
                text("name", &format!("opa-{id}")),
                parameter("active_value").unwrap_or("1").to_owned(),
                Kind::Attribute(parameter("inactive_value").unwrap_or("0").to_owned()),
            ),
            ("pacemaker", "ping") => {
                let dampen =
                    Duration::from_millis(parse_interval_ms(&text("dampen", "5s")).unwrap_or(0));
                let start = Duration::from_secs(number("attempts", 3).unsigned_abs());
                (text("name", "pingd"), all_hosts(), Kind::Ping { dampen, start })
            }
            ("pacemaker", "HealthCPU") => {
                ("#health-cpu".to_owned(), "green".to_owned(), Kind::Health)
            }
            ("understudy", "postgresql") => {
                (format!("master-{id}"), REPLICA_SCORE.to_owned(), Kind::Score)
            }
            (_, "ethmonitor") => {
                let default = format!("ethmonitor-{}", text("interface", ""));
                (text("name", &default), text("multiplier", "1"), Kind::Foreign)
            }
            (_, "healthLNET") => (text("name", "pingd"), all_hosts(), Kind::Foreign),
            (_, "healthLUSTRE") => (text("name", "lustred"), "1".to_owned(), Kind::Foreign),
            _ => return None,
        };
        Some(Published { name, value, kind })
    }

    pub fn of(cluster: &Cluster<'_>, id: ResourceId, node: Option<NodeId>) -> Option<Published> {
        let resource @ Resource { provider, agent, .. } = cluster.resource(id);
        let parameter = |name: &str| cluster.parameters(id, node, &mut Notes::default()).get(name);
        Published::by(*provider, agent, resource.printable_id(), parameter)
    }

    /// Those of all configured instances, with the parameters that do not depend on a node.
    pub fn all<'c>(cluster: &'c Cluster<'_>) -> impl Iterator<Item = (ResourceId, Published)> + 'c {
        let ids = (0..cluster.resources.len()).map(ResourceId::from);
        let configured = ids.filter(|id| !cluster.resource(*id).flags.removed);
        configured.filter_map(|id| Some((id, Published::of(cluster, id, None)?)))
    }

    /// Whether [`Published::all`] may find any. This is much cheaper than reading the cluster.
    pub fn is_configured(cib: &Document) -> bool {
        configured(cib).any(|element| {
            let agent = element.attribute("type").unwrap_or_default();
            Published::by(element.attribute("provider"), agent, "", |_| None).is_some()
        })
    }
}

fn configured(cib: &Document) -> impl Iterator<Item = Element<'_>> {
    cib.root().child("configuration").into_iter().flat_map(Element::descendants)
}

/// The node attributes that the rules and colocations in an element read.
pub fn read_by<'d>(element: Element<'d>) -> impl Iterator<Item = &'d str> {
    element.descendants().flat_map(|element| {
        let names = ["attribute", "score-attribute", "node-attribute"].into_iter();
        names.filter_map(move |name| element.attribute(name))
    })
}

/// Whether an attribute that an agent sets can affect the scheduler.
pub fn is_read(cib: &Document, name: &str) -> bool {
    name.starts_with("#health")
        || name.starts_with("master-")
        || cib.root().child("configuration").into_iter().flat_map(read_by).any(|read| read == name)
}

/// A transient attribute in the status.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Transient<'d> {
    pub node: &'d str,
    pub name: &'d str,
    pub value: &'d str,
    pub is_presumed: bool,
}

pub fn transient(cib: &Document) -> impl Iterator<Item = Transient<'_>> {
    let states = cib.root().child("status").into_iter().flat_map(Element::children);
    states.flat_map(|state| {
        let pairs = state.children_named("transient_attributes").flat_map(Element::descendants);
        pairs.filter_map(move |pair| {
            Some(Transient {
                node: state.attribute("uname")?,
                name: pair.attribute("name")?,
                value: pair.attribute("value")?,
                is_presumed: pair.xml_id().is_some_and(|id| id.ends_with(PRESUMED)),
            })
        })
    })
}
