//! An insertion-ordered map of names to values, such as resource parameters.

use foldhash::HashMap;

/// A map of names to values, borrowed from a document, in insertion order.
#[derive(Debug, Clone, Default)]
pub struct NameValues<'d> {
    pairs: Vec<(&'d str, &'d str)>,
    /// Places of names, once there are more than [`FEW`].
    places: HashMap<&'d str, usize>,
}

/// So many names are looked through faster than their places are looked up. Nearly all tables are no larger.
const FEW: usize = 16;

impl<'d> NameValues<'d> {
    fn place(&self, name: &str) -> Option<usize> {
        if self.places.is_empty() {
            return self.pairs.iter().position(|(other, _)| *other == name);
        }
        self.places.get(name).copied()
    }

    fn push(&mut self, name: &'d str, value: &'d str) {
        self.pairs.push((name, value));
        if !self.places.is_empty() {
            self.places.insert(name, self.pairs.len() - 1);
        } else if self.pairs.len() > FEW {
            self.places =
                self.pairs.iter().enumerate().map(|(at, (name, _))| (*name, at)).collect();
        }
    }

    /// The value of a name.
    pub fn get(&self, name: &str) -> Option<&'d str> {
        self.place(name).map(|at| self.pairs[at].1)
    }

    /// Sets a value. An existing name keeps its position in the order.
    pub fn insert(&mut self, name: &'d str, value: &'d str) {
        match self.place(name) {
            Some(at) => self.pairs[at].1 = value,
            None => self.push(name, value),
        }
    }

    /// Sets a value if the name has none yet.
    pub fn insert_if_absent(&mut self, name: &'d str, value: &'d str) {
        if self.place(name).is_none() {
            self.push(name, value);
        }
    }

    /// Removes a name and returns its value. The last entry moves into the freed position.
    pub fn remove(&mut self, name: &str) -> Option<&'d str> {
        let at = self.place(name)?;
        let (_, value) = self.pairs.swap_remove(at);
        if self.places.remove(name).is_some()
            && let Some((moved, _)) = self.pairs.get(at)
        {
            self.places.insert(moved, at);
        }
        Some(value)
    }

    /// All names and values in insertion order.
    pub fn iter(&self) -> impl Iterator<Item = (&'d str, &'d str)> + '_ {
        self.pairs.iter().copied()
    }

    /// All names and values sorted by name, byte by byte.
    pub fn sorted(&self) -> Vec<(&'d str, &'d str)> {
        let mut all = self.pairs.clone();
        all.sort_unstable();
        all
    }

    /// The number of names.
    pub fn len(&self) -> usize {
        self.pairs.len()
    }

    /// Whether the map is empty.
    pub fn is_empty(&self) -> bool {
        self.pairs.is_empty()
    }
}

/// Equal when the same names have the same values, in whatever order.
impl PartialEq for NameValues<'_> {
    fn eq(&self, other: &Self) -> bool {
        self.sorted() == other.sorted()
    }
}

impl Eq for NameValues<'_> {}

impl<'d> FromIterator<(&'d str, &'d str)> for NameValues<'d> {
    /// Of several values for a name the first counts.
    fn from_iter<I: IntoIterator<Item = (&'d str, &'d str)>>(pairs: I) -> NameValues<'d> {
        let mut values = NameValues::default();
        for (name, value) in pairs {
            values.insert_if_absent(name, value);
        }
        values
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn few_and_many_names_behave_alike() {
        let names: Vec<String> = (0..3 * FEW).map(|i| format!("n{i}")).collect();
        for count in [3, FEW, FEW + 1, 3 * FEW] {
            let mut values: NameValues<'_> =
                names[..count].iter().map(|name| (name.as_str(), "1")).collect();
            values.insert_if_absent("n0", "2");
            values.insert("n1", "3");
            assert_eq!(values.remove("n0"), Some("1"));
            assert_eq!((values.remove("n0"), values.get("n0")), (None, None));
            assert_eq!(values.len(), count - 1);
            let first = values.iter().next();
            assert_eq!(first, Some((names[count - 1].as_str(), "1")), "{count}");
            assert_eq!((values.get("n1"), values.get(&names[count - 1])), (Some("3"), Some("1")));
            values.insert("n0", "4");
            assert_eq!(values.iter().last(), Some(("n0", "4")));
        }
    }
}
