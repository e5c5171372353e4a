//! Exports the cluster's certificate and key from the NSS database of `corosync-qdevice-net-certutil`.
//!
//! NSS's `pk12util` writes PKCS #12 to a pipe and `openssl` converts it to PEM, so the key is never in a file.

use std::io::{self, Read};
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::thread::ScopedJoinHandle;
use std::time::{Duration, Instant};

/// The name of the cluster's certificate in the database.
const NICKNAME: &str = "Cluster Cert";
/// PKCS #12 needs a password. It is no secret: the data only passes through a pipe.
const PASSWORD: &str = "pipe";
/// The export takes up to 5 s of processor time, which a busy host may be slow to give.
const TIMEOUT: Duration = Duration::from_secs(300);
const POLL: Duration = Duration::from_millis(20);
/// Most bytes that are read from a program.
const MAX_OUTPUT: u64 = 1 << 20;

/// The database in this directory as NSS's tools name it, if there is one.
pub(super) fn database(directory: &Path) -> Option<String> {
    let mut formats = [("cert9.db", "sql"), ("cert8.db", "dbm")].into_iter();
    let (_, format) = formats.find(|(file, _)| directory.join(file).exists())?;
    Some(format!("{format}:{}", directory.display()))
}

/// The certificate with its chain and its key, as PEM; or the cause of the failure.
pub(super) fn export(directory: &Path) -> Result<Vec<u8>, String> {
    let database = database(directory).ok_or("there is no NSS certificate database (cert9.db)")?;
    let mut export = Command::new("pk12util");
    // Not /dev/stdout, which pk12util could unlink after a failure.
    export.args(["-o", "/proc/self/fd/1", "-d", &database, "-n", NICKNAME, "-W", PASSWORD]);
    // OpenSSL 3 rejects the default ciphers of older NSS releases.
    export.args(["-c", "AES-256-CBC", "-C", "AES-256-CBC"]).stdin(Stdio::null());
    match directory.join("pwdfile.txt") {
        file if file.exists() => export.arg("-k").arg(file),
        _ => export.args(["-K", ""]),
    };
    let archive = run(&mut export, &[], "NSS's tools: libnss3-tools or nss-tools")?;
    let mut convert = Command::new("openssl");
    convert.args(["pkcs12", "-nodes", "-passin", &format!("pass:{PASSWORD}")]);
    run(convert.stdin(Stdio::piped()), &archive, "openssl")
}

/// The standard output of a program that succeeds in time.
fn run(command: &mut Command, input: &[u8], package: &str) -> Result<Vec<u8>, String> {
    let program = command.get_program().to_string_lossy().into_owned();
    let failed = |cause: &dyn std::fmt::Display| {
        format!("failed to export the certificate '{NICKNAME}' with {program}: {cause}")
    };
    let mut child = match command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn() {
        Err(error) if error.kind() == io::ErrorKind::NotFound => {
            return Err(failed(&format!("it is not installed (install {package})")));
        }
        spawned => spawned.map_err(|error| failed(&error))?,
    };
    let (stdin, stdout, stderr) = (child.stdin.take(), child.stdout.take(), child.stderr.take());
    std::thread::scope(|scope| {
        // A failure to write shows in the exit status.
        scope.spawn(move || stdin.map(|mut stdin| io::copy(&mut &*input, &mut stdin)));
        let (output, errors) = (scope.spawn(|| read(stdout)), scope.spawn(|| read(stderr)));
        let joined = |thread: ScopedJoinHandle<'_, Vec<u8>>| thread.join().unwrap_or_default();
        match wait(&mut child).map_err(|error| failed(&error))? {
            true => Ok(joined(output)),
            false => {
                let errors = String::from_utf8_lossy(&joined(errors)).into_owned();
                Err(failed(&errors.lines().next().unwrap_or("it failed without a message")))
            }
        }
    })
}

fn read(pipe: Option<impl Read>) -> Vec<u8> {
    let mut bytes = Vec::new();
    // Truncated output is rejected by the next step.
    let _ = pipe.map(|pipe| pipe.take(MAX_OUTPUT).read_to_end(&mut bytes));
    bytes
}

/// Whether the program succeeded. It is killed after the timeout.
fn wait(child: &mut Child) -> io::Result<bool> {
    let deadline = Instant::now() + TIMEOUT;
    while Instant::now() < deadline {
        if let Some(status) = child.try_wait()? {
            return Ok(status.success());
        }
        std::thread::sleep(POLL);
    }
    child.kill()?;
    child.wait()?;
    Err(io::ErrorKind::TimedOut.into())
}
