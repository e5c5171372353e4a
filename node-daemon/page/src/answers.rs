//! The HTTP routes of the web UI.
//!
//! | path | response |
//! |---|---|
//! | `/` | the web UI |
//! | `/api/state` | the cluster state that the web UI shows |
//! | `/api/health` | the assessment of `status --json` |
//! | `/api/incidents` | the latest incidents with their timelines; `?id=ID` limits them to a resource or node |
//! | `/api/steps` | the actions of the next transition in order; with `POST`, of those that follow changes |
//! | `/api/survival` | the outcome of node failures, calculated in slices; with `POST`, after changes |
//! | `/api/drill` | the result of the last drill |
//! | `/api/advice` | warnings about configuration that will not work as intended |
//! | `/api/events` | a line for each change, as server-sent events |
//! | `/api/why?id=ID` | an explanation of the state of a resource or node |
//! | `POST /api/why` | the same after hypothetical changes: `{"id": ID, "changes": [...]}` |
//! | `POST /api/what-if` | the simulated outcome of changes: `{"changes": [...]}` |
//! | `POST /api/survey` | the simulated outcome of every single and double node failure, after changes |
//! | `POST /api/export` | the CIB with the changes applied; secrets are masked |
//! | `POST /api/policy` | the same configuration as a TOML policy file |
//! | `/health/RESOURCE` | 200 if this node runs the resource and has quorum, else 503 |
//! | `/metrics` | the state as OpenMetrics |
//! | `/api/transitions` | the scheduler inputs of an incident; `?transition=N` on the paths above selects one, from 1 |

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};

use cib_model::Document;
use cib_model::configuration::Secrets;
use cluster_policy::health::Assessment;
use policy_engine::explain::advice::advise;
use serde::{Deserialize, Serialize};

use crate::board::{Board, Seen};
use crate::cache::Cache;
use crate::change::Change;
use crate::http::{Request, Response};
use crate::incident::{Incident, Step};
use crate::secrets::{mask, mask_with};
use crate::survival::Surveys;
use crate::timeline::Timelines;
use crate::{assets, health, metrics, policy, steps, whatif, why};

const JSON: &str = "application/json";

/// A question about a changed cluster.
#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields)]
struct Question {
    /// A resource or a node.
    id: Option<String>,
    #[serde(default)]
    changes: Vec<Change>,
}

/// What is shown, with the state of the contact.
#[derive(Serialize)]
struct State<'s> {
    title: &'s str,
    source: &'static str,
    number: u64,
    #[serde(flatten)]
    contact: &'s crate::Contact,
    cluster: Option<&'s crate::picture::Picture>,
    #[serde(skip_serializing_if = "Option::is_none")]
    guests: Option<&'s BTreeMap<String, String>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    replicas: Option<&'s BTreeMap<String, Vec<Vec<String>>>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    masked: Option<bool>,
    #[serde(skip_serializing_if = "Option::is_none")]
    mixed_version: Option<bool>,
    #[serde(skip_serializing_if = "Option::is_none")]
    transition: Option<Step>,
}

/// The HTTP request handler, which serves the cluster state cached in a [`Board`].
#[doc(alias = "router")]
#[derive(Debug)]
pub struct Answers {
    board: Arc<Board>,
    /// Held while a question is calculated: one at a time leaves the machine to others.
    calculation: Mutex<()>,
    health: Cache<Assessment>,
    timelines: Timelines,
    surveys: Surveys,
}

impl Answers {
    /// Creates a handler that serves this state cache.
    pub fn new(board: Arc<Board>) -> Answers {
        let (calculation, health, timelines, surveys) = Default::default();
        Answers { board, calculation, health, timelines, surveys }
    }

    /// The state cache that this handler serves.
    pub fn board(&self) -> &Board {
        &self.board
    }

    /// Answers a request.
    pub fn answer(&self, request: &Request) -> Response {
        let read: fn(&Answers, &Request) -> Result<Response, Response> = match &*request.path {
            "/" => |answers, _| Ok(assets::page(answers.board.source())),
            "/api/state" => Answers::state,
            "/api/health" => Answers::health,
            "/api/incidents" => Answers::incidents,
            "/api/drill" => |answers, _| Ok(json(&answers.board.drill())),
            "/api/transitions" => |answers, _| {
                Ok(json(&answers.board.incident().map(Incident::inputs).unwrap_or_default()))
            },
            "/metrics" => |answers, _| {
                Ok(Response::new(
                    metrics::MEDIA_TYPE,
                    metrics::scrape(&answers.board, &answers.health),
                ))
            },
            "/health" => |answers, _| Ok(health::answer(&answers.board, &answers.health)),
            "/api/survival" => return self.survival(request).unwrap_or_else(|refusal| refusal),
            "/api/advice" | "/api/why" | "/api/steps" | "/api/what-if" | "/api/survey"
            | "/api/export" | "/api/policy" => {
                return self.question(request).unwrap_or_else(|refusal| refusal);
            }
            path if path.starts_with(crate::load_balancer::PREFIX) => {
                return crate::load_balancer::answer(&self.board, request);
            }
            _ => return Response::error(404, "path not found"),
        };
        if request.method == "POST" {
            return Response::error(405, "method not allowed; use GET");
        }
        read(self, request).unwrap_or_else(|refusal| refusal)
    }

    fn state(&self, request: &Request) -> Result<Response, Response> {
        let mut snapshot = self.board.snapshot();
        let mut transition = None;
        if let Some(incident) = self.board.incident() {
            let _turn = self.calculation.lock().unwrap_or_else(PoisonError::into_inner);
            let index = chosen(incident, request)?;
            transition = Some(incident.step(index).map_err(unreadable)?);
            snapshot.seen = Some(incident.seen(index).map_err(unreadable)?);
        }
        let cluster = snapshot.seen.as_ref().map(|seen| &seen.picture);
        Ok(json(&State {
            title: self.board.title(),
            source: self.board.source(),
            number: snapshot.number,
            contact: &snapshot.contact,
            cluster,
            guests: cluster.map(|it| &it.guests),
            replicas: cluster.map(|it| &it.replicas),
            masked: cluster.map(|it| it.masked),
            mixed_version: cluster.map(|it| it.mixed_version),
            transition,
        }))
    }

    fn health(&self, request: &Request) -> Result<Response, Response> {
        match health::of_node(&self.board, &self.health) {
            Some(assessment) => Ok(json(&*assessment)),
            None => Ok(json(health::of_cib(&*self.seen(request)?, self.board.program))),
        }
    }

    fn incidents(&self, request: &Request) -> Result<Response, Response> {
        let timelines = self.timelines.latest(&self.board, request.parameter("id"));
        timelines.map(|timelines| json(&timelines)).map_err(|reason| Response::error(503, &reason))
    }

    /// A survey has a lock of its own, so that other questions need not wait for it.
    fn survival(&self, request: &Request) -> Result<Response, Response> {
        let changes = Question::of(request)?.changes;
        let begun_at = request.parameter("number").and_then(|number| number.parse().ok());
        let survival = self.surveys.advance(self.seen(request)?, changes, begun_at);
        survival.map(|survival| json(&survival)).map_err(refused)
    }

    fn seen(&self, request: &Request) -> Result<Arc<Seen>, Response> {
        let nothing = || Response::error(503, "the cluster state is not available yet");
        match self.board.incident() {
            Some(incident) => incident.seen(chosen(incident, request)?).map_err(unreadable),
            None => self.board.snapshot().seen.ok_or_else(nothing),
        }
    }

    fn question(&self, request: &Request) -> Result<Response, Response> {
        let question = Question::of(request)?;
        let seen = self.seen(request)?;
        let _turn = self.calculation.lock().unwrap_or_else(PoisonError::into_inner);
        let secrets = || (self.board.secrets)(&seen.cib);
        match request.path.as_str() {
            "/api/why" => {
                let id = question.id.ok_or_else(|| Response::error(400, "the id is missing"))?;
                let unknown =
                    || Response::error(404, &format!("no resource or node is called '{id}'"));
                let answer = if question.changes.is_empty() {
                    why::why(&seen, &id, &secrets())
                } else {
                    why::why(
                        &whatif::after(&seen, &question.changes).map_err(refused)?,
                        &id,
                        &secrets(),
                    )
                };
                answer.map(|answer| json(&answer)).ok_or_else(unknown)
            }
            "/api/advice" => {
                let advised =
                    |agent: &str, operation: &str| self.board.advised_timeout(agent, operation);
                // Advice quotes values.
                let cib = Document::parse(&masked(&seen.cib, &secrets()));
                let cib = cib.map_err(|error| unreadable(error.to_string()))?;
                let assumptions = seen.environment.clone().assumptions();
                Ok(json(&advise(&cib, seen.now, &assumptions, &advised)))
            }
            "/api/steps" => {
                steps::of(&seen, &question.changes).map(|steps| json(&steps)).map_err(refused)
            }
            _ if request.method != "POST" => {
                Err(Response::error(405, "method not allowed; use POST"))
            }
            "/api/what-if" => whatif::what_if(&seen, &question.changes)
                .map(|answer| json(&answer))
                .map_err(refused),
            "/api/survey" => whatif::survey(&seen, &question.changes)
                .map(|failures| json(&failures))
                .map_err(refused),
            "/api/policy" => {
                let text = policy::export(&seen, &question.changes, &secrets(), self.board.program)
                    .map_err(unreadable)?;
                Ok(download("application/toml", "what-if.toml", text))
            }
            _ => export(&seen, &question.changes, &secrets()).map_err(refused),
        }
    }
}

/// The index of the input that a request is about; the first unless it names one.
fn chosen(incident: &Incident, request: &Request) -> Result<usize, Response> {
    let count = incident.inputs().len();
    match request.parameter("transition").unwrap_or("1").parse() {
        Ok(number) if (1..=count).contains(&number) => Ok(number - 1),
        _ => Err(Response::error(404, &format!("the transitions are numbered 1 to {count}"))),
    }
}

fn unreadable(reason: String) -> Response {
    Response::error(422, &mask(&reason))
}

fn refused(error: whatif::WhatIfError) -> Response {
    Response::error(422, &error.to_string())
}

impl Question {
    /// Other sites can send a body without a preflight request only under another media type.
    fn of(request: &Request) -> Result<Question, Response> {
        if request.method != "POST" {
            let id = request.parameter("id").map(str::to_owned);
            return Ok(Question { id, changes: Vec::new() });
        }
        let media_type = request.header("content-type").unwrap_or_default();
        if media_type.split(';').next().map(str::trim) != Some(JSON) {
            return Err(Response::error(415, "the request body must be application/json"));
        }
        let question = serde_json::from_slice(&request.body);
        question.map_err(|error| Response::error(400, &error.to_string()))
    }
}

fn json(answer: &impl Serialize) -> Response {
    match serde_json::to_string(answer) {
        Ok(text) => Response::new(JSON, text),
        Err(error) => Response::error(422, &error.to_string()),
    }
}

fn export(
    seen: &Seen,
    changes: &[Change],
    secrets: &Secrets,
) -> Result<Response, whatif::WhatIfError> {
    let (cib, _) = whatif::changed_from(seen, changes)?;
    Ok(download("application/xml", "cib.xml", masked(&cib, secrets)))
}

fn masked(cib: &Document, secrets: &Secrets) -> String {
    mask_with(&cib.to_xml(), &|name| secrets.names.contains(name))
}

fn download(media_type: &'static str, name: &str, content: String) -> Response {
    let mut response = Response::new(media_type, content);
    response.headers.push(("Content-Disposition", format!("attachment; filename=\"{name}\"")));
    response
}
