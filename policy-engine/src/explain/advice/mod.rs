//! What is valid in a configuration, and will not work as it is meant.
//!
//! The messages of a [`Plan`](crate::Plan) tell what cannot be used of a configuration. [`advise`] tells what can be
//! used and has another effect than whoever wrote it will expect.
//!
//! ```
//! use cib_model::{DateTime, Document};
//! use policy_engine::explain::advice::{Topic, advise};
//!
//! let cib = Document::parse(r#"<cib><configuration><crm_config/>
//!   <nodes><node id="1" uname="alpha"/></nodes>
//!   <resources>
//!     <primitive id="fence" class="stonith" type="fence_dummy"/>
//!     <primitive id="web" class="ocf" provider="pacemaker" type="Dummy"/>
//!   </resources>
//!   <constraints><rsc_location id="nowhere" rsc="web" node="alpha" score="-INFINITY"/></constraints>
//! </configuration></cib>"#)?;
//! let advice = advise(&cib, DateTime::from_epoch(1_790_000_000, 0), &|_, _| None);
//! let place = advice.iter().find(|advice| advice.topic == Topic::Placement).unwrap();
//! assert_eq!(place.text, "web can run on no node, even if all are up: location of web [nowhere]");
//! # Ok::<(), cib_model::ParseError>(())
//! ```

mod circles;
mod fencing;
mod places;

use cib_model::{DateTime, Document, Element, scalar};
use std::collections::BTreeMap;

/// Something that will not work as it is meant.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize)]
pub struct Advice {
    /// What it is about.
    pub topic: Topic,
    /// Id of the element, if it is a single one.
    pub element: Option<String>,
    /// What is wrong with it.
    pub text: String,
}

/// What advice is about.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, serde::Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Topic {
    /// A resource that no node can run.
    Placement,
    /// A constraint that never has an effect, or contradicts another one.
    Constraint,
    /// Orderings that form a circle.
    Order,
    /// Nodes that nobody can fence.
    Fencing,
    /// An operation that gets less time than its agent asks for.
    Timeout,
    /// Something that has another name by now.
    Name,
}

impl Advice {
    fn new(topic: Topic, element: Option<&str>, text: impl Into<String>) -> Advice {
        Advice { topic, element: element.map(str::to_owned), text: text.into() }
    }
}

/// Looks for everything of that kind in a CIB of the current schema; its status does not matter.
///
/// `advised` gives the least time in ms that an agent, such as `ocf:heartbeat:IPaddr2`, asks for an operation, such as
/// `monitor`; none if that is not known.
pub fn advise(
    document: &Document,
    now: DateTime,
    advised: &dyn Fn(&str, &str) -> Option<u64>,
) -> Vec<Advice> {
    let Some(configuration) = document.root().child("configuration") else { return Vec::new() };
    let mut out = places::advice(document, now);
    out.extend(contradictions(configuration));
    out.extend(unknown_nodes(configuration));
    out.extend(circles::advice(configuration));
    out.extend(fencing::advice(document, now));
    out.extend(timeouts(configuration, advised));
    out.extend(old_names(configuration));
    out
}

fn constraints<'d>(
    configuration: Element<'d>,
    name: &'static str,
) -> impl Iterator<Item = Element<'d>> {
    let section = configuration.child("constraints").into_iter();
    section.flat_map(move |constraints| constraints.children_named(name))
}

/// Colocations of which one wants together what another one wants apart.
fn contradictions(configuration: Element<'_>) -> Vec<Advice> {
    let mut known: BTreeMap<[&str; 2], (&str, bool)> = BTreeMap::new();
    let mut out = Vec::new();
    for colocation in constraints(configuration, "rsc_colocation") {
        let value = |name| colocation.attribute(name);
        let has_role = value("rsc-role").or(value("with-rsc-role")).is_some();
        let (Some(id), Some(rsc), Some(with)) = (value("id"), value("rsc"), value("with-rsc"))
        else {
            continue;
        };
        let together = match value("score") {
            Some("INFINITY" | "+INFINITY") => true,
            Some("-INFINITY") => false,
            _ => continue,
        };
        let mut pair = [rsc, with];
        pair.sort_unstable();
        match known.get(&pair) {
            _ if has_role => {}
            Some((other, wanted)) if *wanted != together => {
                let text = format!(
                    "colocations {other} and {id} contradict each other: {rsc} and {with} cannot be together and apart"
                );
                out.push(Advice::new(Topic::Constraint, Some(id), text));
            }
            _ => drop(known.insert(pair, (id, together))),
        }
    }
    out
}

/// Location constraints for nodes that there are not.
fn unknown_nodes(configuration: Element<'_>) -> Vec<Advice> {
    let is_known = |name: &str| {
        configuration.descendants().any(|element| match element.name() {
            "node" => element.attribute("uname") == Some(name),
            // Connections of remote nodes, and guests.
            "primitive" => element.xml_id() == Some(name),
            "nvpair" => {
                element.attribute("name") == Some("remote-node")
                    && element.attribute("value") == Some(name)
            }
            _ => false,
        })
    };
    let locations = constraints(configuration, "rsc_location");
    let unknown = locations.filter_map(|location| {
        let node = location.attribute("node").filter(|node| !is_known(node))?;
        let id = location.xml_id()?;
        let text = format!("{id} has no effect: there is no node {node}");
        Some(Advice::new(Topic::Constraint, Some(id), text))
    });
    unknown.collect()
}

fn timeouts(
    configuration: Element<'_>,
    advised: &dyn Fn(&str, &str) -> Option<u64>,
) -> Vec<Advice> {
    let primitives = configuration.descendants().filter(|element| element.name() == "primitive");
    let mut out = Vec::new();
    for primitive in primitives {
        let agent: Vec<&str> = ["class", "provider", "type"]
            .iter()
            .filter_map(|name| primitive.attribute(name))
            .collect();
        let (agent, id) = (agent.join(":"), primitive.xml_id().unwrap_or_default());
        let operations =
            primitive.child("operations").into_iter().flat_map(|o| o.children_named("op"));
        for operation in operations {
            let (Some(name), Some(timeout)) =
                (operation.attribute("name"), operation.attribute("timeout"))
            else {
                continue;
            };
            let given = scalar::parse_interval_ms(timeout).ok();
            if let (Some(given), Some(least)) = (given, advised(&agent, name))
                && given < least
            {
                let text = format!(
                    "{name} of {id} gets {timeout}; its agent asks for {} s at least",
                    least.div_ceil(1000)
                );
                out.push(Advice::new(Topic::Timeout, operation.xml_id(), text));
            }
        }
    }
    out
}

fn old_names(configuration: Element<'_>) -> Vec<Advice> {
    let pairs = configuration.descendants().filter(|element| element.name() == "nvpair");
    let renamed = pairs.filter_map(|pair| {
        let old = pair.attribute("name")?;
        let is_option = pair.ancestors().any(|element| element.name() == "crm_config");
        let is_meta = pair.parent().is_some_and(|block| block.name() == "meta_attributes");
        let new = match old {
            "master-max" if is_meta => "promoted-max",
            "master-node-max" if is_meta => "promoted-node-max",
            _ if is_option => crate::cluster::input::present_name(old)?,
            _ => return None,
        };
        Some(Advice::new(Topic::Name, pair.xml_id(), format!("{old} is called {new} now")))
    });
    renamed.collect()
}
