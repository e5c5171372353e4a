//! Records in the node's event log who changed the configuration, and which elements changed.

use cib_model::Element;
use cib_model::manager::{CibPeer, Input, UpdateOrigin};
use cib_model::patch::{Change, Content, Patch};
use cluster_incident::event::{ConfigurationChange, Edit, EditKind, Event};
use cluster_messages::Address;

const MAX_EDITS: usize = 5;
/// Any other value may be a secret.
const PUBLIC_VALUES: [&str; 5] =
    ["target-role", "is-managed", "maintenance", "maintenance-mode", "standby"];

/// The author of an ordered change, unless it is the cluster itself.
pub(super) fn author(input: &Input<Address>) -> Option<UpdateOrigin> {
    let (Input::Delivered(_, CibPeer::Apply { origin, .. })
    | Input::DeliveredFromClient(_, CibPeer::Apply { origin, .. })) = input
    else {
        return None;
    };
    (!matches!(origin.client.as_str(), "controller" | "attributes")).then(|| origin.clone())
}

pub(super) fn event(author: &UpdateOrigin, patch: &Patch) -> Option<Event> {
    let [admin_epoch, epoch, _] = patch.versions?.target?.fields();
    let mut changes =
        patch.changes.iter().filter(|change| change.path().starts_with("/cib/configuration"));
    Some(Event::ConfigurationChanged(ConfigurationChange {
        version: [admin_epoch, epoch],
        user: author.user.clone(),
        client: author.client.clone(),
        origin: author.node_name.clone(),
        edits: changes.by_ref().take(MAX_EDITS).map(edit).collect(),
        more: changes.count(),
    }))
}

fn edit(change: &Change) -> Edit {
    let step = change.path().rsplit('/').next().unwrap_or_default();
    let (element, id) = match step.split_once("[@id='") {
        Some((element, id)) => (element.to_owned(), Some(id.trim_end_matches("']").to_owned())),
        None => (step.to_owned(), None),
    };
    match change {
        Change::Create { content: Content::Element(content), .. } => created(content.root()),
        Change::Modify { result, .. } => {
            let get = |name: &str| {
                result.iter().find(|(key, _)| key == name).map(|(_, value)| value.as_str())
            };
            Edit { kind: EditKind::Modified, detail: detail(&element, &get), element, id }
        }
        Change::Delete { .. } => Edit { kind: EditKind::Deleted, element, id, detail: None },
        Change::Move { .. } => Edit { kind: EditKind::Moved, element, id, detail: None },
        Change::Create { .. } | Change::Unknown { .. } => {
            Edit { kind: EditKind::Modified, element, id, detail: None }
        }
    }
}

/// A new set with a single pair is shown as that pair.
fn created(element: Element<'_>) -> Edit {
    let mut pairs = element.children_named("nvpair");
    let element = pairs.next().filter(|_| pairs.next().is_none()).unwrap_or(element);
    Edit {
        kind: EditKind::Created,
        element: element.name().to_owned(),
        id: element.xml_id().map(str::to_owned),
        detail: detail(element.name(), &|name| element.attribute(name)),
    }
}

fn detail<'a>(element: &str, get: &dyn Fn(&str) -> Option<&'a str>) -> Option<String> {
    match element {
        "nvpair" => {
            get("name").map(|name| match get("value").filter(|_| PUBLIC_VALUES.contains(&name)) {
                Some(value) => format!("{name}={value}"),
                None => name.to_owned(),
            })
        }
        "rsc_location" | "rsc_colocation" => {
            let pair = |name: &str| Some(format!("{name}={}", get(name)?));
            let pairs: Vec<String> =
                ["rsc", "with-rsc", "node", "score"].into_iter().filter_map(pair).collect();
            Some(pairs.join(" ")).filter(|text| !text.is_empty())
        }
        _ => None,
    }
}
