//! Makes a test's cluster what `understudy init` creates.

use cib_model::Document;

/// Adds the defaults for which the CIB has no value.
pub fn add_to(cib: String) -> String {
    let mut cib = Document::parse(&cib).unwrap();
    cib_model::configuration::initial::add_to(&mut cib);
    cib.to_xml()
}
