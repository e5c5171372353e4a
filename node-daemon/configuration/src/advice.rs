//! Suggested fixes for configuration errors that prevent a node from starting.

use std::io::ErrorKind;

use cpg::configuration::ConfigurationError;
use cpg::configuration::WrittenAddress;
use cpg::driver::{KeyFileError, LoadError};

use crate::SettingsError;
use crate::{program, staged};

/// A suggested fix for the error, as a sentence for the administrator, if one is known.
pub fn next_step(error: &SettingsError) -> Option<String> {
    match error {
        SettingsError::Read { path, .. } if !path.exists() && staged::retired(path).exists() => {
            Some(format!(
                "this node was removed from its cluster, and must not start with {}; disable its \
                 services, or join a cluster",
                staged::retired(path).display()
            ))
        }
        SettingsError::Read { path, source } if source.kind() == ErrorKind::NotFound => {
            let program = program::name();
            let directory = path.parent().unwrap_or(path).display();
            Some(format!(
                "create a cluster with `{program} init`, or add this host to one with `{program} join`; or \
                 write the same corosync.conf in {directory} on every node, starting from \
                 `{program} check --example`"
            ))
        }
        SettingsError::Read { source, .. } if source.kind() == ErrorKind::PermissionDenied => {
            Some("run it as root".to_owned())
        }
        SettingsError::Key(LoadError::KeyFile(error)) => about_key(error),
        _ => about_node_list(mistake(error)?),
    }
}

pub(crate) fn mistake(error: &SettingsError) -> Option<&ConfigurationError> {
    match error {
        SettingsError::Configuration(error) => Some(error.unplaced()),
        _ => None,
    }
}

fn about_node_list(mistake: &ConfigurationError) -> Option<String> {
    Some(match mistake {
        ConfigurationError::Unlisted => format!(
            "no nodelist entry matches this host: give its entry `name: {}`, or an address of this host as ring0_addr, or \
             select an entry with --name",
            crate::settings::host_name()
        ),
        ConfigurationError::Unresolved(written) if WrittenAddress::parse(written).name().is_some() => {
            "this machine cannot resolve the name to an address that totem.ip_version allows: write an IP address, or add \
             the name to /etc/hosts on every node"
                .to_owned()
        }
        ConfigurationError::Unresolved(_) => {
            "write a host name, or an address that totem.ip_version allows, without quotes, prefix length, port or comment"
                .to_owned()
        }
        ConfigurationError::MixedFamilies { .. } => {
            "give each link addresses of one family; for host names, totem.ip_version selects it".to_owned()
        }
        ConfigurationError::NoNodes => {
            format!("list the nodes in a section nodelist; `{} check --example` shows one", program::name())
        }
        _ => return None,
    })
}

fn about_key(error: &KeyFileError) -> Option<String> {
    Some(match error {
        KeyFileError::Open { path, source } if source.kind() == ErrorKind::NotFound => format!(
            "make a key with `{1} keygen {0}` on one node, and copy it to the others; or send in \
             clear, as corosync does where `crypto_cipher` is not set, with `crypto_cipher: none` and \
             `crypto_hash: none` in the section totem",
            path.display(),
            program::name()
        ),
        KeyFileError::Open { source, .. } | KeyFileError::Read { source, .. } => {
            (source.kind() == ErrorKind::PermissionDenied).then(|| "run it as root".to_owned())?
        }
        KeyFileError::Permissions { path, .. } => format!("chmod 400 {}", path.display()),
        KeyFileError::Owner { path, .. } => format!("chown root {}", path.display()),
        KeyFileError::Short { path, .. } | KeyFileError::Key { path, .. } => {
            format!("make a new key with `{} keygen --force {}`", program::name(), path.display())
        }
    })
}
