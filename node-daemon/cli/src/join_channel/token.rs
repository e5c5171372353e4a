//! The text of a join token: base32 of the format number, port, expiry, key hash, secret and a CRC-32.
//!
//! Format 2 is a pre-shared token. It has a [`Preshared`] in place of the hash and the secret, which are derived.

use std::str::FromStr;
use std::time::{Duration, SystemTime, UNIX_EPOCH};
use std::{fmt, io};

use aws_lc_rs::hmac;
use data_encoding::BASE32_NOPAD;

use crate::join_channel::tls;

/// The first 128 bits of the SHA-256 hash of a listener's public key.
pub(crate) type KeyHash = [u8; 16];
pub(crate) type Secret = [u8; 16];

const FORMAT: u8 = 1;
const PRESHARED_FORMAT: u8 = 2;

/// The part of a pre-shared token with which a listener can accept it.
#[derive(Clone, Copy)]
pub(crate) struct Preshared {
    pub hosts: u16,
    pub is_for_arbiter: bool,
    seed: [u8; 32],
}

/// The permission to join. It has no `Display`, so that it cannot be logged by accident.
#[derive(Clone)]
pub struct Token {
    pub(crate) port: u16,
    /// Seconds since the epoch, by the issuer's clock.
    pub(crate) expires: u32,
    pub(crate) key_hash: KeyHash,
    pub(crate) secret: Secret,
    pub(crate) preshared: Option<Preshared>,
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

pub(crate) fn random<const N: usize>() -> io::Result<[u8; N]> {
    let mut bytes = [0; N];
    let filled = getrandom::fill(&mut bytes);
    filled.map(|()| bytes).map_err(|_| io::Error::other("no random numbers"))
}

pub(crate) fn expiry(lifetime: Duration) -> u32 {
    let expires = (SystemTime::now() + lifetime).duration_since(UNIX_EPOCH).unwrap_or_default();
    u32::try_from(expires.as_secs()).unwrap_or(u32::MAX)
}

impl Token {
    /// A pre-shared token for this many hosts. It needs no listener until [`Listener::accept`](crate::join_channel::Listener::accept).
    ///
    /// # Errors
    /// If the system has no random numbers.
    pub fn generate(
        port: u16,
        lifetime: Duration,
        hosts: u16,
        is_for_arbiter: bool,
    ) -> io::Result<Token> {
        let preshared = Preshared { hosts, is_for_arbiter, seed: random()? };
        Token::derived(port, expiry(lifetime), preshared).map_err(io::Error::other)
    }

    fn derived(port: u16, expires: u32, preshared: Preshared) -> Result<Token, rustls::Error> {
        let token =
            Token { port, expires, key_hash: [0; 16], secret: [0; 16], preshared: Some(preshared) };
        Ok(Token { key_hash: token.server_key()?.hash, secret: token.derive("secret"), ..token })
    }

    /// Depends on every field, so that a token with another expiry or scope is another token.
    fn derive<const N: usize>(&self, label: &str) -> [u8; N] {
        let tag = hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, &self.content()), label.as_bytes());
        std::array::from_fn(|at| tag.as_ref()[at])
    }

    /// Only for a pre-shared token.
    pub(crate) fn server_key(&self) -> Result<tls::ServerKey, rustls::Error> {
        tls::ServerKey::new(self.derive("server key"))
    }

    fn content(&self) -> Vec<u8> {
        let (port, expires) = (self.port.to_be_bytes(), self.expires.to_be_bytes());
        match self.preshared {
            None => [&[FORMAT][..], &port, &expires, &self.key_hash, &self.secret].concat(),
            Some(Preshared { hosts, is_for_arbiter, seed }) => {
                let (hosts, scope) = (hosts.to_be_bytes(), [is_for_arbiter.into()]);
                [&[PRESHARED_FORMAT][..], &port, &expires, &hosts, &scope, &seed].concat()
            }
        }
    }

    /// The text to show to the administrator.
    pub fn reveal(&self) -> String {
        encode(&self.content())
    }

    /// Whether it is from [`Token::generate`].
    pub fn is_preshared(&self) -> bool {
        self.preshared.is_some()
    }

    /// Whether it is pre-shared, and not for an arbiter.
    pub fn is_for_nodes(&self) -> bool {
        self.preshared.is_some_and(|it| !it.is_for_arbiter)
    }

    /// The listener's TCP port.
    pub fn port(&self) -> u16 {
        self.port
    }

    /// By this host's clock; `None` once it has expired.
    pub fn time_left(&self) -> Option<Duration> {
        (UNIX_EPOCH + Duration::from_secs(self.expires.into()))
            .duration_since(SystemTime::now())
            .ok()
    }

    fn from_fields(format: u8, fields: &[u8]) -> Option<Token> {
        let (port, rest) = fields.split_first_chunk()?;
        let (expires, rest) = rest.split_first_chunk()?;
        let (port, expires) = (u16::from_be_bytes(*port), u32::from_be_bytes(*expires));
        if format == PRESHARED_FORMAT {
            let (&[high, low, scope], seed) = rest.split_first_chunk()?;
            let (hosts, seed) = (u16::from_be_bytes([high, low]), seed.try_into().ok()?);
            let preshared = Preshared { hosts, is_for_arbiter: scope != 0, seed };
            return Token::derived(port, expires, preshared).ok();
        }
        let (&key_hash, secret) = rest.split_first_chunk()?;
        Some(Token { port, expires, key_hash, secret: secret.try_into().ok()?, preshared: None })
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
            Some((&format @ (FORMAT | PRESHARED_FORMAT), fields)) => {
                Token::from_fields(format, fields).ok_or(TokenError::Damaged)
            }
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
        Token { port: 5405, expires: 1 << 31, key_hash: [7; 16], secret: [9; 16], preshared: None }
            .reveal()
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
        assert_eq!(
            encode(&[PRESHARED_FORMAT + 1; 50]).parse::<Token>().unwrap_err(),
            TokenError::Newer
        );
    }
}
