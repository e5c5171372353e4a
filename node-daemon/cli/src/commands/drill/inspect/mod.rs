//! The calls with which a node observes itself, its resources and its fence devices. Only `Switch` has an effect.

mod agent;
mod device;
mod host;
mod job;
mod known;
mod needs;
mod program;
mod sandbox;
mod server;
mod sockets;
mod unit;

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::path::Path;
use std::time::Duration;

use cluster_client::control::{self, MAX_TIMEOUT};
use cluster_policy::drill::answer::{DeviceAnswer, Host, Reach, ResourceAnswer};
use cluster_policy::drill::question::{DeviceQuestion, ResourceQuestion, Role};
use serde::{Deserialize, Serialize};

use self::job::Job;
use self::known::{Known, WithKnown};

pub use self::job::serve;
use cluster_admin::calls::agents::{INSPECT, Terms, read, unknown};
use cluster_admin::calls::{Call, Here};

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

    fn timeout_of(&self, question: &ResourceQuestion) -> Duration {
        3 * (self.terms.timeout_for(question.timeout) + sandbox::SETUP)
    }

    fn inspect(
        &self,
        here: &Here,
        question: &ResourceQuestion,
        known: &mut Known,
    ) -> ResourceAnswer {
        let terms =
            Terms { timeout: self.terms.timeout_for(question.timeout), ..self.terms.clone() };
        let queue = match question.role {
            Role::Bystander => return agent::inspect(here, &terms, question, known),
            // The executor's own `meta-data` does not wait for other actions either.
            Role::Active => "",
            _ => &question.id,
        };
        let job = Job::Resource(
            here.clone(),
            terms,
            WithKnown::new(question.clone(), std::mem::take(known)),
        );
        match job::in_executor(queue, &job, self.timeout_of(question)) {
            Ok(WithKnown { content, known: found }) => {
                *known = found;
                content
            }
            Err(error) => unknown(&error.to_string()),
        }
    }
}

impl Call for InspectResources {
    const NAME: &'static str = INSPECT;
    type Answer = BTreeMap<String, ResourceAnswer>;
    type Error = Infallible;

    fn answer(self, here: &Here) -> Result<Self::Answer, Infallible> {
        let known = &mut Known::default();
        Ok(self.questions.iter().map(|it| (it.id.clone(), self.inspect(here, it, known))).collect())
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
