//! Inspects a resource through its OCF agent or init script.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;
use std::sync::Arc;

use agent_process::secrets;
use cib_model::configuration::is_secret_name;
use cluster_admin::calls::Here;
use cluster_admin::calls::agents::{Terms, fence_agent, script, unknown};
use cluster_configuration::settings::secrets_of;
use cluster_policy::drill::answer::{Origin, ResourceAnswer, Validation};
use cluster_policy::drill::question::{ResourceQuestion, Role};
use fencing::outcome::bounded;
use lrm::agent::{AgentSpec, Standard};
use lrm::driver::AgentPaths;
use lrm::executor::Task;
use lrm::invocation::CommandLine;
use lrm::metadata::AgentMetadata;
use lrm::operation::{Action, Interval, OpKey, Parameters, ResourceId};

use super::known::{Declared, Known};
use super::needs::{Needs, own_addresses};
use super::program::{self, Censor, Ran};
use super::sandbox::{NotRun, Sandboxed};
use super::{read_text, server, sockets, unit};

const MAX_OUTPUT: usize = 2000;
/// OCF exit codes.
const BAD_ARGUMENTS: i32 = 2;
const UNIMPLEMENTED: i32 = 3;
const NOT_RUNNING: i32 = 7;
/// The packages of these agents' services have units with other names.
const UNITS: [(&str, &str); 7] = [
    ("apache", "apache2"),
    ("apache", "httpd"),
    ("mysql", "mariadb"),
    ("galera", "mariadb"),
    ("redis", "redis-server"),
    ("nfsserver", "nfs-server"),
    ("rabbitmq-cluster", "rabbitmq-server"),
];

struct Inspector<'i> {
    here: &'i Here,
    terms: &'i Terms,
    paths: AgentPaths,
}

/// An installed agent, and the resource for which it runs.
struct Agent<'a> {
    spec: Arc<AgentSpec>,
    standard: Standard,
    path: &'a Path,
    question: &'a ResourceQuestion,
}

pub(super) fn inspect(
    here: &Here,
    terms: &Terms,
    question: &ResourceQuestion,
    known: &mut Known,
) -> ResourceAnswer {
    let inspector = Inspector { here, terms, paths: AgentPaths::below(here.ocf_root.clone()) };
    let answer = inspector.try_inspect(question, known);
    answer.unwrap_or_else(|fault| ResourceAnswer {
        unusable: Some(fault),
        ..ResourceAnswer::default()
    })
}

impl Inspector<'_> {
    fn try_inspect(
        &self,
        question: &ResourceQuestion,
        known: &mut Known,
    ) -> Result<ResourceAnswer, String> {
        let name = &question.agent;
        let spec: AgentSpec = name.parse().map_err(|error| format!("{name}: {error}"))?;
        let (standard, path) = match (spec.standard(), self.paths.find(&spec)) {
            (Standard::Systemd, _) | (Standard::Service, None) => {
                return unit::inspect(self.here, self.terms, spec.kind(), question.role, known);
            }
            (Standard::Ocf, Some(path)) => (Standard::Ocf, path),
            (Standard::Lsb | Standard::Service, Some(path)) => (Standard::Lsb, path),
            (Standard::Stonith, _) => return fence_agent(self.here, spec.kind()),
            _ => return Err(format!("{name} is not installed")),
        };
        let (mut answer, text) = script(self.terms, &path)?;
        let agent = Agent { spec: Arc::new(spec), standard, path: &path, question };
        match agent.standard {
            Standard::Ocf if question.role == Role::Bystander => {}
            Standard::Ocf => match self.ocf(&agent, &mut answer, known) {
                Ok(()) => {}
                Err(NotRun::Program(fault)) => return Err(fault),
                Err(NotRun::Sandbox(reason)) => answer.validation = unknown(&reason).validation,
            },
            _ => self.init_script(&agent, &text, &mut answer, known),
        }
        Ok(answer)
    }

    fn ocf(
        &self,
        agent: &Agent<'_>,
        answer: &mut ResourceAnswer,
        known: &mut Known,
    ) -> Result<(), NotRun> {
        let question = agent.question;
        if !known.agents.contains_key(&question.agent) {
            let ran = self.run(agent, &Task::Metadata { agent: Arc::clone(&agent.spec) })?;
            let metadata = AgentMetadata::from_xml(&ran.stdout);
            known.agents.extend(metadata.map(|it| (question.agent.clone(), Declared::of(it))));
        }
        let declared = known.agents.get(&question.agent).cloned().unwrap_or_default();
        let parameters = self.reveal(question, answer);
        let is_secret = |name: &str| {
            let is_private = declared.private.iter().any(|it| it == name);
            is_private || is_secret_name(name) || answer.secrets.contains_key(name)
        };
        let censor = Censor::new(parameters.iter().map(|(n, v)| (&**n, &**v)), is_secret);
        let configured = question.parameters.iter().map(|(name, value)| (&**name, &**value));
        let configured: Vec<(&str, &str)> = configured
            .filter(|(name, _)| !name.starts_with("CRM_meta_") && !is_secret(name))
            .collect();

        let mut needs = Needs::new(self.here, self.terms);
        configured
            .iter()
            .for_each(|(name, value)| needs.parameter(name, value, Origin::Configured));
        for (name, default) in
            declared.parameters.iter().filter(|(name, _)| !parameters.contains_key(name))
        {
            needs.parameter(name, default, Origin::Default);
        }
        answer.needs = needs.finish();
        answer.started_at_boot = self.starter(agent);
        if question.role == Role::Active {
            answer.listeners = sockets::of_agent(
                known,
                &question.id,
                agent.spec.kind(),
                &configured,
                &answer.needs,
            );
        } else if answer.secrets.values().all(Result::is_ok) {
            let ran = self.validate(agent, &parameters)?;
            let subject = format!("{} validate-all", agent.spec.kind());
            answer.validation = Some(match ran.exit {
                Some(code)
                    if code == UNIMPLEMENTED
                        || code == BAD_ARGUMENTS && declared.lacks_validation =>
                {
                    Validation::Inconclusive(format!("{subject} is not implemented"))
                }
                Some(NOT_RUNNING) => {
                    Validation::Inconclusive(format!("{subject} needs a running service"))
                }
                _ => validation(&subject, &ran, &censor),
            });
            if question.role > Role::Control {
                answer.configuration_test =
                    server::test_of_agent(self.terms, agent.spec.kind(), &parameters, &censor);
            }
            answer.is_running = question.role == Role::Standby
                && cib_model::self_healing::address_parameter(agent.spec.kind()).is_some()
                && own_addresses().any(|own| parameters.get("ip") == Some(&own));
        }
        Ok(())
    }

    /// The parameters with their secrets, which never leave this node.
    fn reveal(
        &self,
        question: &ResourceQuestion,
        answer: &mut ResourceAnswer,
    ) -> BTreeMap<String, String> {
        let mut parameters = question.parameters.clone();
        for (name, value) in
            parameters.iter_mut().filter(|(_, value)| *value == secrets::PLACEHOLDER)
        {
            let secret = secrets::read(&secrets_of(&self.here.state), &question.id, name);
            let secret =
                secret.map_err(|error| format!("failed to load the secret {name}: {error}"));
            answer
                .secrets
                .insert(name.clone(), secret.clone().map(|it| self.terms.fingerprint(it)));
            *value = secret.unwrap_or_default();
        }
        parameters
    }

    /// What else would start the service of an OCF agent at boot. A unit that runs is another instance.
    fn starter(&self, agent: &Agent<'_>) -> Option<String> {
        let kind = agent.spec.kind();
        if kind == "Filesystem" {
            let directory = Path::new(agent.question.parameters.get("directory")?);
            return is_mounted_at_boot(&read_text("/etc/fstab"), directory)
                .then(|| "/etc/fstab".to_owned());
        }
        let others = UNITS.iter().filter(|(agent, _)| *agent == kind).map(|(_, unit)| *unit);
        others.chain([kind]).find_map(|name| unit::dormant(self.terms, name))
    }

    fn init_script(
        &self,
        agent: &Agent<'_>,
        text: &str,
        answer: &mut ResourceAnswer,
        known: &mut Known,
    ) {
        let is_start_link = |link: &fs::DirEntry| {
            let name = link.file_name().to_string_lossy().into_owned();
            name.starts_with('S') && name.get(3..) == Some(agent.spec.kind())
        };
        let mut links =
            (2..=5).flat_map(|level| fs::read_dir(format!("/etc/rc{level}.d"))).flatten().flatten();
        let is_gated = cluster_admin::bus::is_gated(&format!("{}.service", agent.spec.kind()));
        answer.started_at_boot = links
            .find(is_start_link)
            .filter(|_| !is_gated)
            .map(|link| link.path().display().to_string());
        if agent.question.role == Role::Bystander {
            return;
        }
        let mut needs = Needs::new(self.here, self.terms);
        let assignments = text.lines().filter_map(|line| line.split_once('='));
        for (name, value) in
            assignments.filter(|(name, _)| name.chars().all(|c| c.is_ascii_uppercase() || c == '_'))
        {
            if name != "PATH" && !is_secret_name(name) {
                needs.parameter(name, value, Origin::Configured);
            }
        }
        answer.needs = needs.finish();
        if agent.question.role == Role::Active {
            answer.listeners =
                sockets::of_agent(known, &agent.question.id, agent.spec.kind(), &[], &answer.needs);
        }
    }

    fn validate(
        &self,
        agent: &Agent<'_>,
        parameters: &BTreeMap<String, String>,
    ) -> Result<Ran, NotRun> {
        fn invalid(error: impl ToString) -> NotRun {
            NotRun::Program(error.to_string())
        }
        // OCF 1.1 leaves the checks of the local host to level 10.
        let level = ("OCF_CHECK_LEVEL", "10");
        let pairs = parameters.iter().map(|(name, value)| (&**name, &**value));
        let pairs = pairs.filter(|(name, _)| !["CRM_meta_name", level.0].contains(name));
        let parameters = Arc::new(Parameters::from_pairs(pairs.chain([level])).map_err(invalid)?);
        let key = OpKey {
            resource: ResourceId::new(&agent.question.id).map_err(invalid)?,
            action: Action::new("validate-all").map_err(invalid)?,
            interval: Interval::ONCE,
        };
        self.run(agent, &Task::Resource { key, agent: Arc::clone(&agent.spec), parameters })
    }

    fn run(&self, agent: &Agent<'_>, task: &Task) -> Result<Ran, NotRun> {
        let CommandLine { path, arguments, mut environment, .. } =
            CommandLine::of_task(task, &agent.standard, agent.path, &self.here.ocf_root);
        // Without these, agents log to their standard error.
        for name in ["LOGFACILITY", "LOGFILE", "DEBUGLOG", "logfacility", "logfile"] {
            environment.extend(["HA", "PCMK"].map(|prefix| (format!("{prefix}_{name}"), None)));
        }
        Sandboxed { path, arguments, environment, timeout: self.terms.timeout }.run()
    }
}

/// The result of a program that exits with 0 if a configuration is valid.
pub(super) fn validation(subject: &str, ran: &Ran, censor: &Censor) -> Validation {
    match ran.exit {
        Some(0) => Validation::Passed,
        None => Validation::Inconclusive(format!("{subject} did not complete")),
        Some(exit) => {
            let output = censor.apply(&format!("{}\n{}", ran.stdout, ran.stderr));
            let reason = format!("{subject}: {}", program::reason(&output, exit));
            match &ran.lacked {
                Some(lacked) => Validation::Inconclusive(format!(
                    "cannot be validated without {lacked} ({reason})"
                )),
                None => Validation::Failed { exit, reason, output: bounded(output, MAX_OUTPUT) },
            }
        }
    }
}

pub(super) fn is_mounted_at_boot(fstab: &str, directory: &Path) -> bool {
    cib_text::mounts::fstab_entries(fstab)
        .any(|it| Path::new(&it.point) == directory && !it.has_option("noauto"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_automatic_entry_mounts_at_boot() {
        for (line, expected) in [
            ("/dev/sdb /srv/ ext4 defaults 0 2", true),
            ("/dev/sdb /srv ext4 ro,noauto", false),
            ("#/dev/sdb /srv ext4 defaults", false),
            ("/dev/sdb /srv/other ext4 defaults", false),
        ] {
            assert_eq!(is_mounted_at_boot(line, Path::new("/srv")), expected, "{line}");
        }
    }
}
