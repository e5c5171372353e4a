//! `pcs resource defaults` and `pcs resource op defaults`.

use super::{Cib, Effect, META, Result, Words, expressions, shows, unsupported};

pub fn run(cib: &mut Cib, section: &str, words: &mut Words<'_>) -> Result<Effect> {
    if shows(words) {
        return Ok(Effect::Shows);
    }
    if !words.take("set") {
        words.take("update");
        let parent = cib.section(section);
        cib.update(parent, META, &words.pairs())?;
    } else if words.take("create") {
        let parent = cib.section(section);
        let set = cib.add(parent, META, &words.pairs())?;
        let pairs = if words.take("meta") { words.pairs() } else { Vec::new() };
        if words.take("rule") {
            let rule = cib.add(set, "rule", &[("score", "INFINITY")])?;
            expressions(cib, rule, words)?;
        }
        cib.update_set(set, &pairs)?;
    } else if words.take("update") {
        let set = cib.get(words.name("a set")?, META, "set")?;
        words.take("meta");
        cib.update_set(set, &words.pairs())?;
    } else if words.take("delete remove") {
        for id in words.names("a set", "")? {
            cib.remove(cib.get(id, META, "set")?);
        }
    } else {
        return unsupported(words);
    }
    Ok(Effect::Done)
}
