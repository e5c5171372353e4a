//! Encrypts a new key for each node separately, so that the old key and a recording of the ring do not reveal it.
//!
//! The node makes a key pair for one change, and deletes it when the message arrives. The format is Noise's `N` pattern.

use std::path::PathBuf;
use std::{fs, io};

use serde::{Deserialize, Serialize};

use crate::calls::{Call, Here};

const PATTERN: &str = "Noise_N_25519_ChaChaPoly_SHA256";
/// Noise's limit for a message.
const MAX_MESSAGE: usize = 65535;

fn private_key_file(here: &Here) -> PathBuf {
    here.state.join("ring/rotation")
}

/// Answers with a new public key. A change that has asked earlier then fails.
#[derive(Serialize, Deserialize)]
pub struct Recipient;

impl Call for Recipient {
    const NAME: &'static str = "ring-recipient";
    type Answer = Vec<u8>;
    type Error = io::Error;

    fn answer(self, here: &Here) -> io::Result<Vec<u8>> {
        let pair = cluster_noise::builder(PATTERN)
            .and_then(|it| it.generate_keypair())
            .map_err(io::Error::other)?;
        crate::files::write(&private_key_file(here), &pair.private, 0o600)?;
        Ok(pair.public)
    }
}

pub fn seal(secret: &[u8], recipient: &[u8]) -> io::Result<Vec<u8>> {
    let mut message = vec![0; MAX_MESSAGE];
    let mut write = || {
        cluster_noise::builder(PATTERN)?
            .remote_public_key(recipient)?
            .build_initiator()?
            .write_message(secret, &mut message)
    };
    let length = write().map_err(io::Error::other)?;
    Ok(message[..length].to_vec())
}

pub fn open(message: &[u8], here: &Here) -> io::Result<Vec<u8>> {
    let private = fs::read(private_key_file(here))?;
    fs::remove_file(private_key_file(here))?;
    let mut secret = vec![0; MAX_MESSAGE];
    let mut read = || {
        cluster_noise::builder(PATTERN)?
            .local_private_key(&private)?
            .build_responder()?
            .read_message(message, &mut secret)
    };
    let length =
        read().map_err(|_| io::Error::other("another change of the key is in progress"))?;
    Ok(secret[..length].to_vec())
}

#[test]
fn only_the_recipient_can_open_a_key_and_only_once() {
    let directory = tempfile::tempdir().unwrap();
    let here = |node: &str| {
        let state = directory.path().join(node);
        let description = serde_json::json!({ "node": node, "state": state, "configuration": "", "ocf_root": "", "fence_agents": "" });
        serde_json::from_value::<Here>(description).unwrap()
    };
    let [anna, _] = ["anna", "bert"].map(|node| Recipient.answer(&here(node)).unwrap());
    let message = seal(b"the new key", &anna).unwrap();
    assert!(!message.windows(7).any(|part| part == b"new key"));
    assert!(open(&message, &here("bert")).is_err());
    assert_eq!(open(&message, &here("anna")).unwrap(), b"the new key");
    assert!(open(&message, &here("anna")).is_err());
}
