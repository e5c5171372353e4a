//! The key for remote nodes. A cluster node reads it only when it connects to one.

use std::io::ErrorKind::{NotFound, PermissionDenied};
use std::path::Path;

use lrm::remote::{KEY_FILE, KeyError, PresharedKey};

use super::{Environment, Findings};

pub(super) fn check(environment: &Environment, findings: &mut Findings) {
    let path = environment.get("PCMK_authkey_location").unwrap_or(KEY_FILE);
    match PresharedKey::read(Path::new(path)) {
        Ok(_) => {}
        // Most clusters have no remote nodes, and a user other than root cannot tell.
        Err(KeyError::File(_, error)) if error.kind() == NotFound && path == KEY_FILE => {}
        Err(KeyError::File(_, error)) if error.kind() == PermissionDenied => {}
        Err(error) => {
            findings.warning(format!("this node cannot connect to remote nodes: {error}"))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_unusable_key_is_named() {
        let key = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&key, "secret").unwrap();
        for (path, warnings) in
            [(key.path().to_str().unwrap(), 0), ("/dev/zero", 1), ("/dev/none", 1)]
        {
            let mut findings = Findings::default();
            check(&Environment::from_iter([("PCMK_authkey_location", path)]), &mut findings);
            assert_eq!(findings.warnings().len(), warnings, "{path}");
        }
    }
}
