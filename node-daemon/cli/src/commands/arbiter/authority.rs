//! The certificate authority, which certifies the server and each cluster.

use quorum::device::net::server::SERVER_NAME;
use rcgen::{
    BasicConstraints, Certificate, CertificateParams, DistinguishedName, DnType,
    ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair, KeyUsagePurpose, PublicKeyData, date_time_ymd,
};

use super::Error;

const AUTHORITY_NAME: &str = "Understudy arbiter CA";
/// X.509's limit for a common name.
pub(super) const MAX_NAME: usize = 64;

pub(super) struct Authority {
    key: KeyPair,
    /// In PEM.
    certificate: String,
}

/// Neither a wrong clock nor age may cost a cluster its quorum, so a certificate is valid until it is revoked.
fn parameters(name: &str) -> CertificateParams {
    let mut parameters = CertificateParams::default();
    parameters.distinguished_name = DistinguishedName::new();
    parameters.distinguished_name.push(DnType::CommonName, name);
    parameters.not_before = date_time_ymd(1970, 1, 1);
    parameters.not_after = date_time_ymd(9999, 12, 31);
    parameters
}

fn authority_parameters() -> CertificateParams {
    let mut parameters = parameters(AUTHORITY_NAME);
    parameters.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    parameters.key_usages = vec![KeyUsagePurpose::KeyCertSign];
    parameters
}

/// Whether a certificate can be issued for a cluster of this name.
pub(super) fn check_name(cluster: &str) -> Result<(), Error> {
    if [SERVER_NAME, AUTHORITY_NAME].iter().any(|name| name.eq_ignore_ascii_case(cluster)) {
        return Err(Error::ReservedName(cluster.to_owned()));
    }
    if !(1..=MAX_NAME).contains(&cluster.len()) || cluster.contains(char::is_control) {
        return Err(Error::InvalidName(cluster.to_owned()));
    }
    Ok(())
}

impl Authority {
    pub fn generate() -> Result<Authority, Error> {
        let key = KeyPair::generate()?;
        let certificate = authority_parameters().self_signed(&key)?.pem();
        Ok(Authority { key, certificate })
    }

    /// Reads the result of [`to_pem`](Authority::to_pem).
    pub fn from_pem(text: &str) -> Result<Authority, rcgen::Error> {
        let start = text
            .find("-----BEGIN CERTIFICATE-----")
            .ok_or(rcgen::Error::CouldNotParseCertificate)?;
        let (key, certificate) = text.split_at(start);
        let key = KeyPair::from_pem(key)?;
        Ok(Authority { key, certificate: certificate.to_owned() })
    }

    pub fn to_pem(&self) -> String {
        self.key.serialize_pem() + &self.certificate
    }

    pub fn certificate_pem(&self) -> &str {
        &self.certificate
    }

    /// The server's key, its certificate and the authority's, in PEM.
    pub fn server_credentials(&self) -> Result<String, Error> {
        let key = KeyPair::generate()?;
        let certificate = self.issue(SERVER_NAME, &key, ExtendedKeyUsagePurpose::ServerAuth)?;
        Ok(self.bundle(&key, &certificate))
    }

    /// A certificate for a new key of a cluster, and the PEM file for its nodes.
    pub fn cluster_credentials(&self, cluster: &str) -> Result<(Certificate, String), Error> {
        let key = KeyPair::generate()?;
        let certificate = self.certify(cluster, &key)?;
        let bundle = self.bundle(&key, &certificate);
        Ok((certificate, bundle))
    }

    /// A certificate for a cluster's own key.
    pub fn certify(&self, cluster: &str, key: &impl PublicKeyData) -> Result<Certificate, Error> {
        check_name(cluster)?;
        self.issue(cluster, key, ExtendedKeyUsagePurpose::ClientAuth)
    }

    /// There is no subject alternative name, because NSS would then ignore the common name.
    fn issue(
        &self,
        name: &str,
        key: &impl PublicKeyData,
        purpose: ExtendedKeyUsagePurpose,
    ) -> Result<Certificate, Error> {
        let mut parameters = parameters(name);
        parameters.is_ca = IsCa::ExplicitNoCa;
        parameters.extended_key_usages = vec![purpose];
        parameters.use_authority_key_identifier_extension = true;
        parameters
            .signed_by(key, &Issuer::new(authority_parameters(), &self.key))
            .map_err(Error::Certificate)
    }

    fn bundle(&self, key: &KeyPair, certificate: &Certificate) -> String {
        key.serialize_pem() + &certificate.pem() + &self.certificate
    }
}
