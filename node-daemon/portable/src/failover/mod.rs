//! Recovers the configuration from the directory of a stopped `cluster-failover` daemon, as releases 0.2.0 to 0.5.0
//! stored it. Nothing is written there.
//!
//! The stored types are repeated here, because `cluster-member` needs Unix and `protoc`, and would add Raft to every
//! binary. They describe files that no release writes any more, so they never change.

mod ledger;
mod log;

use std::fs::{self, File, TryLockError};
use std::io::{self, Read};
use std::path::Path;

use cib_model::settings::{ClusterOption, EditError, Editor, Scope};
use cib_model::{DateTime, Document, Element};

use self::ledger::Ledger;
use self::log::Log;

/// The messages do not name the directory.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("{}", cluster_policy::input::cause(.0))]
    Io(#[from] io::Error),
    #[error("a daemon is running in this directory; stop it first")]
    Running,
    #[error("the log is damaged: {0}; export another node's directory")]
    Damaged(String),
    #[error("this node never joined a cluster; export another node's directory")]
    NeverJoined,
    #[error("this is a log of cluster-member, but not of cluster-failover: {0}")]
    OtherProgram(String),
    #[error("the stored CIB is invalid: {0}")]
    Cib(String),
    #[error("failed to set no-quorum-policy: {0}")]
    Edit(#[from] EditError),
}

#[derive(Debug)]
pub struct Recovered {
    /// Without a status, and with the `no-quorum-policy` that was in effect.
    pub cib: Document,
    pub notes: Vec<String>,
    pub warnings: Vec<String>,
}

/// Reads a node's directory, or a copy of its file `log`. `None` if `path` is neither.
pub fn read(path: &Path) -> Result<Option<Recovered>, Error> {
    let file = if path.is_dir() { path.join("log") } else { path.to_owned() };
    // Reading from a pipe would take the input from the next reader.
    if path == Path::new("-") || !file.is_file() {
        return Ok(None);
    }
    let mut start = Vec::new();
    match File::open(&file) {
        Ok(opened) => drop(opened.take(log::MAGIC.len() as u64).read_to_end(&mut start)?),
        Err(_) if !file.with_file_name("lock").exists() => {}
        Err(error) => return Err(error.into()),
    }
    if start.is_empty() && file.with_file_name("lock").exists() {
        return Err(Error::Damaged("it is empty".to_owned()));
    }
    if start != log::MAGIC {
        return Ok(None);
    }
    // The files beside a copy with another name describe another log.
    let beside = |name| file.ends_with("log").then(|| file.with_file_name(name));
    if let Some(Ok(lock)) = beside("lock").map(File::open)
        && let Err(TryLockError::WouldBlock) = lock.try_lock_shared()
    {
        return Err(Error::Running);
    }
    if let Some(Ok(reason)) = beside("corrupt").map(fs::read_to_string) {
        return Err(Error::Damaged(format!("its daemon marked it as corrupt ({reason})")));
    }
    let synced = beside("synced").and_then(|path| fs::read(path).ok()).unwrap_or_default();
    recover(&Log::parse(&cluster_policy::input::read(&file)?, &synced)?).map(Some)
}

fn recover(log: &Log) -> Result<Recovered, Error> {
    let mut ledger = Ledger::decode(log.state)?;
    let (mut warnings, mut committed_epoch) = (Vec::new(), ledger.epoch);
    for command in &log.commands {
        ledger.apply(command.bytes)?;
        if command.is_committed {
            committed_epoch = ledger.epoch;
        }
    }
    // A node stores the commit index later than the entries, so these may have been acknowledged.
    if ledger.epoch > committed_epoch {
        let time = DateTime::from_epoch(ledger.configured_at, 0).ctime();
        warnings.push(format!(
            "the policy includes {} change(s), the last of {time} UTC, that this node did not know to be committed; \
             the cluster may never have applied them, so compare with the other nodes' directories",
            ledger.epoch - committed_epoch
        ));
    }
    if log.is_torn {
        let text = "the log ends in an incomplete or damaged record, so later changes may be missing; \
                    compare with the other nodes' directories";
        warnings.push(text.to_owned());
    }
    let active = Vec::from_iter(ledger.active_nodes());
    if !active.is_empty() {
        warnings.push(format!(
            "the log shows no clean shutdown or fencing of {}; make sure that no resource still runs there",
            active.join(", ")
        ));
    }
    let ids = Vec::from_iter(ledger.names.iter().map(|(id, name)| format!("{name}={id}")));
    let mut notes = vec![
        format!(
            "this cluster-failover log ends at term {}, entry {}; a node that stopped early lacks later changes, \
             so use the directory with the highest term, and then the highest entry",
            log.end.term, log.end.index
        ),
        format!("node ids: {}", ids.join(" ")),
    ];

    let mut cib = Document::parse(&ledger.cib).map_err(|error| Error::Cib(error.to_string()))?;
    if let Some(status) = cib.root().child("status").map(Element::id) {
        cib.remove_children(status);
    }
    if let Some((name, value)) = cib_model::configuration::watchdog::wait(&cib) {
        warnings.push(format!(
            "{name} is {value}; remove it from the policy, and use `enable_watchdog` for watchdog fencing"
        ));
    }
    let (mut editor, option) = (Editor::unconditional(&cib), ClusterOption::NoQuorumPolicy.name());
    let stored = editor.settings().options().configured(option).map(|(_, it)| it.to_lowercase());
    let effective = match stored.as_deref() {
        None | Some("ignore") => Some("freeze"),
        Some("fence" | "suicide") => Some("stop"),
        Some(_) => None,
    };
    if let Some(value) = effective {
        editor.set(Scope::Cluster, option, value)?;
        let stored = stored.as_deref().unwrap_or("not set");
        notes.push(format!("{option} was {stored}, which cluster-failover treated as {value}"));
    }
    Ok(Recovered { cib: editor.into_cib(), notes, warnings })
}
