//! The software that a configuration is for, and the settings that it understands.

use std::collections::BTreeSet;
use std::fmt;

use cib_model::configuration::{self, Configuration, KeyPath, OnConflict, Rendered, SecretLookup};
use cib_model::schema::{self, Schema, claimed};
use cib_model::settings::{ClusterOption, Settings};
use cib_model::validate::validate;
use cib_model::{DateTime, Document, Element, Version};
use policy_engine::forecast::Assumptions;
use policy_engine::lint::{Code, Finding, Severity, lint_for};

use crate::assume::recorded;
use crate::{Context, Error};

/// Releases of Pacemaker, each with its feature set and its newest schema.
const RELEASES: [(&str, &str, Schema); 11] = [
    ("2.0.0", "3.1.0", Schema::V3_0),
    ("2.0.1", "3.1.0", Schema::V3_2),
    ("2.0.4", "3.3.0", Schema::V3_3),
    ("2.0.5", "3.6.1", Schema::V3_5),
    ("2.1.0", "3.10.0", Schema::V3_7),
    ("2.1.3", "3.15.0", Schema::V3_8),
    ("2.1.5", "3.16.1", Schema::V3_9),
    ("2.1.7", "3.19.0", Schema::V3_9),
    ("2.1.8", "3.19.5", Schema::V3_10),
    ("2.1.9", "3.19.6", Schema::V3_10),
    ("3.0.0", "3.20.0", Schema::V4_0),
];

/// The end of a `dc-version` that no DC has written.
pub(crate) const ASSUMED: &str = "-assumed";

const OPTION: &str = "cluster_property_set";
const META: &str = "meta_attributes";
const PARAMETER: &str = "instance_attributes";
/// As a setting's value, it stands for every list with a value for each node.
const PER_NODE: &str = "NODE:DELAY";
/// 3.0.0 lacks it, although 2.1.10 has it. There it is true by default.
const FENCE_REMOTE: &str = ClusterOption::FenceRemoteWithoutQuorum.name();

/// A name, or one value of it, that not every Pacemaker from 2.0.0 on understands.
struct Setting {
    set: &'static str,
    name: &'static str,
    value: Option<&'static str>,
    /// `None` if only Understudy has it.
    since: Option<&'static str>,
    /// The earlier spelling of the value if there is one, and otherwise of the name.
    older: Option<&'static str>,
}

/// The set, `name` or `name=value`, the first release, and the earlier spelling. The schemas decide about XML
/// attributes, and the upgrade to schema 4.0 knows the settings that Pacemaker 3 has dropped.
const SETTINGS: &[(&str, &str, &str, &str)] = &[
    (OPTION, "fence-reaction", "2.0.3", ""),
    (OPTION, "priority-fencing-delay", "2.0.4", ""),
    (OPTION, "shutdown-lock", "2.0.4", ""),
    (OPTION, "shutdown-lock-limit", "2.0.4", ""),
    (OPTION, "no-quorum-policy=demote", "2.0.5", ""),
    (OPTION, "node-pending-timeout", "2.1.7", ""),
    (OPTION, "no-quorum-policy=fence", "2.1.9", "suicide"),
    (OPTION, FENCE_REMOTE, "3.0.1", ""),
    (OPTION, "fencing-enabled", "3.0.2", "stonith-enabled"),
    (OPTION, "fencing-action", "3.0.2", "stonith-action"),
    (OPTION, "fencing-timeout", "3.0.2", "stonith-timeout"),
    (OPTION, "fencing-watchdog-timeout", "3.0.2", "stonith-watchdog-timeout"),
    (OPTION, "fencing-max-attempts", "3.0.2", "stonith-max-attempts"),
    (OPTION, "fencing-reaction", "3.0.2", "fence-reaction"),
    (OPTION, "stop-removed-resources", "3.0.2", "stop-orphan-resources"),
    (OPTION, "cancel-removed-actions", "3.0.2", "stop-orphan-actions"),
    (OPTION, "understudy-fence-race-delay", "", ""),
    (PARAMETER, "pcmk_delay_base=NODE:DELAY", "2.1.2", ""),
    (META, "on-fail=demote", "2.0.5", ""),
    (META, "critical", "2.1.0", ""),
    (META, "target-role=Promoted", "2.1.0", "Master"),
    (META, "target-role=Unpromoted", "2.1.0", "Slave"),
    (META, "allow-unhealthy-nodes", "2.1.3", ""),
    (META, "multiple-active=stop_unexpected", "2.1.3", ""),
    (META, "monitor-watch", "", ""),
    (OPTION, cib_model::self_healing::OPTION, "", ""),
    (META, "health-check", "", ""),
    (META, "health-check-startup", "", ""),
    (META, "health-check-timeout", "", ""),
    (META, "failure-threshold", "", ""),
    (META, "summary", "", ""),
];
/// Settings that decide whether a resource has failed, so that it is an error to ignore them.
const ESSENTIAL: [&str; 2] = ["health-check", "failure-threshold"];

/// Understudy, which is the default, or a release of Pacemaker.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Target {
    /// The version, and the newest schema that it reads.
    pacemaker: Option<(String, Schema)>,
}

impl fmt::Display for Target {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.pacemaker() {
            Some(version) => write!(f, "Pacemaker {version}"),
            None => f.write_str("Understudy"),
        }
    }
}

/// The `2.1.5` of `2.1.5-a3f44794f94`.
fn release(text: &str) -> Option<&str> {
    let number = text.split(['-', '+', '~']).next()?;
    let parts = Vec::from_iter(number.split('.').map(str::parse::<u8>));
    matches!(parts[..], [Ok(_), Ok(_), Ok(_)]).then_some(number)
}

/// What identifies a pair and its value, whatever its id.
fn identity(pair: Element<'_>) -> [Option<&str>; 3] {
    let owner = pair.parent().and_then(Element::parent).and_then(Element::xml_id);
    [owner, pair.attribute("name"), pair.attribute("value")]
}

fn error(subject: &str, text: String) -> Finding {
    let mut finding = Finding::new(Code::UnsupportedSetting, subject, text);
    finding.severity = Severity::Error;
    finding
}

fn add_option(cib: &mut Document, set_id: &str, name: &str, value: &str) -> Option<()> {
    let set =
        cib.append_element(cib.root().child("configuration")?.child("crm_config")?.id(), OPTION);
    cib.set_attribute(set, "id", set_id);
    let pair = cib.append_element(set, "nvpair");
    cib.set_attribute(pair, "id", &format!("{set_id}-{name}"));
    cib.set_attribute(pair, "name", name);
    cib.set_attribute(pair, "value", value);
    Some(())
}

impl Target {
    fn new(version: &str) -> Target {
        let known = RELEASES.iter().rfind(|it| Version(it.0) <= Version(version));
        Target { pacemaker: Some((version.to_owned(), known.unwrap_or(&RELEASES[0]).2)) }
    }

    /// The release of Pacemaker with a version such as `2.1.5-4.el9`.
    pub fn of_version(text: &str) -> Option<Target> {
        release(text).map(Target::new)
    }

    /// The software of the CIB's DC. If it names none, the oldest Pacemaker 2 with its feature set.
    pub fn of(cib: &Document) -> Target {
        let by_feature_set = || {
            // The history has the feature set of the software that runs now.
            let all = cib.elements().filter_map(|it| it.attribute("crm_feature_set"));
            let features = all.map(Version).max()?;
            let (_, known, _) = RELEASES.iter().rfind(|release| Version(release.1) <= features)?;
            let schema = claimed(cib).ok()?;
            let (version, _, newest) =
                RELEASES.iter().find(|release| release.1 == *known && schema <= release.2)?;
            (*newest < Schema::V4_0).then(|| Target::new(version))
        };
        Target::of_dc(cib).or_else(by_feature_set).unwrap_or_default()
    }

    fn of_dc(cib: &Document) -> Option<Target> {
        let version = recorded(cib, ClusterOption::DcVersion.name())?;
        if policy_engine::is_native(cib) {
            return Some(Target::default());
        }
        let (version, newest) = Target::new(release(version)?).pacemaker?;
        // Vendors backport schemas. But 4.0 is what `simulate` saves, whichever the cluster has.
        let in_use = claimed(cib).ok().filter(|schema| *schema < Schema::V4_0);
        Some(Target { pacemaker: Some((version, in_use.map_or(newest, |it| it.max(newest)))) })
    }

    /// A DC's version wins over the assumed one.
    pub(crate) fn of_policy(
        policy: &Configuration,
        cib: Option<&Document>,
    ) -> Result<Target, configuration::Error> {
        let path = KeyPath::default().key("assume").key("pacemaker");
        let assumed = policy.assume.as_ref().and_then(|it| it.pacemaker.as_deref()).map(|text| {
            release(text).ok_or_else(|| path.error("write a version such as \"2.1.5\""))
        });
        let assumed = assumed.transpose()?.map(Target::new);
        Ok(cib.and_then(Target::of_dc).or(assumed).or(cib.map(Target::of)).unwrap_or_default())
    }

    /// Names the target in a simulated CIB.
    pub(crate) fn mark(&self, cib: &mut Document) {
        if let (Some(version), None) =
            (self.pacemaker(), recorded(cib, ClusterOption::DcVersion.name()))
        {
            add_option(cib, "understudy-target", "dc-version", &format!("{version}{ASSUMED}"));
        }
    }

    /// The version, if this is Pacemaker.
    pub fn pacemaker(&self) -> Option<&str> {
        self.pacemaker.as_ref().map(|(version, _)| &**version)
    }

    fn schema(&self) -> Option<Schema> {
        self.pacemaker.as_ref().map(|(_, schema)| *schema)
    }

    fn is_before(&self, version: &str) -> bool {
        self.pacemaker().is_some_and(|own| Version(own) < Version(version))
    }

    /// The warning that another scheduler decides in this cluster.
    pub fn caveat(&self) -> Option<String> {
        self.pacemaker().map(|_| {
            format!(
                "this is calculated by Understudy's scheduler, and that of {self} may decide otherwise; \
                 to ask it, run `crm_simulate --simulate --xml-file CIB` on one of its nodes"
            )
        })
    }

    fn lacks(&self) -> impl Iterator<Item = Setting> {
        let all = SETTINGS.iter().map(|&(set, text, since, older)| {
            let (name, value) = text.split_once('=').map_or((text, None), |(a, b)| (a, Some(b)));
            let [since, older] = [since, older].map(|it| Some(it).filter(|it| !it.is_empty()));
            Setting { set, name, value, since, older }
        });
        all.filter(|it| self.pacemaker.is_some() && it.since.is_none_or(|it| self.is_before(it)))
            .filter(|setting| setting.name != FENCE_REMOTE || !self.fences_remote_by_default())
    }

    fn fences_remote_by_default(&self) -> bool {
        self.is_before("3.0.0") && !self.is_before("2.1.10")
    }

    fn unsupported<'d>(&self, cib: &'d Document) -> Vec<(Element<'d>, Setting)> {
        let configuration = self.pacemaker().and(cib.root().child("configuration"));
        let sets = configuration.into_iter().flat_map(Element::descendants);
        let pairs = sets
            .filter(|it| matches!(it.name(), OPTION | META | PARAMETER))
            .flat_map(Element::children);
        let found = pairs.filter_map(|pair| {
            let (set, name) = (pair.parent()?.name(), pair.attribute("name")?);
            let value = pair.attribute("value")?;
            let setting = self.lacks().find(|it| {
                (it.set, it.name) == (set, name)
                    && it.value.is_none_or(|known| {
                        known.eq_ignore_ascii_case(value)
                            || known == PER_NODE && value.contains(':')
                    })
            });
            Some((pair, setting?))
        });
        found.collect()
    }

    /// Removes the settings that the target ignores, so that a prediction does not count on them, and adds its defaults.
    pub fn restrict(&self, cib: &mut Document) {
        let pairs = self.unsupported(cib);
        let ids = BTreeSet::from_iter(pairs.iter().filter_map(|(pair, _)| pair.xml_id()));
        let ignored = cib.elements().filter(|it| {
            it.name() == "nvpair"
                && it.xml_id().or(it.attribute("id-ref")).is_some_and(|id| ids.contains(id))
        });
        Vec::from_iter(ignored.map(Element::id)).into_iter().for_each(|pair| cib.remove(pair));
        if self.fences_remote_by_default()
            && recorded(cib, FENCE_REMOTE).is_none()
            && crate::catalog::used_by(cib).contains("ocf:pacemaker:remote")
        {
            add_option(cib, "understudy-target-defaults", FENCE_REMOTE, "true");
        }
    }

    /// A [restricted](Target::restrict) copy in the current schema, with a status and without a pending trial.
    pub(crate) fn for_scheduler(&self, cib: &Document) -> Result<Document, Error> {
        let mut cib = cib.clone();
        configuration::trial::remove(&mut cib);
        if cib.root().child("status").is_none() {
            cib.append_element(cib.root_id(), "status");
        }
        schema::upgrade(&mut cib)?;
        self.restrict(&mut cib);
        Ok(cib)
    }

    pub(crate) fn render(
        &self,
        policy: &Configuration,
        current: Option<&Document>,
        secrets: SecretLookup<'_>,
        on_conflict: OnConflict,
    ) -> Result<Rendered, configuration::Error> {
        let translate = |cib: &mut Document| self.translate(cib, current);
        policy.render_for(current, secrets, on_conflict, self.schema(), &translate)
    }

    /// A setting that `current` has in the ignored spelling stays so: an unedited export must not activate it.
    fn translate(&self, cib: &mut Document, current: Option<&Document>) {
        let dormant = current.into_iter().flat_map(|cib| self.unsupported(cib));
        let dormant = BTreeSet::from_iter(dormant.map(|(pair, _)| identity(pair)));
        let mut edits = Vec::new();
        for (pair, Setting { value, older, .. }) in self.unsupported(cib) {
            let mut siblings = pair.parent().into_iter().flat_map(Element::children);
            if let Some(older) = older
                && !dormant.contains(&identity(pair))
                && siblings.all(|it| it.attribute("name") != Some(older))
            {
                edits.push((pair.id(), if value.is_some() { "value" } else { "name" }, older));
            }
        }
        if self.schema().is_some_and(|schema| schema < Schema::V3_7) {
            for element in cib.elements() {
                edits.extend(["role", "rsc-role", "with-rsc-role"].into_iter().filter_map(
                    |name| {
                        let role = Some(element.attribute(name)?);
                        Some((element.id(), name, self.lacks().find(|it| it.value == role)?.older?))
                    },
                ));
            }
        }
        edits.into_iter().for_each(|(element, name, text)| cib.set_attribute(element, name, text));
    }

    /// Rewrites a CIB in the target's spellings, and in its schema if that changes nothing else. Describes each change.
    pub fn convert(&self, cib: &mut Document) -> Vec<String> {
        let respelt = |cib: &Document| {
            let all = self.unsupported(cib).into_iter().filter_map(|(pair, setting)| {
                let (old, new) = (setting.value.unwrap_or(setting.name), setting.older?);
                Some(format!("{old} in {} becomes {new}", pair.parent()?.xml_id()?))
            });
            BTreeSet::from_iter(all)
        };
        let before = respelt(cib);
        self.translate(cib, None);
        let mut changes = Vec::from_iter(&before - &respelt(cib));
        if let Some(newest) = self.schema()
            && claimed(cib).is_ok_and(|used| used > newest && used != Schema::None)
            && validate(cib, newest).is_empty()
        {
            cib.set_attribute(cib.root_id(), "validate-with", newest.name());
            changes.push(format!("the schema becomes {newest}"));
        }
        changes
    }

    /// What changes if the target takes over a running cluster with this CIB. An error means that it must not.
    pub fn obstacles(&self, cib: &Document, now: DateTime) -> Vec<Finding> {
        let mut restricted = cib.clone();
        self.restrict(&mut restricted);
        let [ours, theirs] = [cib, &restricted].map(|cib| Settings::at(cib, now).options());
        let contradicted =
            self.lacks().filter_map(|Setting { set, name, value, older, .. }| {
                let older = older.filter(|_| set == OPTION && value.is_none())?;
                let text =
                    format!("{self} would read {older}, which contradicts {name}; remove one");
                (ours.get(name) != theirs.get(name)).then(|| error(name, text))
            });
        let too_old = self.too_old().map(|text| error("cluster", text));
        let known = self.findings(cib).into_iter().chain(self.schema_finding(cib));
        known.chain(contradicted).chain(too_old).collect()
    }

    /// A finding for each setting of `cib` that the target ignores or rejects.
    pub fn findings(&self, cib: &Document) -> Vec<Finding> {
        let finding = |(pair, Setting { name, value, since, older, .. }): (Element<'_>, _)| {
            let owner = identity(pair)[0];
            let of = owner.map(|id| format!(" of {id}")).unwrap_or_default();
            let advice = match (older, since) {
                (Some(older), _) => format!("it reads {older}"),
                (_, Some(since)) => format!("that needs {since}"),
                _ => "only Understudy reads it".to_owned(),
            };
            let text = match value {
                Some(value) => format!("{self} rejects {value} as {name}{of}; {advice}"),
                None => format!("{self} ignores {name}{of}; {advice}"),
            };
            let mut finding = Finding::new(Code::UnsupportedSetting, owner.unwrap_or(name), text);
            finding.element = pair.xml_id().map(str::to_owned);
            if value.is_some() || ESSENTIAL.contains(&name) {
                finding.severity = Severity::Error;
            }
            finding
        };
        self.unsupported(cib).into_iter().map(finding).collect()
    }

    fn schema_finding(&self, cib: &Document) -> Option<Finding> {
        let newest = self.schema()?;
        claimed(cib).ok().filter(|needed| *needed > newest && *needed != Schema::None)?;
        let violation = validate(cib, newest).into_iter().next()?;
        let id = cib.element(violation.element).xml_id();
        let (subject, problem) = (id.unwrap_or("schema"), violation.problem);
        let text =
            format!("{self} reads schemas up to {newest}, where {subject} is invalid: {problem}");
        let mut finding = Finding::new(Code::UnsupportedSetting, subject, text);
        (finding.severity, finding.element) = (Severity::Error, id.map(str::to_owned));
        Some(finding)
    }

    /// Fails unless the target can load this rendered CIB.
    pub(crate) fn check(&self, cib: &Document) -> Result<(), Error> {
        let cause = self.too_old().or_else(|| Some(self.schema_finding(cib)?.message));
        cause.map_or(Ok(()), |cause| Err(Error::Unsupported(cause)))
    }

    fn too_old(&self) -> Option<String> {
        let text = || format!("{self} is too old: a policy is written for 2.0.0 or later");
        self.is_before(RELEASES[0].0).then(text)
    }

    /// The target's word for the name of a setting, or for a value of it. `None` if it has none.
    fn spelling(&self, name: &str, value: Option<&str>) -> Option<String> {
        match self.lacks().find(|it| (it.name, it.value) == (name, value)) {
            Some(lacked) => lacked.older.map(str::to_owned),
            None => Some(value.unwrap_or(name).to_owned()),
        }
    }

    /// Lints `cib`, which is `source` as [`Target::for_scheduler`] has left it.
    pub(crate) fn lint(
        &self,
        source: &Document,
        cib: &Document,
        assumptions: &Assumptions,
        context: &Context<'_>,
    ) -> Vec<Finding> {
        let spelling = |name: &str, value: Option<&str>| self.spelling(name, value);
        let mut findings =
            lint_for(&spelling, cib, context.now, assumptions, context.agents, &context.ring);
        findings.extend(self.findings(source).into_iter().chain(self.schema_finding(source)));
        let pairs = source.root().child("configuration").filter(|_| self.is_before("2.1.6"));
        for pair in pairs.into_iter().flat_map(Element::descendants) {
            if let [Some(owner), Some(name), Some(value)] = identity(pair)
                && value.contains(['\t', '\n'])
            {
                let text =
                    format!("{self} does not keep the tab or line break in {name} of {owner}");
                findings.push(Finding::new(Code::InvalidValue, owner, text));
            }
        }
        findings.extend(schema::losses(source).into_iter().map(|note| {
            let mut text = format!("in the upgrade to the current schema, {note}");
            if self.is_before("3.0.0") {
                text += &format!("; {self} still reads it, but the prediction does not");
            }
            Finding::new(Code::IneffectiveSetting, "schema", text)
        }));
        findings
    }
}
