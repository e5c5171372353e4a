//! The text of a join token: base32 of the format number, port, expiry, key hash, secret and a CRC-32.

use std::fmt;
use std::str::FromStr;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use data_encoding::BASE32_NOPAD;

/// The first 128 bits of the SHA-256 hash of a listener's public key.
pub(crate) type KeyHash = [u8; 16];
pub(crate) type Secret = [u8; 16];

const FORMAT: u8 = 1;

/// The permission for one host to join. It has no `Display`, so that it cannot be logged by accident.
#[derive(Clone)]
pub struct Token {
    pub(crate) port: u16,
    /// Seconds since the epoch, by the issuer's clock. It only selects an error message: the listener enforces expiry.
    pub(crate) expires: u32,
    pub(crate) key_hash: KeyHash,
    pub(crate) secret: Secret,
}

/// Why a text is not a token.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum TokenError {
    /// The alphabet, the length or the checksum is wrong.
    #[error("the token is incomplete or mistyped; copy it again")]
    Damaged,
    /// The checksum is right, but the format is unknown.
    #[error("the token is from a newer release; upgrade this host")]
    Newer,
}

impl Token {
    /// The text to show to the administrator.
    pub fn reveal(&self) -> String {
        let (port, expires) = (self.port.to_be_bytes(), self.expires.to_be_bytes());
        encode(&[&[FORMAT][..], &port, &expires, &self.key_hash, &self.secret].concat())
    }

    /// The listener's TCP port.
    pub fn port(&self) -> u16 {
        self.port
    }

    pub(crate) fn seems_expired(&self) -> bool {
        SystemTime::now() >= UNIX_EPOCH + Duration::from_secs(self.expires.into())
    }

    fn from_fields(fields: &[u8]) -> Option<Token> {
        let (port, rest) = fields.split_first_chunk()?;
        let (expires, rest) = rest.split_first_chunk()?;
        let (key_hash, secret) = rest.split_first_chunk()?;
        Some(Token {
            port: u16::from_be_bytes(*port),
            expires: u32::from_be_bytes(*expires),
            key_hash: *key_hash,
            secret: secret.try_into().ok()?,
        })
    }
}

fn encode(content: &[u8]) -> String {
    let checksum = crc32fast::hash(content).to_le_bytes();
    BASE32_NOPAD.encode(&[content, &checksum].concat()).to_ascii_lowercase()
}

impl FromStr for Token {
    type Err = TokenError;

    /// Ignores case, a byte-order mark, and white space such as the line break of a narrow terminal.
    fn from_str(text: &str) -> Result<Token, TokenError> {
        let text = text.replace(|c: char| c.is_whitespace() || c == '\u{feff}', "");
        let bytes = BASE32_NOPAD.decode(text.to_ascii_uppercase().as_bytes());
        let bytes = bytes.map_err(|_| TokenError::Damaged)?;
        let (content, checksum) = bytes.split_last_chunk().ok_or(TokenError::Damaged)?;
        match content.split_first() {
            _ if crc32fast::hash(content).to_le_bytes() != *checksum => Err(TokenError::Damaged),
            Some((&FORMAT, fields)) => Token::from_fields(fields).ok_or(TokenError::Damaged),
            Some(_) => Err(TokenError::Newer),
            None => Err(TokenError::Damaged),
        }
    }
}

impl fmt::Debug for Token {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Token").field("port", &self.port).finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn text() -> String {
        Token { port: 5405, expires: 1 << 31, key_hash: [7; 16], secret: [9; 16] }.reveal()
    }

    #[test]
    fn a_token_survives_copying() {
        let text = text();
        let wrapped = format!("\u{feff}{}\r\n  {}\r\n", &text[..30], &text[30..]);
        for copy in [text.clone(), text.to_uppercase(), wrapped] {
            assert_eq!(copy.parse::<Token>().unwrap().reveal(), text);
        }
    }

    #[test]
    fn every_wrong_character_and_every_truncation_is_detected() {
        let text = text();
        for at in 0..text.len() {
            assert_eq!(text[..at].parse::<Token>().unwrap_err(), TokenError::Damaged);
            for wrong in ('a'..='z').chain('0'..='9').chain(['é']) {
                let typed = format!("{}{wrong}{}", &text[..at], &text[at + 1..]);
                let error = (typed != text).then_some(TokenError::Damaged);
                assert_eq!(typed.parse::<Token>().err(), error, "{typed}");
            }
        }
    }

    #[test]
    fn a_later_format_is_not_reported_as_a_typing_error() {
        assert_eq!(encode(&[FORMAT + 1; 50]).parse::<Token>().unwrap_err(), TokenError::Newer);
    }
}
