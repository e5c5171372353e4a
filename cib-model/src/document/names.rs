//! Names of elements and attributes as small integers.

use foldhash::fast::RandomState;
use indexmap::IndexSet;
use std::borrow::Cow;
use std::sync::{Arc, LazyLock};

/// An interned element or attribute name, which compares as cheaply as an integer.
///
/// The constants cover the names that are most frequent in a large CIB, and are valid in every document. Any other
/// value is valid only in its own document; compare such names by their text.
///
/// ```
/// use cib_model::document::{Document, Name};
///
/// let cib = Document::parse(r#"<lrm_resource id="web" class="ocf"/>"#)?;
/// assert!(cib.root().is(Name::LRM_RESOURCE));
/// assert_eq!(cib.root().value(Name::CLASS), Some("ocf"));
/// # Ok::<(), cib_model::document::ParseError>(())
/// ```
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct Name(pub(super) u32);

macro_rules! vocabulary {
    ($($constant:ident = $number:literal: $text:literal,)*) => {
        impl Name {
            $(#[doc = concat!("`", $text, "`.")] pub const $constant: Name = Name($number);)*
        }

        /// The text of each predefined name, indexed by its number.
        const VOCABULARY: &[&str] = &[$($text),*];

        #[cfg(test)]
        const NUMBERS: &[u32] = &[$($number),*];
    };
}

vocabulary! {
    ID = 0: "id",
    LRM_RESOURCE = 1: "lrm_resource",
    LRM_RSC_OP = 2: "lrm_rsc_op",
    TYPE = 3: "type",
    CLASS = 4: "class",
    PROVIDER = 5: "provider",
    OPERATION_KEY = 6: "operation_key",
    OPERATION = 7: "operation",
    INTERVAL = 8: "interval",
    CALL_ID = 9: "call-id",
    RC_CODE = 10: "rc-code",
    OP_STATUS = 11: "op-status",
    TRANSITION_KEY = 12: "transition-key",
    TRANSITION_MAGIC = 13: "transition-magic",
    LAST_RC_CHANGE = 14: "last-rc-change",
    ON_NODE = 15: "on_node",
    MIGRATE_SOURCE = 16: "migrate_source",
    MIGRATE_TARGET = 17: "migrate_target",
    EXIT_REASON = 18: "exit-reason",
    OP_DIGEST = 19: "op-digest",
    OP_RESTART_DIGEST = 20: "op-restart-digest",
    OP_FORCE_RESTART = 21: "op-force-restart",
    OP_SECURE_DIGEST = 22: "op-secure-digest",
    OP_SECURE_PARAMS = 23: "op-secure-params",
    CRM_FEATURE_SET = 24: "crm_feature_set",
    CRM_CONFIG = 25: "crm_config",
    NODES = 26: "nodes",
    RESOURCES = 27: "resources",
    CONSTRAINTS = 28: "constraints",
    STATUS = 29: "status",
    RSC_DEFAULTS = 30: "rsc_defaults",
    OP_DEFAULTS = 31: "op_defaults",
    TAGS = 32: "tags",
    FENCING_TOPOLOGY = 33: "fencing-topology",
    NAME = 34: "name",
    VALUE = 35: "value",
}

impl Name {
    /// The constant for a text, if there is one.
    pub(crate) const fn known(text: &str) -> Option<Name> {
        let text = text.as_bytes();
        let mut number = 0;
        while number < VOCABULARY.len() {
            let name = VOCABULARY[number].as_bytes();
            let mut same = 0;
            while same < name.len() && same < text.len() && name[same] == text[same] {
                same += 1;
            }
            if same == name.len() && same == text.len() {
                return Some(Name(number as u32));
            }
            number += 1;
        }
        None
    }
}

/// Other names of which changes, their patches and their answers are made. They need not be learned anew for each of
/// these small documents.
const FAMILIAR: &[&str] = &[
    "admin_epoch",
    "attr_dampening",
    "attr_host",
    "attr_host_id",
    "attr_is_private",
    "attr_is_remote",
    "attr_name",
    "attr_set_type",
    "attr_value",
    "attr_version",
    "attr_writer",
    "attrd",
    "attrd_is_force_write",
    "confirm",
    "attributes",
    "change",
    "change-attr",
    "change-list",
    "change-result",
    "cib",
    "cib-last-written",
    "cluster_property_set",
    "configuration",
    "crm-debug-origin",
    "crmd",
    "dc-uuid",
    "diff",
    "digest",
    "epoch",
    "exec-time",
    "expected",
    "format",
    "have-quorum",
    "in_ccm",
    "instance_attributes",
    "join",
    "lrm",
    "lrm_resources",
    "meta_attributes",
    "node",
    "node_state",
    "num_updates",
    "nvpair",
    "op",
    "operations",
    "path",
    "position",
    "primitive",
    "queue-time",
    "result",
    "source",
    "src",
    "t",
    "target",
    "task",
    "timeout",
    "transient_attributes",
    "uname",
    "update-client",
    "update-origin",
    "update-user",
    "validate-with",
    "version",
];

/// The names a document uses, behind those that all know. A CIB knows some two hundred, however large
/// it is. Copies of a document share them until one learns a new one.
#[derive(Debug, Clone)]
pub(super) struct Names(Arc<IndexSet<Cow<'static, str>, RandomState>>);

impl Default for Names {
    fn default() -> Names {
        static KNOWN: LazyLock<Names> = LazyLock::new(|| {
            let known = VOCABULARY.iter().chain(FAMILIAR);
            Names(Arc::new(known.copied().map(Cow::Borrowed).collect()))
        });
        KNOWN.clone()
    }
}

impl Names {
    #[inline]
    pub(super) fn get(&self, id: Name) -> &str {
        &self.0[id.0 as usize]
    }

    pub(super) fn find(&self, name: &str) -> Option<Name> {
        self.0.get_index_of(name).map(|at| Name(at as u32))
    }

    pub(super) fn intern(&mut self, name: &str) -> Name {
        self.find(name).unwrap_or_else(|| {
            let names = Arc::make_mut(&mut self.0);
            Name(names.insert_full(Cow::Owned(name.to_owned())).0 as u32)
        })
    }

    /// The number here of a name of another document.
    pub(super) fn adopt(&mut self, name: Name, theirs: &Names) -> Name {
        let is_common = (name.0 as usize) < VOCABULARY.len() + FAMILIAR.len();
        if is_common || Arc::ptr_eq(&self.0, &theirs.0) {
            name
        } else {
            self.intern(theirs.get(name))
        }
    }

    /// Interns `name`, trying `guess` first: documents repeat themselves.
    pub(super) fn intern_guessing(&mut self, name: &str, guess: Option<Name>) -> Name {
        match guess {
            Some(id) if self.get(id) == name => id,
            _ => self.intern(name),
        }
    }

    /// Whether each number of these means the same there.
    pub(super) fn begin(&self, other: &Names) -> bool {
        Arc::ptr_eq(&self.0, &other.0)
            || self.0.len() <= other.0.len() && self.0.iter().eq(other.0.iter().take(self.0.len()))
    }

    /// How many names the document has brought.
    pub(super) fn len(&self) -> usize {
        self.0.len() - VOCABULARY.len() - FAMILIAR.len()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn constants_are_places_in_the_vocabulary() {
        assert!(NUMBERS.iter().copied().eq(0..VOCABULARY.len() as u32));
        let names = Names::default();
        assert_eq!(names.len(), 0);
        assert_eq!(names.find("op-force-restart"), Some(Name::OP_FORCE_RESTART));
    }
}
