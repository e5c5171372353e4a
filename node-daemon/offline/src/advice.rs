//! The libraries suggest commands of `understudy`. This rewords their messages for a user who does not have it.

use cluster_policy::{Finding, Verification};

use crate::host::Host;

/// Applied in this order. Pacemaker's and corosync's CLI tools exist on both kinds of cluster.
const REPLACEMENTS: &[(&str, &str)] = &[
    ("understudy agent describe", "crm_resource --show-metadata"),
    ("understudy agent list stonith:", "stonith_admin --list-installed"),
    ("understudy node confirm-down", "stonith_admin --confirm"),
    ("understudy resource cleanup --node", "crm_resource --cleanup --node"),
    ("understudy resource cleanup", "crm_resource --cleanup --resource"),
    ("understudy resource clear`", "crm_resource --clear`"),
    ("understudy resource clear", "crm_resource --clear --resource"),
    ("understudy ring status", "corosync-quorumtool"),
    ("understudy plan", "understudy-policy plan"),
    ("understudy simulate", "understudy-policy simulate"),
    ("understudy survey", "understudy-policy survey"),
    ("node-daemon survey", "understudy-policy survey"),
    ("`understudy-policy status`", "`crm_mon`"),
    (" or undo it with `rollback --unfinished`", ""),
    (" `understudy rollback --unfinished` undoes that.", ""),
    (" (`check` compares the timeouts on a node)", ""),
    (" (`drill` tests them)", ""),
];

pub fn without_daemon(text: &str) -> String {
    REPLACEMENTS.iter().fold(text.to_owned(), |text, (old, new)| text.replace(old, new))
}

pub fn adapt(host: &dyn Host, text: &str) -> String {
    if host.has_daemon() { text.to_owned() } else { without_daemon(text) }
}

pub fn adapt_findings(host: &dyn Host, findings: &mut [Finding]) {
    for Finding { lint, .. } in findings {
        lint.message = adapt(host, &lint.message);
        let remedy = adapt(host, lint.remedy);
        if remedy != lint.remedy {
            // The field is `'static`, and a process makes one verification.
            lint.remedy = remedy.leak();
        }
    }
}

pub fn adapt_verification(host: &dyn Host, verification: &mut Verification) {
    adapt_findings(host, &mut verification.findings);
    for checked in &mut verification.expectations {
        checked.assumed = checked.assumed.iter().map(|text| adapt(host, text)).collect();
    }
}
