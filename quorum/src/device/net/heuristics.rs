//! The qdevice heuristics (`quorum.device.heuristics`, corosync-qdevice(8)): commands that must all succeed for the
//! arbiter to prefer this node. This module defines the commands and their schedule; the driver runs them.

use std::time::Duration;

use super::settings::{NetError, switch};

/// With more `exec_NAME` keys the heuristics are off.
const MAX_COMMANDS: usize = 32;
const TIMEOUT: std::ops::RangeInclusive<u64> = 1000..=120_000;
const INTERVAL: std::ops::RangeInclusive<u64> = 1000..=3_600_000;

/// One qdevice heuristics command: an executable and its arguments, run without a shell.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct CheckCommand {
    /// The command's name: the `NAME` part of its `exec_NAME` key in corosync.conf.
    pub name: String,
    /// Absolute path of the program.
    pub program: String,
    /// Arguments of the program, without its name.
    pub arguments: Vec<String>,
}

/// The qdevice heuristics configuration of a node.
#[doc(alias = "heuristics")]
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Checks {
    /// The commands, which run in parallel. The heuristics pass if all exit in time with status 0.
    pub commands: Vec<CheckCommand>,
    /// The timeout of a periodic run. A command that runs longer is killed and counts as failed.
    pub timeout: Duration,
    /// The timeout of a run at a membership change or on connecting.
    pub sync_timeout: Duration,
    /// The interval between periodic heuristics runs (`mode: on`); `None` with `mode: sync`.
    pub interval: Option<Duration>,
}

/// The keys below `quorum.device.heuristics`, as written.
#[derive(Clone, Debug, Default)]
pub(super) struct CheckKeys<'a> {
    mode: Option<&'a str>,
    timeout: Option<&'a str>,
    sync_timeout: Option<&'a str>,
    interval: Option<&'a str>,
    commands: Vec<(&'a str, &'a str)>,
}

impl<'a> CheckKeys<'a> {
    /// Takes a key; `false` if it is not one of these.
    pub(super) fn set(&mut self, key: &'a str, value: &'a str) -> bool {
        match key {
            "mode" => self.mode = Some(value),
            "timeout" => self.timeout = Some(value),
            "sync_timeout" => self.sync_timeout = Some(value),
            "interval" => self.interval = Some(value),
            _ => match key.strip_prefix("exec_").filter(|name| !name.is_empty()) {
                Some(name) => self.commands.push((name, value)),
                None => return false,
            },
        }
        true
    }

    /// `None` when no checks are to be made. `timeout` and `sync_timeout` are the device's.
    pub(super) fn read(
        self,
        timeout: Duration,
        sync_timeout: Duration,
    ) -> Result<Option<Checks>, NetError> {
        let mode = self.mode.unwrap_or("off");
        let regular = match switch(mode) {
            Some(false) => return Ok(None),
            Some(true) => true,
            None if mode.eq_ignore_ascii_case("sync") => false,
            None => return Err(NetError::value("heuristics.mode", mode, "on, off or sync")),
        };
        let within = |key, text: Option<&str>, range: std::ops::RangeInclusive<u64>, accepted| {
            let Some(text) = text else { return Ok(None) };
            let millis = text.parse().ok().filter(|millis| range.contains(millis));
            millis
                .map(|millis| Some(Duration::from_millis(millis)))
                .ok_or_else(|| NetError::value(key, text, accepted))
        };
        let short = "milliseconds from 1000 to 120000";
        let bounded = |time: Duration| {
            let millis = u64::try_from(time.as_millis()).unwrap_or(u64::MAX);
            Duration::from_millis(millis.clamp(*TIMEOUT.start(), *TIMEOUT.end()))
        };
        let given = within("heuristics.timeout", self.timeout, TIMEOUT, short)?;
        let given_sync = within("heuristics.sync_timeout", self.sync_timeout, TIMEOUT, short)?;
        let long = "milliseconds from 1000 to 3600000";
        let interval = within("heuristics.interval", self.interval, INTERVAL, long)?;
        if self.commands.is_empty() || self.commands.len() > MAX_COMMANDS {
            return Ok(None);
        }
        let commands: Result<_, _> =
            self.commands.into_iter().map(|(name, text)| command(name, text)).collect();
        Ok(Some(Checks {
            commands: commands?,
            timeout: given.unwrap_or_else(|| bounded(timeout / 2)),
            sync_timeout: given_sync.unwrap_or_else(|| bounded(sync_timeout / 2)),
            interval: regular.then(|| interval.unwrap_or(timeout * 3)),
        }))
    }
}

fn command(name: &str, text: &str) -> Result<CheckCommand, NetError> {
    let mut words = split(text).into_iter();
    let missing = || NetError::value("heuristics.exec_NAME", text, "a program with its arguments");
    let program = words.next().ok_or_else(missing)?;
    // corosync-qdevice does not search PATH, and runs in the root directory.
    let program = if program.starts_with('/') { program } else { format!("/{program}") };
    Ok(CheckCommand { name: name.to_owned(), program, arguments: words.collect() })
}

/// Splits a line into words; double quotes and backslashes keep blanks. The end of the line closes a quote.
fn split(text: &str) -> Vec<String> {
    let (mut words, mut word, mut quoted) = (Vec::new(), None::<String>, false);
    let mut rest = text.chars();
    while let Some(c) = rest.next() {
        match c {
            '\\' => word.get_or_insert_default().extend(rest.next()),
            '"' => {
                quoted = !quoted;
                word.get_or_insert_default();
            }
            c if c.is_ascii_whitespace() && !quoted => words.extend(word.take()),
            c => word.get_or_insert_default().push(c),
        }
    }
    words.extend(word);
    words
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(keys: &[(&str, &str)]) -> Result<Option<Checks>, String> {
        let mut checks = CheckKeys::default();
        assert!(keys.iter().all(|(key, value)| checks.set(key, value)));
        checks
            .read(Duration::from_secs(10), Duration::from_secs(30))
            .map_err(|error| error.to_string())
    }

    #[test]
    fn lines_are_split_as_a_shell_would() {
        for (text, words) in [
            ("/bin/ping -c 1 10.0.0.1", &["/bin/ping", "-c", "1", "10.0.0.1"][..]),
            (r#"/bin/sh -c "exit 0""#, &["/bin/sh", "-c", "exit 0"]),
            (r#"/x a\ b "" "q\"q""#, &["/x", "a b", "", "q\"q"]),
            ("", &[]),
            (r#"/x "left open"#, &["/x", "left open"]),
            (r"/x a\", &["/x", "a"]),
        ] {
            assert_eq!(split(text), words, "{text}");
        }
    }

    #[test]
    fn settings_are_accepted_as_corosync_qdevice_accepts_them() {
        let command = ("exec_a", "/bin/true");
        let regular = |mode| {
            read(&[("mode", mode), command]).unwrap().map(|checks| checks.interval.is_some())
        };
        assert_eq!(["yes", "ON", "1"].map(regular), [Some(true); 3]);
        assert_eq!(["no", "0", "SYNC"].map(regular), [None, None, Some(false)]);
        assert_eq!(read(&[("mode", "on")]), Ok(None));
        assert_eq!(read(&[&[("mode", "on")][..], &[command; 33]].concat()), Ok(None));
        let relative = read(&[("mode", "on"), ("exec_a", "ping x")]).unwrap().unwrap();
        assert_eq!(relative.commands[0].program, "/ping");
    }

    #[test]
    fn defaults_follow_the_times_of_the_device() {
        let command = ("exec_ping", "/bin/true");
        assert_eq!(read(&[command]), Ok(None));
        assert_eq!(read(&[("mode", "off"), command]), Ok(None));
        let sync = read(&[("mode", "sync"), command]).unwrap().unwrap();
        assert_eq!(sync.interval, None);
        assert_eq!((sync.timeout.as_secs(), sync.sync_timeout.as_secs()), (5, 15));
        let on = read(&[("mode", "on"), command]).unwrap().unwrap();
        assert_eq!(on.interval, Some(Duration::from_secs(30)));
        assert_eq!((on.commands[0].name.as_str(), on.commands.len()), ("ping", 1));
    }

    #[test]
    fn what_cannot_be_run_is_refused_with_what_would_be_right() {
        let command = ("exec_a", "/bin/true");
        for (keys, expected) in [
            (&[("mode", "maybe"), command][..], "on, off or sync"),
            (&[("mode", "on"), ("exec_a", "")], "a program with its arguments"),
            (&[("mode", "on"), command, ("timeout", "10")], "from 1000 to 120000"),
            (&[("mode", "on"), command, ("sync_timeout", "x")], "from 1000 to 120000"),
            (&[("mode", "on"), command, ("interval", "0")], "from 1000 to 3600000"),
        ] {
            let error = read(keys).unwrap_err();
            assert!(error.contains(expected), "{keys:?}: {error}");
        }
    }
}
