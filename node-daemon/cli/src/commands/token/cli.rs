//! `token`, and reading tokens for other commands.

use std::error::Error;
use std::fs::File;
use std::io::{self, BufRead, Read, Write};
use std::os::unix::net::UnixStream;
use std::path::Path;
use std::process::ExitCode;
use std::time::Duration;

use clap::Args;
use clap::builder::RangedI64ValueParser;
use cluster_admin::calls::tokens::{self, Issued};
use cluster_configuration::{DEFAULT_PORT, command_name, program};
use understudy_policy::change::{ChangeArguments, Output};

use crate::arguments::{StateDirectory, duration_in};
use crate::commands::token;
use crate::commands::token::{DEFAULT_LIFETIME, MAX_LIFETIME, MAX_TOKENS, Member, Scope, Token};

/// The most bytes that are read of a file or of standard input.
const MAX_INPUT: u64 = 1 << 16;

/// Options of `token`.
#[derive(Debug, Clone, Args)]
pub struct Arguments {
    /// Number of hosts. Each gets its own token, except with --generate
    #[arg(long, value_name = "COUNT", default_value_t = 1, value_parser = count(1))]
    count: u16,
    /// How long they are valid, at most 24h (default: 30m)
    #[arg(long, value_name = "DURATION", value_parser = duration_in(Duration::from_secs(1)..=MAX_LIFETIME))]
    valid_for: Option<Duration>,
    /// Admit only an arbiter, which does not receive the cluster's key
    #[arg(long)]
    arbiter: bool,
    /// Print one pre-shared token for `init --token` and for `join`; needs no node
    #[arg(long)]
    generate: bool,
    /// With --generate: the --port of `init`
    #[arg(long, value_name = "PORT", default_value_t = DEFAULT_PORT, requires = "generate", value_parser = clap::value_parser!(u16).range(1..))]
    port: u16,
    /// Print only the tokens, one per line
    #[arg(long, short)]
    quiet: bool,
    /// Invalidate all tokens of this node, and close the port
    #[arg(long, conflicts_with_all = ["count", "valid_for", "quiet", "arbiter", "generate"])]
    revoke: bool,
    #[command(flatten)]
    state: StateDirectory,
    #[command(flatten)]
    change: ChangeArguments,
    /// Run the listener in the foreground
    #[arg(long, hide = true)]
    listen: bool,
}

pub(crate) fn count(least: i64) -> RangedI64ValueParser<u16> {
    clap::value_parser!(u16).range(least..=MAX_TOKENS as i64)
}

/// Parses a token from the command line; `-` stands for the next line of standard input.
pub(crate) fn read(text: &str) -> Result<Token, Box<dyn Error>> {
    let mut line = String::new();
    if text == "-" {
        let read = io::stdin().lock().take(MAX_INPUT).read_line(&mut line);
        read.map_err(|error| format!("cannot read the token from standard input: {error}"))?;
    }
    Ok((if text == "-" { &line } else { text }).parse()?)
}

/// Returns at least one token.
pub(crate) fn read_file(path: &Path) -> Result<Vec<Token>, Box<dyn Error>> {
    let text = File::open(path).and_then(|file| io::read_to_string(file.take(MAX_INPUT)));
    let text = text.map_err(|error| format!("{}: {error}", path.display()))?;
    let tokens: Vec<Token> = text.split_whitespace().map(str::parse).collect::<Result<_, _>>()?;
    if tokens.is_empty() { Err(format!("{} is empty", path.display()).into()) } else { Ok(tokens) }
}

/// For a server, which must go on if its log cannot be written.
pub(crate) fn log(line: &str) {
    let _ = io::stderr().write_all(format!("{line}\n").as_bytes());
}

/// Runs `token`.
pub fn run(arguments: &Arguments) -> ExitCode {
    arguments.change.run(command_name!("token"), |out| {
        let Arguments { count, arbiter, ref state, .. } = *arguments;
        let lifetime = arguments.valid_for.unwrap_or(DEFAULT_LIFETIME);
        if arguments.listen {
            token::listen(state, log)?;
        } else if arguments.revoke && out.is_dry_run() {
            // The listener exits with its last token.
            let has_tokens = UnixStream::connect(tokens::socket_of(state)).is_ok();
            has_tokens.then(|| out.change());
            out.result(if has_tokens { "Would revoke the tokens." } else { "No token is valid." });
        } else if arguments.revoke {
            let revoked = tokens::revoke(state)?;
            (revoked > 0).then(|| out.change());
            out.result(format!("Revoked {revoked} token(s)."));
        } else if arguments.generate {
            print(&[Token::generate(arguments.port, lifetime, count, arbiter)?.reveal()], out);
        } else {
            let member = Member::new(state)?;
            if !out.change() {
                out.result(format!("Would issue {count} token(s)."));
                return Ok(());
            }
            let scope = if arbiter { Scope::Arbiter } else { Scope::Any };
            let issued = member.issue(count, lifetime, scope)?;
            match arguments.quiet || out.is_json() {
                true => print(&issued.tokens, out),
                false => invite(&issued, lifetime, arbiter, out),
            }
        }
        Ok(())
    })
}

fn print(tokens: &[String], out: &mut Output) {
    out.set("tokens", tokens);
    if !out.is_json() {
        out.line(tokens.join("\n"));
    }
}

/// Prints a command line for each further host. With `--json` it does not, because standard error is often logged.
pub(crate) fn invite(issued: &Issued, lifetime: Duration, is_for_arbiter: bool, out: &Output) {
    if out.is_json() {
        return;
    }
    let (Issued { address, port, tokens, .. }, program) = (issued, program::name());
    let (heading, command) = match tokens.len() {
        _ if is_for_arbiter => ("To add an arbiter, run this on it", "arbiter --join"),
        1 => ("To add a node, run this on it", "join"),
        _ => ("To add nodes, run one of these lines on each", "join"),
    };
    out.line(format!("{heading}:\n"));
    tokens.iter().for_each(|token| out.line(format!("    {program} {command} {address} {token}")));
    let time = match lifetime.as_secs() {
        seconds if seconds % 60 == 0 => format!("{} min", seconds / 60),
        seconds => format!("{seconds} s"),
    };
    out.line(format!("\nA token works once, within {time}, over TCP port {port}. Keep it secret."));
    if !is_for_arbiter {
        out.line(format!(
            "It gives the cluster's key. `{program} token` prints more, and `{program} token --arbiter` one for an arbiter."
        ));
    }
}
