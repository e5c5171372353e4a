//! Collects the files of this node.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io::{self, Read, Seek, SeekFrom, Write};
use std::os::unix::fs::MetadataExt;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use bzip2::Compression;
use bzip2::bufread::MultiBzDecoder;
use bzip2::write::BzEncoder;
use cib_model::Document;
use cib_model::settings::Settings;
use cib_text::secret::{MASK, mask_with};
pub(super) use cluster_incident::files::DIRECTORY as EVENTS;
use cluster_policy::input::LARGEST;
use regex::bytes::Regex;
use serde::{Deserialize, Serialize};

use crate::parallel::in_parallel;

/// The directory of scheduler inputs.
pub(super) const INPUTS: &str = "pengine";
/// Bytes that are taken from the end of a log.
const MAX_LOG: u64 = 64 << 20;
/// The most threads that mask scheduler inputs, and how many inputs are held in memory, compressed.
const THREADS: usize = 4;
const BATCH: usize = 64;
/// Always masked: the ring's key in `corosync.conf`.
const MASKED: &str = "key";
/// A file, and the CLI tool of this binary whose output it has.
const TOOLS: [(&str, &str, &[&str]); 5] = [
    ("crm_mon.txt", "crm_mon", &["-1rfAo", "--fence-history=3"]),
    ("fencing.txt", "stonith_admin", &["-H", "*", "-V"]),
    ("crm_verify.txt", "crm_verify", &["-LVV"]),
    ("ring.txt", "corosync-quorumtool", &["-s"]),
    ("links.txt", "corosync-cfgtool", &["-s"]),
];
const HOST: &str = "uname -a; uptime; free; df -h; ip addr; ps -eo pid,ppid,stat,etime,time,comm";

/// What each node collects.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Selection {
    /// The period, in seconds since 1970. By default it lasts until now.
    pub from: i64,
    pub to: Option<i64>,
    /// Log files besides those of `corosync.conf`.
    pub logs: Vec<String>,
    /// Regular expressions for the names of further parameters whose values are masked.
    pub patterns: Vec<String>,
}

impl Selection {
    pub(super) fn secret_names(&self) -> Result<Regex, regex::Error> {
        let names = Vec::from_iter(self.patterns.iter().map(String::as_str).chain([MASKED]));
        Regex::new(&format!("(?i-u)^(?:{})$", names.join("|")))
    }
}

/// Passes the relative path and the content of each file to `add`.
pub(super) fn node(
    selection: &Selection,
    state: &Path,
    config: &Path,
    cib: Option<&Document>,
    add: &mut dyn FnMut(&Path, &[u8]) -> io::Result<()>,
) -> io::Result<()> {
    let (from, to) = (selection.from, selection.to.unwrap_or(cluster_client::now().epoch()));
    let read = |path: &Path| fs::read_to_string(path).unwrap_or_default();
    // A node that is down has its last CIB on disk.
    let cib = cib.map_or_else(|| read(&state.join("cib/cib.xml")), Document::to_xml);
    let private = Document::parse(&cib)
        .map(|cib| cluster_admin::installed::secrets_in(&cib))
        .unwrap_or_default();
    let names = selection.secret_names().map_err(io::Error::other)?;
    let is_secret = |name: &str| private.names.contains(name) || names.is_match(name.as_bytes());

    let inputs = Vec::from_iter(files(state, INPUTS).filter(|(name, path)| {
        name.extension().is_some_and(|extension| extension == "bz2")
            && path.metadata().is_ok_and(|file| (from..=to).contains(&file.mtime()))
    }));
    let threads = std::thread::available_parallelism().map_or(1, usize::from).min(THREADS);
    for batch in inputs.chunks(BATCH) {
        let contents = in_parallel(threads, batch, |(name, path)| {
            Some((name, masked_input(name, fs::read(path).ok()?, &is_secret)?))
        });
        contents.flatten().try_for_each(|(name, content)| add(name, &content?))?;
    }

    // This shadows the caller's function, so that no other file can skip the mask.
    let mut add = |name: &Path, content: &[u8]| add(name, &masked(name, content, &is_secret));
    for (name, path) in files(state, EVENTS) {
        add(&name, &tail(&path).unwrap_or_else(|error| format!("{error}\n").into()))?;
    }

    let mut add = |name: &str, text: &[u8]| add(name.as_ref(), text);
    let settings = read(config);
    add("corosync.conf", settings.as_bytes())?;
    add("cib.xml", cib.as_bytes())?;
    add("version.txt", concat!("understudy ", env!("CARGO_PKG_VERSION"), "\n").as_bytes())?;
    for (file, tool, arguments) in TOOLS {
        let mut command = Command::new("/proc/self/exe");
        command.arg0(tool).args(arguments).env("UNDERSTUDY_STATE_DIRECTORY", state);
        add(file, &output(&mut command))?;
    }
    // Other programs log secrets in forms that no mask knows.
    let journalctl = format!(
        "journalctl --no-pager -o short-iso-precise --since @{from} --until @{}",
        to.saturating_add(1)
    );
    let journal = ["--unit 'understudy*'", "_TRANSPORT=kernel"]
        .map(|source| format!("{journalctl} {source} | tail -c {MAX_LOG}"))
        .join("; ");
    for (file, line) in [("machine.txt", HOST), ("journal.log", &journal)] {
        add(file, &output(Command::new("sh").args(["-c", line])))?;
    }
    let logs = settings.lines().filter_map(|line| line.trim().strip_prefix("logfile:"));
    for path in logs.map(str::trim).chain(selection.logs.iter().map(String::as_str)).map(Path::new)
    {
        if let Some(name) = path.file_name().filter(|_| path.is_file())
            && let Ok(text) = tail(path)
        {
            add(&name.to_string_lossy(), &text)?;
        }
    }
    Ok(())
}

/// A compressed scheduler input without its secrets; `None` if it is unreadable.
fn masked_input(
    name: &Path,
    file: Vec<u8>,
    is_secret: &dyn Fn(&str) -> bool,
) -> Option<io::Result<Vec<u8>>> {
    let mut text = Vec::new();
    let read = MultiBzDecoder::new(&file[..]).take(LARGEST as u64).read_to_end(&mut text);
    read.ok().filter(|length| *length < LARGEST)?;
    let masked = masked(name, &text, is_secret);
    // Compressing takes several times as long as all the rest.
    if masked == text {
        return Some(Ok(file));
    }
    let mut encoder = BzEncoder::new(Vec::new(), Compression::fast());
    Some(encoder.write_all(&masked).and_then(|()| encoder.finish()))
}

/// The content of a file without its secrets.
fn masked(name: &Path, content: &[u8], is_secret: &dyn Fn(&str) -> bool) -> Vec<u8> {
    let text = String::from_utf8_lossy(content);
    if name.starts_with(EVENTS) {
        // A single word is a name, such as `secret-store:0`.
        let mask = |text: &str| {
            if text.contains([' ', '=', '@']) {
                mask_with(text, is_secret)
            } else {
                text.to_owned()
            }
        };
        return cluster_incident::format::masked(&text, &mask).into_bytes();
    }
    let text = mask_with(&text, is_secret);
    if name.starts_with(INPUTS) || name.ends_with("cib.xml") {
        without_revealing_digests(text)
    } else {
        text.into()
    }
}

/// Replaces the digests that cover a masked parameter, because a weak password can be guessed from them.
fn without_revealing_digests(masked: String) -> Vec<u8> {
    let Some(Ok(cib)) = masked.contains(MASK).then(|| Document::parse(&masked)) else {
        return masked.into();
    };
    let (settings, mut digests) = (Settings::unconditional(&cib), BTreeSet::new());
    let mut secrets = BTreeMap::new();
    for history in cib.elements().filter(|element| element.name() == "lrm_resource") {
        let id = history.xml_id().unwrap_or_default();
        let secrets: &Vec<_> = secrets.entry(id).or_insert_with(|| {
            let parameters = settings.parameters(id, None);
            parameters
                .iter()
                .filter(|(_, value)| value.contains(MASK))
                .map(|(name, _)| name)
                .collect()
        });
        for entry in history.children().filter(|_| !secrets.is_empty()) {
            let private = entry.attribute("op-secure-params").unwrap_or_default();
            let is_secure = secrets.iter().all(|name| private.split(' ').any(|it| it == *name));
            let names = ["op-digest", "op-restart-digest"]
                .into_iter()
                .chain((!is_secure).then_some("op-secure-digest"));
            digests
                .extend(names.filter_map(|name| entry.attribute(name)).filter(|it| !it.is_empty()));
        }
    }
    // The node attributes for unfencing repeat them, between other words.
    let digests = BTreeSet::from_iter(digests.into_iter().map(str::as_bytes));
    let shortest = digests.iter().map(|it| it.len()).min().unwrap_or(usize::MAX);
    let mut text = masked.into_bytes();
    let words = text.split_mut(|byte| !byte.is_ascii_alphanumeric());
    words.filter(|it| it.len() >= shortest && digests.contains(&**it)).for_each(|it| it.fill(b'0'));
    text
}

/// The regular files of a subdirectory, each by its path below `state` and its full path.
fn files(state: &Path, directory: &str) -> impl Iterator<Item = (PathBuf, PathBuf)> {
    let entries = fs::read_dir(state.join(directory)).into_iter().flatten().flatten();
    let files = entries.filter(|entry| entry.file_type().is_ok_and(|kind| kind.is_file()));
    files.map(move |file| (Path::new(directory).join(file.file_name()), file.path()))
}

fn tail(path: &Path) -> io::Result<Vec<u8>> {
    let (mut file, mut bytes) = (File::open(path)?, Vec::new());
    file.seek(SeekFrom::Start(file.metadata()?.len().saturating_sub(MAX_LOG)))?;
    file.take(MAX_LOG).read_to_end(&mut bytes).map(|_| bytes)
}

/// Standard output and standard error.
fn output(command: &mut Command) -> Vec<u8> {
    match command.stdin(Stdio::null()).output() {
        Ok(output) => [output.stdout, output.stderr].concat(),
        Err(error) => format!("{}: {error}\n", command.get_program().display()).into(),
    }
}

#[test]
fn a_masked_event_keeps_a_valid_checksum() {
    let json = r#"{"reason":"refused licence=hush","resource":"secret-store:0"}"#;
    let line = format!("ed1fb9e5 {json}\n");
    let file = masked("events/incidents".as_ref(), line.as_bytes(), &|name| name == "licence");
    assert_eq!(
        cluster_incident::format::verify(str::from_utf8(&file).unwrap()),
        Some(&*json.replace("hush", "****"))
    );
}

#[test]
fn no_digest_covers_a_masked_password() {
    let cib = "<cib><configuration><resources>\
        <primitive id='db'><instance_attributes><nvpair name='password' value='hush'/></instance_attributes></primitive>\
        <primitive id='web'/></resources></configuration><status>\
        <lrm_resource id='db'><lrm_rsc_op op-digest='a1a1' op-secure-params=' password ' op-secure-digest='b2b2'/></lrm_resource>\
        <lrm_resource id='web'><lrm_rsc_op op-digest='c3c3'/></lrm_resource>\
        <nvpair name='#digests-all' value='db:fence_x:a1a1,'/></status></cib>";
    let file = masked("cib.xml".as_ref(), cib.as_bytes(), &|_| false);
    let kept =
        ["hush", "a1a1", "b2b2", "c3c3"].map(|it| str::from_utf8(&file).unwrap().contains(it));
    assert_eq!(kept, [false, false, true, true]);
}

#[test]
fn only_an_input_without_secrets_is_copied() {
    let packed = |text: &str, level| {
        let mut encoder = BzEncoder::new(Vec::new(), level);
        encoder.write_all(text.as_bytes()).and_then(|()| encoder.finish()).unwrap()
    };
    let mask = |file| masked_input("pengine/a.bz2".as_ref(), file, &|_| false).map(Result::unwrap);
    let [plain, secret] = ["<cib/>", " passwd=hush"].map(|it| packed(it, Compression::best()));
    assert_eq!(mask(plain.clone()), Some(plain.clone()));
    assert_eq!(
        mask([&plain[..], &secret].concat()),
        Some(packed("<cib/> passwd=****", Compression::fast()))
    );
    assert_eq!(mask([&plain[..], b"passwd=hush"].concat()), None);
}
