//! `arbiter`: the quorum-device server, and the commands that enroll clusters with it.

mod admit;
mod authority;
mod control;
mod join;
mod messages;
mod request;
mod serve;
mod status;
mod store;

use std::io::{self, Read};
use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use anstream::{print, println};
use clap::{Args, Subcommand};
use cluster_configuration::command_name;
use quorum::device::net::PORT;

pub(crate) use admit::{Probe, admit};

use crate::setup::{self, files::at};
use store::Store;

/// The most bytes that are read of a certificate request or a key.
const MAX_INPUT: u64 = 1 << 16;

/// Options of `arbiter`.
#[derive(Debug, Clone, Args)]
#[command(args_conflicts_with_subcommands = true)]
pub struct Arguments {
    #[command(subcommand)]
    command: Option<Command>,
    /// Become the arbiter of HOST's cluster, with a token from `init` or `token` (- reads it from standard input)
    #[arg(long, num_args = 2, value_names = ["HOST", "TOKEN"], action = clap::ArgAction::Set)]
    join: Option<Vec<String>>,
    /// With --join: the name or address at which the nodes reach this host [default: the one that HOST sees]
    #[arg(long, value_name = "NAME", requires = "join")]
    address: Option<String>,
    /// Address to listen on; the default is all IPv4 and IPv6 addresses
    #[arg(long, value_name = "ADDRESS", default_value = "::", conflicts_with = "join")]
    listen: IpAddr,
    /// TCP port to listen on
    #[arg(long, default_value_t = PORT, conflicts_with = "join")]
    port: u16,
    /// Read server.pem from standard input, so that the server needs no access to the file
    #[arg(long, conflicts_with = "join")]
    key_from_stdin: bool,
    /// Directory of the certificate authority and the enrolled clusters
    #[arg(long, value_name = "DIR", global = true, default_value = store::DEFAULT)]
    state: PathBuf,
}

#[derive(Debug, Clone, Subcommand)]
enum Command {
    /// Show the enrolled clusters, their connected nodes, and which have the vote
    Status {
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
    /// Stop serving a cluster, and revoke its certificate
    Forget {
        /// Name of the cluster
        cluster: String,
        /// Do so even if its nodes are connected; they lose the arbiter's vote
        #[arg(long)]
        force: bool,
    },
    /// Print the certificate of the authority, creating it if necessary
    Authority,
    /// Enroll a corosync cluster: print a certificate for its certificate request
    Sign {
        /// The request from `corosync-qdevice-net-certutil -r`, in DER or PEM
        request: PathBuf,
    },
}

/// Runs the server or one of its commands.
pub fn run(arguments: &Arguments) -> ExitCode {
    let store = Store::new(&arguments.state);
    let result = match (&arguments.command, arguments.join.as_deref()) {
        (Some(Command::Status { json }), _) => status::show(&store, *json),
        (Some(Command::Forget { cluster, force }), _) => forget(&store, cluster, *force),
        (Some(Command::Authority), _) => print_authority(&store),
        (Some(Command::Sign { request }), _) => sign(&store, request),
        (None, Some([host, token])) => join::join(&store, host, token, arguments.address.clone()),
        (None, _) => serve::serve(
            &store,
            (arguments.listen, arguments.port).into(),
            arguments.key_from_stdin,
        ),
    };
    setup::exit(command_name!("arbiter"), result)
}

fn forget(store: &Store, cluster: &str, force: bool) -> Result<(), String> {
    if !store.is_enrolled(cluster) {
        return Err(format!("cluster {cluster:?} is not enrolled"));
    }
    let locked = store.lock()?;
    let mut nodes = control::status(store)?.into_iter().flat_map(|server| server.nodes);
    if !force && nodes.any(|node| node.cluster == cluster) {
        return Err(format!(
            "nodes of cluster {cluster} are connected and would lose the vote. First run \
             `understudy ring remove-device` on one of them, or use --force"
        ));
    }
    locked.forget(cluster)?;
    control::reload(store)?;
    println!("Forgot cluster {cluster}. Its certificate is no longer accepted.");
    Ok(())
}

fn print_authority(store: &Store) -> Result<(), String> {
    print!("{}", store.lock()?.authority()?.certificate_pem());
    Ok(())
}

fn sign(store: &Store, path: &Path) -> Result<(), String> {
    let mut bytes = Vec::new();
    let file = std::fs::File::open(path);
    file.and_then(|file| file.take(MAX_INPUT).read_to_end(&mut bytes)).map_err(at(path))?;
    let request = request::parse(&bytes).map_err(|error| at(path)(io::Error::other(error)))?;
    let (cluster, locked) = (&request.name, store.lock()?);
    store.check_new(cluster)?;
    let certificate = locked.authority()?.certify(cluster, &request)?;
    locked.enroll(cluster, certificate.der())?;
    print!("{}", certificate.pem());
    eprintln!("Enrolled cluster {cluster}.");
    if control::reload(store)?.is_none() {
        eprintln!("The server is not running. {}", serve::how_to_start(store));
    }
    Ok(())
}

/// Whether the server of the systemd unit runs; `None` if this host is no arbiter.
pub(crate) fn is_running() -> Option<Result<bool, String>> {
    let store = Store::new(Path::new(store::DEFAULT));
    store.has_authority().then(|| control::status(&store).map(|report| report.is_some()))
}
