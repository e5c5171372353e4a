//! The message layout of corosync's client libraries: fields at fixed offsets, in native byte order.
//!
//! Padding is ignored, because clients leave it uninitialised.

use bytes::Bytes;
use cluster_ipc::Packet;
use cpg::GroupName;
use cpg::group::MAX_NAME;
use thiserror::Error;

use crate::messaging::services::Code;

/// Length of the header of answers and events.
pub(crate) const HEADER: usize = 24;

/// A request that is truncated or has an invalid field, with the byte offset of the fault.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
#[error("malformed request: missing or invalid data at byte {0}")]
pub struct Malformed(pub usize);

/// Reads the fields of a request.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Fields<'b>(pub &'b [u8]);

impl<'b> Fields<'b> {
    pub fn bytes(self, at: usize, length: usize) -> Result<&'b [u8], Malformed> {
        at.checked_add(length).and_then(|end| self.0.get(at..end)).ok_or(Malformed(at))
    }

    fn number<const N: usize>(self, at: usize) -> Result<[u8; N], Malformed> {
        self.bytes(at, N)?.try_into().map_err(|_| Malformed(at))
    }

    pub fn u8(self, at: usize) -> Result<u8, Malformed> {
        self.number(at).map(|[byte]| byte)
    }

    pub fn u16(self, at: usize) -> Result<u16, Malformed> {
        self.number(at).map(u16::from_ne_bytes)
    }

    pub fn u32(self, at: usize) -> Result<u32, Malformed> {
        self.number(at).map(u32::from_ne_bytes)
    }

    pub fn u64(self, at: usize) -> Result<u64, Malformed> {
        self.number(at).map(u64::from_ne_bytes)
    }

    /// Reads a process group name at byte offset `at`: a length, followed by up to 128 arbitrary bytes.
    pub fn group(self, at: usize) -> Result<GroupName, Malformed> {
        let length = self.u32(at)? as usize;
        let name = self.bytes(at + 8, MAX_NAME)?.get(..length).ok_or(Malformed(at))?;
        GroupName::new(name).map_err(|_| Malformed(at))
    }

    /// Reads a cmap key name at byte offset `at`: a length, followed by up to 255 bytes.
    pub fn key(self, at: usize) -> Result<&'b [u8], Malformed> {
        let length = usize::from(self.u16(at)?);
        self.bytes(at + 8, 256)?.get(..length).ok_or(Malformed(at))
    }

    /// Reads a string from the field of `length` bytes at offset `at`. The string ends at the first NUL, or at the end
    /// of the field.
    pub fn text(self, at: usize, length: usize) -> Result<&'b str, Malformed> {
        let field = self.bytes(at, length)?;
        let end = field.iter().position(|byte| *byte == 0).unwrap_or(length);
        std::str::from_utf8(&field[..end]).map_err(|_| Malformed(at))
    }
}

/// Writes an answer or event of a known length; what is not written is zero.
#[derive(Debug, Clone)]
pub(crate) struct Layout(Vec<u8>);

impl Layout {
    pub fn new(id: i32, length: usize, result: Code) -> Layout {
        let bytes = vec![0; length.max(HEADER)];
        Layout(bytes).i32(0, id).i32(8, length.max(HEADER) as i32).i32(16, result.number())
    }

    pub fn bytes(mut self, at: usize, bytes: &[u8]) -> Layout {
        if let Some(field) = self.0.get_mut(at..at + bytes.len()) {
            field.copy_from_slice(bytes);
        }
        self
    }

    pub fn u8(self, at: usize, value: impl Into<u8>) -> Layout {
        self.bytes(at, &[value.into()])
    }

    pub fn i32(self, at: usize, value: i32) -> Layout {
        self.bytes(at, &value.to_ne_bytes())
    }

    pub fn u32(self, at: usize, value: u32) -> Layout {
        self.bytes(at, &value.to_ne_bytes())
    }

    pub fn u64(self, at: usize, value: u64) -> Layout {
        self.bytes(at, &value.to_ne_bytes())
    }

    pub fn numbers(self, at: usize, values: impl IntoIterator<Item = u32>) -> Layout {
        let put = |layout: Layout, (index, value)| layout.u32(at + 4 * index, value);
        values.into_iter().enumerate().fold(self, put)
    }

    pub fn group(self, at: usize, name: &GroupName) -> Layout {
        self.u32(at, name.as_bytes().len() as u32).bytes(at + 8, name.as_bytes())
    }

    pub fn key(self, at: usize, name: &str) -> Layout {
        let name = &name.as_bytes()[..name.len().min(255)];
        self.bytes(at, &(name.len() as u16).to_ne_bytes()).bytes(at + 8, name)
    }

    /// Writes `text` as a NUL-terminated string into the field of `length` bytes at offset `at`, so at most `length -
    /// 1` bytes of it.
    pub fn text(self, at: usize, length: usize, text: &str) -> Layout {
        self.bytes(at, &text.as_bytes()[..text.len().min(length - 1)])
    }

    /// Builds a packet from this message followed by `body`, without copying `body`.
    pub fn before(mut self, body: Bytes) -> Packet {
        let length = (self.0.len() + body.len()) as i32;
        self.0[8..12].copy_from_slice(&length.to_ne_bytes());
        Packet { head: self.0, body }
    }
}

impl From<Layout> for Packet {
    fn from(layout: Layout) -> Packet {
        Packet { head: layout.0, body: Bytes::new() }
    }
}
