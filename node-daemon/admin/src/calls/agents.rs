//! Finds out whether an agent is installed, without running it.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::Read;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::time::Duration;

use cluster_client::control::MAX_TIMEOUT;
use cluster_policy::drill::answer::{ResourceAnswer, Validation};
use cluster_policy::drill::question::{ResourceQuestion, Role};
use fencing::name::AgentName;
use lrm::agent::{AgentSpec, Standard};
use lrm::driver::AgentPaths;
use serde::{Deserialize, Serialize};

use super::Here;

/// The name of the call that inspects resources.
pub const INSPECT: &str = "drill-resources-2";
/// How much of a file is read.
const MAX_FILE: u64 = 4 << 20;

/// What all calls of one drill have in common.
#[derive(Clone, Serialize, Deserialize)]
pub struct Terms {
    /// Makes fingerprints useless outside this drill.
    pub salt: String,
    /// For one run of an agent.
    pub timeout: Duration,
    /// Whether a configured timeout takes its place.
    #[serde(default)]
    pub prefers_configured: bool,
}

impl Terms {
    pub fn timeout_for(&self, configured: Option<Duration>) -> Duration {
        let configured = configured.filter(|it| self.prefers_configured && !it.is_zero());
        configured.unwrap_or(self.timeout).min(MAX_TIMEOUT)
    }

    pub fn fingerprint(&self, content: impl AsRef<[u8]>) -> String {
        let salted = [self.salt.as_bytes(), content.as_ref()].concat();
        cib_text::digest::md5_hex(salted)[..10].to_owned()
    }
}

/// The content of a regular file. Opening anything else may block or have an effect.
pub fn read(path: impl AsRef<Path>) -> Option<Vec<u8>> {
    let mut bytes = Vec::new();
    let file = path.as_ref().is_file().then(|| File::open(path))?.ok()?;
    file.take(MAX_FILE).read_to_end(&mut bytes).ok().map(|_| bytes)
}

pub fn unknown(reason: &str) -> ResourceAnswer {
    let validation = Some(Validation::Inconclusive(format!("not checked: {reason}")));
    ResourceAnswer { validation, ..ResourceAnswer::default() }
}

/// Returns what an agent's file shows, and its text.
pub fn script(terms: &Terms, path: &Path) -> Result<(ResourceAnswer, String), String> {
    let is_executable = path.metadata().is_ok_and(|it| it.permissions().mode() & 0o111 != 0);
    let content = read(path).filter(|_| is_executable);
    let content = content.ok_or_else(|| format!("{} is not executable", path.display()))?;
    let text = String::from_utf8_lossy(&content).into_owned();
    let answer = ResourceAnswer {
        fingerprint: Some(terms.fingerprint(&content)),
        makes_directories: text.contains("mkdir") || text.contains("makedirs"),
        ..ResourceAnswer::default()
    };
    Ok((answer, text))
}

pub fn fence_agent(here: &Here, name: &str) -> Result<ResourceAnswer, String> {
    match here.fence_agents.join(name) {
        path if path.is_file() => Ok(ResourceAnswer::default()),
        _ if AgentName::new(name).is_ok_and(|it| it.is_plugin()) => {
            Ok(unknown("it is a Linux-HA plugin"))
        }
        path => Err(format!("{} is not installed", path.display())),
    }
}

/// The request of [`INSPECT`], as an embedded node answers it.
#[derive(Deserialize)]
pub(super) struct LookUp {
    terms: Terms,
    questions: Vec<ResourceQuestion>,
}

impl LookUp {
    /// Answers only whether each agent is installed or `built_in`.
    pub fn answer(
        &self,
        here: &Here,
        built_in: &BTreeSet<String>,
    ) -> BTreeMap<String, ResourceAnswer> {
        let look_up =
            |question: &ResourceQuestion| match (question.role, question.agent.split(':').next()) {
                (Role::Bystander, _) if built_in.contains(&question.agent) => {
                    ResourceAnswer::default()
                }
                (Role::Bystander, Some("ocf" | "stonith")) => {
                    self.find(here, &question.agent).unwrap_or_else(|fault| ResourceAnswer {
                        unusable: Some(fault),
                        ..ResourceAnswer::default()
                    })
                }
                _ => unknown("the node is embedded in a program"),
            };
        self.questions.iter().map(|question| (question.id.clone(), look_up(question))).collect()
    }

    fn find(&self, here: &Here, name: &str) -> Result<ResourceAnswer, String> {
        let spec: AgentSpec = name.parse().map_err(|error| format!("{name}: {error}"))?;
        match (spec.standard(), AgentPaths::below(here.ocf_root.clone()).find(&spec)) {
            (Standard::Stonith, _) => fence_agent(here, spec.kind()),
            (_, Some(path)) => Ok(script(&self.terms, &path)?.0),
            (_, None) => Err(format!("{name} is not installed")),
        }
    }
}
