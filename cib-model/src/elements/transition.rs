//! Transition keys, which link an operation's result to the transition and action that requested it.

use std::fmt;

use super::attribute::FromAttribute;
use crate::scalar::scan_integer;

/// `ACTION:TRANSITION:TARGET_RC:UUID`: the action of a transition, and the exit code it expects.
#[derive(
    Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, serde::Serialize, serde::Deserialize,
)]
pub struct TransitionKey {
    /// The number of the action.
    pub action: i32,
    /// The number of the transition.
    pub transition: i32,
    /// The exit code with which the action counts as successful.
    pub target_rc: i32,
    /// The UUID of the controller that ran the transition.
    pub uuid: String,
}

/// The `transition-magic` attribute, `STATUS:RC;KEY`: the result of an action with its transition key.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct TransitionMagic {
    /// The status of the execution.
    pub op_status: i32,
    /// The exit code of the agent.
    pub rc: i32,
    /// The transition key of the action.
    pub key: TransitionKey,
}

impl TransitionKey {
    /// Parses `ACTION:TRANSITION:TARGET_RC:UUID`.
    pub fn parse(text: &str) -> Option<TransitionKey> {
        let key = TransitionKeyRef::parse(text)?;
        Some(TransitionKey {
            action: key.action.try_into().ok()?,
            transition: key.transition.try_into().ok()?,
            target_rc: key.target_rc.try_into().ok()?,
            uuid: key.uuid.to_owned(),
        })
    }
}

impl fmt::Display for TransitionKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let TransitionKey { action, transition, target_rc, uuid } = self;
        write!(f, "{action}:{transition}:{target_rc}:{uuid:<36}")
    }
}

impl TransitionMagic {
    /// Parses `STATUS:RC;KEY`.
    pub fn parse(text: &str) -> Option<TransitionMagic> {
        let (op_status, rc, key) = split_magic(text)?;
        Some(TransitionMagic {
            op_status: op_status.try_into().ok()?,
            rc: rc.try_into().ok()?,
            key: TransitionKey::parse(key)?,
        })
    }
}

impl fmt::Display for TransitionMagic {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{};{}", self.op_status, self.rc, self.key)
    }
}

impl FromAttribute for TransitionKey {
    fn read(text: &str) -> Option<TransitionKey> {
        TransitionKey::parse(text)
    }

    fn accepted() -> String {
        "ACTION:TRANSITION:TARGET_RC:UUID".to_owned()
    }
}

impl FromAttribute for TransitionMagic {
    fn read(text: &str) -> Option<TransitionMagic> {
        TransitionMagic::parse(text)
    }

    fn accepted() -> String {
        "STATUS:RC;ACTION:TRANSITION:TARGET_RC:UUID".to_owned()
    }
}

/// A [`TransitionKey`] that borrows its text, to parse many keys without allocating.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TransitionKeyRef<'t> {
    /// Number of the action.
    pub action: i64,
    /// Number of the transition.
    pub transition: i64,
    /// The exit code that is expected.
    pub target_rc: i64,
    /// The UUID of the controller that ran the transition, including any padding spaces.
    pub uuid: &'t str,
}

impl<'t> TransitionKeyRef<'t> {
    /// Reads `ACTION:TRANSITION:TARGET_RC:UUID`.
    #[inline]
    pub fn parse(text: &'t str) -> Option<TransitionKeyRef<'t>> {
        let (action, rest) = number(text, ':')?;
        let (transition, rest) = number(rest, ':')?;
        let (target_rc, uuid) = number(rest, ':')?;
        (!uuid.is_empty()).then_some(TransitionKeyRef { action, transition, target_rc, uuid })
    }

    /// Reads the key within a [`TransitionMagic`].
    pub fn from_magic(text: &'t str) -> Option<TransitionKeyRef<'t>> {
        TransitionKeyRef::parse(split_magic(text)?.2)
    }
}

/// Status, exit code and key.
fn split_magic(text: &str) -> Option<(i64, i64, &str)> {
    let (op_status, rest) = number(text, ':')?;
    let (rc, key) = number(rest, ';')?;
    Some((op_status, rc, key))
}

#[inline]
fn number(text: &str, separator: char) -> Option<(i64, &str)> {
    let scan = scan_integer(text)?;
    Some((scan.value, scan.rest.strip_prefix(separator)?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn transition_keys_need_all_four_parts() {
        let key = TransitionKeyRef::parse("4:12:7:some-uuid").unwrap();
        assert_eq!((key.transition, key.target_rc, key.uuid), (12, 7, "some-uuid"));
        for bad in ["", "4:12:7", "4:12:7:", "4:12:x:u", "0:0:3d4c8f7e-uuid"] {
            assert_eq!(TransitionKeyRef::parse(bad), None, "{bad}");
        }
        let magic = TransitionKeyRef::from_magic("0:7;4:-1:7:u").unwrap();
        assert_eq!((magic.transition, magic.uuid), (-1, "u"));
        assert_eq!(TransitionKeyRef::from_magic("0:0:uuid"), None);
    }
}
