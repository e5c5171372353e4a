#![no_main]
//! Upgrades and validates any document without a panic. An upgraded document must be valid.

use cib_model::Document;
use cib_model::schema::upgrade;
use cib_model::validate::{conforms, validate};
use libfuzzer_sys::fuzz_target;

fuzz_target!(|text: &str| {
    let Ok(mut document) = Document::parse(text) else { return };
    if let Ok(report) = upgrade(&mut document) {
        let findings = validate(&document, report.to);
        assert_eq!(conforms(&document, report.to), findings.is_empty());
        assert!(report.from == report.to || findings.is_empty());
    }
});
