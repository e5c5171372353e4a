//! `pcs cluster`, `node`, `property`, `tag` and `alert`.

use cib_model::ElementId;

use super::{
    Cib, Effect, Flags, META, OPTIONS, PARAMETERS, Result, Words, is_among, resource, unsupported,
    words,
};

pub fn run(cib: &mut Cib, words: &mut Words<'_>, flags: &mut Flags) -> Result<Effect> {
    if words.take("auth start stop enable disable cib cib-push cib-upgrade verify corosync sync") {
        return Ok(Effect::Shows);
    } else if words.take("setup") {
        setup(cib, words, flags)?;
        return Ok(Effect::Shows);
    } else if words.peek().is_some_and(|it| is_among(it, "standby unstandby")) {
        return node(cib, words, flags);
    } else if !words.take("node") {
        return unsupported(words);
    }
    match words.keyword("add add-remote add-guest") {
        Some("add") => {
            cib.node(host(words.name("a node")?));
            words.pairs_named("addr");
        }
        Some("add-remote") => {
            let (name, address) = (words.name("a node")?, words.name_but("op meta"));
            let remote = resource::primitive(cib, name, "ocf:pacemaker:remote")?;
            cib.update(remote, PARAMETERS, &[("server", address.unwrap_or(name))])?;
            resource::define(cib, remote, words, flags)?;
        }
        Some(_) => {
            let (name, guest) = (words.name("a node")?, cib.resource(words.name("a resource")?)?);
            cib.update(guest, META, &[vec![("remote-node", name)], words.pairs()].concat())?;
        }
        None => return unsupported(words),
    }
    Ok(Effect::Done)
}

/// In pcs 0.9, a second address follows a comma.
fn host(word: &str) -> &str {
    word.split(',').next().unwrap_or(word)
}

fn setup(cib: &mut Cib, words: &mut Words<'_>, flags: &mut Flags) -> Result {
    let name = flags
        .take("--name")
        .map_or_else(|| words.name("the cluster's name").map(str::to_owned), Ok)?;
    let options = cib.option_set("crm_config", OPTIONS)?;
    cib.update_set(options, &[("cluster-name", &name)])?;
    let is_node = |word: &str| {
        !word.contains('=') && !word.starts_with('-') && !is_among(word, "transport totem quorum")
    };
    if !words.peek().is_some_and(is_node) {
        return Err(words.expected("a node"));
    }
    while let Some(node) = words.read(|word| is_node(word).then_some(word)) {
        cib.node(host(node));
        words.pairs_named("addr");
    }
    cib.has_node_list = true;
    if words.peek().is_some() {
        cib.note("only the names of the cluster and its nodes are read; for the votes, pass --corosync-conf");
    }
    Ok(())
}

pub fn node(cib: &mut Cib, words: &mut Words<'_>, flags: &mut Flags) -> Result<Effect> {
    if let Some(command) = words.keyword("attribute utilization") {
        if words.rest().len() < 2 {
            return Ok(Effect::Shows);
        }
        let node = cib.node(words.name("a node")?);
        cib.update(
            node,
            if command == "attribute" { PARAMETERS } else { command },
            &words.pairs(),
        )?;
    } else if let Some(command) = words.keyword("standby unstandby maintenance unmaintenance") {
        let nodes = match flags.take("--all") {
            Some(_) if cib.has_node_list => cib.nodes(),
            Some(_) => return Err("--all needs the nodes; begin with a line such as `pcs cluster setup mycluster anna bert cleo`".into()),
            None => Vec::from_iter(words.names("a node", "")?.into_iter().map(|name| cib.node(name))),
        };
        let pair = command.strip_prefix("un").map_or((command, "on"), |name| (name, ""));
        nodes.into_iter().try_for_each(|node| cib.update(node, PARAMETERS, &[pair]))?;
    } else {
        return unsupported(words);
    }
    Ok(Effect::Done)
}

pub fn property(cib: &mut Cib, words: &mut Words<'_>, flags: &mut Flags) -> Result<Effect> {
    let pairs = match words.keyword("set unset defaults") {
        Some("set") => words.pairs(),
        Some("unset") => {
            Vec::from_iter(words.names("a property", "")?.into_iter().map(|name| (name, "")))
        }
        Some(_) => return Ok(Effect::Shows),
        None => return unsupported(words),
    };
    if let Some(name) = flags.take("--node") {
        let node = cib.node(&name);
        cib.update(node, PARAMETERS, &pairs)?;
    } else {
        let options = cib.option_set("crm_config", OPTIONS)?;
        cib.update_set(options, &pairs)?;
    }
    Ok(Effect::Done)
}

pub fn tag(cib: &mut Cib, words: &mut Words<'_>) -> Result<Effect> {
    if !words.take("create") {
        return unsupported(words);
    }
    let tag = cib.define("tags", "tag", words.name("an id")?)?;
    cib.refer(tag, "obj_ref", &words.names("a resource", "")?).map(|()| Effect::Done)
}

pub fn alert(cib: &mut Cib, words: &mut Words<'_>) -> Result<Effect> {
    let element: ElementId = if words.take("create") {
        let mut pairs = words.pairs();
        let id = words::remove(&mut pairs, "id").map_or_else(|| cib.unique("alert"), str::to_owned);
        let alert = cib.define("alerts", "alert", &id)?;
        cib.set(alert, &pairs).map(|()| alert)?
    } else if words.take("recipient") && words.take("add") {
        cib.add(cib.get(words.name("an alert")?, "alert", "alert")?, "recipient", &words.pairs())?
    } else {
        return unsupported(words);
    };
    while let Some(keyword) = words.keyword("options meta") {
        cib.update(element, if keyword == "meta" { META } else { PARAMETERS }, &words.pairs())?;
    }
    Ok(Effect::Done)
}
