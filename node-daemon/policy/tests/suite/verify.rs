//! Findings for configurations that are built in Rust.

use cib_model::DateTime;
use cib_model::configuration::{Acl, AclRole, Configuration, Expectation, Resource};
use cluster_policy::{Context, Policy, verify};

fn web() -> Resource {
    Resource::primitive("systemd:nginx").monitor("10s")
}

fn with(web: Resource) -> Configuration {
    let power = Resource::primitive("stonith:fence_dummy");
    Configuration::default()
        .nodes(["anna", "bert"])
        .nodes(["cleo"])
        .resource("power", power)
        .resource("web", web)
}

/// The findings of a policy that passes.
fn warnings(policy: impl Into<Policy>) -> Vec<String> {
    let context = Context::at(DateTime::from_epoch(1_790_000_000, 0));
    let verification = verify(&policy.into(), &context).unwrap();
    assert!(verification.passes(), "{verification:?}");
    verification.findings.iter().map(ToString::to_string).collect()
}

#[test]
fn a_builder_call_that_replaces_a_value_is_a_warning() {
    let roles = Acl::default().role("admin", AclRole::default()).role("admin", AclRole::default());
    let expectation = Expectation::default().survives("power").survives("web");
    for (path, configuration) in [
        ("resource.web", with(web()).resource("web", web())),
        ("resource.web.monitor", with(web().monitor("20s"))),
        ("resource.web.avoids", with(web().avoids("anna").avoids("bert"))),
        ("resource.web.prefers.anna", with(web().prefers("anna", 1).prefers("anna", 2))),
        ("resource.web.meta.priority", with(web().meta("priority", "1").meta("priority", "2"))),
        (
            "op-defaults.timeout",
            with(web()).op_defaults("timeout", "1s").op_defaults("timeout", "2s"),
        ),
        ("acl.role.admin", with(web()).acl(roles)),
        ("expect[0].survives", with(web()).expect([expectation])),
    ] {
        let message = format!("{path} is set more than once; only the last value is used");
        assert_eq!(
            warnings(configuration.clone()),
            [format!("warning[duplicate-setting] {path}: {message}")]
        );
        assert!(
            warnings(Policy::from(configuration).suppress("duplicate-setting", path)).is_empty()
        );
    }
}

#[test]
fn the_last_builder_call_wins() {
    assert_eq!(with(Resource::primitive("systemd:apache2")).resource("web", web()), with(web()));
}

#[test]
fn an_unknown_node_is_a_warning_that_names_the_nearest() {
    let found = warnings(with(web().prefers("bret", 10)));
    assert!(
        matches!(&found[..], [one] if one.starts_with("warning[unknown-node]") && one.contains("bert")),
        "{found:?}"
    );
}
