use super::codec::{Reader, put_count};
use super::{Data, DecodeError, Packet, WIRE_VERSION, framed};
use bytes::{BufMut, Bytes};

const KIND: u8 = 6;

/// Short data packets from several nodes, relayed around a large ring ahead of the token. Each is prefixed with its
/// length.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Bundle(pub Vec<Data>);

impl Bundle {
    /// Bytes that each packet takes besides its own.
    pub(crate) const OVERHEAD: usize = 2;

    /// Decodes a bundle. Returns `None` for other packet types, which [`Packet::decode`] handles.
    pub fn decode(bytes: &Bytes) -> Option<Result<Bundle, DecodeError>> {
        bytes
            .starts_with(&[WIRE_VERSION, KIND])
            .then(|| Bundle::read(Reader::new(bytes.slice(2..))))
    }

    fn read(mut reader: Reader) -> Result<Bundle, DecodeError> {
        let mut packets = Vec::new();
        while reader.remaining() > 0 {
            let length = reader.u16()?;
            let bytes = reader.bytes(length.into())?;
            match Packet::decode(bytes.clone())? {
                Packet::Data(data) => packets.push(data),
                _ => return Err(DecodeError::Kind { found: bytes[1] }),
            }
        }
        Ok(Bundle(packets))
    }

    pub(crate) fn encode(&self) -> Bytes {
        framed(KIND, |out| {
            for bytes in self.0.iter().map(Data::encoded) {
                put_count(out, bytes.len());
                out.put_slice(&bytes);
            }
        })
    }
}
