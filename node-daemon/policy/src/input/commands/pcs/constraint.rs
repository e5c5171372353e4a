//! `pcs constraint`. The generated ids are those of `pcs`, because later commands may name them.

use cib_model::{Element, ElementId};

use super::{Cib, Effect, Pair, Result, Words, expressions, shows, typed, unsupported, words};

const CONSTRAINTS: &str = "rsc_location rsc_colocation rsc_order rsc_ticket";

pub fn run(cib: &mut Cib, words: &mut Words<'_>) -> Result<Effect> {
    let Some(command) = words.keyword("location order colocation ticket rule delete remove ref")
    else {
        return unsupported(words);
    };
    match command {
        _ if command == "ref" || shows(words) => return Ok(Effect::Shows),
        "delete" | "remove" => remove(cib, CONSTRAINTS, words)?,
        "location" | "rule" if words.take("delete remove") => {
            remove(cib, "rsc_location rule", words)?
        }
        "location" => location(cib, words)?,
        "rule" if words.take("add") => {
            let constraint = cib.get(words.name("a constraint")?, "rsc_location", "constraint")?;
            if cib.element(constraint).attribute("node").is_some() {
                return Err("the constraint names a node, so it cannot have a rule".into());
            }
            let options = words.pairs_named(RULE_OPTIONS);
            rule(cib, constraint, options, words)?;
        }
        "rule" => return unsupported(words),
        _ if words.take("delete remove") => remove_by_resources(cib, command, words)?,
        _ if words.peek() == Some("set") => with_sets(cib, command, words)?,
        "order" => order(cib, words)?,
        "colocation" if words.take("add") => colocation(cib, words)?,
        "ticket" if words.take("add") => {
            let (ticket, role, resource) =
                (words.name("a ticket")?, words.read(words::role), words.name("a resource")?);
            let id = format!(
                "ticket-{ticket}-{resource}{}",
                role.map(|it| format!("-{it}")).unwrap_or_default()
            );
            let own = [("ticket", ticket), ("rsc", resource)]
                .into_iter()
                .chain(role.map(|it| ("rsc-role", it)));
            add(cib, "rsc_ticket", &id, own.chain(words.pairs()).collect())?;
        }
        _ => return unsupported(words),
    }
    Ok(Effect::Done)
}

/// `base` gives the id unless the attributes have one.
fn add(cib: &mut Cib, tag: &str, base: &str, mut attributes: Vec<Pair<'_>>) -> Result<ElementId> {
    let id = words::remove(&mut attributes, "id").map_or_else(|| cib.unique(base), str::to_owned);
    let constraint = cib.define("constraints", tag, &id)?;
    cib.set(constraint, &attributes).map(|()| constraint)
}

fn remove(cib: &mut Cib, tags: &str, words: &mut Words<'_>) -> Result {
    for id in words.names("an id", "")? {
        let element = cib.element(cib.get(id, tags, "constraint")?);
        let emptied = element
            .parent()
            .filter(|it| it.name() == "rsc_location" && it.children().nth(1).is_none());
        cib.remove(emptied.unwrap_or(element).id());
    }
    Ok(())
}

fn remove_by_resources(cib: &mut Cib, command: &str, words: &mut Words<'_>) -> Result {
    let (names, tag) = (words.names("a resource", "")?, format!("rsc_{command}"));
    let has =
        |it: Element<'_>, attribute| it.attribute(attribute).is_some_and(|id| names.contains(&id));
    let section = cib.section("constraints");
    let parts = cib.element(section).children_named(&tag).flat_map(Element::descendants);
    let references = cib.search(parts, |it| it.name() == "resource_ref" && has(it, "id"))?;
    if command != "colocation" && !references.is_empty() {
        return Err(
            "the resource is in a set; leave it out of the command that creates the set".into()
        );
    }
    let matches = |it: Element<'_>| match command {
        "order" => has(it, "first") || has(it, "then"),
        "colocation" => has(it, "rsc") && has(it, "with-rsc"),
        _ => has(it, "ticket") && has(it, "rsc"),
    };
    cib.remove_constraints(|it| it.name() == tag && matches(it))?
        .then_some(())
        .ok_or("no earlier line defines such a constraint".into())
}

fn subject(word: &str) -> Pair<'_> {
    let plain = typed(word, "resource").or(typed(word, "")).unwrap_or(word);
    typed(word, "regexp").map_or(("rsc", plain), |pattern| ("rsc-pattern", pattern))
}

const RULE_OPTIONS: &str = "id role score score-attribute resource-discovery constraint-id";

fn location(cib: &mut Cib, words: &mut Words<'_>) -> Result {
    if words.take("add") {
        let (id, subject, node) =
            (words.name("an id")?, subject(words.any("a resource")?), words.name("a node")?);
        let score = words.name_but("").unwrap_or("INFINITY");
        return on_node(
            cib,
            [vec![("id", id), ("score", score)], words.pairs()].concat(),
            subject,
            node,
            id,
        );
    }
    let subject = subject(words.any("a resource")?);
    let command = words
        .keyword("prefers avoids rule")
        .ok_or_else(|| words.expected("prefers, avoids or rule"))?;
    if command == "rule" {
        let (mut options, mut own) = (words.pairs_named(RULE_OPTIONS), vec![subject]);
        own.extend(words::remove(&mut options, "constraint-id").map(|it| ("id", it)));
        own.extend(
            words::remove(&mut options, "resource-discovery").map(|it| ("resource-discovery", it)),
        );
        let constraint = add(cib, "rsc_location", &format!("location-{}", subject.1), own)?;
        return rule(cib, constraint, options, words);
    }
    loop {
        let word = words.any("a node")?;
        let (node, score) = word.split_once('=').unwrap_or((word, "INFINITY"));
        let score = words::score(score).ok_or("a score is a number or INFINITY")?;
        let score = match (command, score.strip_prefix('-')) {
            ("prefers", _) => score.to_owned(),
            (_, Some(negated)) => negated.to_owned(),
            (_, None) => format!("-{}", score.trim_start_matches('+')),
        };
        on_node(
            cib,
            vec![("score", &score)],
            subject,
            node,
            &format!("location-{}-{node}-{score}", subject.1),
        )?;
        if words.peek().is_none() {
            return Ok(());
        }
    }
}

/// It replaces any other for the same resource and node.
fn on_node(
    cib: &mut Cib,
    options: Vec<Pair<'_>>,
    subject: Pair<'_>,
    node: &str,
    id: &str,
) -> Result {
    cib.remove_constraints(|it| {
        it.attribute("node") == Some(node) && it.attribute(subject.0) == Some(subject.1)
            || it.xml_id() == Some(id)
    })?;
    add(cib, "rsc_location", id, [vec![subject, ("node", node)], options].concat()).map(drop)
}

fn rule(
    cib: &mut Cib,
    constraint: ElementId,
    mut options: Vec<Pair<'_>>,
    words: &mut Words<'_>,
) -> Result {
    // pcs 0.9 takes a score that is no number for the name of an attribute.
    options
        .iter_mut()
        .filter(|it| it.0 == "score" && words::score(it.1).is_none())
        .for_each(|it| it.0 = "score-attribute");
    if !options.iter().any(|it| it.0.starts_with("score")) {
        options.push(("score", "INFINITY"));
    }
    let base = format!("{}-rule", cib.element(constraint).xml_id().unwrap_or_default());
    let id = words::remove(&mut options, "id").map_or_else(|| cib.unique(&base), str::to_owned);
    let rule = cib.add(constraint, "rule", &[vec![("id", &*id)], options].concat())?;
    expressions(cib, rule, words)
}

fn order(cib: &mut Cib, words: &mut Words<'_>) -> Result {
    let (first_action, first) =
        (words.read(words::action).unwrap_or("start"), words.name("a resource")?);
    words.keyword("then").ok_or_else(|| words.expected("`then`"))?;
    let (then_action, then) =
        (words.read(words::action).unwrap_or("start"), words.name("a resource")?);
    let mut options = words.pairs();
    options.extend(
        words
            .keyword("symmetrical nonsymmetrical")
            .map(|it| ("symmetrical", if it == "symmetrical" { "true" } else { "false" })),
    );
    let kind =
        options.iter().find(|it| it.0 == "kind" || it.0 == "score").map_or("mandatory", |it| it.1);
    let own = vec![
        ("first", first),
        ("first-action", first_action),
        ("then", then),
        ("then-action", then_action),
    ];
    add(cib, "rsc_order", &format!("order-{first}-{then}-{kind}"), [own, options].concat())
        .map(drop)
}

fn colocation(cib: &mut Cib, words: &mut Words<'_>) -> Result {
    let is_role = |words: &Words<'_>| {
        words
            .rest()
            .get(1)
            .is_some_and(|it| it != "with" && !it.contains('=') && words::score(it).is_none())
    };
    let role = is_role(words).then(|| words.read(words::role)).flatten();
    let resource = words.name("a resource")?;
    // pcs 0.9 does not need this word.
    words.take("with");
    let with_role = is_role(words).then(|| words.read(words::role)).flatten();
    let (with, score) = (words.name("a resource")?, words.read(words::score));
    let mut options = words.pairs();
    let score = words::remove(&mut options, "score").or(score).unwrap_or("INFINITY");
    let mut own = vec![("rsc", resource), ("with-rsc", with), ("score", score)];
    if role.or(with_role).is_some() {
        own.extend([
            ("rsc-role", role.unwrap_or("Started")),
            ("with-rsc-role", with_role.unwrap_or("Started")),
        ]);
    }
    add(
        cib,
        "rsc_colocation",
        &format!("colocation-{resource}-{with}-{score}"),
        [own, options].concat(),
    )
    .map(drop)
}

fn with_sets(cib: &mut Cib, command: &str, words: &mut Words<'_>) -> Result {
    let mut sets = Vec::new();
    while words.take("set") {
        sets.push((words.names("a resource", "set setoptions")?, words.pairs()));
    }
    let mut options = if words.take("setoptions") { words.pairs() } else { Vec::new() };
    if command == "colocation" && !options.iter().any(|it| it.0.starts_with("score")) {
        options.push(("score", "INFINITY"));
    }
    let ends = sets
        .iter()
        .flat_map(|(ids, _)| ids)
        .take(3)
        .flat_map(|id| [id.chars().next(), id.chars().last()]);
    let base = format!("{command}_set_{}", String::from_iter(ends.flatten()));
    let constraint = add(cib, &format!("rsc_{command}"), &base, options)?;
    for (ids, options) in sets {
        let set = cib.add(constraint, "resource_set", &options)?;
        cib.refer(set, "resource_ref", &ids)?;
    }
    Ok(())
}
