//! A command's temporary stop, standby or maintenance.
//!
//! A hold is a set of its own with the highest score. So an administrator's value lies beneath it, and stays when the
//! command removes the hold.

use cluster_types::log;

use super::writes::{append, new_set};
use super::{ATTRIBUTES, EditError, Editor, META, OPTIONS, Scope};
use crate::{Document, Element};

/// The command that owns a hold.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Holder {
    /// The stop stage of `apply` or `rollback`.
    Stage,
    /// `roll`.
    Roll,
    /// `adopt` or `release`.
    Migration,
    /// `maintenance off` of 0.5.0, while it probes.
    Probe,
}

impl Holder {
    /// The start of the ids of its sets and pairs. It is part of the stored format.
    pub const fn prefix(self) -> &'static str {
        match self {
            Holder::Stage => "understudy-stage-",
            Holder::Roll => "understudy-hold-roll-",
            Holder::Migration => "understudy-move-",
            Holder::Probe => "understudy-hold-probe-",
        }
    }

    /// The owner of the set or pair with this id.
    pub fn of_id(id: &str) -> Option<Holder> {
        let all = [Holder::Stage, Holder::Roll, Holder::Migration, Holder::Probe];
        all.into_iter().find(|holder| id.starts_with(holder.prefix()))
    }

    /// The owner of a set or pair.
    pub fn of(element: Element<'_>) -> Option<Holder> {
        Holder::of_id(element.xml_id()?)
    }

    /// Its sets in a CIB.
    pub fn sets(self, cib: &Document) -> impl Iterator<Item = Element<'_>> {
        let all = cib.root().children_named("configuration").flat_map(Element::descendants);
        all.filter(move |set| {
            matches!(set.name(), OPTIONS | META | ATTRIBUTES) && Holder::of(*set) == Some(self)
        })
    }

    /// The command, and how to end it, as the subject of a sentence.
    pub fn description(self) -> &'static str {
        match self {
            Holder::Stage => "an unfinished `apply` (`rollback --unfinished` ends it)",
            Holder::Roll => "an unfinished roll (`roll --abort` ends it)",
            Holder::Migration => "an unfinished `adopt` or `release`",
            Holder::Probe => {
                "an unfinished `maintenance off` (repeat it for this resource or node)"
            }
        }
    }
}

impl Editor {
    /// Adds a hold, which expires at the date `end` if there is one. `tag` follows the prefix in its id.
    pub fn hold(
        &mut self,
        (holder, tag): (Holder, &str),
        scope: Scope<'_>,
        (name, value): (&str, &str),
        end: Option<&str>,
    ) -> Result<(), EditError> {
        // On the resource itself, whose own value would override that of its clone.
        let owner = match scope {
            Scope::Resource(id) => self.settings().resource(id).map(Element::id),
            _ => None,
        };
        let owner = owner.map_or_else(|| self.owner(scope), Ok)?;
        let element = self.cib.element(owner);
        let id = format!("{}{tag}{}", holder.prefix(), element.xml_id().unwrap_or_default());
        // pcs writes to an element's first set, which must not be the hold.
        if element.child(scope.kind()).is_none() {
            self.add_set(owner, &new_set(scope.kind(), &self.new_set_id(owner)));
        }
        let id = self.unused_id(&id);
        let mut set = new_set(scope.kind(), &id);
        let root = set.root_id();
        set.set_attribute(root, "score", "INFINITY");
        if let Some(end) = end {
            // Schemas before 3.9 require the score.
            let rule =
                append(&mut set, root, "rule", &[("id", &format!("{id}.rule")), ("score", "0")]);
            let date = [("id", &*format!("{id}.end")), ("operation", "lt"), ("end", end)];
            append(&mut set, rule, "date_expression", &date);
        }
        let pair = [("id", &*format!("{id}.{name}")), ("name", name), ("value", value)];
        append(&mut set, root, "nvpair", &pair);
        self.add_set(owner, &set);
        Ok(())
    }

    /// Removes the selected sets of a holder, and returns whether there were any.
    pub fn release(&mut self, holder: Holder, is_meant: impl Fn(&Element<'_>) -> bool) -> bool {
        let sets = Vec::from_iter(holder.sets(&self.cib).filter(is_meant).map(Element::id));
        // crmsh adds its values to any set that it finds.
        let pairs = sets.iter().flat_map(|set| self.cib.element(*set).children_named("nvpair"));
        let foreign = Vec::from_iter(pairs.filter_map(|pair| {
            let (set, name) = (pair.parent()?, pair.attribute("name")?);
            let is_own = pair.xml_id() == Some(&format!("{}.{name}", set.xml_id()?));
            let owner = set.parent()?;
            let texts =
                [set.name(), owner.xml_id().unwrap_or_default(), name, pair.attribute("value")?];
            (!is_own).then(|| texts.map(str::to_owned))
        }));
        sets.iter().for_each(|set| self.delete(*set));
        for [kind, owner, name, value] in foreign {
            let scope = match &*kind {
                OPTIONS => Scope::Cluster,
                META => Scope::Resource(&owner),
                _ => Scope::Node(&owner),
            };
            if let Err(error) = self.set(scope, &name, &value) {
                log::warn!("failed to keep a value that was added to a hold: {error}");
            }
        }
        !sets.is_empty()
    }
}
