//! Resources, templates, tags and sets of them, as constraints refer to them.

use crate::cluster::Cluster;
use crate::model::ids::ResourceId;
use crate::model::notes::Level;
use cib_model::Element;
use cib_model::elements::{self, Attribute};
use std::borrow::Cow;

/// The resource, template or tag that an id in a constraint refers to.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Reference<'d> {
    Resource(ResourceId),
    /// The ids of the resources that use a template, or of the members of a tag.
    Members(Vec<Cow<'d, str>>),
}

/// A `resource_set`, configured or made from a simple constraint that names a template or tag.
#[derive(Debug, Clone)]
pub(crate) struct ResourceSet<'d> {
    /// The `resource_set` element; `None` if the set was generated from a constraint that names a template or tag.
    pub element: Option<elements::ResourceSet<'d>>,
    pub id: Option<&'d str>,
    pub role: Option<&'d str>,
    pub action: Option<&'d str>,
    sequential: Option<bool>,
    /// The ids of the set's resources in order, with templates and tags expanded to their resources.
    pub members: Vec<Cow<'d, str>>,
}

impl<'d> ResourceSet<'d> {
    fn configured(set: elements::ResourceSet<'d>) -> ResourceSet<'d> {
        ResourceSet {
            element: Some(set),
            id: set.xml_id(),
            role: set.role().text(),
            action: set.action().text(),
            sequential: set.sequential().get(),
            members: set.members().map(|r| r.xml_id().unwrap_or_default().into()).collect(),
        }
    }

    /// One side of a simple constraint as a set. The members of a template or tag do not depend on
    /// each other.
    pub fn of_side(named: Attribute<'d>, reference: Reference<'d>) -> ResourceSet<'d> {
        let id = named.text().unwrap_or_default();
        let (sequential, members) = match reference {
            Reference::Resource(_) => (None, vec![Cow::Borrowed(id)]),
            Reference::Members(members) => (Some(false), members),
        };
        ResourceSet { element: None, id: Some(id), role: None, action: None, sequential, members }
    }

    pub fn score(&self) -> Option<&'d str> {
        self.element?.score().text()
    }

    /// Whether each member of the set depends on the previous one. True unless `sequential` is false.
    pub fn is_sequential(&self) -> bool {
        self.sequential != Some(false)
    }

    /// Whether `sequential` is explicitly set to true. Orderings between two sets treat this differently from the
    /// default.
    pub fn is_explicitly_sequential(&self) -> bool {
        self.sequential == Some(true)
    }
}

/// Limit for the members of a set once tags are expanded, since tags may refer to each other.
const MAX_MEMBERS: usize = 100_000;

impl<'d> Cluster<'d> {
    /// Resolves a resource id in a constraint. The id of the primitive in an anonymous clone, which matches only as a
    /// history id, resolves to the outermost resource: the clone.
    pub fn constrained_resource(&self, id: &str) -> Option<ResourceId> {
        let found = self.find_resource(id)?;
        Some(if &*self.resource(found).id == id { found } else { self.top(found) })
    }

    /// What an id in a constraint stands for: a resource, else a template, else a tag.
    pub(in crate::cluster) fn reference(&mut self, id: &str) -> Option<Reference<'d>> {
        if let Some(resource) = self.constrained_resource(id) {
            return Some(Reference::Resource(resource));
        }
        if let Some(users) = self.templates.get(id) {
            if users.is_empty() {
                let text = format!("No resource is derived from template '{id}'");
                self.message(Level::Notice, text);
                return None;
            }
            let users = users.iter().map(|u| Cow::Owned(u.to_string()));
            return Some(Reference::Members(users.collect()));
        }
        let members = self.tags.get(id)?;
        Some(Reference::Members(members.iter().map(|m| Cow::Borrowed(*m)).collect()))
    }

    /// The sets of a constraint, with `id-ref` resolved and templates and tags replaced by their
    /// members. If a reference is invalid, no set of the constraint is expanded.
    pub(in crate::cluster) fn resource_sets(
        &mut self,
        constraint: Element<'d>,
    ) -> Vec<ResourceSet<'d>> {
        let mut sets = Vec::new();
        let mut direct = Vec::new();
        for child in elements::ResourceSet::of(constraint) {
            match self.lookups.references.resolve(*child) {
                Ok(element) => {
                    direct.push(element == *child);
                    sets.push(ResourceSet::configured(elements::ResourceSet(element)));
                }
                Err(error) => self.message(Level::Error, error.to_string()),
            }
        }
        let mut expanded = Vec::with_capacity(sets.len());
        for (set, direct) in sets.iter().zip(direct) {
            if !direct {
                expanded.push(set.members.clone());
                continue;
            }
            match self.expand(&set.members) {
                Ok(members) => expanded.push(members),
                Err(unknown) => {
                    let text = format!(
                        "Ignoring resource sets for constraint '{}' because '{unknown}' is not a \
                         valid resource or tag",
                        constraint.xml_id().unwrap_or_default()
                    );
                    self.message(Level::Error, text);
                    return sets;
                }
            }
        }
        for (set, members) in sets.iter_mut().zip(expanded) {
            set.members = members;
        }
        sets
    }

    /// Replaces templates and tags by their members until only resources are left. The error is the
    /// id that could not be resolved.
    fn expand(&mut self, members: &[Cow<'d, str>]) -> Result<Vec<Cow<'d, str>>, String> {
        let mut out = Vec::new();
        let mut open: Vec<Cow<'d, str>> = members.iter().rev().cloned().collect();
        let mut steps = 0;
        while let Some(id) = open.pop() {
            steps += 1;
            if steps > MAX_MEMBERS {
                return Err(id.into_owned());
            }
            match self.reference(&id) {
                Some(Reference::Resource(_)) => out.push(id),
                Some(Reference::Members(members)) => open.extend(members.into_iter().rev()),
                None => return Err(id.into_owned()),
            }
        }
        Ok(out)
    }
}

#[cfg(test)]
mod tests {
    use crate::cluster::input::fixture::{self, cib};
    use cib_model::Element;

    fn set<'d>(document: Element<'d>, id: &str) -> Element<'d> {
        document.document().get_by_id(id).unwrap()
    }

    #[test]
    fn sets_expand_tags_in_place_or_not_at_all() {
        let resources = "<primitive id='a' class='ocf' provider='p' type='t'/>
            <template id='t' class='ocf' provider='p' type='t'/>
            <primitive id='b' template='t'/><primitive id='c' template='t'/>";
        let constraints = "<rsc_colocation id='good'><resource_set id='s1'><resource_ref id='a'/><resource_ref id='tag'/></resource_set></rsc_colocation>
            <rsc_colocation id='bad'><resource_set id='s2'><resource_ref id='tag'/><resource_ref id='x'/></resource_set></rsc_colocation>";
        let text = cib("", "", "", resources, constraints, "").replace(
            "<constraints>",
            "<tags><tag id='tag'><obj_ref id='t'/><obj_ref id='a'/></tag></tags><constraints>",
        );
        fixture::with(&text, |c| {
            let root = c.document.root();
            let good = c.resource_sets(set(root, "good"));
            assert_eq!(good[0].members, ["a", "b", "c", "a"]);
            assert!(good[0].is_sequential() && !good[0].is_explicitly_sequential());
            let bad = c.resource_sets(set(root, "bad"));
            assert_eq!(bad[0].members, ["tag", "x"]);
        });
    }

    #[test]
    fn a_history_id_means_the_top() {
        let resources =
            "<clone id='c'><primitive id='r' class='ocf' provider='p' type='t'/></clone>";
        fixture::with(&cib("", "", "<node id='1' uname='n'/>", resources, "", ""), |c| {
            assert_eq!(c.constrained_resource("r"), None);
            let instance = c.find_resource("r:0").unwrap();
            c.set_history_id(instance, Some("r".into()));
            assert_eq!(c.constrained_resource("r"), c.find_resource("c"));
        });
    }
}
