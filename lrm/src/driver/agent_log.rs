//! Logs what an agent writes to standard error, line by line, while it runs.

use cluster_types::log;

use super::redaction::Redactor;
use crate::invocation::CommandLine;

/// Lines of one run that are logged. Further ones are counted.
const MAX_LINES: usize = 200;
/// Bytes of a line that are logged.
const MAX_LENGTH: usize = 2000;

#[derive(Debug)]
pub(super) struct AgentLog {
    /// `AGENT(RESOURCE)[PID]`, as the agents' own log functions write it.
    tag: String,
    resource: String,
    /// How many bytes of the stream were looked at.
    position: usize,
    /// Where the line starts that is not complete yet.
    line_start: usize,
    lines: usize,
    /// The last line, if it is an exit reason. Its level depends on the exit code.
    reason: Option<String>,
    pub redactor: Redactor,
}

impl AgentLog {
    pub fn new(command: &CommandLine, pid: u32, redactor: Redactor) -> AgentLog {
        let agent = command.path.file_name().unwrap_or_default().display();
        let mut variables = command.environment.iter();
        let resource = variables.find(|(name, _)| name == "OCF_RESOURCE_INSTANCE");
        let resource = resource.and_then(|(_, value)| Some(value.as_ref()?.display().to_string()));
        let tag = match &resource {
            Some(resource) => format!("{agent}({resource})[{pid}]"),
            None => format!("{agent}[{pid}]"),
        };
        AgentLog {
            tag,
            resource: resource.unwrap_or_default(),
            position: 0,
            line_start: 0,
            lines: 0,
            reason: None,
            redactor,
        }
    }

    /// Logs the new complete lines. `stream` is everything that the agent has written so far.
    pub fn update(&mut self, stream: &[u8]) {
        while let Some(length) = stream[self.position..].iter().position(|byte| *byte == b'\n') {
            self.position += length + 1;
            self.line(&stream[self.line_start..self.position]);
            self.line_start = self.position;
        }
        self.position = stream.len();
    }

    /// Logs the part of the agent's standard error that has not been logged yet. Call it after the agent has exited.
    pub fn finish(&mut self, stream: &[u8], is_degraded: bool) {
        self.update(stream);
        self.line(&stream[self.line_start..]);
        // A degraded resource repeats its reason at each monitor, and the result is logged when it changes.
        self.log_reason(if is_degraded { log::Level::Debug } else { log::Level::Error });
        if self.lines > MAX_LINES {
            log::warn!("{}: {} further lines were not logged", self.tag, self.lines - MAX_LINES);
        }
    }

    fn line(&mut self, bytes: &[u8]) {
        let bytes = bytes.trim_ascii_end();
        self.lines += usize::from(!bytes.is_empty());
        if bytes.is_empty() || self.lines > MAX_LINES {
            return;
        }
        // Redacted first, so that the cut leaves no part of a secret.
        let text = self.redactor.redact(&String::from_utf8_lossy(bytes));
        let cut = if text.len() > MAX_LENGTH { " [truncated]" } else { "" };
        let text = cib_text::secret::mask_sentence(&text[..text.floor_char_boundary(MAX_LENGTH)]);
        self.log_reason(log::Level::Error);
        if text.starts_with("ocf-exit-reason:") {
            self.reason = Some(format!("{text}{cut}"));
        } else {
            log::log!(level(&text), resource = &*self.resource; "{}: {text}{cut}", self.tag);
        }
    }

    fn log_reason(&mut self, level: log::Level) {
        if let Some(text) = self.reason.take() {
            log::log!(level, resource = &*self.resource; "{}: {text}", self.tag);
        }
    }
}

/// The severity that `ocf_log` or `ocf_exit_reason` has written into a line.
fn level(line: &str) -> log::Level {
    if ["ocf-exit-reason:", "ERROR: ", "CRIT: "].iter().any(|word| line.contains(word)) {
        log::Level::Error
    } else if line.contains("WARNING: ") {
        log::Level::Warn
    } else {
        log::Level::Info
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_line_counts_once_however_it_arrives() {
        let resource = ("OCF_RESOURCE_INSTANCE".to_owned(), Some("web".into()));
        let (path, environment) = ("/usr/lib/ocf/heartbeat/nginx".into(), vec![resource]);
        let command = CommandLine { path, arguments: Vec::new(), environment, input: Vec::new() };
        let mut log = AgentLog::new(&command, 7, Redactor::default());
        assert_eq!(log.tag, "nginx(web)[7]");
        let stream = b"one\n\ntwo\nthr";
        for end in 0..=stream.len() {
            log.update(&stream[..end]);
        }
        assert_eq!((log.lines, &stream[log.line_start..]), (2, &b"thr"[..]));
    }
}
