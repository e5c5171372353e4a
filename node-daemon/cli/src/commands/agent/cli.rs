//! `agent`: lists and describes agents.

use std::process::ExitCode;

use anstream::println;
use clap::{Args, Subcommand};
use cluster_configuration::program;
use serde_json::json;

use crate::commands::agent;
use crate::commands::agent::Description;

/// Options of `agent`.
#[derive(Debug, Clone, Args)]
pub struct Arguments {
    #[command(subcommand)]
    command: Command,
    /// Print JSON
    #[arg(long, global = true)]
    json: bool,
}

#[derive(Debug, Clone, Subcommand)]
enum Command {
    /// List the resource agents, fence agents and systemd units of this host
    List {
        /// Only those whose name contains this text, such as ipaddr or stonith:
        text: Option<String>,
    },
    /// Show the parameters and actions of an agent
    Describe {
        /// Such as ocf:heartbeat:IPaddr2; the last part is enough if it is unique
        agent: String,
    },
}

/// Runs `agent`.
pub fn run(arguments: &Arguments) -> ExitCode {
    let result = match &arguments.command {
        Command::List { text } => agent::list(text.as_deref().unwrap_or_default())
            .map(|agents| (json!({ "agents": agents }), agents)),
        Command::Describe { agent } => agent::describe(agent).map(|it| (json!(it), lines(&it))),
    };
    match &result {
        Ok((json, _)) if arguments.json => println!("{json}"),
        Ok((_, lines)) => lines.iter().for_each(|line| println!("{line}")),
        Err(error) if arguments.json => println!("{}", json!({ "error": error.to_string() })),
        Err(error) => eprintln!("{} agent: {error}", program::name()),
    }
    ExitCode::from(u8::from(result.is_err()))
}

fn lines(agent: &Description) -> Vec<String> {
    let wrapped = |text: &str, indent| textwrap::indent(&textwrap::fill(text.trim(), 94), indent);
    let mut lines =
        vec![format!("{}: {}", agent.agent, agent.summary), wrapped(&agent.description, "  ")];
    lines.push(format!("\nParameters:{}", if agent.parameters.is_empty() { " none" } else { "" }));
    for it in agent.parameters.iter().filter(|it| !it.deprecated) {
        let kind = if it.values.is_empty() { it.kind.clone() } else { Some(it.values.join("|")) };
        let default = it.default.as_ref().map(|value| format!("default {value}"));
        lines.push(item(&it.name, [it.required.then(|| "required".to_owned()), kind, default]));
        lines.push(wrapped(&it.description, "      "));
    }
    let deprecated =
        Vec::from_iter(agent.parameters.iter().filter(|it| it.deprecated).map(|it| &*it.name));
    lines.extend(
        (!deprecated.is_empty()).then(|| format!("  Deprecated: {}", deprecated.join(", "))),
    );
    lines.push("\nActions, with their advised settings:".to_owned());
    let time = |name, ms: Option<u128>| ms.map(|ms| format!("{name} {}s", ms as f64 / 1000.0));
    for it in &agent.actions {
        let settings =
            [it.role.clone(), time("timeout", it.timeout_ms), time("interval", it.interval_ms)];
        lines.push(item(&it.name, settings));
    }
    lines.retain(|line| !line.is_empty());
    lines
}

fn item(name: &str, details: [Option<String>; 3]) -> String {
    let details = Vec::from_iter(details.into_iter().flatten()).join(", ");
    if details.is_empty() { format!("  {name}") } else { format!("  {name} ({details})") }
}
