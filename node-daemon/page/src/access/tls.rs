//! The server's certificate and key.

use super::{Access, AccessError};
use crate::credentials::{read_certificates, read_key};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName};
use std::path::Path;
use std::sync::Arc;

#[derive(Clone)]
pub(super) struct Identity {
    config: Arc<rustls::ServerConfig>,
    certificate: CertificateDer<'static>,
}

impl Identity {
    pub fn is_valid_for(&self, name: &str) -> bool {
        let certificate = webpki::EndEntityCert::try_from(&self.certificate);
        matches!((certificate, ServerName::try_from(name)), (Ok(certificate), Ok(name))
            if certificate.verify_is_valid_for_subject_name(&name).is_ok())
    }
}

impl Access {
    /// Enables TLS, with a certificate chain and a key from PEM files.
    ///
    /// # Errors
    /// When a file cannot be read, is not a regular file or exceeds 1 MiB, when other users can read the key, or when
    /// the key does not match the certificate.
    pub fn with_tls(self, certificates: &Path, key: &Path) -> Result<Access, AccessError> {
        let wrong =
            |path: &Path, reason: String| AccessError::Pem { path: path.to_owned(), reason };
        let pem = read_certificates(certificates)
            .map_err(|error| wrong(certificates, error.to_string()))?;
        let chain = CertificateDer::pem_slice_iter(&pem)
            .collect::<Result<Vec<_>, _>>()
            .map_err(|error| wrong(certificates, error.to_string()))?;
        let no_certificate = || wrong(certificates, "the file contains no certificate".to_owned());
        let certificate = chain.first().cloned().ok_or_else(no_certificate)?;
        let pem = read_key(key).map_err(|error| wrong(key, error.to_string()))?;
        let secret =
            PrivateKeyDer::from_pem_slice(&pem).map_err(|error| wrong(key, error.to_string()))?;
        let provider = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
        let config = rustls::ServerConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()
            .and_then(|builder| builder.with_no_client_auth().with_single_cert(chain, secret))
            .map_err(|error| wrong(key, error.to_string()))?;
        Ok(Access { tls: Some(Identity { config: Arc::new(config), certificate }), ..self })
    }

    /// The TLS configuration, if TLS is enabled.
    pub fn tls(&self) -> Option<Arc<rustls::ServerConfig>> {
        self.tls.as_ref().map(|identity| Arc::clone(&identity.config))
    }
}
