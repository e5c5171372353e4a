//! A history entry (`lrm_rsc_op`): the recorded result of one operation.

use cib_model::Element;
use cib_model::document::Name;
use cib_model::scalar::{parse_integer, scan_integer};
use smallvec::SmallVec;

/// Execution status codes that history records.
pub mod status {
    /// The operation has begun, and its result is not known yet.
    pub const PENDING: i32 = -1;
    /// The agent ran to its end; its exit code tells the result.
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
                #[doc = concat!("The attribute [`", stringify!($name), "`](Name::", stringify!($name), ").")]
                pub fn $method(&self) -> Option<&'d str> {
                    self.element.value(Name::$name)
                }
            )*
        }
    };
}

texts! {
    call_id_text = CALL_ID,
    rc_text = RC_CODE,
    status_text = OP_STATUS,
    magic = TRANSITION_MAGIC,
    on_node = ON_NODE,
    migrate_source = MIGRATE_SOURCE,
    migrate_target = MIGRATE_TARGET,
    exit_reason = EXIT_REASON,
    digest = OP_DIGEST,
    restart_digest = OP_RESTART_DIGEST,
    force_restart = OP_FORCE_RESTART,
    secure_digest = OP_SECURE_DIGEST,
    secure_params = OP_SECURE_PARAMS,
    feature_set = CRM_FEATURE_SET,
}

impl<'d> Entry<'d> {
    /// Reads an element in one pass over its attributes.
    pub fn read(element: Element<'d>) -> Entry<'d> {
        let mut entry = Entry {
            element,
            id: "",
            key: "",
            task: "",
            interval_ms: 0,
            rc: None,
            status: None,
            expected_rc: -1,
        };
        for (name, value) in element.slots() {
            match name {
                Name::ID => entry.id = value.text(),
                Name::OPERATION_KEY => entry.key = value.text(),
                Name::OPERATION => entry.task = value.text(),
                Name::INTERVAL => {
                    let interval = parse_integer(value.text()).unwrap_or(0);
                    entry.interval_ms = interval.max(0).unsigned_abs();
                }
                Name::RC_CODE => entry.rc = small(value.text()),
                Name::OP_STATUS => entry.status = small(value.text()),
                Name::TRANSITION_KEY => {
                    entry.expected_rc = TransitionKey::expected_rc_of(value.text());
                }
                _ => {}
            }
        }
        if entry.key.is_empty() {
            entry.key = entry.id;
        }
        entry
    }

    /// `call-id`; −1 while pending.
    pub fn call_id(&self) -> i64 {
        self.call_id_text().and_then(parse_integer).unwrap_or(-1)
    }

    /// `last-rc-change`, epoch seconds.
    pub fn last_change(&self) -> Option<i64> {
        self.element.value(Name::LAST_RC_CHANGE).and_then(parse_integer)
    }

    /// All entries of an `lrm_resource`, in document order.
    pub fn all(lrm_resource: Element<'d>) -> Entries<'d> {
        lrm_resource.children().filter(|e| e.is(Name::LRM_RSC_OP)).map(Entry::read).collect()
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

fn small(text: &str) -> Option<i32> {
    parse_integer(text).map(|v| v.clamp(i64::from(i32::MIN), i64::from(i32::MAX)) as i32)
}

/// A `transition-key`: `ACTION:TRANSITION:EXPECTEDRC:UUID`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TransitionKey<'d> {
    /// Number of the transition.
    pub transition: i64,
    /// Expected exit code.
    pub expected_rc: i32,
    /// Who made the transition: up to 36 non-blank characters.
    pub uuid: &'d str,
}

impl<'d> TransitionKey<'d> {
    /// Reads a key; `None` if a part is missing.
    pub fn parse(text: &'d str) -> Option<TransitionKey<'d>> {
        let (transition, expected_rc, rest) = TransitionKey::numbers(text)?;
        let end = rest
            .char_indices()
            .take(36)
            .take_while(|(_, c)| !c.is_ascii_whitespace())
            .map(|(i, c)| i + c.len_utf8())
            .last()?;
        Some(TransitionKey { transition, expected_rc, uuid: &rest[..end] })
    }

    /// The expected exit code of a key; −1 if a part of the key is missing.
    fn expected_rc_of(text: &str) -> i32 {
        match TransitionKey::numbers(text) {
            Some((_, expected_rc, rest)) if !rest.is_empty() => expected_rc,
            _ => -1,
        }
    }

    /// Transition, expected exit code, and what follows them without leading blanks.
    fn numbers(text: &str) -> Option<(i64, i32, &str)> {
        let (_, rest) = number(text, ':')?;
        let (transition, rest) = number(rest, ':')?;
        let (expected, rest) = number(rest, ':')?;
        Some((transition, expected as i32, rest.trim_start()))
    }

    /// Reads the key inside a `transition-magic`: `OPSTATUS:RC;KEY`.
    pub fn from_magic(text: &'d str) -> Option<TransitionKey<'d>> {
        let (_, rest) = number(text, ':')?;
        let (_, rest) = number(rest, ';')?;
        TransitionKey::parse(rest)
    }
}

fn number(text: &str, separator: char) -> Option<(i64, &str)> {
    let scan = scan_integer(text)?;
    Some((scan.value, scan.rest.strip_prefix(separator)?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn transition_keys_need_all_four_parts() {
        let key = TransitionKey::parse("4:12:7:some-uuid").unwrap();
        assert_eq!((key.transition, key.expected_rc, key.uuid), (12, 7, "some-uuid"));
        for bad in ["", "4:12:7", "4:12:7:", "4:12:x:u", "0:0:3d4c8f7e-uuid"] {
            assert_eq!(TransitionKey::parse(bad), None, "{bad}");
        }
        let magic = TransitionKey::from_magic("0:7;4:-1:7:u").unwrap();
        assert_eq!((magic.transition, magic.uuid), (-1, "u"));
        assert_eq!(TransitionKey::from_magic("0:0:uuid"), None);
    }
}
