//! A small sorted map from names to string values.

use cib_model::rule::Lookup;
use std::borrow::Cow;

type Text<'d> = Cow<'d, str>;

/// A small map of names to string values, sorted by name. It holds the meta-attributes of a resource or operation.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Texts<'d>(Vec<(Text<'d>, Text<'d>)>);

impl<'d> Texts<'d> {
    fn place(&self, name: &str) -> Result<usize, usize> {
        self.0.binary_search_by(|(other, _)| (**other).cmp(name))
    }

    /// The value of a name.
    pub fn get(&self, name: &str) -> Option<&Text<'d>> {
        self.place(name).ok().map(|at| &self.0[at].1)
    }

    /// Sets a value.
    pub fn insert(&mut self, name: Text<'d>, value: Text<'d>) {
        match self.place(&name) {
            Ok(at) => self.0[at].1 = value,
            Err(at) => self.0.insert(at, (name, value)),
        }
    }

    /// Sets the value of a name that has none.
    pub fn insert_if_absent(&mut self, name: Text<'d>, value: Text<'d>) {
        if let Err(at) = self.place(&name) {
            self.0.insert(at, (name, value));
        }
    }

    /// Removes a name and returns its value.
    pub fn remove(&mut self, name: &str) -> Option<Text<'d>> {
        self.place(name).ok().map(|at| self.0.remove(at).1)
    }

    /// All names and values, in order of names.
    pub fn iter(&self) -> impl Iterator<Item = (&Text<'d>, &Text<'d>)> {
        self.0.iter().map(|(name, value)| (name, value))
    }
}

/// For rules that look at them.
impl Lookup for Texts<'_> {
    fn value(&self, name: &str) -> Option<&str> {
        self.get(name).map(|value| &**value)
    }
}

/// Of names that differ.
impl<'d> FromIterator<(&'d str, &'d str)> for Texts<'d> {
    fn from_iter<I: IntoIterator<Item = (&'d str, &'d str)>>(pairs: I) -> Texts<'d> {
        let pairs = pairs.into_iter().map(|(name, value)| (name.into(), value.into()));
        let mut all: Vec<(Text<'d>, Text<'d>)> = pairs.collect();
        all.sort_unstable_by(|(a, _), (b, _)| a.cmp(b));
        Texts(all)
    }
}

#[cfg(test)]
mod tests {
    use super::Texts;

    #[test]
    fn names_keep_their_order() {
        let mut texts = Texts::from_iter([("c", "1"), ("a", "2")]);
        texts.insert("b".into(), "3".into());
        texts.insert("c".into(), "4".into());
        texts.insert_if_absent("a".into(), "5".into());
        texts.insert_if_absent("d".into(), "6".into());
        assert_eq!(texts.remove("b").as_deref(), Some("3"));
        assert_eq!(texts.remove("b"), None);
        let all: Vec<_> = texts.iter().map(|(name, value)| format!("{name}{value}")).collect();
        assert_eq!(all, ["a2", "c4", "d6"]);
        assert_eq!(texts.get("c").map(|value| &**value), Some("4"));
    }
}
