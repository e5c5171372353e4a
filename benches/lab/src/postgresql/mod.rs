//! A PostgreSQL client that inserts numbered rows through every outage, and records which were acknowledged.
//!
//! It runs `psql`, so authentication, timeouts and the choice among several hosts are libpq's.

use std::collections::BTreeSet;
use std::io::{BufRead, BufReader, Write};
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::sync::mpsc::{Receiver, RecvTimeoutError, channel};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};
use std::{fs, thread};

use crate::{Background, Machine, Outcome, lock, wait_until};

/// Creates the table that a [`Client`] writes.
pub const CREATE_TABLE: &str = "create table rows (number bigint primary key)";

/// The keepalives detect a server that is lost after it has received a query. libpq's shortest `connect_timeout` is 2 s.
const DEFAULTS: &str = "user=postgres dbname=postgres target_session_attrs=read-write connect_timeout=2 \
                        tcp_user_timeout=1000 keepalives_idle=1 keepalives_interval=1";

/// The pause after each row, and after each failed connection.
const INTERVAL: Duration = Duration::from_millis(50);

/// The folder with the binaries of the newest installed PostgreSQL.
pub fn binaries() -> PathBuf {
    let versions = fs::read_dir("/usr/lib/postgresql").into_iter().flatten().flatten();
    let folders = versions.map(|entry| entry.path().join("bin"));
    folders.filter(|path| path.join("pg_ctl").exists()).max().expect("needs Debian's postgresql")
}

/// The command for a query on the node's own server, as the superuser.
pub fn local_query(node: &Machine, query: &str) -> Command {
    let mut command = node.command("timeout");
    command.args("120 setpriv --reuid postgres".split(' ')).arg(binaries().join("psql"));
    command.args(["-XqAtc", query]);
    command
}

/// A database, as seen from a machine that stays on.
#[derive(Debug, Clone)]
pub struct Database {
    from: Machine,
    conninfo: String,
}

impl Database {
    /// `conninfo` is libpq's, such as `host=10.78.0.1,10.78.0.2 user=app password=secret`. It overrides the defaults.
    pub fn new(from: &Machine, conninfo: &str) -> Database {
        Database { from: from.clone(), conninfo: format!("{DEFAULTS} {conninfo}") }
    }

    fn psql(&self) -> Command {
        let mut command = self.from.network_command(binaries().join("psql"));
        command.args(["-XqAtw", "-v", "ON_ERROR_STOP=1", &self.conninfo]);
        command
    }

    /// Prints a line for each row, with `|` between the columns.
    pub fn query(&self, sql: &str) -> Outcome {
        Outcome::of(self.psql().args(["-c", sql]))
    }

    /// The numbers of all rows.
    #[track_caller]
    pub fn rows(&self) -> BTreeSet<u64> {
        let text = self.query("select number from rows").unwrap();
        text.lines().map(|line| line.parse().unwrap()).collect()
    }
}

/// What a client has recorded.
#[derive(Debug, Clone, Default)]
pub struct Written {
    pub acknowledged: Vec<(u64, Instant)>,
    /// Rows that are in flight, or whose connection failed. They may have been committed.
    pub unknown: Vec<u64>,
}

impl Written {
    /// The longest time between two acknowledgements, of which the second came after `since`.
    pub fn longest_gap(&self, since: Instant) -> Duration {
        let pairs = self.acknowledged.windows(2).filter(|pair| pair[1].1 > since);
        pairs.map(|pair| pair[1].1 - pair[0].1).max().unwrap_or_default()
    }

    /// The acknowledged numbers that are not in `rows`, which must have been read after this record was taken.
    pub fn lost(&self, rows: &BTreeSet<u64>) -> Vec<u64> {
        let numbers = self.acknowledged.iter().map(|(number, _)| *number);
        numbers.filter(|number| !rows.contains(number)).collect()
    }
}

/// A running `psql`, which exits at the first error.
struct Session {
    child: Child,
    answers: Receiver<(String, Instant)>,
}

impl Session {
    fn open(mut psql: Command) -> Session {
        psql.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::null());
        let mut child = psql.spawn().unwrap();
        let mut lines = BufReader::new(child.stdout.take().unwrap()).lines().map_while(Result::ok);
        let (sender, answers) = channel();
        thread::spawn(move || lines.try_for_each(|line| sender.send((line, Instant::now()))));
        Session { child, answers }
    }

    /// A failure closes `answers`.
    fn send(&mut self, sql: &str) {
        let _ = self.child.stdin.as_mut().unwrap().write_all(format!("{sql};\n").as_bytes());
    }
}

impl Drop for Session {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// Writes until it is dropped. It waits for a commit as long as the connection lasts.
pub struct Client {
    written: Arc<Mutex<Written>>,
    work: Background,
}

impl Client {
    /// Inserts the numbers from `first` on.
    pub fn start(database: &Database, first: u64) -> Client {
        let written = Arc::<Mutex<Written>>::default();
        let (record, database) = (written.clone(), database.clone());
        let (mut connection, mut number, mut in_flight) = (None, first, false);
        let work = Background::start(move || {
            let session = connection.get_or_insert_with(|| Session::open(database.psql()));
            if !in_flight {
                session
                    .send(&format!("insert into rows (number) values ({number}) returning number"));
                lock(&record).unknown.push(number);
                in_flight = true;
            }
            match session.answers.recv_timeout(INTERVAL) {
                Err(RecvTimeoutError::Timeout) => return,
                Err(RecvTimeoutError::Disconnected) => connection = None,
                Ok((_, at)) => {
                    let mut record = lock(&record);
                    record.unknown.pop();
                    record.acknowledged.push((number, at));
                }
            }
            (number, in_flight) = (number + 1, false);
            thread::sleep(INTERVAL);
        });
        Client { written, work }
    }

    /// How many rows have been acknowledged.
    pub fn acknowledged(&self) -> usize {
        lock(&self.written).acknowledged.len()
    }

    /// Waits until several more rows have been acknowledged.
    #[track_caller]
    pub fn wait_for_writes(&self, what: &str) {
        let before = self.acknowledged();
        wait_until(what, || self.acknowledged() >= before + 5);
    }

    pub fn written(&self) -> Written {
        lock(&self.written).clone()
    }

    pub fn stop(self) -> Written {
        drop(self.work);
        lock(&self.written).clone()
    }
}
