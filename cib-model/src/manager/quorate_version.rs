//! The last quorate version of a replica. It ranks a CIB from a quorate partition above any version written without
//! quorum.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

use crate::CibVersion;
use crate::{Document, Element};

/// The last quorate version of a CIB replica: the newest quorate ring (membership) in which the replica was in sync
/// with the cluster, and its last CIB version in that ring. The DC compares these values to choose the CIB during a
/// join. Changes made while the node is partitioned without quorum do not raise the value. A node that has never joined
/// a cluster has ring 0.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct QuorateVersion {
    /// The ring's sequence number.
    pub ring: u64,
    /// `admin_epoch`, `epoch`, `num_updates`; compared in that order.
    pub version: [i64; 3],
}

impl QuorateVersion {
    const ELEMENT: &str = "certificate";

    /// Records the version of `document` as in sync with the cluster in the quorate ring `ring`.
    pub fn new(ring: u64, document: &Document) -> QuorateVersion {
        QuorateVersion { ring, version: CibVersion::of(document.root(), 0).fields() }
    }

    /// Appends this value to the document's root as a `certificate` element.
    pub fn write(self, document: &mut Document) {
        let root = document.root_id();
        let element = document.append_element(root, Self::ELEMENT);
        document.set_attribute(element, "of", &self.to_string());
    }

    /// Reads the value that [`QuorateVersion::write`] stored under `element`. Returns the default (ring 0) if it is absent
    /// or malformed.
    pub fn read(element: Element<'_>) -> QuorateVersion {
        let text = element.child(Self::ELEMENT).and_then(|child| child.attribute("of"));
        text.and_then(|text| text.parse().ok()).unwrap_or_default()
    }
}

/// As it is in a record on disk: `ring:admin_epoch.epoch.num_updates`.
impl fmt::Display for QuorateVersion {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let [admin_epoch, epoch, num_updates] = self.version;
        write!(f, "{}:{admin_epoch}.{epoch}.{num_updates}", self.ring)
    }
}

/// Error for text that does not have the [`QuorateVersion`] format, `ring:admin_epoch.epoch.num_updates`.
#[derive(Debug, thiserror::Error)]
#[error("not of the form ring:admin_epoch.epoch.num_updates")]
pub struct InvalidQuorateVersion;

impl FromStr for QuorateVersion {
    type Err = InvalidQuorateVersion;

    fn from_str(text: &str) -> Result<QuorateVersion, InvalidQuorateVersion> {
        let (ring, version) = text.split_once(':').ok_or(InvalidQuorateVersion)?;
        let ring = ring.parse().map_err(|_| InvalidQuorateVersion)?;
        let numbers: Result<Vec<i64>, _> = version.split('.').map(str::parse).collect();
        let version = numbers.ok().and_then(|n| n.try_into().ok()).ok_or(InvalidQuorateVersion)?;
        Ok(QuorateVersion { ring, version })
    }
}

#[cfg(test)]
mod tests {
    use super::QuorateVersion;

    #[test]
    fn a_quorate_version_is_read_as_written_and_nothing_else_is() {
        let quorate_version = QuorateVersion { ring: 12, version: [0, 7, 31] };
        assert_eq!(quorate_version.to_string(), "12:0.7.31");
        assert_eq!("12:0.7.31".parse::<QuorateVersion>().unwrap(), quorate_version);
        for wrong in ["", "12", "12:", "12:0.7", "12:0.7.31.1", "-1:0.7.31", "x:0.7.31"] {
            assert!(wrong.parse::<QuorateVersion>().is_err(), "{wrong}");
        }
    }
}
