//! Access control lists (ACLs): which parts of a CIB a user may read and write.
//!
//! A user's permissions come from the `acls` section, and each permission selects elements. Access to an element is
//! decided by the nearest selected element among itself and its ancestors. On the same element, deny overrides write,
//! and write overrides read. A change is checked against the ACLs in force *before* the change.
//!
//! ```
//! use cib_model::Document;
//! use cib_model::acl::{Permissions, User};
//!
//! let cib = Document::parse(
//!     r#"<cib epoch="1"><configuration><resources><primitive id="db"/></resources><acls>
//!          <acl_target id="eve"><role id="viewer"/></acl_target>
//!          <acl_role id="viewer"><acl_permission id="p" kind="read" reference="db"/></acl_role>
//!        </acls></configuration></cib>"#,
//! )?;
//! let eve = Permissions::of(&cib, &User { name: "eve", groups: &[] });
//! let visible = eve.visible(&cib).unwrap();
//! assert_eq!(
//!     visible.root().to_xml_compact(),
//!     r#"<cib><configuration><resources><primitive id="db"/></resources></configuration></cib>"#
//! );
//! # Ok::<(), cib_model::ParseError>(())
//! ```

mod change;
mod marks;
mod permissions;
mod visible;

pub use change::Refusal;
pub use marks::Marks;
pub(crate) use permissions::effective_user;
pub use permissions::{Permissions, User, is_enabled, is_exempt};
#[doc(hidden)]
pub use {
    permissions::remote_user,
    visible::{is_partial, with_schema},
};

#[cfg(test)]
mod tests;
