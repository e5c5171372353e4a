//! The on-disk CIB journal: the changes since the last full write of the CIB.
//!
//! The header identifies the base CIB by its digest and holds its [`QuorateVersion`]. Each record holds
//! a patch with its length and digest, and the last quorate version of the resulting CIB. A record torn by a crash is therefore
//! detected, and ends the journal. A record without a patch only updates the last quorate version.
//!
//! Two fixed-size files are used alternately. The journal for a new full CIB is created before that CIB replaces the
//! old one, so whichever CIB survives a crash has its journal. Overwriting allocated blocks bypasses the file system's
//! own journal, which halves the time to make a record durable. The salt in the header distinguishes records from stale
//! data.

use std::collections::VecDeque;
use std::io::{self, Write};

use cib_model::patch::{Change, Patch};
use cib_model::{Document, digest};
use cluster_messages::QuorateVersion;
use cluster_messages::mutation::{Mutation, planted};
use cluster_types::log;

use super::directory::{Directory, OpenFile};

/// Two files are written in turn, so that a crash leaves one of them whole.
const NAMES: [&str; 2] = ["cib.journal", "cib.journal.2"];
/// The size of each; the whole CIB is written when a record does not fit.
const SIZE: usize = 1 << 20;
/// What a header begins with.
const MAGIC: &str = "understudy-cib-journal-3";
/// What those of all versions begin with.
const ANY_MAGIC: &str = "understudy-cib-journal-";

/// One journal record, which holds one CIB change.
#[derive(Debug, Clone)]
pub struct Record {
    /// The patch, empty if there is none.
    patch: String,
    /// That of the CIB after it.
    quorate_version: QuorateVersion,
}

impl Record {
    /// Creates the journal record for a CIB patch, leaving out status changes; `None` if the patch cannot be applied to
    /// a CIB without a status section.
    pub fn of(patch: &Patch, quorate_version: QuorateVersion) -> Option<Record> {
        Some(Record { patch: without_status(patch)?, quorate_version })
    }

    /// A record that updates only the CIB's [`QuorateVersion`].
    pub fn certified(quorate_version: QuorateVersion) -> Record {
        Record { patch: String::new(), quorate_version }
    }

    fn write(&self, salt: &str, bytes: &mut Vec<u8>) -> io::Result<()> {
        let Record { patch, quorate_version } = self;
        let sum = sum(salt, patch, &quorate_version.to_string());
        writeln!(bytes, "{} {sum} {quorate_version}", patch.len())?;
        bytes.extend_from_slice(patch.as_bytes());
        bytes.push(b'\n');
        Ok(())
    }
}

fn sum(salt: &str, patch: &str, quorate_version: &str) -> String {
    digest::md5_hex(format!("{salt} {quorate_version} {patch}"))
}

/// Identifies a CIB journal: which of the two alternating journal files it uses, and its sequence number.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Turn {
    /// The file that continues the CIB on disk.
    file: usize,
    /// The highest number in either.
    number: u64,
}

/// A journal that is open for appending.
#[derive(Debug)]
pub struct Journal<F> {
    file: F,
    end: usize,
    salt: String,
}

impl<F: OpenFile> Journal<F> {
    /// Creates an empty journal for `base`, which is about to replace the CIB on disk. `before` identifies the journal
    /// of the CIB being replaced.
    ///
    /// # Errors
    /// When a system call fails.
    pub fn begin(
        directory: &impl Directory<File = F>,
        base: &Document,
        quorate_version: QuorateVersion,
        before: Turn,
    ) -> io::Result<(Self, Turn)> {
        let turn = Turn { file: 1 - before.file, number: before.number + 1 };
        let mut file = directory.open(NAMES[turn.file], false)?;
        if file.size()? != SIZE as u64 {
            file = directory.open(NAMES[turn.file], true)?;
            file.write(&vec![0; SIZE], 0)?;
            file.sync()?;
            directory.sync()?;
        }
        let salt = format!("{:016x}", fastrand::u64(..));
        let header = format!("{}{} {salt} {quorate_version}\n", header(base), turn.number);
        file.write(header.as_bytes(), 0)?;
        file.sync()?;
        Ok((Journal { file, end: header.len(), salt }, turn))
    }

    /// The free space in the journal, in bytes.
    pub fn room(&self) -> usize {
        SIZE - self.end
    }

    /// Appends records durably. Returns false, and appends nothing, if they do not fit.
    ///
    /// # Errors
    /// When a system call fails.
    pub fn append(&mut self, records: &[Record]) -> io::Result<bool> {
        let mut bytes = Vec::new();
        for record in records {
            record.write(&self.salt, &mut bytes)?;
        }
        if bytes.len() > self.room() {
            return Ok(false);
        }
        self.file.write(&bytes, self.end as u64)?;
        if !planted(Mutation::JournalNotSynced) {
            self.file.sync()?;
        }
        self.end += bytes.len();
        Ok(true)
    }
}

/// How a journal that continues `base` begins; its number, its salt and the last quorate version follow.
fn header(base: &Document) -> String {
    format!("{MAGIC} {} ", digest::on_disk(base.root()))
}

/// A patch without what it does to the status.
fn without_status(patch: &Patch) -> Option<String> {
    let mut changes = Vec::with_capacity(patch.changes.len());
    for change in &patch.changes {
        let below = |section: &str| {
            let rest = change.path().strip_prefix(section);
            rest.is_some_and(|rest| rest.is_empty() || rest.starts_with(['/', '[']))
        };
        let itself = matches!(change.path(), "/cib/configuration" | "/cib/status");
        match change {
            Change::Modify { path, .. } if path == "/cib" => changes.push(lean(change)),
            Change::Delete { .. } | Change::Move { .. } if itself => return None,
            _ if below("/cib/status") => {}
            _ if below("/cib/configuration") => changes.push(lean(change)),
            _ => return None,
        }
    }
    let patch = Patch { versions: patch.versions, digest: None, changes };
    Some(patch.to_document().root().to_xml_compact())
}

/// A change without what it says for readers.
fn lean(change: &Change) -> Change {
    match change {
        Change::Modify { path, name, result, .. } => Change::Modify {
            path: path.clone(),
            list: Vec::new(),
            name: name.clone(),
            result: result.clone(),
        },
        other => other.clone(),
    }
}

/// What a journal that continues a CIB says.
struct Found {
    turn: Turn,
    salt: String,
    quorate_version: QuorateVersion,
    records: Vec<u8>,
}

fn read(directory: &impl Directory, file: usize) -> Option<Vec<u8>> {
    let path = directory.path().join(NAMES[file]);
    let bytes = match directory.read(NAMES[file]) {
        Ok(bytes) => bytes,
        Err(error) => {
            if error.kind() != io::ErrorKind::NotFound {
                log::error!(
                    "cib: failed to read journal {}: {error}; the CIB changes in it are lost",
                    path.display()
                );
            }
            return None;
        }
    };
    if bytes.starts_with(ANY_MAGIC.as_bytes()) && !bytes.starts_with(MAGIC.as_bytes()) {
        log::error!(
            "cib: ignoring journal {}: unsupported format version; only the release that wrote it can read its changes",
            path.display()
        );
    }
    Some(bytes)
}

/// The number of a journal, whatever it continues.
fn number(bytes: &[u8]) -> Option<u64> {
    let (head, _) = line(bytes)?;
    head.strip_prefix(MAGIC)?.split(' ').nth(2)?.parse().ok()
}

fn continued(bytes: &[u8], header: &str, file: usize) -> Option<Found> {
    let (head, records) = line(bytes.strip_prefix(header.as_bytes())?)?;
    let mut words = head.split(' ');
    let number = words.next()?.parse().ok()?;
    let salt = words.next()?.to_owned();
    let quorate_version = words.next()?.parse().ok()?;
    Some(Found { turn: Turn { file, number }, salt, quorate_version, records: records.to_vec() })
}

/// Applies the readable records of the journal in `directory` to the CIB `base`. Returns the resulting CIB, its
/// [`QuorateVersion`], and the journal's identity.
pub fn replay(directory: &impl Directory, base: Document) -> (Document, QuorateVersion, Turn) {
    let files = [0, 1].map(|file| read(directory, file).unwrap_or_default());
    let highest = files.iter().filter_map(|bytes| number(bytes)).max().unwrap_or(0);
    let header = header(&base);
    // The same CIB may have been written twice; the journal begun last is the one that was added to.
    let found = [0, 1].iter().filter_map(|file| continued(&files[*file], &header, *file));
    let Some(found) = found.max_by_key(|found| found.turn.number) else {
        if highest > 0 {
            log::warn!(
                "cib: {} was changed while this node was stopped; loading it as is. On joining, the CIB of nodes that stayed in the cluster takes precedence; if the change is then missing, repeat it with cibadmin",
                directory.path().join("cib.xml").display()
            );
        }
        return (base, QuorateVersion::default(), Turn { file: 0, number: highest });
    };
    let turn = Turn { number: highest, ..found.turn };
    let (mut document, mut quorate_version) = (base, found.quorate_version);
    let mut rest = &found.records[..];
    while let Some((record, behind)) = next(rest, &found.salt) {
        match applied(&record.patch, &document) {
            Ok(changed) => (document, quorate_version) = (changed, record.quorate_version),
            Err(error) => {
                let name = NAMES[turn.file];
                log::error!(
                    "cib: failed to replay a record of journal {name}: {error}; this change and all later ones are lost"
                );
                break;
            }
        }
        rest = behind;
    }
    let root = document.root_id();
    document.set_attribute(root, "num_updates", "0");
    (document, quorate_version, turn)
}

/// Both journals, for a reader that only lists versions.
pub struct Journals([Vec<u8>; 2]);

impl Journals {
    pub fn read(directory: &impl Directory) -> Journals {
        Journals([0, 1].map(|file| read(directory, file).unwrap_or_default()))
    }

    /// The last `limit` versions that follow `base`.
    pub fn versions_after(&self, base: &Document, limit: usize) -> VecDeque<Document> {
        let (header, mut versions) = (header(base), VecDeque::new());
        for found in [0, 1].into_iter().filter_map(|file| continued(&self.0[file], &header, file)) {
            let (mut document, mut rest) = (base.clone(), &found.records[..]);
            while let Some((record, behind)) = next(rest, &found.salt)
                && let Ok(changed) = applied(&record.patch, &document)
            {
                versions.push_front(changed.clone());
                versions.truncate(limit);
                (document, rest) = (changed, behind);
            }
        }
        versions
    }
}

/// The first line, and what is behind it.
fn line(bytes: &[u8]) -> Option<(&str, &[u8])> {
    let end = bytes.iter().position(|byte| *byte == b'\n')?;
    Some((std::str::from_utf8(&bytes[..end]).ok()?, &bytes[end + 1..]))
}

/// The first record, and what is behind it. What a journal before this one left is none.
fn next<'b>(bytes: &'b [u8], salt: &str) -> Option<(Record, &'b [u8])> {
    let (head, behind) = line(bytes)?;
    let mut words = head.split(' ');
    let (length, expected, quorate_version) = (words.next()?, words.next()?, words.next()?);
    let length: usize = length.parse().ok()?;
    let patch = std::str::from_utf8(behind.get(..length)?).ok()?;
    let behind = behind[length..].strip_prefix(b"\n")?;
    if sum(salt, patch, quorate_version) != expected && !planted(Mutation::TrustTornRecord) {
        return None;
    }
    let quorate_version = quorate_version.parse().ok()?;
    Some((Record { patch: patch.to_owned(), quorate_version }, behind))
}

fn applied(text: &str, document: &Document) -> Result<Document, String> {
    if text.is_empty() {
        return Ok(document.clone());
    }
    let record = Document::parse(text).map_err(|error| error.to_string())?;
    let patch = Patch::read(record.root()).map_err(|error| error.to_string())?;
    let mut changed = document.clone();
    patch.apply_changes(&mut changed).map_err(|error| error.to_string())?;
    Ok(changed)
}

#[cfg(test)]
mod tests {
    use cib_model::patch::AttributeOrder;

    use super::*;

    fn cib(epoch: u32, configuration: &str, status: &str) -> Document {
        let text = format!(
            "<cib epoch='{epoch}' num_updates='0' admin_epoch='0'><configuration>{configuration}</configuration>\
             {status}</cib>"
        );
        Document::parse(&text).unwrap()
    }

    #[test]
    fn records_leave_the_status_out_and_refuse_what_is_above_the_sections() {
        let old = cib(1, "<nodes/><resources/>", "<status><node_state id='1'/></status>");
        let cases = [
            (
                "<nodes><node id='1'/></nodes><resources/>",
                "<status><node_state id='1' in='2'/></status>",
                true,
            ),
            ("<resources/><nodes/>", "<status/>", true),
            ("<nodes/>", "<status><node_state id='1'/><node_state id='2'/></status>", true),
            ("<nodes/>", "", false),
        ];
        for (configuration, status, journalled) in cases {
            let new = cib(2, configuration, status);
            let patch = Patch::between(&old, &new, AttributeOrder::Significant).unwrap();
            let record = without_status(&patch);
            assert_eq!(record.is_some(), journalled, "{configuration} {status}");
            let Some(record) = record else { continue };
            let kept = applied(&record, &cib(1, "<nodes/><resources/>", "")).unwrap();
            assert_eq!(kept.to_xml(), cib(2, configuration, "").to_xml());
        }
    }
}
