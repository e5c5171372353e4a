//! A patch for people: a line for each change.

use cib_model::patch::{Change, Content, Patch};

pub fn lines(patch: &Patch) -> Vec<String> {
    let mut lines = Vec::new();
    let versions = patch.versions.and_then(|v| v.source.zip(v.target));
    match versions {
        Some((from, to)) if from != to => {
            // The first is followed by the patch's format, the second by its digest.
            lines.push(format!("Diff: --- {from} 2"));
            let digest = patch.digest.as_deref().unwrap_or("(no digest)");
            lines.push(format!("Diff: +++ {to} {digest}"));
        }
        Some((from, _)) => lines.push(format!("  : Local-only Change: {from}")),
        None => {}
    }
    patch.changes.iter().for_each(|change| tell(change, &mut lines));
    lines
}

fn tell(change: &Change, lines: &mut Vec<String>) {
    match change {
        Change::Delete { path, .. } => lines.push(format!("-- {path}")),
        Change::Move { path, position } => {
            lines.push(format!("+~ {path} moved to offset {position}"));
        }
        Change::Modify { path, list, .. } => {
            let set =
                list.iter().filter_map(|c| Some(format!("@{}={}", c.name, c.value.as_ref()?)));
            let set: Vec<String> = set.collect();
            let gone = list.iter().filter(|change| change.value.is_none());
            let gone: Vec<String> = gone.map(|change| format!("@{}", change.name)).collect();
            for (mark, what) in [("+ ", set), ("--", gone)] {
                if !what.is_empty() {
                    lines.push(format!("{mark} {path}:  {}", what.join(", ")));
                }
            }
        }
        Change::Create { parent, content, .. } => {
            let text = match content {
                Content::Element(document) => document.to_xml(),
                Content::Comment(text) => format!("<!--{text}-->"),
            };
            let margin = " ".repeat(parent.chars().count() + 3);
            for (index, line) in text.lines().enumerate() {
                lines.push(match index {
                    0 => format!("++ {parent}:  {line}"),
                    _ => format!("++ {margin}{line}"),
                });
            }
        }
        Change::Unknown { operation, .. } => lines.push(format!("?? {operation}")),
    }
}
