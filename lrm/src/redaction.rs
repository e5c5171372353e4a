//! Removes the values of secret parameters from an agent's text.

use cib_text::secret::{MASK, find};

use crate::operation::Parameters;

/// A shorter secret would also match unrelated text.
const SHORTEST_SECRET: usize = 3;

/// `stored` are further secrets, which are kept outside the parameters.
pub(crate) fn redact(text: &str, parameters: &Parameters, stored: &[String]) -> String {
    let secrets = parameters
        .iter()
        .flat_map(|(name, value)| find(name, value, &|_| false).into_iter().map(|at| &value[at]));
    let lines =
        secrets.chain(stored.iter().map(String::as_str)).flat_map(str::lines).map(str::trim);
    let mut lines = Vec::from_iter(lines.filter(|line| line.len() >= SHORTEST_SECRET));
    // One secret may contain another.
    lines.sort_by_key(|line| std::cmp::Reverse(line.len()));
    lines.into_iter().fold(text.to_owned(), |text, line| text.replace(line, MASK))
}
