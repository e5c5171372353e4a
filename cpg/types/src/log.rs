//! The macros of the `log` crate, for code that runs on a node's threads.
//!
//! A program's logger may block, and an event loop must not. So on a thread whose [group](ThreadGroup) has a [`Queue`],
//! a record goes through that. On any other thread the logger gets it at once.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc::{SyncSender, sync_channel};
use std::thread::{self, JoinHandle};
use std::time::Duration;

pub use ::log::{self as facade, Level, log_enabled, logger};
use facade::kv::{self, VisitSource};
use facade::{Log, Metadata, Record};

use crate::threads::ThreadGroup;

/// Records that may wait for the logger; further ones are dropped and counted.
const MAX_WAITING: usize = 4096;

macro_rules! forward {
    ($dollar:tt $($name:ident as $exported:ident),*) => {$(
        #[doc = concat!("As `log::", stringify!($name), "!`; see [the module](crate::log).")]
        #[macro_export]
        macro_rules! $exported {
            ($dollar($dollar arguments:tt)+) => {
                $crate::log::facade::$name!(logger: $crate::log::Logger, $dollar($dollar arguments)+)
            };
        }
        pub use $exported as $name;
    )*};
}
forward!($ log as log_at, error as log_error, warn as log_warn, info as log_info, debug as log_debug, trace as log_trace);

/// The logger of this module's macros.
#[derive(Debug)]
pub struct Logger;

impl Log for Logger {
    fn enabled(&self, metadata: &Metadata<'_>) -> bool {
        logger().enabled(metadata)
    }

    fn log(&self, record: &Record<'_>) {
        match ThreadGroup::current().and_then(|group| group.log) {
            Some(queue) => queue.send(Job::Log(OwnedRecord::of(record))),
            None => logger().log(record),
        }
    }

    fn flush(&self) {}
}

struct OwnedRecord {
    level: Level,
    target: String,
    source: (Option<&'static str>, Option<&'static str>, Option<u32>),
    text: String,
    fields: Vec<(String, String)>,
}

impl OwnedRecord {
    fn of(record: &Record<'_>) -> OwnedRecord {
        let mut owned = OwnedRecord {
            level: record.level(),
            target: record.target().to_owned(),
            source: (record.module_path_static(), record.file_static(), record.line()),
            text: record.args().to_string(),
            fields: Vec::new(),
        };
        let _ = record.key_values().visit(&mut owned);
        owned
    }

    fn log(&self) {
        let (module, file, line) = self.source;
        let mut record = Record::builder();
        record.level(self.level).target(&self.target).key_values(&self.fields);
        record.module_path_static(module).file_static(file).line(line);
        logger().log(&record.args(format_args!("{}", self.text)).build());
    }
}

impl<'v> VisitSource<'v> for OwnedRecord {
    fn visit_pair(&mut self, key: kv::Key<'v>, value: kv::Value<'v>) -> Result<(), kv::Error> {
        self.fields.push((key.to_string(), value.to_string()));
        Ok(())
    }
}

enum Job {
    Log(OwnedRecord),
    Flush(SyncSender<()>),
    End,
}

/// Passes records to a thread that calls the program's logger.
#[derive(Debug, Clone)]
pub struct Queue {
    jobs: SyncSender<Job>,
    dropped: Arc<AtomicU64>,
}

impl Queue {
    /// Starts the thread. It ends with [`Queue::finish`], or with the last clone of the queue.
    pub fn start() -> io::Result<(Queue, JoinHandle<()>)> {
        let ((jobs, waiting), dropped) = (sync_channel(MAX_WAITING), Arc::<AtomicU64>::default());
        let queue = Queue { jobs, dropped: dropped.clone() };
        let work = move || {
            for job in waiting {
                match job {
                    Job::Log(record) => record.log(),
                    Job::Flush(done) => _ = done.send(()),
                    Job::End => return,
                }
                if let count @ 1.. = dropped.swap(0, Ordering::Relaxed) {
                    facade::warn!("dropped {count} log records: the logger was too slow");
                }
            }
        };
        Ok((queue, thread::Builder::new().name("log".to_owned()).spawn(work)?))
    }

    fn send(&self, job: Job) {
        if self.jobs.try_send(job).is_err() {
            self.dropped.fetch_add(1, Ordering::Relaxed);
        }
    }

    /// Returns whether the logger has taken all records within `timeout`.
    pub fn flush(&self, timeout: Duration) -> bool {
        let (done, is_done) = sync_channel(1);
        self.jobs.try_send(Job::Flush(done)).is_ok() && is_done.recv_timeout(timeout).is_ok()
    }

    /// Ends the thread, unless the logger blocks for longer than `timeout`.
    pub fn finish(&self, thread: JoinHandle<()>, timeout: Duration) {
        if self.flush(timeout) && self.jobs.try_send(Job::End).is_ok() {
            let _ = thread.join();
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Mutex;

    use super::*;

    static LINES: Mutex<Vec<String>> = Mutex::new(Vec::new());

    struct Lines;

    impl Log for Lines {
        fn enabled(&self, _: &Metadata<'_>) -> bool {
            true
        }

        fn log(&self, record: &Record<'_>) {
            let resource = record.key_values().get("resource".into()).map(|it| it.to_string());
            LINES.lock().unwrap().push(format!("{} {resource:?}", record.args()));
        }

        fn flush(&self) {}
    }

    #[test]
    fn a_blocked_logger_loses_records_and_delays_nobody() {
        facade::set_logger(&Lines).unwrap();
        facade::set_max_level(facade::LevelFilter::Info);
        let (queue, thread) = Queue::start().unwrap();
        ThreadGroup::with_log(queue.clone()).enter();
        let blocked = LINES.lock().unwrap();
        (0..2 * MAX_WAITING).for_each(|number| info!(resource = "web"; "line {number}"));
        assert!(!queue.flush(Duration::ZERO));
        drop(blocked);
        while !queue.flush(Duration::from_secs(60)) {}
        queue.finish(thread, Duration::from_secs(60));
        let lines = LINES.lock().unwrap();
        assert_eq!(lines[0], r#"line 0 Some("web")"#);
        assert!(lines[1].starts_with("dropped 409"), "{}", lines[1]);
    }
}
