//! Chooses the source of the facts.

use std::path::Path;

use cib_model::Document;
use cluster_health::Facts;
pub(crate) use cluster_operations::status::local_ring_addresses;
use cluster_operations::status::{self, Options};

use super::Arguments;
use crate::source;

pub(super) fn facts(arguments: &Arguments) -> Facts {
    let Arguments { ref state, ref config, timeout, messaging_only, .. } = *arguments;
    let facts = match arguments.file.clone().or_else(source::file) {
        Some(path) => status::of_file(&path),
        None => status::collect(&Options { state, config, timeout, messaging_only }, None),
    };
    Facts { suppressions: arguments.suppress.clone(), ..facts }
}

pub(crate) fn live_facts_with(state: &Path, config: &Path, cib: Option<Document>) -> Facts {
    status::collect(&Options::new(state, config), cib)
}
