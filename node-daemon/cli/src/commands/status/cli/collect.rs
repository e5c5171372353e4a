//! Chooses the source of the facts.

use std::path::Path;

use cib_model::Document;
use cluster_configuration::program;
use cluster_infrastructure::Environment;
use cluster_policy::health::{Facts, Probe};
use understudy_policy::file::{File, warn_of_masks, whole_cib};
use understudy_policy::votes::VotesArguments;

use super::Arguments;
use crate::commands::status;
use crate::commands::status::Options;
use crate::source;

pub(super) fn facts(arguments: &Arguments) -> Facts {
    let Arguments { ref state, ref config, timeout, messaging_only, .. } = *arguments;
    let facts = match arguments.file.clone().or_else(source::file) {
        Some(path) => of_file(&path),
        None => status::collect(&Options { state, config, timeout, messaging_only }, None),
    };
    let members = facts.membership.known().filter(|_| facts.cib.known().is_some());
    let disabled_nodes = members.map(|it| status::disabled_nodes(state, it)).unwrap_or_default();
    Facts { disabled_nodes, suppressions: arguments.suppress.clone(), ..facts }
}

fn of_file(path: &Path) -> Facts {
    let facts = |cib| Facts::of_cib(cib, source::now(), program::name());
    if let Some(name) =
        path.to_str().filter(|name| *name != "-" && !name.contains(['/', '.']) && !path.exists())
    {
        let program = program::name();
        return facts(Probe::Failed(format!(
            "there is no file {name}; for a resource or node, use `{program} why {name}`"
        )));
    }
    let read = || -> Result<Facts, Box<dyn std::error::Error>> {
        let file = File::open(path)?;
        let votes = VotesArguments::default().or_report(file.corosync_conf.as_deref()).given()?;
        let (bytes, assumed) = file.into_xml()?;
        let cib = status::upgraded(whole_cib(cluster_policy::input::cib::parse(bytes)?)?)?;
        warn_of_masks(&cib);
        let environment = Environment { votes: votes.or(assumed.votes), ..assumed };
        Ok(Facts { environment, ..facts(Probe::Known(cib)) })
    };
    read().unwrap_or_else(|error| facts(Probe::Failed(format!("{}: {error}", path.display()))))
}

pub(crate) fn live_facts_with(state: &Path, config: &Path, cib: Option<Document>) -> Facts {
    status::collect(&Options::new(state, config), cib)
}
