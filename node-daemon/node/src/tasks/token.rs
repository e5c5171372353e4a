//! The fencing token of a task.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// A fencing token. Each start of a task has a higher one than all before it, under the conditions of
/// [`Context::fencing_token`](crate::Context::fencing_token).
///
/// Send it with each write, and have the storage reject a token below the highest that it has seen. As a number it
/// fits a signed 64-bit integer, but not a double. So its text and its serialized form are `t` and 19 digits, which
/// JavaScript, Lua and SQL compare correctly as strings.
///
/// ```
/// use cluster_node::Token;
///
/// let (old, new) = (Token::from(9), Token::from(10));
/// assert_eq!(new.to_string(), "t0000000000000000010");
/// assert!(old.to_string() < new.to_string());
/// assert_eq!("t0000000000000000009".parse(), Ok(old));
/// ```
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Token(u64);

impl From<u64> for Token {
    fn from(number: u64) -> Token {
        Token(number)
    }
}

impl From<Token> for u64 {
    fn from(token: Token) -> u64 {
        token.0
    }
}

impl fmt::Display for Token {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "t{:019}", self.0)
    }
}

impl FromStr for Token {
    type Err = std::num::ParseIntError;

    /// Also accepts the plain number.
    fn from_str(text: &str) -> Result<Token, Self::Err> {
        text.strip_prefix('t').unwrap_or(text).parse().map(Token)
    }
}

impl Serialize for Token {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

impl<'de> Deserialize<'de> for Token {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Token, D::Error> {
        String::deserialize(deserializer)?.parse().map_err(serde::de::Error::custom)
    }
}
