//! Lets rustls accept the server name that `corosync-qdevice` sends.
//!
//! Its ClientHello has the SNI host name `Qnetd Server`. That is no DNS name, so rustls 0.23 aborts the handshake.
//! [`mask`] overwrites the name before rustls parses it, and the hash of [`cipher_suites`] restores it, so both sides
//! authenticate the transcript that the client really sent. The server makes no use of the name. If the two steps ever
//! disagree, the transcripts differ and the handshake fails.
//!
//! `InvalidSniPolicy` of rustls 0.24 will replace this module.

use std::sync::LazyLock;

use rustls::crypto::hash::{Context, Hash, HashAlgorithm, Output};
use rustls::crypto::{CipherSuiteCommon, aws_lc_rs};
use rustls::{SupportedCipherSuite, Tls13CipherSuite};

/// An SNI entry: the type `host_name`, the length, and the name.
type Entry = [u8; 15];
const SENT: &Entry = b"\0\0\x0cQnetd Server";
const MASKED: &Entry = b"\0\0\x0cmask.invalid";

const HANDSHAKE_RECORD: u8 = 22;
const CLIENT_HELLO: u8 = 1;
/// Type, version and length.
const RECORD_HEADER: usize = 5;

fn replace(bytes: &mut [u8], old: &Entry, new: &Entry) {
    if let Some(at) = bytes.windows(old.len()).position(|window| window == old) {
        bytes[at..][..new.len()].copy_from_slice(new);
    }
}

/// Removes the complete TLS records from `received`, and returns them with the server name masked.
pub(super) fn mask(received: &mut Vec<u8>) -> Vec<u8> {
    let mut complete = 0;
    while let Some(&[kind, _, _, high, low]) = received[complete..].first_chunk() {
        let end = complete + RECORD_HEADER + usize::from(u16::from_be_bytes([high, low]));
        let Some(record) = received.get_mut(complete..end) else { break };
        if kind == HANDSHAKE_RECORD {
            replace(record, SENT, MASKED);
        }
        complete = end;
    }
    received.drain(..complete).collect()
}

/// The TLS 1.3 cipher suites of `aws_lc_rs`, with a transcript hash that undoes [`mask`].
pub(super) fn cipher_suites() -> Vec<SupportedCipherSuite> {
    static SUITES: LazyLock<Vec<Tls13CipherSuite>> = LazyLock::new(|| {
        let suites = aws_lc_rs::ALL_CIPHER_SUITES.iter().filter_map(SupportedCipherSuite::tls13);
        let unmasking = |suite: &Tls13CipherSuite| {
            let hash_provider = Box::leak(Box::new(Unmasking(suite.common.hash_provider)));
            Tls13CipherSuite {
                common: CipherSuiteCommon { hash_provider, ..suite.common },
                ..*suite
            }
        };
        suites.map(unmasking).collect()
    });
    SUITES.iter().map(SupportedCipherSuite::Tls13).collect()
}

struct Unmasking<T>(T);

impl Hash for Unmasking<&'static dyn Hash> {
    fn start(&self) -> Box<dyn Context> {
        Box::new(Unmasking(self.0.start()))
    }

    fn hash(&self, data: &[u8]) -> Output {
        self.0.hash(data)
    }

    fn output_len(&self) -> usize {
        self.0.output_len()
    }

    fn algorithm(&self) -> HashAlgorithm {
        self.0.algorithm()
    }
}

impl Context for Unmasking<Box<dyn Context>> {
    fn fork_finish(&self) -> Output {
        self.0.fork_finish()
    }

    fn fork(&self) -> Box<dyn Context> {
        Box::new(Unmasking(self.0.fork()))
    }

    fn finish(self: Box<Self>) -> Output {
        self.0.finish()
    }

    /// rustls passes each handshake message whole.
    fn update(&mut self, message: &[u8]) {
        let mut message = message.to_vec();
        if message.first() == Some(&CLIENT_HELLO) {
            replace(&mut message, MASKED, SENT);
        }
        self.0.update(&message);
    }
}
