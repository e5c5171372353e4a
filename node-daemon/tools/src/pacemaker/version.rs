//! Versions and features, in the forms that scripts parse.

use std::ffi::OsString;

use cib_text::pacemaker::VERSION as PACEMAKER;
use cluster_client::fencer::element;
use policy_engine::transition::FEATURE_SET;

use super::exit;
use super::output::{self, Output};

const BUILD: &str = concat!("understudy-", env!("CARGO_PKG_VERSION"));

/// Those of Pacemaker's build features that this stack has.
const FEATURES: [&str; 6] =
    ["cibsecrets", "corosync-ge-2", "lha", "monotonic", "remote", "systemd"];

/// The answer to `--version`.
pub fn text(tool: &str, arguments: &[OsString]) -> String {
    let is_xml = arguments.iter().any(|word| word == "--output-as=xml")
        || arguments.windows(2).any(|pair| pair[0] == "--output-as" && pair[1] == "xml");
    if tool == "crm_report" {
        format!("crm_report {PACEMAKER}-{BUILD}\n")
    } else if is_xml {
        let features = FEATURES.join(" ");
        let attributes = [
            ("program", "Pacemaker"),
            ("version", PACEMAKER),
            ("author", "the Understudy project"),
            ("build", BUILD),
            ("features", &features),
        ];
        let body = element("version", &attributes).root().to_xml_at(1);
        output::result(&output::request(arguments), &body, &[], exit::OK)
    } else {
        format!("Pacemaker {PACEMAKER}\nUnderstudy {}\n", env!("CARGO_PKG_VERSION"))
    }
}

/// The answer to `cibadmin -!` and `crm_report --features`.
pub fn features_line(tool: &str) -> String {
    match tool {
        "crm_report" => format!("{PACEMAKER}-{BUILD}: {}\n", FEATURES.join(" ")),
        _ => format!("Pacemaker {PACEMAKER} (Build: {BUILD}): {}\n", FEATURES.join(" ")),
    }
}

/// The answer to `pacemakerd --features`.
pub fn features(out: &mut Output) {
    out.line(format!("Pacemaker {PACEMAKER} (Build: {BUILD})"));
    out.line(format!(" Supporting v{FEATURE_SET}: {}", FEATURES.join(" ")));
    let list = FEATURES.map(|name| format!("      <feature>{name}</feature>\n")).concat();
    out.xml(&format!(
        "  <pacemakerd version=\"{PACEMAKER}\" build=\"{BUILD}\" feature_set=\"{FEATURE_SET}\">\n    \
         <features>\n{list}    </features>\n  </pacemakerd>\n"
    ));
}
