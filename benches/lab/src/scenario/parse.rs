//! From text to a [`Scenario`].

use std::str::FromStr;
use std::time::Duration;

use super::{Action, Edit, Pairs, Scenario, Shape, Step};
use crate::agents::MOCKS;
use crate::stack::SUBSYSTEMS;
use crate::{FenceMode, node_name};

const MAX_NODES: usize = 16;
const SHAPE: &str =
    "a scenario starts with `cluster NODES [remote] [nameless] [SECTION.KEY=VALUE...]`";

#[derive(Debug, thiserror::Error)]
#[error("line {line}: {reason}")]
pub struct ParseError {
    line: usize,
    reason: String,
}

impl FromStr for Scenario {
    type Err = ParseError;

    fn from_str(text: &str) -> Result<Scenario, ParseError> {
        let lines = text.trim_start_matches('\u{feff}').lines().map(str::trim).zip(1..);
        let mut lines = lines.filter(|(text, _)| !text.is_empty() && !text.starts_with('#'));
        let (first, line) = lines.next().unwrap_or(("", 1));
        let shape = shape(first).map_err(|reason| ParseError { line, reason })?;
        let step = |(text, line): (&str, usize)| {
            let texts = text.split(';').map(str::trim).filter(|text| !text.is_empty());
            let actions = texts.map(|text| Ok((text.to_owned(), action(text, &shape)?)));
            actions
                .collect::<Result<_, _>>()
                .map(Step)
                .map_err(|reason| ParseError { line, reason })
        };
        let steps = lines.map(step).collect::<Result<Vec<_>, _>>()?;
        if steps.is_empty() {
            return Err(ParseError { line, reason: "no step follows".into() });
        }
        Ok(Scenario { shape, steps })
    }
}

fn shape(text: &str) -> Result<Shape, String> {
    let ["cluster", nodes, ref more @ ..] = text.split_whitespace().collect::<Vec<_>>()[..] else {
        return Err(SHAPE.into());
    };
    let mut shape = Shape { text: text.into(), nodes: number(nodes)?, ..Shape::default() };
    if !(1..=MAX_NODES).contains(&shape.nodes) {
        return Err(format!("a cluster has 1 to {MAX_NODES} nodes"));
    }
    for word in more {
        match *word {
            "remote" => shape.remote = true,
            "nameless" => shape.nameless = true,
            _ if word.contains('.') => shape.corosync.extend(pairs(&[word])?),
            _ => return Err(format!("unexpected `{word}`: {SHAPE}")),
        }
    }
    Ok(shape)
}

fn number<T: FromStr>(word: &str) -> Result<T, String> {
    word.parse().map_err(|_| format!("invalid number `{word}`"))
}

fn pairs(words: &[&str]) -> Result<Pairs, String> {
    let pair = |word: &&str| match word.split_once('=') {
        Some((name, value)) if !name.is_empty() => Ok((name.into(), value.into())),
        _ => Err(format!("`{word}` is not NAME=VALUE")),
    };
    words.iter().map(pair).collect()
}

fn owned(words: &[&str]) -> Vec<String> {
    words.iter().map(|word| (*word).to_owned()).collect()
}

impl Shape {
    pub(super) fn machines(&self) -> Vec<String> {
        (1..=self.nodes + usize::from(self.remote)).map(node_name).collect()
    }

    fn node(&self, name: &str) -> Result<String, String> {
        let found = self.machines().into_iter().find(|known| known == name);
        found
            .ok_or_else(|| format!("unknown node `{name}` (known: {})", self.machines().join(", ")))
    }

    fn all(&self, names: &[&str]) -> Result<Vec<String>, String> {
        names.iter().map(|name| self.node(name)).collect()
    }

    /// Splits `WORD[@NODE]`.
    fn located(&self, word: &str) -> Result<(String, Option<String>), String> {
        let Some((word, node)) = word.split_once('@') else { return Ok((word.into(), None)) };
        Ok((word.into(), Some(self.node(node)?)))
    }
}

fn action(text: &str, shape: &Shape) -> Result<Action, String> {
    let words: Vec<&str> = text.split_whitespace().collect();
    Ok(match words[..] {
        ["run", _, ..] => Action::Run { node: None, command: words[1..].join(" ") },
        ["on", node, _, ..] => {
            Action::Run { node: Some(shape.node(node)?), command: words[2..].join(" ") }
        }
        ["start", _, ..] => Action::Start(shape.all(&words[1..])?),
        ["stop", node] => Action::Stop(shape.node(node)?),
        ["off", _, ..] => Action::PowerOff(shape.all(&words[1..])?),
        ["partition", _, ..] | ["heal"] => Action::Partition(shape.all(&words[1..])?),
        ["kill", node, subsystem] => {
            let known = SUBSYSTEMS.map(|(name, _)| name);
            if !known.contains(&subsystem) {
                return Err(format!(
                    "unknown subsystem `{subsystem}` (known: {})",
                    known.join(", ")
                ));
            }
            Action::Kill { node: shape.node(node)?, subsystem: subsystem.into() }
        }
        ["crash", instance] => {
            let (service, node) = shape.located(instance)?;
            Action::Crash { service, node }
        }
        ["fail", operation, status] if operation.contains('.') && !operation.contains('/') => {
            shape.located(operation)?;
            Action::Fail { operation: operation.into(), status: number(status)? }
        }
        ["linger", operation] if operation.contains('.') && !operation.contains('/') => {
            shape.located(operation)?;
            Action::Linger(operation.into())
        }
        ["repair"] => Action::Repair,
        ["fencing", "works"] => Action::Fencing(FenceMode::Works),
        ["fencing", "fails"] => Action::Fencing(FenceMode::Fails),
        ["sleep", seconds] => Action::Sleep(Duration::from_secs(number(seconds)?)),
        ["expect", ref instances @ ..] => {
            for instance in instances {
                let (_, node) = shape.located(instance.trim_end_matches('*'))?;
                node.ok_or_else(|| format!("`{instance}` is not SERVICE@NODE"))?;
            }
            let mut instances = owned(instances);
            instances.sort();
            Action::Expect(instances)
        }
        _ => Action::Edit(edit(&words, shape)?),
    })
}

fn edit(words: &[&str], shape: &Shape) -> Result<Edit, String> {
    let values = |id: &str, set, words| {
        Ok::<_, String>(Edit::Values { id: id.into(), set, values: pairs(words)? })
    };
    Ok(match *words {
        ["primitive", _, agent] if !agent.contains(':') && !MOCKS.contains(&agent) => {
            return Err(format!("unknown mock agent `{agent}` (known: {})", MOCKS.join(", ")));
        }
        ["primitive", id, agent] => Edit::Primitive { id: id.into(), agent: agent.into() },
        ["connect", node] => Edit::Connect(shape.node(node)?),
        ["group", id, _, ..] | ["clone", id, _] => {
            Edit::Wrap { element: words[0].into(), id: id.into(), members: owned(&words[2..]) }
        }
        ["dissolve", id] => Edit::Dissolve(id.into()),
        ["delete", id] => Edit::Delete(id.into()),
        ["rename", id, new] => Edit::Rename { id: id.into(), new: new.into() },
        ["set", id, _, ..] => Edit::Set { id: id.into(), attributes: pairs(&words[2..])? },
        ["option", _, ..] => Edit::Options(pairs(&words[1..])?),
        ["meta", id, _, ..] => values(id, "meta_attributes", &words[2..])?,
        ["param", id, _, ..] => values(id, "instance_attributes", &words[2..])?,
        ["op", id, action, ref attributes @ ..] => {
            Edit::Operation { id: id.into(), action: action.into(), attributes: pairs(attributes)? }
        }
        ["prefer", id, _, ..] => Edit::Prefer { id: id.into(), nodes: shape.all(&words[2..])? },
        ["rsc_location" | "rsc_colocation" | "rsc_order" | "rsc_ticket", id, _, ..] => {
            Edit::Constraint {
                element: words[0].into(),
                id: id.into(),
                attributes: pairs(&words[2..])?,
            }
        }
        _ => {
            let text = words.join(" ");
            return Err(format!(
                "`{text}`: unknown action or wrong arguments; see benches/lab/README.md"
            ));
        }
    })
}
