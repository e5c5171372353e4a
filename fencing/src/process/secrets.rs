//! Secret fence device parameters, which are stored in files so that readers of the cluster configuration cannot see
//! them.

use std::path::PathBuf;

use agent_process::secrets::{self, MAX_SECRET, PLACEHOLDER};

use crate::name::DeviceId;
use crate::secret::Parameters;

/// Where secrets are kept, one directory for each resource.
pub const SECRETS_DIRECTORY: &str = cib_text::pacemaker::SECRETS_DIRECTORY;

/// Why a secret cannot be used. No variant holds the secret.
#[derive(Debug, thiserror::Error)]
pub enum SecretError {
    /// A file cannot be read.
    #[error("{}: {error}", path.display())]
    Read {
        /// Path of the file.
        path: PathBuf,
        /// The underlying I/O error.
        error: std::io::Error,
    },
    /// A file is too long.
    #[error("{}: the secret is longer than {MAX_SECRET} bytes", path.display())]
    TooLong {
        /// Path of the file.
        path: PathBuf,
    },
    /// The value does not match its checksum.
    #[error("the secret `{name}` of {device} does not match its checksum")]
    Checksum {
        /// Id of the device.
        device: DeviceId,
        /// Name of the parameter.
        name: String,
    },
    /// The parameter name is not a plain file name.
    #[error("invalid secret name `{name}`; expected a plain file name")]
    Name {
        /// Name of the parameter.
        name: String,
    },
}

/// The directory that holds the secrets of all devices.
#[derive(Debug, Clone)]
pub struct SecretStore {
    root: PathBuf,
}

impl SecretStore {
    /// Creates a store that reads secret parameters from files below `root`.
    pub fn new(root: impl Into<PathBuf>) -> Self {
        Self { root: root.into() }
    }

    /// Returns the parameters with every placeholder replaced by its secret, and the names of the replaced parameters.
    pub fn reveal(
        &self,
        device: &DeviceId,
        parameters: &Parameters,
    ) -> Result<(Parameters, Vec<String>), SecretError> {
        let (mut revealed, mut names) = (parameters.clone(), Vec::new());
        for (name, value) in parameters.iter() {
            if value.expose() == PLACEHOLDER {
                revealed.set(name, self.read(device, name)?);
                names.push(name.to_owned());
            }
        }
        Ok((revealed, names))
    }

    fn read(&self, device: &DeviceId, name: &str) -> Result<String, SecretError> {
        let name = || name.to_owned();
        secrets::read(&self.root, device.as_str(), &name()).map_err(|error| match error {
            secrets::SecretError::Read { path, error } => SecretError::Read { path, error },
            secrets::SecretError::TooLong { path } => SecretError::TooLong { path },
            secrets::SecretError::Checksum => {
                SecretError::Checksum { device: device.clone(), name: name() }
            }
            secrets::SecretError::Name => SecretError::Name { name: name() },
        })
    }
}

/// The redactor for a run: whatever is sensitive by name, and whatever came from the store.
pub fn redactor(parameters: &Parameters, revealed: &[String]) -> crate::secret::Redactor {
    let mut hidden = parameters.clone();
    for (index, value) in revealed.iter().filter_map(|name| parameters.get(name)).enumerate() {
        hidden.set(format!("password {index}"), value);
    }
    hidden.redactor()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn marks_are_replaced_and_checked() {
        let root = tempfile::tempdir().unwrap();
        let directory = root.path().join("pdu");
        std::fs::create_dir(&directory).unwrap();
        std::fs::write(directory.join("login"), "hunter2\n").unwrap();
        let digest = cib_text::digest::md5_hex("hunter2");
        std::fs::write(directory.join("login.sign"), format!("{digest}\n")).unwrap();
        let store = SecretStore::new(root.path());
        let device = DeviceId::new("pdu").unwrap();
        let parameters = Parameters::new().with("login", "lrm://").with("ip", "lrm:// no");
        let (revealed, names) = store.reveal(&device, &parameters).unwrap();
        assert_eq!(revealed.get("login"), Some("hunter2"));
        assert_eq!(revealed.get("ip"), Some("lrm:// no"));
        let text = redactor(&revealed, &names).apply("login=hunter2".into());
        assert_eq!(text, "login=<hidden>");

        std::fs::write(directory.join("login.sign"), "0").unwrap();
        let error = store.reveal(&device, &parameters).unwrap_err();
        assert!(matches!(error, SecretError::Checksum { .. }));
        assert!(!error.to_string().contains("hunter2"));
        let missing = Parameters::new().with("other", "lrm://");
        assert!(matches!(store.reveal(&device, &missing), Err(SecretError::Read { .. })));
        let outside = Parameters::new().with("../x", "lrm://");
        assert!(matches!(store.reveal(&device, &outside), Err(SecretError::Name { .. })));
    }
}
