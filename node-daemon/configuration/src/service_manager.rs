//! Notifications to systemd (`sd_notify`).

use std::ffi::OsStr;
use std::io;
use std::os::linux::net::SocketAddrExt;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::net::{SocketAddr, UnixDatagram};

/// Sends a state such as `READY=1` to the service manager, if there is one.
///
/// # Errors
/// If it cannot be sent.
pub fn notify(state: &str) -> io::Result<()> {
    std::env::var_os("NOTIFY_SOCKET").map_or(Ok(()), |socket| notify_at(&socket, state))
}

/// A socket's name that begins with `@` is one of Linux's abstract names, which are in no directory.
fn notify_at(socket: &OsStr, state: &str) -> io::Result<()> {
    let address = match socket.as_bytes().strip_prefix(b"@") {
        Some(name) => SocketAddr::from_abstract_name(name)?,
        None => SocketAddr::from_pathname(socket)?,
    };
    UnixDatagram::unbound()?.send_to_addr(state.as_bytes(), &address)?;
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_service_manager_is_told_on_paths_and_on_abstract_names() {
        let scratch = tempfile::tempdir().unwrap();
        let path = scratch.path().join("notify");
        // As unique as the directory.
        let name = path.as_os_str().as_bytes();
        let abstract_name = SocketAddr::from_abstract_name(name).unwrap();
        let listeners = [UnixDatagram::bind(&path), UnixDatagram::bind_addr(&abstract_name)]
            .map(Result::unwrap);
        let abstract_socket = [b"@", name].concat();
        let sockets = [path.as_os_str(), OsStr::from_bytes(&abstract_socket)];
        for (listener, socket) in listeners.iter().zip(sockets) {
            notify_at(socket, "READY=1").unwrap();
            let mut text = [0; 64];
            let length = listener.recv(&mut text).unwrap();
            assert_eq!(&text[..length], b"READY=1", "{}", socket.display());
        }
    }
}
