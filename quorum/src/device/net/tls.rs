//! TLS for the qnetd connection: the client certificate and verification of the server.
//!
//! The cluster's certificate and key and the qnetd CA certificate come from an NSS database, or from one PEM file that
//! only its owner can read. The arbiter must present a certificate from that CA for the name `Qnetd Server`. The
//! cluster's certificate must be issued for `totem.cluster_name`.

use std::fs::File;
use std::io::{self, Read};
use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::verify_server_cert_signed_by_trust_anchor;
use rustls::crypto::{CryptoProvider, aws_lc_rs, verify_tls12_signature, verify_tls13_signature};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::{
    CertificateError, ClientConfig, ClientConnection, DigitallySignedStruct, Error, RootCertStore,
    SignatureScheme,
};

use super::der::common_name;
use super::nss;
use super::server::{NATIVE_PROTOCOL, SERVER_NAME};
use super::settings::{NetSettings, TLS_FILE, TlsMode};

/// Where corosync's tools and `pcs` keep the certificate.
const NSS_DIRECTORY: &str = "/etc/corosync/qdevice/net/nssdb";
/// The longest PEM file that is read, in bytes.
const MAX_FILE: u64 = 1 << 20;

/// Why TLS cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum TlsError {
    /// The TLS certificate file or NSS database cannot be read.
    #[error(
        "quorum.device.net.tls needs a certificate in {path}: {source}; create it with `pcs quorum device \
         add` or corosync-qdevice-net-certutil, or set tls: off"
    )]
    Read {
        /// The path of the PEM file or NSS database.
        path: PathBuf,
        /// The underlying I/O error.
        source: io::Error,
    },
    /// The file contains a private key but is accessible by other users.
    #[error(
        "{path} has mode {mode:04o}: a private key file must be accessible by its owner only (0400 or 0600)"
    )]
    Permissions {
        /// The path of the PEM file.
        path: PathBuf,
        /// The file's permission bits, such as `0o644`.
        mode: u32,
    },
    /// The file is owned by another user, who could modify it.
    #[error("{path} belongs to user {owner}, not to root or the user of this process ({user})")]
    Owner {
        /// The path of the PEM file.
        path: PathBuf,
        /// The user id of the file's owner.
        owner: u32,
        /// The user id of this process, which is the only permitted owner besides root.
        user: u32,
    },
    /// A certificate or the key is missing, cannot be read or is for another cluster.
    #[error("{path}: {what}")]
    Content {
        /// The path of the PEM file or NSS database.
        path: PathBuf,
        /// A description of the problem with the content.
        what: String,
    },
}

/// The node's TLS client certificate and key, and the CA certificate used to verify the arbiter.
#[derive(Clone)]
pub struct Credentials {
    config: Arc<ClientConfig>,
    certificates: Vec<CertificateDer<'static>>,
}

/// Equal if they have the same certificates.
impl PartialEq for Credentials {
    fn eq(&self, other: &Credentials) -> bool {
        self.certificates == other.certificates
    }
}

impl std::fmt::Debug for Credentials {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Credentials(..)")
    }
}

impl Credentials {
    /// Loads the node's TLS credentials for `cluster` from a PEM file or an NSS database directory. If `path` is
    /// [`TLS_FILE`], the NSS database created by corosync's tools is tried first.
    ///
    /// Reading an NSS database runs `pk12util` and `openssl`, which takes a second or more.
    ///
    /// # Errors
    /// Fails if the credentials cannot be read, other users can read the PEM file, or the certificate is for another
    /// cluster.
    pub fn read(path: &Path, cluster: &str) -> Result<Credentials, TlsError> {
        if path == Path::new(TLS_FILE) {
            return Credentials::read_either(Path::new(NSS_DIRECTORY), path, cluster);
        }
        Credentials::read_one(path, cluster)
    }

    /// Loads the credentials that these settings require; `None` with `tls: off`.
    ///
    /// # Errors
    /// As [`Credentials::read`].
    pub fn of(settings: &NetSettings) -> Result<Option<Credentials>, TlsError> {
        let read = || Credentials::read(&settings.tls_file, &settings.cluster);
        (settings.tls != TlsMode::Off).then(read).transpose()
    }

    /// Whether [`Credentials::of`] would read an NSS database, which can take a minute on a busy host.
    pub fn need_conversion(settings: &NetSettings) -> bool {
        let path = &*settings.tls_file;
        let directory = if path == Path::new(TLS_FILE) { Path::new(NSS_DIRECTORY) } else { path };
        settings.tls != TlsMode::Off && nss::database(directory).is_some()
    }

    /// The database wins, because `pcs` renews only that. The file is for a host that lacks the database or NSS's tools.
    fn read_either(database: &Path, file: &Path, cluster: &str) -> Result<Credentials, TlsError> {
        match Credentials::read_one(database, cluster) {
            Err(_) if file.exists() => Credentials::read_one(file, cluster),
            result => result,
        }
    }

    fn read_one(path: &Path, cluster: &str) -> Result<Credentials, TlsError> {
        let content = |what: String| TlsError::Content { path: path.to_owned(), what };
        let text = match path.is_dir() {
            true => nss::export(path).map_err(content)?,
            false => read_private(path)?,
        };
        let certificates: Vec<CertificateDer<'static>> = CertificateDer::pem_slice_iter(&text)
            .collect::<Result<_, _>>()
            .map_err(|error| content(format!("a certificate cannot be read: {error}")))?;
        let key = PrivateKeyDer::from_pem_slice(&text)
            .map_err(|error| content(format!("the private key cannot be read: {error}")))?;
        let mut roots = RootCertStore::empty();
        let mut own = Vec::new();
        for certificate in certificates.clone() {
            let (subject, issuer) = names(&certificate)
                .map_err(|error| content(format!("a certificate cannot be read: {error}")))?;
            if subject == issuer {
                roots
                    .add(certificate)
                    .map_err(|error| content(format!("invalid CA certificate: {error}")))?;
            } else {
                own.push(certificate);
            }
        }
        if roots.is_empty() {
            return Err(content("the qnetd CA certificate is missing".to_owned()));
        }
        let Some(first) = own.first() else {
            return Err(content("the cluster's certificate is missing".to_owned()));
        };
        let (subject, _) = names(first).map_err(|error| content(error.to_string()))?;
        let name = common_name(&subject).unwrap_or_default();
        if name != cluster.as_bytes() {
            let name = String::from_utf8_lossy(name);
            return Err(content(format!(
                "the certificate is for cluster '{name}', not '{cluster}'"
            )));
        }
        let provider = Arc::new(aws_lc_rs::default_provider());
        let verifier = Arc::new(Authority { roots, provider: Arc::clone(&provider) });
        let mut config = ClientConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()
            .map_err(|error| content(error.to_string()))?
            .dangerous() // the arbiter's certificate names no host; see `Authority`
            .with_custom_certificate_verifier(verifier)
            .with_client_auth_cert(own, key)
            .map_err(|error| content(error.to_string()))?;
        config.enable_sni = false;
        config.alpn_protocols = vec![NATIVE_PROTOCOL.to_vec()];
        config.resumption = rustls::client::Resumption::disabled();
        Ok(Credentials { config: Arc::new(config), certificates })
    }

    pub(super) fn connect(&self) -> io::Result<ClientConnection> {
        let name = ServerName::try_from("qnetd").map_err(io::Error::other)?;
        ClientConnection::new(Arc::clone(&self.config), name).map_err(io::Error::other)
    }
}

/// Reads a file that only its owner can access.
fn read_private(path: &Path) -> Result<Vec<u8>, TlsError> {
    let unreadable = |source| TlsError::Read { path: path.to_owned(), source };
    // Checked first, because opening a FIFO would block.
    if path.metadata().is_ok_and(|found| !found.is_file() || found.len() > MAX_FILE) {
        let reason = format!("expected a regular file of at most {MAX_FILE} bytes");
        return Err(unreadable(io::Error::other(reason)));
    }
    let file = File::open(path).map_err(unreadable)?;
    let metadata = file.metadata().map_err(unreadable)?;
    let mode = metadata.permissions().mode() & 0o7777;
    if mode & 0o077 != 0 {
        return Err(TlsError::Permissions { path: path.to_owned(), mode });
    }
    let (owner, user) = (metadata.uid(), rustix::process::geteuid().as_raw());
    if owner != 0 && owner != user {
        return Err(TlsError::Owner { path: path.to_owned(), owner, user });
    }
    let mut text = Vec::new();
    file.take(MAX_FILE).read_to_end(&mut text).map_err(unreadable)?;
    Ok(text)
}

/// Subject and issuer of a certificate, in DER.
pub(super) fn names(certificate: &CertificateDer<'_>) -> Result<(Vec<u8>, Vec<u8>), webpki::Error> {
    let certificate = webpki::EndEntityCert::try_from(certificate)?;
    Ok((certificate.subject().to_vec(), certificate.issuer().to_vec()))
}

/// Accepts a certificate of the cluster's own authority that is for the arbiter. It names no host, and
/// nobody but that authority is trusted, so there is no host name to hold it against.
#[derive(Debug)]
struct Authority {
    roots: RootCertStore,
    provider: Arc<CryptoProvider>,
}

impl ServerCertVerifier for Authority {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        _server_name: &ServerName<'_>,
        _ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let certificate = ParsedCertificate::try_from(end_entity)?;
        verify_server_cert_signed_by_trust_anchor(
            &certificate,
            &self.roots,
            intermediates,
            now,
            self.provider.signature_verification_algorithms.all,
        )?;
        let (subject, _) = names(end_entity)
            .map_err(|_| Error::InvalidCertificate(CertificateError::BadEncoding))?;
        if common_name(&subject) != Some(SERVER_NAME.as_bytes()) {
            return Err(Error::InvalidCertificate(CertificateError::NotValidForName));
        }
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        let algorithms = &self.provider.signature_verification_algorithms;
        verify_tls12_signature(message, certificate, signed, algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        let algorithms = &self.provider.signature_verification_algorithms;
        verify_tls13_signature(message, certificate, signed, algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.provider.signature_verification_algorithms.supported_schemes()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_device_is_refused_with_the_limit() {
        let error = read_private(Path::new("/dev/zero")).unwrap_err().to_string();
        assert!(error.contains("a regular file of at most 1048576 bytes"), "{error}");
    }

    #[test]
    fn a_file_that_others_can_read_is_refused_and_a_missing_one_says_what_to_do() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("node.pem");
        let error = |path: &Path| Credentials::read(path, "lab").unwrap_err().to_string();
        assert!(error(&path).contains("pcs quorum device add"), "{}", error(&path));
        assert!(error(directory.path()).contains("no NSS certificate database"));
        std::fs::write(&path, "").unwrap();
        for (mode, expected) in [(0o644, "mode 0644"), (0o640, "mode 0640"), (0o600, "private key")]
        {
            std::fs::set_permissions(&path, std::fs::Permissions::from_mode(mode)).unwrap();
            assert!(error(&path).contains(expected), "{}", error(&path));
        }
    }
}
