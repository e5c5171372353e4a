//! XML output in the format of Pacemaker's tools.

pub mod details;

use cib_model::Document;

use crate::exit;

/// Version of the XML output's form.
const API_VERSION: &str = "2.42";

/// The whole of an XML result: `body` are its elements, indented by one level.
pub fn result(request: &str, body: &str, errors: &[String], code: u8) -> String {
    let mut head = Document::new("pacemaker-result");
    let root = head.root_id();
    head.set_attribute(root, "api-version", API_VERSION);
    head.set_attribute(root, "request", request);
    let head = head.root().to_xml_compact();
    let mut status = Document::new("status");
    let root = status.root_id();
    status.set_attribute(root, "code", &code.to_string());
    status.set_attribute(root, "message", exit::text(code));
    let mut status = status.root().to_xml_at(1);
    if !errors.is_empty() {
        let open = status.trim_end().trim_end_matches("/>").to_owned();
        let errors = errors.iter().map(|error| format!("      <error>{}</error>\n", escape(error)));
        status = format!(
            "{open}>\n    <errors>\n{}    </errors>\n  </status>\n",
            errors.collect::<String>()
        );
    }
    format!("{}>\n{body}{status}</pacemaker-result>\n", head.trim_end_matches("/>"))
}

/// Text as XML content.
pub fn escape(text: &str) -> String {
    cib_text::escape::escape(text, cib_text::escape::Place::Content)
}
