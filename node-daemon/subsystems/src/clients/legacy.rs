//! Converts the CIB for clients of Pacemaker 2.1.
//!
//! Those clients understand the `node_state` attributes `in_ccm` and `crmd` only as booleans. Newer clients expect
//! timestamps there, which would make the older ones show the node as offline.

use std::borrow::Cow;

use cib_model::{Document, Element, ElementId};

/// Each attribute with its words for a timestamp and for 0.
const WORDS: [[&str; 3]; 2] = [["in_ccm", "true", "false"], ["crmd", "online", "offline"]];

/// The old form of a value that says since when; nothing if it is in the old form already.
fn old_form(name: &str, value: &str) -> Option<&'static str> {
    let [_, up, down] = WORDS.into_iter().find(|words| words[0] == name)?;
    Some(if value.parse::<i64>().ok()? > 0 { up } else { down })
}

/// A request that was written for the old form, as it applies to the stored CIB.
pub(super) fn from_old_client(request: &Document) -> Cow<'_, Document> {
    let mut converted = Cow::Borrowed(request);
    for element in request.elements() {
        if let Some(xpath) = element.attribute("cib_section").and_then(matching_timestamps) {
            converted.to_mut().set_attribute(element.id(), "cib_section", &xpath);
        }
        // The digest is of the old form, and could never match. The versions still detect a stale patch.
        if element.name() == "diff" && element.child("version").is_some() {
            converted.to_mut().remove_attribute(element.id(), "digest");
        }
    }
    converted
}

/// Extends each comparison such as `@crmd='online'` in an XPath to timestamps; nothing if there is none.
fn matching_timestamps(xpath: &str) -> Option<String> {
    let (mut converted, mut rest) = (String::new(), xpath);
    while let Some(start) = rest.find(['\'', '"']) {
        let (literal, after) = rest[start + 1..].split_once(&rest[start..=start])?;
        let original = &rest[..rest.len() - after.len()];
        converted.push_str(comparison(&rest[..start], literal).as_deref().unwrap_or(original));
        rest = after;
    }
    Some(converted + rest).filter(|converted| converted != xpath)
}

/// The replacement for an XPath's text up to and including the string literal `word`.
fn comparison(before: &str, word: &str) -> Option<String> {
    let left = before.trim_end().strip_suffix('=')?;
    let (left, function) = left.strip_suffix('!').map_or((left, ""), |left| (left, "not"));
    let (_, name) = left.trim_end().rsplit_once('@')?;
    let [_, up, _] =
        WORDS.into_iter().find(|words| words[0] == name && words[1..].contains(&word))?;
    let timestamp = if word == up { ". > 0" } else { ". <= 0" };
    Some(format!("{left}[{function}(. = '{word}' or {timestamp})]"))
}

/// A CIB, or part of one, or a patch, with these values in their old form.
pub(crate) fn for_old_clients(document: &Document) -> Cow<'_, Document> {
    let changes: Vec<(ElementId, &str, &'static str)> = document
        .root()
        .descendants()
        .flat_map(|element| match element.name() {
            "node_state" => of_state(element),
            "change-attr" => of_change(element).into_iter().collect(),
            _ => Vec::new(),
        })
        .collect();
    if changes.is_empty() {
        return Cow::Borrowed(document);
    }
    let mut old = document.clone();
    for (element, name, value) in changes {
        old.set_attribute(element, name, value);
    }
    Cow::Owned(old)
}

fn of_state(element: Element<'_>) -> Vec<(ElementId, &str, &'static str)> {
    let attributes = element.attributes();
    attributes
        .filter_map(|(name, value)| Some((element.id(), name, old_form(name, value)?)))
        .collect()
}

fn of_change(element: Element<'_>) -> Option<(ElementId, &str, &'static str)> {
    let path = element.parent()?.parent()?.attribute("path")?;
    let last = path.rsplit('/').next()?;
    let value = element.attribute("value").filter(|_| last.starts_with("node_state["))?;
    Some((element.id(), "value", old_form(element.attribute("name")?, value)?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn moments_become_booleans_in_cibs_and_patches() {
        for (new, old) in [
            (
                r#"<status><node_state id="1" in_ccm="1790000000" crmd="0" join="member"/></status>"#,
                r#"<status><node_state id="1" in_ccm="true" crmd="offline" join="member"/></status>"#,
            ),
            (
                r#"<change path="/cib/status/node_state[@id='1']"><change-list><change-attr name="crmd" operation="set" value="1790000000"/></change-list></change>"#,
                r#"<change path="/cib/status/node_state[@id='1']"><change-list><change-attr name="crmd" operation="set" value="online"/></change-list></change>"#,
            ),
            (
                r#"<change path="/cib/configuration"><change-list><change-attr name="crmd" operation="set" value="7"/></change-list></change>"#,
                r#"<change path="/cib/configuration"><change-list><change-attr name="crmd" operation="set" value="7"/></change-list></change>"#,
            ),
            (r#"<node_state id="1" in_ccm="true"/>"#, r#"<node_state id="1" in_ccm="true"/>"#),
        ] {
            let new = Document::parse(new).unwrap();
            assert_eq!(for_old_clients(&new).root().to_xml_compact(), old);
        }
    }
}
