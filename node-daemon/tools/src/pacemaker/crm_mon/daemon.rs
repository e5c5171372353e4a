//! `--daemonize`: keeps a file with the status current, in the background.

use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Command, Stdio};
use std::sync::mpsc::{RecvTimeoutError, channel};
use std::{fs, io};

use clap::ArgMatches;
use cluster_cli::source;

use super::live::{News, gather, listen};
use super::{View, page, report};
use crate::pacemaker::command_line::{given, text};
use crate::pacemaker::exit;
use crate::pacemaker::output::{Format, Output};

/// Marks the process in the background, which is this program started again.
pub const BACKGROUND: &str = "UNDERSTUDY_MON_DAEMON";

/// `blank` is the output without content.
pub fn run(view: &View, matches: &ArgMatches, blank: &Output) -> u8 {
    if blank.to.is_none() && !given(matches, "external-agent") {
        eprintln!("crm_mon: --daemonize requires at least one of --output-to and --external-agent");
        return exit::USAGE;
    }
    let pid_file = text(matches, "pid-file").map(Path::new);
    let done = match std::env::var_os(BACKGROUND) {
        None => detach(view, blank, pid_file),
        Some(_) => {
            follow(view, matches, blank).and_then(|()| pid_file.map_or(Ok(()), fs::remove_file))
        }
    };
    match done {
        Ok(()) => exit::OK,
        Err(error) => {
            eprintln!("crm_mon: {error}");
            exit::CANNOT_CREATE
        }
    }
}

fn at(path: &Path) -> impl Fn(io::Error) -> io::Error + '_ {
    move |error| io::Error::other(format!("{}: {error}", path.display()))
}

/// Writes the files and starts the daemon, so that the caller finds them and learns of errors.
fn detach(view: &View, blank: &Output, pid_file: Option<&Path>) -> io::Result<()> {
    if let Some(path) = pid_file {
        if is_running(path) {
            return Err(at(path)(io::Error::other("crm_mon is already running")));
        }
        fs::write(path, "").map_err(at(path))?;
    }
    if let Some(path) = blank.to.as_deref().map(Path::new) {
        fs::write(path, status(view, blank)).map_err(at(path))?;
    }
    let mut arguments = std::env::args_os();
    let daemon = Command::new(std::env::current_exe()?)
        .arg0(arguments.next().unwrap_or_default())
        .args(arguments)
        .env(BACKGROUND, "1")
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .spawn()?;
    pid_file.map_or(Ok(()), |path| fs::write(path, format!("{}\n", daemon.id())).map_err(at(path)))
}

/// Whether a pid file names a process that is a `crm_mon`.
fn is_running(pid_file: &Path) -> bool {
    let is_file = pid_file.metadata().is_ok_and(|file| file.is_file() && file.len() < 64);
    let text = is_file.then(|| fs::read_to_string(pid_file).ok()).flatten();
    let pid = text.and_then(|text| text.trim().parse::<u32>().ok());
    let line =
        pid.filter(|pid| *pid != std::process::id()).map(|pid| format!("/proc/{pid}/cmdline"));
    let line = line.and_then(|path| fs::read_to_string(path).ok()).unwrap_or_default();
    line.split('\0').next().is_some_and(|program| program.ends_with("crm_mon"))
}

fn follow(view: &View, matches: &ArgMatches, blank: &Output) -> io::Result<()> {
    // Fails only in the leader of a process group, which a child of `detach` is not.
    let _ = rustix::process::setsid();
    // For `pgrep crm_mon`: the process is named after the file, not after the link to it.
    let _ = fs::write("/proc/self/comm", "crm_mon");
    let (sender, news) = channel();
    listen(view, matches, sender)?;
    loop {
        if let Some(path) = blank.to.as_deref().map(Path::new) {
            let text = status(view, blank);
            // Readers never see half a file, unless the directory is not ours to write to. A disk
            // that is full now may have room at the next refresh.
            let _ = source::write(path, text.as_bytes()).or_else(|_| fs::write(path, &text));
        }
        match news.recv_timeout(view.interval) {
            Ok(News::Quit) | Err(RecvTimeoutError::Disconnected) => return Ok(()),
            Ok(_) if !gather(&news) => return Ok(()),
            Ok(_) | Err(RecvTimeoutError::Timeout) => {}
        }
    }
}

/// The content of the file: the status, or why there is none, so that no stale status stays.
fn status(view: &View, blank: &Output) -> String {
    let mut out = blank.clone();
    let code = report(view, &mut out).unwrap_or_else(|(text, code)| {
        match out.format {
            Format::Html => out.raw(&page::error(&text, &view.page)),
            Format::Json => out.raw(&format!("{}\n", serde_json::json!({ "error": text }))),
            Format::Xml => out.error(format!("crm_mon: {text}")),
            Format::Text | Format::None => out.line(text),
        }
        code
    });
    out.text(code)
}
