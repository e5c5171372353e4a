//! The resource's parameters and meta attributes.

use std::path::PathBuf;
use std::time::Duration;

use cib_text::without_number;

use crate::error::{Exit, Result};
use crate::rules::Node;

pub const METADATA: &str = include_str!("metadata.xml");

fn variable(name: &str) -> Option<String> {
    std::env::var(name).ok().filter(|value| !value.is_empty())
}

fn parameter(name: &str) -> Option<String> {
    variable(&format!("OCF_RESKEY_{name}"))
}

pub fn meta(name: &str) -> String {
    parameter(&format!("CRM_meta_{name}")).unwrap_or_default().trim().to_owned()
}

fn boolean(name: &str) -> Option<bool> {
    match parameter(name).unwrap_or_default().to_ascii_lowercase().as_str() {
        "true" | "yes" | "on" | "y" | "1" => Some(true),
        "false" | "no" | "off" | "n" | "0" | "" => Some(false),
        _ => None,
    }
}

/// Reading them never fails, because a probe and a stop must work with invalid values.
pub struct Parameters {
    pub name: String,
    pub node: Node,
    pub bindir: PathBuf,
    pub pgdata: PathBuf,
    pub config: PathBuf,
    pub logfile: PathBuf,
    pub user: String,
    hosts: String,
    conninfo: String,
    pub rejoin: bool,
    pub asynchronous: bool,
    pub copies: usize,
    pub timeout: Duration,
    /// Zero except in a recurring monitor.
    pub interval: Duration,
    /// Beside the data directory, because `pg_rewind` deletes unknown files inside it.
    pub work: PathBuf,
    pub run: PathBuf,
}

impl Parameters {
    pub fn from_environment() -> Parameters {
        let instance = variable("OCF_RESOURCE_INSTANCE").unwrap_or("default".into());
        let name = without_number(&instance).to_owned();
        let pgdata = parameter("pgdata").unwrap_or_default().trim_end_matches('/').to_owned();
        let host = || rustix::system::uname().nodename().to_string_lossy().into_owned();
        let millis = |name, default| {
            Duration::from_millis(meta(name).parse::<u32>().unwrap_or(default).into())
        };
        Parameters {
            node: parameter("CRM_meta_on_node").unwrap_or_else(host),
            bindir: parameter("bindir").unwrap_or("/usr/bin".into()).into(),
            config: parameter("config").unwrap_or(format!("{pgdata}/postgresql.conf")).into(),
            logfile: parameter("logfile")
                .unwrap_or(format!("/var/log/postgresql/{name}.log"))
                .into(),
            user: parameter("user").unwrap_or("postgres".into()),
            hosts: parameter("hosts").unwrap_or_default(),
            conninfo: parameter("conninfo").unwrap_or_default(),
            rejoin: boolean("rejoin") == Some(true),
            asynchronous: boolean("asynchronous") == Some(true),
            copies: meta("clone_max").parse().unwrap_or(0),
            timeout: millis("timeout", 60_000),
            interval: millis("interval", 0),
            work: format!("{pgdata}.rejoin").into(),
            run: format!("{}/postgresql-{name}", variable("HA_VARRUN").unwrap_or("/run".into()))
                .into(),
            pgdata: pgdata.into(),
            name,
        }
    }

    pub fn validate(&self) -> Result {
        let require = |holds, reason: &str| Exit::NotConfigured.unless(holds, reason);
        require(
            self.pgdata.is_absolute() && self.config.is_absolute(),
            "pgdata and config must be absolute paths",
        )?;
        let is_pair = |pair: &str| pair.split('=').map(str::is_empty).eq([false, false]);
        require(
            self.hosts.split_whitespace().all(is_pair),
            "hosts must be a list of NODE=ADDRESS",
        )?;
        if !self.hosts.is_empty() {
            names_a_node("hosts", |node| self.address(node).is_some())
                .map_err(|reason| Exit::InvalidHere.because(reason))?;
        }
        require(
            !self.conninfo.contains("password"),
            "conninfo is visible to all users: put the password in .pgpass",
        )?;
        ["rejoin", "asynchronous"].into_iter().try_for_each(|name| {
            require(boolean(name).is_some(), &format!("{name} must be true or false"))
        })
    }

    pub fn validate_clone(&self) -> Result {
        Exit::NotConfigured.unless(
            boolean("CRM_meta_notify") == Some(true)
                && meta("promoted_max") == "1"
                && self.copies > 0,
            format!("{} must be a promotable clone with notify=true and promoted-max=1", self.name),
        )
    }

    fn address(&self, node: &str) -> Option<&str> {
        let mut pairs = self.hosts.split_whitespace().filter_map(|pair| pair.split_once('='));
        pairs.find(|(name, _)| name.eq_ignore_ascii_case(node)).map(|(_, address)| address)
    }

    pub fn conninfo(&self, node: &str) -> String {
        format!(
            "user=replicator dbname=postgres connect_timeout=2 keepalives_idle=5 keepalives_interval=1 \
             tcp_user_timeout=10000 {} host={}",
            self.conninfo,
            self.address(node).unwrap_or(node)
        )
    }

    pub fn see_log(&self, problem: &str) -> String {
        format!("{problem}; see {}", self.logfile.display())
    }
}

/// Only the cluster passes the list of nodes.
pub fn names_a_node(
    setting: &str,
    names: impl Fn(&str) -> bool,
) -> std::result::Result<(), String> {
    let all = meta("notify_all_uname");
    match all.is_empty() || all.split_whitespace().any(names) {
        true => Ok(()),
        false => Err(format!("{setting} names none of the nodes {all}")),
    }
}
