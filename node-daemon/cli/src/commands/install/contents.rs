//! The files that make up an installation.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use cluster_admin::systemd::{ARBITER_UNIT, MESSAGING_UNIT, REMOTE_UNIT, UNIT};
use cluster_configuration::directories::UNIT_ALIASES;
use cluster_configuration::program::LINK;

/// File name of the program, and target of every link.
pub const PROGRAM: &str = "node-daemon";

/// The names by which `pcs`, `crmsh`, sbd and other units know a cluster node, and our unit for each.
pub const CLUSTER_ALIASES: [(&str, &str); 2] =
    [("corosync.service", MESSAGING_UNIT), ("pacemaker.service", UNIT)];
/// The same for a remote node.
pub const REMOTE_ALIAS: (&str, &str) = ("pacemaker_remote.service", REMOTE_UNIT);
/// Where our units of those names go. It precedes [`UNITS`], which may have the old stack's. Early releases put links to
/// [`UNIT`] there.
pub const LOCAL_UNITS: &str = "/usr/local/lib/systemd/system";
pub const UNITS: &str = "/usr/lib/systemd/system";
/// Where `pcs` and `crmsh` ask Pacemaker's daemons for their options: on Debian, and elsewhere.
const DAEMONS: [&str; 2] = ["/usr/lib/pacemaker", "/usr/libexec/pacemaker"];
/// The path that sbd expects in `/proc/PID/exe` of the remote daemon.
const REMOTE_DAEMON: &str = "pacemaker-remoted";
/// Keeps corosync-qdevice from starting beside the node's own client.
const QDEVICE_DROP_IN: &str = "corosync-qdevice.service.d/understudy.conf";
/// Protects a node from Debian's corosync and pacemaker packages.
pub const COEXISTENCE: &str = "/usr/libexec/understudy/coexistence";
/// Runs [`COEXISTENCE`] when the configuration changes.
pub const COEXISTENCE_UNIT: &str = "understudy-coexistence.path";
/// Marker in every installed text file, which identifies the file as ours.
pub const MARK: &str = "Understudy";

/// A component that can be installed separately, with its manual pages and completions.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Part {
    /// The binary and its systemd units
    Node,
    /// Links named after the CLI tools and agents of Pacemaker and corosync
    Commands,
    /// The names corosync.service, pacemaker.service and pacemaker_remote.service for its units
    Names,
    /// Only the pacemaker-remoted link
    Remote,
}

impl Part {
    /// Whether installing this part installs `other`.
    pub fn includes(self, other: Part) -> bool {
        self == other || (self, other) == (Part::Commands, Part::Remote)
    }
}

/// One file.
#[derive(Debug)]
pub struct Item {
    /// The component that the file belongs to.
    pub part: Part,
    /// The command that it belongs to: this program, or the name of a link to it.
    pub command: String,
    /// The installation path.
    pub path: PathBuf,
    /// The file's content.
    pub content: Content,
}

/// The content of an installed file.
#[derive(Debug)]
pub enum Content {
    /// A copy of the program that installs it.
    Program,
    /// A symbolic link to this.
    Link(PathBuf),
    /// A hard link to the program.
    HardLink,
    /// A symbolic link to this that does not belong on this system, and is removed.
    Obsolete(PathBuf),
    /// A text with [`MARK`] in it.
    Text(Vec<u8>),
    /// The same, executable.
    Script(&'static [u8]),
    /// A text with [`MARK`] in it that the administrator may edit, so it is never replaced.
    Editable(String),
    /// A text with [`MARK`] in it that does not belong on this system, and is removed.
    ObsoleteText,
}

pub fn item(command: &str, path: impl Into<PathBuf>, content: Content) -> Item {
    let part = if [PROGRAM, LINK].contains(&command) { Part::Node } else { Part::Commands };
    Item { part, command: command.to_owned(), path: path.into(), content }
}

/// The units under the old stack's names. The links record that a name is ours, in the form that all releases read.
fn names() -> impl Iterator<Item = Item> {
    const TEMPLATE: &str = include_str!("../../../../packaging/units/classic-name.service");
    let items = CLUSTER_ALIASES.into_iter().chain([REMOTE_ALIAS]).flat_map(|(name, unit)| {
        let (record, file) =
            (Path::new(UNIT_ALIASES).join(name), Path::new(LOCAL_UNITS).join(name));
        [
            item(name, record, Content::Link(Path::new(UNITS).join(unit))),
            item(name, &file, Content::Obsolete(UNIT.into())),
            item(name, &file, Content::Text(TEMPLATE.replace("@UNIT@", unit).into())),
        ]
    });
    items.map(|item| Item { part: Part::Names, ..item })
}

fn text(text: &[u8]) -> Content {
    Content::Text(text.to_vec())
}

fn unit(name: &str, content: &[u8]) -> Item {
    item(PROGRAM, Path::new(UNITS).join(name), text(content))
}

/// The program, and what integrates it with systemd.
fn node() -> Vec<Item> {
    vec![
        item(PROGRAM, format!("/usr/sbin/{PROGRAM}"), Content::Program),
        unit(UNIT, include_bytes!("../../../../packaging/units/understudy.service")),
        unit(
            MESSAGING_UNIT,
            include_bytes!("../../../../packaging/units/understudy-messaging.service"),
        ),
        unit(REMOTE_UNIT, include_bytes!("../../../../packaging/units/understudy-remote.service")),
        unit(
            "understudy-health.service",
            include_bytes!("../../../../packaging/units/understudy-health.service"),
        ),
        unit(
            "understudy-metrics.service",
            include_bytes!("../../../../packaging/units/understudy-metrics.service"),
        ),
        item(
            PROGRAM,
            "/usr/share/understudy/prometheus-rules.yml",
            text(include_bytes!("../../../../packaging/prometheus-rules.yml")),
        ),
        unit(
            "understudy-drill.service",
            include_bytes!("../../../../packaging/units/understudy-drill.service"),
        ),
        unit(
            "understudy-drill.timer",
            include_bytes!("../../../../packaging/units/understudy-drill.timer"),
        ),
        unit(
            ARBITER_UNIT,
            include_bytes!("../../../../packaging/units/understudy-arbiter.service"),
        ),
        unit(QDEVICE_DROP_IN, include_bytes!("../../../../packaging/units/corosync-qdevice.conf")),
        item(
            PROGRAM,
            "/usr/lib/firewalld/services/understudy.xml",
            text(include_bytes!("../../../../packaging/firewalld.xml")),
        ),
        item(
            PROGRAM,
            "/usr/lib/systemd/system-generators/understudy-unit-aliases",
            Content::Script(include_bytes!("../../../../packaging/units/unit-aliases")),
        ),
    ]
}

/// What a node needs in addition on Debian.
fn debian() -> Vec<Item> {
    let script = include_bytes!("../../../../packaging/debian/coexistence");
    let policy = include_bytes!("../../../../packaging/debian/policy-rc.d");
    let needrestart = include_bytes!("../../../../packaging/debian/needrestart.conf");
    let preset = include_bytes!("../../../../packaging/debian/old-names.preset");
    let service = include_bytes!("../../../../packaging/units/understudy-coexistence.service");
    let watch = include_bytes!("../../../../packaging/units/understudy-coexistence.path");
    let drop_in = include_bytes!("../../../../packaging/units/coexistence.conf");
    let mut items = vec![
        item(PROGRAM, COEXISTENCE, Content::Script(script)),
        item(PROGRAM, "/usr/libexec/understudy/policy-rc.d", Content::Script(policy)),
        item(PROGRAM, "/etc/needrestart/conf.d/understudy.conf", text(needrestart)),
        item(PROGRAM, "/usr/lib/systemd/system-preset/80-understudy.preset", text(preset)),
        unit("understudy-coexistence.service", service),
        unit(COEXISTENCE_UNIT, watch),
        item(
            PROGRAM,
            format!("{UNITS}/multi-user.target.wants/{COEXISTENCE_UNIT}"),
            Content::Link(Path::new("..").join(COEXISTENCE_UNIT)),
        ),
    ];
    items.extend(
        [UNIT, MESSAGING_UNIT, REMOTE_UNIT]
            .map(|name| unit(&format!("{name}.d/coexistence.conf"), drop_in)),
    );
    items
}

/// The path and text of a manual page or completion script. The text contains [`MARK`].
pub type Document = (PathBuf, Vec<u8>);

/// The names under which the binary runs.
#[derive(Debug)]
pub struct Commands {
    /// Links in `/usr/sbin`, besides `understudy`.
    pub links: Vec<&'static str>,
    /// Pacemaker's daemons, which other tools ask for metadata.
    pub daemons: Vec<&'static str>,
    /// By the name of the binary or link.
    pub documents: BTreeMap<&'static str, Vec<Document>>,
}

/// All files. The binary or link of a command precedes its other files.
pub fn all(commands: &Commands, is_debian: bool) -> Vec<Item> {
    let documents = |name: &'static str| {
        let own = commands.documents.get(name).into_iter().flatten();
        own.map(move |(path, text)| item(name, path, Content::Text(text.clone())))
    };
    let mut items = node();
    if is_debian {
        items.extend(debian());
    }
    items.extend(documents(PROGRAM));
    for &name in [LINK].iter().chain(&commands.links) {
        let path = format!("/usr/sbin/{name}");
        items.push(match name {
            REMOTE_DAEMON => Item { part: Part::Remote, ..item(name, path, Content::HardLink) },
            _ => item(name, path, Content::Link(PROGRAM.into())),
        });
        items.extend(documents(name));
    }
    let program = Path::new("/usr/sbin").join(PROGRAM);
    for name in &commands.daemons {
        let [debian, other] = DAEMONS.map(|directory| Path::new(directory).join(name));
        if !is_debian {
            items.push(item(name, &debian, Content::Obsolete(program.clone())));
        }
        items.push(item(
            name,
            if is_debian { debian } else { other },
            Content::Link(program.clone()),
        ));
    }
    items.extend(names());
    items
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_file_has_a_place_of_its_own_and_every_text_the_mark() {
        let mut items = all(&crate::commands::install::tests::commands(), true);
        items.retain(|item| !matches!(item.content, Content::Obsolete(_)));
        let mut paths: Vec<_> = items.iter().map(|item| &item.path).collect();
        paths.sort_unstable();
        paths.dedup();
        assert_eq!(paths.len(), items.len());
        for item in &items {
            let text = match &item.content {
                Content::Text(text) => Some(&text[..]),
                Content::Script(text) => Some(*text),
                _ => None,
            };
            if let Some(text) = text {
                assert!(String::from_utf8_lossy(text).contains(MARK), "{}", item.path.display());
            }
        }
        let drop_in = "corosync-qdevice.service.d/understudy.conf";
        assert!(items.iter().any(|item| item.path.ends_with(drop_in)), "pcs starts that unit");
        let link = items.iter().find(|item| item.path.ends_with("sbin/understudy")).unwrap();
        assert_eq!(link.part, Part::Node);
    }
}
