//! Runs `snow` on `aws-lc-rs`. Its own resolvers would add two more cryptography libraries to a build.
//!
//! **Internal to `node-daemon`.**

#![doc(hidden)]
#![forbid(unsafe_code)]

use aws_lc_rs::aead::{self, Aad, LessSafeKey, Nonce, UnboundKey};
use aws_lc_rs::agreement::{PrivateKey, UnparsedPublicKey, X25519, agree};
use aws_lc_rs::digest;
use snow::params::{CipherChoice, DHChoice, HashChoice};
use snow::resolvers::CryptoResolver;
use snow::types::{Cipher, Dh, Hash, Random};
pub use snow::{Builder, Error, HandshakeState, TransportState};

/// In bytes, of all keys and of a digest.
const KEY: usize = 32;
/// In bytes, of an authentication tag.
const TAG: usize = 16;

/// Begins a handshake of the protocol with this name. It may use `25519`, `AESGCM`, `ChaChaPoly` and `SHA256`.
///
/// # Errors
/// If the name is malformed.
pub fn builder<'k>(protocol: &str) -> Result<Builder<'k>, Error> {
    Ok(Builder::with_resolver(protocol.parse()?, Box::new(Resolver)))
}

struct Resolver;

impl CryptoResolver for Resolver {
    fn resolve_rng(&self) -> Option<Box<dyn Random>> {
        Some(Box::new(SystemRandom))
    }

    fn resolve_dh(&self, choice: &DHChoice) -> Option<Box<dyn Dh>> {
        (*choice == DHChoice::Curve25519).then(|| Box::new(Curve25519::default()) as _)
    }

    fn resolve_hash(&self, choice: &HashChoice) -> Option<Box<dyn Hash>> {
        (*choice == HashChoice::SHA256).then(|| Box::new(Sha256::default()) as _)
    }

    fn resolve_cipher(&self, choice: &CipherChoice) -> Option<Box<dyn Cipher>> {
        Some(Box::new(match choice {
            CipherChoice::AESGCM => Aead::new("AESGCM", &aead::AES_256_GCM, u64::to_be_bytes),
            CipherChoice::ChaChaPoly => {
                Aead::new("ChaChaPoly", &aead::CHACHA20_POLY1305, u64::to_le_bytes)
            }
        }))
    }
}

struct SystemRandom;

impl Random for SystemRandom {
    fn try_fill_bytes(&mut self, bytes: &mut [u8]) -> Result<(), Error> {
        getrandom::fill(bytes).map_err(|_| Error::Rng)
    }
}

#[derive(Default)]
struct Curve25519 {
    private: [u8; KEY],
    public: [u8; KEY],
}

impl Curve25519 {
    fn key(&self) -> PrivateKey {
        PrivateKey::from_private_key(&X25519, &self.private).expect("any 32 bytes are a key")
    }
}

impl Dh for Curve25519 {
    fn name(&self) -> &'static str {
        "25519"
    }

    fn pub_len(&self) -> usize {
        KEY
    }

    fn priv_len(&self) -> usize {
        KEY
    }

    /// This cannot fail, so a key of another length gives a handshake that fails.
    fn set(&mut self, private: &[u8]) {
        self.private = private.try_into().unwrap_or_default();
        let public = self.key().compute_public_key().expect("each key has a public one");
        self.public.copy_from_slice(public.as_ref());
    }

    fn generate(&mut self, random: &mut dyn Random) -> Result<(), Error> {
        let mut private = [0; KEY];
        random.try_fill_bytes(&mut private)?;
        self.set(&private);
        Ok(())
    }

    fn pubkey(&self) -> &[u8] {
        &self.public
    }

    fn privkey(&self) -> &[u8] {
        &self.private
    }

    /// `public` is a buffer that begins with the key.
    fn dh(&self, public: &[u8], out: &mut [u8]) -> Result<(), Error> {
        let peer = UnparsedPublicKey::new(&X25519, public.get(..KEY).ok_or(Error::Dh)?);
        agree(&self.key(), peer, Error::Dh, |secret| {
            out[..KEY].copy_from_slice(secret);
            Ok(())
        })
    }
}

struct Sha256(digest::Context);

impl Default for Sha256 {
    fn default() -> Sha256 {
        Sha256(digest::Context::new(&digest::SHA256))
    }
}

impl Hash for Sha256 {
    fn name(&self) -> &'static str {
        "SHA256"
    }

    fn block_len(&self) -> usize {
        digest::SHA256.block_len()
    }

    fn hash_len(&self) -> usize {
        KEY
    }

    fn reset(&mut self) {
        *self = Sha256::default();
    }

    fn input(&mut self, data: &[u8]) {
        self.0.update(data);
    }

    fn result(&mut self, out: &mut [u8]) {
        out[..KEY].copy_from_slice(std::mem::take(self).0.finish().as_ref());
    }
}

struct Aead {
    name: &'static str,
    algorithm: &'static aead::Algorithm,
    /// Noise gives the two ciphers different byte orders.
    encode_counter: fn(u64) -> [u8; 8],
    key: Option<LessSafeKey>,
}

impl Aead {
    fn new(
        name: &'static str,
        algorithm: &'static aead::Algorithm,
        encode_counter: fn(u64) -> [u8; 8],
    ) -> Aead {
        Aead { name, algorithm, encode_counter, key: None }
    }

    fn key_and_nonce(&self, counter: u64) -> (&LessSafeKey, Nonce) {
        let mut nonce = [0; aead::NONCE_LEN];
        nonce[4..].copy_from_slice(&(self.encode_counter)(counter));
        (self.key.as_ref().expect("snow sets a key first"), Nonce::assume_unique_for_key(nonce))
    }
}

impl Cipher for Aead {
    fn name(&self) -> &'static str {
        self.name
    }

    fn set(&mut self, key: &[u8; KEY]) {
        let key = UnboundKey::new(self.algorithm, key).expect("both ciphers take 32 bytes");
        self.key = Some(LessSafeKey::new(key));
    }

    fn encrypt(&self, counter: u64, associated: &[u8], plaintext: &[u8], out: &mut [u8]) -> usize {
        let (key, nonce) = self.key_and_nonce(counter);
        let (text, rest) = out.split_at_mut(plaintext.len());
        text.copy_from_slice(plaintext);
        let tag = key.seal_in_place_separate_tag(nonce, Aad::from(associated), text);
        rest[..TAG].copy_from_slice(tag.expect("a message has at most 64 KiB").as_ref());
        plaintext.len() + TAG
    }

    fn decrypt(
        &self,
        counter: u64,
        associated: &[u8],
        message: &[u8],
        out: &mut [u8],
    ) -> Result<usize, Error> {
        let (key, nonce) = self.key_and_nonce(counter);
        let (text, tag) = message.split_last_chunk::<TAG>().ok_or(Error::Decrypt)?;
        let out = out.get_mut(..text.len()).ok_or(Error::Decrypt)?;
        let opened = key.open_separate_gather(nonce, Aad::from(associated), text, tag, out);
        opened.map(|()| text.len()).map_err(|_| Error::Decrypt)
    }
}

#[cfg(test)]
mod tests;
