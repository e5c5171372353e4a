//! Changes to the CIB's `configuration` element. The cluster decides whether the result is valid.

use super::Pairs;
use super::xml::Element;

/// The attributes by which a constraint names resources.
const REFERENCES: [&str; 4] = ["rsc", "with-rsc", "first", "then"];

#[derive(Debug, Clone)]
pub(crate) enum Edit {
    Primitive { id: String, agent: String },
    Connect(String),
    Wrap { element: String, id: String, members: Vec<String> },
    Dissolve(String),
    Delete(String),
    Rename { id: String, new: String },
    Set { id: String, attributes: Pairs },
    Options(Pairs),
    Values { id: String, set: &'static str, values: Pairs },
    Operation { id: String, action: String, attributes: Pairs },
    Prefer { id: String, nodes: Vec<String> },
    Constraint { element: String, id: String, attributes: Pairs },
}

impl Edit {
    /// `None` if an element that it names does not exist; the configuration may then be partly changed.
    pub(super) fn apply(&self, root: &mut Element) -> Option<()> {
        match self {
            Edit::Primitive { id, agent } => {
                operation(primitive(root, id, agent), "monitor", "").set("interval", "1s");
            }
            Edit::Connect(node) => {
                let connection = primitive(root, node, "ocf:pacemaker:remote");
                operation(connection, "monitor", "").set("interval", "2s");
                operation(connection, "start", "").set("timeout", "6s");
            }
            Edit::Wrap { element, id, members } => {
                let mut wrapper = Element::new(element, &[("id", id)]);
                for member in members {
                    wrapper.children.push(take(root, member)?);
                }
                root.section("resources").children.push(wrapper);
            }
            Edit::Dissolve(id) => {
                let members = take(root, id)?.children.into_iter().filter(is_resource);
                root.section("resources").children.extend(members);
            }
            Edit::Delete(id) => drop(take(root, id)?),
            Edit::Rename { id, new } => rename(root, id, new)?,
            Edit::Set { id, attributes } => set_all(find(root, id)?, attributes),
            Edit::Options(values) => set_values(find(root, "cib-bootstrap-options")?, values),
            Edit::Values { id, set, values } => {
                let new = Element::new(set, &[("id", &format!("{id}-{set}"))]);
                set_values(find(root, id)?.child_or(|child| child.name == *set, new), values);
            }
            Edit::Operation { id, action, attributes } => {
                let role = attributes.iter().find(|(name, _)| name == "role");
                let role = role.map_or("", |(_, role)| role);
                set_all(operation(find(root, id)?, action, role), attributes);
            }
            Edit::Prefer { id, nodes } => {
                find(root, id)?;
                for (node, rank) in nodes.iter().rev().zip(1..) {
                    let location = constraint(root, "rsc_location", &format!("{id}-on-{node}"));
                    location.set("rsc", id);
                    location.set("node", node);
                    location.set("score", &format!("{rank}00"));
                }
            }
            Edit::Constraint { element, id, attributes } => {
                set_all(constraint(root, element, id), attributes);
            }
        }
        if matches!(self, Edit::Wrap { .. } | Edit::Dissolve(_) | Edit::Delete(_)) {
            prune(root);
        }
        Some(())
    }
}

fn is_resource(element: &Element) -> bool {
    matches!(&*element.name, "primitive" | "group" | "clone")
}

/// A cluster node is found by its name. The name of a remote node means its connection.
fn is_named(element: &Element, id: &str) -> bool {
    match &*element.name {
        "node" => element.get("uname") == id && element.get("type") != "remote",
        _ => element.get("id") == id,
    }
}

fn find<'e>(root: &'e mut Element, id: &str) -> Option<&'e mut Element> {
    root.find(&|element| is_named(element, id))
}

fn take(root: &mut Element, id: &str) -> Option<Element> {
    let position = |parent: &Element| parent.children.iter().position(|child| is_named(child, id));
    let parent = root.find(&|element| position(element).is_some())?;
    Some(parent.children.remove(position(parent)?))
}

fn set_all(element: &mut Element, attributes: &Pairs) {
    attributes.iter().for_each(|(name, value)| element.set(name, value));
}

fn set_values(set: &mut Element, values: &Pairs) {
    for (name, value) in values {
        let id = format!("{}-{}", set.get("id"), name.replace('#', ""));
        let new = Element::new("nvpair", &[("id", &id), ("name", name)]);
        set.child_or(|pair| pair.get("name") == name, new).set("value", value);
        set.children.retain(|pair| pair.get("name") != name || !value.is_empty());
    }
}

/// `agent` is a mock's name, `CLASS:TYPE` or `CLASS:PROVIDER:TYPE`.
fn primitive<'e>(root: &'e mut Element, id: &str, agent: &str) -> &'e mut Element {
    let (standard, kind) = agent.rsplit_once(':').unwrap_or(("ocf:lab", agent));
    let (class, provider) = standard.split_once(':').unwrap_or((standard, ""));
    let mut new = Element::new("primitive", &[("id", id), ("class", class), ("type", kind)]);
    new.set("provider", provider);
    root.section("resources").child_or(|_| false, new)
}

fn operation<'e>(primitive: &'e mut Element, action: &str, role: &str) -> &'e mut Element {
    let id = format!("{}-{action}{role}", primitive.get("id"));
    let new =
        Element::new("op", &[("id", &id), ("name", action), ("interval", "0"), ("timeout", "20s")]);
    primitive.section("operations").child_or(|op| op.get("id") == id, new)
}

fn constraint<'e>(root: &'e mut Element, element: &str, id: &str) -> &'e mut Element {
    let new = Element::new(element, &[("id", id)]);
    root.section("constraints").child_or(|child| child.get("id") == id, new)
}

/// Also renames the references to it, and the ids that are derived from its own.
fn rename(root: &mut Element, id: &str, new: &str) -> Option<()> {
    find(root, id)?.set("id", new);
    root.visit(&mut |element| {
        let suffix = element.get("id").strip_prefix(&format!("{id}-"));
        if let Some(suffix) = suffix.filter(|_| !is_resource(element)) {
            element.set("id", &format!("{new}-{suffix}"));
        }
        for name in REFERENCES {
            if element.get(name) == id {
                element.set(name, new);
            }
        }
    });
    Some(())
}

/// Removes groups and clones without members, and constraints on resources that are gone.
fn prune(root: &mut Element) {
    let mut ids = vec![String::new()];
    root.section("resources").visit(&mut |parent| {
        parent.children.retain(|child| {
            !matches!(&*child.name, "group" | "clone") || child.children.iter().any(is_resource)
        });
        ids.extend(parent.children.iter().map(|child| child.get("id").to_owned()));
    });
    let is_intact =
        |c: &Element| REFERENCES.iter().all(|name| ids.iter().any(|id| id == c.get(name)));
    root.section("constraints").children.retain(is_intact);
}
