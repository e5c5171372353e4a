//! The assessment that `status` prints, with secrets masked.

use std::sync::Arc;

use cluster_policy::health::{Assessment, Facts, Probe, assess, with_masked_reasons};

use crate::board::{Board, Contact, Seen};
use crate::cache::Cache;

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
