//! Applying a file neither deletes nor rewinds what agents have written.

use cib_model::configuration::OnConflict;
use cluster_policy::Error;
use cluster_policy::history::History;

use crate::cluster::Cluster;

const DB: &str = "resource.db.agent = 'lsb:db'\n";
const GUARD: &str = "<rsc_location id='guard' rsc='db' node='b' score='-INFINITY'/>";

fn with_web(text: &str) -> String {
    format!("{text}\n[resource.web]\nagent = 'lsb:web'")
}

fn write_state(cluster: &mut Cluster) {
    cluster.attribute("lsn", "7");
    cluster.option("leader", "a");
    cluster.merge("constraints", GUARD);
    cluster.merge("resources", "<primitive id='db'><utilization id='u'><nvpair id='p' name='ram' value='4'/></utilization></primitive>");
}

#[test]
fn an_unknown_agents_state_stays_even_if_it_is_written_during_the_prompt() {
    for mut cluster in [Cluster::new(DB), Cluster::adopted(DB)] {
        let (exported, plan) = (cluster.export(true), cluster.plan(&with_web(DB)));
        cluster.as_agent(write_state);
        assert_eq!(cluster.export(true), exported);
        assert!(!cluster.plan(DB).has_changes());
        cluster.commit(&plan).unwrap();
        cluster
            .apply(&with_web(&cluster.export(false).replace("resource.web", "resource.other")))
            .unwrap();
        cluster.apply(DB).unwrap();
        assert_eq!(
            ["lsn", "leader", "ram"].map(|name| cluster.value(name)),
            ["7", "a", "4"].map(Some)
        );
        assert!(cluster.cib.get_by_id("guard").is_some());
    }
}

#[test]
fn administrators_constraints_and_options_go_and_so_do_the_files_own_attributes() {
    let mut cluster = Cluster::new(&format!("{DB}node.a.attributes.rack = 1"));
    write_state(&mut cluster);
    cluster.option("batch-limit", "3");
    let keys = Vec::from_iter(cluster.plan(DB).differences.into_iter().map(|it| it.key));
    assert_eq!(keys, ["options.batch-limit", "node.a.attributes.rack", "location.guard"]);
}

#[test]
fn without_a_record_the_names_decide() {
    let mut cluster = Cluster::adopted(DB);
    ["master-db", "db-data-status", "rack"].iter().for_each(|name| cluster.attribute(name, "1"));
    cluster.merge("constraints", &GUARD.replace("guard", "drbd-fence-by-handler-r0-db"));
    let keys = Vec::from_iter(cluster.plan(DB).differences.into_iter().map(|it| it.key));
    assert_eq!(keys, ["node.a.attributes.rack"]);
}

#[test]
fn a_stale_export_is_a_conflict_until_one_side_is_chosen() {
    for (choice, lsn, has_guard) in
        [(OnConflict::Keep, "8", false), (OnConflict::Overwrite, "7", true)]
    {
        let mut cluster = Cluster::new(DB);
        cluster.as_agent(write_state);
        let stale = with_web(&cluster.export(false));
        let early = cluster.plan(&stale);
        cluster.as_agent(|cluster| {
            cluster.attribute("lsn", "8");
            cluster.cib.remove(cluster.cib.get_by_id("guard").unwrap().id());
        });
        for result in [cluster.commit(&early), cluster.apply(&stale)] {
            let expected = ["attribute lsn of a", "constraint guard"];
            assert!(
                matches!(&result, Err(Error::Conflict(keys)) if *keys == expected),
                "{result:?}"
            );
        }
        cluster.commit(&cluster.plan_with(&stale, choice)).unwrap();
        assert_eq!(
            (cluster.value("lsn"), cluster.cib.get_by_id("guard").is_some()),
            (Some(lsn), has_guard)
        );
        assert!(!cluster.plan_with(&stale, choice).has_changes());
    }
}

#[test]
fn a_file_owns_its_value_until_another_writer_changes_it() {
    let file = |score| format!("{DB}node.a.attributes.master-db = {score}");
    let mut cluster = Cluster::new(&file(1));
    cluster.apply(&file(2)).unwrap();
    cluster.attribute("master-db", "3");
    assert!(matches!(cluster.apply(&file(2)), Err(Error::Conflict(_))));
    assert!(!cluster.plan(DB).has_changes());
}

#[test]
fn a_declared_rename_keeps_the_run_time_state() {
    let mut cluster = Cluster::new(&format!("{DB}resource.db.meta.target-role = 'Stopped'"));
    cluster.as_agent(write_state);
    ["master-db", "master-db-2", "db-data-status"]
        .iter()
        .for_each(|name| cluster.attribute(name, "1"));
    cluster.merge("constraints", &GUARD.replace("guard", "cli-ban-db-on-b"));
    let renamed = "resource.pg = { agent = 'lsb:db', renamed-from = 'db' }";
    cluster.apply(renamed).unwrap();
    assert_eq!(cluster.commits, [[""; 0]]);
    for id in ["guard", "cli-ban-pg-on-b"] {
        assert_eq!(cluster.cib.get_by_id(id).unwrap().attribute("rsc"), Some("pg"));
    }
    let values = ["master-pg", "master-db-2", "pg-data-status", "ram", "master-db"]
        .map(|name| cluster.value(name));
    assert_eq!(values, [Some("1"), Some("1"), Some("1"), Some("4"), None]);
    assert!(!cluster.plan(renamed).has_changes());
}

#[test]
fn a_rollback_undoes_renames_with_the_latest_state() {
    let mut cluster = Cluster::new(DB);
    cluster.attribute("master-db", "1");
    let saved = vec![cluster.cib.clone()];
    cluster.apply("resource.pg = { agent = 'lsb:db', renamed-from = 'db' }").unwrap();
    cluster.apply("resource.sql = { agent = 'lsb:db', renamed-from = 'pg', meta.target-role = 'Stopped' }").unwrap();
    cluster.as_agent(|it| it.merge("constraints", &GUARD.replace("'db'", "'sql'")));
    let history = History::new(&cluster.cib, saved).unwrap();
    cluster
        .apply(&history.policy(&history.revisions[1]).unwrap().configuration().to_toml())
        .unwrap();
    assert_eq!(
        ["master-db", "target-role"].map(|it| cluster.value(it)),
        ["1", "Stopped"].map(Some)
    );
    assert_eq!(cluster.cib.get_by_id("guard").unwrap().attribute("rsc"), Some("db"));
}

#[test]
fn a_new_id_for_a_clone_or_group_is_a_rename() {
    let file = |n| format!("{DB}resource.g{n}.group = ['db']\nresource.c{n}.clone = 'g{n}'");
    let mut cluster = Cluster::new(&file(1));
    cluster.as_agent(|it| it.merge("constraints", &GUARD.replace("'db'", "'c1'")));
    cluster.apply(&file(2)).unwrap();
    assert_eq!(cluster.commits, [[""; 0]]);
}

#[test]
fn a_constraint_that_comes_back_with_its_resource_is_still_the_agents() {
    let mut cluster = Cluster::new(DB);
    cluster.as_agent(|it| it.merge("constraints", GUARD));
    let (backup, plan) = (cluster.export(false), cluster.plan(""));
    assert_eq!(
        plan.verification.notes,
        ["an agent's constraint guard is removed with its resource"]
    );
    cluster.commit(&plan).unwrap();
    cluster.apply(&backup).unwrap();
    assert!(cluster.cib.get_by_id("guard").is_some() && !cluster.plan(DB).has_changes());
}

#[test]
fn a_rename_that_is_misspelt_or_leaves_a_secret_behind_is_an_error() {
    let file = |id, more| {
        format!("resource.{id} = {{ agent = 'ocf:a:b', params.key.cibsecret = true{more} }}")
    };
    let cluster = Cluster::new(&file("postgres", ""));
    assert!(!cluster.plan(&file("db", ", renamed-from = 'postgres'")).verification.passes());
    let misspelt = cib_model::configuration::Configuration::from_toml(&file(
        "db",
        ", renamed-from = 'postgers'",
    ));
    let error = misspelt.unwrap().render(Some(&cluster.cib), &|_| Ok(None)).unwrap_err();
    assert!(error.message.contains("`postgres`"), "{error}");
}

#[test]
fn undoing_a_rename_does_not_rewind_a_value_whose_name_has_the_id_by_chance() {
    let mut cluster = Cluster::new(DB);
    cluster.attribute("db-site", "1");
    cluster.apply("resource.pg = { agent = 'lsb:db', renamed-from = 'db' }").unwrap();
    cluster.attribute("db-site", "2");
    cluster.apply(DB).unwrap();
    assert_eq!(["db-site", "pg-site"].map(|it| cluster.value(it)), [Some("2"), None]);
}

#[test]
fn the_defaults_of_init_stay_until_a_file_sets_them() {
    let (mut cluster, name) = (Cluster::adopted(""), "resource-stickiness");
    let pair = format!("<nvpair id='understudy-default-{name}-1' name='{name}' value='1'/>");
    cluster.merge("configuration", &format!("<configuration><rsc_defaults><meta_attributes id='d'>{pair}</meta_attributes></rsc_defaults></configuration>"));
    for (line, value) in [
        ("", Some("1")),
        ("resource-defaults.priority = 2", Some("1")),
        ("resource-defaults.resource-stickiness = 7", Some("7")),
        ("", None),
    ] {
        let text = format!("{DB}{line}");
        cluster.apply(&text).unwrap();
        assert_eq!(cluster.value(name), value, "{line}");
        assert!(
            !cluster.plan(&text).has_changes()
                && !cluster.plan(&cluster.export(true)).has_changes(),
            "{line}"
        );
    }
}
