//! The files that make up an installation.

use std::io;
use std::path::{Path, PathBuf};

use crate::daemons;
use clap::{Command, ValueEnum};
use clap_complete::Shell;
use cluster_configuration::directories::UNIT_ALIASES;
use cluster_configuration::program::LINK;
pub use cluster_operations::systemd::{ARBITER_UNIT, MESSAGING_UNIT, REMOTE_UNIT, UNIT};

/// File name of the program, and target of every link.
pub const PROGRAM: &str = "node-daemon";

/// The names by which `pcs`, `crmsh`, sbd and other units know a cluster node, and our unit for each.
pub const CLUSTER_ALIASES: [(&str, &str); 2] =
    [("corosync.service", MESSAGING_UNIT), ("pacemaker.service", UNIT)];
/// The same for a remote node.
pub const REMOTE_ALIAS: (&str, &str) = ("pacemaker_remote.service", REMOTE_UNIT);
/// Where earlier releases put the aliases, both for [`UNIT`].
pub const FORMER_ALIASES: &str = "/usr/local/lib/systemd/system";
const UNITS: &str = "/usr/lib/systemd/system";
/// Where `pcs` and `crmsh` ask Pacemaker's daemons for their options: on Debian, and elsewhere.
const DAEMONS: [&str; 2] = ["/usr/lib/pacemaker", "/usr/libexec/pacemaker"];
/// The path that sbd expects in `/proc/PID/exe` of the remote daemon.
const REMOTE_DAEMON: &str = "pacemaker-remoted";
/// Keeps corosync-qdevice from starting beside the node's own client.
const QDEVICE_DROP_IN: &str = "corosync-qdevice.service.d/understudy.conf";
/// Marker in every installed text file, which identifies the file as ours.
pub const MARK: &str = "Understudy";

/// Where completions of a shell are looked for, and what comes before and after the command's name.
const COMPLETIONS: [(Shell, &str, &str, &str); 3] = [
    (Shell::Bash, "/usr/share/bash-completion/completions", "", ""),
    (Shell::Zsh, "/usr/share/zsh/vendor-completions", "_", ""),
    (Shell::Fish, "/usr/share/fish/vendor_completions.d", "", ".fish"),
];

/// A component that can be installed separately, with its manual pages and completions.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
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
    let part = if command == PROGRAM { Part::Node } else { Part::Commands };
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
            "/usr/lib/systemd/system-generators/understudy-unit-aliases",
            Content::Script(include_bytes!("../../../system/unit-aliases")),
        ),
    ];
    if is_debian {
        let hook = Content::Script(include_bytes!("../../../system/dpkg-hook"));
        let dpkg = text(include_bytes!("../../../system/dpkg.cfg"));
        let needrestart = text(include_bytes!("../../../system/needrestart.conf"));
        items.extend([
            item(PROGRAM, "/usr/libexec/understudy/dpkg-hook", hook),
            item(PROGRAM, "/etc/dpkg/dpkg.cfg.d/understudy", dpkg),
            item(PROGRAM, "/etc/needrestart/conf.d/understudy.conf", needrestart),
        ]);
    }
    items
}

/// The name of a link to the binary, and the options of that command if known.
pub type Link = (&'static str, Option<Command>);

/// All files, those of a command together and its program or link first; `program` is the command line of this
/// program, and `links` are its other names.
///
/// # Errors
/// None in practice: texts are written to memory.
pub fn all(program: Command, links: Vec<Link>, is_debian: bool) -> io::Result<Vec<Item>> {
    let mut items = node(is_debian);
    explain(PROGRAM, program.clone(), &mut items)?;
    items.extend(own_link(program)?);
    for (name, command) in links {
        let path = format!("/usr/sbin/{name}");
        items.push(match name {
            REMOTE_DAEMON => Item { part: Part::Remote, ..item(name, path, Content::HardLink) },
            _ => item(name, path, Content::Link(PROGRAM.into())),
        });
        if let Some(command) = command {
            explain(name, command.name(name), &mut items)?;
        }
    }
    let program = Path::new("/usr/sbin").join(PROGRAM);
    for name in daemons() {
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
    Ok(items)
}

/// The link `understudy`, with its completions and manual pages.
fn own_link(program: Command) -> io::Result<impl Iterator<Item = Item>> {
    let mut items = vec![item(LINK, format!("/usr/sbin/{LINK}"), Content::Link(PROGRAM.into()))];
    explain(LINK, crate::manual::named(program, LINK), &mut items)?;
    Ok(items.into_iter().map(|item| Item { part: Part::Node, ..item }))
}

/// Adds completions and manual pages.
fn explain(name: &str, mut command: Command, items: &mut Vec<Item>) -> io::Result<()> {
    command.build();
    for (shell, directory, before, after) in COMPLETIONS {
        let mut text = Vec::new();
        clap_complete::generate(shell, &mut command, name, &mut text);
        text.extend_from_slice(format!("\n# Installed by {MARK}.\n").as_bytes());
        let path = format!("{directory}/{before}{name}{after}");
        items.push(item(name, path, Content::Text(text)));
    }
    manual(name, &command, items)
}

/// The page of a command, and those of its subcommands.
fn manual(name: &str, command: &Command, items: &mut Vec<Item>) -> io::Result<()> {
    let title = command.get_display_name().unwrap_or(name).to_owned();
    let text = crate::manual::page(name, command, MARK)?;
    items.push(item(name, format!("/usr/share/man/man8/{title}.8"), Content::Text(text)));
    let visible = |part: &&Command| !part.is_hide_set() && part.get_name() != "help";
    command.get_subcommands().filter(visible).try_for_each(|part| manual(name, part, items))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_file_has_a_place_of_its_own_and_every_text_the_mark() {
        let program = Command::new("node-daemon").subcommand(Command::new("run"));
        let items = all(program, crate::links(), true).unwrap();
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
        for page in ["crm_mon.8", "crm_simulate.8", "node-daemon-run.8", "understudy-run.8"] {
            let item = items.iter().find(|item| item.path.ends_with(page)).expect(page);
            let Content::Text(text) = &item.content else { panic!("{page}") };
            for section in [".SH \"EXIT STATUS\"\n.TP", ".SH FILES\n.TP", ".SH EXAMPLES\n.TP"] {
                assert!(String::from_utf8_lossy(text).contains(section), "{page}: {section}");
            }
        }
        let link = items.iter().find(|item| item.path.ends_with("sbin/understudy")).unwrap();
        assert_eq!(link.part, Part::Node);
    }
}
