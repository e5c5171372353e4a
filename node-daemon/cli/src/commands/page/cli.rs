//! `page`: serves the web UI for a live cluster, a CIB file or a report.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::sync::Arc;
use std::thread;
use std::time::{Duration, Instant};

use cib_model::acl;
use clap::Args;
use cluster_admin::installed::advised_timeouts;
use cluster_client::{Event, Status, Watch};
use cluster_infrastructure::Environment;
use cluster_ipc::server::Authority;
use cluster_page::access::AccessError;
use cluster_page::credentials::read_token;
use cluster_page::{Access, Board, Contact, Server};
use cluster_policy::health::assess;
use cluster_types::files::FileError;
use understudy_policy::agents::AgentsArguments;
use understudy_policy::simulate::{Voice, input};
use understudy_policy::votes::VotesArguments;

use crate::arguments::StateDirectory;
use crate::commands::page::{self, credentials};
use crate::commands::status::cli::live_facts_with;
use crate::host::Native;
use crate::source::{USER_VARIABLE, now};

fn voice() -> Voice {
    Voice { tool: cluster_configuration::command_name!("page"), classic: false }
}

/// Changes within this time are shown together.
const TOGETHER: Duration = Duration::from_millis(10);
/// An unchanged CIB is shown again after this time, because rules depend on the date.
const SILENCE: Duration = Duration::from_secs(60);

/// Options of `page`.
#[derive(Debug, Clone, Args)]
#[command(after_help = EXAMPLES, mut_arg("agents", |option| option.requires("cib")))]
pub struct Arguments {
    /// A CIB file (reloaded when it changes), an archive of `report` or a directory of scheduler inputs; without
    /// one, the running cluster
    #[arg(value_name = "CIB|REPORT|FOLDER")]
    cib: Option<PathBuf>,
    /// Address and port to listen on; a non-loopback address requires a token, a certificate and a key
    #[arg(long, value_name = "ADDRESS:PORT", default_value = "127.0.0.1:7680")]
    listen: SocketAddr,
    /// A file with a token of 20 characters or more, which admits users other than you and root; mode 0600 or 0640
    #[arg(long, value_name = "FILE")]
    token_file: Option<PathBuf>,
    /// A file with another such token, which is valid for /metrics and /health only
    #[arg(long, value_name = "FILE")]
    metrics_token_file: Option<PathBuf>,
    /// A file with the server's certificate and any intermediate certificates (PEM)
    #[arg(long, value_name = "FILE", requires = "key")]
    certificate: Option<PathBuf>,
    /// A file with the key of the certificate (PEM); mode 0600 or 0640
    #[arg(long, value_name = "FILE", requires = "certificate")]
    key: Option<PathBuf>,
    /// Serve only /health/RESOURCE, for load balancers: to everybody, on any address, without a token
    #[arg(long, conflicts_with_all = ["cib", "token_file", "metrics_token_file"])]
    health_only: bool,
    /// Serve only /metrics and /health, with the token and the certificate in this directory; missing ones are created
    #[arg(long, value_name = "DIR", conflicts_with_all = ["cib", "token_file", "metrics_token_file", "certificate", "health_only"])]
    metrics_only: Option<PathBuf>,
    /// The node's corosync.conf, or its directory, for the check that it is in effect
    #[arg(long, value_name = "PATH", default_value = "/etc/corosync")]
    config: PathBuf,
    #[command(flatten)]
    state: StateDirectory,
    #[command(flatten)]
    votes: VotesArguments,
    #[command(flatten)]
    agents: AgentsArguments,
}

#[derive(Debug, thiserror::Error)]
enum Error {
    #[error(transparent)]
    Votes(#[from] cluster_policy::input::votes::Error),
    #[error(transparent)]
    Input(#[from] understudy_policy::page::Error),
    #[error(transparent)]
    File(#[from] FileError),
    #[error("{}: {error}", path.display())]
    Token { path: PathBuf, error: AccessError },
    #[error(transparent)]
    Tls(#[from] AccessError),
    #[error(transparent)]
    Watch(#[from] cluster_client::Error),
    #[error(transparent)]
    Bind(#[from] cluster_page::ServeError),
}

/// Serves the web UI until the process is terminated.
pub fn run(arguments: &Arguments) -> ExitCode {
    match serve(arguments) {
        Ok(()) => ExitCode::SUCCESS,
        Err(reason) => {
            eprintln!("{}: {reason}", voice().tool);
            ExitCode::FAILURE
        }
    }
}

fn serve(arguments: &Arguments) -> Result<(), Error> {
    let mut access = access(arguments)?;
    let board = match &arguments.cib {
        Some(path) => {
            understudy_policy::page::open(&Native, path, &arguments.votes, &arguments.agents)?
        }
        None if arguments.health_only => {
            access = access.for_health_only();
            Arc::new(with_health_checks(Board::new(""), &arguments.state)?)
        }
        None => {
            let state = arguments.state.to_path_buf();
            let board = Board::new("Cluster")
                .with_ring(move || crate::commands::ring::cli::metrics(&state));
            let board = with_health_checks(board, &arguments.state)?;
            let board = board.with_drill(crate::commands::drill::last_result(&arguments.state));
            // Only here are agents asked: a file from elsewhere must not choose programs to run.
            let board = Arc::new(with_node(board, arguments).with_agents(advised_timeouts()));
            let shown = Arc::clone(&board);
            let watch = crate::local_node::cluster(voice().tool).watch()?;
            let (given, state) = (arguments.votes.given()?, arguments.state.to_path_buf());
            let environment = move || {
                Environment::of(
                    given.clone().or_else(|| cluster_client::store::votes_of_node(&state)),
                )
            };
            thread::spawn(move || follow_cluster(&shown, watch, &environment));
            access = access.with_readers(readers(Arc::clone(&board)));
            board
        }
    };
    let server = Server::bind(arguments.listen, access, board)?;
    anstream::println!("{}", server.url());
    server.run();
    Ok(())
}

/// Adds the facts of `status` and the records of `why`.
fn with_node(board: Board, arguments: &Arguments) -> Board {
    let (state, config) = (arguments.state.to_path_buf(), arguments.config.clone());
    let board = board.with_assessment(move |cib| assess(&live_facts_with(&state, &config, cib)));
    let state = arguments.state.to_path_buf();
    board.with_records(move || {
        crate::commands::why::read_cluster(&state).map_err(|error| error.to_string())
    })
}

fn with_health_checks(board: Board, state: &Path) -> cluster_client::Result<Board> {
    let node = page::follow(state.to_path_buf(), log_fault)?;
    let copy = node.clone();
    let board = board.with_health_check(move |resource, promoted| node.serves(resource, promoted));
    Ok(board.with_node_attributes(move |name| copy.attribute(name)))
}

fn log_fault(fault: Option<&page::Fault>) {
    match fault {
        Some(fault) => eprintln!("{}: health checks fail: {fault}", voice().tool),
        None => eprintln!("{}: this node has quorum", voice().tool),
    }
}

fn access(arguments: &Arguments) -> Result<Access, Error> {
    let mut access = Access::default();
    if let Some(directory) = &arguments.metrics_only {
        let path = credentials::token(directory)?;
        access = with_token_of(&path, |token| access.for_metrics_only().with_metrics_token(token))?;
        let (certificate, key) = credentials::identity(directory)?;
        if access.suffices(arguments.listen).is_err() {
            access = access.with_tls(&certificate, &key)?;
        }
    }
    if let Some(path) = &arguments.token_file {
        access = with_token_of(path, |token| access.with_token(token))?;
    }
    if let Some(path) = &arguments.metrics_token_file {
        access = with_token_of(path, |token| access.with_metrics_token(token))?;
    }
    if let (Some(certificate), Some(key)) = (&arguments.certificate, &arguments.key) {
        access = access.with_tls(certificate, key)?;
    }
    Ok(access)
}

fn with_token_of(
    path: &Path,
    add: impl FnOnce(&str) -> Result<Access, AccessError>,
) -> Result<Access, Error> {
    let token = read_token(path).map_err(FileError::at(path))?;
    add(&token).map_err(|error| Error::Token { path: path.to_owned(), error })
}

/// Who could read the whole CIB with `cibadmin`: the cluster's user, and its group while access control is off.
fn readers(board: Arc<Board>) -> impl Fn(u32) -> bool {
    let authority = Authority::of_system();
    // A view that ACLs restrict may lack the option that enables them.
    let own = authority.access_of_user(rustix::process::geteuid().as_raw());
    let sees_all = own.is_some_and(|own| acl::is_exempt(&own.user))
        && std::env::var_os(USER_VARIABLE).is_none();
    move |user| {
        let snapshot = board.snapshot();
        let seen = snapshot.seen.filter(|_| sees_all && snapshot.contact == Contact::Present);
        let is_open = seen.is_some_and(|seen| !acl::is_enabled(&seen.cib, now()));
        authority.access_of_user(user).is_some_and(|access| access.privileged || is_open)
    }
}

fn follow_cluster(board: &Board, mut watch: Watch, environment: &dyn Fn() -> Environment) {
    let mut last = None;
    loop {
        if let Some(mut event) = watch.next_timeout(SILENCE) {
            let end = Instant::now() + TOGETHER;
            while let Some(left) = end.checked_duration_since(Instant::now())
                && let Some(next) = watch.next_timeout(left)
            {
                event = next;
            }
            if let Event::Disconnected(error) = &event {
                board.lose(&error.to_string());
            }
            last = event.status().cloned();
        }
        if let Some(status) = &last {
            show_cluster(board, status, environment());
        }
    }
}

fn show_cluster(board: &Board, status: &Status, environment: Environment) {
    match input::complete(voice(), status.cib().clone(), &mut |line| log::debug!("{line}")) {
        Ok(cib) => board.show_in(environment, cib, now()),
        Err(error) => board.lose(&error.to_string()),
    }
}

const EXAMPLES: &str = "Examples:
  The running cluster, in the browser of this machine:
      page
  From another machine, through ssh:
      ssh -L 7680:127.0.0.1:7680 root@node1 node-daemon page
  A configuration that is still a file:
      page cib.xml
  What happened, transition by transition:
      page report.tar.bz2
      page /var/lib/understudy/pengine
  For others, with TLS; they open https://node1:7680/?token=... once:
      page --listen 0.0.0.0:7680 --token-file token --certificate node1.pem --key node1.key";
