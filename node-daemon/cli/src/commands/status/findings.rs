//! The findings from which the DC makes its alerts.

use std::convert::Infallible;

use cluster_admin::calls::{Call, FINDINGS, Here};
use cluster_policy::health::{Finding, Probe, Severity, assess, with_masked_reasons};
use serde_json::{Value, json};

use super::{Options, collect};

/// These keep the answer within the limit of a call, and an alert within that of a chat message.
const MAX_FINDINGS: usize = 250;
const MAX_TITLE: usize = 120;
const MAX_REASON: usize = 500;

#[derive(serde::Serialize, serde::Deserialize)]
pub(crate) struct Findings;

impl Call for Findings {
    const NAME: &'static str = FINDINGS;
    type Answer = Vec<Value>;
    type Error = Infallible;

    fn answer(self, here: &Here) -> Result<Vec<Value>, Infallible> {
        let mut facts = collect(&Options::new(&here.state, &here.configuration), None);
        facts.program = "understudy";
        if let Probe::Known(cib) = &mut facts.cib {
            *cib = with_masked_reasons(cib);
        }
        let findings = assess(&facts).masked().findings;
        let problems = findings.iter().filter(|finding| finding.severity > Severity::Note);
        Ok(problems.take(MAX_FINDINGS).map(shortened).collect())
    }
}

fn shortened(Finding { severity, code, subject, title, reason, .. }: &Finding) -> Value {
    let [subject, title, reason] = [(subject, MAX_TITLE), (title, MAX_TITLE), (reason, MAX_REASON)]
        .map(|(text, limit)| {
            text[..text.floor_char_boundary(limit)].replace(char::is_control, " ")
        });
    json!({ "severity": severity, "code": code, "subject": subject, "title": title, "reason": reason })
}
