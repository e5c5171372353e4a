//! Names of units.

use std::fmt;

const EXTENSIONS: [&str; 5] = [".service", ".socket", ".mount", ".timer", ".path"];

/// The name of a unit that an agent type stands for.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct UnitName(String);

impl UnitName {
    /// The systemd unit on which actions of the agent type `kind` operate.
    #[must_use]
    pub fn for_action(kind: &str) -> Self {
        match EXTENSIONS.into_iter().find(|extension| kind.ends_with(extension)) {
            Some(extension) => {
                let stem = &kind[..kind.len() - extension.len()];
                let instance = if stem.ends_with('@') { "pacemaker" } else { "" };
                Self(format!("{stem}{instance}{extension}"))
            }
            None => Self(format!("{kind}.service")),
        }
    }

    /// The mount unit of a directory, as `systemd-escape --path --suffix=mount` names it.
    #[must_use]
    pub fn for_mount(directory: &str) -> Self {
        let parts = Vec::from_iter(directory.split('/').filter(|part| !matches!(*part, "" | ".")));
        let path = parts.join("/");
        let escaped = path.bytes().enumerate().map(|(at, byte)| match byte {
            b'/' => "-".to_owned(),
            b'.' if at > 0 => ".".to_owned(),
            _ if byte.is_ascii_alphanumeric() || b":_".contains(&byte) => char::from(byte).into(),
            _ => format!("\\x{byte:02x}"),
        });
        Self(String::from_iter(escaped) + ".mount")
    }

    /// The unit to query to check that the agent type exists. For a template, this is an instance of it.
    #[must_use]
    pub fn for_existence(kind: &str) -> Self {
        if kind.ends_with('@') {
            Self(format!("{kind}pacemaker.service"))
        } else {
            Self::for_action(kind)
        }
    }

    /// The name with its extension, such as `web.service`.
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// Whether the name is safe to use in a path, with no directory traversal.
    #[must_use]
    pub fn is_plain(&self) -> bool {
        !self.0.contains('/') && !self.0.starts_with('.')
    }

    /// Whether systemd can load a unit of this name. A template is none.
    pub(crate) fn is_valid(&self) -> bool {
        let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b":-_.\\@".contains(&byte);
        self.0.len() <= 255
            && self.0.bytes().all(is_allowed)
            && !self.0.starts_with(['.', '@'])
            && !self.0.contains("@.")
    }
}

impl fmt::Display for UnitName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// Converts a list of systemd unit files to the agent types usable as resources, sorted ignoring case.
#[must_use]
pub fn unit_agents<'a>(files: impl IntoIterator<Item = &'a str>) -> Vec<String> {
    let mut agents: Vec<String> = files
        .into_iter()
        .map(|file| file.rsplit('/').next().unwrap_or(file))
        .filter(|name| EXTENSIONS.iter().any(|extension| name.ends_with(extension)))
        .map(|name| name.strip_suffix(".service").unwrap_or(name).to_string())
        .collect();
    agents.sort_by_key(|name| name.to_lowercase());
    agents
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn types_name_units() {
        let cases = [
            ("nginx", "nginx.service", "nginx.service"),
            ("nginx.service", "nginx.service", "nginx.service"),
            ("srv-data.mount", "srv-data.mount", "srv-data.mount"),
            ("x@.socket", "x@pacemaker.socket", "x@pacemaker.socket"),
            ("x@", "x@.service", "x@pacemaker.service"),
            ("x@a:b", "x@a:b.service", "x@a:b.service"),
        ];
        for (kind, action, existence) in cases {
            assert_eq!(UnitName::for_action(kind).as_str(), action);
            assert_eq!(UnitName::for_existence(kind).as_str(), existence);
        }
    }

    #[test]
    fn directories_name_mount_units() {
        assert_eq!(UnitName::for_mount("/srv//my-data.d/").as_str(), r"srv-my\x2ddata.d.mount");
        assert!(!UnitName::for_mount("/").is_valid());
    }

    #[test]
    fn unit_files_become_agents() {
        let files = ["/lib/s/b.service", "/lib/s/A.timer", "/lib/s/x.target", "c@.service"];
        assert_eq!(unit_agents(files), ["A.timer", "b", "c@"]);
    }
}
