//! The boots and shutdowns of this host, and processes that outlive its cluster daemons.

use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::{env, fs, io};

use cluster_admin::systemd;
use cluster_admin::systemd::is_booted;
use cluster_ipc::endpoint::DIRECTORY_VARIABLE;

/// The start of the names of our transient units.
const UNIT: &str = "understudy-roll-";

/// Differs after each boot. A container has its host's boot id, but a first process of its own.
pub fn boot() -> String {
    let read = |path| fs::read_to_string(path).unwrap_or_default();
    let stat = read("/proc/1/stat");
    // Field 22, counted from the end of field 2, which may contain spaces.
    let started = stat.rsplit(')').next().and_then(|rest| rest.split_whitespace().nth(19));
    format!("{} {}", read("/proc/sys/kernel/random/boot_id").trim(), started.unwrap_or_default())
}

fn output(program: &str, arguments: &[&str]) -> String {
    let output = Command::new(program).args(arguments).stdin(Stdio::null()).output();
    output.map(|it| String::from_utf8_lossy(&it.stdout).trim().to_owned()).unwrap_or_default()
}

/// Whether systemd has begun to shut the host down, or no longer answers.
pub fn is_shutting_down() -> bool {
    is_booted() && matches!(&*output("systemctl", &["is-system-running"]), "stopping" | "")
}

/// Why this host, or its cluster daemons, may be about to go down. A shutdown passes through the stages in the order
/// in which they are checked, so none is missed.
pub fn unsettled() -> Option<&'static str> {
    if !is_booted() {
        return None;
    }
    if Path::new("/run/systemd/shutdown/scheduled").exists() {
        return Some("a shutdown is scheduled");
    }
    let (service, path) = ("org.freedesktop.login1", "/org/freedesktop/login1");
    let property = ["org.freedesktop.login1.Manager", "PreparingForShutdown"];
    let ask = [&["--auto-start=no", "--timeout=5", "get-property", service, path], &property[..]];
    if output("busctl", &ask.concat()) == "b true" {
        return Some("a shutdown is delayed by an inhibitor");
    }
    let jobs = output("systemctl", &["list-jobs", "--no-legend", "--full", "understudy*"]);
    if is_shutting_down() {
        return Some("a shutdown is in progress");
    }
    let units = [systemd::UNIT, systemd::MESSAGING_UNIT];
    let has_job = jobs.split_whitespace().any(|word| units.contains(&word));
    has_job.then_some("the cluster daemons are starting or stopping")
}

/// The installed binary, also if an upgrade has replaced the running one.
fn program() -> io::Result<PathBuf> {
    let running = env::current_exe()?;
    let replaced = running.as_os_str().as_bytes().strip_suffix(b" (deleted)");
    Ok(replaced.map_or_else(|| running.clone(), |path| std::ffi::OsStr::from_bytes(path).into()))
}

/// Runs this program in the background. If the node is a systemd service, the process gets a unit of its own.
pub fn detach(arguments: &[&str]) -> io::Result<()> {
    let user = rustix::process::geteuid();
    if !(is_booted() && user.is_root() && env::var_os("INVOCATION_ID").is_some()) {
        let mut command = Command::new(program()?);
        command.args(arguments).stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
        return command.spawn().map(drop);
    }
    let mut command = Command::new("systemd-run");
    command.args(["--quiet", "--collect", "--uid=0", "--description=Understudy roll"]);
    // Daemons that the command starts must outlive the unit.
    command.args(["--property=KillMode=process", "--property=IgnoreSIGPIPE=no"]);
    command.arg(format!("--unit={UNIT}{:08x}", fastrand::u32(..)));
    let directory = env::var(DIRECTORY_VARIABLE).ok();
    command.args(directory.map(|path| format!("--setenv={DIRECTORY_VARIABLE}={path}")));
    let output = command.arg(program()?).args(arguments).stdin(Stdio::null()).output()?;
    match output.status.success() {
        true => Ok(()),
        false => {
            let message = String::from_utf8_lossy(&output.stderr);
            Err(io::Error::other(format!("systemd-run: {}", message.trim())))
        }
    }
}
