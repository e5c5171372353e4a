//! What belongs to an installed node.

use std::io;
use std::path::PathBuf;

use crate::daemons;
use clap::{Command, ValueEnum};
use clap_complete::Shell;
use clap_mangen::Man;

/// File name of the program, and target of every link.
pub const PROGRAM: &str = "node-daemon";
/// The unit that runs a node.
pub const UNIT: &str = "understudy.service";
/// The units of the classic stack, whose names it has, too: `pcs`, `crmsh` and people start and stop a node by them.
pub const NAMES: [&str; 2] = ["corosync.service", "pacemaker.service"];
/// Units here go before those of packages, which stay as they are.
const OWN_UNITS: &str = "/usr/local/lib/systemd/system";
/// Where `pcs` and `crmsh` ask the classic daemons for the options that there are.
const DAEMONS: &str = "/usr/lib/pacemaker";
/// Keeps corosync-qdevice from starting beside the node's own client.
const QDEVICE_DROP_IN: &str = "/usr/lib/systemd/system/corosync-qdevice.service.d/understudy.conf";
/// Is in every text that is installed, so that it is known for ours.
pub const MARK: &str = "Understudy";

/// Where completions of a shell are looked for, and what comes before and after the command's name.
const COMPLETIONS: [(Shell, &str, &str, &str); 3] = [
    (Shell::Bash, "/usr/share/bash-completion/completions", "", ""),
    (Shell::Zsh, "/usr/share/zsh/vendor-completions", "_", ""),
    (Shell::Fish, "/usr/share/fish/vendor_completions.d", "", ".fish"),
];

/// What can be installed by itself, with its manual pages and completions.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Part {
    /// This program and its systemd unit
    Node,
    /// Links to it, named like the classic command lines
    Commands,
    /// The names corosync.service and pacemaker.service for its unit
    Names,
}

/// One file.
#[derive(Debug)]
pub struct Item {
    /// What it is installed with.
    pub part: Part,
    /// The command that it belongs to: this program, or the name of a link to it.
    pub command: String,
    /// Where it is on a system.
    pub path: PathBuf,
    /// What it is.
    pub content: Content,
}

/// What a file is.
#[derive(Debug)]
pub enum Content {
    /// A copy of the program that installs it.
    Program,
    /// A symbolic link to this.
    Link(PathBuf),
    /// A text with [`MARK`] in it.
    Text(Vec<u8>),
}

fn item(command: &str, path: impl Into<PathBuf>, content: Content) -> Item {
    let part = if command == PROGRAM { Part::Node } else { Part::Commands };
    Item { part, command: command.to_owned(), path: path.into(), content }
}

/// The unit under another name.
fn name(name: &str) -> Item {
    let (path, unit) = (format!("{OWN_UNITS}/{name}"), format!("/usr/lib/systemd/system/{UNIT}"));
    Item { part: Part::Names, ..item(name, path, Content::Link(unit.into())) }
}

/// A name under which the program is another command, and its options if they are known.
pub type Link = (&'static str, Option<Command>);

/// All files, those of a command together and its program or link first; `program` is the command line of this
/// program, and `links` are its other names.
///
/// # Errors
/// None in practice: texts are written to memory.
pub fn all(program: Command, links: Vec<Link>) -> io::Result<Vec<Item>> {
    let unit = include_bytes!("../../../understudy.service");
    let drop_in = include_bytes!("../../../system/corosync-qdevice.conf");
    let mut items = vec![
        item(PROGRAM, format!("/usr/sbin/{PROGRAM}"), Content::Program),
        item(PROGRAM, QDEVICE_DROP_IN, Content::Text(drop_in.to_vec())),
        item(PROGRAM, format!("/usr/lib/systemd/system/{UNIT}"), Content::Text(unit.to_vec())),
    ];
    explain(PROGRAM, program, &mut items)?;
    for (name, command) in links {
        items.push(item(name, format!("/usr/sbin/{name}"), Content::Link(PROGRAM.into())));
        if let Some(command) = command {
            explain(name, command.name(name), &mut items)?;
        }
    }
    items.extend(daemons().map(|name| {
        let program = format!("/usr/sbin/{PROGRAM}");
        item(name, format!("{DAEMONS}/{name}"), Content::Link(program.into()))
    }));
    items.extend(NAMES.map(name));
    Ok(items)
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
    let mut text = Vec::new();
    Man::new(command.clone()).section("8").source(MARK).render(&mut text)?;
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
        let items = all(program, crate::links()).unwrap();
        let mut paths: Vec<_> = items.iter().map(|item| &item.path).collect();
        paths.sort_unstable();
        paths.dedup();
        assert_eq!(paths.len(), items.len());
        for item in &items {
            if let Content::Text(text) = &item.content {
                assert!(String::from_utf8_lossy(text).contains(MARK), "{}", item.path.display());
            }
        }
        let drop_in = "corosync-qdevice.service.d/understudy.conf";
        assert!(items.iter().any(|item| item.path.ends_with(drop_in)), "pcs starts that unit");
        for page in ["crm_mon.8", "crm_simulate.8", "node-daemon-run.8"] {
            assert!(items.iter().any(|item| item.path.ends_with(page)), "{page}");
        }
    }
}
