//! Suggestions for misspelt names.

/// Longer texts are not names, and comparing them costs the product of their lengths.
const LONGEST: usize = 256;

/// The candidate that `name` is most likely a misspelling of, if any is close enough.
///
/// Letter case, and `_` for `-`, count as no difference.
pub fn nearest<'c>(name: &str, candidates: impl IntoIterator<Item = &'c str>) -> Option<&'c str> {
    let folded = |text: &str| text.to_lowercase().replace('_', "-");
    let wanted = folded(name);
    let allowed = match wanted.chars().count() {
        0..=2 => 0,
        3..=5 => 1,
        6..=15 => 2,
        16..=LONGEST => 3,
        _ => return None,
    };
    let plausible = |c: &&str| *c != name && c.len().abs_diff(name.len()) <= allowed;
    let distances = candidates
        .into_iter()
        .filter(plausible)
        .map(|candidate| (strsim::osa_distance(&wanted, &folded(candidate)), candidate));
    distances.filter(|(distance, _)| *distance <= allowed).min().map(|(_, candidate)| candidate)
}

/// Formats a "did you mean" suffix for an error about an unknown name; empty if `nearest` is `None`.
pub fn did_you_mean(nearest: Option<&str>) -> String {
    nearest.map(|name| format!("; did you mean {name}?")).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::nearest;

    #[test]
    fn slips_are_recognised_and_other_words_are_not() {
        let names = ["ip", "nic", "rack", "IPaddr", "IPaddr2", "target-role"];
        for (typed, meant) in [
            ("ipp", Some("ip")),
            ("rakc", Some("rack")),
            ("IPadr2", Some("IPaddr2")),
            ("Target_Role", Some("target-role")),
            ("id", None),
            ("site", None),
        ] {
            assert_eq!(nearest(typed, names), meant, "{typed}");
        }
    }
}
