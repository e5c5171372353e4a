//! Authenticates and encrypts datagrams with the cluster's shared key, and protects them against replay.
//!
//! At each start, a node picks a random number, its *epoch*, and derives its own key from the shared key, its node id
//! and the epoch (HKDF-SHA256). A frame counter therefore suffices as the nonce, and the sender's id is bound to the
//! key. A receiver accepts a new epoch only after the sender has answered a fresh challenge, and accepts each counter
//! value only once per epoch, so recorded datagrams cannot be replayed.

mod frame;
mod key;
mod replay;

pub(crate) use frame::Frame;
pub use frame::{HEADER_LENGTH, MAX_OVERHEAD};
pub use key::{Cipher, Key, KeyError, KeyId, Keyring};
pub(crate) use replay::ReplayWindow;

pub(crate) use frame::{DerivedKeys, Sealer};
