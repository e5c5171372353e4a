//! `example`: the policy files of the recipes.

use std::io::{self, Write};
use std::process::ExitCode;

use clap::Args;

/// Names and files. A file's first line is a comment with its summary.
const RECIPES: &[(&str, &str)] = &[
    ("service", include_str!("../recipes/service.toml")),
    ("web", include_str!("../recipes/web.toml")),
    ("postgresql", include_str!("../recipes/postgresql.toml")),
    ("shared-disk", include_str!("../recipes/shared-disk.toml")),
    ("nfs", include_str!("../recipes/nfs.toml")),
    ("gfs2", include_str!("../recipes/gfs2.toml")),
];

/// Options of `example`.
#[derive(Debug, Clone, Args)]
pub struct Arguments {
    /// The recipe to print; without it, the recipes are listed
    #[arg(value_parser = Vec::from_iter(RECIPES.iter().map(|(name, _)| *name)))]
    name: Option<String>,
}

pub(crate) fn run(arguments: &Arguments) -> io::Result<ExitCode> {
    let summary = |(name, file): &(&str, &str)| {
        format!("{name:13}{}\n", file.lines().next().unwrap_or_default().trim_start_matches("# "))
    };
    let text: String =
        match RECIPES.iter().find(|(name, _)| arguments.name.as_deref() == Some(name)) {
            Some((_, file)) => (*file).to_owned(),
            None => RECIPES.iter().map(summary).collect(),
        };
    io::stdout().write_all(text.as_bytes())?;
    Ok(ExitCode::SUCCESS)
}
