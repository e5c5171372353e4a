//! Earlier configurations are listed and restored without rewinding run-time state.

use cib_model::configuration::stage::Stage;
use cib_model::configuration::{Configuration, OnConflict};
use cib_model::{DateTime, Document};
use cluster_policy::history::History;
use cluster_policy::{Context, plan};

const WEB: &str = "resource.web = { agent = 'lsb:web', meta.target-role = 'Stopped' }
location = [{ id = 'cli-ban-web-on-anna', resource = 'web', node = 'anna', score = '-INFINITY' },
            { id = 'cli-ban-db-on-anna', resource = 'db', node = 'anna', score = '-INFINITY' }]
node.gone.attributes.site = 'b'";

fn cib(epoch: u32, standby: &str, rest: &str) -> Document {
    let text = format!(
        "node.anna.attributes = {{ standby = '{standby}', master-db = {epoch} }}
        options.last-lrm-refresh = {epoch}\nresource.db.agent = 'lsb:db'\n{rest}"
    );
    let mut cib = Configuration::from_toml(&text).unwrap().to_cib().unwrap();
    cib.set_attribute(cib.root_id(), "epoch", &epoch.to_string());
    cib.set_attribute(cib.root_id(), "update-user", &format!("user{epoch}"));
    cib
}

/// `web` is deleted in version 5, and anna enters standby in version 6. Version 4 is invalid.
fn history() -> (History, Document) {
    let [first, second, mut staged, mut invalid, later] =
        [1, 2, 3, 4, 9].map(|it| cib(it, "off", WEB));
    Stage { resources: ["web".into()].into(), node: String::new(), command: String::new() }
        .write(&mut staged);
    invalid.append_element(invalid.get_by_id("web").unwrap().id(), "nonsense");
    let saved = vec![second, cib(6, "on", ""), first, later, staged, invalid, cib(5, "off", "")];
    let current = cib(7, "on", "");
    (History::new(&current, saved).unwrap(), current)
}

#[test]
fn only_administrators_changes_are_listed() {
    let (history, _) = history();
    let rows = history.revisions.iter().map(|it| {
        format!(
            "{}-{} {} {}",
            it.version,
            it.last_version,
            it.user.as_ref().unwrap(),
            it.changes.len()
        )
    });
    assert_eq!(Vec::from_iter(rows), ["0.6-0.7 user6 1", "0.5-0.5 user5 4", "0.1-0.3 user1 0"]);
    assert!(history.notes[0].starts_with("skipped version 0.4"));
    let found = ["2", "0.3.9", "0.4", "1.2"].map(|it| history.find(it.parse().unwrap()).is_some());
    assert_eq!(found, [true, true, false, false]);
}

#[test]
fn only_a_returning_resource_gets_its_old_state() {
    let (history, current) = history();
    let policy = history.policy(history.previous().unwrap().unwrap()).unwrap();
    let context = Context::at(DateTime::from_epoch(1_790_000_000, 0)).on_conflict(OnConflict::Keep);
    let plan = plan(&policy, &current, &context).unwrap();
    let keys = Vec::from_iter(plan.differences.iter().map(|it| &it.key));
    assert_eq!(keys, ["resource.web", "location.cli-ban-web-on-anna"]);
    assert!(plan.differences[0].to_string().contains("Stopped"));
    assert!(plan.cib().to_xml().contains(r#"name="master-db" value="7""#));
}
