//! TLS 1.3 with a raw public key (RFC 7250) that the client knows by its hash.

use std::io;
use std::sync::Arc;

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::aws_lc_rs::default_provider;
use rustls::crypto::{WebPkiSupportedAlgorithms, verify_tls13_signature_with_raw_key};
use rustls::pki_types::{
    CertificateDer, PrivatePkcs8KeyDer, ServerName, SubjectPublicKeyInfoDer, UnixTime,
};
use rustls::server::{ClientHello, ResolvesServerCert};
use rustls::sign::CertifiedKey;
use rustls::version::TLS13;
use rustls::{
    CertificateError, ClientConfig, ClientConnection, DigitallySignedStruct, Error, ServerConfig,
    SignatureScheme,
};

use crate::join_channel::token::KeyHash;

/// The PKCS #8 encoding of an Ed25519 key, up to its seed (RFC 8410).
const PKCS8_PREFIX: &[u8] = b"\x30\x2e\x02\x01\x00\x30\x05\x06\x03\x2b\x65\x70\x04\x22\x04\x20";

#[derive(Debug, Clone)]
pub(crate) struct ServerKey {
    key: Arc<CertifiedKey>,
    pub hash: KeyHash,
}

impl ServerKey {
    pub fn new(seed: [u8; 32]) -> Result<ServerKey, Error> {
        let pair = PrivatePkcs8KeyDer::from([PKCS8_PREFIX, &seed].concat());
        let key = default_provider().key_provider.load_private_key(pair.into())?;
        let public = key.public_key().ok_or(Error::General("no public key".to_owned()))?.to_vec();
        Ok(ServerKey {
            hash: hash(&public),
            key: Arc::new(CertifiedKey::new(vec![public.into()], key)),
        })
    }
}

/// A client selects the key of its pre-shared token by this name.
fn server_name(hash: &KeyHash) -> String {
    format!("key-{}", data_encoding::HEXLOWER.encode(hash))
}

#[derive(Debug)]
struct Keys(Vec<ServerKey>);

impl ResolvesServerCert for Keys {
    fn resolve(&self, hello: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        let named = self.0.iter().find(|it| hello.server_name() == Some(&server_name(&it.hash)));
        named.or(self.0.first()).map(|it| Arc::clone(&it.key))
    }

    fn only_raw_public_keys(&self) -> bool {
        true
    }
}

/// The first key is the default.
pub(crate) fn server(keys: Vec<ServerKey>) -> Result<Arc<ServerConfig>, Error> {
    let provider = Arc::new(default_provider());
    let mut config = ServerConfig::builder_with_provider(provider)
        .with_protocol_versions(&[&TLS13])?
        .with_no_client_auth()
        .with_cert_resolver(Arc::new(Keys(keys)));
    config.send_tls13_tickets = 0;
    Ok(Arc::new(config))
}

/// A connection that accepts only the server whose key has this hash.
pub(crate) fn client(key_hash: KeyHash) -> Result<ClientConnection, Error> {
    let provider = Arc::new(default_provider());
    let verifier = PinnedKey { key_hash, algorithms: provider.signature_verification_algorithms };
    let config = ClientConfig::builder_with_provider(provider)
        .with_protocol_versions(&[&TLS13])?
        .dangerous() // the token takes the place of a certificate authority
        .with_custom_certificate_verifier(Arc::new(verifier))
        .with_no_client_auth();
    let name = ServerName::try_from(server_name(&key_hash));
    ClientConnection::new(
        Arc::new(config),
        name.map_err(|error| Error::General(error.to_string()))?,
    )
}

/// Whether a handshake failed because the server has another key.
pub(crate) fn is_wrong_key(error: &io::Error) -> bool {
    let cause = error.get_ref().and_then(|cause| cause.downcast_ref::<Error>());
    matches!(cause, Some(Error::InvalidCertificate(_)))
}

fn hash(public_key: &[u8]) -> KeyHash {
    let digest = aws_lc_rs::digest::digest(&aws_lc_rs::digest::SHA256, public_key);
    std::array::from_fn(|at| digest.as_ref()[at])
}

#[derive(Debug)]
struct PinnedKey {
    key_hash: KeyHash,
    algorithms: WebPkiSupportedAlgorithms,
}

impl ServerCertVerifier for PinnedKey {
    fn verify_server_cert(
        &self,
        public_key: &CertificateDer<'_>,
        _: &[CertificateDer<'_>],
        _: &ServerName<'_>,
        _: &[u8],
        _: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        match hash(public_key) == self.key_hash {
            true => Ok(ServerCertVerified::assertion()),
            false => Err(CertificateError::UnknownIssuer.into()),
        }
    }

    fn verify_tls12_signature(
        &self,
        _: &[u8],
        _: &CertificateDer<'_>,
        _: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        Err(Error::General("TLS 1.2 is disabled".to_owned()))
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        public_key: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        let public_key = SubjectPublicKeyInfoDer::from(public_key.as_ref());
        verify_tls13_signature_with_raw_key(message, &public_key, signature, &self.algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        vec![SignatureScheme::ED25519]
    }

    fn requires_raw_public_keys(&self) -> bool {
        true
    }
}
