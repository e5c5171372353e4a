//! Enumerated attribute values.

use super::attribute::{Attribute, FromAttribute};

/// An enumeration of words. The first word of each variant is its present spelling; those after it
/// are understood, too.
macro_rules! keywords {
    ($(#[$doc:meta])* $name:ident {
        $($(#[$variant_doc:meta])* $variant:ident = $word:literal $(| $old:literal)*,)+
    }) => {
        $(#[$doc])*
        #[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub enum $name {
            $($(#[$variant_doc])* $variant,)+
        }

        impl $name {
            /// The keyword as written in the CIB.
            pub fn as_str(self) -> &'static str {
                match self {
                    $($name::$variant => $word,)+
                }
            }

            /// Parses a keyword, ignoring case.
            pub fn parse(text: &str) -> Option<$name> {
                $(if text.eq_ignore_ascii_case($word) $(|| text.eq_ignore_ascii_case($old))* {
                    return Some($name::$variant);
                })+
                None
            }
        }

        impl std::fmt::Display for $name {
            fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                f.write_str(self.as_str())
            }
        }

        impl Attribute<'_, $name> {
            /// The value, only if the attribute uses the current keyword (not a legacy alias) with exact case.
            pub fn exact(self) -> Option<$name> {
                self.get().filter(|word| self.text() == Some(word.as_str()))
            }
        }

        impl FromAttribute for $name {
            fn read(text: &str) -> Option<$name> {
                $name::parse(text)
            }

            fn accepted() -> String {
                [$($word),+].join(", ")
            }
        }
    };
}

keywords! {
    /// The `type` of a node.
    NodeKind {
        /// A full cluster node.
        Member = "member" | "normal",
        /// A Pacemaker Remote node.
        Remote = "remote",
        /// Legacy: a node that is only pinged.
        Ping = "ping",
    }
}

keywords! {
    /// The standard an agent follows.
    ResourceClass {
        /// Open Cluster Framework.
        Ocf = "ocf",
        /// Init scripts.
        Lsb = "lsb",
        /// Heartbeat 1 resource scripts.
        Heartbeat = "heartbeat",
        /// Fence agents.
        Stonith = "stonith",
        /// A system service, run through whichever service manager provides it.
        Service = "service",
        /// systemd units.
        Systemd = "systemd",
        /// Legacy: Upstart jobs.
        Upstart = "upstart",
        /// Legacy: Nagios plugins.
        Nagios = "nagios",
    }
}

keywords! {
    /// The current or target role of a resource.
    Role {
        /// Not running.
        Stopped = "Stopped",
        /// Running.
        Started = "Started",
        /// Running and promoted.
        Promoted = "Promoted" | "Master",
        /// Running and not promoted.
        Unpromoted = "Unpromoted" | "Slave",
    }
}

impl serde::Serialize for Role {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(self.as_str())
    }
}

keywords! {
    /// What to do when an operation fails.
    OnFail {
        /// Treat the operation as successful.
        Ignore = "ignore",
        /// Perform no further operations on the resource.
        Block = "block",
        /// Demote the resource.
        Demote = "demote",
        /// Stop the resource and leave it stopped.
        Stop = "stop",
        /// Stop and start the resource.
        Restart = "restart",
        /// Move all resources off the node.
        Standby = "standby",
        /// Fence the node.
        Fence = "fence",
        /// Restart the container that holds the resource.
        RestartContainer = "restart-container",
    }
}

keywords! {
    /// An action that an ordering constraint can refer to.
    Action {
        /// From stopped to started or unpromoted.
        Start = "start",
        /// From unpromoted to promoted.
        Promote = "promote",
        /// From promoted to unpromoted.
        Demote = "demote",
        /// From started or unpromoted to stopped.
        Stop = "stop",
    }
}

keywords! {
    /// How strictly an ordering constraint is enforced.
    OrderKind {
        /// The ordering applies only if both actions are in the same transition.
        Optional = "Optional",
        /// The later action waits for the earlier one.
        Mandatory = "Mandatory",
        /// The actions never run concurrently, but may run in either order.
        Serialize = "Serialize",
    }
}

keywords! {
    /// The `resource-discovery` setting: whether to probe the resource on the nodes that a location constraint selects.
    Discovery {
        /// Probe.
        Always = "always",
        /// Do not probe.
        Never = "never",
        /// Probe only on the nodes that `exclusive` constraints select.
        Exclusive = "exclusive",
    }
}

keywords! {
    /// What happens to resources whose ticket is lost.
    LossPolicy {
        /// Stop the dependent resources.
        Stop = "stop",
        /// Demote the dependent resources.
        Demote = "demote",
        /// Fence the nodes that run the dependent resources.
        Fence = "fence",
        /// Leave the dependent resources as they are, and block further actions on them.
        Freeze = "freeze",
    }
}

keywords! {
    /// The `ordering` of a colocation set: the direction in which its members depend on each other.
    SetOrdering {
        /// Each member is colocated with the previous member, as in a group.
        Group = "group",
        /// Each member is colocated with the next member.
        Listed = "listed",
    }
}

keywords! {
    /// The access level of an ACL permission.
    Access {
        /// Read-only access.
        Read = "read",
        /// Read and write access.
        Write = "write",
        /// No access.
        Deny = "deny",
    }
}

keywords! {
    /// How the conditions of a rule combine.
    BooleanOp {
        /// All conditions must pass.
        And = "and",
        /// At least one condition must pass.
        Or = "or",
    }
}

keywords! {
    /// How a node attribute is compared.
    Comparison {
        /// Less than.
        Lt = "lt",
        /// Greater than.
        Gt = "gt",
        /// Less than or equal.
        Lte = "lte",
        /// Greater than or equal.
        Gte = "gte",
        /// Equal.
        Eq = "eq",
        /// Not equal.
        Ne = "ne",
        /// The node attribute is set.
        Defined = "defined",
        /// The node attribute is not set.
        NotDefined = "not_defined",
    }
}

keywords! {
    /// The data type used to compare two values in a rule.
    ComparisonType {
        /// Text.
        String = "string",
        /// Whole numbers.
        Integer = "integer",
        /// Numbers that can have a fraction.
        Number = "number",
        /// Dotted versions.
        Version = "version",
    }
}

keywords! {
    /// Where the value a node attribute is compared with comes from.
    ValueSource {
        /// The expression's `value` is used literally.
        Literal = "literal",
        /// From a parameter of the resource.
        Param = "param",
        /// From a meta-attribute of the resource.
        Meta = "meta",
    }
}

keywords! {
    /// How a date is compared.
    DateOperation {
        /// The current time is between `start` and `end`.
        InRange = "in_range",
        /// The current time is after `start`.
        Gt = "gt",
        /// The current time is before `end`.
        Lt = "lt",
        /// The current time matches a cron-like `date_spec`.
        DateSpec = "date_spec",
    }
}
