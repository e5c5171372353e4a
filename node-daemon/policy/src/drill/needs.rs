//! Compares what a resource names on the node that would take over with the same on a node where it runs.

use std::path::Path;

use crate::drill::answer::{Found, Need, Origin, ResourceAnswer};
use crate::drill::report::{Check, Finding, Verdict};

/// Parts of the names of parameters whose files the service creates.
const OUTPUT_NAMES: [&str; 8] = ["pid", "log", "state", "status", "lock", "sock", "tmp", "cache"];
/// Directories whose content only running services create.
const VOLATILE: [&str; 7] =
    ["/run", "/var/run", "/var/lock", "/var/log", "/tmp", "/dev/shm", "/proc"];
/// Parts of the names of parameters whose directories hold data, so that an empty one is no substitute.
const DATA_NAMES: [&str; 5] = ["device", "source", "data", "root", "conf"];

/// What other resources set up on a node before, or together with, the one that is judged.
#[derive(Default)]
pub(crate) struct Provided {
    /// Mount points and links, each with its resource.
    pub paths: Vec<(String, String)>,
    /// IP addresses, each with its resource.
    pub addresses: Vec<(String, String)>,
    /// An earlier resource that may create block devices or interfaces.
    pub devices: Option<String>,
}

impl Provided {
    /// The resource that provides a path.
    pub fn path(&self, path: &str) -> Option<&str> {
        let found = self.paths.iter().find(|(root, _)| Path::new(path).starts_with(root));
        let device =
            self.devices.as_deref().filter(|_| path.starts_with("/dev/") && path != "/dev/null");
        found.map(|(_, resource)| resource.as_str()).or(device)
    }

    pub fn need(&self, need: &Need) -> Option<&str> {
        let interface =
            self.devices.as_deref().filter(|_| matches!(need.found, Found::Interface { .. }));
        [&need.value].into_iter().chain(&need.real).find_map(|path| self.path(path)).or(interface)
    }

    /// The resource that provides a path or address which occurs in an agent's output.
    pub fn mentioned(&self, output: &str) -> Option<&str> {
        let is_separator = |c: char| c.is_whitespace() || "\"'`()[]<>,;=".contains(c);
        output.split(is_separator).map(|word| word.trim_end_matches(['.', ':'])).find_map(|word| {
            let is_it = |ip: &str| {
                word.strip_prefix(ip)
                    .is_some_and(|rest| rest.is_empty() || rest.starts_with([':', '/']))
            };
            let address = self.addresses.iter().find(|(ip, _)| is_it(ip));
            address.map(|(_, resource)| resource.as_str()).or_else(|| self.path(word))
        })
    }
}

pub(crate) struct Comparison<'c> {
    pub target: &'c ResourceAnswer,
    /// The node on which the resource runs, and its answer.
    pub source: Option<(&'c str, &'c ResourceAnswer)>,
    pub provided: &'c Provided,
    /// The instances of a clone have configurations and data of their own.
    pub is_clone: bool,
    /// The parameter that names a path which the resource itself creates.
    pub created: Option<&'c str>,
}

impl Comparison<'_> {
    pub fn findings(&self) -> impl Iterator<Item = Finding> {
        self.target.needs.iter().filter_map(|need| {
            let (verdict, check, fault) = self.judge(need)?;
            let verdict =
                if need.origin == Origin::Default { verdict.min(Verdict::AtRisk) } else { verdict };
            Some(Finding::new(verdict, check, format!("{} {} {fault}", need.name, need.value)))
        })
    }

    fn judge(&self, need: &Need) -> Option<(Verdict, Check, String)> {
        let fault = |verdict, text: &str| Some((verdict, Check::Prerequisite, text.to_owned()));
        let same = |other: &&Need| other.name == need.name && other.value == need.value;
        let source = self.source.and_then(|(node, it)| Some((node, it.needs.iter().find(same)?)));
        let provider = self.provided.need(need).or_else(|| self.provided.need(source?.1));
        if let Some(provider) = provider {
            let is_hidden =
                need.found == Found::Missing && need.origin != Origin::Default && !is_output(need);
            return fault(
                Verdict::Unknown,
                &format!("cannot be checked before {provider} runs here"),
            )
            .filter(|_| is_hidden);
        }
        match &need.found {
            Found::Missing if self.created == Some(&need.name) => return None,
            Found::Missing if matches!(need.origin, Origin::Required | Origin::Program) => {
                return fault(Verdict::WouldFail, "does not exist");
            }
            Found::File { mode, .. } if need.origin == Origin::Program && mode & 0o111 == 0 => {
                return fault(Verdict::WouldFail, "is not executable");
            }
            Found::Interface { is_up: false } => return fault(Verdict::WouldFail, "is down"),
            _ => {}
        }
        let (node, working) = source?;
        let is_written = is_output(need) || matches!(need.found, Found::Directory { .. });
        let is_mount = matches!(working.found, Found::Directory { is_mount: true, .. });
        if let (Some(cause), None, true) =
            (&need.unwritable, &working.unwritable, is_written && !is_mount)
        {
            return fault(Verdict::AtRisk, &format!("is on a file system that {cause}"));
        }
        match (&working.found, &need.found) {
            (Found::Missing | Found::Other, _) => None,
            (Found::Account { id: there }, Found::Account { id }) if id != there => {
                let text =
                    format!("has the id {id}, but {there} on {node}, with which it shares files");
                fault(Verdict::AtRisk, &text).filter(|_| !self.provided.paths.is_empty())
            }
            (Found::File { mode, .. }, _) if mode & 0o111 == 0 && is_output(need) => None,
            (Found::Directory { .. }, Found::Missing) if is_volatile(need) => None,
            (Found::Directory { .. }, Found::Missing)
                if self.target.makes_directories && !is_named(need, &DATA_NAMES) =>
            {
                let text = "does not exist; the agent may create it";
                fault(Verdict::Unknown, text).filter(|_| need.origin != Origin::Default)
            }
            (_, Found::Missing) => {
                fault(Verdict::WouldFail, &format!("does not exist, unlike on {node}"))
            }
            (there, here) if std::mem::discriminant(there) != std::mem::discriminant(here) => {
                fault(Verdict::WouldFail, &format!("is not the same kind of file as on {node}"))
            }
            _ if is_mount => None,
            (there, here) => self.compare(there, here, node),
        }
    }

    fn compare(&self, there: &Found, here: &Found, node: &str) -> Option<(Verdict, Check, String)> {
        let access = |found: &Found| match found {
            Found::File { mode, owner, .. } | Found::Directory { mode, owner, .. } => {
                Some((*mode, owner.clone()))
            }
            _ => None,
        };
        let ((their_mode, their_owner), (mode, owner)) = (access(there)?, access(here)?);
        let fault = |verdict, text| Some((verdict, Check::Prerequisite, text));
        if their_mode & 0o111 != 0 && mode & 0o111 == 0 {
            return fault(Verdict::WouldFail, format!("is not executable, unlike on {node}"));
        }
        // Only the owner's write permission counts, since the others' depends on the umask.
        if their_mode & !mode & 0o755 != 0 || their_owner != owner && their_owner != "root" {
            let text = format!(
                "has owner {owner} and mode {mode:o}, but {their_owner} and {their_mode:o} on {node}"
            );
            return fault(Verdict::AtRisk, text);
        }
        let (Found::File { fingerprints: theirs, .. }, Found::File { fingerprints, .. }) =
            (there, here)
        else {
            return None;
        };
        let differs = !theirs.is_empty() && theirs.iter().zip(fingerprints).all(|(a, b)| a != b);
        (differs && !self.is_clone)
            .then(|| (Verdict::AtRisk, Check::Agreement, format!("differs from that on {node}")))
    }
}

fn is_named(need: &Need, parts: &[&str]) -> bool {
    let name = need.name.to_ascii_lowercase();
    parts.iter().any(|part| name.contains(part))
}

fn is_volatile(need: &Need) -> bool {
    VOLATILE.iter().any(|root| Path::new(&need.value).starts_with(root))
}

fn is_output(need: &Need) -> bool {
    let extension = Path::new(&need.value).extension().and_then(|it| it.to_str());
    is_named(need, &OUTPUT_NAMES) && !is_named(need, &["conf"])
        || extension.is_some_and(|it| OUTPUT_NAMES.contains(&it))
        || is_volatile(need)
}
