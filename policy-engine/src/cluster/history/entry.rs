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
    /// Cancelled; such entries are ignored.
    pub const CANCELLED: i32 = 1;
    /// The agent does not support the action.
    pub const NOT_SUPPORTED: i32 = 3;
    /// Failed, but the node can still be used.
    pub const ERROR: i32 = 4;
    /// Failed so that the node cannot be used.
    pub const HARD: i32 = 5;
    /// Failed so that no node can be used.
    pub const FATAL: i32 = 6;
    /// The agent is not installed.
    pub const NOT_INSTALLED: i32 = 7;
    /// The executor cannot be reached.
    pub const NOT_CONNECTED: i32 = 8;
    /// There is no fence device that can do it.
    pub const NO_FENCE_DEVICE: i32 = 10;
    /// Secret parameters are not available.
    pub const NO_SECRETS: i32 = 11;
}

/// Exit codes of agents.
pub mod rc {
    /// Success; of a monitor, that the resource runs.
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
    /// The resource is stopped.
    pub const NOT_RUNNING: i32 = 7;
    /// Running promoted.
    pub const PROMOTED: i32 = 8;
    /// Failed while promoted.
    pub const FAILED_PROMOTED: i32 = 9;
    /// Running, degraded.
    pub const DEGRADED: i32 = 190;
    /// Running promoted, degraded.
    pub const DEGRADED_PROMOTED: i32 = 191;
}

/// Fields of an entry. Invalid numbers are treated as absent. Fields that are rarely needed are
/// read on demand.
#[derive(Debug, Clone, Copy)]
pub struct Entry<'d> {
    /// The `lrm_rsc_op`.
    pub element: Element<'d>,
    /// `id`; empty if absent.
    pub id: &'d str,
    /// `operation_key`, or the id where that is absent or empty.
    pub key: &'d str,
    /// `operation`; empty if absent.
    pub task: &'d str,
    /// `interval`, in milliseconds; 0 if it does not recur.
    pub interval_ms: u64,
    /// `rc-code`.
    pub rc: Option<i32>,
    /// `op-status`.
    pub status: Option<i32>,
    /// Third number of `transition-key`; −1 if there is none.
    pub expected_rc: i32,
}

/// The entries of one resource on one node: a single probe, mostly.
pub type Entries<'d> = SmallVec<[Entry<'d>; 2]>;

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

    /// `call-id`; −1 while pending.
    pub fn call_id(&self) -> i64 {
        self.call_id_text().and_then(parse_integer).unwrap_or(-1)
    }

    /// `last-rc-change`, epoch seconds.
    pub fn last_change(&self) -> Option<i64> {
        LrmRscOp(self.element).last_rc_change().get()
    }

    /// All entries of an `lrm_resource`, in document order.
    pub fn all(lrm_resource: Element<'d>) -> Entries<'d> {
        LrmResource(lrm_resource).entries().map(|op| Entry::read(*op)).collect()
    }

    /// A monitor that does not recur.
    pub fn is_probe(&self) -> bool {
        self.task == "monitor" && self.interval_ms == 0
    }

    /// A probe that failed because the agent or something that it needs is missing: the resource
    /// cannot be active here.
    pub fn is_maskable(&self) -> bool {
        self.is_probe()
            && (matches!(self.rc, Some(rc::NOT_INSTALLED | rc::INVALID))
                || self.status == Some(status::NOT_INSTALLED))
    }

    /// The entry that keeps the last failure.
    pub fn is_last_failure(&self) -> bool {
        self.id.ends_with("_last_failure_0")
    }

    /// Finished with exit code 0.
    pub fn succeeded(&self) -> bool {
        self.rc == Some(rc::OK) && self.status == Some(status::DONE)
    }
}
