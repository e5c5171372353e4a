//! The severity of a missing agent depends on where its resource runs.

use cib_model::DateTime;
use cluster_policy::installed::Presence;
use cluster_policy::{Context, Policy, plan};
use policy_engine::lint::Code;

const BASE: &str = "nodes = ['anna', 'bert', 'cleo']
resource.power.agent = 'stonith:fence_dummy'
resource.data = { agent = 'ocf:heartbeat:Filesystem', prefers.anna = 100 }\n";
const WEB: &str = "resource.web = { agent = 'systemd:ngnix', prefers.anna = 100 }\n";

/// The findings and notes if no node has `ngnix` and cleo does not answer; `None` if no node is asked.
fn check(old: &str, new: &str) -> Option<Vec<String>> {
    let context = Context::at(DateTime::from_epoch(1_790_000_000, 0));
    let [old, new] = [old, new].map(|it| Policy::parse(format!("{BASE}{it}").as_bytes()).unwrap());
    let mut plan = plan(&new, &old.at_rest(&context).unwrap(), &context).unwrap();
    let mut has_asked = false;
    plan.check_installed(|questions| {
        has_asked = true;
        let all = questions.iter().flat_map(|(node, agents)| agents.iter().map(|it| (*node, *it)));
        let presence = |question| match question {
            ("cleo", "systemd:ngnix") => Presence::Unknown("it is old".into()),
            (_, "systemd:ngnix") => Presence::Missing("it is absent".into()),
            _ => Presence::Installed,
        };
        Some(all.map(|it| ((it.0.into(), it.1.into()), presence(it))).collect())
    });
    let findings =
        plan.verification.findings.iter().filter(|it| it.lint.code == Code::MissingAgent);
    let lines = findings.map(|it| format!("{}: {}", it.lint.severity, it.lint.message));
    has_asked.then(|| lines.chain(plan.verification.notes).collect())
}

#[test]
fn a_missing_agent_is_an_error_only_where_it_starts() {
    let error = "error: web would start on anna, where it is absent";
    let warning = "warning: web may run on bert, where it is absent";
    let mounted = "warning: web would start on anna, where it is absent, unless fs provides it";
    let note = "not checked whether cleo has systemd:ngnix: it is old";
    #[rustfmt::skip]
    let cases: [(&str, &str, &[&str]); 5] = [
        ("", "", &[error, warning, note]),
        (&WEB.replace("ngnix", "nginx"), "", &[error, warning, note]),
        ("", "resource.g = { group = ['data', 'web'], prefers.bert = '-INFINITY' }", &[error, note]),
        ("", "resource.fs.agent = 'ocf:heartbeat:Filesystem'\nresource.g.group = ['fs', 'web']", &[warning, mounted, note]),
        ("", "suppress = [{ code = 'missing-agent', subject = 'web' }]", &[note]),
    ];
    for (old, more, expected) in cases {
        assert_eq!(check(old, &format!("{WEB}{more}")).unwrap(), expected, "{old}{more}");
    }
}

#[test]
fn no_node_is_asked_about_old_resources_or_those_in_bundles() {
    assert_eq!(check(WEB, &WEB.replace("anna", "bert")), None);
    let bundle = "resource.web.agent = 'ocf:vendor:web'
        resource.box.bundle = { image = 'web', resource = 'web', network.control-port = 3121 }";
    assert_eq!(check("", bundle), None);
}
