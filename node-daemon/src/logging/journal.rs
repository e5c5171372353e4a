//! Entries in the native protocol of systemd's journal, whose fields can be searched: `journalctl RESOURCE=web`.

use std::fmt::Display;
use std::path::Path;

use log::Record;
use log::kv::{self, Key, Value, VisitSource};

pub(super) const SOCKET: &str = "/run/systemd/journal/socket";

/// Whether this syslog socket is journald's. If another daemon listens there, the journal is not the system log.
pub(super) fn serves(syslog: &Path) -> bool {
    syslog.canonicalize().is_ok_and(|path| path.parent() == Path::new(SOCKET).parent())
}

/// One datagram.
#[derive(Debug, Default)]
pub(super) struct Entry(pub Vec<u8>);

impl Entry {
    /// Adds a field. The value has its length in front, so it can contain any byte.
    pub fn field(mut self, name: &str, value: impl Display) -> Entry {
        let value = value.to_string();
        self.0.extend(name.bytes().chain([b'\n']));
        self.0.extend((value.len() as u64).to_le_bytes());
        self.0.extend(value.bytes().chain([b'\n']));
        self
    }

    /// Adds a record's place in the source, and its key-value pairs with the keys in upper case.
    pub fn fields_of(self, record: &Record<'_>) -> Entry {
        let entry = self.field("CODE_FILE", record.file().unwrap_or_default());
        let mut entry = entry.field("CODE_LINE", record.line().unwrap_or_default());
        // The visitor below never fails.
        let _ = record.key_values().visit(&mut entry);
        entry
    }
}

impl<'kv> VisitSource<'kv> for Entry {
    fn visit_pair(&mut self, key: Key<'kv>, value: Value<'kv>) -> Result<(), kv::Error> {
        *self = std::mem::take(self).field(&key.as_str().to_ascii_uppercase(), value);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_cannot_add_a_field() {
        let pairs = [("resource", "a\nB=c")];
        let entry = Entry::default().fields_of(&Record::builder().key_values(&pairs).build());
        assert!(entry.0.ends_with(b"\nRESOURCE\n\x05\0\0\0\0\0\0\0a\nB=c\n"));
    }
}
