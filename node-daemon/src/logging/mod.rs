//! Logging for a node's processes: routing, formatting, and the writer thread.
//!
//! Logging never blocks on a disk or on syslog. Lines that cannot be written in time are dropped and counted; [`flush`]
//! waits for queued lines before a process exits.

mod detail;
mod journal;
mod line;
mod repeats;
mod routes;
mod writer;

pub use routes::Given;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, OnceLock, PoisonError, RwLock};
use std::thread;
use std::time::Instant;

use cluster_configuration::NodeSettings;
use cluster_subsystems::messaging::driver::logging::{HOOKS, Hooks};
use cpg::configuration::{LogTarget, Logging};
use jiff::Timestamp;
use jiff::tz::TimeZone;
use log::{LevelFilter, Log, Metadata, Record};
use signal_hook::consts::SIGHUP;
use signal_hook::iterator::Signals;

use self::line::{REMOTE_PROGRAM, Style};
use self::repeats::{Line, Repeats};
use self::routes::{Destination, Route, routes, subsystem};
use self::writer::{Sink, Writer};

/// A log file cannot be opened.
#[derive(Debug, thiserror::Error)]
#[error("Can't open logfile '{}' for reason: {source}.", path.display())]
pub struct LogFileError {
    path: PathBuf,
    source: std::io::Error,
}

/// A destination that is open.
type Outlet = (Route, Arc<Sink>);

/// What happens to lines now.
struct Plan {
    style: Style,
    /// Found out once: to ask for the local time anew may take a disk.
    zone: TimeZone,
    /// Of subsystems that have something of their own.
    own: BTreeMap<String, Vec<Outlet>>,
    others: Vec<Outlet>,
    /// Pacemaker's log file, and the node's name in it.
    detail: Option<(Arc<Sink>, String)>,
}

impl Plan {
    /// Also returns why destinations are left out. Lines that would have no other then go to standard error.
    fn open(
        logging: &Logging,
        given: &Given,
        journal: bool,
        style: Style,
    ) -> (Plan, Vec<LogFileError>) {
        let mut tried: Vec<(Destination, Option<Arc<Sink>>)> = Vec::new();
        let mut errors = Vec::new();
        let mut outlet = |route: Route| {
            if tried.iter().all(|(to, _)| *to != route.to) {
                let sink = Sink::open(&route.to).map_err(|error| errors.push(error));
                tried.push((route.to.clone(), sink.ok().map(Arc::new)));
            }
            let sink = tried.iter().find(|(to, _)| *to == route.to)?.1.clone()?;
            Some((route, sink))
        };
        let mut outlets = |subsystem: &str| {
            let routes = routes(logging, subsystem, given, journal);
            let fallback = routes.first().map(|it| Route { to: Destination::Stderr, ..*it });
            let mut open = Vec::from_iter(routes.into_iter().filter_map(&mut outlet));
            open.extend(fallback.filter(|_| open.is_empty()).and_then(&mut outlet));
            open
        };
        let own = logging.subsystems.keys().map(|name| (name.clone(), outlets(name))).collect();
        (Plan { style, zone: TimeZone::system(), own, others: outlets(""), detail: None }, errors)
    }

    fn outlets(&self, target: &str) -> &[Outlet] {
        if self.own.is_empty() {
            return &self.others;
        }
        self.own.get(subsystem(target)).unwrap_or(&self.others)
    }

    /// The name under which a line goes into Pacemaker's log file, if it does.
    fn detail_daemon(&self, record: &Record<'_>) -> Option<&'static str> {
        if self.style.is_remote {
            return Some(REMOTE_PROGRAM);
        }
        detail::daemon(subsystem(record.target())).filter(|_| record.level() <= LevelFilter::Info)
    }

    fn level(&self) -> LevelFilter {
        let all = self.own.values().flatten().chain(&self.others);
        let detail = self.detail.as_ref().map(|_| LevelFilter::Info);
        all.map(|(route, _)| route.level).chain(detail).max().unwrap_or(LevelFilter::Off)
    }
}

struct Logger {
    given: Given,
    /// Where Pacemaker's log file is, and the node's name.
    detail: OnceLock<(PathBuf, String)>,
    plan: RwLock<Arc<Plan>>,
    writer: Writer,
    repeats: Mutex<Repeats>,
}

static LOGGER: OnceLock<Logger> = OnceLock::new();

impl Logger {
    fn plan(&self) -> Arc<Plan> {
        self.plan.read().unwrap_or_else(PoisonError::into_inner).clone()
    }

    fn style_of(&self, logging: &Logging) -> Style {
        Style {
            reference: self.given.file.is_none(),
            timestamp: logging.timestamp,
            fileline: logging.fileline,
            function_name: logging.function_name,
            ..self.plan().style.clone()
        }
    }

    fn open(&self, logging: &Logging, style: Style) -> (Plan, Vec<LogFileError>) {
        Plan::open(logging, &self.given, std::env::var_os("JOURNAL_STREAM").is_some(), style)
    }

    fn replace_plan(&self, mut plan: Plan) {
        if let Some((path, node)) = self.detail.get() {
            match detail::open(path) {
                Ok(file) => plan.detail = Some((Arc::new(Sink::file(file)), node.clone())),
                Err(error) => log::warn!(
                    "failed to open log file {}: {error}; continuing without it",
                    path.display()
                ),
            }
        }
        log::set_max_level(plan.level());
        *self.plan.write().unwrap_or_else(PoisonError::into_inner) = Arc::new(plan);
    }

    /// Every line passes here, so no message can skip the mask.
    fn write(&self, record: &Record<'_>) {
        let text = cib_text::secret::mask_sentence(&record.args().to_string());
        let mut masked = Record::builder();
        masked
            .metadata(record.metadata().clone())
            .module_path(record.module_path())
            .file(record.file())
            .line(record.line())
            .key_values(record.key_values());
        self.route(&masked.args(format_args!("{text}")).build());
    }

    fn route(&self, record: &Record<'_>) {
        let plan = self.plan();
        let now = Timestamp::now().to_zoned_datetime(plan.zone.clone());
        for (route, sink) in plan.outlets(record.target()) {
            if record.level() <= route.level {
                match &route.to {
                    Destination::System(facility) if sink.is_journal() => {
                        self.writer.write(sink, plan.style.journal_entry(record, *facility).0);
                    }
                    to => self.writer.write(sink, plan.style.line(record, to, &now)),
                }
            }
        }
        if let Some((sink, node)) = &plan.detail
            && let Some(daemon) = plan.detail_daemon(record)
        {
            self.writer.write(sink, plan.style.detail_line(record, node, daemon, &now));
        }
    }

    fn write_all(&self, lines: Vec<Line>) {
        for (level, target, text) in lines {
            let mut record = Record::builder();
            self.write(&record.level(level).target(&target).args(format_args!("{text}")).build());
        }
    }
}

impl Log for Logger {
    fn enabled(&self, metadata: &Metadata<'_>) -> bool {
        let plan = self.plan();
        plan.outlets(metadata.target()).iter().any(|(route, _)| metadata.level() <= route.level)
    }

    fn log(&self, record: &Record<'_>) {
        let now = Instant::now();
        let line = (record.level() <= LevelFilter::Warn)
            .then(|| (record.level(), record.target().to_owned(), record.args().to_string()));
        let mut repeats = self.repeats.lock().unwrap_or_else(PoisonError::into_inner);
        let summaries = if repeats.is_due(now) { repeats.take_summaries() } else { Vec::new() };
        let is_admitted = line.is_none_or(|line| repeats.admit(now, line));
        drop(repeats);
        self.write_all(summaries);
        if is_admitted {
            self.write(record);
        }
    }

    fn flush(&self) {
        let summaries =
            self.repeats.lock().unwrap_or_else(PoisonError::into_inner).take_summaries();
        self.write_all(summaries);
        self.writer.flush();
    }
}

/// Initializes logging from the command-line options. Unless they set a destination, lines go to standard error until
/// [`configure`] is called.
///
/// # Errors
/// When logging is already initialized, or its thread cannot start.
pub fn start(given: Given, node: &str, subsystem: Option<&str>) -> std::io::Result<()> {
    let style = Style {
        reference: false,
        is_remote: false,
        timestamp: Default::default(),
        fileline: false,
        function_name: false,
        node: node.to_owned(),
        process: subsystem
            .map_or_else(|| node.to_owned(), |subsystem| format!("{node} {subsystem}")),
        pid: std::process::id(),
    };
    // Nothing is known of the configuration yet, so nothing goes to the system's log.
    let only_stderr =
        LogTarget { to_stderr: Some(true), to_syslog: Some(false), ..LogTarget::default() };
    let logging = Logging { global: only_stderr, ..Logging::default() };
    let (plan, errors) = Plan::open(&logging, &given, false, style);
    let level = plan.level();
    let logger = Logger {
        given,
        detail: OnceLock::new(),
        plan: RwLock::new(Arc::new(plan)),
        writer: Writer::start()?,
        repeats: Mutex::default(),
    };
    let twice = || std::io::Error::other("logging is already initialized in this process");
    LOGGER.set(logger).map_err(|_| twice())?;
    HOOKS.get_or_init(|| Hooks {
        check: |logging| check(logging).map_err(std::io::Error::other),
        configure: |logging| configure(logging).map_err(std::io::Error::other),
    });
    log::set_logger(LOGGER.get().ok_or_else(twice)?).map_err(std::io::Error::other)?;
    log::set_max_level(level);
    warn_of(&errors);
    Ok(())
}

fn warn_of(errors: &[LogFileError]) {
    errors.iter().for_each(|error| log::warn!("{error} Continuing without it."));
}

/// Applies the `logging` section, except where the command line overrides it. Reopens the log files.
///
/// # Errors
/// When a file cannot be opened; nothing changes then.
pub fn configure(logging: &Logging) -> Result<(), LogFileError> {
    let Some(logger) = LOGGER.get() else { return Ok(()) };
    let (plan, mut errors) = logger.open(logging, logger.style_of(logging));
    errors.pop().map_or(Ok(()), Err)?;
    logger.replace_plan(plan);
    Ok(())
}

/// As [`configure`], but a file that cannot be opened is left out: a node works without its log.
pub(crate) fn configure_at_start(logging: &Logging) {
    let Some(logger) = LOGGER.get() else { return };
    let (plan, errors) = logger.open(logging, logger.style_of(logging));
    logger.replace_plan(plan);
    // `start` has reported the file of the command line.
    if logger.given.file.is_none() {
        warn_of(&errors);
    }
}

/// A remote node has no `corosync.conf`. It logs where a cluster node does by default, unless the command line names
/// the only file. Files are reopened.
pub(crate) fn configure_remote(state: &Path, to_syslog: bool) {
    let Some(logger) = LOGGER.get() else { return };
    add_detail_of(state, &rustix::system::uname().nodename().to_string_lossy());
    let global = LogTarget { to_syslog: Some(to_syslog), ..LogTarget::default() };
    let style = Style { is_remote: true, ..logger.plan().style.clone() };
    let (plan, errors) = logger.open(&Logging { global, ..Logging::default() }, style);
    logger.replace_plan(plan);
    warn_of(&errors);
}

/// Whether [`configure`] could open these destinations. Missing files are created.
fn check(logging: &Logging) -> Result<(), LogFileError> {
    let Some(logger) = LOGGER.get() else { return Ok(()) };
    logger.open(logging, logger.style_of(logging)).1.pop().map_or(Ok(()), Err)
}

/// From the next [`configure`] on Pacemaker's log file is written too, unless the command line names the only one.
pub(crate) fn add_detail(node: &NodeSettings) {
    add_detail_of(&node.state, &node.name);
}

fn add_detail_of(state: &Path, node: &str) {
    if let Some(logger) = LOGGER.get().filter(|logger| logger.given.file.is_none())
        && let Some(path) = cluster_configuration::directories::pacemaker_log(state)
    {
        logger.detail.get_or_init(|| (path, node.to_owned()));
    }
}

/// Rereads and applies the `logging` section.
pub fn follow(node: &NodeSettings) {
    let done = match node.logging_now() {
        Ok(logging) => configure(&logging).map_err(|error| error.to_string()),
        Err(error) => Err(error.to_string()),
    };
    match done {
        Ok(()) => log::info!("reloaded the logging configuration"),
        Err(error) => log::error!(
            "failed to reload the logging configuration: {error}; keeping the previous settings"
        ),
    }
}

/// Calls the callback on every SIGHUP, for the lifetime of the process.
///
/// # Errors
/// When the signal handler or its thread cannot be set up.
pub fn on_hangup(mut told: impl FnMut() + Send + 'static) -> std::io::Result<()> {
    let mut signals = Signals::new([SIGHUP])?;
    thread::Builder::new().name("hangups".to_owned()).spawn(move || {
        for _ in signals.forever() {
            told();
        }
    })?;
    Ok(())
}

/// Waits, with a timeout, until all queued lines are written.
pub fn flush() {
    log::logger().flush();
}
