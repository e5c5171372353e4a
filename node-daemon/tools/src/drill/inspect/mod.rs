//! The calls with which a node observes itself, its resources and its fence devices. None starts or stops anything.

mod agent;
mod device;
mod host;
mod needs;
mod program;
mod server;
mod sockets;
mod unit;

use std::collections::BTreeMap;
use std::fs::File;
use std::io::Read;
use std::path::Path;
use std::time::Duration;

use cluster_drill::answer::{DeviceAnswer, Host, ResourceAnswer};
use cluster_drill::question::{DeviceQuestion, ResourceQuestion};
use serde::{Deserialize, Serialize};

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
}

impl Terms {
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
pub(crate) struct InspectHost {
    pub(super) terms: Terms,
}

impl Call for InspectHost {
    const NAME: &'static str = "drill-host";
    type Answer = Host;

    fn answer(self, here: &Here) -> Result<Host, String> {
        host::inspect(here, &self.terms)
    }
}

#[derive(Serialize, Deserialize)]
pub(crate) struct InspectResources {
    pub(super) terms: Terms,
    pub(super) questions: Vec<ResourceQuestion>,
}

impl InspectResources {
    /// The most programs that the answer runs.
    pub(super) fn runs(&self) -> usize {
        4 * self.questions.len()
    }
}

impl Call for InspectResources {
    const NAME: &'static str = "drill-resources";
    type Answer = BTreeMap<String, ResourceAnswer>;

    fn answer(self, here: &Here) -> Result<Self::Answer, String> {
        let mut inspector = agent::Inspector::new(here, &self.terms);
        Ok(self.questions.iter().map(|it| (it.id.clone(), inspector.inspect(it))).collect())
    }
}

#[derive(Serialize, Deserialize)]
pub(crate) struct InspectDevice {
    pub(super) terms: Terms,
    pub(super) question: DeviceQuestion,
}

impl InspectDevice {
    /// The most runs of the agent that the answer takes.
    pub(super) fn runs(question: &DeviceQuestion) -> usize {
        device::ATTEMPTS * (3 + question.targets.len())
    }
}

impl Call for InspectDevice {
    const NAME: &'static str = "drill-device";
    type Answer = DeviceAnswer;

    fn answer(self, here: &Here) -> Result<DeviceAnswer, String> {
        Ok(device::inspect(here, &self.terms, &self.question))
    }
}
