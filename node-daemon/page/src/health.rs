//! The assessment that `status` prints, with secrets masked.

use std::sync::Arc;

use cluster_policy::health::{Assessment, Facts, Health, Probe, assess, with_masked_reasons};

use crate::board::{Board, Contact, Seen};
use crate::cache::Cache;
use crate::http::Response;

/// The health of a live node; `None` if the board has only a CIB.
pub(crate) fn of_node(board: &Board, cache: &Cache<Assessment>) -> Option<Arc<Assessment>> {
    let (assess, snapshot) = (board.assess.as_ref()?, board.snapshot());
    let current = snapshot.seen.filter(|_| snapshot.contact == Contact::Present);
    let cib = || current.map(|seen| with_masked_reasons(&seen.cib));
    Some(cache.get(snapshot.number, || assess(cib()).masked()))
}

/// The health that a CIB alone shows.
pub(crate) fn of_cib<'s>(seen: &'s Seen, program: &'static str) -> &'s Assessment {
    seen.assessed.get_or_init(|| {
        let cib = Probe::Known(with_masked_reasons(&seen.cib));
        let facts = Facts {
            environment: seen.environment.clone(),
            ..Facts::of_cib(cib, seen.now, program)
        };
        assess(&facts).with_broken_expectations(crate::checks::broken_expectations(seen)).masked()
    })
}

/// The health of the live node, or else of the CIB unless that is stale.
pub(crate) fn current(board: &Board, cache: &Cache<Assessment>) -> Option<Arc<Assessment>> {
    of_node(board, cache).or_else(|| {
        let snapshot = board.snapshot();
        let seen = snapshot.seen.filter(|_| snapshot.contact == Contact::Present)?;
        Some(Arc::new(of_cib(&seen, board.program).clone()))
    })
}

/// The answer to `/health`.
pub(crate) fn answer(board: &Board, cache: &Cache<Assessment>) -> Response {
    let (status, word) = match current(board, cache).map_or(Health::Unknown, |it| it.health) {
        Health::Ok => (200, "ok\n"),
        Health::Warning => (200, "warning\n"),
        Health::Critical => (503, "critical\n"),
        Health::Unknown => (503, "unknown\n"),
    };
    Response { status, ..Response::new("text/plain", word) }
}
