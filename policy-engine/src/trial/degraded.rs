//! The resources whose monitors report "degraded".

use cib_model::settings::{MetaAttribute, Settings};
use cib_model::{DateTime, Document, Element};

/// `OCF_DEGRADED` and `OCF_DEGRADED_PROMOTED`.
pub const DEGRADED: [i32; 2] = [190, 191];

/// The resource, node and history entry of each degraded result that is still current.
pub fn degraded(cib: &Document) -> impl Iterator<Item = (&str, &str, Element<'_>)> {
    let number =
        |entry: Element<'_>, name| entry.attribute(name).and_then(|text| text.parse::<i32>().ok());
    let histories = crate::healing::per_node(cib, "lrm_resource");
    histories.filter_map(move |(node, history)| {
        let entry = history.children().find(|entry| {
            // Only the recurring monitors of the current run are up to date, or else the last probe.
            let replaces = |other: Element<'_>| {
                number(other, "call-id") > number(*entry, "call-id")
                    && [*entry, other].map(|op| number(op, "interval")).contains(&Some(0))
            };
            number(*entry, "rc-code").is_some_and(|code| DEGRADED.contains(&code))
                && !history.children().any(replaces)
        })?;
        Some((history.xml_id()?, node, entry))
    })
}

/// Describes the degraded resources whose health check differs from that in `before`. A new check stops nothing, so it
/// causes no failure.
pub fn failing_new_checks(before: &Document, cib: &Document, now: DateTime) -> Vec<String> {
    let check = |cib, id| {
        let meta = Settings::at(cib, now).meta(id);
        meta.text(MetaAttribute::HealthCheck)
            .map(|target| (target, meta.text(MetaAttribute::HealthCheckTimeout)))
    };
    let new = degraded(cib)
        .filter(|(id, ..)| check(cib, id).is_some_and(|new| Some(new) != check(before, id)));
    new.map(|(id, node, entry)| {
        let reason = entry.attribute("exit-reason").unwrap_or_default();
        format!("{id} on {node} is degraded with its new health check: {reason}")
    })
    .collect()
}
