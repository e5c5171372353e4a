//! The installed agents, as Pacemaker's or Understudy's `crm_resource` reports them.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::io;
use std::time::Duration;

use cib_model::Document;
use cluster_policy::catalog::{self, Catalog};

use crate::tool::{self, Output};

const TIMEOUT: Duration = Duration::from_secs(60);
/// An empty list has no exit status of its own.
const EMPTY: [&str; 2] = ["No agents found", "No OCF providers found"];

/// Caches the names of each standard, or the error.
#[derive(Default)]
pub(crate) struct CrmResource(RefCell<BTreeMap<String, io::Result<Vec<String>>>>);

impl CrmResource {
    /// False if that is not known.
    pub fn lacks(&self, agent: &str) -> bool {
        let Some((standard, _)) = agent.split_once(':') else { return false };
        // Units are listed without this suffix, and instances by their template.
        let stem =
            |name: &str| name.trim_end_matches(".service").split('@').next().map(str::to_owned);
        // A script may be given by its path.
        !agent.contains(":/")
            && self
                .names(standard)
                .is_ok_and(|all| !all.is_empty() && all.iter().all(|it| stem(it) != stem(agent)))
    }
}

impl Catalog for CrmResource {
    fn names(&self, standard: &str) -> io::Result<Vec<String>> {
        match self.0.borrow_mut().entry(standard.to_owned()).or_insert_with(|| names(standard)) {
            Ok(names) => Ok(names.clone()),
            Err(error) => Err(io::Error::new(error.kind(), error.to_string())),
        }
    }

    fn metadata(&self, agent: &str) -> io::Result<Document> {
        catalog::document(&run(&["--show-metadata", agent])?.success()?)
    }
}

fn names(standard: &str) -> io::Result<Vec<String>> {
    let families = match standard {
        "ocf" => list(standard, &["--list-ocf-providers"])?,
        _ => vec![standard.to_owned()],
    };
    let lists = families.iter().map(|family| list(family, &["--list-agents", family]));
    Ok(lists.collect::<io::Result<Vec<_>>>()?.concat())
}

fn list(prefix: &str, arguments: &[&str]) -> io::Result<Vec<String>> {
    let output = run(arguments)?;
    if EMPTY.iter().any(|text| output.complaint.contains(text)) {
        return Ok(Vec::new());
    }
    let lines = output.success()?;
    Ok(String::from_utf8_lossy(&lines).lines().map(|name| format!("{prefix}:{name}")).collect())
}

fn run(arguments: &[&str]) -> io::Result<Output> {
    tool::run("crm_resource", arguments, b"", TIMEOUT)
}
