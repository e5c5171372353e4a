//! `token`: prints join tokens on a member, and starts the listener that accepts them.

use std::ffi::OsStr;
use std::io::{self, BufRead, Read};
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode};
use std::time::{Duration, Instant};

use anstream::println;
use clap::Args;
use clap::builder::RangedI64ValueParser;
use cluster_configuration::settings::default_state;
use cluster_configuration::{command_name, program};
use cluster_join::{MAX_TOKENS, Token};
use cluster_messaging::report_socket::look;

use super::listener::{self, Answer, Request};
use super::messages::PROMPT;
use super::{runner, wait_for};
use crate::arguments::{StateDirectory, duration_in};
use crate::install::systemd;

pub(super) const DEFAULT_LIFETIME: Duration = Duration::from_secs(30 * 60);
const MAX_LIFETIME: Duration = Duration::from_secs(24 * 3600);
/// The transient unit of the listener.
const UNIT: &str = "understudy-join.service";
/// A listener that was just exiting may have made a new one exit too, so another is started after this time.
const RESTART: Duration = Duration::from_secs(2);

/// Options of `token`.
#[derive(Debug, Clone, Args)]
pub struct TokenArguments {
    /// Number of tokens, one for each host
    #[arg(long, value_name = "COUNT", default_value_t = 1, value_parser = count(1))]
    count: u16,
    /// How long they are valid, at most 24h (default: 30m)
    #[arg(long, value_name = "DURATION", value_parser = duration_in(Duration::from_secs(1)..=MAX_LIFETIME))]
    valid_for: Option<Duration>,
    /// Print only the tokens, one per line
    #[arg(long, short)]
    quiet: bool,
    /// Invalidate all tokens of this node, and close the port
    #[arg(long, conflicts_with_all = ["count", "valid_for", "quiet"])]
    revoke: bool,
    #[command(flatten)]
    state: StateDirectory,
    /// Run the listener in the foreground
    #[arg(long, hide = true)]
    listen: bool,
}

pub(super) fn count(least: i64) -> RangedI64ValueParser<u16> {
    clap::value_parser!(u16).range(least..=MAX_TOKENS as i64)
}

/// Parses a token from the command line; `-` stands for the first line of standard input.
pub(crate) fn read_token(text: &str) -> Result<Token, String> {
    let mut line = String::new();
    if text == "-" {
        let read = io::stdin().lock().take(4096).read_line(&mut line);
        read.map_err(|error| format!("cannot read the token from standard input: {error}"))?;
    }
    (if text == "-" { &line } else { text }).parse::<Token>().map_err(|error| error.to_string())
}

/// Runs `token`.
pub fn token(arguments: &TokenArguments) -> ExitCode {
    super::exit(command_name!("token"), run(arguments))
}

fn run(arguments: &TokenArguments) -> Result<(), String> {
    let state = std::path::absolute(&*arguments.state).map_err(|error| error.to_string())?;
    let lifetime = arguments.valid_for.unwrap_or(DEFAULT_LIFETIME);
    let has_systemd = systemd::is_booted() && state == default_state();
    if arguments.listen {
        listener::run(&state)
    } else if arguments.revoke {
        revoke(&state)
    } else if arguments.quiet {
        let Answer { tokens, .. } = issue(&state, arguments.count, lifetime, has_systemd)?;
        println!("{}", tokens.join("\n"));
        Ok(())
    } else {
        invite(&state, arguments.count, lifetime, has_systemd)
    }
}

/// Prints a command line for each further host.
pub(super) fn invite(
    state: &Path,
    count: u16,
    lifetime: Duration,
    has_systemd: bool,
) -> Result<(), String> {
    let Answer { address, port, tokens, .. } = issue(state, count, lifetime, has_systemd)?;
    let program = program::name();
    match count {
        1 => println!("To add a node, run this on it:\n"),
        _ => println!("To add nodes, run one of these lines on each:\n"),
    }
    tokens.iter().for_each(|token| println!("    {program} join {address} {token}"));
    let time = match lifetime.as_secs() {
        seconds if seconds % 60 == 0 => format!("{} min", seconds / 60),
        seconds => format!("{seconds} s"),
    };
    println!(
        "\nA token works once, within {time}, over TCP port {port}. Keep it secret: it gives the cluster's key.\n\
         For an arbiter, replace `join` with `arbiter --join`. `{program} token` prints more tokens."
    );
    Ok(())
}

fn issue(
    state: &Path,
    count: u16,
    lifetime: Duration,
    has_systemd: bool,
) -> Result<Answer, String> {
    look(state).map_err(|error| {
        format!(
            "no node answers in {}: {error}; run this as root on a running member",
            state.display()
        )
    })?;
    let request = Request::Issue { count, lifetime };
    let mut started: Option<Instant> = None;
    let mut failure = None;
    let answer = wait_for(PROMPT, || {
        let answer = listener::ask(state, &request).ok();
        if answer.is_none() && started.is_none_or(|at| at.elapsed() > RESTART) {
            started = Some(Instant::now());
            failure = start(state, has_systemd).err();
        }
        answer
    });
    answer.unwrap_or_else(|| {
        let cause = failure.unwrap_or_else(|| match has_systemd {
            true => format!("see `journalctl -u {UNIT}`"),
            false => format!("see {}", log_file(state).display()),
        });
        Err(format!("the listener for joins did not start: {cause}"))
    })
}

fn log_file(state: &Path) -> PathBuf {
    state.join("join.log")
}

/// As a unit, the listener outlives the administrator's session and logs to the journal.
fn start(state: &Path, has_systemd: bool) -> Result<(), String> {
    let words = ["token".as_ref(), "--listen".as_ref(), OsStr::new("--state"), state.as_os_str()];
    if !has_systemd {
        return runner::detach(&words, &log_file(state)).map(drop);
    }
    let mut command = Command::new("systemd-run");
    command.args(["--quiet", "--collect", "--unit", UNIT]);
    command.args(["--description", "Understudy listener for joins"]);
    let output = command.arg(runner::own_path()?).args(words).output();
    match output.map_err(|error| format!("systemd-run: {error}"))? {
        output if output.status.success() => Ok(()),
        output => Err(String::from_utf8_lossy(&output.stderr).trim().to_owned()),
    }
}

fn revoke(state: &Path) -> Result<(), String> {
    use io::ErrorKind::{BrokenPipe, ConnectionRefused, ConnectionReset, NotFound};
    let is_absent =
        |kind| matches!(kind, NotFound | ConnectionRefused | ConnectionReset | BrokenPipe);
    let revoked = match listener::ask(state, &Request::Revoke) {
        Ok(answer) => answer?.revoked,
        Err(error) if is_absent(error.kind()) && state.is_dir() => 0,
        Err(error) => return Err(format!("{}: {error}", state.display())),
    };
    println!("Revoked {revoked} token(s).");
    Ok(())
}
