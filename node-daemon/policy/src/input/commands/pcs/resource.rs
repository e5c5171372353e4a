//! `pcs resource` and `pcs stonith`.

use cib_model::scalar::is_true;
use cib_model::{Element, ElementId};

use super::{
    Cib, Effect, Flags, META, PARAMETERS, Pair, Result, Words, defaults, is_among, shows, typed,
    unsupported, words,
};
use crate::input::commands::edits::agent;

const KEYWORDS: &str = "op meta clone promotable master group bundle";
const CLONE_OPTIONS: &str = "clone-max clone-min clone-node-max promoted-max promoted-node-max master-max master-node-max notify interleave ordered";
/// The interval of the monitor that `pcs` adds if the agent advises none.
const INTERVAL: &str = "60s";

pub fn run(cib: &mut Cib, topic: &str, words: &mut Words<'_>, flags: &mut Flags) -> Result<Effect> {
    let start = *words;
    match words.any("a subcommand")? {
        "cleanup" | "refresh" | "restart" | "fence" | "confirm" | "debug-start" | "debug-stop" | "debug-monitor" | "failcount" | "standards" | "providers" | "agents" | "relations" | "history" => return Ok(Effect::Shows),
        "create" => {
            let (id, name) = (words.name("an id")?, words.name("an agent")?);
            let name = if topic == "stonith" { format!("stonith:{}", name.trim_start_matches("stonith:")) } else { name.to_owned() };
            let resource = primitive(cib, id, &name)?;
            define(cib, resource, words, flags)?;
        }
        "update" => update(cib, words)?,
        "delete" | "remove" => {
            for id in words.names("a resource", "")? {
                cib.delete(cib.resource(id)?)?;
            }
        }
        "utilization" if words.rest().len() < 2 => return Ok(Effect::Shows),
        command @ ("meta" | "utilization") => {
            let resource = cib.resource(words.name("a resource")?)?;
            cib.update(resource, if command == "meta" { META } else { command }, &words.pairs())?;
        }
        command @ ("enable" | "disable" | "manage" | "unmanage") => switch(cib, command, words, flags)?,
        "defaults" => return defaults::run(cib, "rsc_defaults", words),
        "op" if words.take("defaults") => return defaults::run(cib, "op_defaults", words),
        "op" if words.take("add") => {
            let resource = cib.get(words.name("a resource")?, "primitive", "primitive")?;
            operation(cib, resource, words.name("an operation")?, words.pairs())?;
        }
        "op" if words.take("delete remove") => remove_operation(cib, words)?,
        "group" | "level" if shows(words) || words.take("verify") => return Ok(Effect::Shows),
        "group" if words.take("add") => {
            let (group, members) = (words.name("a group")?, words.names("a resource", "")?);
            add_to_group(cib, group, &members, flags)?;
        }
        "group" if words.take("delete remove") => ungroup(cib, words)?,
        "ungroup" => ungroup(cib, words)?,
        kind @ ("clone" | "promotable" | "master") => {
            let (first, second) = (words.name("a resource")?, words.name_but("meta"));
            // Only `master` has the new id first.
            let (member, id) = second.filter(|_| kind == "master").map_or((first, second), |it| (it, Some(first)));
            let clone = add_clone(cib, kind, cib.resource(member)?, id)?;
            cib.redirect_constraints(member, clone, false)?;
            words.take("meta");
            cib.update(clone, META, &words.pairs())?;
        }
        "unclone" => {
            let named = cib.element(cib.resource(words.name("a resource")?)?);
            let clone = [named].into_iter().chain(named.ancestors()).find(|it| is_clone(*it));
            cib.dissolve(clone.ok_or("the resource is not cloned")?.id())?;
        }
        "bundle" if words.take("create") => bundle(cib, words, flags)?,
        "move" => return Err("since pcs 0.11, `move` leaves no constraint; write `move-with-constraint`, or remove this line".into()),
        command @ ("ban" | "move-with-constraint") => {
            let role = flags.take("--promoted --master").map_or("Started", |_| "Promoted");
            let resource = words.name("a resource")?;
            let node = words.name_but("").ok_or("name a node: the text does not show where the resource runs")?;
            cib.relocate(resource, node, command == "ban", role)?;
        }
        "clear" => cib.clear(words.name("a resource")?, words.name_but(""))?,
        "level" if words.take("add") => level(cib, words)?,
        _ => return unsupported(&start),
    }
    Ok(Effect::Done)
}

fn is_clone(element: Element<'_>) -> bool {
    is_among(element.name(), "clone master")
}

pub fn primitive(cib: &mut Cib, id: &str, name: &str) -> Result<ElementId> {
    let resource = cib.define("resources", "primitive", id)?;
    cib.set(resource, &agent(name)).map(|()| resource)
}

/// What follows the agent in `create`.
pub fn define(
    cib: &mut Cib,
    resource: ElementId,
    words: &mut Words<'_>,
    flags: &mut Flags,
) -> Result {
    let id = cib.element(resource).xml_id().unwrap_or_default().to_owned();
    cib.update(resource, PARAMETERS, &words.pairs())?;
    let (mut clone, mut meta) = (None, Vec::new());
    // With `--master`, pcs 0.9 gives all meta attributes to the clone.
    let (is_master, is_future) =
        (flags.take("--master").is_some(), flags.take("--future").is_some());
    while let Some(keyword) = words.keyword(KEYWORDS) {
        match keyword {
            "op" => {
                while let Some(name) = words.name_but(KEYWORDS) {
                    operation(cib, resource, name, words.pairs())?;
                }
            }
            "meta" if clone.is_none() => meta.extend(words.pairs()),
            "meta" => {
                if !is_master && !is_future {
                    cib.note("`meta` applies to the clone, as in pcs 0.12; earlier versions put it on the primitive, where options of a clone have no effect");
                }
                cib.update(clone.unwrap_or(resource), META, &words.pairs())?;
            }
            "group" => {
                flags.0.push(("--group".to_owned(), words.name("a group")?.to_owned()));
                if let Some(side) = words.keyword("before after") {
                    flags.0.push((format!("--{side}"), words.name("a resource")?.to_owned()));
                }
            }
            "bundle" => cib.adopt(
                cib.get(words.name("a bundle")?, "bundle", "bundle")?,
                resource,
                usize::MAX,
            )?,
            kind => {
                let whole =
                    *clone.insert(add_clone(cib, kind, resource, words.name_but(KEYWORDS))?);
                cib.update(whole, META, &words.pairs())?;
            }
        }
    }
    cib.update(clone.filter(|_| is_master).unwrap_or(resource), META, &meta)?;
    if let Some((name, _)) =
        meta.iter().find(|it| clone.is_some() && !is_master && is_among(it.0, CLONE_OPTIONS))
    {
        cib.note(&format!("{name} is set on the primitive, where it has no effect; write it after `clone` or `promotable`"));
    }
    if let Some(group) = flags.take("--group") {
        add_to_group(cib, &group, &[&id], flags)?;
    }
    if flags.take("--disabled").is_some() {
        cib.update(clone.unwrap_or(resource), META, &[("target-role", "Stopped")])?;
    }
    if monitors(cib, resource)?.is_empty() {
        operation(cib, resource, "monitor", Vec::new())?;
        cib.default_monitors.push(id);
    }
    Ok(())
}

fn monitors(cib: &Cib, resource: ElementId) -> Result<Vec<ElementId>> {
    cib.search(cib.element(resource).descendants(), |it| {
        it.name() == "op" && it.attribute("name") == Some("monitor")
    })
}

/// `pcs` copies a monitor for each role from the metadata of a promotable agent, which is not available here.
pub fn monitor_promoted_roles(cib: &mut Cib) -> Result {
    let is_promotable = |clone: Element<'_>| {
        let mut pairs = clone.children_named(META).flat_map(Element::children);
        pairs.any(|it| it.attribute("name") == Some("promotable") && is_true(it.attribute("value")))
    };
    for id in std::mem::take(&mut cib.default_monitors) {
        let Some(resource) = cib.find(&id).filter(|it| it.ancestors().any(is_promotable)) else {
            continue;
        };
        let (resource, line) = (resource.id(), resource.line());
        if matches!(monitors(cib, resource)?[..], [only] if cib.element(only).line() == line) {
            cib.line = line;
            operation(cib, resource, "monitor", vec![("interval", "59s"), ("role", "Promoted")])?;
        }
    }
    Ok(())
}

fn operation(
    cib: &mut Cib,
    resource: ElementId,
    name: &str,
    mut pairs: Vec<Pair<'_>>,
) -> Result<ElementId> {
    let interval = words::remove(&mut pairs, "interval").unwrap_or(if name == "monitor" {
        INTERVAL
    } else {
        "0s"
    });
    let base = format!(
        "{}-{name}-interval-{interval}",
        cib.element(resource).xml_id().unwrap_or_default()
    );
    let id = words::remove(&mut pairs, "id").map_or_else(|| cib.unique(&base), str::to_owned);
    let level = words::remove(&mut pairs, "OCF_CHECK_LEVEL").map(|it| ("OCF_CHECK_LEVEL", it));
    let operations = cib.child(resource, "operations");
    let operation = cib.add(
        operations,
        "op",
        &[vec![("id", &*id), ("name", name), ("interval", interval)], pairs].concat(),
    )?;
    cib.update(operation, PARAMETERS, level.as_slice()).map(|()| operation)
}

fn remove_operation(cib: &mut Cib, words: &mut Words<'_>) -> Result {
    let id = words.name("a resource or an operation")?;
    let found = match words.name_but("") {
        None => vec![cib.get(id, "op", "operation")?],
        Some(name) => {
            let pairs = [vec![("name", name)], words.pairs()].concat();
            let matches = |it: Element<'_>| {
                it.name() == "op"
                    && pairs.iter().all(|(name, value)| it.attribute(name) == Some(value))
            };
            cib.search(cib.element(cib.resource(id)?).descendants(), matches)?
        }
    };
    if found.is_empty() {
        cib.note("no earlier line defines this operation, so it is taken for one that pcs has copied from the agent");
    }
    found.into_iter().for_each(|operation| cib.remove(operation));
    Ok(())
}

fn update(cib: &mut Cib, words: &mut Words<'_>) -> Result {
    let resource = cib.resource(words.name("a resource")?)?;
    cib.update(
        resource,
        if is_clone(cib.element(resource)) { META } else { PARAMETERS },
        &words.pairs(),
    )?;
    while let Some(keyword) = words.keyword("op meta") {
        if keyword == "meta" {
            cib.update(resource, META, &words.pairs())?;
        }
        while keyword == "op"
            && let Some(name) = words.name_but("op meta")
        {
            let (pairs, operations) = (words.pairs(), cib.child(resource, "operations"));
            let role = pairs.iter().find(|it| it.0 == "role").and_then(|it| words::role(it.1));
            let former = cib.children(operations, |it| {
                it.attribute("name") == Some(name) && it.attribute("role") == role
            })?;
            let position = former.first().map(|it| (*it, cib.element(*it).as_node().position()));
            position.inspect(|(former, _)| cib.remove(*former));
            let operation = operation(cib, resource, name, pairs)?;
            cib.place(operation, operations, position.map_or(usize::MAX, |(_, index)| index));
        }
    }
    Ok(())
}

/// `enable`, `disable`, `manage` or `unmanage`.
fn switch(cib: &mut Cib, command: &str, words: &mut Words<'_>, flags: &mut Flags) -> Result {
    let has_monitors = command.ends_with("manage") && flags.take("--monitor").is_some();
    for resource in cib.resources(&words.names("a resource", "")?)? {
        let named = cib.element(resource);
        let is_wrapper = |it: &Element<'_>| is_among(it.name(), "clone master bundle");
        let is_resource = |it: Element<'_>| cib.is_resource(it.id());
        let (affected, pair) = match command {
            "disable" => (vec![resource], ("target-role", "Stopped")),
            "enable" => {
                let wrapped = named.children().filter(|_| is_wrapper(&named));
                (
                    cib.search(
                        wrapped.chain([named]).chain(named.parent().filter(is_wrapper)),
                        is_resource,
                    )?,
                    ("target-role", ""),
                )
            }
            "manage" => (
                cib.search(named.descendants().chain(named.ancestors()), is_resource)?,
                ("is-managed", ""),
            ),
            _ => (
                cib.search(named.descendants(), |it| is_among(it.name(), "primitive bundle"))?,
                ("is-managed", "false"),
            ),
        };
        affected.into_iter().try_for_each(|it| cib.update(it, META, &[pair]))?;
        for monitor in if has_monitors { monitors(cib, resource)? } else { Vec::new() } {
            cib.set(monitor, &[("enabled", if command == "manage" { "true" } else { "false" })])?;
        }
    }
    Ok(())
}

fn add_to_group(cib: &mut Cib, id: &str, members: &[&str], flags: &mut Flags) -> Result {
    let group = if cib.find(id).is_some() {
        cib.get(id, "group", "group")?
    } else {
        cib.define("resources", "group", id)?
    };
    let mut neighbour =
        flags.take("--before").map(|it| (it, 0)).or(flags.take("--after").map(|it| (it, 1)));
    let resources = cib.section("resources");
    for id in members {
        let member = cib.get(id, "primitive", "primitive")?;
        let former =
            cib.element(member).parent().filter(|it| it.name() == "group").map(Element::id);
        former.inspect(|_| cib.place(member, resources, usize::MAX));
        let mut index = usize::MAX;
        if let Some((other, offset)) = neighbour.replace((id.to_string(), 1)) {
            let other =
                cib.find(&other).filter(|it| it.parent().is_some_and(|it| it.id() == group));
            index = other
                .ok_or("--before and --after must name another member of the group")?
                .as_node()
                .position()
                + offset;
        }
        cib.adopt(group, member, index)?;
        if let Some(emptied) = former.filter(|it| cib.element(*it).child("primitive").is_none()) {
            cib.delete(emptied)?;
        }
    }
    Ok(())
}

fn ungroup(cib: &mut Cib, words: &mut Words<'_>) -> Result {
    let (group, resources) =
        (cib.get(words.name("a group")?, "group", "group")?, cib.section("resources"));
    if cib.element(group).parent().is_some_and(is_clone) {
        return Err(
            "the group is cloned; leave the members out of the commands that create it".into()
        );
    }
    let is_whole = words.peek().is_none();
    while let Some(id) = words.name_but("") {
        let member = cib.find(id).filter(|it| {
            it.name() == "primitive" && it.parent().is_some_and(|it| it.id() == group)
        });
        cib.place(member.ok_or("the resource is not in this group")?.id(), resources, usize::MAX);
    }
    if is_whole || cib.element(group).child("primitive").is_none() {
        cib.dissolve(group)
    } else {
        Ok(())
    }
}

fn add_clone(cib: &mut Cib, kind: &str, member: ElementId, id: Option<&str>) -> Result<ElementId> {
    let suffix = if kind == "master" { kind } else { "clone" };
    let base = format!("{}-{suffix}", cib.element(member).xml_id().unwrap_or_default());
    let id = id.map_or_else(|| cib.unique(&base), str::to_owned);
    let clone = cib.define("resources", "clone", &id)?;
    // The only member of a group leaves it.
    let group = cib
        .element(member)
        .parent()
        .filter(|it| it.name() == "group" && it.children_named("primitive").nth(1).is_none());
    if let Some(group) = group.filter(|it| !it.parent().is_some_and(is_clone)) {
        cib.dissolve(group.id())?;
    }
    cib.adopt(clone, member, usize::MAX)?;
    cib.update(clone, META, &[("promotable", if kind == "clone" { "" } else { "true" })])
        .map(|()| clone)
}

fn bundle(cib: &mut Cib, words: &mut Words<'_>, flags: &mut Flags) -> Result {
    let bundle = cib.define("resources", "bundle", words.name("an id")?)?;
    while let Some(keyword) = words.keyword("container network port-map storage-map meta") {
        let element = match keyword {
            "container" => {
                cib.child(bundle, words.keyword("docker podman rkt").unwrap_or("docker"))
            }
            "network" => cib.child(bundle, keyword),
            "meta" => {
                cib.update(bundle, META, &words.pairs())?;
                continue;
            }
            _ => {
                let parent =
                    cib.child(bundle, if keyword == "port-map" { "network" } else { "storage" });
                cib.add(parent, &format!("{keyword}ping"), &[])?
            }
        };
        cib.set(element, &words.pairs())?;
    }
    cib.update(
        bundle,
        META,
        flags.take("--disabled").map(|_| ("target-role", "Stopped")).as_slice(),
    )
}

fn level(cib: &mut Cib, words: &mut Words<'_>) -> Result {
    let (index, target) = (words.name("a level")?, words.any("a target")?);
    let target = match (
        typed(target, "regexp"),
        typed(target, "attrib").and_then(|it| it.split_once('=')),
    ) {
        (Some(pattern), _) => vec![("target-pattern", pattern)],
        (_, Some((name, value))) => vec![("target-attribute", name), ("target-value", value)],
        _ => vec![("target", typed(target, "node").or(typed(target, "")).unwrap_or(target))],
    };
    let (devices, section) =
        (words.names("a device", "")?.join(","), cib.section("fencing-topology"));
    cib.add(
        section,
        "fencing-level",
        &[target, vec![("index", index), ("devices", &devices)]].concat(),
    )
    .map(drop)
}
