//! The server's TLS configuration.

use std::io;
use std::sync::Arc;

use rustls::crypto::{CryptoProvider, aws_lc_rs};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::server::{NoServerSessionStorage, WebPkiClientVerifier};
use rustls::{RootCertStore, ServerConfig, ServerConnection};

use super::{NATIVE_PROTOCOL, sni};

/// The server's key and certificate, and the certificate authority of its clients.
#[derive(Clone)]
pub struct Identity(Arc<ServerConfig>);

impl std::fmt::Debug for Identity {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Identity").finish_non_exhaustive()
    }
}

impl Identity {
    /// Reads the key, the server's certificate and then the authority's.
    ///
    /// # Errors
    /// Fails if one of them is missing or invalid.
    pub fn from_pem(text: &[u8]) -> io::Result<Identity> {
        let certificates: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(text).collect();
        let Ok([own, authority]) = <[_; 2]>::try_from(certificates.map_err(io::Error::other)?)
        else {
            return Err(io::Error::other("expected the server's certificate and the authority's"));
        };
        let key = PrivateKeyDer::from_pem_slice(text)
            .map_err(|error| io::Error::other(format!("invalid private key: {error}")))?;
        let mut roots = RootCertStore::empty();
        roots.add(authority).map_err(io::Error::other)?;
        let cipher_suites = sni::cipher_suites();
        let provider = Arc::new(CryptoProvider { cipher_suites, ..aws_lc_rs::default_provider() });
        let verifier = WebPkiClientVerifier::builder_with_provider(roots.into(), provider.clone());
        let mut config = ServerConfig::builder_with_provider(provider)
            .with_protocol_versions(&[&rustls::version::TLS13])
            .map_err(io::Error::other)?
            .with_client_cert_verifier(verifier.build().map_err(io::Error::other)?)
            .with_single_cert(vec![own], key)
            .map_err(io::Error::other)?;
        config.alpn_protocols = vec![NATIVE_PROTOCOL.to_vec()];
        config.session_storage = Arc::new(NoServerSessionStorage {});
        config.send_tls13_tickets = 0;
        Ok(Identity(Arc::new(config)))
    }

    pub(super) fn accept(&self) -> io::Result<ServerConnection> {
        ServerConnection::new(Arc::clone(&self.0)).map_err(io::Error::other)
    }
}
