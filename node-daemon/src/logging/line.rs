//! Log line formats: the native one if the command line sets the destination, and corosync's if the configuration does.

use cpg::configuration::{Facility, Timestamp};
use jiff::ZonedDateTime;
use log::{Level, Record};

use super::routes::{Destination, subsystem};
use super::{detail, journal};

/// The name in front of lines that the configuration sends somewhere; filters of operators look for it.
const PROGRAM: &str = "corosync";
/// The same on a remote node.
pub(super) const REMOTE_PROGRAM: &str = "pacemaker-remoted";

/// What is the same in all lines of a process.
#[derive(Debug, Clone)]
pub(super) struct Style {
    /// Whether to use corosync's format.
    pub reference: bool,
    /// The process is the daemon of a remote node.
    pub is_remote: bool,
    pub timestamp: Timestamp,
    pub fileline: bool,
    pub function_name: bool,
    /// Name of the node.
    pub node: String,
    /// The node's name, with the subsystem if that runs as a separate process.
    pub process: String,
    pub pid: u32,
}

fn word(level: Level) -> &'static str {
    match level {
        Level::Error => "error",
        Level::Warn => "warning",
        Level::Info => "info",
        Level::Debug => "debug",
        Level::Trace => "trace",
    }
}

/// The word of the reference for a line of a subsystem, and the severity as RFC 3164 numbers it. What it
/// takes for normal and significant is a notice; of links it only informs.
fn reference_level(level: Level, subsystem: &str) -> (&'static str, u8) {
    match level {
        Level::Error => ("error", 3),
        Level::Warn => ("warning", 4),
        Level::Info if subsystem == "KNET" => ("info", 6),
        Level::Info => ("notice", 5),
        Level::Debug => ("debug", 7),
        Level::Trace => ("trace", 7),
    }
}

impl Style {
    /// Formats a record for a destination, with a newline if the destination needs one.
    pub fn line(&self, record: &Record<'_>, to: &Destination, now: &ZonedDateTime) -> String {
        if let Destination::System(facility) = to {
            let (program, severity, text) = self.for_system(record);
            let (priority, time) =
                (facility.number() * 8 + severity, now.strftime("%b %e %H:%M:%S"));
            return format!("<{priority}>{time} {program}[{}]: {text}", self.pid);
        }
        if !self.reference {
            let (time, level) = (now.timestamp(), word(record.level()));
            return format!(
                "{time:.3} {}[{}] {level}: {}\n",
                self.process,
                self.pid,
                record.args()
            );
        }
        let subsystem = subsystem(record.target());
        let text = format!("[{subsystem:<6}] {}{}", self.place(record), record.args());
        let (level, _) = reference_level(record.level(), subsystem);
        match to {
            Destination::File(_) => format!(
                "{}[{}] {} {PROGRAM} {level:<7} {text}\n",
                self.time(now),
                self.pid,
                self.node
            ),
            _ => format!("{}{level:<7} {text}\n", self.time(now)),
        }
    }

    /// The tag, severity and text for syslog. Each subsystem has the tag of the daemon that it replaces.
    fn for_system(&self, record: &Record<'_>) -> (&'static str, u8, String) {
        const SUPERVISOR: [&str; 4] = [
            "node_daemon::supervisor",
            "cluster_node::supervisor",
            "cluster_node::lifecycle",
            "cluster_configuration::dialect",
        ];
        let subsystem = subsystem(record.target());
        let (level, severity) = reference_level(record.level(), subsystem);
        let (place, text) = (self.place(record), record.args().to_string());
        let is_supervisor = subsystem == "CLIENTS"
            || SUPERVISOR.iter().any(|module| record.target().starts_with(module));
        let daemon = detail::daemon(subsystem).or(is_supervisor.then_some("pacemakerd"));
        match daemon {
            _ if self.is_remote => (REMOTE_PROGRAM, severity, format!("{level}: {place}{text}")),
            Some(daemon) => {
                // The tag already names the subsystem.
                let own =
                    text.split_once(": ").filter(|(tag, _)| tag.eq_ignore_ascii_case(subsystem));
                let text = own.map_or(text.as_str(), |(_, rest)| rest);
                (daemon, severity, format!("{level}: {place}{text}"))
            }
            None => (PROGRAM, severity, format!("  [{subsystem:<6}] {place}{text}")),
        }
    }

    pub fn journal_entry(&self, record: &Record<'_>, facility: Facility) -> journal::Entry {
        let (program, severity, text) = self.for_system(record);
        journal::Entry::default()
            .field("MESSAGE", text)
            .field("PRIORITY", severity)
            .field("SYSLOG_FACILITY", facility.number())
            .field("SYSLOG_IDENTIFIER", program)
            .field("SYSLOG_PID", self.pid)
            .field("UNDERSTUDY_SUBSYSTEM", subsystem(record.target()))
            .fields_of(record)
    }

    /// Formats a record for Pacemaker's log file. `crm history` cannot parse fractional seconds.
    pub fn detail_line(
        &self,
        record: &Record<'_>,
        node: &str,
        daemon: &str,
        now: &ZonedDateTime,
    ) -> String {
        let (time, (level, _)) =
            (now.strftime("%b %d %H:%M:%S"), reference_level(record.level(), ""));
        format!("{time} {node} {daemon}[{}] {level}: {}\n", self.pid, record.args())
    }

    fn time(&self, now: &ZonedDateTime) -> String {
        match self.timestamp {
            Timestamp::Off => String::new(),
            Timestamp::Seconds => now.strftime("%b %d %H:%M:%S ").to_string(),
            Timestamp::Milliseconds => now.strftime("%b %d %H:%M:%S%.3f ").to_string(),
        }
    }

    fn place(&self, record: &Record<'_>) -> String {
        let module = record.module_path().unwrap_or("?");
        let (file, line) = (record.file().unwrap_or("?"), record.line().unwrap_or(0));
        match (self.fileline, self.function_name) {
            (false, false) => String::new(),
            (true, false) => format!("{file}:{line} "),
            (false, true) => format!("{module} "),
            (true, true) => format!("{file}:{module}:{line} "),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// As the reference's daemon, 3.1.7, writes them.
    #[test]
    fn lines_are_those_that_operators_know() {
        let now: ZonedDateTime = "2026-12-01T05:24:36.833[UTC]".parse().unwrap();
        let style = Style {
            reference: true,
            is_remote: false,
            timestamp: Timestamp::Milliseconds,
            fileline: false,
            function_name: false,
            node: "vm".to_owned(),
            process: "vm cib".to_owned(),
            pid: 2526,
        };
        let record = |level, target| {
            Record::builder()
                .level(level)
                .target(target)
                .module_path(Some("cpg::ring"))
                .file(Some("ring.rs"))
                .line(Some(7))
                .args(format_args!("what happened"))
                .build()
        };
        let (totem, main) = (record(Level::Info, "cpg::ring"), record(Level::Warn, "node_daemon"));
        let file = Destination::File("/log".into());
        let system = Destination::System(Facility::DAEMON);
        let seconds = Style { timestamp: Timestamp::Seconds, fileline: true, ..style.clone() };
        let timeless = Style { timestamp: Timestamp::Off, function_name: true, ..style.clone() };
        let both = Style { timestamp: Timestamp::Off, function_name: true, ..seconds.clone() };
        let own = Style { reference: false, ..style.clone() };
        let remote = Style { is_remote: true, ..own.clone() };
        let controller = record(Level::Error, "cluster_controller::leader");
        for (style, record, to, expected) in [
            (
                &style,
                &controller,
                &system,
                "<27>Dec  1 05:24:36 pacemaker-controld[2526]: error: what happened",
            ),
            (
                &remote,
                &main,
                &system,
                "<28>Dec  1 05:24:36 pacemaker-remoted[2526]: warning: what happened",
            ),
            (
                &style,
                &totem,
                &file,
                "Dec 01 05:24:36.833 [2526] vm corosync notice  [TOTEM ] what happened\n",
            ),
            (
                &style,
                &main,
                &Destination::Stderr,
                "Dec 01 05:24:36.833 warning [MAIN  ] what happened\n",
            ),
            (
                &style,
                &main,
                &system,
                "<28>Dec  1 05:24:36 corosync[2526]:   [MAIN  ] what happened",
            ),
            (
                &seconds,
                &totem,
                &Destination::Stderr,
                "Dec 01 05:24:36 notice  [TOTEM ] ring.rs:7 what happened\n",
            ),
            (&timeless, &totem, &Destination::Stderr, "notice  [TOTEM ] cpg::ring what happened\n"),
            (
                &both,
                &totem,
                &file,
                "[2526] vm corosync notice  [TOTEM ] ring.rs:cpg::ring:7 what happened\n",
            ),
            (&own, &main, &file, "2026-12-01T05:24:36.833Z vm cib[2526] warning: what happened\n"),
        ] {
            assert_eq!(style.line(record, to, &now), expected);
        }
        assert_eq!(
            style.detail_line(&main, "n1", "pacemaker-based", &now),
            "Dec 01 05:24:36 n1 pacemaker-based[2526] warning: what happened\n"
        );
    }
}
