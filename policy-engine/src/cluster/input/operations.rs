//! Definitions of operations, with their parameters and rules.

use super::blocks::Context;
use crate::cluster::Cluster;
use crate::cluster::resource::OperationDefinition;
use crate::model::ids::{NodeId, ResourceId};
use crate::model::notes::Notes;
use crate::model::task::Key;
use cib_model::nvpair::NameValues;
use cib_model::settings::MetaAttribute;

impl<'d> Cluster<'d> {
    pub(crate) const WATCH_PARAMETER: &'static str = "CRM_monitor_watch";

    /// The first configured operation of that name and interval. A migration without definition of
    /// its own takes that of the legacy name `migrate`.
    pub fn operation(
        &self,
        resource: ResourceId,
        name: &str,
        interval_ms: u64,
        include_disabled: bool,
    ) -> Option<OperationDefinition<'d>> {
        let operations = &self.definition(resource).operations;
        let find = |name: &str, interval_ms: u64| {
            operations
                .iter()
                .find(|o| {
                    o.interval_ms == interval_ms
                        && o.name == name
                        && (include_disabled || o.enabled)
                })
                .copied()
        };
        find(name, interval_ms).or_else(|| match name {
            "migrate_to" | "migrate_from" => find("migrate", 0),
            _ => None,
        })
    }

    /// Instance attributes of an operation's definition, evaluated for a node.
    pub fn operation_parameters(
        &self,
        resource: ResourceId,
        name: &str,
        interval_ms: u64,
        node: Option<NodeId>,
        notes: &mut Notes,
    ) -> NameValues<'d> {
        let mut values = NameValues::default();
        if let Some(definition) = self.operation(resource, name, interval_ms, true) {
            let context = Context { node, ..Context::default() };
            self.evaluate_blocks(
                definition.element,
                "instance_attributes",
                context,
                &mut values,
                notes,
            );
        }
        values
    }

    /// The parameter that passes the resource's `monitor-watch` to the executor, if this operation gets it.
    pub(crate) fn watch_parameter(
        &self,
        resource: ResourceId,
        name: &str,
        interval_ms: u64,
    ) -> Option<(&'static str, &str)> {
        let r = self.resource(resource);
        if name != "monitor"
            || interval_ms == 0
            || r.flags.fence_device
            || r.flags.remote_connection
        {
            return None;
        }
        Some((Self::WATCH_PARAMETER, r.meta(MetaAttribute::MonitorWatch)?))
    }

    /// Records when a date-based rule of an operation next changes its result, so that the scheduler runs again at that
    /// time.
    pub fn note_operation_recheck(
        &self,
        resource: ResourceId,
        task: &str,
        key: Key,
        node: Option<NodeId>,
        notes: &mut Notes,
    ) {
        let name = if matches!(key, Key::Notify { .. }) { "notify" } else { task };
        let definition = self.operation(resource, name, key.interval_ms(), true);
        self.operation_values(resource, task, key.interval_ms(), definition, notes);
        if node.is_some() {
            self.operation_parameters(resource, name, key.interval_ms(), node, notes);
        }
    }
}
