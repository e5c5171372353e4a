//! Secret parameters that are kept in files, so that readers of the configuration do not see them.

use std::path::Path;
use std::sync::Arc;

use agent_process::secrets::{PLACEHOLDER, read};
use cluster_types::log;

use crate::executor::Task;
use crate::invocation::CommandLine;
use crate::operation::{OpKey, Parameters};
use crate::outcome::{StartError, StartErrorKind};

/// Replaces parameters that stand for secrets, on the command line only, so that no event, log or
/// record ever holds one. Returns the secrets. A stop goes on without them; anything else does not start.
pub(super) fn substitute(
    directory: &Path,
    task: &Task,
    line: &mut CommandLine,
) -> Result<Vec<String>, StartError> {
    let mut secrets = Vec::new();
    let Task::Resource { key, .. } = task else { return Ok(secrets) };
    for (variable, value) in &mut line.environment {
        let Some(name) = variable.strip_prefix("OCF_RESKEY_") else { continue };
        if value.as_deref() != Some(PLACEHOLDER.as_ref()) {
            continue;
        }
        if let Some(secret) = resolve(directory, key, name)? {
            *value = Some((&secret).into());
            secrets.push(secret);
        }
    }
    Ok(secrets)
}

/// As [`substitute`], for an operation that runs in this process. The executor's copy keeps the placeholders.
pub(super) fn substitute_parameters(
    directory: &Path,
    key: &OpKey,
    parameters: &mut Arc<Parameters>,
) -> Result<Vec<String>, StartError> {
    let mut secrets = Vec::new();
    for (name, _) in Arc::clone(parameters).iter().filter(|(_, value)| *value == PLACEHOLDER) {
        if let Some(secret) = resolve(directory, key, name)? {
            // Of two values for one name, the first counts.
            let revealed =
                Parameters::from_pairs([(name, &*secret)].into_iter().chain(parameters.iter()));
            *parameters = Arc::new(revealed.map_err(|_| unloadable())?);
            secrets.push(secret);
        }
    }
    Ok(secrets)
}

fn resolve(directory: &Path, key: &OpKey, name: &str) -> Result<Option<String>, StartError> {
    match load(directory, key.resource.as_str(), name) {
        None if !key.action.is("stop") => Err(unloadable()),
        secret => Ok(secret),
    }
}

fn unloadable() -> StartError {
    StartError { kind: StartErrorKind::Secrets, text: "Unable to load CIB secrets".into() }
}

fn load(directory: &Path, resource: &str, name: &str) -> Option<String> {
    match read(directory, resource, name) {
        // No variable can hold it.
        Ok(secret) if secret.contains('\0') => {
            log::error!("failed to load secret {name} of {resource}: it contains a NUL byte");
            None
        }
        Ok(secret) => Some(secret),
        Err(error) => {
            log::error!("failed to load secret {name} of {resource}: {error}");
            None
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::agent::Standard;
    use crate::operation::{Action, Interval, ResourceId};

    fn line(action: &str) -> (Task, CommandLine) {
        let task = Task::Resource {
            key: OpKey {
                resource: ResourceId::new("db").unwrap(),
                action: Action::new(action).unwrap(),
                interval: Interval::ONCE,
            },
            agent: Arc::new("ocf:p:T".parse().unwrap()),
            parameters: Arc::new(Parameters::from_pairs([("passwd", "lrm://")]).unwrap()),
        };
        let line = CommandLine::of_task(&task, &Standard::Ocf, "/a".as_ref(), "/r".as_ref());
        (task, line)
    }

    fn password(line: &CommandLine) -> String {
        let variable = line.environment.iter().find(|(name, _)| name == "OCF_RESKEY_passwd");
        variable.unwrap().1.as_ref().unwrap().to_string_lossy().into_owned()
    }

    #[test]
    fn a_signed_secret_replaces_its_placeholder() {
        let scratch = tempfile::tempdir().unwrap();
        std::fs::create_dir(scratch.path().join("db")).unwrap();
        std::fs::write(scratch.path().join("db/passwd"), "s3cret\n").unwrap();
        let (task, mut command) = line("start");
        assert!(substitute(scratch.path(), &task, &mut command).is_err(), "no signature");
        std::fs::write(scratch.path().join("db/passwd.sign"), "0".repeat(32)).unwrap();
        assert!(substitute(scratch.path(), &task, &mut command).is_err(), "wrong signature");
        std::fs::write(scratch.path().join("db/passwd.sign"), cib_text::digest::md5_hex("s3cret"))
            .unwrap();
        substitute(scratch.path(), &task, &mut command).unwrap();
        assert_eq!(password(&command), "s3cret");
    }

    #[test]
    fn a_stop_goes_on_without() {
        let scratch = tempfile::tempdir().unwrap();
        let (task, mut command) = line("stop");
        substitute(scratch.path(), &task, &mut command).unwrap();
        assert_eq!(password(&command), "lrm://");
    }
}
