//! Recorded configurations all parse, and all but those that claim `none` are brought to the newest schema, to which
//! they then conform.

#[path = "../../../policy-engine/tests/suite/recorded/sample.rs"]
mod sample;

use cib_model::Document;
use cib_model::schema::{Schema, upgrade};
use cib_model::validate::validate;

fn check(name: &str, text: &[u8]) {
    let mut document = Document::parse_bytes(text).unwrap_or_else(|e| panic!("{name}: {e}"));
    let report = upgrade(&mut document).unwrap_or_else(|e| panic!("{name}: {e}"));
    if report.to != Schema::None {
        assert_eq!(report.to, Schema::NEWEST, "{name}");
        assert_eq!(validate(&document, Schema::NEWEST), [], "{name}");
    }
}

#[test]
fn recorded_configurations_are_acceptable() {
    for (name, xml) in sample::cibs() {
        check(&name, &xml);
    }
}
