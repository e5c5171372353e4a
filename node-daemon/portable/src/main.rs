//! Understudy's offline commands, without the daemon.

use std::process::ExitCode;

use clap::{CommandFactory, FromArgMatches, Parser};
use understudy_policy::cib_file::{USER_VARIABLE, variable};
use understudy_policy::host::{Host, Standalone};

#[derive(Parser)]
#[command(version, about, after_help = EXAMPLES)]
enum Cli {
    #[command(flatten)]
    Shared(understudy_policy::Command),
    /// Serve the web UI for a file or a report, on this host only
    #[cfg(feature = "page")]
    Page(understudy_policy::page::Arguments),
}

const EXAMPLES: &str = "Examples:
  What if node2 were lost? (`cibadmin --query > cib.xml` on a node saves the input.)
      understudy-policy simulate cib.xml --node-fail node2
  Which failures does the cluster survive?
      understudy-policy survey cib.xml
  Why did web move? (`crm_report` collects the input.)
      understudy-policy history report.tar.bz2 --resource web
  Edit the configuration as a policy file, and see what the change would do:
      understudy-policy export cib.xml > cluster.toml
      understudy-policy verify cluster.toml
      understudy-policy plan cluster.toml --against cib.xml";

/// Puts the binary's name before a subcommand's examples.
fn with_full_examples(command: clap::Command) -> clap::Command {
    let Some(help) = command.get_after_help() else { return command };
    let (program, name) = (Standalone.program(), command.get_name());
    let help = help
        .to_string()
        .replace(&format!("\n      {name} "), &format!("\n      {program} {name} "));
    command.after_help(help)
}

/// As for the main thread on Linux, where the limits on nesting are tested. On Windows the main thread has 1 MiB.
const STACK_BYTES: usize = 8 << 20;

fn main() -> std::io::Result<ExitCode> {
    let thread = std::thread::Builder::new().stack_size(STACK_BYTES).spawn(run)?;
    Ok(thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)))
}

fn run() -> ExitCode {
    let matches = Cli::command().mut_subcommands(with_full_examples).get_matches();
    let applies_acls = matches!(matches.subcommand_name(), Some("simulate" | "survey" | "page"));
    if variable(USER_VARIABLE).is_some() && !applies_acls {
        eprintln!("note: {USER_VARIABLE} does not restrict the files on this command line");
    }
    match Cli::from_arg_matches(&matches).unwrap_or_else(|error| error.exit()) {
        Cli::Shared(command) => command.run(&Standalone),
        #[cfg(feature = "page")]
        Cli::Page(arguments) => understudy_policy::page::run(&Standalone, &arguments),
    }
}
