//! Relative links in the manual lead to a file, and to a heading in it.

use std::fs;
use std::path::Path;

use crate::pages;

fn without_listings(file: &Path) -> String {
    fs::read_to_string(file).unwrap().split("\n```").step_by(2).collect()
}

/// The anchor that GitHub and GitLab give a heading.
fn anchor(heading: &str) -> String {
    let text = heading.trim_start_matches('#').trim().to_lowercase().replace(' ', "-");
    text.replace(|c: char| !c.is_alphanumeric() && !"-_".contains(c), "")
}

fn resolves(page: &Path, link: &str) -> bool {
    let (path, wanted) = link.split_once('#').unwrap_or((link, ""));
    let file = if path.is_empty() { page.to_owned() } else { page.with_file_name(path) };
    let is_wanted = |line: &str| line.starts_with('#') && anchor(line) == wanted;
    file.exists() && (wanted.is_empty() || without_listings(&file).lines().any(is_wanted))
}

#[test]
fn no_link_is_broken() {
    let mut broken = Vec::new();
    for page in pages::all() {
        let file = pages::root().join(&page);
        for rest in without_listings(&file).split("](").skip(1) {
            let link = rest.split(')').next().unwrap();
            if !link.contains("://") && !resolves(&file, link) {
                broken.push(format!("{page}: {link}"));
            }
        }
    }
    assert!(broken.is_empty(), "{}", broken.join("\n"));
}

#[test]
fn a_missing_file_or_heading_is_noticed() {
    let page = pages::root().join("README.md");
    assert!(resolves(&page, "docs/concepts.md#a-failover"));
    for link in ["docs/missing.md", "docs/concepts.md#missing", "#missing"] {
        assert!(!resolves(&page, link), "{link}");
    }
}
