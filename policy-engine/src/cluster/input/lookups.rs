//! Indexes that make references between parts of the input cheap.

use super::sections::Sections;
use crate::cluster::Cluster;
use crate::model::ids::{DefinitionId, ResourceId};
use crate::model::nearest::{did_you_mean, nearest};
use cib_model::document::References;
use cib_model::nvpair::Blocks;
use cib_model::{Document, Element};
use foldhash::{HashMap, HashMapExt};
use smallvec::SmallVec;
use std::borrow::Cow;
use std::cell::OnceCell;
use std::fmt;
use std::rc::Rc;

/// The resources that an id names: one, mostly.
#[derive(Debug, Default)]
struct Named {
    /// Those whose own id it is, in order of creation.
    own: SmallVec<ResourceId, 2>,
    /// Those whose history bears it, in order of recording.
    by_history: SmallVec<ResourceId, 2>,
}

/// Lookup indexes over the CIB document and the resources created from it.
pub(crate) struct Lookups<'d> {
    /// Resolves `id-ref` in the document.
    pub references: References<'d>,
    /// Wrapper in the generated document by number of the element it belongs to.
    pub(super) wrappers: HashMap<usize, Element<'d>>,
    /// Definition by element: (is generated, number).
    pub(super) definitions: HashMap<(bool, usize), DefinitionId>,
    /// What a clone is made of.
    pub(super) cloned: HashMap<ResourceId, Element<'d>>,
    /// Resources by id.
    by_id: HashMap<Box<str>, Named>,
    /// The sections of the document.
    pub(super) sections: Sections<'d>,
    /// Location constraints by their own ids and those of their rules; built for explanations only.
    locations: OnceCell<HashMap<&'d str, Element<'d>>>,
    /// What owners without blocks have.
    pub(super) no_blocks: Rc<Blocks<'d>>,
    /// Blocks already read, by owner and name.
    pub(super) blocks: HashMap<(bool, usize, &'static str), Rc<Blocks<'d>>>,
}

impl fmt::Debug for Lookups<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Lookups").field("resources", &self.by_id.len()).finish_non_exhaustive()
    }
}

impl<'d> Lookups<'d> {
    /// The location constraints, in document order.
    pub fn locations(&self) -> impl Iterator<Item = Element<'d>> {
        let section = self.sections.constraints.into_iter();
        section.flat_map(|constraints| constraints.children_named("rsc_location"))
    }

    /// The location constraint that has this id, or that contains a rule with this id.
    pub fn location(&self, id: &str) -> Option<Element<'d>> {
        let index = self.locations.get_or_init(|| {
            let mut index = HashMap::new();
            for constraint in self.locations() {
                let ids = [Some(constraint), self.rule_of(constraint)].into_iter().flatten();
                for id in ids.filter_map(Element::xml_id) {
                    index.entry(id).or_insert(constraint);
                }
            }
            index
        });
        index.get(id).copied()
    }

    /// The rule of a location constraint, its reference resolved.
    pub fn rule_of(&self, constraint: Element<'d>) -> Option<Element<'d>> {
        self.references.resolve(constraint.child("rule")?).ok()
    }

    /// Creates empty indexes for a CIB (`document`) and the implicit resource XML generated from it (`generated`).
    pub fn new(document: &'d Document, generated: &'d Document) -> Lookups<'d> {
        let numbered = |e: Element<'d>| Some((e.attribute("of")?.parse().ok()?, e));
        Lookups {
            references: References::new(document),
            wrappers: generated.root().children().filter_map(numbered).collect(),
            definitions: HashMap::new(),
            cloned: HashMap::new(),
            by_id: HashMap::new(),
            sections: Sections::default(),
            locations: OnceCell::new(),
            no_blocks: Rc::default(),
            blocks: HashMap::new(),
        }
    }

    /// What was generated for an element of the document.
    pub(super) fn wrapper(&self, of: Element<'d>) -> Option<Element<'d>> {
        let is_original = std::ptr::eq(of.document(), self.references.document());
        if is_original { self.wrappers.get(&of.id().index()).copied() } else { None }
    }

    /// Names an element across both documents.
    pub(super) fn element_key(&self, element: Element<'d>) -> (bool, usize) {
        (!std::ptr::eq(element.document(), self.references.document()), element.id().index())
    }

    pub(super) fn register(&mut self, id: &str, resource: ResourceId) {
        self.by_id.entry(id.into()).or_default().own.push(resource);
    }

    /// Forgets every resource made from `first` on.
    pub(super) fn forget_from(&mut self, first: ResourceId, ids: &[Box<str>]) {
        for id in ids {
            if let Some(named) = self.by_id.get_mut(id) {
                named.own.retain(|r| *r < first);
            }
        }
    }
}

impl<'d> Cluster<'d> {
    /// The first resource, in depth-first order, whose id or whose id in the operation history equals `id`.
    pub fn find_resource(&self, id: &str) -> Option<ResourceId> {
        let Named { own, by_history } = self.lookups.by_id.get(id)?;
        let all = own.iter().chain(by_history).copied();
        let first = all.clone().min()?;
        // The search for a position is linear, and the instances of one clone do not need it.
        if all.clone().all(|r| r == first || self.outermost(r) == self.outermost(first)) {
            return Some(first);
        }
        all.min_by_key(|r| {
            let top = self.outermost(*r);
            (self.order.iter().position(|t| *t == top).unwrap_or(usize::MAX), *r)
        })
    }

    /// Sets the id under which history of this resource is recorded, where it differs from the
    /// resource's own (instances of anonymous clones).
    pub(in crate::cluster) fn set_history_id(
        &mut self,
        resource: ResourceId,
        id: Option<Cow<'d, str>>,
    ) {
        let old = self.resource_mut(resource).history_id.take();
        if let Some(old) = old
            && let Some(named) = self.lookups.by_id.get_mut(old.as_ref())
        {
            named.by_history.retain(|r| *r != resource);
        }
        if let Some(new) = &id {
            let named = self.lookups.by_id.entry(new.as_ref().into()).or_default();
            named.by_history.push(resource);
        }
        self.resource_mut(resource).history_id = id;
    }
}

/// Names as users give them.
impl Cluster<'_> {
    /// The resource with this id. For the id of a cloned primitive or group, returns the first instance.
    pub fn resource_named(&self, id: &str) -> Option<ResourceId> {
        let cloned = || self.resources.iter().position(|r| r.base_id == id).map(ResourceId::from);
        self.find_resource(id).or_else(cloned)
    }

    /// Formats the error message for a resource id that does not exist.
    pub fn no_such_resource(&self, id: &str) -> String {
        let configured = self.resources.iter().filter(|r| !r.flags.removed);
        let hint = did_you_mean(nearest(id, configured.map(|r| &*r.base_id)));
        format!("there is no resource {id}{hint}")
    }

    /// Formats the error message for a node name that does not exist.
    pub fn no_such_node(&self, name: &str) -> String {
        let hint = did_you_mean(nearest(name, self.nodes.iter().map(|node| &*node.name)));
        format!("there is no node {name}{hint}")
    }
}
