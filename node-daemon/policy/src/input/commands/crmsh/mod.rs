//! crmsh's statements, and its commands that change a configuration.

mod constraints;
mod resources;
mod sections;

use cib_model::{Document, Element, ElementId};

use super::cib::Cib;
use super::edits::{META, PARAMETERS};
use super::words::{self, Pair, Words};
use super::{Effect, Result, is_among, rule, shell};

pub const NO_FILES: &str = "no other file is read; put its content in place of this line";

const DEFINITIONS: &str = "node primitive rsc_template group clone ms master bundle monitor location colocation collocation \
    order rsc_ticket property rsc_defaults op_defaults fencing_topology tag alert role acl_target xml configure";
/// They move between the levels of the shell, or between copies of the CIB.
const NAVIGATION: &str = "commit end up back quit bye verify";

pub fn is_definition(word: &str) -> bool {
    is_among(word, DEFINITIONS)
}

pub fn is_statement(word: &str) -> bool {
    is_definition(word) || is_among(word, NAVIGATION) || is_among(word, "cib delete show resource")
}

/// The level in one of crmsh's prompts, such as `resource` in `crm(live)resource#`.
pub fn level(prompt: &str) -> Option<&str> {
    Some(prompt.strip_prefix("crm(")?.split_once(')')?.1.trim_end_matches('#').trim())
}

pub fn statement(cib: &mut Cib, level: &str, text: &str) -> Result<Effect> {
    if let Some(xml) = text.strip_prefix("xml").filter(|it| it.starts_with(char::is_whitespace)) {
        return inline_xml(cib, xml).map(|()| Effect::Done);
    }
    let mut words = shell::words(text)?;
    if !level.is_empty()
        && words.first().is_some_and(|it| !is_among(it, NAVIGATION) && !is_among(it, "cd exit"))
    {
        words.insert(0, level.to_owned());
    }
    match run(cib, Words::new(&words))? {
        Effect::Loads => Err(NO_FILES.into()),
        effect => Ok(effect),
    }
}

/// The arguments of `crm`.
pub fn run(cib: &mut Cib, mut words: Words<'_>) -> Result<Effect> {
    while words.take("-F --force -w --wait -n --no -d --debug")
        || words.take("-c --cib") && words.read(Some).is_some()
    {}
    let is_configure = words.take("configure config conf cfg");
    // A script may quote a whole statement.
    if let [text] = words.rest()
        && text.contains(' ')
    {
        return run_words(cib, Words::new(&shell::words(text)?), is_configure);
    }
    run_words(cib, words, is_configure)
}

fn run_words(cib: &mut Cib, mut words: Words<'_>, is_configure: bool) -> Result<Effect> {
    let (start, words) = (words, &mut words);
    let Some(keyword) = words.read(Some) else { return Ok(Effect::Done) };
    match keyword {
        "primitive" => resources::primitive(cib, "primitive", words)?,
        "rsc_template" => resources::primitive(cib, "template", words)?,
        "group" | "clone" | "ms" | "master" => resources::collective(cib, keyword, words)?,
        "bundle" => resources::bundle(cib, words)?,
        "monitor" => resources::monitor(cib, words)?,
        "location" => constraints::location(cib, words)?,
        "colocation" | "collocation" => constraints::colocation(cib, words)?,
        "order" => constraints::order(cib, words)?,
        "rsc_ticket" => constraints::ticket(cib, words)?,
        "node" if !is_configure && words.peek().is_some_and(|it| is_among(it, NODE_COMMANDS)) => {
            return node_command(cib, words);
        }
        "node" => sections::node(cib, words)?,
        "property" | "rsc_defaults" | "op_defaults" => sections::options(cib, keyword, words)?,
        "fencing_topology" => sections::topology(cib, words)?,
        "tag" => sections::tag(cib, words)?,
        "alert" => sections::alert(cib, words)?,
        "role" => sections::role(cib, words)?,
        "acl_target" => sections::acl_target(cib, words)?,
        "xml" => return inline_xml(cib, &words.rest().join(" ")).map(|()| Effect::Done),
        "delete" => {
            words.take("--force");
            for id in words.names("an id", "")? {
                let object = cib.find(id).map(|it| it.id()).map_or_else(|| cib.resource(id), Ok)?;
                match is_among(cib.element(object).name(), "group clone master") {
                    true => {
                        if let Some(first) =
                            cib.children(object, |it| cib.is_resource(it.id()))?.first()
                        {
                            cib.redirect_constraints(id, *first, true)?;
                        }
                        cib.dissolve(object)?;
                    }
                    false => cib.delete(object)?,
                }
            }
        }
        "resource" => return resource_command(cib, words),
        "load" if words.take("update replace push") => return Ok(Effect::Loads),
        "show" | "edit" => return Ok(Effect::Lists),
        "status" | "ra" | "help" | "ptest" | "simulate" | "verify" | "get_property"
        | "get-property" => return Ok(Effect::Shows),
        "cluster" if words.take("status start stop enable disable") => return Ok(Effect::Shows),
        "cib" if words.take("new use commit list diff") => return Ok(Effect::Done),
        "cd" | "exit" => return Ok(Effect::Done),
        _ if is_among(keyword, NAVIGATION) => _ = words.take("force"),
        _ => return Err(start.expected("a statement that defines a part of the configuration")),
    }
    words.end().map(|()| Effect::Done)
}

const NODE_COMMANDS: &str = "standby online maintenance ready attribute utilization show status";

fn node_command(cib: &mut Cib, words: &mut Words<'_>) -> Result<Effect> {
    let command = words.any("a command")?;
    if let "show" | "status" = command {
        return Ok(Effect::Shows);
    }
    let node = cib.node(words.name("a node")?);
    let (tag, pair) = match command {
        "standby" | "online" => {
            (PARAMETERS, ("standby", if command == "standby" { "on" } else { "off" }))
        }
        "maintenance" | "ready" => {
            (PARAMETERS, ("maintenance", if command == "ready" { "off" } else { "on" }))
        }
        "attribute" => (PARAMETERS, setting(words)?),
        _ => ("utilization", setting(words)?),
    };
    cib.update(node, tag, &[pair]).and(words.end()).map(|()| Effect::Done)
}

fn resource_command(cib: &mut Cib, words: &mut Words<'_>) -> Result<Effect> {
    let start = *words;
    match words.read(Some).unwrap_or("status") {
        "status" | "show" | "list" | "cleanup" | "refresh" | "restart" | "locate" | "scores"
        | "constraints" => return Ok(Effect::Shows),
        command @ ("start" | "stop" | "manage" | "unmanage") => {
            let pair = match command {
                "start" => ("target-role", "Started"),
                "stop" => ("target-role", "Stopped"),
                _ => ("is-managed", if command == "manage" { "true" } else { "false" }),
            };
            for resource in cib.resources(&words.names("a resource", "")?)? {
                let parts =
                    cib.search(cib.element(resource).descendants(), |it| cib.is_resource(it.id()))?;
                parts.into_iter().try_for_each(|part| cib.update(part, META, &[(pair.0, "")]))?;
                cib.update(resource, META, &[pair])?;
            }
        }
        command @ ("meta" | "param" | "utilization") => {
            let resource = cib.resource(words.name("a resource")?)?;
            cib.update(resource, set_tag(command), &[setting(words)?])?;
        }
        command @ ("move" | "migrate" | "ban") => {
            cib.relocate(
                words.name("a resource")?,
                words
                    .name_but("force")
                    .ok_or("name a node: the text does not show where the resource runs")?,
                command == "ban",
                "Started",
            )?;
            words.take("force");
        }
        "clear" | "unmove" | "unmigrate" | "unban" => cib.clear(words.name("a resource")?, None)?,
        _ => return Err(start.expected("a command that changes the configuration of a resource")),
    }
    words.end().map(|()| Effect::Done)
}

/// `set NAME VALUE` or `delete NAME`.
fn setting<'w>(words: &mut Words<'w>) -> Result<Pair<'w>> {
    let command = words.keyword("set delete").ok_or_else(|| words.expected("`set` or `delete`"))?;
    Ok((words.name("a name")?, if command == "set" { words.any("a value")? } else { "" }))
}

fn inline_xml(cib: &mut Cib, text: &str) -> Result {
    let document = Document::parse(text.trim()).map_err(|error| {
        match cib_text::secret::mask(text) == text {
            true => format!("in the XML of this statement: {error}"),
            false => "the XML of this statement, which has a secret, is not well-formed".to_owned(),
        }
    })?;
    let root = document.root();
    let is_of_operation = |it: Element<'_>| {
        it.name() == "op_expression"
            || it.attribute("name").is_some_and(|name| {
                is_among(name, "timeout interval on-fail record-pending start-delay")
            })
    };
    let section = match root.name() {
        "primitive" | "template" | "group" | "clone" | "master" | "bundle" => "resources",
        "rsc_location" | "rsc_colocation" | "rsc_order" | "rsc_ticket" => "constraints",
        "cluster_property_set" => "crm_config",
        "node" => "nodes",
        "tag" => "tags",
        "alert" => "alerts",
        "acl_role" | "acl_target" | "acl_group" => "acls",
        section @ ("fencing-topology" | "rsc_defaults" | "op_defaults") => section,
        // crmsh prints both kinds of defaults without their section.
        META if root.descendants().any(is_of_operation) => "op_defaults",
        META => "rsc_defaults",
        other => {
            return Err(format!("<{other}> is not a part of a configuration that crmsh prints"));
        }
    };
    cib.has_node_list |= section == "nodes";
    cib.copy(section, root)
}

fn set_tag(keyword: &str) -> &'static str {
    match keyword {
        "meta" | "op_meta" => META,
        "utilization" => "utilization",
        _ => PARAMETERS,
    }
}

/// `$id=ID` or `$id-ref=ID`.
fn id_spec<'w>(words: &mut Words<'w>) -> Option<Pair<'w>> {
    words.pair_if(|name| is_among(name, "$id $id-ref")).map(|(name, id)| (&name[1..], id))
}

/// A word that ends with a colon, without it.
fn label<'w>(words: &mut Words<'w>) -> Option<&'w str> {
    words.read(|word| word.strip_suffix(':').filter(|it| !it.contains('=')))
}

/// Sets of pairs, each after one of these keywords.
fn sets(cib: &mut Cib, owner: ElementId, keywords: &str, words: &mut Words<'_>) -> Result {
    while let Some(keyword) = words.keyword(keywords) {
        let set = cib.add(owner, set_tag(keyword), id_spec(words).as_slice())?;
        fill(cib, set, words)?;
    }
    Ok(())
}

/// A set's score, rule and pairs.
fn fill(cib: &mut Cib, set: ElementId, words: &mut Words<'_>) -> Result {
    const KEYWORDS: &str = "params meta utilization attributes operations op op_params op_meta select to } network storage";
    let score = words.read(|word| words::score(word.strip_suffix(':')?));
    cib.set(set, score.map(|it| ("score", it)).as_slice())?;
    rules(cib, set, words)?;
    loop {
        if let Some(reference) = words.read(|word| word.strip_prefix('@')) {
            let (id, name) = reference
                .split_once(':')
                .map_or((reference, None), |(id, name)| (id, Some(("name", name))));
            cib.add(set, "nvpair", &Vec::from_iter([("id-ref", id)].into_iter().chain(name)))?;
        } else if let Some((name, value)) = words.pair_if(|_| true) {
            let named = name.strip_prefix('$').map(|it| it.split_once(':').unwrap_or((it, it)));
            let (id, name) = named.map_or((None, name), |(id, name)| (Some(("id", id)), name));
            if cib.element(set).line() < cib.line {
                cib.update_set(set, &[(name, "")])?;
            }
            cib.add(
                set,
                "nvpair",
                &Vec::from_iter(id.into_iter().chain([("name", name), ("value", value)])),
            )?;
        } else if words.peek().is_none_or(|it| is_among(it, KEYWORDS) || is_definition(it)) {
            return Ok(());
        } else if let Some(name) =
            words.peek().filter(|it| cib_model::document::is_name(it) && !words.follows_secret())
        {
            words.read(Some);
            cib.note(&format!("{name} has no value; quote a value that contains spaces"));
            cib.add(set, "nvpair", &[("name", name)])?;
        } else {
            return Err(words.expected("`name=value`"));
        }
    }
}

fn rules(cib: &mut Cib, parent: ElementId, words: &mut Words<'_>) -> Result {
    while words.take("rule") {
        let head = words.pairs_named("$id $id-ref $role role id id-ref");
        let rule = cib.add(
            parent,
            "rule",
            &Vec::from_iter(
                head.iter().map(|(name, value)| (name.trim_start_matches('$'), *value)),
            ),
        )?;
        if cib.element(rule).attribute("id-ref").is_none() {
            let score = label(words).unwrap_or("INFINITY");
            cib.set(
                rule,
                &[(if words::score(score).is_some() { "score" } else { "score-attribute" }, score)],
            )?;
            rule::expressions(cib, rule, words)?;
        }
    }
    Ok(())
}
