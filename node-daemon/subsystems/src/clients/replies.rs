//! Builds the CIB manager's replies to clients, except replies that contain the CIB or a section of it.

use cib_model::operation::{CallOptions, Context, Operation, OperationError, Request, process};
use cib_model::{Document, Element};
use cluster_ipc::frame::Layout;

/// The paths of the elements that an XPath selects.
///
/// # Errors
/// When it selects none.
pub(super) fn addresses(cib: &Document, expression: &str) -> Result<Document, OperationError> {
    let request = Request {
        section: Some(expression.to_owned()),
        options: CallOptions(CallOptions::XPATH.0 | CallOptions::XPATH_ADDRESS.0),
        ..Request::new(Operation::Query)
    };
    let outcome = process(cib, &request, &Context::default());
    outcome.result?;
    outcome.output.ok_or(OperationError::NotFound)
}

/// What was to be created and is there already, by the id or name with which it was refused.
pub(super) fn refused(data: &Document, id: &str, layout: Layout) -> Option<Document> {
    let named = |object: &Element<'_>| object.xml_id().unwrap_or(object.name()) == id;
    let object = data.root().descendants().find(named)?;
    let kind = match layout {
        Layout::Old => "object_type",
        Layout::New => "object-type",
    };
    let mut failed = Document::new("failed");
    let update = failed.append_element(failed.root_id(), "failed_update");
    for (name, value) in [
        ("id", id),
        (kind, object.name()),
        ("operation", "cib_create"),
        ("reason", &OperationError::Exists.to_string()),
    ] {
        failed.set_attribute(update, name, value);
    }
    failed.copy_subtree(update, object);
    Some(failed)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn paths_and_refused_objects_are_told_in_the_form_that_clients_print() {
        let nodes = Document::parse("<nodes><node id='1'/><node id='2' a='b'/></nodes>").unwrap();
        let found = addresses(&nodes, "//node[@a]").unwrap();
        let expected = "<xpath-query><xpath-query-path id=\"/nodes/node[@id='2']\"/></xpath-query>";
        assert_eq!(found.root().to_xml_compact(), expected);
        let told = refused(&nodes, "2", Layout::Old).unwrap();
        let expected = "<failed><failed_update id=\"2\" object_type=\"node\" operation=\"cib_create\" \
                        reason=\"File exists\"><node id=\"2\" a=\"b\"/></failed_update></failed>";
        assert_eq!(told.root().to_xml_compact(), expected);
        assert!(refused(&nodes, "3", Layout::Old).is_none());
    }
}
