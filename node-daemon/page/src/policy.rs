//! Exports the configuration of a what-if as a policy file for `verify`, `plan`, `apply` and `simulate`.

use crate::board::Seen;
use crate::change::{Change, command};
use crate::secrets::mask_sentence;
use crate::whatif::changed_with;
use cib_model::configuration::{Configuration, ExportOptions, Secrets, is_secret_name};
use std::fmt::Write;

/// The whole configuration after the changes. A secret is a reference to an environment variable, so that applying the
/// file leaves it as it is.
pub(crate) fn export(
    seen: &Seen,
    changes: &[Change],
    secrets: &Secrets,
    program: &str,
) -> Result<String, String> {
    let mut commands = Vec::new();
    let (changed, _) =
        changed_with(seen, changes, &mut commands).map_err(|error| error.to_string())?;
    let mut options = ExportOptions::default();
    options.hide_secrets = true;
    let mut export = Configuration::export_with(&changed, options, secrets)
        .map_err(|error| error.to_string())?;
    cluster_policy::assume_as_recorded(
        &mut export,
        options,
        &changed,
        seen.now,
        seen.environment.votes.as_ref(),
    )
    .map_err(|error| error.to_string())?;
    export.configuration.expect.clone_from(&seen.expectations);
    let toml = export.configuration.to_toml();
    let mut notes = introduction(changes, &commands, program);
    notes.extend(export.notes);
    let mut text = String::new();
    for note in notes {
        // A line break in a name would end the comment.
        let _ = writeln!(text, "# {}", mask_sentence(&note).replace(char::is_control, " "));
    }
    Ok(format!("{text}\n{toml}"))
}

/// `commands` has those of each change.
fn introduction(changes: &[Change], commands: &[Vec<String>], program: &str) -> Vec<String> {
    let mut notes = vec![
        "The configuration after a what-if in the web UI. To see what applying it would do:".into(),
        format!("  {program} plan what-if.toml"),
    ];
    let failures = changes.iter().filter_map(|change| match change {
        Change::NodeFails { node } => Some(["-f", node.as_str()]),
        _ => None,
    });
    let failures: Vec<&str> = failures.flatten().collect();
    if !failures.is_empty() {
        notes.push(
            "A failure is not part of a configuration. To simulate the nodes' failure:".into(),
        );
        notes.push(format!("  {program} simulate what-if.toml {}", command(&failures)));
    }
    let is_public = |change: &Change| match change {
        Change::Option { name, .. } | Change::Meta { name, .. } => !is_secret_name(name),
        _ => true,
    };
    let commands = changes
        .iter()
        .zip(commands)
        .filter(|(change, _)| is_public(change))
        .flat_map(|(_, lines)| lines);
    let commands: Vec<String> = commands.map(|command| format!("  {command}")).collect();
    if !commands.is_empty() {
        notes.push(
            "`apply` removes no ban or target role, and grants no ticket. The changes as commands:"
                .into(),
        );
    }
    [notes, commands].concat()
}
