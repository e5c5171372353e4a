//! Masks the secrets in an assessment that leaves the host.

use cib_model::Document;
use cib_text::secret::{mask, mask_sentence};

use super::Assessment;

/// The CIB to assess. Findings quote exit reasons within a sentence, where `password: x` would not be recognised.
pub fn with_masked_reasons(cib: &Document) -> Document {
    let mut copy = cib.clone();
    let reasons = cib.elements().filter_map(|op| Some((op.id(), op.attribute("exit-reason")?)));
    for (operation, reason) in reasons.filter(|(_, reason)| !reason.is_empty()) {
        copy.set_attribute(operation, "exit-reason", &mask(reason));
    }
    copy
}

impl Assessment {
    /// Masks the titles and reasons of the findings.
    #[must_use]
    pub fn masked(mut self) -> Assessment {
        for finding in &mut self.findings {
            finding.title = mask_sentence(&finding.title);
            finding.reason = mask_sentence(&finding.reason);
        }
        self
    }
}
