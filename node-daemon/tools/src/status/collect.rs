//! Chooses the source of the facts.

use std::path::Path;

use cib_model::Document;
use cluster_health::{Facts, Host, Probe};
pub(crate) use cluster_operations::status::local_ring_addresses;
use cluster_operations::status::{self, Options};

use super::Arguments;
use crate::source;

pub(super) fn facts(arguments: &Arguments) -> Facts {
    let Arguments { ref state, ref config, timeout, messaging_only, .. } = *arguments;
    let facts = match arguments.file.clone().or_else(source::file) {
        Some(path) => status::of_file(&path),
        None => collect(&Options { state, config, timeout, messaging_only }, None),
    };
    Facts { suppressions: arguments.suppress.clone(), ..facts }
}

pub(crate) fn live_facts_with(state: &Path, config: &Path, cib: Option<Document>) -> Facts {
    collect(&Options::new(state, config), cib)
}

fn collect(options: &Options, cib: Option<Document>) -> Facts {
    let facts = status::collect(options, cib);
    if !matches!(facts.host, Host::Unconfigured) {
        return facts;
    }
    let arbiter = status::in_background(options.timeout, || {
        match cluster_operations::arbiter::is_running() {
            None => Probe::Skipped,
            Some(Ok(true)) => Probe::Known(()),
            Some(Ok(false)) => Probe::NotRunning,
            Some(Err(reason)) => Probe::Failed(reason.to_string()),
        }
    });
    match arbiter() {
        Probe::Skipped => facts,
        answer => Facts { host: Host::Arbiter(answer), ..facts },
    }
}
