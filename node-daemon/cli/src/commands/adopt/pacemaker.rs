//! Whether the installed Pacemaker can run this cluster, and the conversions that it needs.

use std::collections::BTreeSet;
use std::time::Duration;

use cib_model::self_healing::UNIT_LIMIT;
use cib_model::settings::inheritance::DEFAULT_TIMEOUT_MS;
use cib_model::settings::{ClusterOption, MetaAttribute, Settings};
use cib_model::{DateTime, Document, Element, ElementId, Version};
use cluster_policy::target::Target;
use lrm::systemd::UnitName;
use policy_engine::lint::Severity;

use super::hosts::{Host, for_all};
use super::{Error, holds};
use crate::shell::quoted;

/// Each action, and the unit's property with its timeout.
const UNIT_TIMEOUTS: [(&str, &str); 2] =
    [("start", "TimeoutStartUSec"), ("stop", "TimeoutStopUSec")];
/// How much longer than its unit an action may take. systemd gives up on processes that it cannot kill after twice the
/// unit's timeout, and Pacemaker would take that for a successful stop, so the margin is at most half of it.
const MARGIN: Duration = Duration::from_secs(10);

/// What `pacemakerd --features` reports.
#[derive(Debug)]
struct Installed {
    version: String,
    feature_set: String,
}

impl Installed {
    fn parse(features: &str) -> Option<Installed> {
        let after = |word: &str| features.split_whitespace().skip_while(|it| *it != word).nth(1);
        let feature_set = after("Supporting")?.trim_matches(['v', ':']).to_owned();
        Some(Installed { version: after("Pacemaker")?.to_owned(), feature_set })
    }
}

/// A CIB for Pacemaker.
pub struct Conversion {
    converted: Document,
    target: Target,
    /// A description of each change.
    pub changes: Vec<String>,
    /// What Pacemaker will ignore.
    pub losses: Vec<String>,
    /// The reasons to refuse the migration.
    pub obstacles: Vec<String>,
}

impl Conversion {
    /// For the oldest Pacemaker on these hosts.
    pub fn plan(cib: &Document, hosts: &[Host]) -> Result<Conversion, Error> {
        let unknown = |host: &Host| {
            Error::Refused(vec![format!("{}: cannot find the version of Pacemaker", host.name)])
        };
        let all = for_all(hosts, |host| {
            let installed = Installed::parse(&host.run("/usr/sbin/pacemakerd --features")?);
            let target = installed.as_ref().and_then(|it| Target::of_version(&it.version));
            installed.zip(target).ok_or_else(|| unknown(host))
        })?;
        let oldest = all
            .into_iter()
            .min_by(|(one, _), (other, _)| Version(&one.version).cmp(&Version(&other.version)));
        let (installed, target) = oldest.ok_or(Error::NotANode)?;
        let timeout = |unit: &str, property: &str| {
            let unit = quoted(UnitName::for_action(unit).as_str());
            let line = format!("systemctl show --value -p {property} -- {unit}");
            let all = for_all(hosts, |host| Ok(time_span(&host.run(&line)?)))?;
            Ok(all.into_iter().max().unwrap_or(UNIT_LIMIT))
        };
        Conversion::new(cib, target, &installed.feature_set, cluster_client::now(), &timeout)
    }

    fn new(
        cib: &Document,
        target: Target,
        feature_set: &str,
        now: DateTime,
        unit_timeout: &dyn Fn(&str, &str) -> Result<Duration, Error>,
    ) -> Result<Conversion, Error> {
        let mut converted = cib.clone();
        let mut changes = add_unit_timeouts(&mut converted, now, unit_timeout)?;
        changes.extend(target.convert(&mut converted));
        let (mut obstacles, mut losses) = (Vec::new(), Vec::new());
        for finding in target.obstacles(&converted, now) {
            match finding.severity {
                Severity::Error => obstacles.push(finding.message),
                _ => losses.push(finding.message),
            }
        }
        let claimed = cib.root().attribute("crm_feature_set").unwrap_or_default();
        if Version(claimed) > Version(feature_set) {
            obstacles.push(format!(
                "the CIB has the feature set {claimed}, and {target} accepts at most {feature_set}. A node adapts to \
                 Pacemaker's tools when it starts: in maintenance mode, restart understudy-messaging on each node"
            ));
        }
        Ok(Conversion { converted, target, changes, losses, obstacles })
    }

    /// The converted CIB without the settings that Pacemaker ignores.
    pub fn as_pacemaker_reads_it(&self) -> Document {
        let mut cib = self.converted.clone();
        self.target.restrict(&mut cib);
        cib
    }

    /// Writes only what differs from `original`, because agents may change the configuration meanwhile.
    pub fn apply(&self, original: &Document, here: &Host) -> Result<(), Error> {
        let changed = self.changed(original);
        if !changed.is_empty() {
            let fragment = holds::fragment(&self.converted, &changed);
            here.run_with_input("cibadmin --modify --xml-pipe", &fragment.to_xml())?;
        }
        let schema = self.converted.root().attribute("validate-with");
        if let Some(schema) =
            schema.filter(|_| schema != original.root().attribute("validate-with"))
        {
            let root = format!("<cib validate-with=\"{schema}\"/>");
            here.run_with_input("cibadmin --modify --xml-pipe", &root)?;
        }
        Ok(())
    }

    fn changed(&self, original: &Document) -> Vec<ElementId> {
        let known = BTreeSet::from_iter(configured(original).map(identity));
        let changed = configured(&self.converted).filter(|it| !known.contains(&identity(*it)));
        changed.map(Element::id).collect()
    }
}

fn configured(cib: &Document) -> impl Iterator<Item = Element<'_>> {
    let all = cib.root().child("configuration").into_iter().flat_map(Element::descendants);
    all.filter(|element| element.xml_id().is_some())
}

fn identity(element: Element<'_>) -> Vec<(&str, &str)> {
    element.attributes().collect()
}

/// A time such as `1min 30s`. `infinity`, and days, exceed the limit.
fn time_span(text: &str) -> Duration {
    let parsed = text.trim().parse::<jiff::SignedDuration>();
    parsed.map_or(UNIT_LIMIT, |time| time.unsigned_abs())
}

/// Self-healing lets a unit's own timeouts apply. Pacemaker needs them in the CIB, or it fences the node of a slow stop.
fn add_unit_timeouts(
    cib: &mut Document,
    now: DateTime,
    unit_timeout: &dyn Fn(&str, &str) -> Result<Duration, Error>,
) -> Result<Vec<String>, Error> {
    let settings = Settings::at(cib, now);
    let heals = settings.options().flag(ClusterOption::SelfHealing);
    let primitives = configured(cib).filter(|element| heals && element.name() == "primitive");
    let mut needed = Vec::new();
    for (primitive, id) in primitives.filter_map(|it| Some((it.id(), it.xml_id()?))) {
        let Some(agent) = settings.agent(id).filter(|it| it.class == "systemd") else { continue };
        for (action, property) in UNIT_TIMEOUTS {
            let own = settings.operation(id, action, Duration::ZERO).time(MetaAttribute::Timeout);
            if own.is_none_or(|time| time.is_zero()) {
                let of_unit = unit_timeout(agent.agent, property)?;
                let timeout = (of_unit + MARGIN.min(of_unit / 2)).min(UNIT_LIMIT);
                if timeout.as_millis() > DEFAULT_TIMEOUT_MS.unsigned_abs().into() {
                    needed.push((timeout.as_secs(), primitive, id.to_owned(), action));
                }
            }
        }
    }
    // Resources may share an operation, which then gets the longest.
    needed.sort_by_key(|(seconds, ..)| *seconds);
    let changes = needed.into_iter().map(|(seconds, primitive, id, action)| {
        let operation = operation(cib, primitive, &id, action);
        cib.set_attribute(operation, "timeout", &format!("{seconds}s"));
        format!("the {action} of {id} gets a timeout of {seconds} s, after that of its unit")
    });
    Ok(changes.collect())
}

/// The definition of an action, which may be the template's. A missing one is added.
fn operation(cib: &mut Document, primitive: ElementId, id: &str, action: &str) -> ElementId {
    let list = |owner: Element<'_>| {
        let list = owner.child("operations")?;
        list.attribute("id-ref").map_or(Some(list), |id| cib.get_by_id(id)).map(Element::id)
    };
    let element = cib.element(primitive);
    let template = element.attribute("template").and_then(|template| cib.get_by_id(template));
    let (own, inherited) = (list(element), template.and_then(list));
    let all = own.into_iter().chain(inherited).flat_map(|list| cib.element(list).children());
    if let Some(defined) = { all }.find(|op| op.attribute("name") == Some(action)) {
        return defined.id();
    }
    let mut unique = format!("{id}-{action}-interval-0s");
    while cib.get_by_id(&unique).is_some() {
        unique += "-1";
    }
    let own = own.unwrap_or_else(|| cib.append_element(primitive, "operations"));
    holds::append(cib, own, "op", &[("id", &unique), ("name", action), ("interval", "0s")])
}

#[cfg(test)]
mod tests {
    use super::*;

    fn convert(options: &[(&str, &str)], resources: &str) -> (Document, Conversion) {
        let pair = |(name, value): &(&str, &str)| {
            format!("<nvpair id='{name}' name='{name}' value='{value}'/>")
        };
        let cib = Document::parse(&format!(
            "<cib validate-with='pacemaker-4.0' crm_feature_set='3.16.1' admin_epoch='0' epoch='1' num_updates='0'>\
             <configuration><crm_config><cluster_property_set id='options'>{}</cluster_property_set></crm_config>\
             <nodes/><resources>{resources}</resources><constraints/></configuration><status/></cib>",
            String::from_iter(options.iter().map(pair))
        ));
        let (cib, target) = (cib.unwrap(), Target::of_version("2.1.5").unwrap());
        let timeout = |unit: &str, _: &str| Ok(time_span(unit));
        let conversion = Conversion::new(&cib, target, "3.16.1", now(), &timeout).unwrap();
        (cib, conversion)
    }

    fn now() -> DateTime {
        DateTime::from_epoch(1_800_000_000, 0)
    }

    #[test]
    fn the_version_and_feature_set_are_read() {
        let text =
            "Pacemaker 2.1.5 (Build: a3f44794f94)\n Supporting v3.16.1: agent-manpages systemd\n";
        let installed = Installed::parse(text).unwrap();
        assert_eq!([installed.version, installed.feature_set], ["2.1.5", "3.16.1"]);
    }

    /// The name of each unit here is its timeout.
    #[test]
    fn a_unit_keeps_the_time_that_self_healing_gave_it() {
        let resources = "
            <template id='t' class='systemd' type='40s'><operations>
              <op id='t-stop' name='stop' interval='0' on-fail='block'/></operations></template>
            <primitive id='inherits' template='t'/>
            <primitive id='usual' class='systemd' type='1min 30s'/>
            <primitive id='quick' class='systemd' type='5s'/>
            <primitive id='endless' class='systemd' type='infinity'/>
            <primitive id='chosen' class='systemd' type='1h'><operations>
              <op id='own' name='stop' interval='0' timeout='7s'/></operations></primitive>";
        let (cib, conversion) = convert(&[("understudy-self-healing", "true")], resources);
        let settings = Settings::at(&conversion.converted, now());
        let stop = |id| settings.operation(id, "stop", Duration::ZERO);
        let found = ["inherits", "usual", "quick", "endless", "chosen"]
            .map(|id| stop(id).time(MetaAttribute::Timeout).map(|time| time.as_secs()));
        assert_eq!(found, [Some(50), Some(100), None, Some(900), Some(7)]);
        assert_eq!(stop("inherits").text(MetaAttribute::OnFail), Some("block"));
        assert_eq!(conversion.changed(&cib).len(), 7);
        assert_eq!((conversion.obstacles.len(), conversion.losses.len()), (0, 1));

        let (cib, conversion) = convert(&[], resources);
        assert_eq!(conversion.changed(&cib), []);
    }

    #[test]
    fn newer_spellings_and_the_schema_are_converted() {
        let options = [("fencing-action", "off"), ("no-quorum-policy", "fence")];
        let (_, conversion) = convert(&options, "");
        assert_eq!((&conversion.obstacles, &conversion.losses), (&vec![], &vec![]));
        let cib = conversion.as_pacemaker_reads_it();
        assert_eq!(cib.root().attribute("validate-with"), Some("pacemaker-3.9"));
        let options = Settings::at(&cib, now()).options();
        assert_eq!(options.get("stonith-action"), Some("off"));
        assert_eq!(options.text(ClusterOption::NoQuorumPolicy), Some("suicide"));
    }

    #[test]
    fn what_would_change_the_handling_of_failures_is_refused() {
        let checked = "<primitive id='web' class='systemd' type='5s'><meta_attributes id='meta'>\
            <nvpair id='check' name='health-check' value='80'/></meta_attributes></primitive>";
        let options = [("fencing-enabled", "true"), ("stonith-enabled", "false")];
        let found = convert(&options, checked).1.obstacles;
        assert_eq!(found.len(), 2, "{found:?}");
        assert!(found[0].contains("health-check of web") && found[1].contains("stonith-enabled"));
    }
}
