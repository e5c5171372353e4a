//! Inspects a resource through its OCF agent or init script.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::ffi::OsString;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::sync::Arc;
use std::{fs, io};

use agent_process::{Command, secrets};
use cib_model::configuration::is_secret_name;
use cluster_configuration::settings::secrets_of;
use cluster_drill::answer::{Origin, ResourceAnswer, Validation};
use cluster_drill::question::{ResourceQuestion, Role};
use cluster_ipc::endpoint::DIRECTORY_VARIABLE;
use fencing::outcome::bounded;
use lrm::agent::{AgentSpec, Standard};
use lrm::driver::AgentPaths;
use lrm::executor::Task;
use lrm::invocation::CommandLine;
use lrm::metadata::AgentMetadata;
use lrm::operation::{Action, Interval, OpKey, Parameters, ResourceId};

use super::needs::Needs;
use super::program::{self, Censor, Ran};
use super::{Terms, read, read_text, server, sockets, unit};
use crate::calls::Here;

const MAX_OUTPUT: usize = 2000;
/// OCF exit codes.
const BAD_ARGUMENTS: i32 = 2;
const UNIMPLEMENTED: i32 = 3;
const NOT_RUNNING: i32 = 7;
/// The packages of these agents' services have units with other names.
const UNITS: [(&str, &str); 3] = [("apache", "apache2"), ("apache", "httpd"), ("mysql", "mariadb")];

pub(super) struct Inspector<'i> {
    here: &'i Here,
    terms: &'i Terms,
    paths: AgentPaths,
    metadata: BTreeMap<String, Option<Arc<AgentMetadata>>>,
}

/// An installed agent, and the resource for which it runs.
struct Agent<'a> {
    spec: Arc<AgentSpec>,
    standard: Standard,
    path: &'a Path,
    question: &'a ResourceQuestion,
}

impl<'i> Inspector<'i> {
    pub fn new(here: &'i Here, terms: &'i Terms) -> Inspector<'i> {
        Inspector {
            here,
            terms,
            paths: AgentPaths::below(here.ocf_root.clone()),
            metadata: BTreeMap::new(),
        }
    }

    pub fn inspect(&mut self, question: &ResourceQuestion) -> ResourceAnswer {
        let answer = self.try_inspect(question);
        answer.unwrap_or_else(|fault| ResourceAnswer {
            unusable: Some(fault),
            ..ResourceAnswer::default()
        })
    }

    fn try_inspect(&mut self, question: &ResourceQuestion) -> Result<ResourceAnswer, String> {
        let name = &question.agent;
        let spec: AgentSpec = name.parse().map_err(|error| format!("{name}: {error}"))?;
        let (standard, path) = match (spec.standard(), self.paths.find(&spec)) {
            (Standard::Systemd, _) | (Standard::Service, None) => {
                return unit::inspect(self.here, self.terms, spec.kind(), question.role);
            }
            (Standard::Ocf, Some(path)) => (Standard::Ocf, path),
            (Standard::Lsb | Standard::Service, Some(path)) => (Standard::Lsb, path),
            _ => return Err(format!("{name} is not installed")),
        };
        let is_executable = path.metadata().is_ok_and(|it| it.permissions().mode() & 0o111 != 0);
        let content = read(&path).filter(|_| is_executable);
        let content = content.ok_or_else(|| format!("{} is not executable", path.display()))?;
        let text = String::from_utf8_lossy(&content);
        let mut answer = ResourceAnswer {
            fingerprint: Some(self.terms.fingerprint(&content)),
            makes_directories: text.contains("mkdir") || text.contains("makedirs"),
            ..ResourceAnswer::default()
        };
        let agent = Agent { spec: Arc::new(spec), standard, path: &path, question };
        let inspected = match agent.standard {
            Standard::Ocf if question.role == Role::Bystander => Ok(()),
            Standard::Ocf => self.ocf(&agent, &mut answer),
            _ => self.init_script(&agent, &text, &mut answer),
        };
        inspected.map_err(|error| match error.kind() {
            io::ErrorKind::NotFound => {
                format!("the interpreter of {} does not exist", path.display())
            }
            _ => format!("failed to run {}: {error}", path.display()),
        })?;
        Ok(answer)
    }

    fn ocf(&mut self, agent: &Agent<'_>, answer: &mut ResourceAnswer) -> io::Result<()> {
        let (question, metadata) = (agent.question, self.metadata(agent)?);
        let declared = || metadata.iter().flat_map(|metadata| &metadata.parameters);
        let parameters = self.reveal(question, answer);
        let is_secret = |name: &str| {
            let is_private = declared().any(|it| it.name == name && it.private);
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
        for unset in declared().filter(|it| !parameters.contains_key(&it.name)) {
            needs.parameter(
                &unset.name,
                unset.default.as_deref().unwrap_or_default(),
                Origin::Default,
            );
        }
        answer.needs = needs.finish();
        answer.started_at_boot = self.starter(agent);
        if question.role == Role::Active {
            answer.listeners =
                sockets::of_agent(&question.id, agent.spec.kind(), &configured, &answer.needs);
        } else if answer.secrets.values().all(Result::is_ok) {
            // OCF 1.1 leaves the checks of the local host to level 10.
            let ran = self.act(agent, "validate-all", &parameters, ("OCF_CHECK_LEVEL", "10"))?;
            let is_unlisted = metadata
                .as_ref()
                .is_some_and(|it| it.actions.iter().all(|it| it.name != "validate-all"));
            let subject = format!("{} validate-all", agent.spec.kind());
            answer.validation = Some(match ran.exit {
                Some(code) if code == UNIMPLEMENTED || code == BAD_ARGUMENTS && is_unlisted => {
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
            if question.role == Role::Standby {
                answer.is_running =
                    self.act(agent, "monitor", &parameters, ("CRM_meta_interval", "0"))?.exit
                        == Some(0);
            }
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

    fn metadata(&mut self, agent: &Agent<'_>) -> io::Result<Option<Arc<AgentMetadata>>> {
        if let Entry::Occupied(known) = self.metadata.entry(agent.question.agent.clone()) {
            return Ok(known.get().clone());
        }
        let ran = self.run(agent, &Task::Metadata { agent: Arc::clone(&agent.spec) })?;
        let metadata = AgentMetadata::from_xml(&ran.stdout).ok().map(Arc::new);
        self.metadata.insert(agent.question.agent.clone(), metadata.clone());
        Ok(metadata)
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
    ) -> io::Result<()> {
        let is_start_link = |link: &fs::DirEntry| {
            let name = link.file_name().to_string_lossy().into_owned();
            name.starts_with('S') && name.get(3..) == Some(agent.spec.kind())
        };
        let mut links =
            (2..=5).flat_map(|level| fs::read_dir(format!("/etc/rc{level}.d"))).flatten().flatten();
        answer.started_at_boot =
            links.find(is_start_link).map(|link| link.path().display().to_string());
        if agent.question.role == Role::Bystander {
            return Ok(());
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
                sockets::of_agent(&agent.question.id, agent.spec.kind(), &[], &answer.needs);
        } else if agent.question.role == Role::Standby {
            answer.is_running =
                self.act(agent, "monitor", &BTreeMap::new(), ("CRM_meta_interval", "0"))?.exit
                    == Some(0);
        }
        Ok(())
    }

    fn act(
        &self,
        agent: &Agent<'_>,
        action: &str,
        parameters: &BTreeMap<String, String>,
        more: (&str, &str),
    ) -> io::Result<Ran> {
        let pairs = parameters.iter().map(|(name, value)| (&**name, &**value));
        let pairs =
            pairs.filter(|(name, _)| !["CRM_meta_name", "OCF_CHECK_LEVEL", more.0].contains(name));
        let parameters =
            Arc::new(Parameters::from_pairs(pairs.chain([more])).map_err(io::Error::other)?);
        let key = OpKey {
            resource: ResourceId::new(&agent.question.id).map_err(io::Error::other)?,
            action: Action::new(action).map_err(io::Error::other)?,
            interval: Interval::ONCE,
        };
        self.run(agent, &Task::Resource { key, agent: Arc::clone(&agent.spec), parameters })
    }

    fn run(&self, agent: &Agent<'_>, task: &Task) -> io::Result<Ran> {
        let line = CommandLine::of_task(task, &agent.standard, agent.path, &self.here.ocf_root);
        let environment = [self.environment(), line.environment].concat();
        let command = Command {
            arguments: &line.arguments,
            environment: &environment,
            shell: true,
            ..Command::new(agent.path)
        };
        program::run(&command, self.terms.timeout)
    }

    /// Agents log to their standard error, so that the cluster's log shows no failure that did not happen.
    fn environment(&self) -> Vec<(String, Option<OsString>)> {
        let logs = ["LOGFACILITY", "LOGFILE", "DEBUGLOG", "logfacility", "logfile"].into_iter();
        let mut variables: Vec<_> =
            logs.flat_map(|name| ["HA", "PCMK"].map(|it| (format!("{it}_{name}"), None))).collect();
        // As the executor does for a node that shares its host with others.
        if std::env::var_os(DIRECTORY_VARIABLE).is_some() {
            variables.push(("HA_RSCTMP".to_owned(), Some(self.here.state.join("agents").into())));
        }
        variables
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
            Validation::Failed { exit, reason, output: bounded(output, MAX_OUTPUT) }
        }
    }
}

fn is_mounted_at_boot(fstab: &str, directory: &Path) -> bool {
    fstab.lines().any(|line| match line.split_whitespace().collect::<Vec<_>>()[..] {
        [device, point, _, options, ..] if !device.starts_with('#') => {
            Path::new(point) == directory && options.split(',').all(|option| option != "noauto")
        }
        _ => false,
    })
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
