//! The agent and parameters with which each resource was started, so that the same ones stop it.
//!
//! A definition outlives the operation history: it is saved for a restarted controller, and for a remote node it is
//! also sent to the nodes that may host the connection next. A stale one costs a probe, which removes it.

use std::collections::BTreeMap;

use cluster_messages::{
    AgentName, Definition, ExecutorPlace, Operation, OperationEnd, ToController, decode, encode,
};
use lrm::outcome::OcfExit;

use super::history::DONE;
use crate::context::Context;
use crate::task::Task;

/// Stores a record under a name, or removes it.
pub(crate) type Save = Box<dyn FnMut(&str, Option<&[u8]>) + Send>;
type Key = (ExecutorPlace, String);

#[derive(Default)]
pub(crate) struct Definitions {
    started: BTreeMap<Key, Definition>,
    save: Option<Save>,
}

/// A pending operation whose result may change the definition of its resource.
#[derive(Debug, Clone)]
pub(crate) struct Attempt {
    pub key: String,
    pub used: Definition,
    /// The resource was started with another definition than the action has.
    is_redefined: bool,
    ignores_failure: bool,
}

impl Definitions {
    pub fn restored(records: &[Vec<u8>], save: Save) -> Definitions {
        let started = records.iter().filter_map(|record| decode(record).ok()).collect();
        Definitions { started, save: Some(save) }
    }

    pub fn get(&self, place: &ExecutorPlace, resource: &str) -> Option<&Definition> {
        self.started.get(&(place.clone(), resource.to_owned()))
    }

    pub fn at(&self, place: &ExecutorPlace) -> Vec<(String, Definition)> {
        let there = self.started.iter().filter(|((at, _), _)| at == place);
        there.map(|((_, resource), started)| (resource.clone(), started.clone())).collect()
    }

    /// Gives an operation the definition with which it has to run.
    pub fn apply(
        &mut self,
        cx: &mut Context,
        place: &ExecutorPlace,
        operation: &mut Operation,
    ) -> Option<Attempt> {
        let task = Task::named(&operation.action);
        let is_probe = task == Task::Monitor && operation.interval_ms == 0;
        let mut used = definition(&operation.agent, &operation.parameters);
        let is_start = matches!(task, Task::Start | Task::MigrateFrom);
        if is_start {
            // Not only on success: a failed or interrupted start needs a stop too.
            self.set(cx, place, &operation.resource, Some(used.clone()));
        }
        let former = self.get(place, &operation.resource).filter(|it| !is_same(it, &used));
        if let Some(former) = former
            // As in Pacemaker, a cleanup lets a running resource adopt new parameters without a restart.
            && (former.agent != used.agent || task == Task::Stop || is_probe && !former.is_cleaned_up)
        {
            used = definition(&former.agent, &former.parameters);
            let meta = operation.parameters.iter().filter(|(name, _)| is_meta(name));
            operation.parameters = used.parameters.iter().chain(meta).map(own_pair).collect();
            operation.agent.clone_from(&used.agent);
        }
        let on_fail = operation.parameters.get("CRM_meta_on_fail");
        (is_start || is_probe || matches!(task, Task::Stop | Task::Reload)).then(|| Attempt {
            key: operation.key.clone(),
            used,
            is_redefined: former.is_some(),
            ignores_failure: on_fail.is_some_and(|policy| policy == "ignore"),
        })
    }

    /// Takes a result. Returns true for a probe that has ruled out only one of two definitions; the next probe uses
    /// the other. `last_working` is the definition with which the resource last ran, also if it has stopped since.
    pub fn completed(
        &mut self,
        cx: &mut Context,
        place: &ExecutorPlace,
        attempt: Attempt,
        last_working: &mut Option<Definition>,
        end: &OperationEnd,
    ) -> bool {
        use OcfExit::{InvalidParameter, NotInstalled, NotRunning, Ok, Promoted};
        let exit = OcfExit::from_code(end.exit).map(OcfExit::healthy);
        let has_succeeded = end.status == DONE && matches!(exit, Some(Ok | Promoted));
        let is_absent = matches!(exit, Some(NotRunning | NotInstalled | InvalidParameter));
        let started = self.get(place, &end.resource).cloned();
        // A definition that can neither stop nor probe must not block its replacement for ever.
        let is_broken = started.as_ref().is_some_and(|it| it.has_failed_stop);
        let (next, is_inconclusive) = match Task::named(&end.action) {
            Task::Stop if has_succeeded || attempt.ignores_failure => (None, false),
            Task::Stop => (started.map(|it| Definition { has_failed_stop: true, ..it }), false),
            _ if has_succeeded => (Some(last_working.insert(attempt.used).clone()), false),
            // As in Pacemaker: parameters that have failed the start could fail the stop, and get the node fenced.
            Task::Start
                if last_working.as_ref().is_some_and(|it| it.agent == attempt.used.agent) =>
            {
                (last_working.clone(), false)
            }
            Task::Monitor if is_absent || is_broken => {
                let untried = started.filter(|it| !is_same(it, &attempt.used));
                (untried.map(|it| Definition { is_cleaned_up: false, ..it }), attempt.is_redefined)
            }
            _ => return false,
        };
        self.set(cx, place, &end.resource, next);
        is_inconclusive
    }

    pub fn cleaned_up(&mut self, cx: &mut Context, place: &ExecutorPlace, resource: &str) {
        let started = self.get(place, resource).cloned();
        self.set(cx, place, resource, started.map(|it| Definition { is_cleaned_up: true, ..it }));
    }

    pub fn set(
        &mut self,
        cx: &mut Context,
        place: &ExecutorPlace,
        resource: &str,
        definition: Option<Definition>,
    ) {
        if self.get(place, resource) != definition.as_ref() {
            self.store(place, resource, definition.clone());
            broadcast(cx, place, resource.to_owned(), definition);
        }
    }

    pub fn store(&mut self, place: &ExecutorPlace, resource: &str, definition: Option<Definition>) {
        let key = (place.clone(), resource.to_owned());
        if let Some(save) = &mut self.save {
            let name = match place {
                ExecutorPlace::Here => format!("{resource}@"),
                ExecutorPlace::Remote(node) => format!("{resource}@{node}"),
            };
            save(&name, definition.as_ref().and_then(|it| encode(&(&key, it)).ok()).as_deref());
        }
        match definition {
            Some(definition) => self.started.insert(key, definition),
            None => self.started.remove(&key),
        };
    }

    /// Replaces all copies with the host's, each time that it announces its connection to a remote node.
    pub fn connection_announced(&mut self, cx: &mut Context, node: &str) {
        let place = ExecutorPlace::Remote(node.to_owned());
        for (resource, definition) in self.at(&place) {
            if cx.reaches(&place) {
                broadcast(cx, &place, resource, Some(definition));
            } else {
                self.store(&place, &resource, None);
            }
        }
    }
}

fn broadcast(
    cx: &mut Context,
    place: &ExecutorPlace,
    resource: String,
    definition: Option<Definition>,
) {
    if let ExecutorPlace::Remote(node) = place {
        let node = node.clone();
        cx.out.broadcast(ToController::RemoteDefinition { node, resource, definition });
    }
}

fn definition(agent: &AgentName, parameters: &BTreeMap<String, String>) -> Definition {
    let parameters = parameters.iter().filter(|(name, _)| !is_meta(name)).map(own_pair).collect();
    Definition { agent: agent.clone(), parameters, is_cleaned_up: false, has_failed_stop: false }
}

fn is_same(one: &Definition, other: &Definition) -> bool {
    one.agent == other.agent && one.parameters == other.parameters
}

/// Whether a parameter describes the operation rather than the resource.
fn is_meta(name: &str) -> bool {
    name.starts_with("CRM_meta_") || matches!(name, "crm_feature_set" | "OCF_CHECK_LEVEL")
}

fn own_pair((name, value): (&String, &String)) -> (String, String) {
    (name.clone(), value.clone())
}
