//! Queries through `psql`, so that authentication and `conninfo` work as they do for replication.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::process::Command;
use std::time::Duration;

use serde::Deserialize;

use super::command::{Run, SECOND};
use super::data::Data;
use super::server::Server;
use crate::error::{Context, Error, Exit, Result, failed};
use crate::rules::facts::Facts;
use crate::rules::history::{History, Lsn, Timeline, Wal, parse_lsn};
use crate::rules::{Node, System};

/// All that the queries depend on, and that the files, a role or a database could set otherwise. The search path keeps
/// the objects of other users out of a superuser's queries. A replica rejects every query at the level `serializable`.
const OPTIONS: &str = r"--search_path=pg_catalog --role=none --default_transaction_isolation=read\ committed
    --standard_conforming_strings=on --client_min_messages=error --jit=off --statement_timeout=0 --lock_timeout=0
    --idle_session_timeout=0 --idle_in_transaction_session_timeout=0";

/// Another node's server.
pub struct Peer {
    pub node: Node,
    pub system: System,
    /// What it can send.
    pub wal: Wal,
    pub facts: PeerFacts,
}

/// The result of `peer.sql`.
#[derive(Deserialize)]
pub struct PeerFacts {
    pub is_replica: bool,
    latest_timeline: Timeline,
    history: String,
    pub checkpoint_timeline: Timeline,
    pub oldest_segment: String,
    /// `None` until a replica has replayed the WAL that it had at its start, and has asked for more.
    pub received: Option<Lsn>,
    pub started: String,
    pub slots: Vec<String>,
    /// Whether a logical slot asks to be copied to the replicas.
    pub has_failover_slots: bool,
    /// The limits that it has from its own files.
    pub limits: BTreeMap<String, u64>,
    /// The oldest position of our slots.
    pub needed: Option<Lsn>,
    pub tablespaces: Vec<PathBuf>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Ping {
    /// It accepts connections, although it may refuse ours.
    Alive,
    /// It starts, stops or recovers from a crash.
    Busy,
    Silent,
}

impl Server<'_> {
    /// The argument of `env` that pins the settings of a connection.
    pub fn options(self) -> String {
        let since_17 =
            if Data(self.0).major_version() >= Some(17) { "--transaction_timeout=0" } else { "" };
        format!("PGOPTIONS={OPTIONS} {since_17}")
    }

    fn psql(self) -> Command {
        let mut command = self.0.as_user("env");
        command.arg(self.options()).arg(self.0.bindir.join("psql"));
        command.args(["-XAtqw", "-v", "ON_ERROR_STOP=1"]);
        command
    }

    fn socket(self) -> Result<[String; 4]> {
        let postmaster = self.postmaster().ok_or_else(|| failed("PostgreSQL is not running"))?;
        Ok(["-h".into(), postmaster.socket, "-p".into(), postmaster.port])
    }

    pub fn sql(self, query: &str) -> Result<String> {
        self.sql_within(self.0.timeout, query)
    }

    /// Falls back to a replication connection, which does not count towards `max_connections`.
    pub fn sql_within(self, timeout: Duration, query: &str) -> Result<String> {
        // Callers poll, and two refused logins each time would slow down the recovery.
        Exit::Failed.unless(!self.is_starting(), "the database system is starting up")?;
        let run = |database| {
            self.psql()
                .args(self.socket()?)
                .args(["-d", database, "-c", query])
                .text_within(timeout)
        };
        run("postgres").or_else(|error| match error.reason.starts_with("connection to server") {
            true => run("dbname=postgres replication=database").map_err(|_| error),
            false => Err(error),
        })
    }

    pub fn facts(self) -> Result<Facts> {
        serde_json::from_str(&self.sql(include_str!("facts.sql"))?)
            .context("unexpected answer from PostgreSQL")
    }

    pub fn ping(self) -> Ping {
        let Ok(socket) = self.socket() else { return Ping::Silent };
        let timeout = format!("--timeout={}", self.0.timeout.as_secs());
        let status = self
            .0
            .tool("pg_isready")
            .args(socket)
            .args(["-q", "-d", "postgres", &timeout])
            .status();
        match status.ok().and_then(|status| status.code()) {
            Some(0) => Ping::Alive,
            Some(1) => Ping::Busy,
            _ => Ping::Silent,
        }
    }

    fn remote(self, node: &str, replication: &str, queries: &[&str]) -> Result<String> {
        let mut command = self.psql();
        command.args(["-d", &format!("{} replication={replication}", self.0.conninfo(node))]);
        command
            .args(["-c", "IDENTIFY_SYSTEM"])
            .args(queries.iter().flat_map(|query| ["-c", query]));
        command.text_within((self.0.timeout / 4).max(3 * SECOND)).map_err(brief)
    }

    /// Uses a replication connection, because commits that wait for a replica can occupy all others.
    pub fn peer(self, node: &str) -> Result<Peer> {
        let text = self.remote(node, "database", &[include_str!("peer.sql")])?;
        let parse = || {
            let (identity, facts) = text.split_once('\n')?;
            let facts: PeerFacts = serde_json::from_str(facts).ok()?;
            let [system, timeline, end, _] = Vec::from_iter(identity.split('|'))[..] else {
                return None;
            };
            let history = History::parse(facts.latest_timeline, &facts.history)
                .up_to(timeline.parse().ok()?)?;
            let wal = Wal { history, end: parse_lsn(end)? };
            Some(Peer { node: node.to_owned(), system: system.parse().ok()?, wal, facts })
        };
        parse().ok_or_else(|| failed("unexpected answer"))
    }

    pub fn primary(self, node: &str) -> Result<Peer> {
        self.peer(node)
            .and_then(|peer| {
                if peer.facts.is_replica { Err(failed("it is in recovery")) } else { Ok(peer) }
            })
            .context(format!("cannot query the primary on {node}"))
    }

    /// Whether the peer's WAL has the same bytes just before `end`; `None` if either no longer has them. Equal timelines
    /// do not prove that: a restored copy that is started by hand continues its timeline.
    pub fn has_same_wal(self, peer: &Peer, own: &Wal, end: Lsn) -> Result<Option<bool>> {
        let wal = Data(self.0).control()?.wal;
        let sample = wal.sample(&own.history, end).context("cannot read the WAL")?;
        let Some((begin, bytes)) = sample else { return Ok(None) };
        // The bytes are the users' data, so they stay out of the query, which `ps` and logs show.
        let query = format!(
            "SELECT encode(pg_read_binary_file('pg_wal/{}', {}, {}, true), 'hex')",
            wal.file_in(&peer.wal.history, begin).file_name().unwrap_or_default().display(),
            begin % wal.segment_size,
            bytes.len(),
        );
        let answer = self.remote(&peer.node, "database", &[&query]);
        let answer = answer.context(format!("cannot query the primary on {}", peer.node))?;
        let own = String::from_iter(bytes.iter().map(|byte| format!("{byte:02x}")));
        Ok(answer.lines().nth(1).map(|theirs| theirs == own))
    }

    /// Tries both kinds of connection, because `pg_hba.conf` has separate rules for them.
    pub fn check_access(self, node: &str) -> Result {
        self.peer(node)?;
        self.remote(node, "true", &[]).map(drop)
    }
}

/// Drops libpq's description of the address, because `status` shows only the start of a long reason.
pub fn brief(error: Error) -> Error {
    failed(error.reason.split_once(" failed: ").map_or(&*error.reason, |(_, cause)| cause))
}

/// `psql` does not print the error code of a failed login, so this works only with English messages.
pub fn is_about_a_file(error: &Error) -> bool {
    ["could not open", "could not read", "could not write", "invalid page"]
        .iter()
        .any(|text| error.reason.contains(text))
}
