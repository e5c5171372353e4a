//! The HTTP routes of the web UI.
//!
//! | path | response |
//! |---|---|
//! | `/` | the web UI |
//! | `/api/state` | the cluster state that the web UI shows |
//! | `/api/advice` | warnings about configuration that will not work as intended |
//! | `/api/events` | a line for each change, as server-sent events |
//! | `/api/why?id=ID` | an explanation of the state of a resource or node |
//! | `POST /api/why` | the same after hypothetical changes: `{"id": ID, "changes": [...]}` |
//! | `POST /api/what-if` | the simulated outcome of changes: `{"changes": [...]}` |
//! | `POST /api/survey` | the simulated outcome of every single and double node failure, after changes |
//! | `POST /api/export` | the CIB with the changes applied; secrets are masked |
//! | `/health/RESOURCE` | 200 if this node runs the resource and has quorum, else 503 |
//! | `/metrics` | the state as OpenMetrics |
//! | `/api/transitions` | the scheduler inputs of an incident; `?transition=N` on the paths above selects one, from 1 |

use crate::board::{Board, Seen};
use crate::change::Change;
use crate::http::{Request, Response};
use crate::incident::{Incident, Step};
use crate::secrets::mask;
use crate::{metrics, whatif, why};
use cib_model::Document;
use policy_engine::explain::advice::advise;
use serde::{Deserialize, Serialize};
use std::sync::{Arc, Mutex, PoisonError};

const PAGE: &str = include_str!("assets/page.html");
const STYLE: &str = include_str!("assets/page.css");
const SCRIPT: &str = include_str!("assets/page.js");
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
    number: u64,
    #[serde(flatten)]
    contact: &'s crate::Contact,
    cluster: Option<&'s crate::picture::Picture>,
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
}

impl Answers {
    /// Creates a handler that serves this state cache.
    pub fn new(board: Arc<Board>) -> Answers {
        Answers { board, calculation: Mutex::new(()) }
    }

    /// The state cache that this handler serves.
    pub fn board(&self) -> &Board {
        &self.board
    }

    /// Answers a request.
    pub fn answer(&self, request: &Request) -> Response {
        let is_post = request.method == "POST";
        match request.path.as_str() {
            "/" if !is_post => page(self.board.incident().map_or("cluster", |_| "incident")),
            "/api/state" if !is_post => self.state(request).unwrap_or_else(|refusal| refusal),
            "/api/transitions" if !is_post => {
                json(&self.board.incident().map(Incident::inputs).unwrap_or_default())
            }
            "/metrics" if !is_post => {
                Response::new(metrics::MEDIA_TYPE, metrics::scrape(&self.board))
            }
            "/api/advice" | "/api/why" | "/api/what-if" | "/api/survey" | "/api/export" => {
                self.question(request).unwrap_or_else(|refusal| refusal)
            }
            "/" | "/api/state" | "/api/transitions" | "/metrics" => {
                Response::error(405, "method not allowed; use GET")
            }
            path if path.starts_with(crate::load_balancer::PREFIX) => {
                crate::load_balancer::answer(&self.board, request)
            }
            _ => Response::error(404, "path not found"),
        }
    }

    fn state(&self, request: &Request) -> Result<Response, Response> {
        let mut glance = self.board.glance();
        let mut transition = None;
        if let Some(incident) = self.board.incident() {
            let _turn = self.calculation.lock().unwrap_or_else(PoisonError::into_inner);
            let index = chosen(incident, request)?;
            transition = Some(incident.step(index).map_err(unreadable)?);
            glance.seen = Some(incident.seen(index).map_err(unreadable)?);
        }
        Ok(json(&State {
            title: self.board.title(),
            number: glance.number,
            contact: &glance.contact,
            cluster: glance.seen.as_ref().map(|seen| &seen.picture),
            transition,
        }))
    }

    fn seen(&self, request: &Request) -> Result<Arc<Seen>, Response> {
        let nothing = || Response::error(503, "the cluster state is not available yet");
        match self.board.incident() {
            Some(incident) => incident.seen(chosen(incident, request)?).map_err(unreadable),
            None => self.board.glance().seen.ok_or_else(nothing),
        }
    }

    fn question(&self, request: &Request) -> Result<Response, Response> {
        let question = if request.method == "POST" {
            asked(request)?
        } else {
            Question { id: request.parameter("id").map(str::to_owned), changes: Vec::new() }
        };
        let seen = self.seen(request)?;
        let _turn = self.calculation.lock().unwrap_or_else(PoisonError::into_inner);
        let refused = |error: whatif::WhatIfError| Response::error(422, &error.to_string());
        match request.path.as_str() {
            "/api/why" => {
                let id = question.id.ok_or_else(|| Response::error(400, "the id is missing"))?;
                let unknown =
                    || Response::error(404, &format!("no resource or node is called '{id}'"));
                let answer = if question.changes.is_empty() {
                    why::why(&seen, &id)
                } else {
                    why::why(&whatif::after(&seen, &question.changes).map_err(refused)?, &id)
                };
                answer.map(|answer| json(&answer)).ok_or_else(unknown)
            }
            "/api/advice" => {
                let advised =
                    |agent: &str, operation: &str| self.board.advised_timeout(agent, operation);
                // Advice quotes values.
                let cib = Document::parse(&mask(&seen.cib.to_xml()));
                let cib = cib.map_err(|error| unreadable(error.to_string()))?;
                Ok(json(&advise(&cib, seen.now, &advised)))
            }
            _ if request.method != "POST" => {
                Err(Response::error(405, "method not allowed; use POST"))
            }
            "/api/what-if" => whatif::what_if(&seen, &question.changes)
                .map(|answer| json(&answer))
                .map_err(refused),
            "/api/survey" => whatif::survey(&seen.cib, seen.now, &question.changes)
                .map(|failures| json(&failures))
                .map_err(refused),
            _ => export(&seen, &question.changes).map_err(refused),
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

/// The question in a body. Pages of others can send a body only as another type without asking first.
fn asked(request: &Request) -> Result<Question, Response> {
    let media_type = request.header("content-type").unwrap_or_default();
    if media_type.split(';').next().map(str::trim) != Some(JSON) {
        return Err(Response::error(415, "the request body must be application/json"));
    }
    serde_json::from_slice(&request.body).map_err(|error| Response::error(400, &error.to_string()))
}

fn json(answer: &impl Serialize) -> Response {
    match serde_json::to_string(answer) {
        Ok(text) => Response::new(JSON, text),
        Err(error) => Response::error(422, &error.to_string()),
    }
}

fn export(seen: &Seen, changes: &[Change]) -> Result<Response, whatif::WhatIfError> {
    let (cib, _) = whatif::changed(&seen.cib, changes)?;
    let mut response = Response::new("application/xml", mask(&cib.to_xml()));
    response.headers.push(("Content-Disposition", "attachment; filename=\"cib.xml\"".to_owned()));
    Ok(response)
}

/// The page with its style and script inside. Only these two may run: each page has its own mark for them.
fn page(shows: &str) -> Response {
    let mut random = [0_u8; 16];
    if rustix::rand::getrandom(&mut random, rustix::rand::GetRandomFlags::empty())
        != Ok(random.len())
    {
        return Response::error(503, "failed to get random numbers from the kernel");
    }
    let mark: String = random.iter().map(|byte| format!("{byte:02x}")).collect();
    let page = PAGE
        .replace("{shows}", shows)
        .replace("{mark}", &mark)
        .replace("{style}", STYLE)
        .replace("{script}", SCRIPT);
    let mut response = Response::new("text/html; charset=utf-8", page);
    let policy = format!(
        "default-src 'none'; style-src 'nonce-{mark}'; script-src 'nonce-{mark}'; connect-src 'self'; \
         img-src data:; base-uri 'none'; form-action 'none'; frame-ancestors 'none'"
    );
    response.headers.push(("Content-Security-Policy", policy));
    response
}
