//! Replays a recorded series of scheduler inputs, one transition at a time.

use crate::board::Seen;
use crate::picture::Picture;
use cib_model::{DateTime, Document, Element};
use cluster_infrastructure::Environment;
use policy_engine::report::summary::Summary;
use policy_engine::simulate;
use policy_engine::simulate::Bounds;
use serde::Serialize;
use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Mutex, PoisonError};

/// Inputs that stay parsed: the one that is shown and its neighbours.
const KEPT: usize = 3;
/// Lines of news for one transition.
const MOST_NEWS: usize = 30;

/// One recorded scheduler input, from which one transition was calculated.
#[derive(Debug, Clone, Serialize)]
pub struct Input {
    /// The path of the scheduler input file, relative to the report or directory that contains it.
    pub name: String,
    /// When the transition was calculated; rules and expiries are evaluated for this time.
    #[serde(serialize_with = "as_text")]
    pub time: DateTime,
}

fn as_text<S: serde::Serializer>(time: &DateTime, to: S) -> Result<S::Ok, S::Error> {
    to.collect_str(time)
}

/// The causes and the outcome of one transition.
#[derive(Debug, Clone, Serialize)]
pub struct Step {
    /// Descriptions of how this transition's scheduler input differs from the previous one, in nodes, quorum, failures
    /// and configuration.
    pub news: Vec<String>,
    /// The predicted cluster state after the transition, if every action succeeds.
    pub after: Picture,
}

type Load = Box<dyn Fn(usize) -> Result<Document, String> + Send + Sync>;

/// A recorded series of scheduler inputs, one per transition, for replay in the web UI. Each input is loaded on demand.
pub struct Incident {
    inputs: Vec<Input>,
    load: Load,
    environment: Environment,
    kept: Mutex<VecDeque<(usize, Arc<Seen>)>>,
}

impl Incident {
    /// Creates an incident from scheduler `inputs` in chronological order. `load` returns the CIB of the input at an
    /// index, upgraded to the current schema, or an error message.
    pub fn new(
        inputs: Vec<Input>,
        load: impl Fn(usize) -> Result<Document, String> + Send + Sync + 'static,
    ) -> Incident {
        Incident {
            inputs,
            load: Box::new(load),
            environment: Environment::default(),
            kept: Mutex::default(),
        }
    }

    #[doc(hidden)]
    #[must_use]
    pub fn with_environment(self, environment: Environment) -> Incident {
        Incident { environment, ..self }
    }

    /// All scheduler inputs of the incident, in chronological order.
    pub fn inputs(&self) -> &[Input] {
        &self.inputs
    }

    /// The cluster snapshot in the input at `index`.
    ///
    /// # Errors
    /// When there is no such input, or it cannot be read.
    pub fn seen(&self, index: usize) -> Result<Arc<Seen>, String> {
        let input = self.inputs.get(index).ok_or("there is no such transition")?;
        let mut kept = self.kept.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some((_, seen)) = kept.iter().find(|(known, _)| *known == index) {
            return Ok(Arc::clone(seen));
        }
        let cib = (self.load)(index).map_err(|reason| format!("{}: {reason}", input.name))?;
        let seen = Arc::new(Seen::new(index as u64 + 1, cib, input.time, self.environment.clone()));
        kept.push_front((index, Arc::clone(&seen)));
        kept.truncate(KEPT);
        Ok(seen)
    }

    /// The transition that is planned for the input at an index.
    ///
    /// # Errors
    /// As [`Incident::seen`].
    pub fn step(&self, index: usize) -> Result<Step, String> {
        let before = index.checked_sub(1).map(|before| self.seen(before));
        let seen = self.seen(index)?;
        let mut news = match before {
            Some(Ok(before)) => {
                [events(&before.picture, &seen.picture), edits(&before.cib, &seen.cib)].concat()
            }
            Some(Err(_)) => vec!["unknown: failed to read the previous scheduler input".to_owned()],
            None => Vec::new(),
        };
        if news.len() > MOST_NEWS {
            let more = news.split_off(MOST_NEWS).len();
            news.push(format!("and {more} more"));
        }
        let end =
            simulate(&seen.cib, &[], seen.now, &Bounds { transitions: 1, ..Bounds::default() });
        Ok(Step { news, after: Picture::before(&end.cib, seen.now, Summary::default()) })
    }
}

fn events(old: &Picture, new: &Picture) -> Vec<String> {
    let mut news = Vec::new();
    if old.quorate != new.quorate {
        news.push(if new.quorate { "quorum is back" } else { "quorum is lost" }.to_owned());
    }
    if old.dc != new.dc {
        news.extend(new.dc.iter().map(|dc| format!("{dc} became the DC")));
    }
    for node in &new.nodes {
        let before = old.nodes.iter().find(|old| old.name == node.name && old.state != node.state);
        news.extend(before.map(|old| format!("{}: {} → {}", node.name, old.state, node.state)));
    }
    for failure in new.failures.iter().filter(|failure| !old.failures.contains(failure)) {
        let reason = failure.exit_reason.as_deref().filter(|reason| !reason.is_empty());
        let reason = reason.map(|reason| format!(": {reason}")).unwrap_or_default();
        news.push(format!(
            "{} failed on {} (exit code {}){reason}",
            failure.op_key, failure.node, failure.exit_code
        ));
    }
    for ticket in &new.tickets {
        if ticket.granted != old.tickets.iter().any(|old| old.id == ticket.id && old.granted) {
            news.push(format!(
                "ticket {} is {}",
                ticket.id,
                if ticket.granted { "granted" } else { "revoked" }
            ));
        }
    }
    news
}

/// Names the entries of the configuration that differ. Values are left out: they may be secret.
fn edits(old: &Document, new: &Document) -> Vec<String> {
    let (mut old, mut news) = (entries(old), Vec::new());
    for (name, entry) in entries(new) {
        match old.remove(&name) {
            None => news.push(format!("{name} was added")),
            Some(old) if old.to_xml_compact() != entry.to_xml_compact() => {
                news.push(format!("{name} was changed"))
            }
            Some(_) => {}
        }
    }
    news.extend(old.into_keys().map(|name| format!("{name} was removed")));
    news
}

fn entries(cib: &Document) -> BTreeMap<String, Element<'_>> {
    let sections = cib.root().children_named("configuration").flat_map(|all| all.children());
    let entries = sections.flat_map(|section| section.children());
    entries
        .filter_map(|entry| {
            Some((
                format!("{} {}", entry.name(), entry.attribute("uname").or(entry.xml_id())?),
                entry,
            ))
        })
        .collect()
}
