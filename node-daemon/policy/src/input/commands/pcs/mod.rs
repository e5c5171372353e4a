//! The commands of `pcs` 0.9 to 0.12 that build a configuration.

mod cluster;
mod constraint;
mod defaults;
mod resource;

use super::cib::Cib;
use super::edits::{META, OPTIONS, PARAMETERS};
use super::words::{self, Pair, Words};
use super::{Effect, Result, is_among, rule, shell};

pub use resource::monitor_promoted_roles;

/// They change nothing in the result. All files of `-f` are taken for one CIB.
const IGNORED_FLAGS: &str = "--force --wait --debug --full --brief --agent-validation --no-default-ops --skip-offline \
    --safe --no-strict --strict --start --enable --local --request-timeout --yes --config --nodesc --hide-inactive --groups";
const FLAGS: &str = "--disabled --all --monitor --future --master --promoted";
const FLAGS_WITH_VALUES: &str = "--group --before --after --name --node";
/// The subcommands that only show something.
const SHOW: &str = "show config status list describe help";

/// The options of a command, which may stand anywhere in it.
#[derive(Default)]
struct Flags(Vec<(String, String)>);

impl Flags {
    /// Removes a flag, so that the rest can be refused.
    fn take(&mut self, names: &str) -> Option<String> {
        self.0.extract_if(.., |(name, _)| is_among(name, names)).last().map(|(_, value)| value)
    }
}

fn split(arguments: &[String]) -> (Vec<String>, Flags) {
    let (mut words, mut flags, mut rest) = (Vec::new(), Flags::default(), arguments.iter());
    while let Some(word) = rest.next() {
        let (name, value) =
            word.split_once('=').map_or((word.as_str(), None), |(name, value)| (name, Some(value)));
        // In pcs 0.9, these two are followed by the options of the clone.
        if is_among(name, "--clone --master") && words.get(1).is_some_and(|it| it == "create") {
            words.push(name[2..].to_owned());
            flags.0.extend((name == "--master").then(|| (name.to_owned(), String::new())));
        } else if is_among(name, FLAGS_WITH_VALUES) {
            let value = value.or_else(|| rest.next().map(String::as_str));
            flags.0.push((name.to_owned(), value.unwrap_or_default().to_owned()));
        } else if is_among(name, FLAGS) {
            flags.0.push((name.to_owned(), String::new()));
        } else if word == "-f" {
            rest.next();
        } else if !is_among(name, IGNORED_FLAGS) && word != "--" {
            words.push(word.clone());
        }
    }
    (words, flags)
}

/// The arguments of `pcs`.
pub fn run(cib: &mut Cib, arguments: &[String]) -> Result<Effect> {
    let (all, mut flags) = split(arguments);
    let (start, words) = (Words::new(&all), &mut Words::new(&all));
    let topic = words.read(Some).unwrap_or("help");
    let is_shown = match topic {
        "config" => {
            !words.take("restore import-cman")
                && words.rest().get(1).is_none_or(|it| it != "restore")
        }
        "status" | "help" | "--version" => true,
        "host" => words.take("auth"),
        _ => shows(words),
    };
    if is_shown || all.iter().any(|it| is_among(it, "--help -h")) {
        return Ok(Effect::Shows);
    }
    if let Some(unknown) = all.iter().position(|it| it.starts_with("--") && topic != "cluster") {
        return Err(Words::at(&all, unknown).expected("an option that pcs has"));
    }
    let effect = match topic {
        "resource" | "stonith" => resource::run(cib, topic, words, &mut flags)?,
        "constraint" => constraint::run(cib, words)?,
        "property" => cluster::property(cib, words, &mut flags)?,
        "node" => cluster::node(cib, words, &mut flags)?,
        "cluster" => cluster::run(cib, words, &mut flags)?,
        "tag" => cluster::tag(cib, words)?,
        "alert" => cluster::alert(cib, words)?,
        "quorum" | "qdevice" => {
            return Err(
                "the votes are not a part of a CIB; remove this line, and pass --corosync-conf"
                    .into(),
            );
        }
        _ => {
            return Err(start
                .expected("resource, stonith, constraint, property, node, cluster, tag or alert"));
        }
    };
    if effect == Effect::Done {
        words.end()?;
        if let Some((name, _)) = flags.0.first() {
            return Err(format!("{name} does not apply to this command"));
        }
    }
    Ok(effect)
}

/// Whether the rest of a command only asks for a list.
fn shows(words: &Words<'_>) -> bool {
    words.peek().is_none_or(|it| is_among(it, SHOW))
}

fn unsupported<T>(words: &Words<'_>) -> Result<T> {
    Err(words.expected("a subcommand that builds a configuration"))
}

/// What follows `prefix%`, as in `regexp%^web`.
fn typed<'w>(word: &'w str, prefix: &str) -> Option<&'w str> {
    word.strip_prefix(prefix)?.strip_prefix('%')
}

/// Adds the rest of the command to a rule. In pcs 0.12 it is one argument.
fn expressions(cib: &mut Cib, rule: cib_model::ElementId, words: &mut Words<'_>) -> Result {
    let mut all = Vec::from_iter(std::iter::from_fn(|| words.read(Some)).map(str::to_owned));
    if let [text] = &all[..] {
        all = shell::words(text)?;
    }
    let parts = all.iter().flat_map(|word| {
        let rest = word.trim_start_matches('(');
        let inside = rest.trim_end_matches(')');
        let [open, close] = [("(", word.len() - rest.len()), (")", rest.len() - inside.len())]
            .map(|(it, count)| std::iter::repeat_n(it, count));
        open.chain((!inside.is_empty() || word.is_empty()).then_some(inside)).chain(close)
    });
    let parts = Vec::from_iter(parts.map(str::to_owned));
    let mut words = Words::new(&parts);
    rule::expressions(cib, rule, &mut words)?;
    words.end()
}
