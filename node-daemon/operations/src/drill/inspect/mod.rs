//! The calls with which a node observes itself, its resources and its fence devices. Only `Switch` has an effect.

mod agent;
mod device;
mod host;
mod job;
mod needs;
mod program;
mod sandbox;
mod server;
mod sockets;
mod unit;

use std::collections::{BTreeMap, BTreeSet};
use std::convert::Infallible;
use std::fs::File;
use std::io::Read;
use std::path::Path;
use std::time::Duration;

use cluster_client::control::{self, MAX_TIMEOUT};
use cluster_policy::drill::answer::{DeviceAnswer, Host, Reach, ResourceAnswer};
use cluster_policy::drill::question::{DeviceQuestion, ResourceQuestion, Role};
use serde::{Deserialize, Serialize};

use self::job::Job;

pub use self::job::serve;
use crate::calls::{Call, Here};

/// How much of a file is read.
const MAX_FILE: u64 = 4 << 20;

/// What all calls of one drill have in common.
#[derive(Clone, Serialize, Deserialize)]
pub(super) struct Terms {
    /// Makes fingerprints useless outside this drill.
    pub salt: String,
    /// For one run of an agent.
    pub timeout: Duration,
    /// Whether a configured timeout takes its place.
    #[serde(default)]
    pub prefers_configured: bool,
}

impl Terms {
    fn timeout_for(&self, configured: Option<Duration>) -> Duration {
        let configured = configured.filter(|it| self.prefers_configured && !it.is_zero());
        configured.unwrap_or(self.timeout).min(MAX_TIMEOUT)
    }

    fn fingerprint(&self, content: impl AsRef<[u8]>) -> String {
        let salted = [self.salt.as_bytes(), content.as_ref()].concat();
        cib_text::digest::md5_hex(salted)[..10].to_owned()
    }
}

/// The content of a regular file. Opening anything else may block or have an effect.
fn read(path: impl AsRef<Path>) -> Option<Vec<u8>> {
    let mut bytes = Vec::new();
    let file = path.as_ref().is_file().then(|| File::open(path))?.ok()?;
    file.take(MAX_FILE).read_to_end(&mut bytes).ok().map(|_| bytes)
}

fn read_text(path: impl AsRef<Path>) -> String {
    String::from_utf8_lossy(&read(path).unwrap_or_default()).into_owned()
}

#[derive(Serialize, Deserialize)]
pub struct InspectHost {
    pub(super) terms: Terms,
}

impl Call for InspectHost {
    const NAME: &'static str = "drill-host";
    type Answer = Host;
    type Error = control::Error;

    fn answer(self, here: &Here) -> Result<Host, control::Error> {
        host::inspect(here, &self.terms)
    }
}

#[derive(Serialize, Deserialize)]
pub struct InspectResources {
    pub(super) terms: Terms,
    pub(super) questions: Vec<ResourceQuestion>,
}

impl InspectResources {
    /// The longest that the answer takes.
    pub(super) fn timeout(&self) -> Duration {
        self.questions.iter().map(|it| job::QUEUE_TIMEOUT + self.timeout_of(it)).sum()
    }

    /// Answers only whether an agent is installed or `built_in`, which runs no process.
    pub(crate) fn look_up(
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
                    agent::inspect(here, &self.terms, question)
                }
                _ => agent::unknown("the node is embedded in a program"),
            };
        self.questions.iter().map(|question| (question.id.clone(), look_up(question))).collect()
    }

    fn timeout_of(&self, question: &ResourceQuestion) -> Duration {
        3 * (self.terms.timeout_for(question.timeout) + sandbox::SETUP)
    }

    fn inspect(&self, here: &Here, question: &ResourceQuestion) -> ResourceAnswer {
        let terms =
            Terms { timeout: self.terms.timeout_for(question.timeout), ..self.terms.clone() };
        let queue = match question.role {
            Role::Bystander => return agent::inspect(here, &terms, question),
            // The executor's own `meta-data` does not wait for other actions either.
            Role::Active => "",
            _ => &question.id,
        };
        let job = Job::Resource(here.clone(), terms, question.clone());
        job::in_executor(queue, &job, self.timeout_of(question))
            .unwrap_or_else(|it| agent::unknown(&it.to_string()))
    }
}

impl Call for InspectResources {
    const NAME: &'static str = "drill-resources-2";
    type Answer = BTreeMap<String, ResourceAnswer>;
    type Error = Infallible;

    fn answer(self, here: &Here) -> Result<Self::Answer, Infallible> {
        Ok(self.questions.iter().map(|it| (it.id.clone(), self.inspect(here, it))).collect())
    }
}

#[derive(Serialize, Deserialize)]
pub struct InspectDevice {
    pub(super) terms: Terms,
    pub(super) question: DeviceQuestion,
}

impl Call for InspectDevice {
    const NAME: &'static str = "drill-device-2";
    type Answer = DeviceAnswer;
    type Error = Infallible;

    fn answer(self, here: &Here) -> Result<DeviceAnswer, Infallible> {
        let InspectDevice { terms, question } = self;
        let job = Job::Device(here.clone(), terms, question.clone());
        Ok(job::in_executor(&question.id, &job, MAX_TIMEOUT).unwrap_or_else(|reason| {
            question
                .targets
                .into_iter()
                .map(|it| (it, Reach::Untested(reason.to_string())))
                .collect()
        }))
    }
}

/// Runs an action of a fence device, without a fencing operation of the cluster. The answer is false if `status` finds the
/// target off.
#[derive(Serialize, Deserialize)]
pub(crate) struct Switch {
    pub device: DeviceQuestion,
    pub action: String,
    pub target: String,
}

impl Call for Switch {
    const NAME: &'static str = "drill-switch";
    type Answer = bool;
    type Error = String;

    fn answer(self, here: &Here) -> Result<bool, String> {
        let id = self.device.id.clone();
        job::in_executor(&id, &Job::Switch(here.clone(), self), MAX_TIMEOUT)
            .map_err(|it| it.to_string())?
    }
}
