//! Entries in the native protocol of systemd's journal, whose fields can be searched: `journalctl RESOURCE=web`.

use std::fmt::Display;
use std::fs::File;
use std::io::{self, Write};
use std::mem::MaybeUninit;
use std::os::fd::AsFd;
use std::os::unix::net::UnixDatagram;
use std::path::Path;

use log::Record;
use log::kv::{self, Key, Value, VisitSource};
use rustix::fs::{MemfdFlags, SealFlags, fcntl_add_seals, memfd_create};
use rustix::io::Errno;
use rustix::net::{self, SendAncillaryBuffer, SendAncillaryMessage, SendFlags, SocketAddrUnix};

pub(super) const SOCKET: &str = "/run/systemd/journal/socket";

/// Whether this syslog socket is journald's. If another daemon listens there, the journal is not the system log.
pub(super) fn serves(syslog: &Path) -> bool {
    syslog.canonicalize().is_ok_and(|path| path.parent() == Path::new(SOCKET).parent())
}

/// Sends an entry as a datagram, or as a sealed file in memory if it is too large for one.
pub(super) fn send(socket: &UnixDatagram, path: &Path, entry: &[u8]) -> io::Result<()> {
    let address = SocketAddrUnix::new(path)?;
    match net::sendto(socket, entry, SendFlags::NOSIGNAL, &address) {
        Err(Errno::MSGSIZE | Errno::NOBUFS) => {}
        sent => return Ok(sent.map(drop)?),
    }
    let mut file =
        File::from(memfd_create("log", MemfdFlags::CLOEXEC | MemfdFlags::ALLOW_SEALING)?);
    file.write_all(entry)?;
    fcntl_add_seals(
        &file,
        SealFlags::SEAL | SealFlags::SHRINK | SealFlags::GROW | SealFlags::WRITE,
    )?;
    let descriptors = [file.as_fd()];
    let mut space = [MaybeUninit::uninit(); rustix::cmsg_space!(ScmRights(1))];
    let mut control = SendAncillaryBuffer::new(&mut space);
    control.push(SendAncillaryMessage::ScmRights(&descriptors));
    net::sendmsg_addr(socket, &address, &[], &mut control, SendFlags::NOSIGNAL)?;
    Ok(())
}

/// The encoded fields of one entry.
#[derive(Debug, Default)]
pub(super) struct Entry(pub Vec<u8>);

impl Entry {
    /// Adds a field. The value has its length in front, so it can contain any byte.
    pub fn field(mut self, name: &str, value: impl Display) -> Entry {
        let value = value.to_string();
        self.0.extend(name.bytes().chain(*b"\n"));
        self.0.extend((value.len() as u64).to_le_bytes());
        self.0.extend(value.bytes().chain(*b"\n"));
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
    use std::os::unix::fs::FileExt;

    use rustix::net::{RecvAncillaryBuffer, RecvAncillaryMessage, RecvFlags};

    use super::*;

    #[test]
    fn an_entry_that_exceeds_a_datagram_arrives_as_a_sealed_file() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("socket");
        let (journald, socket) =
            (UnixDatagram::bind(&path).unwrap(), UnixDatagram::unbound().unwrap());
        let large = vec![b'x'; net::sockopt::socket_send_buffer_size(&socket).unwrap()];
        send(&socket, &path, b"small").unwrap();
        send(&socket, &path, &large).unwrap();
        let mut bytes = vec![0; large.len()];
        assert_eq!(journald.recv(&mut bytes).unwrap(), 5);

        let mut space = [MaybeUninit::uninit(); rustix::cmsg_space!(ScmRights(1))];
        let mut control = RecvAncillaryBuffer::new(&mut space);
        assert_eq!(
            net::recvmsg(&journald, &mut [], &mut control, RecvFlags::TRUNC).unwrap().bytes,
            0
        );
        let Some(RecvAncillaryMessage::ScmRights(mut files)) = control.drain().next() else {
            panic!("no descriptor")
        };
        let file = File::from(files.next().unwrap());
        file.read_exact_at(&mut bytes, 0).unwrap();
        assert!(bytes == large && file.write_at(b"y", 0).is_err());
    }

    #[test]
    fn a_value_cannot_add_a_field() {
        let pairs = [("resource", "a\nB=c")];
        let entry = Entry::default().fields_of(&Record::builder().key_values(&pairs).build());
        assert!(entry.0.ends_with(b"\nRESOURCE\n\x05\0\0\0\0\0\0\0a\nB=c\n"));
    }
}
