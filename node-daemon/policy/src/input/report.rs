//! Selects the scheduler inputs, the newest CIB and its corosync.conf from the files of a report.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::io::{self, Read};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use cib_model::Document;
use cib_model::scalar::natural_cmp;
use cib_model::settings::ClusterOption;
use cluster_incident::exchange::{Record, Records};
use cluster_incident::files;
use cluster_infrastructure::Votes;
use rayon::prelude::*;

use crate::input::compression::decoder;
use crate::input::file::bounded;
use crate::input::members::{Kind, Members, Stored, printable};
use crate::input::{Error, votes};

/// Bytes at the start of a CIB that are searched for its version, name and nodes.
const HEAD: u64 = 64 << 10;
/// Nodes of a CIB by which its cluster is recognised.
const MAX_NODES: usize = 64;
/// Length of a chain of links.
const MAX_LINKS: usize = 8;

#[non_exhaustive]
pub struct Report {
    /// Sorted by time, and never empty: a report of a quiet period has its CIBs here.
    pub inputs: Vec<Input>,
    /// The newest CIB that has a status, if any has.
    pub cib: Box<Input>,
    /// From the node of `cib`, or else from the nearest folder that has the file.
    pub corosync_conf: Option<Box<CorosyncConf>>,
    /// The nodes' records of events, if it has any.
    pub records: Option<Records>,
    /// About files that are damaged, missing or of another cluster.
    pub warnings: Vec<String>,
}

#[non_exhaustive]
pub struct CorosyncConf {
    pub name: String,
    pub votes: Result<Votes, votes::Error>,
}

impl Report {
    pub(crate) fn new(members: Members<'_>) -> Result<Report, Error> {
        let Members { budget, mut files, mut links, mut warnings, .. } = members;
        resolve(&mut links, &files, &mut warnings);
        let mut take = |kind| Vec::from_iter(files.extract_if(.., |file| file.kind == kind));
        let mut contents =
            |kind| BTreeMap::from_iter(take(kind).into_iter().map(|it| (it.path, it.bytes)));
        let records = records(&contents(Kind::Record), &mut warnings);
        let settings = contents(Kind::CorosyncConf);
        let deadline = budget.deadline;
        let read = |file| deadline.check().map(|()| Input::new(file));
        let inputs =
            ordered(take(Kind::Input).into_par_iter().map(read).collect::<io::Result<_>>()?);
        // One at a time, because these are decompressed in full.
        let cibs = ordered(take(Kind::Cib).into_iter().map(read).collect::<io::Result<_>>()?);

        let Some(cib) = newest(&cibs, &inputs).cloned().map(Box::new) else {
            return Err(Error::NoCib { warnings, records });
        };
        check_one_cluster(&cibs, &inputs)?;
        warnings.extend(caveats(&cib, &cibs, &inputs));
        let corosync_conf = nearest_settings(cib.name.as_ref(), &settings, &links).map(Box::new);
        let best = cibs.into_iter().filter(|it| it.state == cib.state);
        let inputs = if inputs.is_empty() { best.collect() } else { inputs };
        Ok(Report { inputs, cib, corosync_conf, records, warnings })
    }
}

/// Gives each link its final target, and removes it if that is not in the report.
fn resolve(links: &mut BTreeMap<PathBuf, PathBuf>, files: &[Stored], warnings: &mut Vec<String>) {
    let paths = BTreeSet::from_iter(files.iter().map(|file| &file.path));
    let mut dangling = Vec::new();
    let resolved = BTreeMap::from_iter(links.iter().filter_map(|(link, target)| {
        let chain = std::iter::successors(Some(target), |it| links.get(*it));
        let file = chain.take(MAX_LINKS).find(|it| paths.contains(it));
        dangling.extend(file.is_none().then(|| printable(link)));
        Some((link.clone(), file?.clone()))
    }));
    warnings.extend(summary("link to a file outside the report is not followed", &dangling));
    *links = resolved;
}

fn summary(problem: &str, names: &[impl std::fmt::Display]) -> Option<String> {
    Some(match names.split_first()? {
        (first, []) => format!("{first}: {problem}"),
        (first, rest) => format!("{first} and {} more: {problem}", rest.len()),
    })
}

/// Sorts by time, and drops copies.
fn ordered(mut files: Vec<Input>) -> Vec<Input> {
    // A sosreport has the originals under `var`, and masked copies of the recent ones.
    files.sort_by_cached_key(|it| (it.name.contains("sos_commands/"), it.name.clone()));
    let mut seen = BTreeSet::new();
    files.retain(|file| seen.insert(file.identity));
    files.sort_by(|a, b| {
        (a.time, a.version).cmp(&(b.time, b.version)).then_with(|| natural_cmp(&a.name, &b.name))
    });
    files
}

fn newest<'i>(cibs: &'i [Input], inputs: &'i [Input]) -> Option<&'i Input> {
    let cib = cibs.iter().max_by_key(|it| (it.state, it.version));
    // By time, because versions restart when a cluster is rebuilt.
    let input = inputs.iter().max_by_key(|it| it.state);
    let (Some(cib), Some(input)) = (cib, input) else { return cib.or(input) };
    let is_later =
        input.state == cib.state && input.version > cib.version && input.time >= cib.time;
    Some(if (is_later || input.state > cib.state) && !input.is_foreign_to(cib) {
        input
    } else {
        cib
    })
}

/// Compares only the latest states: a cluster may have been renamed, or a node may have come from another.
fn check_one_cluster(cibs: &[Input], inputs: &[Input]) -> Result<(), Error> {
    let is_known = |it: &&Input| it.cluster.is_some() || !it.nodes.is_empty();
    let files = if cibs.iter().any(|it| is_known(&it)) { cibs } else { inputs };
    let latest = BTreeMap::from_iter(
        files.iter().filter(is_known).map(|it| (Path::new(&it.name).parent(), it)),
    );
    let fullest = latest.values().max_by_key(|it| (it.cluster.is_some(), it.nodes.len()));
    match fullest.and_then(|one| Some((one, latest.values().find(|it| it.is_foreign_to(one))?))) {
        Some((one, other)) => Err(Error::SeveralClusters(other.name.clone(), one.name.clone())),
        None => Ok(()),
    }
}

fn caveats(chosen: &Input, cibs: &[Input], inputs: &[Input]) -> impl Iterator<Item = String> {
    let warn = |problem: &str, files: &[Input], applies: &dyn Fn(&Input) -> bool| {
        summary(problem, &Vec::from_iter(files.iter().filter(|it| applies(it)).map(|it| &it.name)))
    };
    let name = &chosen.name;
    [
        warn("not a readable CIB", cibs, &|it| it.state == State::Damaged),
        warn("not a readable scheduler input", inputs, &|it| it.state == State::Damaged),
        warn(&format!("another cluster name or other nodes than in {name}"), inputs, &|it| {
            it.is_foreign_to(chosen)
        }),
        warn(&format!("no status, but a newer configuration than {name}"), cibs, &|it| {
            it.version[..2] > chosen.version[..2]
        }),
    ]
    .into_iter()
    .flatten()
}

fn nearest_settings(
    cib: &Path,
    files: &BTreeMap<PathBuf, Vec<u8>>,
    links: &BTreeMap<PathBuf, PathBuf>,
) -> Option<CorosyncConf> {
    let linked = links.iter().filter_map(|(link, target)| Some((link, files.get(target)?)));
    let (path, bytes) =
        files.iter().chain(linked).filter(|(_, bytes)| !bytes.is_empty()).min_by_key(
            |(path, _)| {
                let shared = path.iter().zip(cib).take_while(|(a, b)| a == b).count();
                (Reverse(shared), path.iter().count())
            },
        )?;
    let name = printable(path);
    Some(CorosyncConf { votes: votes::parse(&name, Ok(&bytes[..])), name })
}

fn records(events: &BTreeMap<PathBuf, Vec<u8>>, warnings: &mut Vec<String>) -> Option<Records> {
    let open =
        |path: &Path| events.get(path).map(Vec::as_slice).ok_or(io::ErrorKind::NotFound.into());
    let directories: BTreeSet<&Path> = events.keys().filter_map(|path| path.parent()).collect();
    // A folder may hold a report both packed and unpacked.
    let mut seen = BTreeSet::new();
    let distinct = directories.into_iter().filter(|directory| {
        let files = events
            .range(directory.to_path_buf()..)
            .take_while(|(path, _)| path.parent() == Some(directory));
        seen.insert(Vec::from_iter(files.map(|(_, content)| content)))
    });
    let records = distinct.filter_map(|directory| {
        let (streams, errors) = files::read_with(directory, open);
        warnings.extend(errors.iter().map(ToString::to_string));
        Record::from_stored(&streams)
    });
    let records: Vec<Record> = records.collect();
    (!records.is_empty()).then(|| Records::from_stored(records))
}

#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
enum State {
    #[default]
    Damaged,
    WithoutStatus,
    WithStatus,
}

/// A scheduler input or a CIB.
#[derive(Clone, Default)]
pub struct Input {
    pub name: String,
    /// Seconds since 1970: the `execution-date`, else when the file was modified.
    pub time: i64,
    /// Orders the inputs of one second. Their numbers do not: each node has three series, which wrap around.
    pub version: [Option<i64>; 3],
    state: State,
    /// A hash that is equal for copies, even if one is masked.
    identity: u64,
    /// Hashes of the cluster's name and its nodes' names, whose lengths have no limit.
    cluster: Option<u64>,
    nodes: Vec<u64>,
    bytes: Arc<Vec<u8>>,
}

fn hash(value: impl std::hash::Hash) -> u64 {
    BuildHasherDefault::<DefaultHasher>::new().hash_one(value)
}

impl Input {
    pub fn content(&self) -> io::Result<Vec<u8>> {
        bounded(decoder(&self.bytes[..])?)
    }

    pub fn has_status(&self) -> bool {
        self.state == State::WithStatus
    }

    /// A damaged input keeps its place in the list; its error is reported when it is chosen.
    fn new(Stored { kind, path, modified, bytes }: Stored) -> Input {
        let name = printable(&path);
        let stem = hash(name.rsplit('/').next().and_then(|file| file.split('.').next()));
        let identity = hash((stem, &bytes));
        let mut input =
            Input { name, time: modified, identity, bytes: bytes.into(), ..Input::default() };
        let Some((head, state)) = input.head(kind) else { return input };
        let number = |name| head.root().attribute(name)?.parse().ok();
        input.state = state;
        input.version = ["admin_epoch", "epoch", "num_updates"].map(number);
        let option = head
            .elements()
            .find(|it| it.attribute("name") == Some(ClusterOption::ClusterName.name()));
        input.cluster = option.and_then(|it| it.attribute("value")).map(hash);
        input.nodes = head
            .elements()
            .filter_map(|it| it.attribute("uname"))
            .take(MAX_NODES)
            .map(hash)
            .collect();
        if let Some(time) = number("execution-date") {
            let root = Vec::from_iter(head.root().attributes());
            (input.time, input.identity) =
                (time, hash((stem, input.has_status(), root, input.cluster, &input.nodes)));
        }
        input
    }

    /// The CIB up to its resources, or else its root element.
    fn head(&self, kind: Kind) -> Option<(Document, State)> {
        let limit = if kind == Kind::Input { HEAD } else { u64::MAX };
        let bytes = bounded(decoder(&self.bytes[..]).ok()?.take(limit)).ok()?;
        let is_partial = bytes.len() as u64 == limit;
        let text = cluster_types::corosync_conf::decode(&bytes);
        let state = match kind == Kind::Input || text.contains("<node_state") {
            _ if !is_partial && !text.contains("</cib>") => return None,
            true => State::WithStatus,
            false => State::WithoutStatus,
        };
        let text = &text[text.find("<cib")?..];
        let until =
            |end, closing| Document::parse(&format!("{}{closing}", text.split_once(end)?.0)).ok();
        Some((until("<resources", "</configuration></cib>").or_else(|| until(">", "/>"))?, state))
    }

    fn is_foreign_to(&self, other: &Input) -> bool {
        let have_nodes = !self.nodes.is_empty() && !other.nodes.is_empty();
        self.cluster.zip(other.cluster).is_some_and(|(a, b)| a != b)
            || have_nodes && !self.nodes.iter().any(|node| other.nodes.contains(node))
    }
}

#[cfg(test)]
mod tests {
    use std::fs::{self, File};
    use std::process::Command;

    use cluster_incident::event::{Entry, Event};
    use cluster_incident::format;

    use super::*;

    fn open(path: &Path) -> Result<Option<Report>, Error> {
        Ok(if let crate::input::Input::Report(report) = crate::input::open(path)? {
            Some(report)
        } else {
            None
        })
    }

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
