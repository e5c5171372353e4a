//! Envelopes that are routed by their addresses without decoding the body.

use super::{Address, Envelope, FrameError, MAX_FRAME, Target};

/// A message between subsystems whose addresses are decoded, but whose body is still encoded.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Sealed {
    /// The node and subsystem that sent the message.
    pub from: Address,
    /// The subsystem that receives the message, on one node or on several.
    pub to: Target,
    /// The encoded message body.
    pub body: Vec<u8>,
}

/// A message in transit between subsystems, whose body may or may not be decoded.
#[derive(Debug)]
pub enum Parcel {
    /// The body is decoded, or was never encoded.
    Open(Envelope),
    /// The body is still encoded.
    Sealed(Sealed),
}

impl Parcel {
    /// Returns the envelope, decoding its body if necessary.
    ///
    /// # Errors
    /// When the body cannot be decoded.
    pub fn open(self) -> Result<Envelope, FrameError> {
        match self {
            Parcel::Open(envelope) => Ok(envelope),
            Parcel::Sealed(sealed) => sealed.open(),
        }
    }
}

impl Sealed {
    /// Parses the addresses of an encoded envelope, and leaves the body encoded.
    ///
    /// # Errors
    /// When the bytes are not a valid envelope.
    pub fn read(bytes: &[u8]) -> Result<Sealed, FrameError> {
        if bytes.len() > MAX_FRAME {
            return Err(FrameError::TooLong(bytes.len()));
        }
        let ((from, to), body) = postcard::take_from_bytes::<(Address, Target)>(bytes)
            .map_err(|source| FrameError::Undecodable { length: bytes.len(), source })?;
        Ok(Sealed { from, to, body: body.to_vec() })
    }

    /// The recipient of an encoded envelope, read without copying the body.
    pub fn addressee(bytes: &[u8]) -> Option<Target> {
        postcard::take_from_bytes::<(Address, Target)>(bytes).ok().map(|((_, to), _)| to)
    }

    /// The bytes of the whole envelope, behind `before`.
    fn after(&self, before: Vec<u8>) -> Vec<u8> {
        let mut bytes = before;
        bytes.reserve(self.body.len() + 32);
        // Addresses are small numbers: they always encode.
        let _ = postcard::to_extend(&(self.from, self.to), &mut bytes);
        bytes.extend_from_slice(&self.body);
        bytes
    }

    /// Returns the whole encoded envelope: the addresses and the body.
    pub fn bytes(&self) -> Vec<u8> {
        self.after(Vec::new())
    }

    /// The encoded envelope with a length prefix, as sent between processes.
    pub fn into_frame(self) -> Vec<u8> {
        let mut frame = self.after(vec![0; 4]);
        let length = u32::try_from(frame.len() - 4).unwrap_or(u32::MAX);
        frame[..4].copy_from_slice(&length.to_le_bytes());
        frame
    }

    /// Decodes the body.
    ///
    /// # Errors
    /// When the body cannot be decoded.
    pub fn open(&self) -> Result<Envelope, FrameError> {
        Envelope::decode_body(self.from, self.to, &self.body)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Body, HealthQuestion, NodeId, SubsystemId, encode};

    #[test]
    fn the_outside_can_be_changed_without_opening() {
        let node = |id| NodeId::new(id).unwrap();
        let body = Body::HealthQuestion(HealthQuestion { round: 77 });
        for to in [
            Target::Here(SubsystemId::Cib),
            Target::Node(node(300), SubsystemId::Cib),
            Target::All(SubsystemId::Cib),
        ] {
            let from = Address { node: node(1), subsystem: SubsystemId::Clients };
            let bytes = encode(&Envelope { from, to, body: body.clone() }).unwrap();
            let sealed = Sealed::read(&bytes).unwrap();
            assert_eq!((sealed.from, sealed.to, sealed.bytes()), (from, to, bytes));
            let other = Address { node: node(70_000), subsystem: SubsystemId::Fencer };
            let changed = Sealed { from: other, ..sealed };
            let frame = changed.clone().into_frame();
            assert_eq!(frame[..4], (frame.len() as u32 - 4).to_le_bytes());
            let read = Envelope::decode(&frame[4..]).unwrap();
            assert_eq!((read.from, read.to), (other, to));
            assert!(
                matches!(changed.open().unwrap().body, Body::HealthQuestion(q) if q.round == 77)
            );
        }
        assert!(Sealed::read(&[]).is_err());
    }
}
