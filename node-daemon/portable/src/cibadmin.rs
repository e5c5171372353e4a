//! A cluster's CIB through the installed CLI tools.

use std::io;
use std::time::Duration;

use cib_model::operation::OperationError::OldData;
use cib_model::{CibVersion, Document};
use cluster_policy::installed::{Answers, Presence, Questions};
use cluster_policy::target::Target;
use cluster_policy::{Activity, Store, StoreError};

use crate::agents::CrmResource;
use crate::host::{Connection, Failure};
use crate::tool::{self, Output};

/// Above the 30 s after which the tools give up by themselves.
const TIMEOUT: Duration = Duration::from_secs(60);
/// The exit status of a tool whose `--timeout` has expired.
const EXPIRED: i32 = 124;
/// The CIB manager's code for an error without a code of its own.
const GENERIC: i32 = -201;

pub struct Cibadmin;

fn run(name: &str, arguments: &[&str]) -> io::Result<Output> {
    tool::run(name, arguments, &[], TIMEOUT)
}

fn query() -> io::Result<Document> {
    Document::parse_bytes(&run("cibadmin", &["--query"])?.success()?)
        .map_err(|error| io::Error::other(format!("cibadmin printed no CIB: {error}")))
}

fn failed(reason: impl ToString) -> StoreError {
    StoreError::Refused { code: GENERIC, reason: Some(reason.to_string()), output: None }
}

impl Cibadmin {
    pub fn connect() -> Result<(Box<dyn Connection>, Document), Failure> {
        let cib = query().map_err(|error| {
            Failure::because(format!("{error}; run this as root on a running cluster node, or name a saved CIB (for `plan`, with --against)"))
        })?;
        Ok((Box::new(Cibadmin), cib))
    }
}

impl Connection for Cibadmin {}

impl Store for Cibadmin {
    fn is_live(&self) -> bool {
        true
    }

    fn query(&mut self) -> Result<Document, StoreError> {
        query().map_err(failed)
    }

    fn patch(&mut self, patch: Document) -> Result<(), StoreError> {
        let unknown = |error| failed(format!("{error}; `plan` shows whether the change was made"));
        let xml = patch.to_xml();
        let output = tool::run("cibadmin", &["--patch", "--xml-pipe"], xml.as_bytes(), TIMEOUT);
        let output = output.map_err(unknown)?;
        if output.code == Some(OldData.exit_code().into()) {
            return Err(StoreError::Refused { code: OldData.code(), reason: None, output: None });
        }
        output.success().map_err(unknown)?;
        // Pacemaker 2.1.5 reports success when it drops a patch for a later version than its own.
        let target = patch.root().child("version").and_then(|it| it.child("target"));
        let version = CibVersion::of(query().map_err(unknown)?.root(), 0);
        if target.is_some_and(|target| version < CibVersion::of(target, 0)) {
            return Err(unknown(io::Error::other("this node's CIB is out of date")));
        }
        Ok(())
    }

    /// Other nodes cannot be asked. An agent that this one lacks is far more often misspelt than installed elsewhere.
    fn installed(&self, questions: Questions<'_>) -> Option<Answers> {
        let local = CrmResource::default();
        let presence = |agent: &str| match local.lacks(agent) {
            true => {
                Presence::Missing(format!("{agent} is probably missing, as it is on this node"))
            }
            false => Presence::Unknown("only this node can be asked".to_owned()),
        };
        let all = questions.iter().flat_map(|(node, agents)| agents.iter().map(|it| (*node, *it)));
        Some(
            all.map(|(node, agent)| ((node.to_owned(), agent.to_owned()), presence(agent)))
                .collect(),
        )
    }

    fn clean_up(&mut self, resource: &str, node: Option<&str>) -> Result<(), String> {
        // Without --force, it would clean up the whole group.
        let mut arguments = vec!["--cleanup", "--force", "--resource", resource];
        arguments.extend(node.into_iter().flat_map(|node| ["--node", node]));
        run("crm_resource", &arguments)
            .and_then(Output::success)
            .map(drop)
            .map_err(|error| error.to_string())
    }

    fn activity(&mut self, cib: &Document) -> Option<Activity> {
        Target::of(cib).pacemaker()?;
        let mut nodes = cib.root().child("status")?.children_named("node_state");
        let Some(dc) = nodes.find(|node| node.xml_id() == cib.root().attribute("dc-uuid")) else {
            return Some(Activity::Busy);
        };
        let state = run("crmadmin", &["--status", dc.attribute("uname")?]).ok()?.success().ok()?;
        if !String::from_utf8_lossy(&state).contains("S_IDLE") {
            return Some(Activity::Busy);
        }
        // The DC is also idle until it has noticed a change.
        match run("crm_resource", &["--wait", "--timeout", "1s"]).ok()?.code? {
            0 => Some(Activity::Idle),
            EXPIRED => Some(Activity::Due),
            _ => None,
        }
    }
}
