//! Reads a PKCS #10 certificate request. Only its common name and its key are used.

use quorum::device::net::der::{common_name, element};
use rcgen::{PublicKeyData, SignatureAlgorithm};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateSigningRequestDer, alg_id};

const SEQUENCE: u8 = 0x30;

/// A request whose signature is valid.
pub(super) struct Request {
    pub name: String,
    key: Vec<u8>,
    algorithm: &'static SignatureAlgorithm,
}

impl PublicKeyData for Request {
    fn der_bytes(&self) -> &[u8] {
        &self.key
    }

    fn algorithm(&self) -> &'static SignatureAlgorithm {
        self.algorithm
    }
}

struct Fields<'a> {
    signed: &'a [u8],
    name: &'a str,
    key_algorithm: &'a [u8],
    key: &'a [u8],
    signature_algorithm: &'a [u8],
    signature: &'a [u8],
}

fn fields(der: &[u8]) -> Option<Fields<'_>> {
    let (_, request, _) = element(der)?;
    let (_, information, trailer) = element(request)?;
    let (_, signature_algorithm, signature) = element(trailer)?;
    let (_, _version, rest) = element(information)?;
    let (_, subject, rest) = element(rest)?;
    let (_, key_algorithm, key) = element(element(rest)?.1)?;
    // A bit string begins with the number of its unused bits.
    let bits = |bytes| element(bytes)?.1.strip_prefix(&[0]);
    Some(Fields {
        signed: &request[..request.len() - trailer.len()],
        name: std::str::from_utf8(common_name(subject)?).ok()?,
        key_algorithm,
        key: bits(key)?,
        signature_algorithm,
        signature: bits(signature)?,
    })
}

pub(super) fn parse(bytes: &[u8]) -> Result<Request, &'static str> {
    const INVALID: &str = "not a certificate request with a common name";
    let der = match bytes.first() {
        Some(&SEQUENCE) => bytes.into(),
        _ => {
            // certutil has its own label.
            let text = String::from_utf8_lossy(bytes).replace("NEW CERTIFICATE", "CERTIFICATE");
            let text = text.trim_start_matches('\u{feff}');
            CertificateSigningRequestDer::from_pem_slice(text.as_bytes()).map_err(|_| INVALID)?
        }
    };
    let fields = fields(&der).ok_or(INVALID)?;
    let supported = [
        (alg_id::RSA_ENCRYPTION, &rcgen::PKCS_RSA_SHA256),
        (alg_id::ECDSA_P256, &rcgen::PKCS_ECDSA_P256_SHA256),
        (alg_id::ECDSA_P384, &rcgen::PKCS_ECDSA_P384_SHA384),
    ];
    let found = supported.into_iter().find(|(id, _)| id.as_ref() == fields.key_algorithm);
    let (id, algorithm) = found.ok_or("unsupported key type; expected RSA, P-256 or P-384")?;
    let verifiers = rustls::crypto::aws_lc_rs::default_provider().signature_verification_algorithms;
    let is_valid = verifiers.all.iter().any(|verifier| {
        verifier.public_key_alg_id() == id
            && verifier.signature_alg_id().as_ref() == fields.signature_algorithm
            && verifier.verify_signature(fields.key, fields.signed, fields.signature).is_ok()
    });
    if !is_valid {
        return Err(
            "invalid signature; the request is damaged, uses SHA-1, or has an RSA key below 2048 bits",
        );
    }
    Ok(Request { name: fields.name.to_owned(), key: fields.key.to_vec(), algorithm })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_request_is_read_as_it_is_saved_and_refused_if_damaged() {
        let key = rcgen::KeyPair::generate().unwrap();
        let mut parameters = rcgen::CertificateParams::default();
        parameters.distinguished_name.push(rcgen::DnType::CommonName, "shop");
        let request = parameters.serialize_request(&key).unwrap();
        let (der, pem) = (request.der().to_vec(), request.pem().unwrap());
        let saved = format!("\u{feff}{}", pem.replace('\n', "\r\n"));
        let certutil = format!("Common Name: shop\n\n{}", pem.replace("CERT", "NEW CERT"));
        for bytes in [&der[..], pem.as_bytes(), saved.as_bytes(), certutil.as_bytes()] {
            let request = parse(bytes).unwrap();
            assert_eq!((&request.name[..], &request.key[..]), ("shop", key.der_bytes()));
        }
        for end in 0..der.len() {
            assert!(parse(&der[..end]).is_err());
        }
        let mut renamed = der.clone();
        renamed[der.windows(4).position(|bytes| bytes == b"shop").unwrap()] = b'c';
        assert!(parse(&renamed).is_err_and(|error| error.starts_with("invalid signature")));
    }
}
