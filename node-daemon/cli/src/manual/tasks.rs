//! Groups the subcommands by task, which `clap` cannot do.

use clap::Command;

/// Each task with its subcommands.
pub const TASKS: [(&str, &[&str]); 7] = [
    ("Daily work", &["status", "resource", "node", "maintenance", "roll", "cluster"]),
    (
        "Configuration",
        &[
            "example",
            "agent",
            "save-agents",
            "export",
            "verify",
            "plan",
            "apply",
            "rollback",
            "self-healing",
        ],
    ),
    ("Troubleshooting", &["why", "history", "check", "claims", "force-start", "report", "page"]),
    ("Testing failover", &["drill", "survey", "simulate", "alert", "demo"]),
    (
        "Building a cluster",
        &["install", "init", "join", "token", "arbiter", "watchdog", "ring", "keygen"],
    ),
    ("Migration from and to Pacemaker", &["adopt", "release"]),
    ("Daemons", &["run", "remote"]),
];

/// Replaces the list of subcommands in `--help`.
pub(super) fn grouped(program: Command) -> Command {
    let (header, literal) = (program.get_styles().get_header(), program.get_styles().get_literal());
    let mut help = "{about}\n\n{usage-heading} {usage}\n".to_owned();
    for (task, names) in TASKS {
        help += &format!("\n{header}{task}:{header:#}\n");
        for name in names {
            let Some(about) = program.find_subcommand(name).and_then(Command::get_about) else {
                continue;
            };
            let about = textwrap::wrap(&about.to_string(), 65).join(&format!("\n{:15}", ""));
            help += &format!("  {literal}{name:13}{literal:#}{about}\n");
        }
    }
    help += &format!("\n{header}Options:{header:#}\n{{options}}");
    program.help_template(help)
}
