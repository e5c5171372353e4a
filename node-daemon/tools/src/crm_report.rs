//! `crm_report`: collects the data needed to troubleshoot a cluster into one archive.
//!
//! Each node gets a directory. Values whose names suggest a secret are masked in every file. Other secrets may be
//! missed, so only the owner can read the result.

use std::ffi::OsString;
use std::fs::{self, File};
use std::io::{self, Read, Write};
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::process::{self, Stdio};
use std::time::{Duration, SystemTime};

use anstream::println;
use cib_model::configuration::Secrets;
use cib_model::{DateTime, Document};
use cib_text::secret::mask_with;
use clap::{Arg, ArgMatches, Command};
use cluster_client::controller::Request;
use cluster_configuration::directories::local_state;
use regex::bytes::Regex;

use super::commands::{self, flag, given, long_value, text, tool, value};
use super::local_node;
use super::{exit, source};

/// Most of a log that is taken, from its end.
const MAX_LOG: u64 = 64 << 20;
/// Always masked: the ring's key in corosync.conf.
const MASKED: &str = "key";

pub fn command() -> Command {
    tool("crm_report", "Collect logs, configuration and state from a cluster for troubleshooting")
        .arg(value("from", 'f', "Start of the period to collect, such as \"2026-02-03 04:05\""))
        .arg(value("to", 't', "End of the period to collect (default: now)"))
        .arg(value("nodes", 'n', "Nodes to collect from (default: all cluster nodes)"))
        .arg(flag("single-node", 'S', "Collect from the local node only"))
        .arg(value("logfile", 'l', "Log file to collect in addition to those in corosync.conf"))
        .arg(value(
            "pattern",
            'p',
            "Names of parameters whose values are masked, besides those of usual secrets",
        ))
        .arg(value("rsh", 'e', "Remote shell command for reaching other nodes (default: ssh -T)"))
        .arg(value("user", 'u', "User to log in as on other nodes (default: root)"))
        .arg(flag("as-directory", 'd', "Create a directory instead of an archive"))
        .arg(long_value("dest", "Name of the archive, without the extension"))
        .arg(long_value("state", "State directory of the node, if not the default"))
        .arg(long_value("config", "Directory of corosync.conf, if not the default"))
        .arg(Arg::new("name").num_args(0..=1).value_name("DEST"))
}

/// Runs the tool with these arguments and returns its exit code.
pub fn run(arguments: &[OsString]) -> u8 {
    let matches = match commands::parse(command(), arguments) {
        Ok(matches) => matches,
        Err(code) => return code,
    };
    match collect(&matches) {
        Ok(path) => {
            println!("Collected results are available in {}", path.display());
            println!(
                "The report may contain secrets that were not masked: review it before sharing."
            );
            exit::OK
        }
        Err((code, text)) => {
            eprintln!("crm_report: {text}");
            code
        }
    }
}

type Failed = (u8, String);

fn at(path: &Path) -> impl Fn(io::Error) -> Failed + '_ {
    move |error| (exit::CANNOT_CREATE, format!("{}: {error}", path.display()))
}

fn moment(matches: &ArgMatches, option: &str) -> Result<Option<SystemTime>, Failed> {
    let Some(text) = text(matches, option) else { return Ok(None) };
    let date = DateTime::parse(text, source::now())
        .map_err(|error| (exit::USAGE, format!("--{option}: {error}")))?;
    let seconds = u64::try_from(date.epoch()).unwrap_or(0);
    Ok(Some(SystemTime::UNIX_EPOCH + Duration::from_secs(seconds)))
}

fn collect(matches: &ArgMatches) -> Result<PathBuf, Failed> {
    let from = moment(matches, "from")?.ok_or_else(|| {
        (exit::USAGE, "--from is required: give a time before the problem began".to_owned())
    })?;
    let span = (from, moment(matches, "to")?.unwrap_or_else(SystemTime::now));
    let secret_names = secret_names(matches)?;
    let (own, others) = nodes(matches);
    let stamp = jiff::Zoned::now().strftime("%a-%d-%b-%Y-%H%M%S");
    let name = matches.get_one::<String>("name").map(String::as_str).or(text(matches, "dest"));
    let name = name.map_or_else(|| format!("pcmk-{stamp}"), str::to_owned);
    let root = PathBuf::from(&name);
    let mut builder = fs::DirBuilder::new();
    builder.mode(0o700).create(&root).map_err(at(&root))?;
    let here = root.join(&own);
    builder.create(&here).map_err(at(&here))?;
    Collector { matches, directory: here, span, secret_names, private: Secrets::default() }
        .all()
        .map_err(at(&root))?;
    for other in others {
        if let Err(error) = fetch(matches, &other, &root) {
            eprintln!(
                "crm_report: failed to collect from {other}: {error}; its data is missing from the report"
            );
        }
    }
    if given(matches, "as-directory") {
        return Ok(root);
    }
    let archive = PathBuf::from(format!("{name}.tar.bz2"));
    let file = File::options().write(true).create_new(true).mode(0o600).open(&archive);
    let file = file.map_err(at(&archive))?;
    let packed = pack(&root, file).map_err(at(&archive));
    packed.and_then(|()| fs::remove_dir_all(&root).map_err(at(&root)))?;
    Ok(archive)
}

/// Packs a directory under its last name.
fn pack(root: &Path, file: File) -> io::Result<()> {
    let above = root.parent().filter(|above| !above.as_os_str().is_empty());
    let mut tar = process::Command::new("tar")
        .arg("-C")
        .arg(above.unwrap_or(Path::new(".")))
        .args(["-cf", "-"])
        .arg(root.file_name().unwrap_or_default())
        .stdout(Stdio::piped())
        .spawn()?;
    let mut encoder = bzip2::write::BzEncoder::new(file, bzip2::Compression::best());
    if let Some(mut packed) = tar.stdout.take() {
        io::copy(&mut packed, &mut encoder)?;
    }
    encoder.finish()?.sync_all()?;
    match tar.wait()? {
        status if status.success() => Ok(()),
        status => Err(io::Error::other(format!("tar failed with {status}"))),
    }
}

/// This node, and those to collect from besides.
fn nodes(matches: &ArgMatches) -> (String, Vec<String>) {
    let asked = local_node::controller("crm_report").and_then(|mut controller| {
        let ask = Request { system: "crmd", ..Request::default() };
        let own = controller.ask("node-info", &ask)?;
        Ok((own, controller.ask("list-nodes", &ask)?))
    });
    let names = |document: &Document| -> Vec<String> {
        let nodes = document.root().descendants().filter(|e| e.name() == "node");
        nodes.filter_map(|node| node.attribute("uname").map(str::to_owned)).collect()
    };
    let (own, known) = match asked {
        Ok((own, all)) => (names(&own).pop(), names(&all)),
        Err(_) => (None, Vec::new()),
    };
    let own = own.unwrap_or_else(local_node::host_name);
    let wanted: Vec<String> = match matches.get_many::<String>("nodes") {
        Some(lists) => lists.flat_map(|list| list.split_whitespace()).map(str::to_owned).collect(),
        None => known,
    };
    let alone = given(matches, "single-node");
    (own.clone(), wanted.into_iter().filter(|name| !alone && *name != own).collect())
}

/// Where Pacemaker's tools are installed, `crm_report` is theirs and collects no incident record.
const OWN_REPORT: &str =
    "report='node-daemon report' && { $report --help >/dev/null 2>&1 || report=crm_report; }";

/// Has another node collect its part, and takes it.
fn fetch(matches: &ArgMatches, node: &str, root: &Path) -> io::Result<()> {
    let mut words = text(matches, "rsh").unwrap_or("ssh -T").split_whitespace();
    let program = words.next().ok_or_else(|| io::Error::other("--rsh is empty"))?;
    let quoted = |text: &str| format!("'{}'", text.replace('\'', r"'\''"));
    let mut order = format!("cd \"$(mktemp -d)\" && {OWN_REPORT} && $report -S -d");
    for option in ["from", "to", "state", "config", "logfile", "pattern"] {
        for value in matches.get_many::<String>(option).into_iter().flatten() {
            order.push_str(&format!(" --{option} {}", quoted(value)));
        }
    }
    order.push_str(" part >&2 && tar -C part -cf - . && rm -rf \"$PWD\"");
    let user = text(matches, "user").unwrap_or("root");
    let fetched = process::Command::new(program)
        .args(words)
        .arg(format!("{user}@{node}"))
        .arg(order)
        .stdin(Stdio::null())
        .output()?;
    if !fetched.status.success() {
        let said = String::from_utf8_lossy(&fetched.stderr);
        return Err(io::Error::other(said.trim().to_owned()));
    }
    let mut tar = process::Command::new("tar")
        .arg("-C")
        .arg(root)
        .args(["--no-same-owner", "-xf", "-"])
        .stdin(Stdio::piped())
        .spawn()?;
    if let Some(mut stdin) = tar.stdin.take() {
        stdin.write_all(&fetched.stdout)?;
    }
    tar.wait().map(drop)
}

/// Matches the names whose values are masked besides the usual ones.
fn secret_names(matches: &ArgMatches) -> Result<Regex, Failed> {
    let more = matches.get_many::<String>("pattern").into_iter().flatten().map(String::as_str);
    let names: Vec<&str> = std::iter::once(MASKED).chain(more).collect();
    Regex::new(&format!("(?i-u)^(?:{})$", names.join("|")))
        .map_err(|error| (exit::USAGE, format!("--pattern: {error}")))
}

/// Collects on this node.
struct Collector<'a> {
    matches: &'a ArgMatches,
    directory: PathBuf,
    span: (SystemTime, SystemTime),
    secret_names: Regex,
    private: Secrets,
}

impl Collector<'_> {
    fn masked(&self, text: &str) -> String {
        mask_with(text, &|name| {
            self.private.names.contains(name) || self.secret_names.is_match(name.as_bytes())
        })
    }

    fn put(&self, name: impl AsRef<Path>, text: &str) -> io::Result<()> {
        fs::write(self.directory.join(name), self.masked(text))
    }

    /// What a program prints, with what it complains about.
    fn output(&self, file: &str, program: &Path, arguments: &[&str]) -> io::Result<()> {
        let run = process::Command::new(program).args(arguments).stdin(Stdio::null()).output();
        let text = match run {
            Ok(output) => [output.stdout, output.stderr]
                .map(|bytes| String::from_utf8_lossy(&bytes).into_owned())
                .concat(),
            Err(error) => format!("{}: {error}\n", program.display()),
        };
        self.put(file, &text)
    }

    fn all(mut self) -> io::Result<()> {
        let state = &text(self.matches, "state").map_or_else(local_state, Into::into);
        let config = text(self.matches, "config").map_or(Path::new("/etc/corosync"), Path::new);
        let configuration = config.join("corosync.conf");
        let settings = fs::read_to_string(&configuration).unwrap_or_default();
        self.put("corosync.conf", &settings)?;
        let cib = source::Source::open("crm_report").and_then(|mut source| source.whole());
        // A node that is down has its last one on disk.
        let last = |_| fs::read_to_string(state.join("cib/cib.xml")).unwrap_or_default();
        let cib = cib.map_or_else(last, |cib| cib.to_xml());
        self.private = Document::parse(&cib)
            .map(|cib| cluster_operations::installed::secrets_in(&cib))
            .unwrap_or_default();
        self.put("cib.xml", &cib)?;
        // Called by the names of tools, this program is them.
        let tools = self.directory.join(".tools");
        fs::create_dir(&tools)?;
        let program = std::env::current_exe()?;
        for (file, tool, arguments) in [
            ("crm_mon.txt", "crm_mon", &["-1rfAo", "--fence-history=3"][..]),
            ("fencing.txt", "stonith_admin", &["-H", "*", "-V"]),
            ("crm_verify.txt", "crm_verify", &["-LVV"]),
            ("ring.txt", "corosync-quorumtool", &["-s"]),
            ("links.txt", "corosync-cfgtool", &["-s"]),
        ] {
            let link = tools.join(tool);
            std::os::unix::fs::symlink(&program, &link)?;
            self.output(file, &link, arguments)?;
        }
        fs::remove_dir_all(&tools)?;
        let machine =
            "uname -a; uptime; free; df -h; ip addr; ps -eo pid,ppid,stat,etime,time,comm";
        self.output("machine.txt", Path::new("sh"), &["-c", machine])?;
        let version = format!("understudy {}\n", env!("CARGO_PKG_VERSION"));
        self.put("version.txt", &version)?;
        let events = cluster_incident::files::DIRECTORY;
        if let Err(error) =
            cluster_incident::files::copy(&state.join(events), &self.directory.join(events))
        {
            eprintln!(
                "crm_report: failed to copy the record of events: {error}; it is missing from the report"
            );
        }
        self.inputs(&state.join("pengine"))?;
        self.journal()?;
        self.logs(&settings)
    }

    /// The whole journal of the period: agents, services and the kernel log there too.
    fn journal(&self) -> io::Result<()> {
        let seconds = |at: SystemTime| {
            at.duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default().as_secs()
        };
        let (since, until) = (seconds(self.span.0), seconds(self.span.1) + 1);
        let line = format!(
            "journalctl --no-pager -o short-iso-precise --since @{since} --until @{until} | tail -c {MAX_LOG}"
        );
        self.output("journal.log", Path::new("sh"), &["-c", &line])
    }

    fn is_of_then(&self, path: &Path) -> bool {
        let changed = fs::metadata(path).and_then(|file| file.modified());
        changed.is_ok_and(|at| at >= self.span.0 && at <= self.span.1)
    }

    /// What was planned for, masked and packed again.
    fn inputs(&self, from: &Path) -> io::Result<()> {
        let to = self.directory.join("pengine");
        fs::create_dir(&to)?;
        let Ok(files) = fs::read_dir(from) else { return Ok(()) };
        for path in files.flatten().map(|entry| entry.path()) {
            let name = path.file_name().unwrap_or_default().to_string_lossy().into_owned();
            if !name.ends_with(".bz2") || !self.is_of_then(&path) {
                continue;
            }
            let Ok(bytes) = source::read(&path) else { continue };
            let text = self.masked(&String::from_utf8_lossy(&bytes));
            let file = File::create(to.join(name))?;
            let mut encoder = bzip2::write::BzEncoder::new(file, bzip2::Compression::best());
            encoder.write_all(text.as_bytes())?;
            encoder.finish()?;
        }
        Ok(())
    }

    /// The ends of the logs; where one line ends and the next begins in time, whoever reads it sees.
    fn logs(&self, settings: &str) -> io::Result<()> {
        let named = settings.lines().filter_map(|line| line.trim().strip_prefix("logfile:"));
        let given = self.matches.get_many::<String>("logfile").into_iter().flatten();
        let logs = named.map(str::trim).chain(given.map(String::as_str));
        for path in logs.map(Path::new) {
            let Some(name) = path.file_name() else { continue };
            let Ok(mut log) = File::open(path) else { continue };
            let length = log.metadata()?.len();
            io::Seek::seek(&mut log, io::SeekFrom::Start(length.saturating_sub(MAX_LOG)))?;
            let mut bytes = Vec::new();
            log.take(MAX_LOG).read_to_end(&mut bytes)?;
            self.put(name, &String::from_utf8_lossy(&bytes))?;
        }
        Ok(())
    }
}
