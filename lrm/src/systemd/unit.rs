//! Names of units, and the file that overrides settings of a unit while the cluster runs it.

use std::fmt;
use std::path::{Path, PathBuf};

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

/// The drop-in directory for a unit's override file, below systemd's runtime directory `run`.
#[must_use]
pub fn override_directory(run: &Path, unit: &UnitName) -> PathBuf {
    run.join(format!("{unit}.d"))
}

/// The units that may run the cluster on this machine.
const CLUSTER: [&str; 3] = ["pacemaker.service", "pacemaker_remote.service", "understudy.service"];

/// The content of the drop-in override file for a cluster-managed unit. It makes systemd stop the cluster before the
/// unit, and disables automatic restarts of a service.
#[must_use]
pub fn override_text(unit: &UnitName) -> String {
    override_text_for(unit, None)
}

/// The content of the drop-in override file for a cluster-managed unit, like [`override_text`]. `own` names the systemd
/// unit in which the cluster itself runs, if known.
#[must_use]
pub fn override_text_for(unit: &UnitName, own: Option<&str>) -> String {
    let own = own.filter(|own| !CLUSTER.contains(own) && *own != unit.as_str());
    let cluster: Vec<&str> = CLUSTER.into_iter().chain(own).collect();
    let mut text =
        format!("[Unit]\nDescription=Cluster Controlled {unit}\nBefore={}\n", cluster.join(" "));
    if unit.as_str().ends_with(".service") {
        text += "\n[Service]\nRestart=no\n";
    }
    text
}

/// Extracts the name of a process's systemd service unit from the content of its `/proc/PID/cgroup`.
#[must_use]
pub fn service_of(cgroups: &str) -> Option<&str> {
    // Of version 2, or of systemd's own hierarchy in version 1. It may use either where both are there.
    let mut paths = cgroups.lines().filter_map(|line| {
        line.strip_prefix("0::").or_else(|| Some(line.split_once(":name=systemd:")?.1))
    });
    let name = paths.find_map(|path| path.rsplit('/').find(|part| part.ends_with(".service")))?;
    // systemd puts this before names that would mean something to the kernel.
    Some(name.strip_prefix('_').unwrap_or(name))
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
    fn unit_files_become_agents() {
        let files = ["/lib/s/b.service", "/lib/s/A.timer", "/lib/s/x.target", "c@.service"];
        assert_eq!(unit_agents(files), ["A.timer", "b", "c@"]);
    }

    #[test]
    fn the_override_forbids_restarts_of_services_only() {
        let service = override_text(&UnitName::for_action("web"));
        assert_eq!(
            service,
            "[Unit]\nDescription=Cluster Controlled web.service\n\
             Before=pacemaker.service pacemaker_remote.service understudy.service\n\n\
             [Service]\nRestart=no\n"
        );
        assert!(!override_text(&UnitName::for_action("web.timer")).contains("[Service]"));
    }

    #[test]
    fn the_unit_of_the_cluster_is_stopped_first_whatever_its_name() {
        let cases = [
            ("0::/system.slice/ha.service\n", Some("ha.service")),
            ("0::/system.slice/system-ha.slice/ha@1.service/agents\n", Some("ha@1.service")),
            ("0::/system.slice/_memory.service\n", Some("memory.service")),
            ("4:memory:/x.service\n1:name=systemd:/system.slice/ha.service\n", Some("ha.service")),
            ("1:name=systemd:/\n0::/system.slice/ha.service\n", Some("ha.service")),
            ("0::/user.slice/user-0.slice/session-1.scope\n", None),
            ("0::/\n", None),
            ("", None),
        ];
        for (cgroups, expected) in cases {
            assert_eq!(service_of(cgroups), expected, "{cgroups}");
        }
        let web = UnitName::for_action("web");
        let line = |own| {
            let text = override_text_for(&web, own);
            text.lines().find_map(|line| line.strip_prefix("Before=").map(str::to_owned)).unwrap()
        };
        let known = "pacemaker.service pacemaker_remote.service understudy.service";
        assert_eq!(line(Some("ha.service")), format!("{known} ha.service"));
        assert_eq!(line(Some("understudy.service")), known);
        assert_eq!(line(None), known);
    }
}
