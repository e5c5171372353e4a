//! `self-healing on` and `off`.

use std::convert::Infallible;
use std::path::Path;
use std::time::Duration;

use cib_model::Document;
use cib_model::configuration::initial::switch_self_healing;
use cib_model::operation::{CallOptions, Operation};
use cluster_client::edit::Edit;
use policy_engine::status::{NodeKind, NodeState};

use crate::calls::{Call, CallError, Here, ask};
use crate::pipeline::goal::Goal;
use crate::pipeline::{self, Error, Events, Options, Outcome};

const TIMEOUT: Duration = Duration::from_secs(10);

/// A call that only releases with self-healing know.
#[derive(serde::Serialize, serde::Deserialize)]
pub(crate) struct Supported;

impl Call for Supported {
    const NAME: &'static str = "self-healing";
    type Answer = ();
    type Error = Infallible;

    fn answer(self, _: &Here) -> Result<(), Infallible> {
        Ok(())
    }
}

/// Gives a cluster the handling of failures that `init` sets up, or takes it away. `apply` keeps either choice.
pub fn set(
    on: bool,
    state: &Path,
    options: &Options<'_>,
    events: Events<'_>,
) -> Result<Outcome, Error> {
    pipeline::run(options, events, |pipeline| {
        let mut members =
            pipeline.status.typed().nodes().iter().filter(|node| {
                on && node.kind == NodeKind::Cluster && node.state == NodeState::Online
            });
        if let Some(node) = members.find(|node| {
            matches!(ask(state, &node.name, &Supported, TIMEOUT), Err(CallError::OlderRelease))
        }) {
            let reason = format!("{} runs an older release; upgrade it first", node.name);
            return Err(Error::Impossible {
                subject: "self-healing".to_owned(),
                wanted: "in effect".to_owned(),
                reason,
            });
        }
        let (obsolete, settings) = switch_self_healing(pipeline.status.cib(), on);
        let removal = Edit {
            options: CallOptions::XPATH.0 | CallOptions::MULTIPLE.0,
            ..Edit::new(Operation::Delete, &obsolete, Document::new("nvpair"))
        };
        let edits = vec![removal, Edit::new(Operation::Modify, "configuration", settings)];
        pipeline.change(&edits.into(), &Goal::All(Vec::new()), |_| {
            format!("Self-healing is {}", if on { "on" } else { "off" })
        })
    })
}
