//! The defaults that `understudy init` gives a cluster. `apply` keeps each until it gets another value.

use super::parts::OPTION_SET;
use crate::nvpair::BOOTSTRAP_OPTIONS;
use crate::settings::ClusterOption;
use crate::{Document, Element, self_healing};

/// Only `init` writes this option, so it identifies the backup of such a cluster.
const RACE_DELAY: &str = ClusterOption::FenceRaceDelay.name();

/// The id of the pair that keeps a provisioned first node in standby until another has joined.
pub const AWAITS_JOIN: &str = "understudy-awaits-join";

/// Section, kind and id of the set, name, and value. A stickiness of 1 prevents moves that only balance the load, and
/// yields to preferences.
const DEFAULTS: [[&str; 5]; 4] = [
    ["rsc_defaults", "meta_attributes", "rsc_defaults-meta_attributes", "resource-stickiness", "1"],
    ["crm_config", OPTION_SET, BOOTSTRAP_OPTIONS, RACE_DELAY, "10s"],
    THRESHOLD,
    healing("true"),
];
const THRESHOLD: [&str; 5] =
    ["rsc_defaults", "meta_attributes", "rsc_defaults-meta_attributes", "migration-threshold", "3"];

const fn healing(value: &str) -> [&str; 5] {
    ["crm_config", OPTION_SET, BOOTSTRAP_OPTIONS, self_healing::OPTION, value]
}

/// The id records the value, so a pair stops being a default when it gets another.
fn id(name: &str, value: &str) -> String {
    format!("understudy-default-{name}-{value}")
}

pub(crate) fn is_initial_default(pair: Element<'_>) -> bool {
    let setting = pair.attribute("name").zip(pair.attribute("value"));
    // However self-healing was turned on, a policy that does not mention it leaves it on.
    setting == Some((self_healing::OPTION, "true"))
        || setting.is_some_and(|(name, value)| pair.xml_id() == Some(&id(name, value)))
}

fn find<'d>(cib: &'d Document, section: &str, name: &str) -> Option<Element<'d>> {
    let sets = cib.root().child("configuration")?.child(section)?.children();
    let mut pairs = sets.filter(|set| set.child("rule").is_none()).flat_map(Element::children);
    pairs.find(|pair| pair.attribute("name") == Some(name))
}

/// A `configuration` with the defaults for which the CIB has no value, to be merged into it.
pub fn missing_in(cib: &Document) -> Document {
    configuration(
        DEFAULTS.into_iter().filter(|[section, _, _, name, _]| find(cib, section, name).is_none()),
    )
}

/// Adds the defaults for which the CIB has no value.
pub fn add_to(cib: &mut Document) {
    let (missing, Some(configuration)) =
        (missing_in(cib), cib.root().child("configuration").map(Element::id))
    else {
        return;
    };
    for new in missing.root().children() {
        let sections = cib.element(configuration);
        let after_constraints =
            sections.children().skip_while(|it| it.name() != "constraints").nth(1).map(Element::id);
        let section = match (sections.child(new.name()).map(Element::id), after_constraints) {
            (Some(section), _) => section,
            (None, Some(next)) => cib.insert_element_before(next, new.name()),
            (None, None) => cib.append_element(configuration, new.name()),
        };
        for set in new.children() {
            match cib
                .element(section)
                .children()
                .find(|it| it.xml_id() == set.xml_id())
                .map(Element::id)
            {
                Some(known) => set.children().for_each(|pair| _ = cib.copy_subtree(known, pair)),
                None => _ = cib.copy_subtree(section, set),
            }
        }
    }
}

/// Whether the cluster has no resources, and no policy was ever applied to it.
pub fn is_unconfigured(cib: &Document) -> bool {
    let resources = cib.root().child("configuration").and_then(|it| it.child("resources"));
    resources.is_none_or(|section| section.children().next().is_none())
        && !super::ownership::Owners::of(cib).is_recorded()
}

/// Turns self-healing on or off. Returns an XPath for the pairs to delete, and the `configuration` to merge then.
pub fn switch_self_healing(cib: &Document, on: bool) -> (String, Document) {
    let [section, _, _, name, value] = THRESHOLD;
    let obsolete = format!(
        "/cib/configuration/*/*/nvpair[@name='{}' or @id='{}']",
        self_healing::OPTION,
        id(name, value)
    );
    let threshold =
        (on && find(cib, section, name).is_none_or(is_initial_default)).then_some(THRESHOLD);
    (
        obsolete,
        configuration(threshold.into_iter().chain([healing(if on { "true" } else { "false" })])),
    )
}

fn configuration<'t>(defaults: impl Iterator<Item = [&'t str; 5]>) -> Document {
    let mut data = Document::new("configuration");
    for [section, kind, set_id, name, value] in defaults {
        let known =
            data.root().child(section).and_then(|section| section.child(kind)).map(Element::id);
        let set = known.unwrap_or_else(|| {
            let section = data.append_element(data.root_id(), section);
            data.append_element(section, kind)
        });
        data.set_attribute(set, "id", set_id);
        let pair = data.append_element(set, "nvpair");
        for (key, text) in [("id", &*id(name, value)), ("name", name), ("value", value)] {
            data.set_attribute(pair, key, text);
        }
    }
    data
}

/// Gives the defaults in a restored backup their ids, which the file does not have.
pub(super) fn mark(restored: &mut Document) {
    if find(restored, "crm_config", RACE_DELAY).is_none() {
        return;
    }
    for [section, _, _, name, value] in DEFAULTS {
        let pair = find(restored, section, name).filter(|pair| pair.xml_id().is_none());
        if let Some(pair) =
            pair.filter(|pair| pair.attribute("value") == Some(value)).map(Element::id)
        {
            restored.set_attribute(pair, "id", &id(name, value));
        }
    }
}
