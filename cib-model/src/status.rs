//! Records node membership and operation results in the CIB's status section, as the controller does.
//!
//! The scheduler reads this status. Each function records one event:
//!
//! ```
//! use cib_model::{Document, status};
//!
//! let mut cib = Document::parse("<cib><configuration/><status/></cib>")?;
//! status::node_is_up(&mut cib, "1", "anna", 1_790_000_000);
//! let web = status::Recorded { id: "web", class: "ocf", provider: Some("heartbeat"), agent: "apache" };
//! let entry = [("id", "web_last_0"), ("operation", "start"), ("rc-code", "0"), ("op-status", "0")];
//! status::operation(&mut cib, "1", "anna", &web, entry);
//! status::node_is_gone(&mut cib, "1", "anna");
//! status::node_was_fenced(&mut cib, "1", "anna");
//! assert!(cib.elements().all(|element| element.name() != "lrm_rsc_op"), "it runs nothing any more");
//! # Ok::<(), cib_model::ParseError>(())
//! ```

use crate::Score;
use crate::document::{Document, Element, ElementId};

/// A resource's id and agent, as recorded in its `lrm_resource` history element.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Recorded<'a> {
    /// The resource id, without an instance number for anonymous clones.
    pub id: &'a str,
    /// The resource agent's standard, such as `ocf`.
    pub class: &'a str,
    /// The resource agent's provider, if the standard has providers.
    pub provider: Option<&'a str>,
    /// The resource agent's name.
    pub agent: &'a str,
}

/// Records that a node has been a cluster member since `since`, in seconds since the epoch.
pub fn node_is_up(cib: &mut Document, id: &str, name: &str, since: i64) {
    stand(cib, id, name, since, ["member", "member"]);
}

/// Records that a node was lost unexpectedly. The node is unclean and must be fenced.
#[doc(alias = "unclean")]
pub fn node_is_gone(cib: &mut Document, id: &str, name: &str) {
    stand(cib, id, name, 0, ["down", "member"]);
}

/// Records that a node was fenced or has shut down cleanly: marks it as down and removes its resource history and transient attributes.
pub fn node_was_fenced(cib: &mut Document, id: &str, name: &str) {
    let state = stand(cib, id, name, 0, ["down", "down"]);
    cib.remove_children(state);
}

fn stand(
    cib: &mut Document,
    id: &str,
    name: &str,
    since: i64,
    [join, expected]: [&str; 2],
) -> ElementId {
    let state = state(cib, id, name);
    let since = since.to_string();
    for (key, value) in
        [("in_ccm", &*since), ("crmd", &*since), ("join", join), ("expected", expected)]
    {
        cib.set_attribute(state, key, value);
    }
    state
}

/// Records a pending or completed resource operation. `entry` holds the attributes of the `lrm_rsc_op` element, which
/// replaces any entry with the same `id`. `lrm::history` builds these attributes from an agent's result.
pub fn operation<'e>(
    cib: &mut Document,
    node: &str,
    name: &str,
    resource: &Recorded<'_>,
    entry: impl IntoIterator<Item = (&'e str, &'e str)>,
) {
    let state = state(cib, node, name);
    let lrm = below(cib, state, "lrm", node);
    let list = match cib.element(lrm).child("lrm_resources").map(|list| list.id()) {
        Some(list) => list,
        None => cib.append_element(lrm, "lrm_resources"),
    };
    let place = below(cib, list, "lrm_resource", resource.id);
    let agent = [("type", Some(resource.agent)), ("class", Some(resource.class))];
    for (key, value) in agent.into_iter().chain([("provider", resource.provider)]) {
        if let Some(value) = value {
            cib.set_attribute(place, key, value);
        }
    }
    let entry: Vec<(&str, &str)> = entry.into_iter().collect();
    let id = entry.iter().find(|(key, _)| *key == "id").map_or("", |(_, id)| id);
    let place = below(cib, place, "lrm_rsc_op", id);
    cib.clear_attributes(place);
    for (key, value) in entry {
        cib.set_attribute(place, key, value);
    }
}

/// A failed operation to add to a resource's fail count.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Failure<'a> {
    /// Id of the resource in the history.
    pub resource: &'a str,
    /// The operation name, such as `monitor`.
    pub operation: &'a str,
    /// The operation's interval in milliseconds; 0 if it is not recurring.
    pub interval: u32,
    /// The time of the failure, in seconds since the epoch.
    pub at: i64,
    /// The amount to add to the fail count: 1, or INFINITY to ban the resource from the node.
    pub weight: Score,
}

/// Raises the fail count of a resource on a node, which `migration-threshold` is compared with.
pub fn count_failure(cib: &mut Document, node: &str, name: &str, failure: &Failure<'_>) {
    let state = state(cib, node, name);
    let transient = below(cib, state, "transient_attributes", node);
    let set = below(cib, transient, "instance_attributes", &format!("status-{node}"));
    let Failure { resource, operation, interval, at, weight } = failure;
    let [count, time] = ["fail-count-", "last-failure-"].map(|prefix| {
        let id = format!("status-{node}-{prefix}{resource}.{operation}_{interval}");
        let pair = below(cib, set, "nvpair", &id);
        cib.set_attribute(pair, "name", &format!("{prefix}{resource}#{operation}_{interval}"));
        pair
    });
    let before = cib.element(count).attribute("value").and_then(|value| value.parse().ok());
    cib.set_attribute(count, "value", &(before.unwrap_or(Score::ZERO) + *weight).to_string());
    cib.set_attribute(time, "value", &at.to_string());
}

fn state(cib: &mut Document, id: &str, name: &str) -> ElementId {
    let status = match cib.root().child("status").map(|status| status.id()) {
        Some(status) => status,
        None => {
            let root = cib.root_id();
            cib.append_element(root, "status")
        }
    };
    let state = below(cib, status, "node_state", id);
    cib.set_attribute(state, "uname", name);
    state
}

/// The child with this name and id; made if it is not there.
fn below(cib: &mut Document, parent: ElementId, name: &str, id: &str) -> ElementId {
    let has_id = |child: &Element<'_>| child.attribute("id") == Some(id);
    let found = cib.element(parent).children_named(name).find(has_id).map(Element::id);
    if let Some(found) = found {
        return found;
    }
    let made = cib.append_element(parent, name);
    cib.set_attribute(made, "id", id);
    made
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn failures_are_counted_by_resource() {
        let mut cib = Document::parse("<cib/>").unwrap();
        for resource in ["web", "web", "web2"] {
            let failure = Failure {
                resource,
                operation: "monitor",
                interval: 10,
                at: 7,
                weight: Score::new(1),
            };
            count_failure(&mut cib, "2", "bert", &failure);
        }
        assert!(cib.to_xml().contains(r#"name="fail-count-web#monitor_10" value="2""#));
        assert!(cib.to_xml().contains(r#"name="fail-count-web2#monitor_10" value="1""#));
    }

    #[test]
    fn a_later_result_takes_the_place_of_an_earlier_one() {
        let mut cib = Document::parse("<cib/>").unwrap();
        let vip = Recorded { id: "vip", class: "ocf", provider: None, agent: "IPaddr2" };
        for (operation, exit) in [("start", "0"), ("stop", "1")] {
            let entry = [("id", "vip_last_0"), ("operation", operation), ("rc-code", exit)];
            self::operation(&mut cib, "2", "bert", &vip, entry);
        }
        let expected = "<cib><status><node_state id=\"2\" uname=\"bert\"><lrm id=\"2\"><lrm_resources>\
                        <lrm_resource id=\"vip\" type=\"IPaddr2\" class=\"ocf\"><lrm_rsc_op id=\"vip_last_0\" \
                        operation=\"stop\" rc-code=\"1\"/></lrm_resource></lrm_resources></lrm></node_state></status></cib>";
        assert_eq!(cib.root().to_xml_compact(), expected);
    }
}
