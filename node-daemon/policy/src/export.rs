//! The `assume` table with which an exported policy verifies like its cluster.

use cib_model::configuration::{Export, ExportOptions, is_secret_name, watchdog};
use cib_model::scalar::is_true;
use cib_model::settings::ClusterOption;
use cib_model::{DateTime, Document};
use cluster_infrastructure::Votes;
use policy_engine::forecast::recorded_attributes;

use crate::Error;
use crate::assume::recorded;
use crate::target::Target;

/// Adds what is known of the cluster beyond its configuration to the export of `cib`.
///
/// # Errors
/// If the CIB cannot be brought to the current schema.
pub fn assume_as_recorded(
    export: &mut Export,
    options: ExportOptions,
    cib: &Document,
    now: DateTime,
    votes: Option<&Votes>,
) -> Result<(), Error> {
    let (target, mut table) =
        (Target::of(cib), export.configuration.assume.take().unwrap_or_default());
    table.pacemaker = target.pacemaker().map(str::to_owned);
    export.notes.extend(target.findings(cib).into_iter().map(|finding| finding.message));
    if votes.is_some_and(|votes| !votes.describe(cib, &mut table)) {
        export.notes.push(
            "[assume] cannot express these votes; pass --corosync-conf to `verify`".to_owned(),
        );
    }
    if watchdog::is_on(cib) {
        table.watchdog_fencing = Some(true);
    } else if watchdog::wait(cib).is_some() {
        table.watchdog =
            recorded(cib, ClusterOption::HaveWatchdog.name()).map(|value| is_true(Some(value)));
    }
    if !options.omit_run_time_state {
        // Scores are written as attributes, which stay valid if the user renames or deletes their resource.
        for [node, name, value] in recorded_attributes(&target.for_scheduler(cib)?, now) {
            if name.starts_with("master-") || !(options.hide_secrets && is_secret_name(name)) {
                table
                    .attributes
                    .entry(node.to_owned())
                    .or_default()
                    .insert(name.to_owned(), value.into());
            }
        }
        table.attributes.sort_keys();
        table.attributes.values_mut().for_each(|attributes| attributes.sort_keys());
        table.tickets = granted_tickets(cib).map(str::to_owned).collect();
    }
    export.configuration.assume = Some(table).filter(|table| *table != Default::default());
    Ok(())
}

/// Those that a constraint names.
fn granted_tickets(cib: &Document) -> impl Iterator<Item = &str> {
    let granted = cib.elements().filter(|state| {
        state.name() == "ticket_state"
            && is_true(state.attribute("granted"))
            && !is_true(state.attribute("standby"))
    });
    let ids = granted.filter_map(|state| state.xml_id());
    ids.filter(|id| cib.elements().any(|constraint| constraint.attribute("ticket") == Some(id)))
}
