//! Finds the scheduler inputs and the records of events in a `crm_report` archive or a directory.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io::{self, Read};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use cib_model::Document;
use cib_model::scalar::natural_cmp;
use cluster_incident::exchange::{Record, Records};
use cluster_incident::files;
use rayon::prelude::*;

use super::archive;

const MAX_INPUTS: usize = 50_000;
/// Bytes of all inputs as they are stored, with their names. They are kept in memory, since a node overwrites its own.
const MAX_BYTES: usize = 512 << 20;
/// Levels of folders that are searched; a report has its inputs at `REPORT/NODE/pengine`.
const MAX_DEPTH: usize = 4;
/// Bytes at the start of an input in which the `cib` tag is looked for.
const HEAD: u64 = 8192;

pub struct Report {
    /// Sorted by time.
    pub inputs: Vec<Input>,
    /// The nodes' records of events, if it has any.
    pub records: Option<Records>,
    /// A message for each file of a record that is damaged.
    pub warnings: Vec<String>,
}

/// The report in a folder or an archive; `None` for any other file.
pub fn open(path: &Path) -> io::Result<Option<Report>> {
    let mut found = Found::default();
    if path.is_dir() {
        found.search(path, PathBuf::new())?;
    } else if !path.is_file()
        || !archive::read(path, &mut |name, time, content| found.add(name, time, content))?
    {
        return Ok(None);
    }
    let mut warnings = Vec::new();
    let (mut files, records) = (found.files, records(&found.events, &mut warnings));
    // A report of a quiet time has the nodes' CIBs alone.
    if files.iter().any(|file| is_input(file.name.as_ref())) {
        files.retain(|file| is_input(file.name.as_ref()));
    }
    if files.is_empty() {
        return Err(io::Error::other("it has no pe-input-N, pe-warn-N, pe-error-N or cib.xml"));
    }
    files.par_iter_mut().for_each(Input::read_head);
    files.sort_by(|a, b| {
        (a.time, a.version).cmp(&(b.time, b.version)).then_with(|| natural_cmp(&a.name, &b.name))
    });
    Ok(Some(Report { inputs: files, records, warnings }))
}

fn records(events: &BTreeMap<PathBuf, Vec<u8>>, warnings: &mut Vec<String>) -> Option<Records> {
    let open =
        |path: &Path| events.get(path).map(Vec::as_slice).ok_or(io::ErrorKind::NotFound.into());
    let directories: BTreeSet<&Path> = events.keys().filter_map(|path| path.parent()).collect();
    let records = directories.into_iter().filter_map(|directory| {
        let (streams, errors) = files::read_with(directory, open);
        warnings.extend(errors.iter().map(ToString::to_string));
        Record::from_stored(&streams)
    });
    let records: Vec<Record> = records.collect();
    (!records.is_empty()).then(|| Records::from_stored(records))
}

fn is_record(path: &Path) -> bool {
    path.parent().is_some_and(|directory| directory.ends_with(files::DIRECTORY))
}

fn is_input(path: &Path) -> bool {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    let (stem, ending) = name.split_once('.').unwrap_or((&name, ""));
    ["pe-input-", "pe-warn-", "pe-error-"].iter().any(|series| stem.starts_with(series))
        && ["", "bz2", "raw", "xml"].contains(&ending)
}

fn is_wanted(path: &Path) -> bool {
    is_input(path) || is_record(path) || path.ends_with("cib.xml")
}

#[derive(Default)]
struct Found {
    files: Vec<Input>,
    events: BTreeMap<PathBuf, Vec<u8>>,
    bytes: usize,
}

impl Found {
    /// Symbolic links are not followed: a report has them for files that are the same on all nodes.
    fn search(&mut self, root: &Path, below: PathBuf) -> io::Result<()> {
        for entry in fs::read_dir(root.join(&below))? {
            let entry = entry?;
            let (name, kind) = (below.join(entry.file_name()), entry.file_type()?);
            if kind.is_dir() && name.components().count() <= MAX_DEPTH {
                self.search(root, name)?;
            } else if kind.is_file() && is_wanted(&name) {
                let named = |error| io::Error::other(format!("{}: {error}", name.display()));
                let mut file = File::open(entry.path()).map_err(named)?;
                self.add(&name, file.metadata()?.mtime(), &mut file)?;
            }
        }
        Ok(())
    }

    fn add(&mut self, name: &Path, time: i64, content: &mut dyn Read) -> io::Result<()> {
        if !is_wanted(name) {
            return Ok(());
        }
        let (name, mut bytes) = (name.display().to_string(), Vec::new());
        content.take((MAX_BYTES - self.bytes) as u64).read_to_end(&mut bytes)?;
        self.bytes += name.len() + bytes.len();
        if self.bytes > MAX_BYTES || self.files.len() + self.events.len() == MAX_INPUTS {
            let most = MAX_BYTES >> 20;
            return Err(io::Error::other(format!(
                "it has more than {MAX_INPUTS} inputs or {most} MiB of them; use a report that covers a shorter period"
            )));
        }
        bytes.shrink_to_fit();
        if is_record(name.as_ref()) {
            self.events.insert(name.into(), bytes);
        } else {
            self.files.push(Input { name, time, version: [None; 3], bytes });
        }
        Ok(())
    }
}

/// A scheduler input.
pub struct Input {
    pub name: String,
    /// Seconds since 1970: the `execution-date`, else when the file was modified.
    pub time: i64,
    /// Orders the inputs of one second. Their numbers do not: each node has three series, which wrap around.
    version: [Option<i64>; 3],
    bytes: Vec<u8>,
}

impl Input {
    pub fn content(&self) -> io::Result<Vec<u8>> {
        crate::input::decompressed(self.bytes.clone())
    }

    /// A damaged input keeps its place in the list; its error is reported when it is chosen.
    fn read_head(&mut self) {
        let Some(cib) = self.root_tag() else { return };
        let number = |name| cib.root().attribute(name)?.parse().ok();
        self.time = number("execution-date").unwrap_or(self.time);
        self.version = ["admin_epoch", "epoch", "num_updates"].map(number);
    }

    fn root_tag(&self) -> Option<Document> {
        let content: &mut dyn Read = match self.bytes.starts_with(b"BZh") {
            true => &mut bzip2::read::BzDecoder::new(&self.bytes[..]),
            false => &mut &self.bytes[..],
        };
        let mut head = Vec::new();
        content.take(HEAD).read_to_end(&mut head).ok()?;
        let head = String::from_utf8_lossy(&head);
        let (attributes, _) = head.split_once("<cib")?.1.split_once('>')?;
        Document::parse(&format!("<cib{attributes}/>")).ok()
    }
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use cluster_incident::event::{Entry, Event};
    use cluster_incident::format;

    use super::*;

    fn bzip2(bytes: &[u8]) -> Vec<u8> {
        let mut packed = Vec::new();
        bzip2::read::BzEncoder::new(bytes, bzip2::Compression::fast())
            .read_to_end(&mut packed)
            .unwrap();
        packed
    }

    fn input(date: u32, epoch: u32) -> Vec<u8> {
        let text = format!(
            "<cib validate-with='pacemaker-3.9' admin_epoch='0' epoch='{epoch}' num_updates='0' execution-date='{date}'>
             <configuration><crm_config/><nodes/><resources/><constraints/></configuration></cib>"
        );
        bzip2(text.as_bytes())
    }

    fn record(node: &str) -> Vec<u8> {
        let (node, position, event) = (node.to_owned(), Default::default(), Event::Stopped);
        let entry = Entry { node, run: 1, serial: 1, position, uptime_ms: 0, wall_ms: 0, event };
        (format::header() + &format::encode(&entry)).into_bytes()
    }

    #[test]
    fn inputs_of_all_nodes_and_series_are_in_the_order_of_time() {
        let directory = tempfile::tempdir().unwrap();
        let at = |name: &str| directory.path().join(name);
        let files = [
            ("report/bert/pengine/pe-input-3999.bz2", input(10, 1)),
            ("report/bert/pengine/pe-warn-7.bz2", input(20, 2)),
            ("report/bert/pengine/pe-input-0.bz2", input(20, 3)),
            ("report/anna/pengine/pe-input-5.bz2", input(30, 3)),
            ("report/anna/pengine/pe-input-6.bz2", b"BZh9 damaged".to_vec()),
            ("report/anna/pengine/pe-input.last", b"7".to_vec()),
            ("report/anna/cib.xml", input(40, 4)),
            ("report/anna/events/incidents", record("anna")),
            ("report/bert/events/incidents.old", record("bert")),
        ];
        for (name, content) in &files {
            fs::create_dir_all(at(name).parent().unwrap()).unwrap();
            fs::write(at(name), content).unwrap();
        }
        for (option, name) in [("-cf", "plain"), ("-czf", "gzip")] {
            let tar =
                Command::new("tar").args([option, name, "report"]).current_dir(at("")).status();
            assert!(tar.unwrap().success());
        }
        fs::write(at("bzip2"), bzip2(&fs::read(at("plain")).unwrap())).unwrap();
        for form in ["", "plain", "gzip", "bzip2"] {
            let Report { inputs, records, .. } = open(&at(form)).unwrap().unwrap();
            let records = records.unwrap().records;
            assert!(records.iter().map(|record| &record.node).eq(["anna", "bert"]), "{form}");
            let names = Vec::from_iter(inputs.iter().map(|input| &input.name));
            assert_eq!(names, Vec::from_iter(files[..5].iter().map(|(name, _)| name)), "{form}");
            assert_eq!(inputs[3].time, 30);
            assert!(inputs[3].content().is_ok() && inputs[4].content().is_err());
        }
        assert!(open(&at(files[0].0)).unwrap().is_none(), "one input is a CIB file");
        for form in ["gzip", "bzip2"] {
            let whole = fs::read(at(form)).unwrap();
            fs::write(at(form), &whole[..whole.len() / 2]).unwrap();
            assert!(open(&at(form)).is_err(), "half of {form}");
        }
    }

    #[test]
    fn an_empty_folder_and_an_endless_name_are_refused() {
        let directory = tempfile::tempdir().unwrap();
        let refusal = |path: &Path| open(path).err().unwrap().to_string();
        assert!(refusal(directory.path()).contains("no pe-input-N"));
        let path = directory.path().join("report.tar");
        let mut archive = tar::Builder::new(File::create(&path).unwrap());
        archive.append_data(&mut tar::Header::new_gnu(), "a".repeat(2 << 20), io::empty()).unwrap();
        assert!(refusal(&path).contains("longer than 1 MiB"));
    }
}
