//! Enumerated settings.

use super::record::Attribute;

macro_rules! keywords {
    ($($(#[$doc:meta])* $name:ident { $($variant:ident = $word:literal),* })*) => {$(
        $(#[$doc])*
        #[derive(Debug, Clone, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
        #[serde(from = "String", into = "String")]
        #[non_exhaustive]
        pub enum $name {
            $(#[doc = concat!("`", $word, "`")] $variant,)*
            /// An unrecognised keyword, which is accepted only when schema validation is disabled.
            Other(String),
        }

        impl $name {
            /// The keyword as written in the CIB.
            pub fn as_str(&self) -> &str {
                match self {
                    $($name::$variant => $word,)*
                    $name::Other(word) => word,
                }
            }
        }

        /// Ignores case.
        impl From<String> for $name {
            fn from(word: String) -> $name {
                $(if word.eq_ignore_ascii_case($word) {
                    return $name::$variant;
                })*
                $name::Other(word)
            }
        }

        impl From<$name> for String {
            fn from(keyword: $name) -> String {
                keyword.as_str().to_owned()
            }
        }

        impl Attribute for $name {
            fn read(text: &str) -> Option<$name> {
                Some(text.to_owned().into())
            }

            fn write(&self) -> Result<String, String> {
                Ok(self.as_str().to_owned())
            }
        }

        #[cfg(test)]
        impl schemars::JsonSchema for $name {
            fn schema_name() -> std::borrow::Cow<'static, str> {
                stringify!($name).into()
            }

            fn json_schema(_: &mut schemars::SchemaGenerator) -> schemars::Schema {
                let words: std::collections::BTreeSet<String> =
                    [$($word.to_owned(), $word.to_lowercase()),*].into();
                schemars::json_schema!({ "enum": words })
            }
        }
    )*};
}

keywords! {
    /// The role of a resource. `Master` and `Slave` are the names before schema 3.7.
    Role {
        Started = "Started", Stopped = "Stopped", Promoted = "Promoted", Unpromoted = "Unpromoted",
        Master = "Master", Slave = "Slave"
    }
    /// An action that constraints can order.
    Action { Start = "start", Stop = "stop", Promote = "promote", Demote = "demote" }
    /// How strict an ordering constraint is.
    OrderKind { Mandatory = "Mandatory", Optional = "Optional", Serialize = "Serialize" }
    /// In which direction the members of a colocation set depend on each other.
    SetOrdering { Group = "group", Listed = "listed" }
    /// Whether a resource is probed on a node.
    Discovery { Always = "always", Never = "never", Exclusive = "exclusive" }
    /// What happens to a resource whose ticket is revoked.
    LossPolicy { Stop = "stop", Demote = "demote", Fence = "fence", Freeze = "freeze" }
    /// The reaction to a failed operation.
    OnFail {
        Ignore = "ignore", Block = "block", Demote = "demote", Stop = "stop", Restart = "restart",
        Standby = "standby", Fence = "fence", RestartContainer = "restart-container"
    }
    /// The kind of a node.
    NodeType { Member = "member", Remote = "remote", Ping = "ping" }
    /// The container runtime of a bundle.
    Runtime { Podman = "podman", Docker = "docker", Rkt = "rkt" }
    /// The comparison operator of a node attribute expression.
    Operator {
        Equal = "eq", NotEqual = "ne", Less = "lt", LessOrEqual = "lte", Greater = "gt", GreaterOrEqual = "gte",
        Defined = "defined", NotDefined = "not_defined"
    }
    /// The data type used to compare two values in a rule.
    CompareAs { String = "string", Integer = "integer", Number = "number", Version = "version" }
    /// Whether the value of a comparison is literal, or names a parameter or meta-attribute of the resource.
    CompareWith { Literal = "literal", Param = "param", Meta = "meta" }
    /// The access that a permission grants.
    Access { Read = "read", Write = "write", Deny = "deny" }
    /// What fails in the scenarios of an expectation.
    FailureKind { Node = "node", Split = "split", Start = "start", Stop = "stop" }
    /// How a quorum device chooses a partition.
    QuorumAlgorithm { FiftyFifty = "ffsplit", LastManStanding = "lms" }
}
