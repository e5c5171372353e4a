//! The attributes of an action, with storage shared between similar actions.

use serde::de::{Deserialize, Deserializer};
use serde::ser::{Serialize, SerializeMap, Serializer};
use std::borrow::Cow;
use std::collections::BTreeMap;
use std::sync::Arc;

/// The attributes of an action, sorted by name. Attributes common to many actions are stored only once.
///
/// ```
/// use policy_engine::transition::Attributes;
///
/// let attributes: Attributes =
///     [("CRM_meta_timeout", "20000"), ("CRM_meta_interval", "0")].into_iter().collect();
/// assert_eq!(attributes.get("CRM_meta_timeout"), Some("20000"));
/// assert_eq!(attributes.iter().next(), Some(("CRM_meta_interval", "0")));
/// ```
#[derive(Clone, Default)]
pub struct Attributes {
    shared: Arc<Values>,
    /// They hide shared ones of the same name.
    own: Arc<Values>,
}

impl Attributes {
    /// Shared attributes, and some that hide them.
    pub(crate) fn new(shared: Arc<Values>, own: Arc<Values>) -> Attributes {
        Attributes { shared, own }
    }

    /// What is shared.
    pub(crate) fn shared(&self) -> Arc<Values> {
        Arc::clone(&self.shared)
    }

    /// What hides shared ones.
    pub(crate) fn own(&self) -> Arc<Values> {
        Arc::clone(&self.own)
    }

    /// Adds or replaces a value.
    pub fn set(&mut self, name: &'static str, value: &str) {
        Arc::make_mut(&mut self.own).set(name, value);
    }

    /// The value of a name.
    pub fn get(&self, name: &str) -> Option<&str> {
        self.own.get(name).or_else(|| self.shared.get(name))
    }

    /// All names and values, in order of names.
    pub fn iter(&self) -> impl Iterator<Item = (&str, &str)> {
        let (mut shared, mut own) = (self.shared.iter().peekable(), self.own.iter().peekable());
        std::iter::from_fn(move || {
            let Some(&(name, _)) = own.peek() else { return shared.next() };
            match shared.peek() {
                Some(&(other, _)) if other < name => return shared.next(),
                Some(&(other, _)) if other == name => drop(shared.next()),
                _ => {}
            }
            own.next()
        })
    }

    /// The number of attributes.
    pub fn len(&self) -> usize {
        self.iter().count()
    }

    /// Whether there are no attributes.
    pub fn is_empty(&self) -> bool {
        self.iter().next().is_none()
    }
}

/// Values by name, in order of names.
#[derive(Debug, Clone, Default)]
pub(crate) struct Values(Vec<(Cow<'static, str>, Arc<str>)>);

impl Values {
    /// Room for as many as an operation usually has.
    pub(crate) fn of_operation() -> Values {
        Values(Vec::with_capacity(12))
    }

    fn place(&self, name: &str) -> Result<usize, usize> {
        self.0.binary_search_by(|(other, _)| (**other).cmp(name))
    }

    /// The value of a name.
    pub(crate) fn get(&self, name: &str) -> Option<&str> {
        self.place(name).ok().map(|at| &*self.0[at].1)
    }

    pub(crate) fn set(&mut self, name: impl Into<Cow<'static, str>>, value: impl Into<Arc<str>>) {
        let name = name.into();
        match self.place(&name) {
            Ok(at) => self.0[at].1 = value.into(),
            Err(at) => self.0.insert(at, (name, value.into())),
        }
    }

    /// Sets the value of a name that has none.
    pub(crate) fn set_if_absent(
        &mut self,
        name: impl Into<Cow<'static, str>>,
        value: impl FnOnce() -> Arc<str>,
    ) {
        let name = name.into();
        if let Err(at) = self.place(&name) {
            self.0.insert(at, (name, value()));
        }
    }

    /// All names and values.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (&str, &str)> {
        self.0.iter().map(|(name, value)| (&**name, &**value))
    }
}

impl PartialEq for Attributes {
    fn eq(&self, other: &Attributes) -> bool {
        self.iter().eq(other.iter())
    }
}

impl Eq for Attributes {}

impl From<BTreeMap<String, String>> for Attributes {
    fn from(all: BTreeMap<String, String>) -> Attributes {
        // They come in order.
        let all = all.into_iter().map(|(name, value)| (name.into(), value.into())).collect();
        Attributes { shared: Arc::new(Values(all)), own: Arc::default() }
    }
}

impl From<&Attributes> for BTreeMap<String, String> {
    fn from(attributes: &Attributes) -> BTreeMap<String, String> {
        attributes.iter().map(|(n, v)| (n.to_owned(), v.to_owned())).collect()
    }
}

impl<N: Into<String>, V: Into<String>> FromIterator<(N, V)> for Attributes {
    fn from_iter<I: IntoIterator<Item = (N, V)>>(pairs: I) -> Attributes {
        let all: BTreeMap<String, String> =
            pairs.into_iter().map(|(n, v)| (n.into(), v.into())).collect();
        all.into()
    }
}

/// Hides the values of resource parameters.
impl std::fmt::Debug for Attributes {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let shown = self.iter().map(|(name, value)| match name.starts_with("CRM_meta_") {
            true => (name, cib_text::secret::mask_value(name, value)),
            false => (name, cib_text::secret::HIDDEN.to_owned()),
        });
        f.debug_map().entries(shown).finish()
    }
}

impl Serialize for Attributes {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut map = serializer.serialize_map(Some(self.iter().count()))?;
        for (name, value) in self.iter() {
            map.serialize_entry(name, value)?;
        }
        map.end()
    }
}

impl<'de> Deserialize<'de> for Attributes {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Attributes, D::Error> {
        BTreeMap::<String, String>::deserialize(deserializer).map(Attributes::from)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn own_values_hide_shared_ones_and_keep_the_order() {
        let before: Attributes = [("b", "1"), ("d", "2"), ("f", "3")].into_iter().collect();
        let mut own = Values::default();
        for (name, value) in [("e", "4"), ("d", "5"), ("a", "6"), ("g", "7"), ("e", "8")] {
            own.set(name, value);
        }
        own.set_if_absent("g", || "9".into());
        let a = Attributes::new(Arc::clone(&before.shared), Arc::new(own));
        let all: Vec<_> = a.iter().map(|(n, v)| format!("{n}{v}")).collect();
        assert_eq!(all, ["a6", "b1", "d5", "e8", "f3", "g7"]);
        assert_eq!((a.get("d"), a.get("f"), a.get("h")), (Some("5"), Some("3"), None));
        assert_ne!(a, before);
        assert_eq!(a, Attributes::from(BTreeMap::from(&a)));
    }
}
