//! The variables that a cluster node sets for resource, fence and alert agents.

use std::ffi::OsString;

use cluster_ipc::endpoint::DIRECTORY_VARIABLE;
use cpg::configuration::{Debug, Facility, Logging};
use lrm::invocation::{daemon_environment, log_environment};

use crate::directories::pacemaker_log;
use crate::settings::{Places, default_state};

/// What Pacemaker 2.1 sets on a cluster node, with both the prefixes `HA_` and `PCMK_`.
const STACK: [(&str, &str); 3] =
    [("cluster_type", "corosync"), ("quorum_type", "corosync"), ("mcp", "true")];

pub(crate) fn of_node(places: &Places, logging: &Logging) -> Vec<(String, Option<OsString>)> {
    let (given, configured) = (&places.log, &logging.global);
    let inherited = |name: &str| std::env::var(name).ok().filter(|value| !value.is_empty());
    let own_facility = configured.syslog_facility.filter(|_| configured.to_syslog != Some(false));
    // A node with its own state directory, as in the demo, does not write to the host's logs.
    let usual = (places.state == default_state()).then_some("daemon");
    let facility = given.facility.clone().or_else(|| inherited("PCMK_logfacility"));
    let facility = facility.as_deref().or(own_facility.as_ref().map(Facility::name)).or(usual);

    let own_file = configured.logfile.clone().filter(|_| configured.to_logfile == Some(true));
    let file = given.file.clone().or_else(|| pacemaker_log(&places.state));
    let file = file.and_then(|path| path.into_os_string().into_string().ok());
    let file = file.or_else(|| inherited("PCMK_logfile")).or(own_file);

    let debug = given.debug.unwrap_or(configured.debug.is_some_and(|debug| debug != Debug::Off));
    let mut variables = log_environment(facility, file.as_deref(), debug);
    variables
        .extend(daemon_environment("pacemaker-execd", debug, |name| inherited(name).is_some()));
    let mut set = |name: String, value: OsString| variables.push((name, Some(value)));
    for (name, value) in STACK {
        set(format!("HA_{name}"), value.into());
        set(format!("PCMK_{name}"), value.into());
    }
    set("PCMK_watchdog".to_owned(), places.watchdog.is_some().to_string().into());
    if let Some(path) = &places.ipc_directory {
        set(DIRECTORY_VARIABLE.to_owned(), path.into());
    }
    variables
}

#[cfg(test)]
mod tests {
    use std::path::PathBuf;

    use cpg::configuration::ConfigurationMap;

    use super::*;
    use crate::settings::LogSettings;

    /// Agents log where the node does; what the command line says wins.
    #[test]
    fn agents_are_told_where_the_configuration_has_the_node_log() {
        let text = "logging {\n to_logfile: yes\n logfile: /log\n syslog_facility: local2\n debug: on\n}\n";
        let map = ConfigurationMap::parse("corosync.conf", text.as_bytes()).unwrap();
        let logging = Logging::read(&map).unwrap();
        let places = |log| Places {
            config: PathBuf::new(),
            name: None,
            state: PathBuf::new(),
            ocf_root: PathBuf::new(),
            fence_agents: PathBuf::new(),
            ipc_directory: None,
            schema: String::new(),
            watchdog: None,
            log,
        };
        let told = |log: LogSettings, logging: &Logging| -> Vec<String> {
            let told = of_node(&places(log), logging).into_iter();
            let mut told: Vec<String> = told
                .filter(|(name, _)| name.starts_with("HA_") && name.to_lowercase().contains("log"))
                .map(|(name, value)| format!("{name}={}", value.unwrap().display()))
                .collect();
            told.sort_unstable();
            told
        };
        let everything = |facility: &str, file: &str| {
            [
                format!("HA_DEBUGLOG={file}"),
                format!("HA_LOGFACILITY={facility}"),
                format!("HA_LOGFILE={file}"),
                format!("HA_logfacility={facility}"),
                format!("HA_logfile={file}"),
            ]
        };
        assert_eq!(told(LogSettings::default(), &logging), everything("local2", "/log"));
        let (facility, file) = (Some("user".to_owned()), Some("/mine".into()));
        let given = LogSettings { facility, file, debug: None };
        assert_eq!(told(given, &logging), everything("user", "/mine"));
        assert_eq!(told(LogSettings::default(), &Logging::default()), [] as [&str; 0]);
        let quiet = LogSettings { debug: Some(false), ..LogSettings::default() };
        assert!(!told(quiet, &logging).iter().any(|told| told.starts_with("HA_DEBUGLOG")));

        // The node of the machine has syslog, though `corosync.conf` names no facility.
        let usual = Places { state: default_state().into(), ..places(LogSettings::default()) };
        let facility = ("HA_LOGFACILITY".to_owned(), Some("daemon".into()));
        assert!(of_node(&usual, &Logging::default()).contains(&facility));
    }
}
