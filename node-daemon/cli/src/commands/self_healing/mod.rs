//! `self-healing on` and `off`.

pub mod cli;

use cib_model::Document;
use cib_model::configuration::initial::switch_self_healing;
use cib_model::operation::{CallOptions, Operation};
use cluster_admin::pipeline;
use cluster_admin::pipeline::goal::Goal;
use cluster_admin::pipeline::{Error, Events, Options, Outcome};
use cluster_client::edit::Edit;

/// Gives a cluster the handling of failures that `init` sets up, or takes it away. `apply` keeps either choice.
pub fn set(on: bool, options: &Options<'_>, events: Events<'_>) -> Result<Outcome, Error> {
    pipeline::run(options, events, |pipeline| {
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
