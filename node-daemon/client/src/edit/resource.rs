//! Parameters, meta-attributes and utilization attributes of resources.

use cib_model::operation::Operation;
use cib_model::settings::Scope;
use cib_model::settings::hold::Holder;
use cib_model::{Document, Element};

use super::{Edit, pair};
use crate::fencer::element;

const META: &str = "meta_attributes";

fn is_resource(element: &Element<'_>) -> bool {
    ["primitive", "group", "clone", "master", "bundle"].contains(&element.name())
}

fn id(element: Element<'_>) -> String {
    element.xml_id().unwrap_or_default().to_owned()
}

/// The element of a resource, by its id or the name of an instance.
pub fn find<'d>(cib: &'d Document, resource: &str) -> Option<Element<'d>> {
    cib_model::settings::Settings::unconditional(cib).resource(resource)
}

/// The outermost resource that contains a resource, or the resource itself.
pub fn top<'d>(cib: &'d Document, resource: &str) -> Option<Element<'d>> {
    std::iter::successors(find(cib, resource), |element| element.parent().filter(is_resource))
        .last()
}

/// The clone that has this resource as its child, if there is one.
pub fn clone_of<'d>(cib: &'d Document, resource: &str) -> Option<&'d str> {
    let parent = find(cib, resource)?.parent()?;
    matches!(parent.name(), "clone" | "master").then(|| parent.xml_id())?
}

/// Selects settings of a resource.
#[derive(Debug, Clone, Copy)]
pub struct Settings<'a> {
    /// The element name of the attribute sets to select, such as `meta_attributes` or `instance_attributes`.
    pub kind: &'static str,
    /// The id of the attribute set that contains the `nvpair`, to restrict the selection to that set.
    pub set: Option<&'a str>,
    /// The id of the `nvpair`.
    pub id: Option<&'a str>,
}

/// The resources on which a setting has to change in order to take effect.
#[derive(Debug, PartialEq, Eq)]
pub enum Targets {
    /// Change the setting on these resources: first the group members that override it, then the resource itself.
    Own(Vec<String>),
    /// Change the setting on the clone's primitive with this id, because it overrides the clone's setting.
    Child(String),
    /// Change the setting on the clone with this id, which contains the resource.
    Parent(String),
}

impl Targets {
    pub fn into_ids(self) -> Vec<String> {
        match self {
            Targets::Own(ids) => ids,
            Targets::Child(id) | Targets::Parent(id) => vec![id],
        }
    }
}

/// The CIB edit that sets a parameter, meta-attribute or utilization attribute of a resource.
#[derive(Debug)]
pub struct Assignment {
    pub edit: Edit,
    /// The id of the `nvpair`.
    pub id: String,
    /// The id of the attribute set to which the `nvpair` is added; `None` if the `nvpair` already exists.
    pub added_to: Option<String>,
    /// A copy of the resource's XML element that contains only the assigned setting.
    pub excerpt: Document,
}

/// The error when a resource setting matches several `nvpair` elements; it holds the matches.
#[derive(Debug)]
pub struct Ambiguous<'d>(pub Vec<Element<'d>>);

impl Settings<'_> {
    pub const META: Settings<'static> = Settings { kind: META, set: None, id: None };

    pub fn is_meta(self) -> bool {
        self.kind == META
    }

    fn within<'d>(self, element: Element<'d>, name: &str) -> Vec<Element<'d>> {
        let sets = element.children_named(self.kind).filter(|set| Holder::of(*set).is_none());
        sets.filter(|block| self.set.is_none_or(|set| block.xml_id() == Some(set)))
            .flat_map(|block| block.children_named("nvpair"))
            .filter(|pair| pair.attribute("name") == Some(name))
            .filter(|pair| self.id.is_none_or(|id| pair.xml_id() == Some(id)))
            .collect()
    }

    fn only<'d>(
        self,
        cib: &'d Document,
        resource: &str,
        name: &str,
    ) -> Result<Option<Element<'d>>, Ambiguous<'d>> {
        let found = find(cib, resource).map(|found| self.within(found, name)).unwrap_or_default();
        if found.len() > 1 { Err(Ambiguous(found)) } else { Ok(found.first().copied()) }
    }

    /// The first value of the named setting on the resource itself, ignoring inherited values.
    pub fn value<'d>(self, cib: &'d Document, resource: &str, name: &str) -> Option<&'d str> {
        self.within(find(cib, resource)?, name).first()?.attribute("value")
    }

    /// Where to update or delete a setting, by the rules of `crm_resource`.
    pub fn targets(self, cib: &Document, resource: &str, name: &str, is_update: bool) -> Targets {
        let Some(element) = find(cib, resource) else { return Targets::Own(vec![resource.into()]) };
        if !self.is_meta() || self.id.is_some() || self.set.is_some() {
            return Targets::Own(vec![id(element)]);
        }
        let has = |element: &Element<'_>| !self.within(*element, name).is_empty();
        let parent = clone_of(cib, resource).filter(|_| !has(&element));
        let mut overriding = element.children_named("primitive").filter(has).map(id);
        match (element.name(), parent) {
            (_, Some(parent)) => Targets::Parent(parent.to_owned()),
            ("clone" | "master", _) => {
                overriding.next().map_or_else(|| Targets::Own(vec![id(element)]), Targets::Child)
            }
            ("group", _) if is_update => Targets::Own(overriding.chain([id(element)]).collect()),
            _ => Targets::Own(vec![id(element)]),
        }
    }

    pub fn assign<'d>(
        self,
        cib: &'d Document,
        resource: &str,
        name: &str,
        value: &str,
    ) -> Result<Assignment, Ambiguous<'d>> {
        let old = self.only(cib, resource, name)?;
        let set = old.and_then(Element::parent).map(id).or(self.set.map(str::to_owned));
        let set = set.unwrap_or_else(|| format!("{resource}-{}", self.kind));
        let id = old.map(id).or(self.id.map(str::to_owned));
        let id = id.unwrap_or_else(|| format!("{set}-{name}"));
        let pair = pair(&id, name, Some(value));
        let tag = find(cib, resource).map_or("primitive", Element::name);
        let mut excerpt = element(tag, &[("id", resource)]);
        let block =
            excerpt.copy_subtree(excerpt.root_id(), element(self.kind, &[("id", &set)]).root());
        excerpt.copy_subtree(block, pair.root());
        let data = if old.is_some() { pair } else { excerpt.clone() };
        let edit = Edit::new(Operation::Modify, "resources", data);
        Ok(Assignment { edit, id, added_to: old.is_none().then_some(set), excerpt })
    }

    /// The id of the `nvpair` that holds a resource setting, and the CIB edit that deletes it, if the setting exists.
    pub fn unset<'d>(
        self,
        cib: &'d Document,
        resource: &str,
        name: &str,
    ) -> Result<Option<(String, Edit)>, Ambiguous<'d>> {
        Ok(self.only(cib, resource, name)?.map(id).map(|id| {
            let edit = Edit::new(Operation::Delete, "resources", pair(&id, name, None));
            (id, edit)
        }))
    }
}

/// Puts a meta-attribute in force for a resource and all its parts.
pub(crate) fn set_meta(
    cib: &Document,
    resource: &str,
    name: &str,
    value: &str,
) -> crate::Result<Vec<Edit>> {
    Ok(super::settings(cib, |editor| editor.set(Scope::Resource(resource), name, value))?)
}
