//! The assessment that `status` prints, with secrets masked.

use std::sync::Arc;

use cib_model::Document;
use cluster_policy::health::{Assessment, Facts, Probe, assess};

use crate::board::{Board, Contact, Seen};
use crate::cache::Cache;
use crate::secrets::{mask, mask_sentence};

/// The health of a live node; `None` if the board has only a CIB.
pub(crate) fn of_node(board: &Board, cache: &Cache<Assessment>) -> Option<Arc<Assessment>> {
    let (assess, snapshot) = (board.assess.as_ref()?, board.snapshot());
    let current = snapshot.seen.filter(|_| snapshot.contact == Contact::Present);
    let cib = || current.map(|seen| with_masked_reasons(&seen.cib));
    Some(cache.get(snapshot.number, || masked(assess(cib()))))
}

/// The health that a CIB alone shows.
pub(crate) fn of_cib<'s>(seen: &'s Seen, program: &'static str) -> &'s Assessment {
    seen.assessed.get_or_init(|| {
        let cib = Probe::Known(with_masked_reasons(&seen.cib));
        let facts = Facts {
            environment: seen.environment.clone(),
            ..Facts::of_cib(cib, seen.now, program)
        };
        masked(assess(&facts).with_broken_expectations(crate::checks::broken_expectations(seen)))
    })
}

/// Findings quote exit reasons within a sentence, where `password: x` would not be recognised.
fn with_masked_reasons(cib: &Document) -> Document {
    let mut copy = cib.clone();
    let reasons = cib.elements().filter_map(|op| Some((op.id(), op.attribute("exit-reason")?)));
    for (operation, reason) in reasons.filter(|(_, reason)| !reason.is_empty()) {
        copy.set_attribute(operation, "exit-reason", &mask(reason));
    }
    copy
}

fn masked(mut assessment: Assessment) -> Assessment {
    for finding in &mut assessment.findings {
        finding.title = mask_sentence(&finding.title);
        finding.reason = mask_sentence(&finding.reason);
    }
    assessment
}
