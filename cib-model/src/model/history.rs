//! Results of operations (`lrm_rsc_op`).

use std::time::Duration;

use super::reader::Reader;
use crate::document::Element;
use crate::elements::{self, TransitionKey, TransitionMagic};
use crate::scalar::Version;

/// The result of one operation of a resource on a node (`lrm_rsc_op`).
#[derive(Clone, Debug)]
pub struct HistoryEntry<'d> {
    /// The source XML element.
    pub element: Element<'d>,
    /// The id of the history entry, such as `RSC_last_0`.
    pub id: &'d str,
    /// Resource, task and interval in milliseconds, as `RSC_TASK_INTERVAL`.
    pub operation_key: Option<&'d str>,
    /// The name of the task, such as `monitor`.
    pub operation: &'d str,
    /// The component that wrote this entry (`crm-debug-origin`).
    pub origin: Option<&'d str>,
    /// The feature set of the cluster that asked for the operation.
    pub feature_set: Option<Version<'d>>,
    /// The transition key, which identifies the transition and action that requested the operation.
    pub transition_key: Option<TransitionKey>,
    /// The transition magic: the operation's result combined with its transition key.
    pub transition_magic: Option<TransitionMagic>,
    /// The agent's explanation of a failure (`exit-reason`).
    pub exit_reason: Option<&'d str>,
    /// The node on which the operation ran.
    pub on_node: Option<&'d str>,
    /// The executor's sequence number for the operation.
    pub call_id: i32,
    /// The exit code of the agent; -1 when absent.
    pub rc_code: i32,
    /// The execution status (`op-status`); -1 (pending) if the attribute is absent.
    pub op_status: i32,
    /// The operation's interval; zero if it is not recurring.
    pub interval: Duration,
    /// When the exit code changed last, in seconds since the epoch.
    pub last_rc_change: Option<i64>,
    /// How long the operation ran.
    pub exec_time: Duration,
    /// How long the operation was queued before it ran.
    pub queue_time: Duration,
    /// The digest of all parameters of the operation.
    pub op_digest: Option<&'d str>,
    /// Parameters that need a restart when they change, separated and surrounded by spaces.
    pub op_force_restart: Option<&'d str>,
    /// The digest of the parameters listed in `op_force_restart`.
    pub op_restart_digest: Option<&'d str>,
    /// Parameters that are secret, separated and surrounded by spaces.
    pub op_secure_params: Option<&'d str>,
    /// The digest of the parameters not listed in `op_secure_params`.
    pub op_secure_digest: Option<&'d str>,
    /// The node from which the resource migrated.
    pub migrate_source: Option<&'d str>,
    /// The node to which the resource migrated.
    pub migrate_target: Option<&'d str>,
    /// Legacy: when the operation last ran, in seconds since the epoch.
    pub last_run: Option<i64>,
}

impl<'d> HistoryEntry<'d> {
    pub(super) fn read(reader: &mut Reader, element: Element<'d>) -> HistoryEntry<'d> {
        let xml = elements::LrmRscOp(element);
        let r = reader;
        let [interval, exec_time, queue_time] = [xml.interval(), xml.exec_time(), xml.queue_time()]
            .map(|ms| Duration::from_millis(r.value(ms).unwrap_or_default()));
        HistoryEntry {
            element,
            id: r.id(element),
            operation_key: xml.operation_key().text(),
            operation: r.required(xml.operation()),
            origin: xml.crm_debug_origin().text(),
            feature_set: xml.crm_feature_set().text().map(Version),
            transition_key: r.value(xml.transition_key()),
            transition_magic: r.value(xml.transition_magic()),
            exit_reason: xml.exit_reason().text(),
            on_node: xml.on_node().text(),
            call_id: r.value(xml.call_id()).unwrap_or_default(),
            rc_code: r.value(xml.rc_code()).unwrap_or(-1),
            op_status: r.value(xml.op_status()).unwrap_or(-1),
            interval,
            last_rc_change: r.value(xml.last_rc_change()),
            exec_time,
            queue_time,
            op_digest: xml.op_digest().text(),
            op_force_restart: xml.op_force_restart().text(),
            op_restart_digest: xml.op_restart_digest().text(),
            op_secure_params: xml.op_secure_params().text(),
            op_secure_digest: xml.op_secure_digest().text(),
            migrate_source: xml.migrate_source().text(),
            migrate_target: xml.migrate_target().text(),
            last_run: r.value(xml.last_run()),
        }
    }
}
