//! A cluster that carries out every change at once.

#![allow(clippy::disallowed_methods, reason = "the fixtures come from policy-engine alone")]

use cib_model::configuration::{Configuration, ExportOptions, OnConflict, ownership};
use cib_model::operation::{Change, Place};
use cib_model::patch::Patch;
use cib_model::{DateTime, Document};
use cluster_policy::StoreError;
use cluster_policy::{Context, Error, Plan, Policy, Store, plan};
use policy_engine::forecast::{Assumptions, settle};

pub struct Cluster {
    pub cib: Document,
    /// The changes to resources that each commit has caused.
    pub commits: Vec<Vec<String>>,
    /// Runs when the next commit has taken effect.
    pub after_commit: Option<fn(&mut Cluster)>,
}

fn now() -> DateTime {
    DateTime::from_epoch(1_790_000_000, 0)
}

fn policy(text: &str) -> Policy {
    let head = if text.contains("stonith-enabled") {
        ""
    } else {
        "nodes = ['a', 'b']\noptions.stonith-enabled = false\n"
    };
    Policy::parse(format!("{head}{text}").as_bytes()).unwrap()
}

impl Cluster {
    /// One to which no file has been applied.
    pub fn adopted(text: &str) -> Cluster {
        let mut cluster = Cluster {
            cib: policy(text).to_cib().unwrap(),
            commits: Vec::new(),
            after_commit: None,
        };
        cluster.option("dc-version", "3.0.1-understudy-0.5.0");
        cluster.cib.set_attribute(cluster.cib.root_id(), "dc-uuid", "1");
        cluster
    }

    pub fn new(text: &str) -> Cluster {
        let mut cluster = Cluster::adopted("");
        cluster.apply(text).unwrap();
        cluster.commits.clear();
        cluster
    }

    pub fn run(&mut self) -> Vec<String> {
        let forecast = settle(&self.cib, now(), &Assumptions::default()).unwrap();
        self.cib = forecast.cib().clone();
        forecast.changes.iter().map(ToString::to_string).collect()
    }

    pub fn merge(&mut self, section: &str, xml: &str) {
        let (place, data) = (Place::Section(Some(section)), &Document::parse(xml).unwrap());
        Change::Modify { place, data, create: true, compute: false }.apply(&mut self.cib).unwrap();
        self.run();
    }

    pub fn option(&mut self, name: &str, value: &str) {
        let pair = format!("<nvpair id='o-{name}' name='{name}' value='{value}'/>");
        self.merge(
            "crm_config",
            &format!(
                "<cluster_property_set id='cib-bootstrap-options'>{pair}</cluster_property_set>"
            ),
        );
    }

    /// Of node `a`.
    pub fn attribute(&mut self, name: &str, value: &str) {
        let pair = format!("<nvpair id='nodes-1-params-{name}' name='{name}' value='{value}'/>");
        self.merge("nodes", &format!("<node id='1'><instance_attributes id='nodes-1-params'>{pair}</instance_attributes></node>"));
    }

    pub fn as_agent(&mut self, write: impl FnOnce(&mut Cluster)) {
        let before = self.cib.clone();
        write(self);
        if let Some(entries) = ownership::agents_entries(&before, &self.cib) {
            self.merge("crm_config", &entries.to_xml());
        }
    }

    pub fn value(&self, name: &str) -> Option<&str> {
        self.cib.elements().find(|it| it.attribute("name") == Some(name))?.attribute("value")
    }

    pub fn export(&self, omit_run_time_state: bool) -> String {
        let mut options = ExportOptions::default();
        options.omit_run_time_state = omit_run_time_state;
        Configuration::export(&self.cib, options).unwrap().configuration.to_toml()
    }

    pub fn plan_with(&self, text: &str, on_conflict: OnConflict) -> Plan {
        plan(&policy(text), &self.cib, &Context::at(now()).on_conflict(on_conflict)).unwrap()
    }

    pub fn plan(&self, text: &str) -> Plan {
        self.plan_with(text, OnConflict::Refuse)
    }

    pub fn commit(&mut self, plan: &Plan) -> Result<(), Error> {
        plan.apply(self, None, 0).map(drop)
    }

    pub fn apply(&mut self, text: &str) -> Result<(), Error> {
        self.commit(&self.plan(text))
    }
}

impl Store for Cluster {
    fn query(&mut self) -> Result<Document, StoreError> {
        Ok(self.cib.clone())
    }

    fn patch(&mut self, patch: Document) -> Result<(), StoreError> {
        Change::Patch(&Patch::read(patch.root()).unwrap()).apply(&mut self.cib).unwrap();
        let schema = cib_model::schema::claimed(&self.cib).unwrap();
        assert!(cib_model::validate::conforms(&self.cib, schema), "{}", self.cib.to_xml());
        let changes = self.run();
        self.commits.push(changes);
        self.after_commit.take().inspect(|event| event(self));
        Ok(())
    }

    fn is_live(&self) -> bool {
        true
    }
}
