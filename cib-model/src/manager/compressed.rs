//! Compresses the CIB of a large cluster for synchronisation with a joining node. All members receive the message,
//! although nearly all already have that CIB.
//!
//! The message is one element with a Base64 attribute that holds a length prefix and the XML as an LZ4 block.

use data_encoding::BASE64;
use lz4_flex::block::{compress_prepend_size, decompress, uncompressed_size};

use super::message::CibPeer;
use super::shared::SharedDocument;
use crate::document::ParseLimits;
use crate::{CibVersion, Document};

const NAME: &str = "compressed-cib";
/// No ping has this number.
pub(super) const NO_PING: u64 = 0;

/// Announces that the sender may lack the CIB.
pub(super) fn request() -> CibPeer {
    CibPeer::Pong { number: NO_PING, digest: NAME.to_owned() }
}

pub(super) fn of(cib: &Document) -> SharedDocument {
    let block = compress_prepend_size(cib.root().to_xml_compact().as_bytes());
    let mut compressed = Document::new(NAME);
    compressed.set_attribute(compressed.root_id(), "lz4", &BASE64.encode(&block));
    compressed.set_attribute(compressed.root_id(), "version", &version(cib));
    compressed.into()
}

/// Whether what was sent is compressed, and says that it has the version of this CIB.
pub(super) fn has_version_of(sent: &Document, cib: &Document) -> bool {
    is_one(sent) && sent.root().attribute("version") == Some(&version(cib))
}

fn version(cib: &Document) -> String {
    CibVersion::of(cib.root(), 0).to_string()
}

fn is_one(sent: &Document) -> bool {
    sent.root().name() == NAME
}

/// The CIB that was sent, compressed or not. None if it is damaged or too large.
pub(super) fn read(sent: SharedDocument) -> Option<SharedDocument> {
    if !is_one(&sent) {
        return Some(sent);
    }
    let limits = ParseLimits::default();
    let bytes = BASE64.decode(sent.root().attribute("lz4")?.as_bytes()).ok()?;
    let (length, block) =
        uncompressed_size(&bytes).ok().filter(|(length, _)| *length <= limits.bytes)?;
    Document::from_bytes_within(decompress(block, length).ok()?, &limits).ok().map(Into::into)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_damaged_or_claims_four_gibibytes_is_refused() {
        for text in ["", "no Base64", "/////wA=", "BAAAAP8=", "AQAAABB4"] {
            let sent = Document::parse(&format!("<{NAME} lz4='{text}'/>")).unwrap();
            assert_eq!(read(sent.into()), None, "{text}");
        }
    }
}
