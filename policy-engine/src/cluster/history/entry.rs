//! A history entry (`lrm_rsc_op`): the recorded result of one operation.

use cib_model::Element;
use cib_model::elements::{LrmResource, LrmRscOp, TransitionKeyRef};
use cib_model::scalar::parse_integer;
use smallvec::SmallVec;

/// Execution status codes that history records.
pub mod status {
    /// The operation has begun, and its result is not known yet.
    pub const PENDING: i32 = -1;
    /// The agent ran to completion; its exit code gives the result.
    pub const DONE: i32 = 0;
    /// The operation was cancelled. The scheduler ignores history entries with this status.
    pub const CANCELLED: i32 = 1;
    /// The agent does not support the action.
    pub const NOT_SUPPORTED: i32 = 3;
    /// The operation failed with a soft error: it may be retried on the same node.
    pub const ERROR: i32 = 4;
    /// The operation failed with a hard error: the resource cannot run on this node.
    pub const HARD: i32 = 5;
    /// The operation failed with a fatal error: the resource cannot run on any node.
    pub const FATAL: i32 = 6;
    /// The agent is not installed.
    pub const NOT_INSTALLED: i32 = 7;
    /// The executor cannot be reached.
    pub const NOT_CONNECTED: i32 = 8;
    pub const INVALID: i32 = 9;
    /// No fence device is able to fence the target node.
    pub const NO_FENCE_DEVICE: i32 = 10;
    /// Secret parameters are not available.
    pub const NO_SECRETS: i32 = 11;
}

/// Exit codes of agents.
pub mod rc {
    /// Success. For a monitor, this means that the resource is running.
    pub const OK: i32 = 0;
    /// Invalid parameter.
    pub const INVALID: i32 = 2;
    /// Action not implemented.
    pub const UNIMPLEMENTED: i32 = 3;
    /// Insufficient privileges.
    pub const PRIVILEGES: i32 = 4;
    /// The agent, or something that it needs, is not on the node.
    pub const NOT_INSTALLED: i32 = 5;
    /// The resource is not configured in a way that could work anywhere.
    pub const NOT_CONFIGURED: i32 = 6;
    /// The resource is not running.
    pub const NOT_RUNNING: i32 = 7;
    /// The resource is running in the promoted role.
    pub const PROMOTED: i32 = 8;
    /// The resource failed in the promoted role.
    pub const FAILED_PROMOTED: i32 = 9;
    /// The resource is running, but degraded.
    pub const DEGRADED: i32 = 190;
    /// The resource is running in the promoted role, but degraded.
    pub const DEGRADED_PROMOTED: i32 = 191;
}

/// A parsed operation history entry (`lrm_rsc_op`). Invalid numbers are treated as absent. Rarely used attributes are
/// read on demand.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Entry<'d> {
    /// The source `lrm_rsc_op` element.
    pub element: Element<'d>,
    /// The history entry's `id` attribute; empty if absent.
    pub id: &'d str,
    /// The history entry's `operation_key` attribute, or its `id` if that attribute is absent or empty.
    pub key: &'d str,
    /// The operation name, such as `start`; empty if the attribute is absent.
    pub task: &'d str,
    /// `interval`, in milliseconds; 0 if it does not recur.
    pub interval_ms: u64,
    /// The agent's exit code (`rc-code`).
    pub rc: Option<i32>,
    /// The execution status (`op-status`).
    pub status: Option<i32>,
    /// The expected exit code, from the third field of `transition-key`; −1 if there is none.
    pub expected_rc: i32,
}

/// The history entries of one resource on one node. Usually there is only one, for a probe.
pub(crate) type Entries<'d> = SmallVec<Entry<'d>, 2>;

/// Attributes returned as written.
macro_rules! texts {
    ($($method:ident = $name:ident,)*) => {
        impl<'d> Entry<'d> {
            $(
                pub fn $method(&self) -> Option<&'d str> {
                    LrmRscOp(self.element).$name().text()
                }
            )*
        }
    };
}

texts! {
    call_id_text = call_id,
    rc_text = rc_code,
    status_text = op_status,
    magic = transition_magic,
    on_node = on_node,
    migrate_source = migrate_source,
    migrate_target = migrate_target,
    exit_reason = exit_reason,
    digest = op_digest,
    restart_digest = op_restart_digest,
    force_restart = op_force_restart,
    secure_digest = op_secure_digest,
    secure_params = op_secure_params,
    feature_set = crm_feature_set,
}

impl<'d> Entry<'d> {
    pub fn read(element: Element<'d>) -> Entry<'d> {
        let op = LrmRscOp(element);
        let id = op.xml_id().unwrap_or_default();
        let transition = op.transition_key().text().and_then(TransitionKeyRef::parse);
        let transition = transition.filter(|key| !key.uuid.trim_start().is_empty());
        Entry {
            element,
            id,
            key: op.operation_key().text().filter(|key| !key.is_empty()).unwrap_or(id),
            task: op.operation().text().unwrap_or_default(),
            interval_ms: op.interval().get().unwrap_or(0),
            rc: op.rc_code().saturated(),
            status: op.op_status().saturated(),
            expected_rc: transition.map_or(-1, |key| key.target_rc as i32),
        }
    }

    /// The executor's sequence number for the operation (`call-id`); −1 while the operation is pending.
    pub fn call_id(&self) -> i64 {
        self.call_id_text().and_then(parse_integer).unwrap_or(-1)
    }

    /// The time at which the operation's exit code last changed (`last-rc-change`), in seconds since the epoch.
    pub fn last_change(&self) -> Option<i64> {
        LrmRscOp(self.element).last_rc_change().get()
    }

    /// The `monitor-watch` or `monitor-criteria` with which the operation ran. It is recorded as `TRANSITION-KEY;VALUE`.
    pub(super) fn setting(&self, name: &str) -> Option<&'d str> {
        let (key, value) = self.element.attribute(name)?.split_once(';')?;
        (LrmRscOp(self.element).transition_key().text() == Some(key)).then_some(value)
    }

    /// All entries of an `lrm_resource`, in document order.
    pub fn all(lrm_resource: Element<'d>) -> Entries<'d> {
        LrmResource(lrm_resource).entries().map(|op| Entry::read(*op)).collect()
    }

    /// Whether the entry records a probe, that is, a non-recurring monitor.
    pub fn is_probe(&self) -> bool {
        self.task == "monitor" && self.interval_ms == 0
    }

    /// Whether the entry is a probe that failed because the agent or one of its dependencies is missing. Such a failure
    /// counts as "not running", because the resource cannot be active on that node.
    pub fn is_maskable(&self) -> bool {
        self.is_probe()
            && (matches!(self.rc, Some(rc::NOT_INSTALLED | rc::INVALID))
                || self.status == Some(status::NOT_INSTALLED))
    }

    /// Whether this is the history entry that records the resource's most recent failure (`last_failure`).
    pub fn is_last_failure(&self) -> bool {
        self.id.ends_with("_last_failure_0")
    }

    /// Whether the operation completed with exit code 0.
    pub fn succeeded(&self) -> bool {
        self.rc == Some(rc::OK) && self.status == Some(status::DONE)
    }
}
