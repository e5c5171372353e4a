//! Secrets stay out of exports and plans, and their placeholders stay out of the CIB.

use std::collections::BTreeMap;

use cib_model::configuration::{Configuration, ExportOptions};
use cib_model::{DateTime, Document};
use cluster_policy::{Context, Plan, Policy, plan};
use policy_engine::lint::{Agent, AgentLookup};

const POLICY: &str = "nodes = ['anna']
resource-defaults.priority = 'password=xyzzy0'
[resource.power]
agent = 'stonith:fence_dummy'
params = { user = 'operator', hexadecimal_kg = 'xyzzy1', pin = 'xyzzy2', url = 'db://me:xyzzy3@anna' }
[resource.box.bundle]
image = 'httpd'
options = '-e DB_PASSWORD=xyzzy4 --rm'
[alert.chat]
path = '/bin/true'
recipients = [{ value = 'https://example.org/xyzzy5' }, { value = 'https://example.org/xyzzy6' }]
";

fn context() -> Context<'static> {
    Context::at(DateTime::from_epoch(1_790_000_000, 0))
}

/// A cluster whose operation history lists `pin` as private.
fn cluster(policy: &str) -> Document {
    let xml = Policy::parse(policy.as_bytes()).unwrap().at_rest(&context()).unwrap().to_xml();
    Document::parse(&xml.replace("<lrm_rsc_op ", "<lrm_rsc_op op-secure-params=' pin ' ")).unwrap()
}

fn planned(policy: &str, cib: &Document) -> Plan {
    plan(&Policy::parse(policy.as_bytes()).unwrap(), cib, &context()).unwrap()
}

fn exported(cib: &Document) -> Configuration {
    let mut options = ExportOptions::default();
    options.hide_secrets = true;
    Configuration::export(cib, options).unwrap().configuration
}

#[test]
fn an_export_has_no_secret_and_changes_nothing() {
    let cib = cluster(POLICY);
    let text = exported(&cib).to_toml();
    assert!(!text.contains("xyzzy") && text.contains("operator"), "{text}");
    let plan = planned(&text, &cib);
    assert_eq!(plan.differences, []);
    plan.check_cib().unwrap();
    let error = planned(&text.replace("--rm", "--init"), &cib).check_cib().unwrap_err();
    assert!(error.to_string().contains("resource.box.bundle.options"), "{error}");
}

#[test]
fn a_recipient_keeps_its_own_address() {
    let cib = cluster(POLICY);
    let mut configuration = exported(&cib);
    configuration.alert["chat"].recipients.remove(0);
    let xml = planned(&configuration.to_toml(), &cib).cib().to_xml();
    assert!(xml.contains("xyzzy6") && !xml.contains("xyzzy5"), "{xml}");
    configuration.alert["chat"].recipients[0].id = None;
    assert!(configuration.to_cib().unwrap_err().message.contains("requires `id`"));
}

#[test]
fn a_plan_shows_that_secrets_change_but_not_their_values() {
    let plan = planned(&POLICY.replace("xyzzy", "xyzzy-new"), &cluster(POLICY));
    let json = serde_json::to_string(&plan).unwrap();
    assert!(plan.differences.len() == 7 && !json.contains("xyzzy"), "{json}");
}

#[test]
#[ignore = "slow"]
fn a_placeholder_is_refused_unless_the_cluster_has_it() {
    let cib = cluster(POLICY);
    for (secret, key) in [
        ("xyzzy1", "params.hexadecimal_kg"),
        ("xyzzy3", "params.url"),
        ("xyzzy6", "recipients[1].value"),
    ] {
        for placeholder in ["****", "(not set)", "(secret 1)", "<hidden>"] {
            let toml = POLICY.replace(secret, placeholder);
            let sanitised = cluster(&toml);
            for policy in [toml, sanitised.to_xml()] {
                let error = planned(&policy, &cib).check_applicable(false).unwrap_err();
                assert!(error.to_string().contains(key), "{error}");
                planned(&policy, &sanitised).check_cib().unwrap();
            }
        }
    }
    for value in ["a****b", "**** read this ****"] {
        planned(&POLICY.replace("xyzzy1", value), &cib).check_cib().unwrap();
    }
}

#[test]
fn metadata_marks_a_parameter_as_private() {
    let metadata = "<resource-agent><parameters><parameter name='user' private='1'/></parameters></resource-agent>";
    let agent = AgentLookup::Found(Agent::from_metadata(&Document::parse(metadata).unwrap()));
    let agents = BTreeMap::from([("stonith:fence_dummy".to_owned(), agent)]);
    let policy = Policy::parse(POLICY.replace("operator", "root").as_bytes()).unwrap();
    let plan = plan(&policy, &cluster(POLICY), &context().agents(&agents)).unwrap();
    assert!(plan.differences[0].after.as_ref().unwrap().contains("(secret "));
}

#[test]
fn an_error_does_not_quote_a_password() {
    let error = Policy::parse(b"alert.a.recipients = ['db://me:xyzzy@anna']").unwrap_err();
    assert!(error.to_string().contains("db://me:****@anna"), "{error}");
}
