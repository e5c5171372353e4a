//! A node records what agents write to the configuration.

use crate::bed::Bed;

#[test]
#[ignore = "needs root, for namespaces; real time"]
fn apply_removes_an_administrators_constraint_but_not_an_agents() {
    let cluster = Bed::three().settled();
    let file = cluster.folder().join("policy.toml");
    std::fs::write(&file, cluster.run("node-daemon export -L")).unwrap();
    for (id, environment) in [
        ("manual", ""),
        ("guard", "OCF_RESOURCE_INSTANCE=d"),
        ("hint", "CRM_alert_kind=node timeout 60 env -u CRM_alert_kind"),
    ] {
        let xml = format!(r#"<rsc_location id="{id}" rsc="d" node="node1" score="-1"/>"#);
        cluster
            .machine("node2")
            .run(&format!("env {environment} cibadmin -C -o constraints -X '{xml}'"));
    }
    cluster.settle();
    cluster.run(&format!("node-daemon apply --yes {}", file.display()));
    let constraints = cluster.run("cibadmin -Q -o constraints");
    assert_eq!(["manual", "guard", "hint"].map(|id| constraints.contains(id)), [false, true, true]);
    cluster.finish();
}
