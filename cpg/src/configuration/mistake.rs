//! The errors for which a daemon waits or gives advice. [`ConfigurationError`] cannot gain variants, so this one file
//! converts in both directions.

use super::ConfigurationError;

const NO_NODES: &str = "No interfaces defined";
const UNLISTED: &str = "No valid name found for local host";
const UNRESOLVED: &str = "failed to parse node address '";
const MIXED_FAMILIES: &str = " have different IP families ";

/// A mistake in the node list.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Mistake<'e> {
    /// It is empty.
    NoNodes,
    /// No entry is this host.
    Unlisted,
    /// This address, as it is written, cannot be resolved.
    Unresolved(&'e str),
    /// Descriptions of the nodes and of the addresses, of which one is IPv4 and the other IPv6.
    MixedFamilies(&'e str, &'e str),
}

impl Mistake<'_> {
    pub(super) fn error(self) -> ConfigurationError {
        use ConfigurationError::{Invalid, Refused};
        match self {
            Mistake::NoNodes => Refused(NO_NODES.to_owned()),
            Mistake::Unlisted => Invalid(UNLISTED.to_owned()),
            Mistake::Unresolved(address) => Refused(format!("{UNRESOLVED}{address}'")),
            Mistake::MixedFamilies(nodes, addresses) => {
                Invalid([nodes, MIXED_FAMILIES, addresses].concat())
            }
        }
    }
}

impl ConfigurationError {
    /// The mistake from which this error was made, if any.
    #[doc(hidden)]
    pub fn mistake(&self) -> Option<Mistake<'_>> {
        match self {
            Self::Placed { source, .. } => source.mistake(),
            Self::Refused(text) if text == NO_NODES => Some(Mistake::NoNodes),
            Self::Invalid(text) if text == UNLISTED => Some(Mistake::Unlisted),
            Self::Refused(text) => {
                text.strip_prefix(UNRESOLVED)?.strip_suffix('\'').map(Mistake::Unresolved)
            }
            Self::Invalid(text) => text
                .split_once(MIXED_FAMILIES)
                .map(|(nodes, addresses)| Mistake::MixedFamilies(nodes, addresses)),
            _ => None,
        }
    }
}

#[test]
fn every_mistake_survives_the_conversion() {
    for mistake in [
        Mistake::NoNodes,
        Mistake::Unlisted,
        Mistake::Unresolved("a'b"),
        Mistake::MixedFamilies("a", "b"),
    ] {
        assert_eq!(mistake.error().mistake(), Some(mistake));
    }
}
