//! The files that make up an installation.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use cluster_configuration::directories::UNIT_ALIASES;
use cluster_configuration::program::LINK;

use crate::systemd::{ARBITER_UNIT, MESSAGING_UNIT, REMOTE_UNIT, UNIT};

/// File name of the program, and target of every link.
pub const PROGRAM: &str = "node-daemon";

/// The names by which `pcs`, `crmsh`, sbd and other units know a cluster node, and our unit for each.
pub const CLUSTER_ALIASES: [(&str, &str); 2] =
    [("corosync.service", MESSAGING_UNIT), ("pacemaker.service", UNIT)];
/// The same for a remote node.
pub const REMOTE_ALIAS: (&str, &str) = ("pacemaker_remote.service", REMOTE_UNIT);
/// Where earlier releases put the aliases, both for [`UNIT`].
pub const FORMER_ALIASES: &str = "/usr/local/lib/systemd/system";
pub const UNITS: &str = "/usr/lib/systemd/system";
/// Where `pcs` and `crmsh` ask Pacemaker's daemons for their options: on Debian, and elsewhere.
const DAEMONS: [&str; 2] = ["/usr/lib/pacemaker", "/usr/libexec/pacemaker"];
/// The path that sbd expects in `/proc/PID/exe` of the remote daemon.
const REMOTE_DAEMON: &str = "pacemaker-remoted";
/// Keeps corosync-qdevice from starting beside the node's own client.
const QDEVICE_DROP_IN: &str = "corosync-qdevice.service.d/understudy.conf";
/// Protects a node from Debian's corosync and pacemaker packages.
pub const DPKG_HOOK: &str = "/usr/libexec/understudy/dpkg-hook";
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
}

pub fn item(command: &str, path: impl Into<PathBuf>, content: Content) -> Item {
    let part = if [PROGRAM, LINK].contains(&command) { Part::Node } else { Part::Commands };
    Item { part, command: command.to_owned(), path: path.into(), content }
}

/// The aliases of the units.
fn aliases() -> impl Iterator<Item = Item> {
    let current = CLUSTER_ALIASES.into_iter().chain([REMOTE_ALIAS]).map(|(name, unit)| {
        item(name, Path::new(UNIT_ALIASES).join(name), Content::Link(Path::new(UNITS).join(unit)))
    });
    let former = CLUSTER_ALIASES.map(|(name, _)| {
        item(name, Path::new(FORMER_ALIASES).join(name), Content::Obsolete(UNIT.into()))
    });
    current.chain(former).map(|item| Item { part: Part::Names, ..item })
}

/// The program, and what integrates it with systemd and dpkg.
fn node(is_debian: bool) -> Vec<Item> {
    let text = |text: &[u8]| Content::Text(text.to_vec());
    let unit = |name, content| item(PROGRAM, Path::new(UNITS).join(name), text(content));
    let mut items = vec![
        item(PROGRAM, format!("/usr/sbin/{PROGRAM}"), Content::Program),
        unit(UNIT, include_bytes!("../../../understudy.service")),
        unit(MESSAGING_UNIT, include_bytes!("../../../understudy-messaging.service")),
        unit(REMOTE_UNIT, include_bytes!("../../../understudy-remote.service")),
        unit("understudy-health.service", include_bytes!("../../../understudy-health.service")),
        unit("understudy-drill.service", include_bytes!("../../../understudy-drill.service")),
        unit("understudy-drill.timer", include_bytes!("../../../understudy-drill.timer")),
        unit(ARBITER_UNIT, include_bytes!("../../../understudy-arbiter.service")),
        unit(QDEVICE_DROP_IN, include_bytes!("../../../system/corosync-qdevice.conf")),
        item(
            PROGRAM,
            "/usr/lib/firewalld/services/understudy.xml",
            text(include_bytes!("../../../system/firewalld.xml")),
        ),
        item(
            PROGRAM,
            "/usr/lib/systemd/system-generators/understudy-unit-aliases",
            Content::Script(include_bytes!("../../../system/unit-aliases")),
        ),
    ];
    if is_debian {
        let hook = Content::Script(include_bytes!("../../../system/dpkg-hook"));
        let wrapper = Content::Script(include_bytes!("../../../system/deb-systemd-wrapper"));
        let rm = Content::Script(include_bytes!("../../../system/postrm-rm"));
        let renew_links = include_bytes!("../../../system/renew-links.conf");
        let dpkg = text(include_bytes!("../../../system/dpkg.cfg"));
        let needrestart = text(include_bytes!("../../../system/needrestart.conf"));
        items.extend([
            item(PROGRAM, "/usr/libexec/understudy/deb-systemd-wrapper", wrapper),
            item(PROGRAM, "/usr/libexec/understudy/postrm/rm", rm),
            item(PROGRAM, DPKG_HOOK, hook),
            unit("understudy.service.d/renew-links.conf", renew_links),
            unit("understudy-remote.service.d/renew-links.conf", renew_links),
            item(PROGRAM, "/etc/dpkg/dpkg.cfg.d/understudy", dpkg),
            item(PROGRAM, "/etc/needrestart/conf.d/understudy.conf", needrestart),
        ]);
    }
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
    let mut items = node(is_debian);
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
    items.extend(aliases());
    items
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_file_has_a_place_of_its_own_and_every_text_the_mark() {
        let items = all(&crate::install::tests::commands(), true);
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
