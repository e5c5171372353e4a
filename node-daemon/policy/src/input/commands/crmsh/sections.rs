//! The statements for nodes, options, fencing levels, tags, alerts and ACLs.

use super::{Cib, Result, Words, fill, id_spec, is_among, label, sets, words};
use crate::input::commands::edits::OPTIONS;

pub fn node(cib: &mut Cib, words: &mut Words<'_>) -> Result {
    // In `node anna: remote`, the label is the name.
    let has_id = words.rest().get(1).is_some_and(|it| !is_among(it, "remote member ping normal"));
    let id = id_spec(words).or_else(|| has_id.then(|| label(words)).flatten().map(|id| ("id", id)));
    let name = words.name("a node")?;
    let (name, kind) = match name.rsplit_once(':') {
        Some((name, "")) => (name, Some(words.name("the type of the node")?)),
        Some((name, kind)) if is_among(kind, "remote member ping normal") => (name, Some(kind)),
        _ => (name, None),
    };
    let node = cib.node(name);
    cib.has_node_list = true;
    if cib.replaces {
        cib.children(node, |_| true)?.into_iter().for_each(|set| cib.remove(set));
    }
    let kind = kind.filter(|it| *it != "normal").map(|it| ("type", it));
    cib.set(
        node,
        &Vec::from_iter(id.into_iter().chain(kind).chain(words.pairs_named("description"))),
    )?;
    sets(cib, node, "attributes utilization", words)
}

pub fn options(cib: &mut Cib, keyword: &str, words: &mut Words<'_>) -> Result {
    let (section, default) = match keyword {
        "property" => ("crm_config", OPTIONS),
        "rsc_defaults" => (keyword, "rsc-options"),
        _ => (keyword, "op-options"),
    };
    let is_id = |id: &&str| words::score(id).is_none() && !id.contains('=');
    let id = id_spec(words)
        .map(|(_, id)| id)
        .or_else(|| words.read(|it| it.strip_suffix(':').filter(is_id)));
    let set = cib.option_set(section, id.unwrap_or(default))?;
    fill(cib, set, words)
}

/// Levels without a target apply to all nodes.
pub fn topology(cib: &mut Cib, words: &mut Words<'_>) -> Result {
    let section = cib.section("fencing-topology");
    cib.children(section, |_| true)?.into_iter().for_each(|level| cib.remove(level));
    let (mut target, mut index) = (vec![("target-pattern", ".*")], 0);
    while let Some(word) = words.read(Some) {
        let attribute = word.strip_prefix("attr:").and_then(|it| it.split_once('='));
        let pattern = word
            .strip_prefix("pattern:")
            .or(word.strip_prefix("regexp:"))
            .filter(|it| !it.is_empty());
        (target, index) = match (attribute, pattern, word.strip_suffix(':')) {
            (Some((name, value)), ..) => {
                (vec![("target-attribute", name), ("target-value", value)], 0)
            }
            (_, Some(pattern), _) => (vec![("target-pattern", pattern)], 0),
            (.., Some(node)) => (vec![("target", node)], 0),
            _ => {
                let level = cib.add(section, "fencing-level", &target)?;
                cib.set(level, &[("index", &(index + 1).to_string()), ("devices", word)])?;
                (target, index + 1)
            }
        };
    }
    Ok(())
}

pub fn tag(cib: &mut Cib, words: &mut Words<'_>) -> Result {
    let tag = cib.define("tags", "tag", words.name("an id")?.trim_end_matches(':'))?;
    cib.refer(tag, "obj_ref", &words.names("a resource", "")?)
}

pub fn alert(cib: &mut Cib, words: &mut Words<'_>) -> Result {
    let alert = cib.define("alerts", "alert", words.name("an id")?)?;
    cib.set(alert, &[("path", words.any("a path")?)])?;
    cib.set(alert, &words.pairs_named("description"))?;
    loop {
        sets(cib, alert, "attributes meta", words)?;
        if words.take("select") {
            let select = cib.child(alert, "select");
            while let Some(kind) = words.keyword("nodes fencing resources attributes") {
                let kind = cib.add(select, &format!("select_{kind}"), &[])?;
                if words.take("{") {
                    while let Some(name) = words.name_but("}") {
                        cib.add(kind, "attribute", &[("name", name)])?;
                    }
                    words.keyword("}").ok_or_else(|| words.expected("`}`"))?;
                }
            }
        } else if words.take("to") {
            let has_braces = words.take("{");
            let recipient = cib.add(alert, "recipient", &[("value", words.any("a recipient")?)])?;
            cib.set(recipient, &words.pairs_named("description"))?;
            sets(cib, recipient, "attributes meta", words)?;
            if has_braces && !words.take("}") {
                return Err(words.expected("`}`"));
            }
        } else {
            return Ok(());
        }
    }
}

pub fn role(cib: &mut Cib, words: &mut Words<'_>) -> Result {
    let role = cib.define("acls", "acl_role", words.name("an id")?)?;
    cib.set(role, &words.pairs_named("description"))?;
    while let Some(kind) = words.keyword("read write deny") {
        let permission = cib.add(role, "acl_permission", &[("kind", kind)])?;
        while words.peek().is_some_and(|it| !is_among(it, "read write deny")) {
            let pair = words.pair_if(|it| it == "description").or_else(|| {
                words.read(|word| match word.split_once(':').unwrap_or((word, "")) {
                    ("cib", "") => Some(("xpath", "/cib")),
                    ("status", "") => Some(("xpath", "/cib/status")),
                    ("xpath", path) => Some(("xpath", path)),
                    ("ref" | "reference", id) => Some(("reference", id)),
                    ("tag" | "type", tag) => Some(("object-type", tag)),
                    ("attr" | "attribute", name) => Some(("attribute", name)),
                    _ => None,
                })
            });
            cib.set(
                permission,
                &[pair.ok_or_else(|| words.expected("`xpath:`, `ref:`, `tag:` or `attribute:`"))?],
            )?;
        }
    }
    Ok(())
}

pub fn acl_target(cib: &mut Cib, words: &mut Words<'_>) -> Result {
    let target = cib.define("acls", "acl_target", words.name("a user")?)?;
    cib.refer(target, "role", &Vec::from_iter(std::iter::from_fn(|| words.name_but(""))))
}
