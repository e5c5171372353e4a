//! `page`: serves the web UI for a file or a report.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::sync::Arc;
use std::thread;
use std::time::{Duration, SystemTime};

use clap::Args;
use cluster_infrastructure::Environment;
use cluster_page::incident::{Incident, Input};
use cluster_page::{Access, Board, Server};
use cluster_policy::input::Report;
use cluster_policy::time::{local_time, now};
use policy_engine::lint::{AgentLookup, Agents};

use crate::agents::{AgentsArguments, Saved, secrets_in};
use crate::file::{File, Form};
use crate::host::Host;
use crate::simulate::{Voice, input};
use crate::votes::VotesArguments;

/// `reason` removes the name from messages again.
const VOICE: Voice = Voice { tool: "page", classic: false };
/// How often a file is checked for changes.
const INTERVAL: Duration = Duration::from_millis(100);

/// Options of `understudy-policy page`.
#[derive(Debug, Clone, Args)]
pub struct Arguments {
    /// A CIB or policy file (reloaded when it changes), a report archive or a directory of scheduler inputs
    #[arg(value_name = "CIB|REPORT|FOLDER")]
    file: PathBuf,
    /// Loopback address and port to listen on
    #[arg(long, value_name = "ADDRESS:PORT", default_value = "127.0.0.1:7680")]
    listen: SocketAddr,
    #[command(flatten)]
    votes: VotesArguments,
    #[command(flatten)]
    agents: AgentsArguments,
}

#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error(transparent)]
    Agents(cluster_types::files::FileError),
    #[error(transparent)]
    Votes(#[from] cluster_policy::input::votes::Error),
    #[error("{}", reason(.0))]
    Input(#[from] input::InputError),
    #[error("{}: {}", .0.display(), .1)]
    File(PathBuf, cluster_policy::input::Error),
    #[error(
        "--listen: {0} is not a loopback address; from another host, forward the port with `ssh -L`"
    )]
    NotLoopback(SocketAddr),
    #[error(transparent)]
    Bind(#[from] cluster_page::ServeError),
}

/// Serves the web UI until the process is terminated.
pub fn run(host: &'static dyn Host, arguments: &Arguments) -> ExitCode {
    let serve = || {
        if !arguments.listen.ip().is_loopback() {
            return Err(Error::NotLoopback(arguments.listen));
        }
        let board = open(host, &arguments.file, &arguments.votes, &arguments.agents)?;
        let server = Server::bind(arguments.listen, Access::default(), board)?;
        anstream::println!("{}", server.url());
        server.run();
        Ok(ExitCode::SUCCESS)
    };
    crate::policy::finish(host, "page", serve())
}

/// Loads a report, or loads a file and follows its changes.
pub fn open(
    host: &'static dyn Host,
    path: &Path,
    votes: &VotesArguments,
    agents: &AgentsArguments,
) -> Result<Arc<Board>, Error> {
    let board = Board::of_file(&path.file_name().unwrap_or(path.as_os_str()).to_string_lossy());
    let board = if host.has_daemon() { board } else { board.standalone() };
    let board = with_agents(board, agents.saved(Some(path)).map_err(Error::Agents)?);
    let (time, failed) = (changed_at(path), |error| Error::File(path.to_owned(), error));
    // An invalid file is an error at the start, and only a notice later.
    match cluster_policy::input::open(path).map_err(failed)? {
        cluster_policy::input::Input::Report(report) => {
            let votes = votes.or_report(report.corosync_conf.as_deref()).given()?;
            return Ok(Arc::new(with_report(host, board, report, Environment::of(votes))));
        }
        input => show_file(host, &board, path, File::of(input).map_err(failed)?, votes)?,
    }
    let board = Arc::new(board);
    let (shown, path, votes) = (Arc::clone(&board), path.to_owned(), votes.clone());
    thread::spawn(move || follow_file(host, &shown, &path, &votes, time));
    Ok(board)
}

/// The installed agents are not asked: a file from elsewhere must not choose programs to run.
fn with_agents(board: Board, saved: Option<Saved>) -> Board {
    let Some(saved) = saved.map(Arc::new) else { return board };
    eprintln!("note: using the agents in {}", saved.path.display());
    let shared = Arc::clone(&saved);
    let board = board.with_secrets(move |cib| secrets_in(cib, &*shared));
    board.with_agents(move |agent, operation| match saved.lookup(agent) {
        AgentLookup::Found(agent) => agent.timeout_ms(operation),
        _ => None,
    })
}

fn with_report(
    host: &'static dyn Host,
    board: Board,
    Report { inputs, records, warnings, .. }: Report,
    environment: Environment,
) -> Board {
    warnings.iter().for_each(|warning| eprintln!("{} page: {warning}", host.program()));
    let inputs = crate::history::in_order(host, inputs);
    let listed = inputs
        .iter()
        .map(|it| Input { name: it.name.clone(), time: local_time(it.time).unwrap_or_else(now) });
    let incident = Incident::new(listed.collect(), move |index| {
        let bytes = inputs[index].content().map_err(|error| input::cause(&error))?;
        input::prepare(host, VOICE, bytes, &mut |line| eprintln!("{line}"))
            .map_err(|error| reason(&error))
    });
    let none = "this report has no records of events, which only `understudy report` collects";
    board
        .with_incident(incident.with_environment(environment))
        .with_records(move || records.clone().ok_or(none.to_owned()))
}

fn show_file(
    host: &dyn Host,
    board: &Board,
    path: &Path,
    file: File,
    votes: &VotesArguments,
) -> Result<(), Error> {
    // `load` reports an invalid policy.
    let policy = (file.form == Form::Toml).then(|| file.policy().ok()).flatten();
    let expectations = policy.map(|it| it.configuration().expect.clone()).unwrap_or_default();
    let (cib, assumed) = input::load(host, VOICE, path, file)?;
    crate::file::warn_of_masks(&cib);
    let environment = votes.complete(host, assumed, &cib)?;
    let planned = cib.root().attribute("execution-date").and_then(|date| date.parse().ok());
    board.show_expecting(
        expectations,
        environment,
        cib,
        planned.and_then(local_time).unwrap_or_else(now),
    );
    Ok(())
}

fn reason(error: &input::InputError) -> String {
    match error {
        input::InputError::Unreadable { reason, .. }
        | input::InputError::Commands { reason, .. } => reason.clone(),
        _ => error.to_string(),
    }
}

fn changed_at(path: &Path) -> Option<SystemTime> {
    std::fs::metadata(path).and_then(|file| file.modified()).ok()
}

fn follow_file(
    host: &dyn Host,
    board: &Board,
    path: &Path,
    votes: &VotesArguments,
    mut shown: Option<SystemTime>,
) {
    loop {
        thread::sleep(INTERVAL);
        let time = changed_at(path);
        if time != shown {
            shown = time;
            let file = input::open(VOICE, path).map_err(Error::Input);
            if let Err(reason) = file.and_then(|file| show_file(host, board, path, file, votes)) {
                board.lose(&reason.to_string());
            }
        }
    }
}
