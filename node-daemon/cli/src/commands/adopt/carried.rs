//! The parts of the CIB that a restart of the stack loses or changes, and that decide where resources run.

use cib_model::{Document, Element};

/// Attributes that describe a stack, not a node.
const OF_THE_STACK: [&str; 4] = ["shutdown", "probe_complete", "terminate", "#feature-set"];

/// Node, name and value of the transient attributes: promotion scores, fail counts, health, standby until reboot.
pub fn attributes(cib: &Document) -> Vec<(String, String, String)> {
    let states =
        cib.root().child("status").into_iter().flat_map(|s| s.children_named("node_state"));
    let mut found = Vec::new();
    for state in states {
        let Some(node) = state.attribute("uname") else { continue };
        let sets = state.child("transient_attributes").into_iter().flat_map(Element::children);
        for pair in sets.flat_map(|set| set.children_named("nvpair")) {
            if let (Some(name), Some(value)) = (pair.attribute("name"), pair.attribute("value"))
                && !OF_THE_STACK.contains(&name)
            {
                found.push((node.to_owned(), name.to_owned(), value.to_owned()));
            }
        }
    }
    found
}

/// A `status` element with the tickets and the state of absent nodes, if there are any. Without its state, a node that
/// left cleanly would be fenced at startup.
pub fn status(cib: &Document, is_online: impl Fn(&str) -> bool) -> Option<String> {
    let mut carried = Document::new("status");
    let root = carried.root_id();
    for element in cib.root().child("status")?.children() {
        if element.name() == "tickets" && !element.is_empty() {
            carried.copy_subtree(root, element);
        } else if element.attribute("uname").is_some_and(|node| !is_online(node)) {
            let state = carried.copy_subtree(root, element);
            carried.remove_children(state);
        }
    }
    (!carried.root().is_empty()).then(|| carried.to_xml())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn everything_that_places_resources_is_carried_over() {
        let kept =
            ["master-s", "fail-count-s#start_0", "#health-disk", "standby", "#node-unfenced"];
        let pair = |name: &&str| format!("<nvpair name='{name}' value='1'/>");
        let pairs: String = kept.iter().chain(&OF_THE_STACK).map(pair).collect();
        let text = format!(
            "<cib><status><node_state uname='a'><transient_attributes><instance_attributes>{pairs}\
             </instance_attributes></transient_attributes></node_state>\
             <tickets><ticket_state id='site' granted='true'/></tickets></status></cib>"
        );
        let cib = Document::parse(&text).unwrap();
        let names: Vec<String> = attributes(&cib).into_iter().map(|(_, name, _)| name).collect();
        assert_eq!(names, kept);
        let online = status(&cib, |_| true).unwrap();
        assert!(online.contains("granted=\"true\"") && !online.contains("node_state"), "{online}");
        let absent = status(&cib, |_| false).unwrap();
        assert!(absent.contains("<node_state uname=\"a\"/>"), "{absent}");
    }
}
