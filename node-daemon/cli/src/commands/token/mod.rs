//! `token`: issues and revokes join tokens on a member, and starts the listener that accepts them.

pub mod cli;
mod listener;

use std::ffi::OsStr;
use std::io;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};

pub use crate::join_channel::{MAX_TOKENS, Scope, Token};
use cluster_client::control::{self, Control};
use cluster_configuration::SettingsError;
use cluster_configuration::settings::default_state;

use self::listener::Request;
pub use self::listener::listen;
use cluster_admin::calls::tokens::Issued;
use cluster_admin::calls::{CallError, tokens};
use cluster_admin::files::at;
use cluster_admin::systemd;
use cluster_admin::systemd::JOIN_UNIT;

use crate::commands::join::messages::PROMPT;
use crate::setup::{FileError, runner, wait_for};

pub const DEFAULT_LIFETIME: Duration = Duration::from_secs(30 * 60);
pub const MAX_LIFETIME: Duration = Duration::from_secs(24 * 3600);
/// A listener that was just exiting may have made a new one exit too, so another is started after this time.
const RESTART: Duration = Duration::from_secs(2);

#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("no node answers: {0}; run this as root on a running member")]
    NoNode(#[from] control::Error),
    #[error("the listener for joins did not start: systemd-run: {0}")]
    Systemd(io::Error),
    #[error(
        "the listener for joins did not start; see {log}. If another release started it, run `understudy token --revoke`"
    )]
    NoListener { log: String },
    #[error("cannot accept joins on TCP port {0}: {1}")]
    Listen(u16, io::Error),
    /// The text of an error in the listener's process.
    #[error("{0}")]
    Refused(String),
    #[error(transparent)]
    Revoke(#[from] tokens::Error),
    #[error("this node has no address")]
    NoAddress,
    #[error("the local node: {0}")]
    Call(#[from] CallError),
    #[error(transparent)]
    Settings(#[from] SettingsError),
    #[error(transparent)]
    File(#[from] FileError),
}

impl From<Error> for cluster_admin::pipeline::Error {
    fn from(error: Error) -> Self {
        Self::Step { is_refused: false, cause: error.into() }
    }
}

/// The node on this host, as the issuer of tokens.
pub struct Member {
    pub(crate) state: PathBuf,
    pub(crate) has_systemd: bool,
}

impl Member {
    pub fn new(state: &Path) -> Result<Member, Error> {
        let state = std::path::absolute(state).map_err(at(state))?;
        Ok(Member { has_systemd: systemd::is_booted() && state == default_state(), state })
    }

    /// Issues tokens for one host each.
    pub fn issue(&self, count: u16, lifetime: Duration, scope: Scope) -> Result<Issued, Error> {
        self.ask(&Request::IssueFor { count, lifetime, scope })
    }

    pub(crate) fn accept(&self, preshared: &[Token]) -> Result<(), Error> {
        self.ask(&Request::Accept(preshared.iter().map(Token::reveal).collect())).map(drop)
    }

    fn ask(&self, request: &Request) -> Result<Issued, Error> {
        let (state, has_systemd) = (&self.state, self.has_systemd);
        Control::at(state).status()?;
        let mut started: Option<Instant> = None;
        let mut failure = None;
        let answer = wait_for(PROMPT, || {
            let answer = tokens::ask(state, request).ok();
            if answer.is_none() && started.is_none_or(|at| at.elapsed() > RESTART) {
                started = Some(Instant::now());
                failure = start(state, has_systemd).err();
            }
            answer
        });
        let log = match has_systemd {
            true => format!("`journalctl -u {JOIN_UNIT}`"),
            false => log_file(state).display().to_string(),
        };
        answer.ok_or(failure.unwrap_or(Error::NoListener { log }))?.map_err(Error::Refused)
    }
}

fn log_file(state: &Path) -> PathBuf {
    state.join("join.log")
}

/// As a unit, the listener outlives the administrator's session and logs to the journal.
fn start(state: &Path, has_systemd: bool) -> Result<(), Error> {
    let arguments =
        ["token".as_ref(), "--listen".as_ref(), OsStr::new("--state"), state.as_os_str()];
    if !has_systemd {
        return runner::detach(&arguments, &log_file(state)).map(drop).map_err(Error::File);
    }
    let mut command = Command::new("systemd-run");
    command.args(["--quiet", "--collect", "--unit", JOIN_UNIT]);
    command.args(["--description", "Understudy listener for joins"]);
    let output = command.arg(runner::own_path()?).args(arguments).output();
    match output.map_err(Error::Systemd)? {
        output if output.status.success() => Ok(()),
        output => {
            Err(Error::Systemd(io::Error::other(String::from_utf8_lossy(&output.stderr).trim())))
        }
    }
}
