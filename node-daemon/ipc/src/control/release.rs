//! Which releases can run in one cluster.

/// This release.
pub const RELEASE: &str = env!("CARGO_PKG_VERSION");
/// The release before this one. Other nodes must run it or a later one.
pub const OLDEST_PEER: &str = "0.6.0";

/// The major and minor version.
fn series(release: &str) -> Option<(u32, u32)> {
    let mut numbers = release.split('.').map(|number| number.parse().ok());
    numbers.next()?.zip(numbers.next()?)
}

/// Whether a node of this release is refused. A node of a later release makes that decision itself.
pub fn is_too_old(release: &str) -> bool {
    series(release).is_some_and(|theirs| Some(theirs) < series(OLDEST_PEER))
}

/// Whether a node of this release can be added: it is the one before this one, the same or the next.
pub fn is_compatible(release: &str) -> bool {
    let next = series(RELEASE).map(|(major, minor)| (major, minor + 1));
    !is_too_old(release) && series(release).is_some_and(|theirs| Some(theirs) <= next)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_neighbouring_releases_are_compatible() {
        let (major, minor) = series(OLDEST_PEER).unwrap();
        for (release, too_old, compatible) in [
            (format!("{major}.{}.9", minor - 1), true, false),
            (format!("{OLDEST_PEER}+build"), false, true),
            (RELEASE.to_owned(), false, true),
            (format!("{major}.{}.0", minor + 3), false, false),
            (format!("{}.0.0", major + 1), false, false),
            (String::new(), false, false),
        ] {
            assert_eq!(
                (is_too_old(&release), is_compatible(&release)),
                (too_old, compatible),
                "{release}"
            );
        }
    }
}
