//! `install`: installs or removes the binary and its supporting files.

use std::io;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use clap::{Args, Command, ValueEnum};
use clap_complete::Shell;
use cluster_admin::systemd::UNIT;
use cluster_configuration::command_name;
use cluster_configuration::program::LINK;
use understudy_policy::change::{ChangeArguments, Failure, Kind, Output};

use crate::commands::install;
use crate::commands::install::{Commands, Document, Event, MARK, Options, Outcome, PROGRAM};

/// The name of a link to the binary, and the options of that command if known.
pub type Link = (&'static str, Option<Command>);

/// Options of `install`.
#[derive(Debug, Clone, Args)]
pub struct Arguments {
    /// Install below this directory, as for a package, and leave the running system alone
    #[arg(long, value_name = "DIR", default_value = "/")]
    root: PathBuf,
    /// Install one part only
    #[arg(long, value_name = "PART")]
    only: Option<Part>,
    /// With --only names: leave the names to Pacemaker if this host may be using it, as a full install does
    #[arg(long, requires = "only", conflicts_with = "remove")]
    keep_stack: bool,
    /// For the scripts of a package: do everything but write or delete the package's own files
    #[arg(long, conflicts_with = "only")]
    packaged: bool,
    #[command(flatten)]
    change: ChangeArguments,
    /// Uninstall; configuration, keys and state are kept
    #[arg(long)]
    remove: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Part {
    /// The binary and its systemd units
    Node,
    /// Links named after the CLI tools and agents of Pacemaker and corosync
    Commands,
    /// The names corosync.service, pacemaker.service and pacemaker_remote.service for its units
    Names,
    /// Only the pacemaker-remoted link
    Remote,
}

/// Installs or removes; `program` is the command line of this program, and `links` are its other names.
pub fn run(
    arguments: &Arguments,
    program: Command,
    links: Vec<Link>,
    daemons: Vec<&'static str>,
) -> ExitCode {
    let Arguments { ref root, only, keep_stack, packaged, change, remove } = *arguments;
    let only = only.map(|part| match part {
        Part::Node => install::Part::Node,
        Part::Commands => install::Part::Commands,
        Part::Names => install::Part::Names,
        Part::Remote => install::Part::Remote,
    });
    let options = Options { root, only, keep_stack, packaged, dry_run: change.dry_run, remove };
    change.run(command_name!("install"), |out| {
        let commands = commands(program, links, daemons, root)?;
        let outcome = install::install(&options, &commands, &mut |event| print_event(event, out));
        let outcome = outcome.map_err(|error| Failure::new(Kind::Failed, error))?;
        if outcome.has_changed {
            out.change();
        }
        print_outcome(arguments, &outcome, out);
        Ok(())
    })
}

fn commands(
    program: Command,
    links: Vec<Link>,
    daemons: Vec<&'static str>,
    root: &Path,
) -> io::Result<Commands> {
    let names = links.iter().map(|(name, _)| *name).collect();
    let own = [(PROGRAM, program.clone()), (LINK, crate::manual::named(program, LINK))];
    let links = links.into_iter().filter_map(|(name, command)| Some((name, command?.name(name))));
    let documents =
        links.chain(own).map(|(name, command)| Ok((name, documents(name, command, root)?)));
    let documents = documents.collect::<io::Result<_>>()?;
    Ok(Commands { links: names, daemons, documents })
}

/// The completions and manual pages of a command.
fn documents(name: &str, mut command: Command, root: &Path) -> io::Result<Vec<Document>> {
    let zsh = if install::is_debian(root) { "vendor-completions" } else { "site-functions" };
    let completions = [
        (Shell::Bash, format!("/usr/share/bash-completion/completions/{name}")),
        (Shell::Zsh, format!("/usr/share/zsh/{zsh}/_{name}")),
        (Shell::Fish, format!("/usr/share/fish/vendor_completions.d/{name}.fish")),
    ];
    command.build();
    let mut documents = Vec::new();
    for (shell, path) in completions {
        let script = crate::completion::script(shell, &mut command, name);
        let text = format!("{script}\n# Installed by {MARK}.\n").into_bytes();
        documents.push((path.into(), text));
    }
    manual(name, &command, &mut documents)?;
    Ok(documents)
}

/// The page of a command, and those of its subcommands.
fn manual(name: &str, command: &Command, pages: &mut Vec<Document>) -> io::Result<()> {
    let path = format!("/usr/share/man/man8/{}.8", command.get_display_name().unwrap_or(name));
    pages.push((path.into(), crate::manual::page(name, command, MARK)?));
    let visible = |part: &&Command| !part.is_hide_set() && part.get_name() != "help";
    command.get_subcommands().filter(visible).try_for_each(|part| manual(name, part, pages))
}

fn print_event(event: Event, out: &Output) {
    match event {
        Event::NamesKept { stack, reason } => out.line(format!(
            "{stack} {reason} on this host, so its units keep their names. To change over:
    node-daemon adopt                  # a running cluster; its resources go on
    node-daemon install --only names   # this host alone, while it is stopped"
        )),
        Event::Disabled(unit) => {
            out.line(format!("Disabled {unit}. To start this node at boot, enable {UNIT}."))
        }
        Event::MessagingNotStarted(error) => eprintln!("node-daemon install: warning: {error}"),
    }
}

fn print_outcome(arguments: &Arguments, outcome: &Outcome, out: &mut Output) {
    let verb = match (arguments.change.dry_run, arguments.remove) {
        (true, false) => "Would install",
        (true, true) => "Would remove",
        (false, false) => "Installed",
        (false, true) => "Removed",
    };
    if arguments.change.dry_run {
        for path in &outcome.done {
            out.line(format!("{verb} {}", path.display()));
        }
    } else {
        out.result(format!("{verb} {} files.", outcome.done.len()));
    }
    if !outcome.foreign.is_empty() && !arguments.remove {
        out.line(format!(
            "{} files belong to another package and were not replaced:",
            outcome.foreign.len()
        ));
        for path in &outcome.foreign {
            out.line(format!("    {}", path.display()));
        }
    }
    let more = matches!(arguments.only, Some(Part::Commands | Part::Remote));
    if more
        || arguments.keep_stack
        || arguments.packaged
        || arguments.remove
        || arguments.change.dry_run
        || arguments.root != Path::new("/")
    {
        return;
    }
    out.line("Next, create a cluster with `understudy init`, or join one with `understudy join`.");
    out.line("If this host is configured already:");
    out.line("    understudy check                      # is the configuration right?");
    out.line(format!("    systemctl enable --now {UNIT}     # start this node now and at boot"));
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_document_has_a_path_of_its_own_and_the_mark() {
        let program = Command::new("node-daemon").subcommand(Command::new("run"));
        let documents =
            commands(program, cluster_tools::internal::links(), Vec::new(), Path::new("/"))
                .unwrap()
                .documents;
        let mut texts = std::collections::BTreeMap::new();
        for (path, text) in documents.values().flatten() {
            let text = String::from_utf8_lossy(text);
            assert!(text.contains(MARK) && texts.insert(path, text).is_none(), "{path:?}");
        }
        for page in ["crm_mon.8", "crm_simulate.8", "node-daemon-run.8", "understudy-run.8"] {
            let text = &texts[&Path::new("/usr/share/man/man8").join(page)];
            for section in [".SH \"EXIT STATUS\"\n.TP", ".SH FILES\n.TP", ".SH EXAMPLES\n.TP"] {
                assert!(text.contains(section), "{page}: {section}");
            }
        }
    }
}
