//! The text of a document's values.

use std::sync::Arc;

/// Bytes. A simulation keeps several copies of a CIB, and would otherwise need a multiple of a large file's size.
const SHARE_ABOVE: usize = 8 << 20;

/// Text that only grows. Copies share a large source, with which it starts.
#[derive(Default)]
pub(super) struct Buffer {
    shared: Option<Arc<String>>,
    /// The length of `shared`, and so the position at which `own` starts.
    offset: usize,
    pub own: String,
}

impl Buffer {
    pub fn new(mut source: String, appended: &str) -> Buffer {
        source.reserve_exact(appended.len());
        source.push_str(appended);
        match source.len() {
            ..=SHARE_ABOVE => Buffer { own: source, ..Buffer::default() },
            offset => Buffer { shared: Some(Arc::new(source)), offset, own: String::new() },
        }
    }

    pub fn share_if_large(&mut self) {
        if self.shared.is_none() {
            *self = Buffer::new(std::mem::take(&mut self.own), "");
        }
    }

    pub fn len(&self) -> usize {
        self.offset + self.own.len()
    }

    #[inline]
    pub fn get(&self, start: u32, len: u32) -> &str {
        let (text, start) = match &self.shared {
            Some(shared) if (start as usize) < self.offset => (&**shared, start as usize),
            _ => (&self.own, start as usize - self.offset),
        };
        &text[start..start + len as usize]
    }

    pub fn extends(&self, original: &Buffer) -> bool {
        self.shared == original.shared && self.own.starts_with(&original.own)
    }

    /// Reuses the allocation.
    pub fn copy_from(&mut self, source: &Buffer) {
        self.own.clone_from(&source.own);
        (self.shared, self.offset) = (source.shared.clone(), source.offset);
    }
}
