//! MD5 digests of XML documents and of operation parameters.
//!
//! The digests detect differences. They do not protect against tampering.
//!
//! ```
//! use cib_model::digest::{md5_hex, on_disk, on_wire};
//! use cib_model::document::Document;
//!
//! let document = Document::parse("<a/>")?;
//! assert_eq!(on_disk(document.root()), "36f3fe87323978c81376fbe84b315483");
//! assert_eq!(on_wire(document.root()), "f019ee9a03978aff9f9b78d0ddf3edb7");
//! assert_eq!(md5_hex(""), "d41d8cd98f00b204e9800998ecf8427e");
//! # Ok::<(), cib_model::document::ParseError>(())
//! ```

mod parameters;

pub use cib_text::digest::{is_digest_parameter, md5_hex};
pub use parameters::{ParameterSet, SECURE_DEFAULT, operation_digest, parameters_text};

use std::fmt::Write;

use cib_text::digest::md5_of_written;

use crate::document::Element;

/// Attributes excluded from the [`on_wire`] digest, because they record the origin of a change rather than its content.
pub const NOT_ON_WIRE: [&str; 5] =
    ["crm-debug-origin", "cib-last-written", "update-origin", "update-client", "update-user"];

/// The digest of a CIB file ("v1"), over everything in the element.
pub fn on_disk(element: Element<'_>) -> String {
    md5_of_written(|out| {
        out.write_char(' ')?;
        element.write_compact(out, |_| true)?;
        out.write_char('\n')
    })
}

/// The digest exchanged between nodes and put into patches ("v2"), over everything but the attributes
/// [`NOT_ON_WIRE`].
pub fn on_wire(element: Element<'_>) -> String {
    md5_of_written(|out| element.write_compact(out, |name| !NOT_ON_WIRE.contains(&name)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::document::Document;

    #[test]
    fn digests_ignore_layout_and_the_wire_ignores_origins() {
        let a = "<cib update-user='x' a='1'><!-- c --><b crm-debug-origin='f'/></cib>";
        let b = "<cib  a='1'>\n <!-- c -->\n <b/></cib>";
        let [a, b] = [a, b].map(|text| Document::parse(text).unwrap());
        assert_eq!(on_wire(a.root()), on_wire(b.root()));
        assert_ne!(on_disk(a.root()), on_disk(b.root()));
        assert_eq!(on_wire(b.root()), md5_hex("<cib a=\"1\"><!-- c --><b/></cib>"));
        assert_eq!(on_disk(b.root()), md5_hex(" <cib a=\"1\"><!-- c --><b/></cib>\n"));
    }

    #[test]
    fn attribute_order_counts() {
        let [a, b] = ["<a x='1' y='2'/>", "<a y='2' x='1'/>"].map(|t| Document::parse(t).unwrap());
        assert_ne!(on_wire(a.root()), on_wire(b.root()));
    }
}
