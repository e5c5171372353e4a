//! The arbiter's files. The server runs unprivileged, so the directories and the clusters' certificates are public.

use std::collections::BTreeMap;
use std::fs::{self, File, Permissions};
use std::io;
use std::os::unix::fs::{MetadataExt, OpenOptionsExt, PermissionsExt};
use std::path::{Path, PathBuf};

use cluster_admin::files::{at, write};
use cluster_types::files::sync_parent;
use quorum::device::net::der;

use super::Error;
use super::authority::{self, Authority};

pub const DEFAULT: &str = "/var/lib/understudy-arbiter";
/// The unit's `RuntimeDirectory`.
const RUNTIME: &str = "/run/understudy-arbiter";
const AUTHORITY: &str = "authority.pem";
const SERVER: &str = "server.pem";
/// Private, because any user who can open a file can hold its lock.
const LOCK: &str = "lock";
const CLUSTERS: &str = "clusters";

pub struct Store {
    directory: PathBuf,
}

/// The right to change the store.
pub(super) struct Locked<'a> {
    store: &'a Store,
    _lock: File,
}

impl Store {
    pub fn new(directory: &Path) -> Store {
        Store { directory: directory.to_owned() }
    }

    pub(super) fn directory(&self) -> &Path {
        &self.directory
    }

    /// Whether this is the store of the systemd unit.
    pub(super) fn is_default(&self) -> bool {
        self.directory == Path::new(DEFAULT)
    }

    pub(super) fn socket(&self) -> PathBuf {
        if self.is_default() { Path::new(RUNTIME) } else { &self.directory }.join("control.sock")
    }

    /// The server's key and certificates.
    pub(super) fn server_file(&self) -> PathBuf {
        self.directory.join(SERVER)
    }

    pub(super) fn has_authority(&self) -> bool {
        [AUTHORITY, SERVER].iter().any(|name| self.directory.join(name).exists())
    }

    fn cluster_file(&self, cluster: &str) -> PathBuf {
        let escape = |byte: u8| match byte.is_ascii_alphanumeric() || b"-_".contains(&byte) {
            true => char::from(byte).to_string(),
            false => format!("%{byte:02X}"),
        };
        let name: String = cluster.bytes().map(escape).collect();
        self.directory.join(CLUSTERS).join(name + ".crt")
    }

    pub(super) fn is_enrolled(&self, cluster: &str) -> bool {
        self.cluster_file(cluster).exists()
    }

    /// Whether a cluster of this name can be enrolled.
    pub(super) fn check_new(&self, cluster: &str) -> Result<(), Error> {
        authority::check_name(cluster)?;
        if self.is_enrolled(cluster) {
            return Err(Error::AlreadyEnrolled(cluster.to_owned()));
        }
        Ok(())
    }

    /// The DER certificate of each enrolled cluster. A damaged file is reported, and affects only its own cluster.
    pub(super) fn clusters(&self, log: fn(&str)) -> Result<BTreeMap<String, Vec<u8>>, Error> {
        let directory = self.directory.join(CLUSTERS);
        let entries = match directory.read_dir() {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(BTreeMap::new()),
            entries => entries.map_err(at(&directory))?,
        };
        let mut clusters = BTreeMap::new();
        for entry in entries {
            let path = entry.map_err(at(&directory))?.path();
            if path.extension().is_none_or(|extension| extension != "crt") || !path.is_file() {
                continue;
            }
            let certificate = fs::read(&path).map_err(at(&path))?;
            match der::subject_name(&certificate).filter(|name| self.cluster_file(name) == path) {
                Some(name) => drop(clusters.insert(name, certificate)),
                None => {
                    log(&format!("ignoring {}: not a certificate of that cluster", path.display()))
                }
            }
        }
        Ok(clusters)
    }

    /// Creates the directory if necessary, and excludes other changes.
    pub(super) fn lock(&self) -> Result<Locked<'_>, Error> {
        create_public(&self.directory)?;
        let path = self.directory.join(LOCK);
        let lock =
            File::options().append(true).create(true).mode(0o600).open(&path).map_err(at(&path))?;
        lock.try_lock().map_err(|_| Error::Busy)?;
        // The previous holder may have removed the file, together with the authority.
        if lock.metadata().map_err(at(&path))?.nlink() == 0 {
            return Err(Error::Busy);
        }
        Ok(Locked { store: self, _lock: lock })
    }
}

fn create_public(directory: &Path) -> Result<(), Error> {
    if directory.exists() {
        return Ok(());
    }
    fs::create_dir_all(directory)
        .and_then(|()| fs::set_permissions(directory, Permissions::from_mode(0o755)))
        .and_then(|()| sync_parent(&std::path::absolute(directory)?))
        .map_err(|error| at(directory)(error).into())
}

impl Locked<'_> {
    /// The authority. It is created with the server's certificate if this is a new arbiter.
    pub(super) fn authority(&self) -> Result<Authority, Error> {
        let [path, server] = [AUTHORITY, SERVER].map(|name| self.store.directory.join(name));
        if !self.store.has_authority() {
            write(&path, Authority::generate()?.to_pem().as_bytes(), 0o600).map_err(at(&path))?;
        }
        let text = fs::read_to_string(&path).map_err(at(&path))?;
        let authority = Authority::from_pem(&text).map_err(io::Error::other).map_err(at(&path))?;
        if !server.exists() {
            write(&server, authority.server_credentials()?.as_bytes(), 0o600)
                .map_err(at(&server))?;
        }
        Ok(authority)
    }

    /// Undoes the creation of a new arbiter that serves no cluster.
    pub(super) fn remove_authority(&self) -> Result<(), Error> {
        let directory = &self.store.directory;
        let mut files = [SERVER, AUTHORITY, LOCK].map(|name| directory.join(name)).into_iter();
        files.try_for_each(|path| match path.exists() {
            true => fs::remove_file(&path).map_err(at(&path)),
            false => Ok(()),
        })?;
        // A directory that holds anything else stays.
        let _ = [&directory.join(CLUSTERS), directory].map(fs::remove_dir);
        Ok(())
    }

    pub(super) fn enroll(&self, cluster: &str, certificate: &[u8]) -> Result<(), Error> {
        create_public(&self.store.directory.join(CLUSTERS))?;
        let path = self.store.cluster_file(cluster);
        Ok(write(&path, certificate, 0o644).map_err(at(&path))?)
    }

    pub(super) fn forget(&self, cluster: &str) -> Result<(), Error> {
        let path = self.store.cluster_file(cluster);
        Ok(fs::remove_file(&path).and_then(|()| sync_parent(&path)).map_err(at(&path))?)
    }
}

#[cfg(test)]
mod tests {
    use quorum::device::net::Credentials;
    use quorum::device::net::server::{Identity, SERVER_NAME};

    use super::*;

    #[test]
    fn a_name_is_enrolled_once_and_stays_inside_the_store() {
        let scratch = tempfile::tempdir().unwrap();
        let store = Store::new(&scratch.path().join("state"));
        let locked = store.lock().unwrap();
        let name = "../läb 1";
        let (certificate, pem) = locked.authority().unwrap().cluster_credentials(name).unwrap();
        locked.enroll(name, certificate.der()).unwrap();
        fs::write(store.cluster_file("damaged"), "").unwrap();
        assert_eq!(
            store.clusters(|_| ()).unwrap(),
            [(name.to_owned(), certificate.der().to_vec())].into()
        );
        assert!(store.check_new(name).unwrap_err().to_string().contains("already serves"));
        for invalid in [SERVER_NAME, "", "a\nb", &"x".repeat(65)] {
            assert!(store.check_new(invalid).is_err(), "{invalid}");
        }

        let file = scratch.path().join("node.pem");
        write(&file, pem.as_bytes(), 0o600).unwrap();
        Credentials::read(&file, name).unwrap();
        Identity::from_pem(&fs::read(store.server_file()).unwrap()).unwrap();
        assert!(pem.ends_with(locked.authority().unwrap().certificate_pem()), "it is created once");
        locked.forget(name).unwrap();
        store.check_new(name).unwrap();
    }

    #[test]
    fn a_lost_authority_is_not_replaced_beside_a_server_certificate() {
        let scratch = tempfile::tempdir().unwrap();
        let store = Store::new(scratch.path());
        let locked = store.lock().unwrap();
        locked.authority().unwrap();
        fs::remove_file(scratch.path().join(AUTHORITY)).unwrap();
        assert!(locked.authority().is_err_and(|error| error.to_string().contains(AUTHORITY)));
    }
}
