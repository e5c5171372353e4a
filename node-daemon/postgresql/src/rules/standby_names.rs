//! The setting `synchronous_standby_names`.

use serde::Deserialize;

/// With `FIRST` as with `ANY`, each listed standby may be among those that acknowledge a commit.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
#[serde(from = "String")]
pub struct StandbyNames {
    /// How many must acknowledge; 0 if the setting is empty.
    pub count: usize,
    pub names: Vec<String>,
}

impl StandbyNames {
    /// For how many standbys a commit waits under this value of `synchronous_commit`.
    pub fn acknowledgements(&self, synchronous_commit: &str) -> usize {
        if matches!(synchronous_commit, "off" | "local") { 0 } else { self.count }
    }

    pub fn has_wildcard(&self) -> bool {
        self.names.iter().any(|name| name == "*")
    }

    pub fn lists(&self, standby: &str) -> bool {
        self.has_wildcard() || self.names.iter().any(|name| name.eq_ignore_ascii_case(standby))
    }
}

impl From<String> for StandbyNames {
    /// PostgreSQL has checked the syntax.
    fn from(text: String) -> StandbyNames {
        let (head, list) =
            text.split_once('(').filter(|(head, _)| !head.contains('"')).unwrap_or(("", &text));
        let mut is_quoted = false;
        let words = list.split(|letter: char| {
            is_quoted ^= letter == '"';
            !is_quoted && (letter.is_whitespace() || ",)".contains(letter))
        });
        let names =
            words.filter(|word| !word.is_empty()).map(|word| word.trim_matches('"').to_owned());
        let names = Vec::from_iter(names);
        let count = head.split_whitespace().last().and_then(|number| number.parse().ok());
        StandbyNames { count: count.unwrap_or(names.len().min(1)), names }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_forms_are_read() {
        for (text, count, names) in [
            ("", 0, ""),
            ("a, b", 1, "a|b"),
            ("2(a,b)", 2, "a|b"),
            (r#"any 2 ("db-1", "x, (y)", c)"#, 2, "db-1|x, (y)|c"),
            (r#""3 (a)""#, 1, "3 (a)"),
            ("FIRST 1 (*)", 1, "*"),
        ] {
            let parsed = StandbyNames::from(text.to_owned());
            assert_eq!((parsed.count, parsed.names.join("|").as_str()), (count, names), "{text}");
        }
    }
}
