//! The pages from the `clap` definitions.

use clap::{Arg, Command, CommandFactory};
use cluster_cli::{self as manual, Sections};
use cluster_configuration::program::LINK;

use super::{Page, code};
use crate::{Cli, links};

fn program() -> Command {
    let mut program = manual::named(Cli::command(), LINK);
    program.build();
    program
}

fn subcommands(command: &Command) -> impl Iterator<Item = &Command> {
    command.get_subcommands().filter(|part| !part.is_hide_set() && part.get_name() != "help")
}

fn about(command: &Command) -> String {
    let about = command.get_about().map(ToString::to_string).unwrap_or_default();
    about.split("\n\n").next().unwrap_or_default().to_owned()
}

fn words(command: &Command) -> Vec<&str> {
    command.get_bin_name().unwrap_or(command.get_name()).split(' ').collect()
}

pub(super) fn overview() -> Page {
    let introduction = "`understudy` is a link to the binary `node-daemon`; both names take the same subcommands.\n\
                        Each has a manual page, such as `man understudy-status`. Bash, zsh and fish complete options,\n\
                        and the names of resources, nodes and agents.\n\n\
                        A `DURATION` is written as in a policy file: `500ms`, `90s`, `5m` or `1h30m`. A bare number is\n\
                        seconds, or milliseconds for the token timeout.\n\n\
                        A command exits with 0 on success, with 1 on a failure, whose reason is on standard error, and\n\
                        with 2 for an invalid command line, unless its page says otherwise. See also [the files](files.md).";
    let mut page = Page::new("commands.md", "Commands", introduction);
    let program = program();
    let link = |part: &Command| [format!("[`{0}`](commands/{0}.md)", part.get_name()), about(part)];
    for (task, names) in manual::TASKS {
        page.heading(task);
        page.table(
            ["subcommand", "purpose"],
            names.iter().map(|name| link(program.find_subcommand(name).unwrap())),
        );
    }
    page.heading("Commands of Pacemaker and corosync");
    page.paragraph("These are links to the same binary. `--help` lists their options; see also [what differs](command-lines.md).");
    let (known, others): (Vec<_>, Vec<_>) =
        links().into_iter().partition(|(_, tool)| tool.is_some());
    let row = |(name, tool): (&str, Option<Command>)| {
        Some([code([name]), about(&manual::named(tool?, LINK))])
    };
    page.table(["command", "purpose"], known.into_iter().filter_map(row));
    page.paragraph(&format!("Also: {}.", code(others.iter().map(|(name, _)| name))));
    page
}

pub(super) fn pages() -> Vec<Page> {
    subcommands(&program()).map(page).collect()
}

fn page(command: &Command) -> Page {
    let name = command.get_name();
    let mut page = Page::new(
        &format!("commands/{name}.md"),
        &format!("{LINK} {name}"),
        &(about(command) + "."),
    );
    page.paragraph(&format!("```text\n{}\n```", command.clone().render_usage()));
    // With the default, which may differ between subcommands.
    let identity = |argument: &Arg| {
        (argument.to_string(), argument.get_help().cloned(), argument.get_default_values().to_vec())
    };
    let is_shared = |argument: &&Arg| {
        let has =
            |part: &Command| part.get_arguments().any(|it| identity(it) == identity(argument));
        !argument.is_positional()
            && subcommands(command).count() > 1
            && subcommands(command).all(has)
    };
    let own = |part| Command::get_arguments(part).filter(|argument| !argument.is_global_set());
    let shared = subcommands(command).take(1).flat_map(own).filter(is_shared);
    options(&mut page, command.get_arguments().chain(shared));
    for part in subcommands(command) {
        page.heading(&format!("{name} {}", part.get_name()));
        page.paragraph(&(about(part) + "."));
        options(&mut page, own(part).filter(|argument| !is_shared(argument)));
    }
    let sections = Sections::of(&words(command), command);
    page.heading("Examples");
    page.table(
        ["purpose", "command"],
        sections.examples.into_iter().map(|(purpose, line)| [purpose, code([line])]),
    );
    let usual = Sections::of(&[LINK, "resource"], command).exit_statuses;
    let mut statuses = sections.exit_statuses;
    statuses.retain(|status| !usual.contains(status));
    if !statuses.is_empty() {
        page.heading("Exit status");
        page.table(["status", "meaning"], statuses.into_iter().map(Into::into));
    }
    page
}

fn options<'c>(page: &mut Page, arguments: impl Iterator<Item = &'c Arg>) {
    let shown = arguments.filter(|argument| !argument.is_hide_set() && argument.get_id() != "help");
    page.table(
        ["option", "default", "meaning"],
        shown.map(|argument| {
            let takes_values = argument.get_action().takes_values();
            let short = argument.get_short().filter(|_| argument.get_long().is_some());
            let names =
                short.map(|letter| format!("-{letter}")).into_iter().chain([argument.to_string()]);
            let defaults = argument
                .get_default_values()
                .iter()
                .filter(|_| takes_values && !argument.is_hide_default_value_set());
            let mut meaning = argument.get_help().map(ToString::to_string).unwrap_or_default();
            assert!(!meaning.is_empty(), "{argument} has no help");
            let choices = argument.get_possible_values();
            if takes_values && !choices.is_empty() {
                meaning +=
                    &format!(". One of {}", code(choices.iter().map(|choice| choice.get_name())));
            }
            if let Some(variable) = argument.get_env() {
                meaning += &format!(". Environment: `{}`", variable.display());
            }
            [code(names), code(defaults.map(|value| value.to_string_lossy())), meaning]
        }),
    );
}

#[test]
fn every_command_has_examples_that_parse() {
    let program = program();
    let tools = links().into_iter().filter_map(|(name, tool)| Some(tool?.name(name)));
    let own = subcommands(&program).map(|part| (program.clone(), part.clone()));
    let mut errors = Vec::new();
    for (parser, command) in own.chain(tools.map(|tool| (tool.clone(), tool))) {
        let examples = Sections::of(&words(&command), &command).examples;
        errors
            .extend(examples.is_empty().then(|| format!("{} has no example", command.get_name())));
        for (_, line) in examples {
            let typed = line.split(['>', '|']).next().unwrap().split_whitespace();
            let typed = typed.skip_while(|word| *word != parser.get_name());
            errors.extend(
                parser
                    .clone()
                    .try_get_matches_from(typed)
                    .err()
                    .map(|error| format!("{line}: {error}")),
            );
        }
    }
    assert!(errors.is_empty(), "{}", errors.join("\n"));
}

#[test]
fn the_help_lists_every_command_once() {
    let mut program = program();
    let help = program.render_help().to_string();
    for name in subcommands(&program).map(Command::get_name) {
        assert_eq!(help.matches(&format!("\n  {name} ")).count(), 1, "{name} in\n{help}");
    }
}
