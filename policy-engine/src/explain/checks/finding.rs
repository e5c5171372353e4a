//! Lint findings.

use crate::model::nearest::{did_you_mean, nearest};
use serde::{Serialize, Serializer};
use std::fmt::{self, Display, Formatter};
use std::str::FromStr;

/// A lint finding: a probable mistake in the configuration.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Finding {
    /// The code of the check that produced the finding.
    pub code: Code,
    /// The severity of the finding.
    pub severity: Severity,
    /// The id of a resource or constraint, or the name of a node or cluster option. Together with the
    /// code it identifies the finding across edits.
    pub subject: String,
    /// The XML id of the element at fault, if there is a single one.
    pub element: Option<String>,
    /// A description of the problem, which names the subject.
    pub message: String,
}

/// The severity of a lint finding.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum Severity {
    /// The configuration works, but could be improved.
    Note,
    /// The configuration is probably a mistake, but may be intended.
    Warning,
    /// The configuration cannot work as written.
    Error,
}

macro_rules! codes {
    ($($(#[$doc:meta])* $variant:ident = $name:literal, $severity:ident;)*) => {
        /// Identifies the lint check that produced a finding. Code names are stable across releases.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
        #[non_exhaustive]
        pub enum Code {
            $($(#[$doc])* $variant,)*
        }

        impl Code {
            /// All codes.
            pub const ALL: &[Code] = &[$(Code::$variant,)*];

            /// The name, such as `unknown-option`.
            pub fn as_str(self) -> &'static str {
                match self {
                    $(Code::$variant => $name,)*
                }
            }

            fn severity(self) -> Severity {
                match self {
                    $(Code::$variant => Severity::$severity,)*
                }
            }
        }
    };
}

codes! {
    /// A cluster option is not recognised.
    UnknownOption = "unknown-option", Warning;
    /// A meta-attribute is not recognised.
    UnknownMetaAttribute = "unknown-meta-attribute", Warning;
    /// An agent that is not installed.
    UnknownAgent = "unknown-agent", Warning;
    /// A parameter that the agent does not have.
    UnknownParameter = "unknown-parameter", Warning;
    /// An operation that the agent does not have.
    UnknownOperation = "unknown-operation", Warning;
    /// A location constraint names a node that does not exist.
    UnknownNode = "unknown-node", Warning;
    /// A constraint reads a node attribute whose name looks misspelt.
    UnknownAttribute = "unknown-attribute", Warning;
    /// An option or meta-attribute has an invalid value.
    InvalidValue = "invalid-value", Error;
    /// A parameter that the agent requires is not set.
    MissingParameter = "missing-parameter", Error;
    /// Two resources have the same values for all parameters that must be unique.
    DuplicateResource = "duplicate-resource", Warning;
    /// A name is set twice in one block, to different values; or a builder call replaces an earlier value.
    DuplicateSetting = "duplicate-setting", Warning;
    /// A valid setting has no effect in the place where it is set.
    IneffectiveSetting = "ineffective-setting", Warning;
    /// An option or meta-attribute is set under a deprecated name.
    FormerName = "former-name", Note;
    /// An operation's timeout is shorter than its agent advises.
    ShortTimeout = "short-timeout", Note;
    /// Two recurring operations have the same name and interval, so that only one can run.
    DuplicateOperation = "duplicate-operation", Error;
    /// A fencing level names a resource that is not a fence device.
    InvalidFencingLevel = "invalid-fencing-level", Error;
    /// A resource, or its promoted role, has no recurring monitor.
    NoMonitor = "no-monitor", Warning;
    /// A constraint from a manual move or ban is still there.
    LeftoverConstraint = "leftover-constraint", Warning;
    /// A location constraint's rule matches no node, or has expired.
    IneffectiveConstraint = "ineffective-constraint", Warning;
    /// Two colocations contradict each other.
    Contradiction = "contradiction", Error;
    /// Orderings form a cycle.
    DependencyCycle = "dependency-cycle", Error;
    /// Two resources have an ordering constraint but no colocation, so they may run on different nodes.
    OrderWithoutColocation = "order-without-colocation", Warning;
    /// A constraint or setting requires the promotion of a resource that is not promotable.
    NotPromotable = "not-promotable", Warning;
    /// A resource can run on no node, even if all are up.
    NoNode = "no-node", Error;
    /// Fencing is disabled.
    FencingDisabled = "fencing-disabled", Warning;
    /// Quorum is ignored in a cluster of more than two nodes.
    QuorumIgnored = "quorum-ignored", Warning;
    /// No other node can fence a node.
    UnfenceableNode = "unfenceable-node", Error;
    /// An error or warning of the scheduler.
    Scheduler = "scheduler", Warning;
    /// Fencing a node would switch a management board or plug that another node has too.
    WrongFenceTarget = "wrong-fence-target", Error;
    /// In a network split, two nodes fence each other at the same time.
    FenceRace = "fence-race", Warning;
}

/// Error for text that is not the name of a lint [`Code`].
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("there is no finding code {name}{}", did_you_mean(*nearest))]
pub struct UnknownCode {
    name: String,
    nearest: Option<&'static str>,
}

impl FromStr for Code {
    type Err = UnknownCode;

    fn from_str(name: &str) -> Result<Code, UnknownCode> {
        Code::ALL.iter().copied().find(|code| code.as_str() == name).ok_or_else(|| UnknownCode {
            name: name.to_owned(),
            nearest: nearest(name, Code::ALL.iter().map(|code| code.as_str())),
        })
    }
}

impl Serialize for Code {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(self.as_str())
    }
}

impl Finding {
    #[doc(hidden)]
    pub fn new(code: Code, subject: &str, message: String) -> Finding {
        let (severity, subject) = (code.severity(), subject.to_owned());
        Finding { code, severity, subject, element: None, message }
    }

    /// For a subject that is the element at fault.
    pub(super) fn on(code: Code, id: &str, message: String) -> Finding {
        Finding::new(code, id, message).at(Some(id))
    }

    pub(super) fn at(self, element: Option<&str>) -> Finding {
        Finding { element: element.map(str::to_owned), ..self }
    }

    /// An unknown name may be someone's own, but one that is close to a known name is an error.
    pub(super) fn suggesting(mut self, nearest: Option<&str>) -> Finding {
        self.message.push_str(&did_you_mean(nearest));
        Finding { severity: nearest.map_or(self.severity, |_| Severity::Error), ..self }
    }
}

impl Display for Code {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        f.pad(self.as_str())
    }
}

impl Display for Severity {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Severity::Note => "note",
            Severity::Warning => "warning",
            Severity::Error => "error",
        })
    }
}

impl Display for Finding {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        write!(f, "{}[{}] {}: {}", self.severity, self.code, self.subject, self.message)
    }
}
