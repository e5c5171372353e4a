//! Prints a configuration's schema violations to standard error.

use cib_model::{Document, schema, validate};

/// A line for each violation, in the form in which validators of XML write them.
pub fn explain(document: &Document) {
    let Ok(schema) = schema::claimed(document) else { return };
    for finding in validate::validate(document, schema) {
        let id = finding.xml_id.as_ref().map(|id| format!(" id={id:?}")).unwrap_or_default();
        let (line, name) = (finding.line, &finding.name);
        eprintln!("cib:{line}: element {name}{id}: Relax-NG validity error : {}", finding.problem);
    }
}
