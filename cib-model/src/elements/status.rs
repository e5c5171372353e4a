//! The `status` section.

use super::attribute::{FromAttribute, elements};
use super::transition::{TransitionKey, TransitionMagic};
use crate::scalar::{parse_boolean, parse_integer};

elements! {
    /// The `status` section.
    Status {} => {
        nodes: NodeState = "node_state",
        tickets: Tickets = "tickets",
    }

    /// A `node_state` element: the status of one node.
    NodeState {
        uname = "uname",
        in_ccm: InCluster = "in_ccm",
        crmd: Online = "crmd",
        join = "join",
        expected = "expected",
        crm_debug_origin = "crm-debug-origin",
        remote_node: bool = "remote_node",
        node_fenced: i64 = "node_fenced",
        node_in_maintenance: i64 = "node_in_maintenance",
        ha = "ha",
        shutdown = "shutdown",
    } => {
        executors: Lrm = "lrm",
    }

    /// The `lrm` element, which holds a node's resource history.
    Lrm {} => {
        lists: LrmResources = "lrm_resources",
    }

    /// The `lrm_resources` element: the list of resource histories on a node.
    LrmResources {} => {
        resources: LrmResource = "lrm_resource",
    }

    /// An `lrm_resource`: the history of one resource on one node.
    LrmResource {
        class = "class",
        provider = "provider",
        r#type = "type",
        container = "container",
        shutdown_lock: i64 = "shutdown-lock",
    } => {
        entries: LrmRscOp = "lrm_rsc_op",
    }

    /// An `lrm_rsc_op`: the result of one operation. Durations are in milliseconds.
    LrmRscOp {
        operation_key = "operation_key",
        operation = "operation",
        crm_debug_origin = "crm-debug-origin",
        crm_feature_set = "crm_feature_set",
        transition_key: TransitionKey = "transition-key",
        transition_magic: TransitionMagic = "transition-magic",
        exit_reason = "exit-reason",
        on_node = "on_node",
        call_id: i32 = "call-id",
        rc_code: i32 = "rc-code",
        op_status: i32 = "op-status",
        interval: u64 = "interval",
        last_rc_change: i64 = "last-rc-change",
        last_run: i64 = "last-run",
        exec_time: u64 = "exec-time",
        queue_time: u64 = "queue-time",
        op_digest = "op-digest",
        op_force_restart = "op-force-restart",
        op_restart_digest = "op-restart-digest",
        op_secure_params = "op-secure-params",
        op_secure_digest = "op-secure-digest",
        migrate_source = "migrate_source",
        migrate_target = "migrate_target",
    }

    /// The `tickets` of the status.
    Tickets {} => {
        states: TicketState = "ticket_state",
    }

    /// A `ticket_state`.
    TicketState {
        granted: bool = "granted",
        standby: bool = "standby",
        last_granted: i64 = "last-granted",
    }
}

/// A node's membership state, from the `in_ccm` or `crmd` attribute of `node_state`. Before feature set 3.18.0 the
/// value was a boolean (`online` or `offline` for `crmd`); since then it is a time in seconds since the epoch.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum Presence {
    /// The node is not a member.
    Absent,
    /// The node is a member, and the time when it joined is unknown.
    Present,
    /// The node has been a member since this time, in seconds since the epoch.
    Since(i64),
}

impl Presence {
    /// Whether the node is a member, with or without a known join time.
    pub fn is_present(self) -> bool {
        self != Presence::Absent
    }

    fn read(word: Option<bool>, text: &str) -> Option<Presence> {
        match word {
            Some(true) => Some(Presence::Present),
            Some(false) => Some(Presence::Absent),
            None => match parse_integer(text)? {
                ..0 => None,
                0 => Some(Presence::Absent),
                since => Some(Presence::Since(since)),
            },
        }
    }
}

/// Whether a node is a member at the cluster (corosync) layer: the `in_ccm` attribute.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct InCluster(pub Presence);

impl FromAttribute for InCluster {
    fn read(text: &str) -> Option<InCluster> {
        Presence::read(parse_boolean(text), text).map(InCluster)
    }

    fn accepted() -> String {
        "seconds since the epoch, or a boolean".to_owned()
    }
}

/// Whether a node's controller is online: the `crmd` attribute.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Online(pub Presence);

impl FromAttribute for Online {
    fn read(text: &str) -> Option<Online> {
        let [online, offline] = ["online", "offline"].map(|word| text.eq_ignore_ascii_case(word));
        Presence::read((online || offline).then_some(online), text).map(Online)
    }

    fn accepted() -> String {
        "seconds since the epoch, online or offline".to_owned()
    }
}
