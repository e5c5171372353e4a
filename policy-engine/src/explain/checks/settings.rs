//! Checks cluster options and meta-attributes for unknown names and invalid values.

use super::{Code, Finding, Spelling, Suppression, pairs, values};
use crate::cluster::options::{NoQuorumPolicy, PlacementStrategy};
use crate::cluster::{Cluster, presumed};
use crate::model::nearest::{did_you_mean, nearest};
use crate::model::role::Role;
use crate::options::{self, Described, Kind};
use cib_model::nvpair::BOOTSTRAP_OPTIONS;
use cib_model::settings::MetaAttribute;
use cib_model::settings::options::present_name;
use cib_model::{Element, configuration};
use cib_text::health_check;
use std::borrow::Cow;
use std::collections::BTreeMap;

/// Known names with the kinds of their values.
type Table = BTreeMap<Cow<'static, str>, Kind>;

/// Options that are not in the table, which is also printed in imitation of Pacemaker.
const UNLISTED: [(&str, Kind); 3] = [
    ("last-lrm-refresh", Kind::Text),
    ("understudy-fence-race-delay", Kind::Duration),
    (cib_model::self_healing::OPTION, Kind::Boolean),
];

fn table(described: Vec<Described>, more: &[(&'static str, Kind)]) -> Table {
    let former = described.iter().filter_map(|option| Some((option.former?, option.kind)));
    let more = more.iter().copied().chain(former);
    let mut table: Table = more.map(|(name, kind)| (name.into(), kind)).collect();
    table.extend(described.into_iter().map(|option| (option.name, option.kind)));
    table
}

fn meta_attributes() -> Table {
    let all = [options::primitive(), options::clone(), options::group(), options::other_meta()];
    table(all.concat(), &[])
}

pub(super) fn is_meta_attribute(name: &str) -> bool {
    meta_attributes().contains_key(name)
}

pub(super) fn check<'d>(
    cluster: &Cluster<'d>,
    configuration: Element<'d>,
    spelling: Spelling<'_>,
) -> Vec<Finding> {
    let options = table(options::cluster(), &UNLISTED);
    let (of_resources, of_operations) = (meta_attributes(), table(options::operation(), &[]));
    let mut out = Vec::new();
    for block in configuration.descendants() {
        let Some(owner) = block.parent() else { continue };
        let mut values = BTreeMap::new();
        for (name, pair) in pairs(cluster, block) {
            let setting = Setting { name, pair, block, owner, spelling };
            out.extend(match (block.name(), owner.name()) {
                ("cluster_property_set", _) => setting.as_option(&options, &of_resources),
                ("meta_attributes", "op" | "op_defaults") if name.starts_with("health-check") => {
                    Some(setting.not_a_parameter())
                }
                ("meta_attributes", "op" | "op_defaults") => {
                    setting.as_meta(&of_operations).or(setting.unused_threshold())
                }
                ("meta_attributes", "alert" | "recipient") if name == "summary" => {
                    setting.invalid(Kind::Boolean, &format!("summary of {}", setting.subject()))
                }
                ("meta_attributes", "alert" | "recipient") => {
                    nearest(name, ["summary"]).and_then(|meant| {
                        setting.as_meta(&table(Vec::new(), &[(meant, Kind::Boolean)]))
                    })
                }
                ("meta_attributes", _) if name == "health-check" => {
                    setting.as_health_check(cluster)
                }
                ("meta_attributes", _) if name.starts_with("health-check-") => {
                    setting.as_meta(&of_resources).or(setting.unused_time(cluster))
                }
                ("meta_attributes", _) if name == "failure-threshold" => {
                    let text = format!(
                        "{name} of {} belongs among the meta attributes of its monitor",
                        setting.subject()
                    );
                    Some(setting.finding(Code::IneffectiveSetting, text))
                }
                ("meta_attributes", _) => setting.as_meta(&of_resources).or(setting.misplaced()),
                ("instance_attributes", "op" | "group" | "clone" | "bundle")
                | ("utilization", _)
                    if is_health_setting(name) =>
                {
                    Some(setting.not_a_parameter())
                }
                _ => None,
            });
            let value = pair.attribute("value");
            out.extend(
                (*values.entry(name).or_insert(value) != value).then(|| setting.duplicate()),
            );
        }
    }
    out.extend(risky_options(cluster));
    out
}

pub(super) fn is_health_setting(name: &str) -> bool {
    matches!(
        &*name.replace('_', "-"),
        "health-check" | "health-check-startup" | "health-check-timeout" | "failure-threshold"
    )
}

pub(super) fn in_wrong_table(subject: &str, name: &str, pair: Element<'_>) -> Finding {
    let owner = if name == "failure-threshold" { "its monitor" } else { "the primitive" };
    let text = format!(
        "{name} of {subject} has no effect here; it belongs among the meta attributes of {owner}"
    );
    Finding::new(Code::IneffectiveSetting, subject, text).at(pair.xml_id())
}

struct Setting<'d> {
    name: &'d str,
    pair: Element<'d>,
    block: Element<'d>,
    /// The element that the block belongs to.
    owner: Element<'d>,
    spelling: Spelling<'d>,
}

impl Setting<'_> {
    /// The resource or node that has the setting, or its section; a cluster option is its own subject.
    fn subject(&self) -> &str {
        let holders = ["primitive", "template", "group", "clone", "bundle", "node"];
        match self.block.ancestors().find(|element| holders.contains(&element.name())) {
            Some(holder) => holder.attribute("uname").or(holder.xml_id()).unwrap_or_default(),
            None if self.owner.name() == "crm_config" => self.name,
            None => self.owner.xml_id().unwrap_or(self.owner.name()),
        }
    }

    fn finding(&self, code: Code, text: String) -> Finding {
        Finding::new(code, self.subject(), text).at(self.pair.xml_id())
    }

    /// The known name that this one is a misspelling of.
    fn meant(&self, known: &Table) -> Option<String> {
        (self.spelling)(nearest(self.name, known.keys().map(|known| &**known))?, None)
    }

    /// Agents and tools keep their own values in further property sets.
    fn as_option(&self, options: &Table, meta: &Table) -> Option<Finding> {
        let name = self.name;
        if let Some(kind) = options.get(name) {
            if name.ends_with("-watchdog-timeout") && self.block.child("rule").is_some() {
                let text = format!("rules do not apply to {name}; move it to a set without one");
                return Some(self.finding(Code::IneffectiveSetting, text));
            }
            return self.invalid(*kind, name);
        }
        if let Some(key) = name.strip_prefix(configuration::Suppression::OPTION) {
            let error = key.strip_prefix(':').unwrap_or_default().parse::<Suppression>().err()?;
            return Some(
                self.finding(Code::UnknownOption, format!("{name} has no effect: {error}")),
            );
        }
        let text = format!("{name} is not a cluster option");
        if configuration::ownership::is_agent_state(self.pair) && !meta.contains_key(name) {
            return None;
        }
        if meta.contains_key(name) {
            return Some(
                self.finding(Code::UnknownOption, text + "; it belongs in the resource defaults"),
            );
        }
        let meant = self.meant(options);
        let is_main_set = self.block.xml_id() == Some(BOOTSTRAP_OPTIONS)
            || self.owner.child("cluster_property_set") == Some(self.block);
        (meant.is_some() || is_main_set && !name.starts_with("understudy-"))
            .then(|| self.finding(Code::UnknownOption, text).suggesting(meant.as_deref()))
    }

    fn as_meta(&self, known: &Table) -> Option<Finding> {
        let (name, subject) = (self.name, self.subject());
        if let Some(kind) = known.get(name) {
            return self.invalid(*kind, &format!("{name} of {subject}"));
        }
        if configuration::ownership::is_agent_state(self.pair) {
            return None;
        }
        let text =
            format!("{subject} sets the meta attribute {name}, which the cluster does not read");
        Some(
            self.finding(Code::UnknownMetaAttribute, text).suggesting(self.meant(known).as_deref()),
        )
    }

    fn not_a_parameter(&self) -> Finding {
        in_wrong_table(self.subject(), self.name, self.pair)
    }

    fn invalid(&self, kind: Kind, what: &str) -> Option<Finding> {
        let value = self.pair.attribute("value")?;
        let is_default =
            ["#default", "default"].iter().any(|word| value.eq_ignore_ascii_case(word));
        let is_role = self.name == "target-role" && Role::parse(value).is_some();
        if kind.admits(value) || is_default || is_role {
            let is_integer =
                matches!(kind, Kind::Integer | Kind::Score | Kind::NonNegative | Kind::Port);
            return (is_integer && values::has_suffix(value)).then(|| {
                let text = format!("{what} is '{value}', but only its leading digits count");
                self.finding(Code::MisreadNumber, text)
            });
        }
        let expected = match kind {
            Kind::Select(words) => {
                let spelt = |word: &str| (self.spelling)(self.name, Some(word));
                let hint = nearest(value, words.iter().copied()).and_then(spelt);
                let mut known: Vec<String> = Vec::new();
                for word in words.iter().filter_map(|word| spelt(word)) {
                    known.extend((!known.contains(&word)).then_some(word));
                }
                format!("one of {}{}", known.join(", "), did_you_mean(hint.as_deref()))
            }
            Kind::Boolean => "true or false".to_owned(),
            Kind::BooleanOrPath => "true, false or an absolute path".to_owned(),
            Kind::Duration | Kind::Timeout => "a duration, such as 30s".to_owned(),
            Kind::Score => "a number or INFINITY".to_owned(),
            _ => "a number".to_owned(),
        };
        Some(
            self.finding(
                Code::InvalidValue,
                format!("{what} is '{value}', but must be {expected}"),
            ),
        )
    }

    fn unused_threshold(&self) -> Option<Finding> {
        let action = self.owner.attribute("name").filter(|_| self.name == "failure-threshold")?;
        let text = format!("failure-threshold has no effect on the {action} of {}", self.subject());
        (action != "monitor").then(|| self.finding(Code::IneffectiveSetting, text))
    }

    /// The later member of the group whose address the health check names.
    fn later_address(&self) -> Option<&str> {
        let target = health_check::Target::parse(self.pair.attribute("value")?)?;
        let group = self.owner.parent().filter(|parent| parent.name() == "group")?;
        let mut later = group.children().skip_while(|member| *member != self.owner);
        let has_host = |pair: Element<'_>| {
            pair.attribute("value") == Some(target.host.trim_matches(['[', ']']))
        };
        let address = later.find(|member| {
            *member != self.owner
                && member
                    .attribute("type")
                    .and_then(cib_model::self_healing::address_parameter)
                    .is_some()
                && member.descendants().any(has_host)
        });
        address?.xml_id()
    }

    /// A time of a health check that is zero, or that has no check.
    fn unused_time(&self, cluster: &Cluster<'_>) -> Option<Finding> {
        let (name, subject) = (self.name, self.subject());
        let resource = cluster.resource_named(subject).map(|id| cluster.resource(id));
        let problem = if resource.is_some_and(|resource| {
            resource.is_primitive() && resource.meta(MetaAttribute::HealthCheck).is_none()
        }) {
            "has no effect without a health-check"
        } else {
            (cib_model::scalar::parse_timeout_ms(self.pair.attribute("value")?).ok()? == 0)
                .then_some("is 0, so its default applies")?
        };
        Some(self.finding(Code::IneffectiveSetting, format!("{name} of {subject} {problem}")))
    }

    fn as_health_check(&self, cluster: &Cluster<'_>) -> Option<Finding> {
        let flags = cluster.resource_named(self.subject()).map(|id| cluster.resource(id).flags);
        let problem = if !matches!(self.owner.name(), "primitive" | "template") {
            "would apply to every resource in it; set it on a primitive".to_owned()
        } else if flags.is_some_and(|flags| flags.fence_device || flags.remote_connection) {
            "is not supported for a fence device or a remote connection".to_owned()
        } else if health_check::Check::parse(self.pair.attribute("value")?).is_none() {
            format!("must be {}", health_check::FORMS)
        } else {
            format!(
                "uses the address of {}, which starts only after the check has passed; use 127.0.0.1",
                self.later_address()?
            )
        };
        Some(
            self.finding(
                Code::InvalidValue,
                format!("health-check of {} {problem}", self.subject()),
            ),
        )
    }

    /// A clone's meta attribute on a resource that is not cloned.
    fn misplaced(&self) -> Option<Finding> {
        let is_plain = matches!(self.owner.name(), "primitive" | "group")
            && !self.owner.ancestors().any(|e| matches!(e.name(), "clone" | "bundle"));
        let (name, subject) = (self.name, self.subject());
        let text = format!("{name} has no effect on {subject}, which is not a clone");
        (is_plain && table(options::clone(), &[]).contains_key(name))
            .then(|| self.finding(Code::IneffectiveSetting, text))
    }

    fn duplicate(&self) -> Finding {
        let (name, block) = (self.name, self.block.xml_id().unwrap_or_default());
        self.finding(
            Code::DuplicateSetting,
            format!("{name} is set twice in {block}, to different values"),
        )
    }
}

fn risky_options(cluster: &Cluster<'_>) -> Vec<Finding> {
    let options = &cluster.options;
    let needs_capacity = cluster.resources.iter().any(|r| !r.utilization.is_empty())
        && cluster.nodes.iter().any(|node| !node.utilization.is_empty());
    let candidates = [
        (
            options.is_unprotected(),
            Code::FencingDisabled,
            "fencing-enabled",
            "fencing is disabled: a node that stops answering may keep running its resources while others start them",
        ),
        (
            options.no_quorum_policy == NoQuorumPolicy::Ignore
                && presumed::members(cluster.document).count() > 2,
            Code::QuorumIgnored,
            "no-quorum-policy",
            "no-quorum-policy is ignore: after a network split every partition runs the resources",
        ),
        (
            needs_capacity && options.placement_strategy == PlacementStrategy::Default,
            Code::IneffectiveSetting,
            "placement-strategy",
            "utilization is configured, but has no effect while placement-strategy is default",
        ),
    ];
    let found = candidates.into_iter().filter(|(applies, ..)| *applies);
    found.map(|(_, code, subject, text)| Finding::new(code, subject, text.to_owned())).collect()
}

pub(super) fn former_names(configuration: Element<'_>, spelling: Spelling<'_>) -> Vec<Finding> {
    let pairs = configuration.descendants().filter(|element| element.name() == "nvpair");
    let renamed = pairs.filter_map(|pair| {
        let (name, block) = (pair.attribute("name")?, pair.parent()?);
        let new = match (block.name(), name) {
            ("meta_attributes", "master-max") => "promoted-max",
            ("meta_attributes", "master-node-max") => "promoted-node-max",
            // pcs and crmsh write this one into every cluster, and go by it.
            ("cluster_property_set", "stonith-enabled") => return None,
            _ if block.xml_id() == Some(configuration::watchdog::ID) => return None,
            ("cluster_property_set", _) => present_name(name)?,
            _ => return None,
        };
        spelling(new, None).filter(|known| known == new)?;
        let setting = Setting { name, pair, block, owner: block.parent()?, spelling };
        Some(setting.finding(Code::FormerName, format!("{name} has been renamed to {new}")))
    });
    renamed.collect()
}
